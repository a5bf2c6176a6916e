/** Work that takes several entries, and the commands that arrive between them. */
import { describe, expect, it } from 'vitest';
import { changeJobs } from '../../../../src/cluster/state/commands/change-jobs.js';
import {
  passReserved,
  reserveAhead,
  returnUnacknowledged,
} from '../../../../src/cluster/state/commands/leases.js';
import { SUPPORTED_LEVEL } from '../../../../src/cluster/state/levels.js';
import type { BulkAction, JobState, Settings } from '../../../../src/cluster/state/types.js';
import { atRepairLevel, failure, restored, run } from './failure-fixture.js';
import type { CoreFixture } from './fixture.js';
import { assigned, setFlow, settle, submitKeys, submitMany, take } from './flow-fixture.js';
import { cancelJob, dependent, failJob, on, related, retryJob } from './group-fixture.js';

function slow(settings: Partial<Settings> = {}): CoreFixture {
  const f = atRepairLevel({ sweepSteps: 1, ...settings });
  f.do((b) => b.level(SUPPORTED_LEVEL));
  return f;
}

const range = (from: number, count: number) => Array.from({ length: count }, (_, i) => from + i);
const purge = (f: CoreFixture, ...states: JobState[]) => f.do((b) => b.purge('default', 'f', states));

function change(f: CoreFixture, action: BulkAction, state: JobState, seq: number): number {
  const filter = { states: [state], revisionMax: 1e9, errorCode: '', errorSignature: '' };
  return run(f, changeJobs({ action, seqs: [seq], ...filter, reason: '', graceMs: 0, sparesHolders: false }))
    .value;
}

it('a resumed queue assigns all its jobs in their order, also after a restore', () => {
  const f = slow();
  f.do((b) => b.pause('default', 'f', true));
  submitMany(f, 100, () => ({}));
  take(f, 100);
  const first = assigned(f.do((b) => b.pause('default', 'f', false)));
  expect(first.length).toBeLessThan(50);
  for (const one of [restored(f), f]) expect([...first, ...assigned(one.ticks())]).toEqual(range(1, 100));
});

it('two changes of the limit of keys in a row open all keys', () => {
  const f = slow();
  setFlow(f, { perKey: { runningMax: 1 } });
  submitKeys(f, 'abcabcabc');
  take(f, 9);
  f.ticks();
  f.do((b) => {
    for (const runningMax of [2, 3]) b.queueFlow('default', 'f', { perKey: { runningMax } });
  });
  f.ticks();
  expect(f.core.counts().running).toBe(9);
});

it('the loss of a node reaches all its sessions, also beyond the first page', () => {
  const f = slow();
  for (let i = 0; i < 40; i++) f.open(1);
  f.startNode('n1', 2);
  f.ticks();
  expect(f.core.sessions('default').map(({ state }) => state)).toEqual(Array(40).fill('detached'));
});

it('a session that is closed twice releases each job once', () => {
  const f = slow();
  const session = f.open(20);
  for (let i = 0; i < 20; i++) f.submit();
  for (let i = 0; i < 2; i++) f.do((b) => b.sessionClose(session, 1));
  f.ticks();
  expect(f.core.counts().sessions).toBe(0);
  expect([...take(f, 99), ...assigned(f.ticks())].sort((a, b) => a - b)).toEqual(range(1, 20));
});

describe('a running purge', () => {
  it('removes a job in backoff in place of its bulk retry, and leaves a later one', () => {
    const f = slow({ initialBackoffMs: 60_000 });
    take(f, 9);
    for (let i = 0; i < 9; i++) f.submit({ delayMs: 1_000 });
    const [selected, later] = [f.submit(), f.submit()];
    settle(f, selected, failure('down', undefined, true));
    purge(f, 'scheduled');
    settle(f, later, failure('down', undefined, true));
    expect([selected, later].map((seq) => change(f, 'retry', 'scheduled', seq))).toEqual([0, 1]);
    f.ticks();
    expect([f.state(selected), f.state(later)]).toEqual(['gone', 'running']);
  });

  it('removes a blocked job whose condition is met meanwhile', () => {
    const f = slow();
    take(f, 9);
    const first = f.submit();
    for (let i = 0; i < 9; i++) f.submit({ delayMs: 1_000 });
    const blocked = dependent(f, on(f, first));
    purge(f, 'scheduled');
    expect([...settle(f, first), ...assigned(f.ticks()), f.state(blocked)]).toEqual(['gone']);
  });

  it('removes a reaction to a failure, although a retry would block it again', () => {
    const f = slow();
    take(f, 1);
    const first = f.submit();
    for (let i = 0; i < 9; i++) f.submit({ function: 'g' });
    const reaction = f.submit(related({ after: [on(f, first, 'failed')] }, { function: 'g' }));
    failJob(f, first);
    f.ticks();
    f.do((b) => b.purge('default', 'g', ['queued']));
    retryJob(f, first);
    f.ticks();
    expect(f.state(reaction)).toBe('gone');
  });

  it('removes all reserved jobs', () => {
    const f = slow();
    take(f, 5, true);
    for (let i = 0; i < 9; i++) f.submit();
    purge(f, 'queued');
    expect([assigned(f.ticks()), f.core.counts().jobs]).toEqual([[], 0]);
  });

  it('removes all results that are kept for other jobs', () => {
    const f = slow();
    take(f, 9);
    const kept = range(1, 3).map(() => f.submit());
    f.submit(related({ after: kept.map((seq) => on(f, seq)) }, { function: 'g' }));
    for (const seq of kept) settle(f, seq);
    f.ticks();
    purge(f, 'succeeded');
    f.ticks();
    expect(kept.map((seq) => f.state(seq))).toEqual(['gone', 'gone', 'gone']);
  });

  it('does not close the queue of a function that replaces a dropped one', () => {
    const f = slow();
    for (let i = 0; i < 9; i++) cancelJob(f, f.submit());
    const last = f.submit();
    // The second purge waits behind the first one.
    for (const state of ['cancelled', 'queued'] as const) purge(f, state);
    cancelJob(f, last);
    expect(f.do((b) => b.queueDrop('default', 'f')).results.get(0)!.refusal).toBeNull();
    f.ticks();
    const next = f.submit();
    expect([take(restored(f), 9), f.core.isPurging]).toEqual([[next], false]);
  });
});

it('a bulk acknowledgement counts a failure once', () => {
  const f = slow();
  take(f, 1);
  failJob(f, f.submit());
  expect([1, 1].map((seq) => change(f, 'acknowledge', 'failed', seq))).toEqual([1, 0]);
});

it('late commands about deliveries take no job from a worker, and give none to a detached one', () => {
  const f = slow();
  const [session, other] = [f.open(1), f.open(0)];
  submitMany(f, 2, () => ({}));
  const token = f.token(1);
  run(f, returnUnacknowledged({ session, epoch: 2, tokens: [token] }));
  run(f, passReserved({ token, to: other }));
  f.do((b) => b.sessionDetach(other, 1));
  run(f, reserveAhead({ session: other, epoch: 1, count: 5 }));
  expect([f.core.heldTokens(session), f.core.heldTokens(other)]).toEqual([[token], []]);
});
