/** Goal: however its lease ends, a job that must never start twice returns to its queue only if it cannot have begun. */
import { describe, expect, it } from 'vitest';
import type { Assignment, SessionPort } from '../../../../src/cluster/node/index.js';
import { IN_PLACE_REASON } from '../../../../src/cluster/state/failure-types.js';
import { AT_MOST_ONCE, ENDLESS_RETRY, UNSTARTED_REASON } from '../../../../src/cluster/state/types.js';
import { SimFixture } from './sim-fixture.js';

const retry = { ...ENDLESS_RETRY, maxAttempts: AT_MOST_ONCE, fallbacks: 0 };
const nothing = (): void => {};
type End = 'release' | 'unstarted' | 'in place' | 'detach' | 'attach' | 'goodbye' | 'crash' | 'silence';

/** Assigns a job, ends its lease, and returns the job. */
async function jobAfter(end: End, reserves: boolean, acknowledges: boolean) {
  const fixture = await SimFixture.started(13);
  const { follower, leader } = fixture;
  const api = follower.node!;
  await fixture.until(() => fixture.core(follower).level >= 8, 600_000);
  const got: Assignment[] = [];
  const port: SessionPort = {
    assigned: (jobs) => got.push(...jobs),
    leasesLost: nothing,
    cancelRequested: nothing,
    redirect: nothing,
    drain: nothing,
    closed: nothing,
  };
  const functions = [{ name: 'f', concurrency: 0, runTimeoutMs: 0 }];
  const open = { namespace: 'default', name: 'w', functions, resumable: !reserves, reserves, credit: 1 };
  const session = await fixture.settled(api.openSession(open, port));
  const jobId = await fixture.submit(follower, { retry });
  await fixture.until(() => got.length === 1);
  const { token } = got[0]!;
  if (acknowledges) session.ack([token]);
  const release = (reason: string) => session.settle([{ kind: 'release', token, jobId, reason }], 0);
  const ends = {
    release: () => release('the worker stops'),
    unstarted: () => release(UNSTARTED_REASON),
    'in place': () => release(IN_PLACE_REASON),
    detach: () => session.detach(),
    attach: () => api.attachSession({ session: session.id, secret: session.secret, heldTokens: [] }, port),
    goodbye: () => session.close(),
    crash: () => follower.kill(),
    silence: nothing,
  };
  void ends[end]();
  await fixture.until(() => fixture.core(leader).seqOfToken(token) === 0, 60_000);
  return fixture.core(leader).job(1)!;
}

describe.each<[string, boolean, End[]]>([
  ['gRPC', false, ['unstarted', 'in place']],
  ['Gearman', true, ['release', 'detach', 'attach']],
])('a job of a %s worker', (_, reserves, returns) => {
  it.each<End>(['release', 'detach', 'attach', 'goodbye', 'crash', 'silence'])(
    'rule: at most once - fails after %s',
    async (end) => {
      expect(await jobAfter(end, reserves, end !== 'silence')).toMatchObject({
        state: 'failed',
        attempt: 1,
        error: { code: expect.stringMatching(/INTERRUPTED|WORKER_LOST/) },
      });
    },
  );

  it.each(returns)('rule: at most once - is queued again after %s if it has not begun', async (end) => {
    expect(await jobAfter(end, reserves, false)).toMatchObject({ state: 'queued', attempt: 0 });
  });
});
