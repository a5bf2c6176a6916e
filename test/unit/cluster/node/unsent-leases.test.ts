/** Goal: a poll whose caller has left keeps no job that nobody received, and returns no job that somebody did receive. */

import { expect, it } from 'vitest';
import { leaseWithdraw } from '../../../../src/cluster/state/commands/leases.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import { AT_MOST_ONCE, ENDLESS_RETRY } from '../../../../src/cluster/state/types.js';
import { CoreFixture, release, withOldLevels } from '../state/fixture.js';
import { SimFixture } from './sim-fixture.js';

const retry = { ...ENDLESS_RETRY, maxAttempts: AT_MOST_ONCE, fallbacks: 0 };
const POLL = {
  namespace: 'default',
  worker: 'w',
  functions: [{ name: 'f', concurrency: 0, runTimeoutMs: 0 }],
  maxJobs: 2,
  bytesMax: 0,
  waitMs: 20_000,
  durationMs: 60_000,
};

async function start() {
  const fixture = await SimFixture.started(5);
  const job = (id: string) => fixture.core(fixture.leader).findJob('default', id)!;
  return { fixture, job };
}

it.each([
  ['', 'poll'],
  ['known', 'poll'],
  ['', 'submission'],
  ['known', 'submission'],
])(
  'rule: unsent - the request id "%s", cancelled at any time during the commit of the %s',
  async (requestId, committing) => {
    const { fixture, job } = await start();
    const { follower, leader } = fixture;
    const ends = new Set<number>();
    for (let ms = 0; ms < 40; ms++) {
      const caller = new AbortController();
      const poll = () =>
        follower
          .node!.leaseJobs({ ...POLL, requestId: requestId && `r${ms}` }, { signal: caller.signal })
          .catch(() => []);
      const cancel = () => void fixture.world.sleep(ms / 2).then(() => caller.abort());
      let leased = committing === 'poll' ? null : poll();
      await fixture.pass(100);
      if (leased !== null) cancel();
      const id = await fixture.submit(leader, { retry });
      if (leased === null) cancel();
      leased ??= poll();
      const wasSent = (await fixture.settled(leased.then((jobs) => (caller.signal.aborted ? [] : jobs))))
        .length;
      await fixture.pass(500);
      expect(job(id), `${ms}`).toMatchObject(
        wasSent ? { state: 'running', attempt: 1 } : { state: 'queued', attempt: 0 },
      );
      ends.add(wasSent);
      // Takes the job out of the queue.
      await fixture.settled(leader.node!.leaseJobs({ ...POLL, waitMs: 0, requestId: '' }, {}));
    }
    expect(ends).toEqual(new Set([0, 1]));
  },
);

it('rule: unsent - a repetition at another node keeps the jobs of a cancelled poll', async () => {
  const { fixture, job } = await start();
  const id = await fixture.submit(fixture.leader, { retry });
  const request = { ...POLL, requestId: 'r' };
  const room = { reserve: () => fixture.world.sleep(1_000).then(() => false) };
  const first = fixture.follower.node!.leaseJobs(request, { room }).catch(() => []);
  await fixture.pass(300);
  const [repeated] = await fixture.settled(fixture.leader.node!.leaseJobs(request, {}));
  expect(await fixture.settled(first)).toEqual([]);
  await fixture.pass(1_000);
  expect(job(id)).toMatchObject({ state: 'running', token: repeated!.token });
});

it.each([
  [SINCE.unsentJobsReturn, 'queued'],
  [SINCE.unsentJobsReturn - 1, 'failed'],
])('rule: unsent - at level %i, the at-most-once job of a withdrawn poll is %s', (level, state) => {
  withOldLevels();
  const f = new CoreFixture();
  f.do((b) => b.level(level));
  const seqs = [f.submit({ retry }), f.submit(), f.submit()];
  f.lease('r', 2);
  f.do((b) => leaseWithdraw({ namespace: 'default', requestId: 'r' }).encode(b));
  expect(f.state(seqs[0]!)).toBe(state);
  const order = f.core.heldTokens(f.lease('next', 3)).map((token) => f.core.seqOfToken(token));
  expect(order).toEqual(state === 'queued' ? seqs : [seqs[2], seqs[1]]);
});

it('rule: unsent - a node that does not know of a repetition can release a job of the poll', () => {
  const f = new CoreFixture();
  f.do((b) => b.level(SINCE.unsentJobsReturn));
  const seq = f.submit();
  f.lease('r', 1);
  const session = f.lease('r', 1);
  f.do((b) => b.outcomes(session, 1, 0, [release(seq, f.token(seq))]));
  expect(f.state(seq)).toBe('queued');
});
