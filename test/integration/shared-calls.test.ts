/** Frequent small calls of the TypeScript SDK share a stream, and behave as calls of their own do. */
import { setMaxListeners } from 'node:events';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { JobServiceService, WatchJobRequest } from '../../proto/gen/gearmesh/v1/job.js';
import { Client } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { GrpcCaller } from '../support/grpc-caller.js';
import { type RealCluster, until, WAIT_MS } from '../support/real-cluster.js';
import { SecureCluster } from '../support/secure-cluster.js';

const ABSENT = '01J00000000000000000000000';
let secure: SecureCluster;
let cluster: RealCluster;
let admin: Client;

beforeAll(async () => {
  secure = await SecureCluster.start({ nodes: 1 });
  cluster = secure.cluster;
  admin = cluster.client();
});
afterAll(() => admin.close().then(() => secure.remove()));

const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));

function clientOf(options: Partial<ConstructorParameters<typeof Client>[0]> = {}): Client {
  const client = new Client({ endpoints: cluster.endpoints, ...cluster.credentials, ...options });
  onTestFinished(() => client.close());
  return client;
}

/** Number of calls of a method that have ended with this status. */
async function counted(method: string, code = 'OK'): Promise<number> {
  const lines = (await cluster.node('n1').text('/metrics')).split('\n');
  const line = lines.find((one) => one.includes(`/${method}"`) && one.includes(`"${code}"`));
  return Number(line?.split(' ').at(-1) ?? 0);
}

/** Runs `act` while other calls keep the client on a shared stream. */
async function sharing<T>(client: Client, act: () => Promise<T>): Promise<T> {
  const burst = () => Promise.allSettled(times(20, () => client.get(ABSENT)));
  let isDone = false;
  for (let i = 0; i < 3; i++) await burst();
  const noise = (async () => {
    while (!isDone) await burst();
  })();
  return act().finally(() => {
    isDone = true;
    return noise;
  });
}

it('answers each call as a call of its own, and ends the stream when the calls do', async () => {
  const jobs = await admin.submitMany(times(1_500, (i) => ({ function: 'shared', payload: i })));
  const read = (client: Client) =>
    Promise.all([
      ...jobs.map(({ jobId }) =>
        client.get(jobId, { view: 'full' }).then(({ payload }) => `${Buffer.from(payload!)}`),
      ),
      ...[ABSENT, 'no id'].map((id) =>
        client.get(id).catch(({ code, reason, message, outcome }) => ({ code, reason, message, outcome })),
      ),
    ]);
  const before = await counted('ShareCalls');
  const alone = await read(clientOf({ transport: 'grpc' }));
  expect(await counted('ShareCalls')).toBe(before);
  const client = clientOf();
  expect(await sharing(client, () => read(client))).toEqual(alone);
  expect(alone.slice(1_499)).toMatchObject(['1499', { code: 'NOT_FOUND' }, { code: 'INVALID_ARGUMENT' }]);
  await until(WAIT_MS, async () => (await counted('ShareCalls')) > before);
});

it('checks the permission of each call, and ends with its credential', async () => {
  const token = await secure.token('watcher', [{ role: 'submitter', function: 'own' }]);
  const client = clientOf({ token });
  const [own, other] = await admin.submitMany([{ function: 'own' }, { function: 'other' }]);
  await sharing(client, async () => {
    expect(await client.get(own!.jobId)).toMatchObject({ function: 'own' });
    await expect(client.get(other!.jobId)).rejects.toThrow();
    const watch = client.watch(own!.jobId);
    await watch[Symbol.asyncIterator]().next();
    await admin.access.revokeToken('watcher');
    await expect(watch.result).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
  });
});

it('hides the content of a job from a monitor', async () => {
  const client = clientOf({ token: await secure.token('monitor', [{ role: 'monitor' }]) });
  const { jobId } = await admin.submit('hidden', 'SECRET', { key: 'SECRET', metadata: { a: 'SECRET' } });
  await sharing(client, async () => {
    expect(JSON.stringify(await client.get(jobId))).not.toContain('SECRET');
    await expect(client.get(jobId, { view: 'full' })).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
    await expect(client.watch(jobId).result).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
  });
});

it('ends a call at its timeout or its abort, also at the node', async () => {
  const client = clientOf();
  const { jobId } = await admin.submit('never');
  const before = await counted('WatchJob', 'CANCELLED');
  await sharing(client, async () => {
    cluster.node('n1').signal('SIGSTOP');
    const late = client.get(jobId, { timeoutMs: 50 }).finally(() => cluster.node('n1').signal('SIGCONT'));
    await expect(late).rejects.toMatchObject({ reason: 'TIMED_OUT' });
    const stop = new AbortController();
    const watch = client.watch(jobId, { signal: stop.signal });
    await watch[Symbol.asyncIterator]().next();
    stop.abort();
    await expect(watch.result).rejects.toMatchObject({ code: 'CANCELLED' });
    await until(WAIT_MS, async () => (await counted('WatchJob', 'CANCELLED')) > before);
  });
});

it('lets no slow iteration hold up another watch, and continues all after a restart', async () => {
  const client = clientOf();
  const jobs = await admin.submitMany(times(2, () => ({ function: 'chunks' })));
  const [slow, quick] = await sharing(client, async () => {
    const watches = jobs.map(({ jobId }) => client.watch(jobId));
    const iterators = watches.map((watch) => watch[Symbol.asyncIterator]());
    for (const iterator of iterators) await iterator.next();
    await cluster.node('n1').end('SIGTERM');
    await cluster.launch();
    return iterators;
  });
  const rest = async (iterator: typeof slow) => {
    const types: string[] = [];
    for await (const { type } of { [Symbol.asyncIterator]: () => iterator! }) types.push(type);
    return types.at(-1);
  };
  const worker = new Worker({ endpoints: cluster.endpoints, ...cluster.credentials });
  onTestFinished(() => worker.stop({ timeoutMs: 0 }));
  await worker
    .handle('chunks', async (_, ctx) => {
      for (let i = 0; i < 600; i++) await ctx.data('x');
    })
    .start();
  expect([await rest(quick), await rest(slow)]).toEqual(['ended', 'ended']);
});

it('refuses frames beyond its rules, and counts the calls of all streams of a connection', async () => {
  const caller = new GrpcCaller(cluster.endpoints[0]!, secure.tls);
  caller.token = await secure.token('raw', [{ role: 'admin' }]);
  onTestFinished(() => caller.close());
  const { jobId } = await admin.submit('watched');
  const waits = WatchJobRequest.encode(WatchJobRequest.fromPartial({ jobId })).finish();
  const call = (id: number, more = {}) => ({
    id,
    path: JobServiceService.watchJob.path,
    request: Buffer.from(waits).toString('base64'),
    ...more,
  });
  const open = (calls: ReturnType<typeof call>[]) => caller.open('CallService/ShareCalls', { calls });
  for (const [calls, field] of [
    [[call(1, { path: '/gearmesh.v1.AccessService/ListTokens' })], 'calls.path'],
    [[call(1), call(1)], 'calls.id'],
    [[call(1, { request: Buffer.alloc(17_000).toString('base64') })], 'calls.request'],
  ] as const)
    expect(await open([...calls]).ended).toMatchObject({
      code: 'INVALID_FIELD',
      message: expect.stringContaining(field),
    });
  const streams = times(2, () => open(times(600, (id) => call(id))));
  expect(await Promise.race(streams.map(({ ended }) => ended))).toMatchObject({ code: 'LIMIT_REACHED' });
  await admin.cancel(jobId);
  for (const { stream } of streams) stream.end();
  const codes = await Promise.all(streams.map(async ({ ended }) => (await ended).code));
  expect(codes.sort()).toEqual(['LIMIT_REACHED', 'OK']);
});

it('lets many calls share a signal without a warning', async () => {
  const warned = vi.spyOn(process, 'emitWarning');
  onTestFinished(() => warned.mockRestore());
  const client = clientOf();
  const { signal } = new AbortController();
  setMaxListeners(10, signal);
  const jobs = await Promise.all(times(20, () => client.submit('signal', 1, { signal })));
  const watches = jobs.map(({ jobId }) => client.watch(jobId, { signal }));
  await Promise.all(jobs.map(({ jobId }) => client.get(jobId, { signal })));
  for (const watch of watches) watch.close();
  expect(warned).not.toHaveBeenCalled();
});
