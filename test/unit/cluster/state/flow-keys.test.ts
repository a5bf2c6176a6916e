import { describe, expect, it } from 'vitest';
import { NO_FLOW } from '../../../../src/cluster/state/index.js';
import { flowViolations } from '../../../simulator/flow-invariants.js';
import { type CoreFixture, fail, release } from './fixture.js';
import {
  assigned,
  idOf,
  setFlow,
  setKey,
  settle,
  submitKeys,
  submitMany,
  take,
  withFlow,
} from './flow-fixture.js';

const QUERY = {
  namespace: 'default',
  function: 'f',
  states: [],
  uniqueKey: '',
  pageSize: 99,
  after: 0,
  budget: 999,
};

function keyPages(f: CoreFixture): string[] {
  return [...f.core.pageHashes().keys()].filter((key) => /^(keys|cohorts)\//.test(key));
}

describe('fairness', () => {
  it('lets keys take turns, and counts the jobs without a key as one key', () => {
    const f = withFlow();
    submitKeys(f, '---aaabb');
    expect(take(f, 9)).toEqual([1, 4, 7, 2, 5, 8, 3, 6]);
  });

  it('prefers the key with the fewest running jobs, but only among the highest priority', () => {
    const f = withFlow();
    submitKeys(f, 'aaaa');
    take(f, 3);
    submitKeys(f, 'bb');
    f.submit({ key: 'a', priority: 0 });
    expect(take(f, 9)).toEqual([7, 5, 6, 4]);
  });

  it('shares workers by weight', () => {
    const f = withFlow();
    setKey(f, 'a', { weight: 300 });
    setKey(f, 'b', { weight: 100 });
    submitKeys(f, 'ab'.repeat(20));
    take(f, 12);
    expect(f.core.listKeys(QUERY).keys.map(({ running }) => running)).toEqual([9, 3]);
  });

  it('gives an idle worker the best job of the functions whose gates open together', () => {
    const f = withFlow();
    for (const fn of 'fg') f.do((b) => b.keyFlow('default', fn, 'a', { pauseMs: 100 }));
    f.submit({ key: 'a' });
    f.submit({ key: 'a', function: 'g', priority: 0 });
    f.open(1, ['f', 'g']);
    expect(assigned(f.advance(100))).toEqual([2]);
  });
});

describe('keys', () => {
  it('refuse invalid settings', () => {
    const f = withFlow();
    const answers = [
      setFlow(f, { stopAfterFailure: true }),
      setFlow(f, { all: { startsMax: 1, perMs: 9 } }),
      setFlow(f, { perKey: { startsMax: 1, perMs: 86_400_001 } }),
      setKey(f, '', { weight: 2 }),
      setKey(f, 'ä'.repeat(128), { weight: 2 }),
      setKey(f, 'a', { weight: 0 }),
      setKey(f, 'a', { pauseMs: 2 ** 50 }),
    ];
    expect(answers.map(({ refusal }) => refusal)).toEqual(Array(7).fill('INVALID_FIELD'));
    expect(f.core.counts().functions).toBe(0);
  });

  it('are part of the digest, and independent of unique keys', () => {
    const f = withFlow();
    const id = idOf(f, f.submit({ key: 'a', uniqueKey: 'u' }));
    const copy = f.replica();
    const refusals = ['a', 'b', ''].map((key) => copy.trySubmit({ id, key, uniqueKey: 'u' }).refusal);
    expect(refusals).toEqual([null, 'ID_REUSED', 'ID_REUSED']);
    expect(copy.trySubmit({ key: 'b', uniqueKey: 'u' })).toMatchObject({ disposition: 'coalesced', seq: 1 });
    expect(copy.core.counts().keys).toBe(1);
  });

  it('survive a restore with any text', () => {
    const f = withFlow();
    for (const key of ['\ud800', '\ufeffa', 'a\u0000', 'ü'.repeat(127)]) f.submit({ key });
    expect(f.replica().core.listKeys(QUERY)).toEqual(f.core.listKeys(QUERY));
  });

  it('change the hash of their page with each setting', () => {
    const f = withFlow();
    const limit = { runningMax: 1, startsMax: 1, perMs: 10 };
    const limits = [limit, { ...limit, runningMax: 2 }, { ...limit, startsMax: 2 }, { ...limit, perMs: 20 }];
    const changes = [{ weight: 2 }, { weight: 3 }, { pauseMs: 1 }, ...limits.map((one) => ({ limit: one }))];
    const hashes = changes.map((change) => {
      setKey(f, 'a', change);
      return f.core.pageHashes().get('keys/0');
    });
    expect(new Set(hashes).size).toBe(changes.length);
  });

  it('are limited by keysMax, which does not count keys that have only ended jobs', () => {
    const f = withFlow({}, { keysMax: 2 });
    const submitAll = (keys: string): string[] => {
      const effects = f.do((b) =>
        b.submitAll(
          'default',
          [...keys].map((key) => f.spec({ key })),
        ),
      );
      return [...effects.submissions.values()].map(({ limit }) => limit);
    };
    expect(submitAll('abc')).toEqual(['', '', 'keysMax']);
    expect(submitAll('abb')).toEqual(['', '', '']);
    expect(['c', 'b', ''].map((key) => f.trySubmit({ key }).limit)).toEqual(['keysMax', '', '']);
    expect([2, 1].map((weight) => setKey(f, 'c', { weight }).limit)).toEqual(['keysMax', '']);
    f.do((b) => b.cancel('default', idOf(f, 1), '', 0));
    expect(f.trySubmit({ key: 'c' }).refusal).toBeNull();
    expect(f.do((b) => b.retry('default', idOf(f, 1))).results.get(0)!.limit).toBe('keysMax');
  });

  it('leave nothing behind after their held jobs expired or were purged', () => {
    const f = withFlow({ ordered: true }, { retentionMs: 0 });
    submitKeys(f, 'aabb-');
    const late = f.submit({ key: 'a', startDeadlineWall: f.wall + 10 });
    take(f, 1);
    settle(f, 1, fail);
    f.advance(10);
    expect(f.core.endedJob(late)!.state).toBe('expired');
    f.do((b) => b.purge('default', 'f', ['scheduled', 'queued']));
    expect([f.core.counts().jobs, keyPages(f), f.core.unusedFunctions(9)]).toEqual([0, [], 0]);
    f.do((b) => b.sessionClose(1, 1));
    expect(f.core.unusedFunctions(9)).toBe(0);
    setFlow(f, NO_FLOW);
    expect(f.core.unusedFunctions(9)).toBe(1);
  });

  it('with settings keep their function, and are removed when it is dropped', () => {
    const f = withFlow({}, { sweepSteps: 2 });
    for (const key of 'abcdefg') setKey(f, key, { weight: 2, pauseMs: 1_000 });
    expect(f.core.unusedFunctions(9)).toBe(0);
    f.do((b) => b.queueDrop('default', 'f'));
    expect(f.core.key('default', 'f', 'g').weight).toBe(1);
    for (const replica of [f.replica(), f]) {
      replica.ticks();
      expect(replica.core.counts()).toMatchObject({ keys: 0, functions: 0 });
      expect([keyPages(replica), replica.core.nextDue().elapsedUs]).toEqual([[], Number.POSITIVE_INFINITY]);
    }
  });

  it.each([
    [/^jobs\/0$/, 256, 100],
    [/^keys\/0$/, 252, 37],
  ])('continue after a recovery without the page %s', (damaged, jobsMax, keys) => {
    const f = withFlow({ ordered: true });
    submitMany(f, 400, (i) => ({ key: `k${i % 100}` }));
    take(f, 80);
    const copy = f.replica(damaged);
    expect(copy.core.lostData).toMatchObject({ jobsMax });
    copy.core.startNewCluster(copy.core.appliedIndex + 1, new Uint8Array(0));
    copy.startNode('n1', 2);
    expect(copy.replica().core.stateHash()).toBe(copy.core.stateHash());
    expect(take(copy, 400)).toHaveLength(keys);
    expect(flowViolations(copy.core)).toEqual([]);
  });

  it('that are lost with the last jobs of a closing session leave neither the session nor its sweep', () => {
    const f = withFlow({}, { sweepSteps: 2 });
    submitKeys(f, 'abcdefghijkl');
    const session = f.open(12);
    f.ticks();
    f.do((b) => b.sessionClose(session, 1));
    expect(f.core.counts().sessions).toBe(1);
    const copy = f.replica(/^keys/);
    copy.core.startNewCluster(copy.core.appliedIndex + 1, new Uint8Array(0));
    copy.ticks();
    expect(copy.core.counts()).toMatchObject({ sessions: 0, jobs: 0 });
  });

  it('and the schedule are stored in a cohort, which ends with its last job', () => {
    const f = withFlow({ perKey: { runningMax: 1 } }, { retentionMs: 0 });
    const { id, nextWall } = f.core.schedule(f.schedule({}, { key: 'a' }))!;
    f.advance(nextWall - f.wall + 5);
    f.submit({ key: 'a' });
    const copy = f.replica();
    expect(copy.core.listJobs({ ...QUERY, scheduleId: id }).jobs).toMatchObject([
      { seq: 2, key: 'a', scheduleId: id, nominalWall: nextWall },
    ]);
    expect(f.replica(/^cohorts/).core.lostData).toMatchObject({ jobsMax: 1 });
    expect(f.replica(/^keys/).core.lostData).toMatchObject({ jobsMax: 2 });
    expect([take(copy, 9), settle(copy, 2), settle(copy, 3)]).toEqual([[2], [3], []]);
    expect(keyPages(copy)).toEqual([]);
  });
});

describe('views', () => {
  it('count held jobs by reason, and list keys and their jobs', () => {
    const f = withFlow({ all: { runningMax: 1 }, perKey: { runningMax: 1 } });
    const queuedWall = f.wall;
    submitKeys(f, 'aaa');
    f.advance(5);
    submitKeys(f, 'bb-');
    f.submit({ key: 'a', delayMs: 99 });
    take(f, 9);
    expect(f.core.queue('default', 'f')).toMatchObject({
      waiting: [0, 5, 0],
      oldestWaitingWall: queuedWall,
      flow: { keys: 2, held: 5, heldBy: [3, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0] },
    });
    const first = f.core.listKeys({ ...QUERY, budget: 1 });
    expect(first.keys).toMatchObject([
      { key: 'a', scheduled: 1, waiting: 2, running: 1, oldestWaitingWall: queuedWall },
    ]);
    expect(f.core.listKeys({ ...QUERY, after: first.next })).toMatchObject({
      keys: [{ key: 'b', held: { reason: 'running' } }],
      next: 0,
    });
    const seqs = (newestFirst: boolean): number[] =>
      f.core.listJobs({ ...QUERY, key: 'b', newestFirst }).jobs.map(({ seq }) => seq);
    expect([seqs(false), seqs(true)]).toEqual([
      [4, 5],
      [5, 4],
    ]);
  });

  it.each([
    ['', false],
    ['a', false],
    ['a', true],
  ])('give places in line that equal the order of starts (key "%s", ordered %s)', (key, ordered) => {
    const f = withFlow({ ordered, all: { runningMax: 3 } });
    submitMany(f, 12, (i) => ({ key, priority: ((i + 1) % 3) as 0 | 1 | 2 }));
    for (const seq of take(f, 1)) settle(f, seq, release);
    for (const seq of take(f, ordered ? 1 : 3, true)) settle(f, seq, release);
    const places = Array.from({ length: 12 }, (_, i) => f.core.placeInLine(i + 1));
    const starts = take(f, 12);
    expect(f.core.placeInLine(starts[0]!)).toBeNull();
    for (const seq of starts) starts.push(...settle(f, seq));
    expect(places).toEqual(
      places.map((_, i) => ({
        ahead: starts.indexOf(i + 1),
        isExact: true,
        otherKeys: 0,
        otherFunctions: [],
      })),
    );
  });

  it.each(['', 'a'])('give a lower bound only in the middle of a long line (key "%s")', (key) => {
    const f = withFlow();
    submitMany(f, 3_000, () => ({ key }));
    submitKeys(f, 'bc');
    expect([900, 1_500, 2_900].map((seq) => f.core.placeInLine(seq))).toEqual([
      { ahead: 899, isExact: true, otherKeys: 2, otherFunctions: [] },
      { ahead: 1_000, isExact: false, otherKeys: 2, otherFunctions: [] },
      { ahead: 2_899, isExact: true, otherKeys: 2, otherFunctions: [] },
    ]);
  });
});
