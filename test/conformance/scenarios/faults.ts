/** Scenarios with three real nodes. */
import { expect } from 'vitest';
import { startLink } from '../../support/link.js';
import type { RealCluster, RealNode } from '../../support/real-cluster.js';
import { type Adapter, base64 } from '../adapter-process.js';
import type { Answer } from '../protocol.js';
import { PATIENT } from '../real-nodes.js';
import type { Scenario, Scene } from '../scene.js';

/** Content that outweighs the other bytes on a connection. */
const BULKY = 'x'.repeat(100_000);
/** Number of jobs that are submitted during the end of each node. */
const JOBS = 30;

/** Lets the handlers return their payloads, except for the payload `held`. */
function echo(adapter: Adapter): void {
  adapter.onEvent = (event) => {
    if (event.is === 'job' && event.payload !== base64('held'))
      adapter.step(event.token, { how: 'return', result: event.payload ?? '' });
  };
}

/** Starts an adapter whose connections are observed. `node` returns the node that got the most bytes since its last call. */
async function observed(
  scene: Scene,
  cluster: RealCluster,
): Promise<{ adapter: Adapter; node: () => RealNode }> {
  const links = await Promise.all(cluster.endpoints.map((endpoint) => startLink(endpoint)));
  for (const link of links) scene.defer(() => link.close());
  const adapter = await scene.adapter({ GEARMESH_ENDPOINT: links.map(({ address }) => address).join(',') });
  let before = links.map(() => 0);
  const node = (): RealNode => {
    const sent = links.map((link, i) => link.sent - before[i]!);
    before = links.map((link) => link.sent);
    return cluster.nodes[sent.indexOf(Math.max(...sent))]!;
  };
  return { adapter, node };
}

async function expectEcho(answer: Promise<Answer>, payload: string): Promise<void> {
  expect(await answer).toMatchObject({ is: 'done', result: base64(payload) });
}

async function expectOneAttemptEach(
  scene: Scene,
  cluster: RealCluster,
  worker: Adapter,
  count: number,
): Promise<void> {
  const jobs = await scene.jobs(cluster);
  expect(jobs.map(({ state, attempt }) => `${state} ${attempt}`)).toEqual(Array(count).fill('succeeded 1'));
  expect(worker.all('job'), 'calls of the handler').toHaveLength(count);
}

export const FAULTS: Record<string, Scenario> = {
  async 'paused-node'(scene) {
    const cluster = await scene.cluster();
    const [client, worker] = await Promise.all([observed(scene, cluster), observed(scene, cluster)]);
    echo(worker.adapter);
    worker.adapter.work();
    for (const { node } of [client, worker]) {
      node();
      await expectEcho(client.adapter.run(BULKY), BULKY);
      const paused = node();
      scene.note(`${paused.name} is paused`);
      paused.signal('SIGSTOP');
      await scene.rule(() => expectEcho(client.adapter.run('during the pause'), 'during the pause'));
      paused.signal('SIGCONT');
      await cluster.ready();
    }
    await expectOneAttemptEach(scene, cluster, worker.adapter, 4);
  },

  async 'killed-nodes'(scene) {
    const cluster = await scene.cluster();
    const adapter = await scene.adapter({ GEARMESH_ENDPOINT: cluster.endpoints.join(',') });
    echo(adapter);
    adapter.work();
    expect(await adapter.submit({ payload: base64('held') })).toMatchObject({ is: 'done' });
    const held = await adapter.event('job');
    for (const [i, node] of cluster.nodes.entries()) {
      const payloads = Array.from({ length: JOBS }, (_, n) => `${node.name} ${n}`);
      const answers = payloads.slice(0, JOBS / 2).map((payload) => adapter.run(payload));
      await Promise.race(answers);
      answers.push(...payloads.slice(JOBS / 2).map((payload) => adapter.run(payload)));
      scene.note(`${node.name} ends`);
      await node.end(i === 1 ? 'SIGTERM' : 'SIGKILL');
      await scene.rule(async () => {
        for (const [n, answer] of answers.entries()) await expectEcho(answer, payloads[n]!);
      });
      if (node === cluster.nodes.at(-1)) break;
      node.start();
      await cluster.ready();
    }
    await scene.rule(async () => {
      expect(adapter.all('aborted')).toEqual([]);
      adapter.finish(held.token);
      const client = await scene.client(cluster);
      await scene.until(
        'the end of the long job',
        async () => (await client.get(held.id)).state !== 'running',
      );
      await expectOneAttemptEach(scene, cluster, adapter, 3 * JOBS + 1);
    });
  },

  async 'paused-worker'(scene) {
    const cluster = await scene.cluster();
    const client = await scene.client(cluster);
    const { adapter, node } = await observed(scene, cluster);
    echo(adapter);
    adapter.work();
    // On a busy machine, the worker can leave its first stream before the welcome. A job of that session waits for `PATIENT`.
    const probe = () => client.run('f', Buffer.from('first'), { signal: AbortSignal.timeout(10_000) }).result;
    await scene.until('a first job', () => probe().then(Boolean, () => false));
    const { jobId } = await client.submit('f', Buffer.from('held'), { retry: { initialBackoffMs: 1 } });
    const old = await adapter.event('job', { id: jobId });
    // A worker that changes its node just before the pause gets the grace period of that moment, which must end within the test.
    await client.cluster.changeSettings({ sessionGraceMs: scene.waitMs / 4 });
    // The result follows the acknowledgement of the first job, whose attempt therefore counts.
    await client.run('f', Buffer.from(BULKY), { signal: AbortSignal.timeout(scene.waitMs) }).result;
    adapter.signal('SIGSTOP');
    await client.cluster.changeSettings({ sessionGraceMs: 100 });
    await node().end('SIGKILL');
    await scene.until('the end of the lease', async () => (await client.get(jobId)).state !== 'running');
    // The worker can also leave its next stream before the welcome, when the job is already assigned to that session. The timeout
    // for the acknowledgement must then return the job, because the end of the session would count an attempt that no handler saw.
    await client.cluster.changeSettings({ ...PATIENT, ackTimeoutMs: scene.waitMs / 4 });
    adapter.signal('SIGCONT');
    await scene.rule(async () =>
      expect((await adapter.event('aborted', { token: old.token })).why).toBe('lease-lost'),
    );
    const { token } = await adapter.event('job', { id: jobId, attempt: 2 });
    // A worker that kills the process of the old handler also releases the new attempt, and gets the job again.
    adapter.onEvent = (event) => {
      if (event.is === 'job') adapter.finish(event.token, 'new');
    };
    adapter.finish(old.token, 'old');
    adapter.finish(token, 'new');
    const result = await client.watch(jobId, { signal: AbortSignal.timeout(scene.waitMs) }).result;
    expect(await result.text()).toBe('new');
  },
};
