import { beforeEach, describe, expect, it } from 'vitest';
import type { Assignment, SessionPort, WorkerSession } from '../../../../src/cluster/node/index.js';
import type { SimNode } from '../../../simulator/cluster.js';
import { SimFixture } from './sim-fixture.js';

/**
 * Goal: reserved jobs cost few log entries. Jobs that start in the same turn are reported in one batch. If the outcome of a job
 * follows at once, its start needs no command of its own.
 */
describe('a session whose jobs are reserved', () => {
  let fixture: SimFixture;
  let node: SimNode;
  let got: Assignment[];
  let session: WorkerSession;

  beforeEach(async () => {
    fixture = await SimFixture.started(13);
    node = fixture.follower;
    got = [];
    const port: SessionPort = {
      assigned: (jobs) => got.push(...jobs),
      leasesLost: () => {},
      cancelRequested: () => {},
      redirect: () => {},
      drain: () => {},
      closed: () => {},
    };
    const functions = [{ name: 'f', concurrency: 0, runTimeoutMs: 0 }];
    const open = { namespace: 'default', name: 'w', functions, resumable: false, reserves: true, credit: 10 };
    session = await fixture.settled(node.node!.openSession(open, port));
  });

  const states = (at: SimNode): string[] =>
    got.map(({ job }) => `${fixture.core(at).job(job.seq)!.state} ${fixture.core(at).job(job.seq)!.attempt}`);
  const batches = (): number => fixture.core(node).lastBatch(fixture.incarnation(node));

  async function jobs(count: number): Promise<void> {
    const before = got.length;
    for (let i = 0; i < count; i++) await fixture.submit(node);
    await fixture.until(() => got.length === before + count);
  }

  it('rule: reserved jobs - starts in one turn are sent as one batch, and then all nodes show the jobs as running', async () => {
    await jobs(5);
    await fixture.until(() => fixture.agree());
    for (const one of fixture.cluster.nodes) expect(states(one)).toEqual(new Array(5).fill('queued 0'));
    const before = batches();
    for (const { token } of got) session.start(token);
    for (const one of fixture.cluster.nodes)
      await fixture.until(() => states(one).every((state) => state === 'running 1'));
    expect(batches()).toBe(before + 1);
    // A start also acknowledges the assignment, so no further command follows.
    await fixture.pass(20_000);
    expect(batches()).toBe(before + 1);
    expect(states(fixture.leader)).toEqual(new Array(5).fill('running 1'));
  });

  it('rule: reserved jobs - if a worker is lost, a job that it has just started has a failed attempt, and a reserved job has none', async () => {
    await jobs(2);
    const [started, kept] = got as [Assignment, Assignment];
    session.start(started.token);
    session.detach();
    await fixture.until(() => fixture.core(fixture.leader).session(session.id) === null);
    expect(fixture.core(fixture.leader).job(started.job.seq)!.attempts).toMatchObject([
      { number: 1, error: { code: 'WORKER_LOST' } },
    ]);
    expect(fixture.core(fixture.leader).job(kept.job.seq)!.attempts).toEqual([]);
  });

  it('rule: reserved jobs - an outcome that follows at once needs no separate start in the log', async () => {
    await jobs(2);
    const [done, back] = got as [Assignment, Assignment];
    for (const { token } of got) session.start(token);
    const complete = { kind: 'complete', token: done.token, jobId: done.job.id } as const;
    const results = await fixture.settled(
      session.settle(
        [
          { ...complete, result: Buffer.from('r'), resultBlob: null, resultContentType: '', dataCount: 0 },
          { kind: 'release', token: back.token, jobId: back.job.id, reason: 'not now' },
        ],
        0,
      ),
    );
    expect(results.map(({ error }) => error)).toEqual([null, null]);
    await fixture.until(() => fixture.agree());
    expect(fixture.core(fixture.leader).job(done.job.seq)).toMatchObject({ state: 'succeeded', attempt: 1 });
    // The job was released before its start was in the log.
    expect(fixture.core(fixture.leader).job(back.job.seq)).toMatchObject({ attempt: 0 });
  });

  it.each([true, false])(
    'a job that started at once keeps its place unless it was delivered (%s)',
    async (isDelivered) => {
      await jobs(10);
      const [first, second] = [await fixture.submit(node), await fixture.submit(node)];
      void session.settle([], 11, true);
      await fixture.until(() => got.length === 11);
      const { token } = got[10]!;
      if (isDelivered) session.ack([token]);
      void session.settle([{ kind: 'release', token, jobId: first, reason: '' }], 12);
      await fixture.until(() => got.length === 12);
      expect(got[11]!.job.id).toBe(isDelivered ? second : first);
    },
  );

  it('rule: reserved jobs - a job that is not started in time returns to its queue, and no attempt is counted', async () => {
    await jobs(1);
    await fixture.pass(6_000);
    const [first, again] = got as [Assignment, Assignment];
    // The worker still has credit, so it gets the job again.
    expect(again.job.seq).toBe(first.job.seq);
    expect(again.token).toBeGreaterThan(first.token);
    expect(fixture.core(fixture.leader).job(first.job.seq)!.attempt).toBe(0);
  });
});
