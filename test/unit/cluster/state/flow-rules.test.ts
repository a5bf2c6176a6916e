import { expect, it } from 'vitest';
import { sharedLimitSet } from '../../../../src/cluster/state/commands/shared-limits.js';
import { IN_PLACE_REASON } from '../../../../src/cluster/state/failure-types.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import { type CoreFixture, complete, fail, MapSpill, release, withOldLevels } from './fixture.js';
import { assigned, setFlow, setKey, settle, submitKeys, submitMany, take, withFlow } from './flow-fixture.js';

it('rule: slots count leases - five idle Gearman workers get one reservation at a limit of 1', () => {
  const f = withFlow({ all: { runningMax: 1 } });
  for (let i = 0; i < 5; i++) take(f, 1, true);
  expect(assigned(submitKeys(f, '-----'))).toEqual([1]);
  expect(take(f.replica(), 1)).toEqual([]);
});

it('rule: the fast path also checks the gates - an idle worker gets a new job exactly if its gate is open', () => {
  const f = withFlow({ perKey: { runningMax: 1 } });
  take(f, 9);
  expect([...'aab-'].map((key) => assigned(submitKeys(f, key)))).toEqual([[1], [], [3], [4]]);
});

it('rule: an opening gate announces its job - an older job goes before that of another function', () => {
  withOldLevels();
  const f = withFlow();
  const session = f.open(0, ['f', 'g']);
  setKey(f, 'a', { pauseMs: 100 });
  f.submit({ key: 'a' });
  f.submit({ function: 'g' });
  f.submit({ key: 'b' });
  f.advance(100);
  for (const replica of [f.replica(), f]) {
    // Job 1 makes `f` the function with the oldest job. Within `f`, key b has waited longer for its turn.
    expect(assigned(replica.do((b) => b.credit(session, 1, 3)))).toEqual([3, 1, 2]);
  }
});

it('rule: gates open after the command - a free slot is not used before the later outcomes are applied', () => {
  const f = withFlow({ perKey: { runningMax: 2 } });
  submitKeys(f, 'aaa');
  take(f, 9);
  const outcomes = [complete(1, f.token(1)), { ...fail(2, f.token(2)), pauseKeyMs: 100 }];
  expect(assigned(f.do((b) => b.outcomes(1, 1, 9, outcomes)))).toEqual([]);
  expect(assigned(f.advance(100))).toEqual([3]);
});

it('rule: the head of an ordered key survives a restart - a returned job stays first', () => {
  const f = withFlow({ ordered: true });
  submitKeys(f, 'aaa');
  take(f, 1);
  settle(f, 1, release);
  expect(take(f.replica(), 9)).toEqual([1]);
});

it('rule: rate limits use elapsed time - a leader whose wall clock is ahead starts no additional job', () => {
  const f = withFlow({ all: { startsMax: 2, perMs: 1_000 } });
  submitKeys(f, '-----');
  expect(take(f, 9)).toEqual([1, 2]);
  f.wall += 2_000;
  expect(settle(f, 1)).toEqual([]);
  expect(assigned(f.advanceElapsed(1_000))).toEqual([3, 4]);
});

/** Each of 1,000 keys has one running and one held job. An idle session waits. */
function thousandHeld(f: CoreFixture): CoreFixture {
  setFlow(f, { perKey: { runningMax: 1 } });
  submitMany(f, 2_000, (i) => ({ key: `k${i % 1_000}` }));
  take(f, 5_000);
  f.do((b) => b.settings({ sweepSteps: 100 }));
  return f;
}

it('rule: local work is not a step - replicas with jobs on disk and in memory stop at the same job', () => {
  const spill = { store: new MapSpill(), memoryBytes: 0 };
  const [inMemory, onDisk] = [undefined, spill].map((options) => {
    const f = withFlow({}, { sweepSteps: 100 }, options);
    submitMany(f, 2_000, (i) => ({ key: `k${i >> 7}` }));
    while (f.core.spillPages());
    return f;
  }) as [CoreFixture, CoreFixture];
  const first = take(inMemory, 5_000);
  expect(first).toHaveLength(500);
  expect(take(onDisk, 5_000)).toEqual(first);
  expect(onDisk.core.counts().spillLoads).toBeGreaterThan(0);
  expect(onDisk.core.stateHash()).toBe(inMemory.core.stateHash());
});

it('rule: cascades use lists - a raised limit opens its keys over several entries, also after a restore', () => {
  const f = thousandHeld(withFlow());
  setFlow(f, { perKey: { runningMax: 2 } });
  expect(f.core.queue('default', 'f')!.flow!.held).toBe(900);
  const copy = f.replica();
  const rest = assigned(f.ticks());
  expect(rest).toHaveLength(900);
  expect(assigned(copy.ticks())).toEqual(rest);
});

it('rule: new jobs queue behind released jobs - a job does not overtake one that the sweep has not reached', () => {
  const f = thousandHeld(withFlow());
  setFlow(f, { perKey: { runningMax: 2 } });
  const late = f.submit({ key: 'k999' });
  expect(f.core.nextDue().hasWork).toBe(true);
  f.ticks();
  expect([f.state(2_000), f.state(late)]).toEqual(['running', 'queued']);
});

it('rule: a stricter limit applies at once - a key that the sweep has not reached starts no job above it', () => {
  const f = withFlow();
  submitMany(f, 2_000, (i) => ({ key: `k${i % 1_000}` }));
  take(f, 1_000);
  f.do((b) => b.settings({ sweepSteps: 100 }));
  setFlow(f, { perKey: { runningMax: 1 } });
  expect([take(f, 1_000), assigned(f.ticks())]).toEqual([[], []]);
});

it('rule: an absent field changes nothing - limits of a queue and of a key survive changes of other fields', () => {
  const all = { runningMax: 3, startsMax: 7, perMs: 1_000 };
  const f = withFlow({ all, ordered: true, stopAfterFailure: true });
  f.do((b) => b.queueLimits('default', 'f', [5, 5, 5]));
  setFlow(f, { perKey: { runningMax: 2 } });
  expect(f.core.queue('default', 'f')).toMatchObject({
    jobsMax: [5, 5, 5],
    flow: { all, perKey: { runningMax: 2 }, ordered: true, stopAfterFailure: true },
  });
  for (const change of [{ limit: all }, { weight: 4 }, { pauseMs: 50 }, {}]) setKey(f, 'a', change);
  expect(f.core.key('default', 'f', 'a')).toMatchObject({
    limit: all,
    weight: 4,
    pausedUntilWall: f.wall + 50,
  });
});

const RATE = { startsMax: 1, perMs: 60_000 };
const share = (f: CoreFixture, change: object) =>
  f.do((b) =>
    sharedLimitSet({ namespace: 'default', name: 'api', reach: null, functions: ['f'], change }).encode(b),
  );
const RATE_LIMITS: Record<string, (f: CoreFixture) => unknown> = {
  function: (f) => setFlow(f, { all: RATE }),
  key: (f) => setKey(f, 'a', { limit: { ...RATE, runningMax: 0 } }),
  shared: (f) => share(f, RATE),
  cost: (f) => share(f, { costMax: 1, perMs: 60_000 }),
};
const inPlace = (seq: number, token: number) => ({ ...release(seq, token), reason: IN_PLACE_REASON });

it.each(Object.keys(RATE_LIMITS))(
  'rule: a returned start is free - but only if the limit has counted it: %s',
  (kind) => {
    withOldLevels();
    const start = (level: number) => {
      const f = withFlow();
      f.do((b) => b.level(level));
      submitKeys(f, 'aaa');
      f.advance(10);
      return f;
    };
    for (const [level, outcome, expected] of [
      [SINCE.returnedStartsFree, inPlace, [1]],
      [SINCE.returnedStartsFree, release, []],
      [SINCE.returnedStartsFree - 1, inPlace, []],
    ] as const) {
      const f = start(level);
      RATE_LIMITS[kind]!(f);
      f.advance(10);
      expect(take(f, 9)).toEqual([1]);
      for (const replica of [f.replica(), f]) expect(settle(replica, 1, outcome)).toEqual(expected);
    }
    const f = start(SINCE.returnedStartsFree);
    expect(take(f, 1)).toEqual([1]);
    RATE_LIMITS[kind]!(f);
    f.advance(10);
    expect(take(f, 9)).toEqual([2]);
    expect(settle(f.replica(), 1, inPlace)).toEqual([]);
  },
);
