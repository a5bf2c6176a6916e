/**
 * Goal: the role monitor receives no content and no error text on any edge. The same calls of a viewer
 * prove that they can find the markers.
 */
import { type DescMessage, type JsonObject, ScalarType } from '@bufbuild/protobuf';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Client, ListOptions } from '../../src/sdk/client/index.js';
import {
  type Answers,
  dashboardAnswers,
  gearmanAnswers,
  grpcAnswers,
  httpAnswers,
  type Reader,
  readerOf,
} from '../support/all-answers.js';
import { GrpcCaller, METHODS } from '../support/grpc-caller.js';
import { LivePage } from '../support/live-page.js';
import { type MarkedJobs, markersIn, storeMarkedJobs } from '../support/marked-jobs.js';
import { MONITOR_TEXTS } from '../support/monitor-texts.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { gearmesh } from '../unit/tools/cli/context.js';

let secure: SecureCluster;
let marked: MarkedJobs;
let monitor: Reader;
let viewer: Reader;
const node = () => secure.cluster.node('n1');

beforeAll(async () => {
  secure = await SecureCluster.start({ nodes: 1 });
  const page = await LivePage.open(node().http, { ...secure.tls, token: secure.adminToken });
  const admin = new GrpcCaller(node().grpc, { ...secure.tls, token: secure.adminToken });
  // The dashboard counts only the failures after its first reading.
  await admin.call('QueueService/PauseQueue', { function: 'paused' });
  await page.view({ view: 'functions' }, ({ total }) => total === 1);
  marked = await storeMarkedJobs(admin).finally(() => admin.close());
  await page.view({ view: 'status' }, ({ problems }) =>
    ['failing', 'failed'].every((kind) => problems.some((one) => one.kind === kind)),
  );
  await page.close();
  [monitor, viewer] = [await readerOf(secure, marked, 'monitor'), await readerOf(secure, marked, 'viewer')];
});
afterAll(() => secure?.remove());

function clientOf(token: string): Client {
  const client = secure.cluster.client({ as: { tls: secure.tls, token } });
  onTestFinished(() => client.close());
  return client;
}

const found = (answers: Answers): string[] => markersIn(answers.map(([, text]) => text).join(' '));

describe('a marker in each field', () => {
  const CORE = ['payload', 'result', 'key', 'unique', 'metavalue', 'error', 'log', 'groupname', 'reason'];
  it.each([
    ['gRPC', grpcAnswers, () => marked.markers],
    ['HTTP', httpAnswers, () => CORE],
    ['Gearman', gearmanAnswers, () => ['unique']],
    ['the dashboard', dashboardAnswers, () => CORE],
  ])('reaches a viewer through %s, but no monitor', async (_, answersOf, expected) => {
    const leaks = (await answersOf(monitor)).flatMap(([call, text]) =>
      markersIn(text).map((marker) => `${call}: ${marker}`),
    );
    expect(leaks).toEqual([]);
    const visible = found(await answersOf(viewer));
    expect(expected().filter((marker) => !visible.includes(marker))).toEqual([]);
  });
});

describe('each text that a monitor can receive is listed in monitor-texts.ts', () => {
  it('in gRPC', async () => {
    const texts = new Set<string>();
    const seen = new Set<DescMessage>();
    const visit = (message: DescMessage): void => {
      // `stateOf` lists the fields of a job.
      if (seen.has(message) || message.name === 'Job' || !message.typeName.startsWith('gearmesh.')) return;
      seen.add(message);
      for (const field of message.fields) {
        if (field.message !== undefined) visit(field.message);
        const isText = field.scalar === ScalarType.STRING || field.scalar === ScalarType.BYTES;
        if (isText || field.fieldKind === 'map') texts.add(`${message.name}.${field.name}`);
      }
    };
    for (const [name, text] of await grpcAnswers(monitor))
      if (!text.includes('"code":"PERMISSION_DENIED"')) visit(METHODS.get(name)!.output);
    expect([...texts].sort()).toEqual(MONITOR_TEXTS.grpc);
  });

  it('in the dashboard', async () => {
    const texts = (value: unknown, path: string): string[] => {
      if (typeof value === 'string') return value === '' ? [] : [path.split('.').slice(-2).join('.')];
      if (Array.isArray(value)) return value.flatMap((item) => texts(item, path));
      return Object.entries(value ?? {}).flatMap(([name, inner]) => texts(inner, `${path}.${name}`));
    };
    const all = (await dashboardAnswers(monitor)).flatMap(([view, text]) =>
      texts(JSON.parse(text).data, view),
    );
    expect([...new Set(all)].filter((path) => !MONITOR_TEXTS.dashboard.includes(path)).sort()).toEqual([]);
  });
});

describe('a monitor', () => {
  const CONTENT_FILTERS: ListOptions[] = [
    { key: 'SECRET-key' },
    { uniqueKey: 'SECRET-unique' },
    { groupId: 'SECRET-groupid' },
    { errorCode: 'SECRET-code' },
    { errorSignature: 'SECRET-code: SECRET-error' },
    { metadata: { class: 'SECRET-class' } },
  ];

  it('reads states, sizes, queues, demand and metrics', async () => {
    const client = clientOf(monitor.token);
    expect(await client.get(marked.jobs.failed)).toMatchObject({
      state: 'failed',
      payloadSize: '"SECRET-payload"'.length,
      error: { code: 'HIDDEN' },
    });
    expect((await client.list({ states: ['running'] }).next()).value?.id).toBe(marked.jobs.running);
    expect((await client.queues.get('running')).running).toBe(1);
    const http = new Map(await httpAnswers(monitor));
    expect(http.get('GET /metrics')).toContain('function="failed"');
    expect(http.get('GET /v1/demand?function=running')).toContain('{"demand":1}');
    expect(http.get(`GET /v1/jobs/${marked.jobs.done}`)).toContain('"succeeded"');
    expect(http.get('GET /v1/jobs')).toContain(marked.jobs.done);
    expect(http.get('GET /v1/jobs?view=full')).toContain('PERMISSION_DENIED');
  });

  it('cannot select by content, and gets no full view that would pass for an empty payload', async () => {
    const client = clientOf(monitor.token);
    const denied = { reason: 'PERMISSION_DENIED' };
    for (const options of [...CONTENT_FILTERS, { view: 'full' } as const])
      await expect(client.list(options).next()).rejects.toMatchObject(denied);
    await expect(client.get(marked.jobs.done, { view: 'full' })).rejects.toMatchObject(denied);
  });

  it('that is the viewer of one function learns the content of no other, even from the end of a page', async () => {
    const token = await secure.token('mixed', [{ role: 'monitor' }, { role: 'viewer', function: 'done' }]);
    const caller = new GrpcCaller(node().grpc, { ...secure.tls, token });
    onTestFinished(() => caller.close());
    const { jobs } = await caller.call<{ jobs: JsonObject[] }>('JobService/ListJobs');
    expect(jobs).toHaveLength(16);
    expect(jobs.filter((job) => markersIn(JSON.stringify(job)).length > 0)).toMatchObject([
      { function: 'done' },
    ]);
    const search = (errorCode: string) =>
      caller.call('JobService/ListJobs', { filter: { errorCode }, pageSize: 1 });
    expect(await search('SECRET-code')).toEqual(await search('other'));
  });

  it('can use the command line', async () => {
    const environment = {
      GEARMESH_ENDPOINT: node().grpc,
      GEARMESH_TLS_CA: secure.ca.certFile,
      GEARMESH_TOKEN: monitor.token,
    };
    const { failed } = marked.jobs;
    for (const [line, text] of [
      ['status', 'n1'],
      ['queues get failed', 'failed'],
      ['jobs list', failed],
      [`jobs get ${failed}`, 'HIDDEN'],
      [`jobs get ${marked.jobs.done}`, 'succeeded'],
      [`jobs explain ${failed}`, 'HIDDEN'],
    ] as const) {
      const { code, out, err } = await gearmesh(line.split(' '), { environment });
      expect([code, markersIn(out + err)], `${line}: ${err}`).toEqual([0, []]);
      expect(out).toContain(text);
    }
  });
});
