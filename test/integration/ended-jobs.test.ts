/** Goal: on a real secure cluster, the feed and the handler of failures hold through a failover, on each edge and for each caller. */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import {
  type Client,
  defineJob,
  type EndsOptions,
  type FailedJob,
  type GearmeshError,
} from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { GrpcCaller } from '../support/grpc-caller.js';
import { until, WAIT_MS } from '../support/real-cluster.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { gearmesh } from '../unit/tools/cli/context.js';

let secure: SecureCluster;

beforeAll(async () => {
  secure = await SecureCluster.start();
});
afterAll(() => secure.remove());

function clientOf(namespace: string, token = secure.adminToken): Client {
  const client = secure.cluster.client({ namespace, as: { tls: secure.tls, token } });
  onTestFinished(() => client.close());
  return client;
}

function workerOf(namespace: string, token = secure.adminToken): Worker {
  const worker = new Worker({
    endpoints: secure.cluster.endpoints,
    tls: secure.tls,
    token,
    namespace,
    concurrency: 8,
  });
  onTestFinished(() => worker.stop());
  return worker.on('job', () => {}).on('error', () => {});
}

function cli(namespace: string, line: string) {
  const environment = {
    GEARMESH_ENDPOINT: secure.cluster.endpoints.join(),
    GEARMESH_TLS_CA: secure.ca.certFile,
    GEARMESH_TOKEN: secure.adminToken,
    GEARMESH_NAMESPACE: namespace,
  };
  return gearmesh(line.split(' '), { environment });
}

async function cancelled(client: Client, fn: string, payload: string | Buffer = 'x'): Promise<string> {
  const { jobId } = await client.submit(fn, payload);
  await client.cancel(jobId);
  return jobId;
}

async function endsOf(client: Client, options: EndsOptions = {}) {
  const ends = [];
  for await (const { job, cursor } of client.ends({ ...options, follow: false }))
    ends.push({ id: job.id, cursor });
  return ends;
}

it('a reader that comes too late learns how many ends it has missed, and can go on', async () => {
  const client = clientOf('late');
  await cancelled(client, 'a');
  const after = (await endsOf(client))[0]!.cursor;
  const [gone, other, kept] = [
    await cancelled(client, 'a'),
    await cancelled(client, 'b'),
    await cancelled(client, 'a'),
  ];
  await client.delete(gone);
  await client.retry(other);
  const error: GearmeshError = await endsOf(client, { after }).then(
    () => expect.unreachable(),
    (thrown) => thrown,
  );
  expect(error).toMatchObject({ reason: 'WRONG_STATE', metadata: { missed: '2' } });
  expect(await endsOf(client, { after: error.metadata.cursor })).toMatchObject([{ id: kept }]);
  const missed: number[] = [];
  expect(await endsOf(client, { after, onMissed: (count) => missed.push(count) })).toMatchObject([
    { id: kept },
  ]);
  expect(missed).toEqual([2]);
  expect(await cli('late', `jobs export --after ${after}`)).toMatchObject({
    code: 7,
    out: '',
    err: expect.stringContaining('2 ended jobs'),
  });
  expect(await cli('late', `jobs export --after ${after} --skip-missed`)).toMatchObject({
    code: 0,
    out: expect.stringContaining(kept),
  });
});

it('the drop of a function disturbs only the readers that have not read its ends', async () => {
  const client = clientOf('drops');
  const ids = [await cancelled(client, 'a'), await cancelled(client, 'a')];
  const [early, late] = await endsOf(client);
  expect([early!.id, late!.id]).toEqual(ids);
  await client.queues.drop('a');
  const id = await cancelled(client, 'a');
  expect(await endsOf(client, { after: late!.cursor })).toMatchObject([{ id }]);
  await expect(endsOf(client, { after: early!.cursor })).rejects.toMatchObject({ metadata: { missed: '1' } });
});

it('a list up to a time that the idle cluster has not reached has all jobs that end until then', async () => {
  const client = clientOf('period');
  const { jobId } = await client.submit('a', 'x', { startDeadline: new Date(Date.now() + 1_000) });
  const { startDeadline } = await client.get(jobId);
  const ids = [];
  for await (const { id } of client.list({
    states: ['expired'],
    until: new Date(startDeadline!.getTime() + 900),
  }))
    ids.push(id);
  expect(ids).toEqual([jobId]);
});

it('refuses a cursor of another selection, and other filters', async () => {
  const client = clientOf('bad');
  await cancelled(client, 'a');
  const after = (await endsOf(client))[0]!.cursor;
  await expect(endsOf(client, { after, function: 'a' })).rejects.toThrow('after: is no cursor');
  await expect(endsOf(clientOf('late'), { after })).rejects.toThrow('after: is no cursor');
  await expect(endsOf(client, { states: ['queued'] })).rejects.toThrow('states: must be among');
  expect(await endsOf(client, { after: 'now' })).toEqual([]);
  for (const flags of ['--follow --key k', '--no-content', '--after='])
    expect((await cli('bad', `jobs export ${flags}`)).code, flags).toBe(2);
});

it('the stream, the pages of HTTP and the command have the same ends, also with a large payload', async () => {
  const client = clientOf('edges');
  const large = Buffer.alloc(2 << 20, 'a');
  const ids = [await cancelled(client, 'a'), await cancelled(client, 'a', large)];
  const grpc = new GrpcCaller(secure.cluster.endpoints[0]!, { ...secure.tls, token: secure.adminToken });
  onTestFinished(() => grpc.close());
  const stream = grpc.open('JobService/WatchEnds', { namespace: 'edges', view: 'JOB_VIEW_FULL' });
  await stream.first;
  ids.push(await cancelled(client, 'b'));
  type Page = { ends?: { job: { id: string; payload: string }; cursor: string }[] };
  const streamed = () => (stream.responses as Page[]).flatMap(({ ends = [] }) => ends);
  await until(WAIT_MS, () => streamed().length === 3);
  expect(streamed().map(({ job }) => job.id)).toEqual(ids);
  expect(streamed()[1]!.job.payload === large.toString('base64')).toBe(true);

  const node = secure.cluster.node('n2');
  const first = JSON.parse(await node.text('/v1/ends?namespace=edges&limit=2'));
  expect(first).toMatchObject({
    ends: [{ job: { id: ids[0], payload_size: 1 } }, { job: { id: ids[1] } }],
    more: true,
    missed: 0,
  });
  expect(first.cursor).toBe(streamed()[1]!.cursor);
  const lines = (await cli('edges', `jobs export --after ${first.ends[0].cursor}`)).out
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  expect(lines.map(({ id, payload }) => [id, payload.length])).toEqual([
    [ids[1], large.length],
    [ids[2], 1],
  ]);
  const waiting = node.text(`/v1/ends?namespace=edges&wait=1m&after=${lines[1].cursor}`);
  const id = await cancelled(client, 'a');
  expect(JSON.parse(await waiting)).toMatchObject({ ends: [{ job: { id } }], more: false });
});

it('a handler needs the permission to give it work, and is another function', async () => {
  const namespace = 'roles';
  const operator = clientOf(
    namespace,
    await secure.token('op', [{ role: 'operator', namespace, function: 'own.*' }]),
  );
  await clientOf(namespace).submit('own.a', 'x');
  await expect(operator.queues.setDefaults('own.a', { onFailure: 'deploy' })).rejects.toMatchObject({
    reason: 'PERMISSION_DENIED',
  });
  await expect(operator.queues.setDefaults('own.a', { onFailure: 'own.a' })).rejects.toThrow(
    'on_failure: must be another function',
  );
  await operator.queues.setDefaults('own.a', { onFailure: 'own.alert' });
  await expect(endsOf(operator)).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });
  const token = await secure.token('work', [{ role: 'worker', namespace, function: '*' }]);
  const worker = workerOf(namespace, token).handle(defineJob('own.b', { onFailure: 'deploy' }), () => {});
  await expect(worker.start()).rejects.toThrow(/submitter.*deploy|deploy.*submitter/);

  expect((await cli(namespace, 'queues defaults own.a --on-failure misspelt')).code).toBe(3);
  expect((await cli(namespace, 'queues defaults own.a --attempts 2')).out).toMatch(/on-failure +own.alert/);
  expect((await cli(namespace, 'queues defaults own.a --reset')).out).toMatch(/on-failure +none/);
});

it('the function of a handler counts for the quota, and its jobs ignore it', async () => {
  const client = clientOf('full');
  await cli('full', 'namespaces limit full --functions 2 --jobs 1');
  const failing = (name: string, onFailure: string) =>
    workerOf('full').handle(defineJob(name, { onFailure, retry: { maxAttempts: 1 } }), () =>
      expect.unreachable(),
    );
  await failing('a', 'alert').start();
  await expect(client.queues.setDefaults('a', { onFailure: 'third' })).rejects.toMatchObject({
    reason: 'LIMIT_REACHED',
  });
  await client.submit('a', 'null', { contentType: 'application/json' });
  await until(WAIT_MS, async () => (await client.queues.get('alert')).totals.submitted === 1);
});

it('each failure is handled once, and each end is read once, although the leader is killed', async () => {
  const [client, count] = [clientOf('failover'), 300];
  const alert = defineJob<FailedJob>('alert');
  const risky = defineJob<number>('risky', {
    onFailure: alert,
    retry: { maxAttempts: 1 },
    runTimeoutMs: 2_000,
  });
  await client.queues.setDefaults('alert', { onFailure: 'risky', maxAttempts: 1 });
  const jobs = await client.submitMany(
    Array.from({ length: count }, (_, payload) => ({ function: risky, payload })),
  );
  const leader = await secure.cluster.leader();
  await workerOf('failover')
    .handle(risky, async ({ input }, { signal }) => {
      if (input === count / 3) await leader.end('SIGKILL');
      if (input === 0) await new Promise((resolve) => signal.addEventListener('abort', resolve));
      throw new Error(`job ${input}`);
    })
    .handle(alert, () => expect.unreachable())
    .start();
  const ended: Record<string, string[]> = { risky: [], alert: [] };
  const codes = new Set<string>();
  for await (const { job } of client.ends({ view: 'full' })) {
    const failed: FailedJob | null =
      job.function === 'alert' ? JSON.parse(Buffer.from(job.payload).toString()) : null;
    ended[job.function]!.push(failed?.id ?? job.id);
    if (failed !== null) codes.add(failed.error.code);
    if (ended.alert!.length === count) break;
  }
  const ids = jobs.map(({ jobId }) => jobId).sort();
  expect([ended.risky!.sort(), ended.alert!.sort()]).toEqual([ids, ids]);
  expect(codes).toContain('TIMEOUT');
  expect((await client.queues.get('risky')).totals.submitted).toBe(count);
  leader.start();
  await secure.cluster.agreedHash();
});
