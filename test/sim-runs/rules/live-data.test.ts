import { describe, expect, it } from 'vitest';
import type { JobWatcher } from '../../../src/cluster/node/index.js';
import type { SimNode } from '../../simulator/cluster.js';
import { completion, RuleFixture } from './fixture.js';

async function watched(fixture: RuleFixture, node: SimNode, job: string): Promise<string[]> {
  const messages: string[] = [];
  const watcher: JobWatcher = {
    state: (kind, view) => messages.push(`${kind} ${view.state}`),
    progress: () => {},
    data: (attempt, first, chunks) => messages.push(`data ${attempt} ${first}..${first + chunks.length - 1}`),
    dataGap: (attempt, from, to) => messages.push(`gap ${attempt} ${from}..${to}`),
    failed: (error) => messages.push(error.code),
  };
  await fixture.settled(
    node.node!.watchJob('default', job, watcher, { consistency: 'linearizable', minRevision: 0 }),
  );
  messages.length = 0;
  return messages;
}

const chunk = (i: number): Buffer => Buffer.from(`chunk ${i}`);

describe('data chunks between two nodes that lose their connection', () => {
  it('rule: data chunks - lost chunks are reported as a gap, and the end of the job follows within a second', async () => {
    const fixture = await RuleFixture.started(101);
    const [workerNode, watcherNode] = fixture.others(fixture.leader);
    const worker = await fixture.startWorker(workerNode, 1);
    const job = await fixture.submit(fixture.leader);
    await fixture.until(() => worker.leases.length === 1);
    const lease = worker.leases[0]!;
    const messages = await watched(fixture, watcherNode, job);
    worker.session.data(lease.token, 0, [chunk(0), chunk(1)]);
    await fixture.until(() => messages.length > 0);
    expect(messages).toEqual(['data 1 0..1']);
    // The leader still reaches both nodes, so the watcher's node learns the outcome and then waits for the missing chunks.
    fixture.cut(workerNode, watcherNode);
    worker.session.data(lease.token, 2, [chunk(2), chunk(3)]);
    await fixture.pass(50);
    const settle = worker.session.settle([{ ...completion(lease), dataCount: 4 } as never], 0);
    await fixture.settled(settle);
    await fixture.until(() => fixture.stateOf(watcherNode, job) === 'succeeded');
    const ended = fixture.world.now;
    expect(messages).toEqual(['data 1 0..1']);
    await fixture.until(() => messages.length === 3);
    expect(messages.slice(1)).toEqual(['gap 1 2..3', 'ended succeeded']);
    expect(fixture.world.now - ended).toBeLessThan(1_100);
    fixture.heal();
    await fixture.pass(3_000);
    expect(messages).toHaveLength(3);
  });

  it('rule: data chunks - if a node dies with undelivered chunks, the next attempt numbers its chunks from 0', async () => {
    const fixture = await RuleFixture.started(102);
    const [workerNode, watcherNode] = fixture.others(fixture.leader);
    const worker = await fixture.startWorker(workerNode, 1, { resumable: false });
    const job = await fixture.submit(fixture.leader);
    await fixture.until(() => worker.leases.length === 1);
    const messages = await watched(fixture, watcherNode, job);
    worker.session.data(worker.leases[0]!.token, 0, [chunk(0)]);
    await fixture.until(() => messages.length > 0);
    fixture.cut(workerNode, watcherNode);
    worker.session.data(worker.leases[0]!.token, 1, [chunk(1), chunk(2)]);
    await fixture.pass(20);
    workerNode.kill();
    const next = await fixture.startWorker(watcherNode, 1, { name: 'next' });
    await fixture.until(() => next.leases.length === 1);
    next.session.data(next.leases[0]!.token, 0, [chunk(10)]);
    await fixture.settled(
      next.session.settle([{ ...completion(next.leases[0]!), dataCount: 1 } as never], 0),
    );
    await fixture.until(() => messages.includes('ended succeeded'));
    expect(messages.filter((line) => line.startsWith('data') || line.startsWith('gap'))).toEqual([
      'data 1 0..0',
      'data 2 0..0',
    ]);
  });
});
