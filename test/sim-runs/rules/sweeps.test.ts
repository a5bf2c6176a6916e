import { describe, expect, it } from 'vitest';
import { completion, type ReceivedLease, RuleFixture } from './fixture.js';

const JOBS = 200;
const STEPS = 10;

describe('the loss of a node with many jobs', () => {
  it('rule: bounded apply - the next leader continues to requeue the jobs if the first leader dies meanwhile', async () => {
    const fixture = await RuleFixture.started(61, { nodes: 5, settings: { sweepSteps: STEPS } });
    const { leader: first } = fixture;
    const [lost, ...others] = fixture.followers as [
      (typeof fixture.followers)[0],
      ...(typeof fixture.followers)[0][],
    ];
    const worker = await fixture.startWorker(lost, JOBS, { resumable: false });
    for (let i = 0; i < JOBS; i++) await fixture.submit(first, { runTimeoutMs: 0 });
    await fixture.until(() => worker.leases.length === JOBS);
    worker.session.ack(worker.leases.map(({ token }) => token));
    await fixture.pass(2_500);
    await fixture.until(() => fixture.agree());
    const running = (node: (typeof others)[0]): number => fixture.core(node).counts().running;
    // Number of jobs that each log entry changes on one replica.
    const touched: number[] = [];
    const witness = others[0]!;
    const core = fixture.core(witness);
    const { apply } = core;
    core.apply = (...entry) => {
      const before = running(witness);
      apply.apply(core, entry);
      touched.push(Math.abs(running(witness) - before));
    };
    lost.kill();
    await fixture.until(() => running(first) < JOBS - 3 * STEPS);
    // The critical state: some jobs are back in the queue, most are not, and the leader that began the sweep is dead.
    first.kill();
    expect(running(witness)).toBeGreaterThan(3 * STEPS);
    expect(running(witness)).toBeLessThan(JOBS);
    await fixture.until(() => fixture.cluster.leader !== null && running(fixture.leader) === 0, 20_000);
    expect(Math.max(...touched)).toBeGreaterThan(1);
    expect(Math.max(...touched)).toBeLessThanOrEqual(STEPS);

    // Each job came back once, and the lost attempt counts.
    const again = await fixture.startWorker(witness, JOBS * 2, { name: 'again' });
    await fixture.until(() => again.leases.length === JOBS, 20_000);
    await fixture.pass(1_000);
    expect(new Set(again.leases.map((one) => one.job)).size).toBe(JOBS);
    expect(again.leases).toHaveLength(JOBS);
    expect(again.leases.every((one) => one.attempt === 2)).toBe(true);
    const stale = worker.leases.slice(0, 5);
    for (const one of stale) {
      expect((await fixture.outcome(again, completion(one))).error?.code).toBe('LEASE_LOST');
      const now = again.leases.find((got: ReceivedLease) => got.job === one.job)!;
      expect((await fixture.outcome(again, completion(now))).error).toBeNull();
    }
    void first.start();
    void lost.start();
    await fixture.until(() => fixture.cluster.allReady() && fixture.agree(), 20_000);
  });
});
