/** Goal: the retries of a job depend on its function and on the choices of its submitter, never on the way of its submission. */

import { describe, expect, it } from 'vitest';
import { reserveAhead } from '../../../../src/cluster/state/commands/leases.js';
import { declareDefaults, queueDefaults } from '../../../../src/cluster/state/commands/queues.js';
import { overridden } from '../../../../src/cluster/state/defaults.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import {
  ALL_FALLBACKS,
  DEFAULT_NAMES,
  type DefaultName,
  ENDLESS_RETRY,
  type JobSpec,
  type QueueDefaults,
  UNSTARTED_REASON,
} from '../../../../src/cluster/state/types.js';
import { attemptsSpanning, backoffAfter, waitedBefore } from '../../../../src/shared/base/time/backoffs.js';
import { UNSET } from '../../../../src/shared/base/time/retries.js';
import { SeededRandom } from '../../../simulator/random.js';
import { CoreFixture, complete, fail, release, withOldLevels } from './fixture.js';

const QUEUE = { namespace: 'default', fn: 'f' };
const BACKOFF = {
  initialBackoffMs: 1_000,
  maxBackoffMs: 3_600_000,
  multiplierPermille: 2_000,
  jitterPermille: 0,
};
const ONCE = { name: 'f', concurrency: 3, runTimeoutMs: 0, atMostOnce: true } as const;
/** What the edges store for a submission without options. */
const SUBMITTERS: Record<string, Partial<JobSpec>> = {
  name: {},
  definition: { retry: { ...BACKOFF, maxAttempts: 36, fallbacks: ALL_FALLBACKS } },
  gearman: { retry: ENDLESS_RETRY },
  'gearman with retries': { retry: { ...ENDLESS_RETRY, maxAttempts: 9 } },
};

function cluster(level = SINCE.declaredDefaults): CoreFixture {
  const f = new CoreFixture({ jitterPermille: 0 });
  f.do((b) => b.level(level));
  return f;
}

const declare = (f: CoreFixture, defaults: QueueDefaults | null) =>
  f.do((b) => declareDefaults({ ...QUEUE, defaults }).encode(b));
const set = (f: CoreFixture, defaults: QueueDefaults, clear: readonly DefaultName[] = []) =>
  f.do((b) => queueDefaults({ ...QUEUE, defaults, clear }).encode(b));
const pauseOf = (f: CoreFixture, seq: number): number =>
  f.state(seq) === 'scheduled' ? f.core.job(seq)!.dueWall - f.wall : 0;

describe('declared defaults', () => {
  it.each(Object.keys(SUBMITTERS))('give a job by %s the retries of the definition', (kind) => {
    const f = cluster();
    const [background, foreground] = [false, true].map((foreground) =>
      f.submit({ ...SUBMITTERS[kind], foreground }),
    );
    const retries = () => [background!, foreground!].map((seq) => f.core.job(seq)!.retry);
    declare(f, {});
    expect(retries()).toEqual([
      { ...BACKOFF, maxAttempts: 36 },
      { ...BACKOFF, maxAttempts: 5, maxBackoffMs: 300_000 },
    ]);
    declare(f, { maxAttempts: 3, maxBackoffMs: 4_000 });
    expect(retries()).toEqual(Array(2).fill({ ...BACKOFF, maxAttempts: 3, maxBackoffMs: 4_000 }));
    expect(f.core.job(background!)!.unsetOptions! & 7).toBe(UNSET.initialBackoffMs);
  });

  it('yield to values that are set by hand, and both to a submission, except for at-most-once', () => {
    const f = cluster();
    const [plain, chosen] = [f.submit(), f.submit({ retry: { ...BACKOFF, maxAttempts: 2 } })];
    const attempts = (one = f) => [plain, chosen].map((seq) => one.core.job(seq)!.maxAttempts);
    set(f, { retryForMs: 7_200_000 });
    declare(f, { maxAttempts: 3, runTimeoutMs: 50 });
    expect([attempts(), attempts(f.replica())]).toEqual([
      [14, 2],
      [14, 2],
    ]);
    const { declaredDefaults, defaults } = f.core.queue('default', 'f')!;
    expect(overridden(declaredDefaults!, defaults!)).toEqual(['maxAttempts']);
    set(f, {}, DEFAULT_NAMES);
    expect(attempts()).toEqual([3, 2]);
    set(f, { maxAttempts: 8 });
    declare(f, { maxAttempts: 1, atMostOnce: true });
    expect([plain, chosen].map((seq) => f.replica().core.job(seq)!.atMostOnce)).toEqual([true, true]);
    declare(f, null);
    expect([attempts(), f.core.queue('default', 'f')!.defaults!.runTimeoutMs]).toEqual([[8, 2], undefined]);
  });

  it.each([
    [SINCE.declaredDefaults, [9, 900]],
    [SINCE.workerPolicies, [3, 500]],
  ])('at level %i, give %j to a job that repeats the declared values', (level, expected) => {
    const f = cluster(level);
    declare(f, { maxAttempts: 3, runTimeoutMs: 500 });
    set(f, { maxAttempts: 9, runTimeoutMs: 900 });
    f.open(10);
    const jobs = [3, 4].map(
      (n) => f.core.job(f.submit({ retry: { ...BACKOFF, maxAttempts: n }, runTimeoutMs: 200 + n * 100 }))!,
    );
    expect(jobs.map(({ maxAttempts, seq }) => [maxAttempts, f.core.assignedJob(seq)!.runTimeoutMs])).toEqual([
      expected,
      [4, 600],
    ]);
  });

  it('make the failures of Gearman workers retryable', () => {
    const f = cluster();
    const session = f.open(10);
    const states = [null, {}].map((defaults) => {
      declare(f, defaults);
      const seq = f.submit(SUBMITTERS.gearman);
      f.outcome(session, fail(seq, f.token(seq), { retryable: 'by-defaults' }));
      return f.state(seq);
    });
    expect(states).toEqual(['failed', 'scheduled']);
  });
});

describe('a worker', () => {
  const ENDINGS: Record<string, (f: CoreFixture, session: number, seq: number) => unknown> = {
    'an error': (f, session, seq) => f.outcome(session, fail(seq, f.token(seq))),
    'a release': (f, session, seq) => f.outcome(session, release(seq, f.token(seq))),
    'its stop': (f, session) => f.do((b) => b.sessionClose(session, 1)),
    'its loss': (f, session) => f.do((b) => b.sessionDetach(session, 1)),
  };
  const cells = Object.keys(SUBMITTERS).flatMap((kind) => Object.keys(ENDINGS).map((end) => [kind, end]));

  it.each(cells)('never starts an at-most-once job by %s again after %s', (kind, end) => {
    let f = cluster();
    set(f, { maxAttempts: 9 });
    const session = f.open(10, [ONCE], false);
    const own = f.submit({ retry: { ...BACKOFF, maxAttempts: 2 } });
    f = f.replica();
    const seq = f.submit(SUBMITTERS[kind!]);
    expect(f.core.job(seq)).toMatchObject({ maxAttempts: 1, atMostOnce: true });
    f = f.replica();
    for (const one of [own, seq]) if (f.state(one) === 'running') ENDINGS[end!]!(f, session, one);
    expect([f.state(seq), f.state(own) === 'failed']).toEqual(['failed', false]);
  });

  it('gets no job ahead that it must not start twice', () => {
    const ahead = [ONCE, { ...ONCE, atMostOnce: undefined }].map((spec) => {
      const f = cluster();
      const session = f.open(0, [{ ...spec, concurrency: 0 }]);
      const seq = f.submit();
      f.do((b) => reserveAhead({ session, epoch: 1, count: 5 }).encode(b));
      return f.core.isAhead(seq);
    });
    expect(ahead).toEqual([false, true]);
  });
});

describe('the policy of a worker', () => {
  const POLICY = { maxAttempts: 2, initialBackoffMs: 70, runTimeoutMs: 500 };
  const offer = (policy: QueueDefaults) => [{ name: 'f', concurrency: 0, runTimeoutMs: 0, policy }];
  const inForce = (f: CoreFixture, seq: number) => {
    const { maxAttempts, runTimeoutMs } = f.core.assignedJob(seq)!;
    return [maxAttempts, f.core.job(seq)!.retry.initialBackoffMs, runTimeoutMs];
  };

  it.each(Object.keys(SUBMITTERS))('fills a job by %s, also after a snapshot', (kind) => {
    let f = cluster(SINCE.workerPolicies);
    const session = f.open(10, offer(POLICY));
    f = f.replica();
    const seq = f.submit(SUBMITTERS[kind]);
    f = f.replica();
    expect(inForce(f, seq)).toEqual([2, 70, 500]);
    expect(f.core.job(seq)!.unsetOptions! & (UNSET.maxAttempts | UNSET.runTimeoutMs)).toBe(0);
    f.outcome(session, fail(seq, f.token(seq)));
    expect(pauseOf(f, seq)).toBe(70);
    f.advance(70);
    f.outcome(session, fail(seq, f.token(seq)));
    expect(f.state(seq)).toBe('failed');
  });

  it('yields to the submission and to an operator, but not to a declaration', () => {
    const f = cluster(SINCE.workerPolicies);
    f.open(10, offer(POLICY));
    declare(f, { maxAttempts: 8, initialBackoffMs: 80, runTimeoutMs: 800 });
    expect(inForce(f, f.submit())).toEqual([2, 70, 500]);
    set(f, { maxAttempts: 9, runTimeoutMs: 900 });
    expect(inForce(f, f.submit())).toEqual([9, 70, 900]);
    const own = f.submit({ retry: { ...BACKOFF, maxAttempts: 4 }, runTimeoutMs: 400 });
    expect(inForce(f, own)).toEqual([4, 1_000, 400]);
  });

  it('is that of the worker of each attempt', () => {
    const f = cluster(SINCE.workerPolicies);
    const sessions = [offer(POLICY), offer({ maxAttempts: 3 }), ['f']].map((one) => f.open(1, one));
    const seq = f.submit();
    const seen = sessions.map((session) => {
      const values = inForce(f, seq);
      f.outcome(session, release(seq, f.token(seq)));
      return values;
    });
    expect(seen).toEqual([
      [2, 70, 500],
      [3, 1_000, 0],
      [5, 1_000, 0],
    ]);
  });

  it('holds for a job that is reserved ahead', () => {
    const f = cluster(SINCE.workerPolicies);
    const session = f.open(0, offer(POLICY));
    const seq = f.submit();
    f.do((b) => reserveAhead({ session, epoch: 1, count: 5 }).encode(b));
    expect([f.core.isAhead(seq), ...inForce(f, seq)]).toEqual([true, 2, 70, 500]);
  });

  it('shortens the retention of a result, and not that of a failure', () => {
    const f = cluster(SINCE.workerPolicies);
    const session = f.open(10, offer({ retentionMs: 100, failedRetentionMs: 100 }));
    const [good, bad] = [f.submit(), f.submit()];
    f.outcome(session, complete(good, f.token(good)));
    f.outcome(session, fail(bad, f.token(bad), { retryable: false }));
    f.advance(200);
    expect([f.core.job(good), f.state(bad)]).toEqual([null, 'failed']);
  });

  it('that is at most once overrides the attempts of a submission, also for a later worker', () => {
    const f = cluster(SINCE.workerPolicies);
    set(f, { maxAttempts: 9 });
    const once = f.open(1, [{ ...ONCE, policy: { maxAttempts: 1, atMostOnce: true } }]);
    const other = f.open(1, offer(POLICY));
    const seq = f.submit({ retry: { ...BACKOFF, maxAttempts: 3 } });
    f.outcome(once, { kind: 'release', seq, token: f.token(seq), reason: UNSTARTED_REASON });
    expect(f.core.job(seq)!.session).toBe(other);
    f.outcome(other, fail(seq, f.token(seq)));
    expect(f.core.job(seq)).toMatchObject({ state: 'failed', attempt: 1, atMostOnce: true });
  });
});

describe('no tight loop', () => {
  it.each([
    [SINCE.noTightRetries, [1_000, 2_000, 4_000]],
    [SINCE.noTightRetries - 1, [0, 0, 0]],
  ])('at level %i, a Gearman job pauses for %j ms after its failures', (level, expected) => {
    withOldLevels();
    const f = cluster(level);
    const session = f.open(10);
    const seq = f.submit(SUBMITTERS.gearman);
    const pauses = expected.map(() => {
      f.outcome(session, fail(seq, f.token(seq)));
      const ms = pauseOf(f, seq);
      f.advance(ms);
      return ms;
    });
    expect([pauses, f.core.job(seq)!.maxAttempts]).toEqual([expected, ENDLESS_RETRY.maxAttempts]);
  });

  it('a job that keeps losing its workers pauses after its fifth attempt, but not after a single loss', () => {
    const f = cluster();
    const seq = f.submit(SUBMITTERS.gearman);
    const pauses = [...'LLLLLLLFLL'].map((end) => {
      const session = f.open(1, ['f'], false);
      f.do((b) => b.acks(session, 1, [f.token(seq)]));
      if (end === 'F') f.outcome(session, fail(seq, f.token(seq)));
      f.do((b) => b.sessionDetach(session, 1));
      const ms = pauseOf(f, seq);
      f.advance(ms);
      return ms / 1_000;
    });
    expect(pauses).toEqual([0, 0, 0, 0, 0, 1, 2, 128, 0, 16]);
  });
});

it('the attempts that span a time equal those of a plain sum of the backoffs', () => {
  const random = new SeededRandom(7);
  for (let i = 0; i < 300; i++) {
    const policy = {
      initialBackoffMs: random.pick([1, 7, 1_000, 90_000]),
      maxBackoffMs: random.pick([500, 60_000, 3_600_000]),
      multiplierPermille: random.pick([1_000, 1_001, 1_500, 2_000, 1_000_000]),
    };
    let sum = 0;
    for (let attempt = 1; attempt < 60; attempt++) {
      expect([waitedBefore(policy, attempt), attemptsSpanning(policy, sum + 1)]).toEqual([sum, attempt + 1]);
      sum += backoffAfter(policy, attempt);
      expect(attemptsSpanning(policy, sum)).toBe(attempt + 1);
    }
  }
});
