/** The order in which a worker gets the jobs of several functions. */

import { expect, it } from 'vitest';
import { reserveAhead } from '../../../../src/cluster/state/commands/leases.js';
import type { JobView } from '../../../../src/cluster/state/index.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import type { PriorityRank } from '../../../../src/cluster/state/types.js';
import { SeededRandom } from '../../../simulator/random.js';
import { asFunction, CoreFixture, complete, SECRET, withOldLevels } from './fixture.js';

const BOTH = ['photo', 'reset'];

function withBacklog(level = SINCE.absentFunctionFirst): CoreFixture {
  const f = new CoreFixture();
  f.do((b) => b.level(level));
  for (let i = 0; i < 20; i++) f.submit({ function: 'photo' });
  return f;
}

const heldJobs = (f: CoreFixture, session: number): JobView[] =>
  f.core.heldTokens(session).map((token) => f.core.job(f.core.seqOfToken(token))!);
const held = (f: CoreFixture, session: number): string =>
  heldJobs(f, session)
    .map((job) => job.function)
    .join(' ');

/** Ends a job of the session, and raises its credit to this total. */
function finish(
  f: CoreFixture,
  session: number,
  total: number,
  { seq, token } = heldJobs(f, session)[0]!,
): void {
  f.outcome(session, complete(seq, token), total);
}

it.each([
  [SINCE.absentFunctionFirst, 'photo photo reset'],
  [SINCE.absentFunctionFirst - 1, 'photo photo photo'],
])('a backlog leaves a slot to another function, from its level on: level %i', (level, expected) => {
  withOldLevels();
  const f = withBacklog(level);
  const session = f.open(3, BOTH);
  f.submit({ function: 'reset', key: 'small' });
  f.submit({ function: 'reset' });
  finish(f, session, 4);
  expect(held(f, session)).toBe(expected);
  finish(f, session, 5);
  expect(heldJobs(f, session).at(-1)!.function).toBe('photo');
});

it('a job of a lower priority waits for the backlog', () => {
  const f = withBacklog();
  f.submit({ function: 'reset', priority: 2 });
  expect(held(f, f.open(3, BOTH))).toBe('photo photo photo');
});

it.each([
  ['a worker with one slot gets the oldest job', 1, 'photo photo photo'],
  ['a worker with two slots gets the other function', 2, 'photo photo reset photo'],
])('%s, also when jobs are reserved ahead', (_, slots, expected) => {
  const f = withBacklog();
  const session = f.open(slots, BOTH);
  f.submit({ function: 'reset' });
  f.do((b) => reserveAhead({ session, epoch: 1, count: 2 }).encode(b));
  expect(held(f, session)).toBe(expected);
});

it('long polls and Gearman workers get the oldest jobs', () => {
  const f = withBacklog();
  f.submit({ function: 'reset' });
  const terms = { namespace: 'default', name: 'worker', functions: BOTH.map(asFunction) };
  const { results } = f.do((b) => {
    b.leaseRequest({ ...terms, requestId: 'poll', max: 2, durationMs: 1_000 });
    b.sessionOpen({ ...terms, secretDigest: SECRET, resumable: false, reserves: true, credit: 2 });
  });
  expect([...results.values()].map(({ value }) => held(f, value))).toEqual(['photo photo', 'photo photo']);
});

it('the place in line names the functions whose jobs may start earlier', () => {
  const f = withBacklog();
  f.open(0, [...BOTH, 'paused', 'low', 'urgent', 'idle']);
  f.submit({ function: 'elsewhere' });
  f.submit({ function: 'paused' });
  f.do((b) => b.pause('default', 'paused', true));
  f.submit({ function: 'low', priority: 2 });
  f.submit({ function: 'urgent', priority: 0 });
  expect(f.core.placeInLine(f.submit({ function: 'reset' }))).toMatchObject({
    ahead: 0,
    otherFunctions: ['photo', 'urgent'],
  });
});

it.each([1, 2, 3, 4])('each assignment follows the rule, also after restores: seed %i', (seed) => {
  const random = new SeededRandom(seed);
  const names = Array.from({ length: 9 }, (_, i) => `f${i}`);
  let f = new CoreFixture();
  f.do((b) => b.level(SINCE.absentFunctionFirst));
  /** The queued jobs, the oldest first. */
  let queued: { seq: number; name: string; priority: PriorityRank }[] = [];
  const submit = (): void => {
    const name = names[Math.min(random.below(9), random.below(9))]!;
    const priority = random.pick([0, 1, 1, 1, 1, 1, 1, 2] as const);
    queued.push({ seq: f.submit({ function: name, priority }), name, priority });
  };
  for (let i = 0; i < 60; i++) submit();
  // In the second worker, f0 has a limit of its own.
  const limited = [{ name: 'f0', concurrency: 2, runTimeoutMs: 0 }, ...names.slice(1)];
  const sessions = [f.open(2, names), f.open(5, limited), f.open(7, names)];
  queued = queued.filter(({ seq }) => f.state(seq) === 'queued');
  const totals = new Map(sessions.map((session) => [session, f.core.session(session)!.held]));
  let overtaking = 0;
  for (let step = 0; step < 300; step++) {
    submit();
    if (step % 25 === 0) f = f.replica();
    const session = random.pick(sessions);
    const jobs = heldJobs(f, session);
    const [ended] = jobs.splice(random.below(jobs.length), 1);
    const running = (name: string): number => jobs.filter((job) => job.function === name).length;
    const allowed = queued
      .filter(({ name }) => session !== sessions[1] || name !== 'f0' || running(name) < 2)
      .sort((a, b) => a.priority - b.priority);
    const oldest = allowed[0]!;
    const next =
      allowed.find(({ name, priority }) => priority === oldest.priority && running(name) === 0) ?? oldest;
    totals.set(session, totals.get(session)! + 1);
    finish(f, session, totals.get(session)!, ended);
    expect(heldJobs(f, session).at(-1)!.seq, `step ${step}`).toBe(next.seq);
    queued = queued.filter((job) => job !== next);
    if (next !== oldest) overtaking++;
  }
  expect(overtaking).toBeGreaterThan(30);
});
