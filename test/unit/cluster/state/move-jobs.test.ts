import { describe, expect, it } from 'vitest';
import { moveJobs } from '../../../../src/cluster/state/commands/move-jobs.js';
import { pause, pauseAll } from '../../../../src/cluster/state/commands/pauses.js';
import { queueLimits } from '../../../../src/cluster/state/commands/queues.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import type { Relations, Settings } from '../../../../src/cluster/state/types.js';
import { IMPORT_KEY_PREFIX } from '../../../../src/shared/base/text/import-key.js';
import { flowViolations } from '../../../simulator/flow-invariants.js';
import { atRepairLevel, failure, restored, run } from './failure-fixture.js';
import { asFunction, type CoreFixture } from './fixture.js';
import { assigned, idOf, settle, submitKeys, take } from './flow-fixture.js';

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

describe('a move keeps the order of a key', () => {
  function ordered(flow = {}): CoreFixture {
    const f = fixture({ initialBackoffMs: 60_000 });
    f.do((b) => {
      b.level(SINCE.overtakenJobs);
      for (const fn of ['f', 'g']) b.queueFlow(namespace, fn, { ordered: true, ...flow });
    });
    return f;
  }

  function pauseAndMove(f: CoreFixture, ...seqs: number[]): string {
    run(f, pause({ namespace, fn: 'f', paused: true }));
    move(f, ...seqs);
    for (const one of [restored(f), f]) expect(flowViolations(one.core)).toEqual([]);
    return functionsOf(f);
  }

  it('whose first job is in backoff', () => {
    const f = ordered();
    submitKeys(f, 'aaa');
    take(f, 1);
    settle(f, 1, failure('down', undefined, true));
    expect(pauseAndMove(f, 1, 2, 3)).toBe('ggg');
    for (const one of [restored(f), f]) {
      expect(one.core.heldTokens(one.open(9, [asFunction('g')]))).toEqual([]);
      expect([assigned(one.advance(60_000)), settle(one, 1), settle(one, 2)]).toEqual([[1], [2], [3]]);
    }
  });

  it.each([false, true])('or leaves it behind its first job, which runs or has failed (%s)', (hasFailed) => {
    const f = ordered({ stopAfterFailure: true });
    submitKeys(f, 'aab-');
    take(f, 1);
    if (hasFailed) settle(f, 1, failure('down'));
    expect(pauseAndMove(f, 1, 2, 3, 4)).toBe('ffgg');
  });

  it('or leaves it behind a job that cannot move, or that was not selected', () => {
    const f = ordered();
    for (const spec of [{}, windowed('event'), {}]) f.submit({ key: 'a', ...spec });
    submitKeys(f, 'bb');
    expect(pauseAndMove(f, 1, 2, 3, 5)).toBe('gffff');
  });

  it('or leaves it behind, if the new function has a newer event', () => {
    const f = ordered();
    submitKeys(f, 'ab');
    f.submit({ function: 'g', key: 'a' });
    expect(pauseAndMove(f, 1, 2)).toBe('fgg');
  });

  it('or leaves it behind, if the old queue runs or the new one has no order', () => {
    const f = ordered();
    submitKeys(f, 'a-');
    move(f, 1, 2);
    f.do((b) => b.queueFlow(namespace, 'g', { ordered: false }));
    expect(pauseAndMove(f, 1)).toBe('fg');
  });
});

it('nothing of a paused namespace starts until all its queues are resumed', () => {
  const f = fixture();
  f.do((b) => b.level(SINCE.pausedNamespaces));
  f.schedule({}, { function: 'nightly' });
  run(f, pauseAll({ namespace, paused: true }));
  for (const one of [restored(f), f]) {
    one.advance(60_000);
    one.submit({ function: 'new' });
    const session = one.open(9, ['nightly', 'new']);
    expect(run(one, pause({ namespace, fn: 'new', paused: false })).refusal).toBe('WRONG_STATE');
    expect(one.core.heldTokens(session)).toEqual([]);
    one.trySubmit({}, 'other');
    expect(one.core.heldTokens(one.open(9, ['f'], true, 'other'))).toHaveLength(1);
    expect(run(one, pauseAll({ namespace, paused: false })).value).toBe(3);
    expect(one.core.heldTokens(session)).toHaveLength(2);
    one.submit({ function: 'later' });
    expect(one.core.queue(namespace, 'later')!.paused).toBe(false);
  }
});
