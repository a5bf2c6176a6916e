import { once } from 'node:events';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { RealCluster } from '../support/real-cluster.js';

/**
 * Goal: if the cluster refuses functions of a worker, the worker gets their names and the reason, and its other functions
 * work.
 */
let cluster: RealCluster;
let client: Client;
let worker: Worker;

beforeAll(async () => {
  const flags = ['--limits-functions-per-session-max', '3', '--limits-functions-max', '5'];
  cluster = await RealCluster.start({ nodes: 1, flags });
  client = cluster.client();
});
afterAll(async () => {
  await client.close();
  await cluster.remove();
});

beforeEach(() => {
  worker = new Worker({ endpoints: cluster.endpoints });
});
afterEach(() => worker.stop({ timeoutMs: 0 }));

const handle = (...names: string[]): void => {
  for (const name of names) worker.handle(name, () => name);
};

it('a worker with too many functions fails to start', async () => {
  handle('a', 'b', 'c', 'd');
  await expect(worker.start()).rejects.toMatchObject({
    reason: 'LIMIT_REACHED',
    message: '4 functions, the limit of one worker is 3',
  });
});

it('an additional function over the limit causes an error event, and the other functions still work', async () => {
  handle('a', 'b');
  await worker.start();
  handle('c');
  expect(await (await client.run('c').result).text()).toBe('c');
  const reported = once(worker, 'error');
  handle('d');
  const [error] = (await reported) as [Error];
  expect(error.message).toBe(
    'the cluster refused the functions d: 4 functions, the limit of one worker is 3',
  );
  const results = await Promise.all(['a', 'b', 'c'].map((fn) => client.run(fn).result));
  expect(await Promise.all(results.map((result) => result.text()))).toEqual(['a', 'b', 'c']);
});

it('a new function is refused once the cluster has reached limits.functions-max', async () => {
  await Promise.all(['a', 'b', 'c', 'e', 'f'].map((fn) => client.submit(fn)));
  handle('a');
  await worker.start();
  const reported = once(worker, 'error');
  handle('g');
  const [error] = (await reported) as [Error & { reason: string; metadata: object }];
  expect(error).toMatchObject({ reason: 'LIMIT_REACHED', metadata: { limit: 'limits.functions-max' } });
  expect(error.message).toMatch(/refused the functions g:/);
  await worker.stop();

  worker = new Worker({ endpoints: cluster.endpoints });
  handle('g');
  await expect(worker.start()).rejects.toMatchObject({ metadata: { limit: 'limits.functions-max' } });
});
