import { expect, it } from 'vitest';
import { moveJobs } from '../../../../src/cluster/state/commands/move-jobs.js';
import { pause, pauseAll, queueLimits } from '../../../../src/cluster/state/commands/queues.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import type { Relations, Settings } from '../../../../src/cluster/state/types.js';
import { IMPORT_KEY_PREFIX } from '../../../../src/shared/base/text/import-key.js';
import { flowViolations } from '../../../simulator/flow-invariants.js';
import { atRepairLevel, failure, restored, run } from './failure-fixture.js';
import { asFunction, type CoreFixture } from './fixture.js';
import { idOf, settle, submitKeys, take } from './flow-fixture.js';

const namespace = 'default';
const NO_RELATIONS: Relations = { groupId: '', after: [], unique: null, readable: null, writable: null };
const windowed = (uniqueKey: string) => ({
  uniqueKey,
  relations: {
    ...NO_RELATIONS,
    unique: { waiting: false, replace: false, maxDelayMs: 0, windowMs: 1_000, fromEnd: false },
  },
});

function fixture(settings: Partial<Settings> = {}): CoreFixture {
  const f = atRepairLevel(settings, { ordered: true });
  f.do((b) => b.level(SINCE.movedJobs));
  return f;
}

const move = (f: CoreFixture, ...seqs: number[]) => run(f, moveJobs({ namespace, fn: 'f', to: 'g', seqs }));
const functionsOf = (f: CoreFixture): string =>
  Array.from({ length: f.core.lastJob }, (_, i) => f.core.job(i + 1)!.function).join('');

it.each([false, true])('rule: move - a job with a lease stays (reserved: %s)', (reserves) => {
  const f = fixture();
  submitKeys(f, 'aa-b');
  expect(take(f, 1, reserves)).toEqual([1]);
  expect(move(f, 1, 2, 3, 4).value).toBe(3);
  expect(move(f, 1, 2, 3, 4).value).toBe(0);
  for (const one of [restored(f), f]) {
    expect(functionsOf(one)).toBe('fggg');
    expect(flowViolations(one.core)).toEqual([]);
    expect(one.core.heldTokens(one.open(9, [asFunction('g')]))).toHaveLength(3);
  }
});

it('keeps the backoff, the attempts and the unique key, and recognises the first submission', () => {
  const f = fixture({ initialBackoffMs: 60_000 });
  const spec = f.spec({ key: 'a', uniqueKey: 'u', traceparent: 't' });
  f.submit(spec);
  take(f, 1);
  settle(f, 1, failure('down', undefined, true));
  expect(move(f, 1).value).toBe(1);
  for (const one of [restored(f), f]) {
    expect(one.core.queue(namespace, 'f')).toMatchObject({ scheduled: 0, inBackoff: 0 });
    expect(one.core.queue(namespace, 'g')).toMatchObject({ scheduled: 1, inBackoff: 1 });
    one.submit(spec);
    one.submit({ function: 'g', uniqueKey: 'u' });
    expect(one.core.lastJob).toBe(1);
    one.submit({ uniqueKey: 'u' });
    one.advance(60_000);
    expect(functionsOf(one)).toBe('gf');
    expect(one.core.job(1)).toMatchObject({ state: 'queued', attempt: 1, key: 'a' });
  }
});

it('rule: move - a job with ties, or with a unique key in use, stays', () => {
  const f = fixture();
  f.submit({});
  f.submit({ relations: { ...NO_RELATIONS, after: [{ isGroup: false, id: idOf(f, 1), on: 'succeeded' }] } });
  f.submit(windowed('event'));
  f.submit({ uniqueKey: 'u' });
  f.submit({ function: 'g', uniqueKey: 'u' });
  f.submit(windowed(`${IMPORT_KEY_PREFIX}1`));
  expect(move(f, 1, 2, 3, 4, 6).value).toBe(1);
  f.submit(windowed(`${IMPORT_KEY_PREFIX}1`));
  expect(functionsOf(restored(f))).toBe('ffffgg');
});

it('stops at the limit of the new queue', () => {
  const f = fixture();
  submitKeys(f, '---');
  run(f, queueLimits({ namespace, fn: 'g', jobsMax: [2, 2, 2] }));
  expect(move(f, 1, 2, 3)).toMatchObject({ value: 2, seq: 3 });
  expect(move(f, 3).refusal).toBe('LIMIT_REACHED');
});

it('rule: import windows - they leave the room of the other windows', () => {
  const f = fixture({ windowsMax: 2 });
  for (const key of ['1', '2', '3']) f.submit(windowed(IMPORT_KEY_PREFIX + key));
  for (const one of [restored(f), f]) {
    expect(one.core.lastJob).toBe(2);
    for (const key of ['a', 'b', 'c']) one.submit(windowed(key));
    expect(one.core.lastJob).toBe(4);
    one.advance(3_000);
    one.submit(windowed(`${IMPORT_KEY_PREFIX}3`));
    expect([one.core.lastJob, one.core.counts().importWindows]).toEqual([5, 1]);
  }
});

it('rule: pause of all queues - its end leaves the other pauses', () => {
  const f = fixture();
  const paused = (one: CoreFixture) =>
    one.core.queues(null).flatMap((queue) => (queue.paused ? queue.function : []));
  f.submit({ function: 'later' });
  run(f, pause({ namespace: 'other', fn: 'foreign', paused: false }));
  run(f, pause({ namespace, fn: 'before', paused: true }));
  expect(run(f, pauseAll({ namespace, paused: true })).value).toBe(2);
  expect(run(f, pauseAll({ namespace, paused: true })).value).toBe(0);
  run(f, pause({ namespace, fn: 'later', paused: true }));
  f.submit({ function: 'new' });
  for (const one of [restored(f), f]) {
    expect(paused(one)).toEqual(['before', 'f', 'later']);
    expect(run(one, pauseAll({ namespace, paused: false })).value).toBe(1);
    expect(paused(one)).toEqual(['before', 'later']);
  }
});
