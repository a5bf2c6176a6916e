import { describe, expect, it } from 'vitest';
import { setDrain } from '../../../../src/cluster/state/commands/drains.js';
import { leaseAt, passReserved, reserveAhead } from '../../../../src/cluster/state/commands/leases.js';
import { pause } from '../../../../src/cluster/state/commands/pauses.js';
import {
  credit,
  sessionAttach,
  sessionClose,
  sessionDetach,
  sessionOpen,
  sessionOpenAt,
} from '../../../../src/cluster/state/commands/sessions.js';
import { ENDLESS_RETRY } from '../../../../src/cluster/state/failure-types.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import { NAMESPACE_DRAINS_MAX } from '../../../../src/cluster/state/workers/drains.js';
import { restored, run } from './failure-fixture.js';
import { asFunction, CoreFixture, complete, fail, SECRET } from './fixture.js';

const namespace = 'default';
const functions = [asFunction('f')];
const BACKOFF_MS = 1_000;

const fixture = (level: number = SINCE.workerDrains) =>
  new CoreFixture({ ackTimeoutMs: 1e9, jitterPermille: 0 }, undefined, level);

function open(
  f: CoreFixture,
  name: string,
  credit: number,
  more: { host?: string; reserves?: boolean; namespace?: string } = {},
): number {
  const { host, ...rest } = more;
  const fields = {
    namespace,
    name,
    secretDigest: SECRET,
    resumable: true,
    reserves: false,
    credit,
    functions,
    ...rest,
  };
  return run(f, host === undefined ? sessionOpen(fields) : sessionOpenAt({ ...fields, host })).value;
}

const poll = (f: CoreFixture, name: string, host = '') =>
  run(
    f,
    leaseAt({ namespace, name, host, requestId: f.id(), max: 5, durationMs: 60_000, bytesMax: 0, functions }),
  ).value;
const drain = (f: CoreFixture, name: string, drained = true, isPolling = false) =>
  run(f, setDrain({ namespace, name, drained, isPolling })).refusal;
const holder = (f: CoreFixture, seq: number) => f.core.session(f.core.job(seq)!.session)?.name ?? null;
const failNow = (f: CoreFixture, seq: number) => f.outcome(f.core.job(seq)!.session, fail(seq, f.token(seq)));
const list = (f: CoreFixture) => f.core.inspector.workers(namespace, f.wall);

/** The job 1 is in its backoff after a failure at `box-1`, which has waited longest. */
function failedOnce(slots = 9, level?: number): CoreFixture {
  const f = fixture(level);
  open(f, 'box-1', slots);
  failNow(f, f.submit());
  return f;
}

describe('a retry', () => {
  it.each([
    [SINCE.retryElsewhere, 'other'],
    [SINCE.retryElsewhere - 1, 'box-1'],
  ])('goes at level %i to %s, also in a restored replica', (level, expected) => {
    const f = failedOnce(9, level);
    open(f, 'other', 1);
    for (const one of [restored(f), f]) {
      one.advance(BACKOFF_MS);
      expect(holder(one, 1)).toBe(expected);
    }
  });

  it('prefers another host, then another worker, then the oldest failure', () => {
    const f = failedOnce();
    open(f, 'box-2', 9);
    open(f, 'far-3', 9);
    const holders = [1, 2, 3, 4].map((attempt) => {
      f.advance(BACKOFF_MS * 2 ** attempt);
      const name = holder(f, 1);
      failNow(f, 1);
      return name;
    });
    expect(holders).toEqual(['far-3', 'box-2', 'box-1', 'far-3']);
  });

  it('returns to its worker if no other has room', () => {
    const f = failedOnce();
    open(f, 'busy', 0);
    f.advance(BACKOFF_MS);
    expect(holder(f, 1)).toBe('box-1');
  });

  /** The job 1 has one attempt left after a failure at `box-1`, and the job 2 occupies the only slot of another worker. */
  function lastAttempt(other = 'far-2', changes = {}): CoreFixture {
    const f = fixture();
    const retry = {
      ...ENDLESS_RETRY,
      maxAttempts: 2,
      initialBackoffMs: BACKOFF_MS,
      maxBackoffMs: 60_000,
      fallbacks: 0,
    };
    open(f, 'box-1', 9);
    f.submit({ retry, ...changes });
    open(f, other, 1);
    failNow(f, 1);
    drain(f, 'box-1');
    f.submit();
    drain(f, 'box-1', false);
    return f;
  }
  const wait = (f: CoreFixture, seconds: number) => {
    for (let left = 10 * seconds; left > 0; left--) f.advance(100);
  };

  it.each([
    ['far-2', {}],
    ['box-2', {}],
    ['far-2', { key: 'tenant' }],
  ])('waits for a busy worker %s in its last attempt, with %o', (other, changes) => {
    const first = lastAttempt(other, changes);
    wait(first, 10);
    for (const f of [restored(first), first]) {
      expect(f.core.job(1)).toMatchObject({ state: 'scheduled', attempt: 1 });
      run(f, credit({ session: 2, epoch: 1, total: 2 }));
      wait(f, 3);
      expect(holder(f, 1)).toBe(other);
    }
  });

  it.each([
    [['box-1'], 'queued'],
    [['box-1', 'box-1'], 'scheduled'],
    [['box-1', 'box-2'], 'scheduled'],
    [['box-1', 'top-2'], 'queued'],
  ])('after failures at %j, and while no worker has room, is %s for its last attempt', (names, state) => {
    const f = fixture();
    open(f, 'far-3', 1);
    f.submit();
    const seq = f.submit({
      retry: { ...ENDLESS_RETRY, maxAttempts: names.length + 1, initialBackoffMs: BACKOFF_MS, fallbacks: 0 },
    });
    for (const name of names) {
      open(f, name, 1);
      failNow(f, seq);
      wait(f, 5);
    }
    expect(f.core.job(seq)!.state).toBe(state);
  });

  it('returns to its worker after the longest backoff', () => {
    const f = lastAttempt();
    wait(f, 59.9);
    expect(holder(f, 1)).toBeNull();
    wait(f, 0.1);
    expect(holder(f, 1)).toBe('box-1');
  });

  it('waits for no drained worker', () => {
    const f = lastAttempt();
    drain(f, 'far-2');
    wait(f, 2);
    expect(holder(f, 1)).toBe('box-1');
  });

  it('waits for no other session of its own worker', () => {
    const f = fixture();
    open(f, 'box-1', 9);
    f.submit();
    open(f, 'box-1', 1);
    const seq = f.submit({
      retry: { ...ENDLESS_RETRY, maxAttempts: 2, initialBackoffMs: BACKOFF_MS, fallbacks: 0 },
    });
    failNow(f, seq);
    wait(f, 2);
    expect(holder(f, seq)).toBe('box-1');
  });

  it('goes from the queue to a poll, which is then answered', () => {
    const f = failedOnce();
    run(f, pause({ namespace, fn: 'f', paused: true }));
    const session = poll(f, 'poller');
    f.advance(BACKOFF_MS);
    run(f, pause({ namespace, fn: 'f', paused: false }));
    expect([holder(f, 1), f.core.session(session)!.credit]).toEqual(['poller', 0]);
  });

  it('is not reserved ahead for its worker', () => {
    const f = failedOnce(1);
    f.advance(BACKOFF_MS);
    run(f, reserveAhead({ session: 1, epoch: 1, count: 5 }));
    expect(holder(f, 1)).toBeNull();
    run(f, credit({ session: 1, epoch: 1, total: 2 }));
    expect(holder(f, 1)).toBe('box-1');
  });

  it('is not passed to its worker while a third has room', () => {
    const f = failedOnce();
    open(f, 'sleeping', 1, { reserves: true });
    open(f, 'third', 1);
    f.advance(BACKOFF_MS);
    run(f, passReserved({ token: f.token(1), to: 1 }));
    expect(holder(f, 1)).toBe('third');
  });

  it('counts for its worker for ten minutes', () => {
    const f = failedOnce(1);
    const counts = [0, 8, 2].map((minutes) => {
      f.advance(minutes * 60_000);
      return list(f)[0]!.recentFailures;
    });
    expect(counts).toEqual([1, 1, 0]);
  });
});

describe('a rest', () => {
  const [GOOD, BAD] = [1, 2];
  const rests = (f: CoreFixture) => list(f).some(({ resting }) => resting);
  /** Gives the session credit for one job, and ends that job. */
  function work(f: CoreFixture, session: number, outcome: typeof complete | typeof fail, times = 1): void {
    for (let left = times; left > 0; left--) {
      const seq = f.submit({ retry: { ...ENDLESS_RETRY, maxAttempts: 1, fallbacks: 0 } });
      run(f, credit({ session, epoch: 1, total: ++totals[session]! }));
      f.outcome(session, outcome(seq, f.token(seq)));
    }
  }
  let totals: number[];
  /** `good` has had ten successes, and `bad` nine failures. Neither has credit. */
  function nearRest(level?: number, more = {}): CoreFixture {
    const f = fixture(level);
    totals = [0, 0, 0];
    open(f, 'good', 0);
    open(f, 'bad', 0, more);
    work(f, GOOD, complete, 10);
    work(f, BAD, fail, 9);
    return f;
  }

  it('begins with the tenth failure, doubles up to 30 s, and continues in a restored replica', () => {
    let f = nearRest();
    expect(rests(f)).toBe(false);
    for (const ms of [100, 200, 400, 800, 1_600, 3_200, 6_400, 12_800, 25_600, 30_000, 30_000]) {
      work(f, BAD, fail);
      f = restored(f);
      f.advance(ms - 1);
      expect(rests(f)).toBe(true);
      f.advance(1);
      expect(rests(f)).toBe(false);
    }
    work(f, BAD, complete);
    work(f, BAD, fail, 9);
    expect(rests(f)).toBe(false);
  });

  it.each<[string, (f: CoreFixture, held: number) => unknown]>([
    ['its time', (f) => f.advance(100)],
    ['a success', (f, held) => f.outcome(BAD, complete(held, f.token(held)))],
  ])('withholds jobs, also those reserved ahead, until %s ends it', (_, end) => {
    const f = nearRest();
    run(f, credit({ session: BAD, epoch: 1, total: 20 }));
    const held = [f.submit(), f.submit(), f.submit()];
    for (const seq of held.slice(1)) failNow(f, seq);
    const seq = f.submit();
    run(f, reserveAhead({ session: BAD, epoch: 1, count: 5 }));
    expect(holder(f, seq)).toBeNull();
    end(f, held[0]!);
    expect(holder(f, seq)).toBe('bad');
  });

  it('stops a job that was reserved before it began', () => {
    const f = nearRest();
    run(f, credit({ session: BAD, epoch: 1, total: 10 }));
    const [running, ahead] = [f.submit(), f.submit()];
    run(f, reserveAhead({ session: BAD, epoch: 1, count: 1 }));
    expect(f.core.mayStartAhead(ahead)).toBe(true);
    failNow(f, running);
    expect(f.core.mayStartAhead(ahead)).toBe(false);
  });

  it('keeps the last attempt of a job that it has failed out of the queue, until the other worker has room', () => {
    let f = nearRest();
    run(f, credit({ session: GOOD, epoch: 1, total: 11 }));
    f.submit();
    const retry = { ...ENDLESS_RETRY, maxAttempts: 2, initialBackoffMs: BACKOFF_MS, fallbacks: 0 };
    run(f, credit({ session: BAD, epoch: 1, total: 10 }));
    const seq = f.submit({ retry });
    failNow(f, seq);
    f = restored(f);
    f.advance(2 * BACKOFF_MS);
    expect(f.state(seq)).toBe('scheduled');
    run(f, credit({ session: GOOD, epoch: 1, total: 12 }));
    f.advance(BACKOFF_MS);
    expect(holder(f, seq)).toBe('good');
  });

  it('gives way to the grace period, and does not close the session', () => {
    const f = nearRest();
    work(f, BAD, fail);
    run(f, sessionDetach({ session: BAD, epoch: 1 }));
    f.advance(100);
    expect(list(f)[1]).toMatchObject({ name: 'bad', state: 'disconnected', resting: false });
    f.advance(600_000);
    expect(list(f)).toHaveLength(1);
  });

  it.each<[string, (f: CoreFixture) => unknown, object]>([
    ['the other worker has failed too', (f) => work(f, GOOD, fail), {}],
    ['the other worker is drained', (f) => drain(f, 'good'), {}],
    ['the other worker has left', (f) => run(f, sessionClose({ session: GOOD, epoch: 1 })), {}],
    ['the other worker lacks a function', () => {}, { functions: [...functions, asFunction('g')] }],
  ])('does not begin if %s', (_, change, more) => {
    const f = nearRest(undefined, more);
    change(f);
    work(f, BAD, fail, 20);
    expect(rests(f)).toBe(false);
  });

  it('does not begin below its level', () => {
    const f = nearRest(SINCE.workerRests - 1);
    work(f, BAD, fail);
    expect(rests(f)).toBe(false);
  });
});

describe('a drain', () => {
  it('lets running jobs end, and holds through an attach and a snapshot until it is resumed', () => {
    const first = fixture();
    const session = open(first, 'w', 9);
    first.submit();
    expect(drain(first, 'w')).toBeNull();
    const f = restored(first);
    f.submit();
    run(f, sessionAttach({ session, secretDigest: SECRET, held: [f.token(1)] }));
    f.outcome(session, complete(1, f.token(1)), 9);
    expect([f.state(1), f.state(2)]).toEqual(['succeeded', 'queued']);
    expect(f.core.queue(namespace, 'f')).toMatchObject({ workers: 0, credits: 0, drainedWorkers: 1 });
    drain(f, 'w', false);
    expect(holder(f, 2)).toBe('w');
    expect(f.core.queue(namespace, 'f')).toMatchObject({ workers: 1, credits: 8 });
    expect(f.core.queue(namespace, 'f')).not.toHaveProperty('drainedWorkers');
  });

  it('of a host holds its later workers of each kind, and no others', () => {
    const f = fixture();
    open(f, 'web-1-4711', 9);
    drain(f, 'web-1');
    open(f, 'web-1-4800', 9);
    open(f, 'named', 9, { host: 'web-1' });
    open(f, 'gearman', 9, { host: 'web-1', reserves: true });
    poll(f, 'poller', 'web-1');
    f.submit();
    expect(restored(f).core.queue(namespace, 'f')).toMatchObject({ workers: 0, drainedWorkers: 5 });
    expect(holder(f, 1)).toBeNull();
    open(f, 'web-1-2', 9, { host: 'web-1-2' });
    expect(holder(f, 1)).toBe('web-1-2');
    open(f, 'web-1-9', 9, { namespace: 'other' });
    expect(holder(f, f.trySubmit({}, 'other').seq)).toBe('web-1-9');
  });

  it('stops the jobs that are reserved ahead', () => {
    const f = fixture();
    const session = open(f, 'w', 1);
    for (const _ of [1, 2, 3]) f.submit();
    run(f, reserveAhead({ session, epoch: 1, count: 1 }));
    expect(f.core.mayStartAhead(2)).toBe(true);
    drain(f, 'w');
    run(f, reserveAhead({ session, epoch: 1, count: 2 }));
    expect([f.core.mayStartAhead(2), holder(f, 3)]).toEqual([false, null]);
  });

  it('counts a worker between two polls as drained', () => {
    const f = fixture();
    f.submit();
    f.core.inspector.pollers.add({ namespace, name: 'php-7', host: '', node: 'n1', functions: ['f'] }, 0, 0);
    drain(f, 'php', true, true);
    expect(f.core.queue(namespace, 'f')).toMatchObject({ workers: 0, drainedWorkers: 1 });
  });

  it('needs a known name, and stays in the list after its worker', () => {
    const f = fixture();
    const session = open(f, 'box-1', 9);
    expect([drain(f, 'bxo'), drain(f, 'bxo', false), drain(f, 'box', false)]).toEqual([
      'NOT_FOUND',
      'NOT_FOUND',
      null,
    ]);
    expect([drain(f, 'box'), drain(f, 'box-1', false)]).toEqual([null, 'WRONG_STATE']);
    run(f, sessionClose({ session, epoch: 1 }));
    expect(list(f)).toMatchObject([{ name: 'box', state: 'gone', drain: { name: 'box' } }]);
    expect([drain(f, 'box'), drain(f, 'box', false), list(f)]).toEqual([null, null, []]);
    expect([...f.core.pageHashes().keys()].filter((key) => key.startsWith('drains'))).toEqual([]);
  });

  it('is kept by a restore from a backup', () => {
    const f = fixture();
    drain(f, 'box', true, true);
    f.core.startRestoredCluster({ wall: f.wall + 1, members: Buffer.alloc(0), access: 'keep' });
    expect(list(f)).toMatchObject([{ name: 'box', state: 'gone' }]);
  });

  it('is refused beyond the limit of its namespace', () => {
    const f = fixture();
    const named = (name: string, namespace = 'default') =>
      setDrain({ namespace, name, drained: true, isPolling: true });
    f.do((b) => {
      for (let i = 0; i < NAMESPACE_DRAINS_MAX; i++) named(`w${i}`).encode(b);
    });
    const limits = [named('more'), named('w7'), named('more', 'other')].map((one) => run(f, one).limit);
    expect(limits).toEqual(['drainsMax', '', '']);
  });
});
