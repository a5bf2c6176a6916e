/** Scenarios in which a job is submitted by name, and so lacks the options of its handler's definition. */
import { expect } from 'vitest';
import type { Client, JobInfo } from '../../../src/sdk/client/index.js';
import { Worker } from '../../../src/sdk/worker/index.js';
import type { RealCluster } from '../../support/real-cluster.js';
import { type Adapter, base64 } from '../adapter-process.js';
import type { Scenario, Scene } from '../scene.js';
import { Working } from './working.js';

/** Valid as bytes and as JSON. */
const INPUT = Buffer.from('"input"');
const FAILURE = { how: 'throw', message: 'down' } as const;

async function submitByHttp(scene: Scene, cluster: RealCluster, name: string): Promise<string> {
  const url = `http://${cluster.nodes[0]!.http}/v1/submit/${name}?namespace=${scene.namespace}`;
  const response = await fetch(url, { method: 'POST', body: INPUT });
  const text = await response.text();
  expect(response.ok, text).toBe(true);
  return (JSON.parse(text) as { id: string }).id;
}

function ended(scene: Scene, client: Client, id: string): Promise<JobInfo> {
  return scene.until(`the end of job ${id}`, async () => {
    const job = await client.get(id);
    return ['succeeded', 'failed'].includes(job.state) && job;
  });
}

function failAll(adapter: Adapter): void {
  adapter.onEvent = (event) => {
    if (event.is === 'job') adapter.step(event.token, FAILURE);
  };
}

export const DEFINITIONS: Record<string, Scenario> = {
  async 'second-start'(scene) {
    // Only nodes up to release 0.8.0 assign such a job.
    const w = await Working.start(scene, { functions: ['once'] });
    const token = w.stream.assign({ function: 'once', payload: INPUT, attempt: 2, mayRepeat: false });
    await scene.rule(async () => {
      await scene.until('the start or the end', () => w.adapter.find('job') ?? w.nodes.outcomes(token)[0]);
      expect(w.adapter.all('job')).toEqual([]);
      expect(w.nodes.outcomes(token)).toMatchObject([{ error: { code: 'INTERRUPTED' }, retryable: false }]);
    });

    const cluster = await scene.cluster();
    const client = await scene.client(cluster);
    const start = async (): Promise<Adapter> => {
      const adapter = await scene.adapter({ GEARMESH_ENDPOINT: cluster.endpoints.join() });
      adapter.work(2, { functions: ['once'], stop_ms: 1 });
      return adapter;
    };
    const expectFailure = (adapter: Adapter, id: string, starts: number, more: object = {}): Promise<void> =>
      scene.rule(async () => {
        const job = await ended(scene, client, id);
        expect(job).toMatchObject({ state: 'failed', attempt: starts, ...more });
        expect(adapter.all('job', { id }), JSON.stringify(job.error)).toHaveLength(starts);
      });

    // A worker without the definition leaves a second attempt.
    const begun = await submitByHttp(scene, cluster, 'once');
    const other = new Worker({
      endpoints: cluster.endpoints,
      namespace: scene.namespace,
      printFailures: false,
    });
    scene.defer(() => other.stop({ timeoutMs: 0 }));
    await other.handle('once', (_, ctx) => Promise.reject(ctx.later({ afterMs: 3_600_000 }))).start();
    await scene.until('a first attempt', async () => (await client.get(begun)).state === 'scheduled');
    await other.stop();
    await client.update(begun, { delayMs: 0 });
    const adapter = await start();
    failAll(adapter);
    await expectFailure(adapter, begun, 0, { attempt: 1, error: { code: 'INTERRUPTED' } });

    const failing = await submitByHttp(scene, cluster, 'once');
    await expectFailure(adapter, failing, 1);
    await client.retry(failing);
    await expectFailure(adapter, failing, 2, { attempt: 1 });
    const retry = { maxAttempts: 3, initialBackoffMs: 1 };
    await expectFailure(adapter, (await client.submit('once', INPUT, { retry })).jobId, 3);

    adapter.onEvent = (event) => {
      if (event.is === 'aborted') adapter.step(event.token, FAILURE);
    };
    const stopped = await submitByHttp(scene, cluster, 'once');
    await adapter.event('job', { id: stopped });
    adapter.send({ do: 'stop' });
    await expectFailure(adapter, stopped, 1, { attempt: expect.any(Number), error: { code: 'INTERRUPTED' } });
    await adapter.event('stopped');

    const victim = await start();
    const killed = await submitByHttp(scene, cluster, 'once');
    await victim.event('job', { id: killed });
    await client.cluster.changeSettings({ sessionGraceMs: 100 });
    victim.kill();
    await expectFailure(victim, killed, 1, { attempt: expect.any(Number) });
  },

  async 'declared-defaults'(scene) {
    const cluster = await scene.real.plain();
    const client = await scene.client();
    const start = async (): Promise<Adapter> => {
      const adapter = await scene.adapter({ GEARMESH_ENDPOINT: cluster.endpoints[0]! });
      adapter.onEvent = (event) => {
        if (event.is === 'job') adapter.finish(event.token);
      };
      adapter.work(1, { functions: ['defined'] });
      return adapter;
    };
    const byName = async (): Promise<JobInfo> =>
      ended(scene, client, await submitByHttp(scene, cluster, 'defined'));
    const logged = (adapter: Adapter, text: RegExp): string[] =>
      adapter.stderr.filter((line) => text.test(line));
    const [stored, own] = [/store them for all submitters/i, /pass them in each submission/i];

    const first = await start();
    expect(await first.ask({ do: 'run', function: 'defined', payload: base64(INPUT) })).toMatchObject({
      is: 'done',
    });
    await ended(scene, client, (await first.submit({ function: 'defined' })).id!);
    const { id } = await byName();
    await byName();
    await client.queues.setDefaults('defined', { maxAttempts: 9 });
    expect(await first.ask({ do: 'declare' })).toMatchObject({ is: 'done' });
    await scene.rule(async () => {
      // This warning follows the others in the same stream.
      await scene.until('a warning', () => logged(first, /set by hand.*max_attempts/)[0]);
      expect(logged(first, stored)).toEqual([expect.stringContaining(id)]);
      expect(logged(first, stored)[0]).toMatch(/attempts.*initial.*max.*timeout.*retention/i);
      expect(logged(first, own)).toEqual([expect.stringContaining(id)]);
      expect(logged(first, own)[0]).toMatch(/priority, unique/i);
    });
    first.send({ do: 'stop' });
    await first.event('stopped');

    await client.queues.setDefaults('defined', { maxAttempts: null });
    const second = await start();
    failAll(second);
    await scene.rule(async () => {
      const declared = async (name: string): Promise<unknown> =>
        (await client.queues.get(name)).declaredDefaults;
      expect(await declared('defined')).toEqual({
        maxAttempts: 3,
        initialBackoffMs: 10,
        maxBackoffMs: 20,
        runTimeoutMs: 600_000,
        retentionMs: 3_600_000,
        failedRetentionMs: 3_600_000,
      });
      expect(await declared('once')).toMatchObject({ atMostOnce: true });
      expect(await declared('greet')).toEqual({});
      expect(await byName()).toMatchObject({ state: 'failed', attempt: 3 });
      await scene.until('the later warning', () => logged(second, own)[0]);
      expect(logged(second, stored)).toEqual([]);
    });
  },
};
