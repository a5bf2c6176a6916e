/** Scenarios in which what surrounds a handler decides its outcome: its definition, and middleware. */
import { expect } from 'vitest';
import type { Client, JobInfo } from '../../../src/sdk/client/index.js';
import { Worker } from '../../../src/sdk/worker/index.js';
import type { RealCluster } from '../../support/real-cluster.js';
import type { Adapter } from '../adapter-process.js';
import type { Scenario, Scene } from '../scene.js';
import { Working } from './working.js';

/** Valid as bytes and as JSON. */
const INPUT = Buffer.from('"input"');
const FAILURE = { how: 'throw', message: 'down' } as const;

export async function submitByHttp(
  scene: Scene,
  cluster: RealCluster,
  name: string,
  body = INPUT,
): Promise<string> {
  const url = `http://${cluster.nodes[0]!.http}/v1/submit/${name}?namespace=${scene.namespace}`;
  const response = await fetch(url, { method: 'POST', body });
  const text = await response.text();
  expect(response.ok, text).toBe(true);
  return (JSON.parse(text) as { id: string }).id;
}

export function ended(scene: Scene, client: Client, id: string): Promise<JobInfo> {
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
  async 'failure-handler'(scene) {
    const cluster = await scene.real.plain();
    const client = await scene.client();
    const adapter = await scene.adapter({ GEARMESH_ENDPOINT: cluster.endpoints[0]! });
    failAll(adapter);
    adapter.work(1, { functions: ['watched', 'alert'] });
    const retry = { maxAttempts: 2, initialBackoffMs: 1 };
    const { id, error } = await ended(
      scene,
      client,
      (await client.submit('watched', INPUT, { retry })).jobId,
    );
    await scene.rule(async () => {
      // The failure and the new job are one change, so the list is complete.
      const alerts: JobInfo[] = [];
      for await (const job of client.list({ function: 'alert' })) alerts.push(job);
      expect(alerts).toHaveLength(1);
      const alert = await ended(scene, client, alerts[0]!.id);
      expect(alert.state, alert.error?.message).toBe('succeeded');
      const { result } = await client.get(alert.id, { view: 'full' });
      expect(JSON.parse(Buffer.from(result).toString())).toEqual({
        id,
        function: 'watched',
        attempts: 2,
        error: { code: error!.code, message: expect.stringContaining(FAILURE.message) },
      });
    });
  },

  async 'second-start'(scene) {
    // Only a cluster below feature level 11 assigns such a job.
    const w = await Working.start(scene, { functions: ['once'] });
    const token = w.stream.assign({ function: 'once', payload: INPUT, attempt: 2 });
    await scene.rule(async () => {
      await scene.until('the start or the end', () => w.adapter.find('job') ?? w.nodes.outcomes(token)[0]);
      expect(w.adapter.all('job')).toEqual([]);
      expect(w.nodes.outcomes(token)).toMatchObject([{ error: { code: 'INTERRUPTED' }, retryable: false }]);
    });

    const cluster = await scene.cluster(1);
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
    await expectFailure(adapter, (await client.submit('once', INPUT, { retry })).jobId, 1);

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

  async 'swallowed-error'(scene) {
    const cluster = await scene.real.plain();
    const client = await scene.client();
    const adapter = await scene.adapter({ GEARMESH_ENDPOINT: cluster.endpoints[0]! });
    failAll(adapter);
    adapter.work(1, { functions: ['guarded'] });
    const { jobId } = await client.submit('guarded', INPUT, {
      retry: { maxAttempts: 2, initialBackoffMs: 1 },
    });
    await scene.rule(async () =>
      expect(await ended(scene, client, jobId)).toMatchObject({
        state: 'failed',
        attempt: 2,
        error: { message: expect.stringContaining(FAILURE.message) },
      }),
    );
  },

  async 'worker-policy'(scene) {
    const cluster = await scene.real.plain();
    const client = await scene.client();
    const adapter = await scene.adapter({ GEARMESH_ENDPOINT: cluster.endpoints[0]! });
    failAll(adapter);
    adapter.work(1, { functions: ['defined'] });
    const byName = async (): Promise<JobInfo> =>
      ended(scene, client, await submitByHttp(scene, cluster, 'defined'));
    const logged = (text: RegExp): string[] => adapter.stderr.filter((line) => text.test(line));
    await scene.rule(async () => {
      const { id, ...job } = await byName();
      const retry = { maxAttempts: 3, initialBackoffMs: 10, maxBackoffMs: 20 };
      expect(job).toMatchObject({ state: 'failed', attempt: 3, retry });
      await client.queues.setDefaults('defined', { maxAttempts: 2 });
      expect(await byName()).toMatchObject({ state: 'failed', attempt: 2 });
      const own = /priority, unique.*pass them in each submission/i;
      await scene.until('a warning', () => logged(own)[0]);
      expect(logged(own)).toEqual([expect.stringContaining(id)]);
      // A run timeout or a retention that the worker had not sent would cause this warning.
      expect(logged(/feature level 11/)).toEqual([]);
    });
  },
};
