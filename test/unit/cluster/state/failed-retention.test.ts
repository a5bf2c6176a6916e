import { expect, it } from 'vitest';
import { retry } from '../../../../src/cluster/state/commands/jobs.js';
import { declareDefaults, queueDefaults } from '../../../../src/cluster/state/commands/queues.js';
import { overridden } from '../../../../src/cluster/state/defaults.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import { atRepairLevel, failure, restored, run } from './failure-fixture.js';
import type { CoreFixture } from './fixture.js';
import { idOf, settle, take } from './flow-fixture.js';
import { dependent, on, related } from './group-fixture.js';

const DAY = 86_400_000;
const queue = { namespace: 'default', fn: 'f' };

function fixture(): CoreFixture {
  const f = atRepairLevel();
  f.do((b) => b.level(SINCE.failuresKeepRetention));
  take(f, 100);
  return f;
}

function daysKept(f: CoreFixture, seq: number): number {
  let days = 0;
  for (; f.state(seq) !== 'gone'; days++) f.advance(DAY);
  return days;
}

it.each([
  { own: 0, days: 7 },
  { own: 2, days: 7 },
  { own: 9, days: 9 },
  { own: 0, byHand: 3, days: 3 },
  { own: 5, byHand: 3, days: 5 },
  { own: -1, byHand: 0, days: 0 },
  { own: -1, declared: 0, days: 7 },
  { own: 0, declared: 0, days: 7 },
  { own: -1, declared: 9, days: 9 },
  { own: 0, declared: 9, byHand: 1, days: 1 },
])('the retention of results never shortens that of a failure: %o', ({ own, byHand, declared, days }) => {
  const f = fixture();
  if (byHand !== undefined)
    run(f, queueDefaults({ ...queue, defaults: { failedRetentionMs: byHand * DAY }, clear: [] }));
  if (declared !== undefined) {
    const defaults = { retentionMs: declared * DAY, failedRetentionMs: declared * DAY };
    run(f, declareDefaults({ ...queue, defaults }));
  }
  const seq = f.submit({ retentionMs: Math.max(-1, own * DAY) });
  settle(f, seq, failure('down'));
  expect([daysKept(restored(f), seq), daysKept(f, seq)]).toEqual([days, days]);
});

it('a retried job has the retention of its result again, and so has a skipped one', () => {
  const f = fixture();
  const first = f.submit({ retentionMs: 0 });
  const second = f.submit(related({ after: [on(f, first)] }, { retentionMs: 0 }));
  const third = dependent(f, on(f, second));
  settle(f, first, failure('down'));
  f.advance(DAY);
  for (const one of [restored(f), f]) {
    expect(one.core.job(first)).toMatchObject({ state: 'failed', retentionMs: 0 });
    run(one, retry({ namespace: 'default', id: idOf(one, first) }));
    for (const seq of [first, second, third]) settle(one, seq);
    one.ticks();
    expect([first, second, third].map((seq) => one.state(seq))).toEqual(['gone', 'gone', 'succeeded']);
  }
});

it('a queue does not show a declared retention that is not in force, nor report it as overridden', () => {
  const f = fixture();
  const defaults = { retentionMs: 0, failedRetentionMs: 0 };
  run(f, declareDefaults({ ...queue, defaults }));
  const inForce = f.core.queue('default', 'f')!.defaults!;
  expect([inForce.retentionMs, inForce.failedRetentionMs]).toEqual([0, undefined]);
  expect(overridden(defaults, inForce)).toEqual([]);
});
