import { expect, it } from 'vitest';
import { RuleFixture } from './fixture.js';

const BACKOFF_MS = 12_000;
/** Each change of leader may extend the backoff by this much, because the backoff does not advance while there is no leader. */
const CHANGE_MS = 1_000;

it.each(['is handed over', 'is lost'])(
  'the backoff of a job continues while leadership %s in an idle cluster',
  async (how) => {
    const fixture = await RuleFixture.started(101);
    const { session, got } = await fixture.worker(fixture.leader, 1);
    const policy = { maxAttempts: 2, multiplierPermille: 1_000, jitterPermille: 0 };
    const retry = { ...policy, initialBackoffMs: BACKOFF_MS, maxBackoffMs: BACKOFF_MS };
    const job = await fixture.submit(fixture.leader, { retry });
    await fixture.until(() => got.length === 1);
    const error = { code: 'E', message: 'once', details: new Uint8Array() };
    const failure = { kind: 'fail', jobId: job, token: got[0]!.token, error } as const;
    await fixture.settled(
      session.settle([{ ...failure, retryable: true, retryAfterMs: 0, dataCount: 0 }], 0),
    );
    await fixture.settled(session.close());
    const failedAt = fixture.world.now;
    for (let change = 0; change < 2; change++) {
      await fixture.pass(4_000);
      const old = fixture.leader;
      if (how === 'is lost') {
        old.kill();
        await fixture.until(() => fixture.cluster.leader !== null);
        void old.start();
      } else {
        await fixture.makeLeader(fixture.others(old)[0]);
      }
    }
    await fixture.until(() => fixture.stateOf(fixture.leader, job) === 'queued', 30_000);
    const tookMs = fixture.world.now - failedAt;
    expect(tookMs).toBeGreaterThanOrEqual(BACKOFF_MS);
    expect(tookMs).toBeLessThan(BACKOFF_MS + 2 * CHANGE_MS);
  },
);
