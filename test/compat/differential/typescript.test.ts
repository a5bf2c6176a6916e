/** Goal: what a released TypeScript SDK accepted is accepted and arrives equal, also between an old and a new process. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import * as clients from '../../../src/sdk/client/index.js';
import * as workers from '../../../src/sdk/worker/index.js';
import { RealCluster } from '../../support/real-cluster.js';
import { unpackSdk } from '../../support/releases/sdk-sources.js';
import { compareReleases, LAST_RELEASE, type Observed, PRESENT } from './compare.js';
import { HANDLERS, VALUES } from './typescript-cases.js';

const sdks = new Map([[PRESENT, { client: clients, worker: workers }]]);
let cluster: RealCluster;

beforeAll(async () => {
  vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  cluster = await RealCluster.start({ nodes: 1 });
  // Unlike `import`, this bypasses the transformation by Vitest.
  const load = createRequire(import.meta.url);
  const folder = unpackSdk(LAST_RELEASE, 'typescript', join(cluster.directory, LAST_RELEASE));
  sdks.set(LAST_RELEASE, load(join(folder, 'sdk.mjs')));
});

afterAll(() => cluster.remove());

const shown = (type: string, bytes: Uint8Array): string => `${type} ${Buffer.from(bytes).toString('latin1')}`;

function workerOf(version: string): workers.Worker {
  const {
    client: { defineJob },
    worker: sdk,
  } = sdks.get(version)!;
  const worker = new sdk.Worker({ endpoints: cluster.endpoints, concurrency: 200 });
  worker.on('job', () => {});
  worker.handle('input', (job) => shown(job.contentType, job.payload));
  worker.handle('result', (job) => VALUES.get(job.text()) as never);
  worker.handle('handler', (job, ctx) =>
    ctx.attempt > 1 ? 'retried' : (HANDLERS[job.text()]!(sdk) as never),
  );
  worker.handle(defineJob<unknown>('typed input'), (job) => [job.input]);
  worker.handle(defineJob<string>('typed result'), (job) => VALUES.get(job.input));
  return worker.handle('checkpoint', async (job, ctx) => {
    if (job.snoozes > 0) return JSON.stringify([job.checkpoint]);
    await ctx.checkpoint(VALUES.get(job.text()) as never);
    throw new sdk.Snooze(0);
  });
}

async function observe(producer: string, consumer: string): Promise<Observed> {
  const { Client, defineJob } = sdks.get(producer)!.client;
  // All cases run at once. On a busy machine, the default timeout would make them count as rejected.
  const client = new Client({ endpoints: cluster.endpoints, timeoutMs: 600_000 });
  const worker = workerOf(consumer);
  await worker.start();
  const options = { retry: { maxAttempts: 2, initialBackoffMs: 1 } };
  const run = async (fn: string, payload: unknown) => {
    const result = await client.run(fn, payload as never, options).result;
    return shown(result.contentType, await result.bytes());
  };
  const typed = async (fn: string, input: unknown) =>
    JSON.stringify([await client.run(defineJob<unknown>(fn), input, options).result]);
  const cases: Promise<[string, string | null]>[] = [];
  const add = (name: string, arrived: Promise<string | null>) =>
    cases.push(Promise.all([name, arrived.catch(() => null)]));

  for (const name of Object.keys(HANDLERS))
    add(
      name,
      run('handler', name).catch(({ errorCode }) =>
        errorCode === 'INVALID_RESULT' ? null : `failed: ${errorCode}`,
      ),
    );
  for (const [name, value] of VALUES) {
    add(`input: ${name}`, run('input', value));
    add(`result: ${name}`, run('result', name));
    add(`input: ${name} typed`, typed('typed input', value));
    add(`result: ${name} typed`, typed('typed result', name));
    add(`checkpoint: ${name}`, run('checkpoint', name));
  }
  add('input: 64-bit id', run('typed input', '{"order":7,"trace":9007199254740993}'));
  const observed = Object.fromEntries(await Promise.all(cases));
  await Promise.all([worker.stop(), client.close()]);
  return observed;
}

compareReleases('typescript', observe);

it('inserts a row of the outbox whose key is a cut text, as the last release did', async () => {
  const query = vi.fn(async (_text: string, _values: unknown[]) => {});
  for (const version of [LAST_RELEASE, PRESENT]) {
    const client = new (sdks.get(version)!.client.Client)({ endpoints: cluster.endpoints });
    await client.submitInTransaction({ query }, 'f', 1, { key: '😀'.slice(1) }).finally(() => client.close());
  }
  expect(query.mock.lastCall![1]).toEqual(query.mock.calls[0]![1]);
});
