/** Goal: after `gearmesh jobs erase`, no answer of any edge, no metric, no log and no file has a marker of that key's jobs. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import {
  dashboardAnswers,
  gearmanAnswers,
  grpcAnswers,
  httpAnswers,
  type Reader,
  readerOf,
} from '../support/all-answers.js';
import { GrpcCaller } from '../support/grpc-caller.js';
import { LivePage } from '../support/live-page.js';
import { markersIn, storeMarkedJobs } from '../support/marked-jobs.js';
import { until, WAIT_MS } from '../support/real-cluster.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { gearmesh } from '../unit/tools/cli/context.js';

const key = 'SECRET-key';
let secure: SecureCluster;
let client: Client;
const node = () => secure.cluster.node('n1');
const connection = () => ({ tls: secure.tls, token: secure.adminToken });

beforeAll(async () => {
  secure = await SecureCluster.start({
    nodes: 1,
    flags: ['--jobs-cancel-grace-ms', '2000', '--segment-bytes', '4MiB'],
  });
  client = secure.cluster.client({ as: connection() });
});

afterAll(async () => {
  await client?.close();
  await secure?.remove();
});

function cli(line: string) {
  const environment = {
    GEARMESH_ENDPOINT: node().grpc,
    GEARMESH_TOKEN: secure.adminToken,
    GEARMESH_TLS_CA: secure.ca.certFile,
  };
  return gearmesh(line.split(' '), { environment });
}

function newWorker(namespace = 'default'): Worker {
  const worker = new Worker({
    endpoints: secure.cluster.endpoints,
    ...connection(),
    namespace,
    printFailures: false,
  });
  onTestFinished(() => worker.stop({ timeoutMs: 0 }));
  return worker.on('error', () => {});
}

/** Each marker with the first place that has it. `GET_STATUS_UNIQUE` is left out, because it only repeats the marker of its request. */
async function places(viewer: Reader): Promise<Record<string, string>> {
  const answers = [];
  for (const answersOf of [grpcAnswers, httpAnswers, gearmanAnswers, dashboardAnswers])
    answers.push(...(await answersOf(viewer)).filter(([call]) => call !== 'GET_STATUS_UNIQUE'));
  for (const line of ['access audit', 'jobs export', 'jobs failures'])
    answers.push([line, (await cli(line)).out]);
  answers.push(['the log', node().log()]);
  for (const file of readdirSync(node().directory, { recursive: true, withFileTypes: true }))
    if (file.isFile())
      answers.push([
        file.name,
        readFileSync(join(file.parentPath, file.name), 'latin1')
          .match(/SECRET-[a-z]+/g)
          ?.join(' ') ?? '',
      ]);
  return Object.fromEntries(
    answers.toReversed().flatMap(([place, text]) => markersIn(text!).map((marker) => [marker, place!])),
  );
}

it('leaves nothing of a key and its descendants, and all of other keys', {
  tags: 'long',
  timeout: 300_000,
}, async () => {
  const admin = new GrpcCaller(node().grpc, { ...secure.tls, token: secure.adminToken });
  const page = await LivePage.open(node().http, { ...secure.tls, token: secure.adminToken });
  // The dashboard counts only the failures after its first reading.
  await client.queues.pause('paused');
  await page.view({ view: 'functions' }, ({ total }) => total === 1);
  const marked = await storeMarkedJobs(admin).finally(() => admin.close());
  await client.queues.limitKey('paused', key, { weight: 2 });
  const worker = newWorker()
    .handle('failed', (job) => Promise.reject(new Error(`the mailbox ${job.text()} is full`)))
    .handle('leaf', (job) => job.text())
    .handle('list', () => ['SECRET-element'])
    .durable(
      'middle',
      async (_, step) => void (await step.call('SECRET-stepname', 'leaf', 'SECRET-grandchild')),
    )
    .durable(
      'order',
      async (_, step) => void (await step.call('child', 'middle', 'SECRET-child', { key: 'other' })),
    );
  await worker.start();
  // The errors have one signature, and the erased one is the latest.
  for (const [owner, to] of [
    ['other', 'ada@example.com'],
    [key, 'SECRET-address@example.com'],
  ])
    await client.run('failed', to, { key: owner, retry: { maxAttempts: 1 } }).result.catch(() => {});
  const order = client.run('order', '', { key });
  await order.result;
  await client.delete(order.jobId);
  const flow = client.workflow('flow');
  flow.map('each', 'leaf', flow.job('list', 'list', '', { key }));
  await flow.start();
  await client.groups.wait(flow.id);
  await worker.stop();
  await page.view({ view: 'function', namespace: 'default', function: 'failed' }, (view) =>
    JSON.stringify(view).includes('mailbox'),
  );
  await page.close();
  const viewer = await readerOf(secure, marked, 'viewer');
  const added = ['address', 'child', 'element', 'grandchild', 'stepname'];
  expect(Object.keys(await places(viewer))).toEqual(expect.arrayContaining([...marked.markers, ...added]));

  expect(await cli(`jobs erase --key ${key}`)).toMatchObject({
    code: 2,
    err: expect.stringContaining('would erase 21 jobs'),
  });
  expect(await cli(`jobs erase --key ${key} --yes`)).toMatchObject({
    code: 0,
    out: '21 jobs and 1 schedule deleted\nerased on n1\n',
  });
  const left = await places(viewer);
  // These belong to a group, to another key, and to a job without a key.
  expect(Object.keys(left).sort(), JSON.stringify(left)).toEqual([
    'groupid',
    'groupname',
    'limitedkey',
    'payloadfile',
    'resultfile',
  ]);
  expect((await cli('jobs list --key other')).out.match(/failed/g)).not.toBeNull();
  expect((await cli('jobs failures')).out).toContain('the mailbox * is full');
});

it('lets a clean-up finish, and names a job that a parent of others still needs', async () => {
  const own = secure.cluster.client({ as: connection(), namespace: 'shop' });
  onTestFinished(() => own.close());
  const refunds: string[] = [];
  await newWorker('shop')
    .handle('refund', (job) => void refunds.push(job.text()))
    .handle('mail', () => {})
    .durable('order', async (_, step) => {
      step.onCancel(() => step.call('undo', 'refund', 'c1'));
      await step.wait('approved', { timeoutMs: 600_000 });
    })
    .durable('nightly', async (_, step) => {
      await step.call('mail', 'mail', '', { key: 'c1' });
      await step.wait('done', { timeoutMs: 600_000 });
    })
    .start();
  const ids = [(await own.submit('order', '', { key: 'c1' })).jobId, (await own.submit('nightly')).jobId];
  await until(
    WAIT_MS,
    async () => (await own.get(ids[0]!)).journal!.length + (await own.get(ids[1]!)).journal!.length === 3,
  );
  const erase = (timeout: string) => cli(`jobs erase -n shop --key c1 --yes --timeout ${timeout}`);
  expect(await erase('4s')).toMatchObject({
    code: 5,
    err: expect.stringContaining(`its unfinished parent ${ids[1]}`),
  });
  expect(refunds).toEqual(['c1']);
  await own.signal(ids[1]!, 'done');
  expect(await erase('60s')).toMatchObject({ code: 0, out: '1 job deleted\nerased on n1\n' });
  expect((await own.get(ids[1]!)).state).toBe('succeeded');
});
