/**
 * Goal: the role monitor receives no content and no error text on any edge. The calls come from the tables of the edges, so they
 * include new ones. The same calls of a viewer prove that they can find the markers.
 */
import type { ConnectionOptions } from 'node:tls';
import { type DescMessage, type JsonObject, type JsonValue, ScalarType } from '@bufbuild/protobuf';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Client, ListOptions } from '../../src/sdk/client/index.js';
import { COMMANDS } from '../../src/server/api/gearman/admin.js';
import { PACKET_TYPE, type PacketName } from '../../src/server/api/gearman/packets.js';
import { ROUTES } from '../../src/server/api/http/v1/routes.js';
import { VIEW_PERMISSIONS } from '../../src/server/dashboard-backend/views/render.js';
import { certified } from '../support/access-callers.js';
import { RawGearman } from '../support/gearman.js';
import { GrpcCaller, METHODS } from '../support/grpc-caller.js';
import { httpRequest } from '../support/http-request.js';
import { LivePage } from '../support/live-page.js';
import { type MarkedJobs, markersIn, storeMarkedJobs } from '../support/marked-jobs.js';
import { MONITOR_TEXTS } from '../support/monitor-texts.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { gearmesh } from '../unit/tools/cli/context.js';

type Role = 'monitor' | 'viewer';
/** The answers of one edge, each with the name of its call. */
type Answers = (readonly [call: string, text: string])[];

const ALL = { namespace: '*', function: '*' } as const;
let secure: SecureCluster;
let marked: MarkedJobs;
const tokens = { monitor: '', viewer: '' };
const certificates: Record<Role, ConnectionOptions> = { monitor: {}, viewer: {} };
const node = () => secure.cluster.node('n1');

beforeAll(async () => {
  secure = await SecureCluster.start({ nodes: 1 });
  for (const role of ['monitor', 'viewer'] as const) {
    tokens[role] = await secure.token(role, [{ role, ...ALL }]);
    certificates[role] = await certified(secure, role, [{ role, ...ALL }]);
  }
  const page = await LivePage.open(node().http, { ...secure.tls, token: tokens.viewer });
  const admin = new GrpcCaller(node().grpc, { ...secure.tls, token: secure.adminToken });
  // The dashboard counts only the failures after its first reading.
  await admin.call('QueueService/PauseQueue', { function: 'paused' });
  await page.view({ view: 'functions' }, ({ total }) => total === 1);
  marked = await storeMarkedJobs(admin).finally(() => admin.close());
  await page.view({ view: 'status' }, ({ problems }) =>
    ['failing', 'failed'].every((kind) => problems.some((one) => one.kind === kind)),
  );
  await page.close();
});
afterAll(() => secure?.remove());

function clientOf(token: string): Client {
  const client = secure.cluster.client({ as: { tls: secure.tls, token } });
  onTestFinished(() => client.close());
  return client;
}

async function grpcAnswers(role: Role): Promise<Answers> {
  const caller = new GrpcCaller(node().grpc, { ...secure.tls, token: tokens[role] });
  const { groupId, scheduleId } = marked;
  const variants: JsonObject[] = [
    { part: 'PAYLOAD_PART_PAYLOAD', listServices: '*' },
    { part: 'PAYLOAD_PART_RESULT', view: 'JOB_VIEW_FULL', order: 'KEY_ORDER_WAITING' },
  ];
  const answers: Answers = [];
  for (const [name, { input, proto }] of METHODS) {
    const isRead = /\/(Get|List|Watch|Preview|Download|Read)/.test(name);
    const fits = ([field, value]: [string, JsonValue]): boolean => {
      const found = input.field[field];
      if (found === undefined || (name === 'JobService/ListJobs' && field === 'scheduleId')) return false;
      return found.enum?.values.some((one) => one.name === value) ?? found.scalar === ScalarType.STRING;
    };
    const requests = Object.entries(marked.jobs).flatMap(([fn, jobId]) =>
      variants.map((variant) =>
        Object.entries({ function: fn, jobId, groupId, scheduleId, ...variant }).filter(fits),
      ),
    );
    const distinct = new Map(requests.map((request) => [String(request), Object.fromEntries(request)]));
    for (const request of [...distinct.values()].slice(0, isRead ? undefined : 1)) {
      const { stream, first, responses, ended } = caller.open(name, request);
      if (proto.clientStreaming) stream.end();
      // A watch does not end by itself.
      const end = name.includes('/Watch') && (await first) !== null ? null : await ended;
      answers.push([name, JSON.stringify([responses, end])]);
      stream.cancel();
    }
  }
  caller.close();
  return answers;
}

async function httpAnswers(role: Role): Promise<Answers> {
  const calls = new Set(['/', '/metrics', '/livez', '/readyz', '/startupz'].map((path) => `GET ${path}`));
  for (const { method, path, options } of ROUTES) {
    for (const [fn, id] of Object.entries(marked.jobs)) {
      const target = path.replace('ID', id).replace('GROUP', marked.groupId).replace('FUNCTION', fn);
      calls.add(`${method} ${target}`);
      for (const query of ['view=full', 'wait=1ms', `function=${fn}`])
        if (options.includes(query.split('=')[0]!)) calls.add(`${method} ${target}?${query}`);
      if (method !== 'GET') break;
    }
  }
  const answers: Answers = [];
  for (const call of calls) {
    const [method, path] = call.split(' ');
    const headers = { authorization: `Bearer ${tokens[role]}` };
    const answer = await httpRequest(`https://${node().http}${path}`, { ...secure.tls, method, headers });
    answers.push([call, `${JSON.stringify(answer.headers)} ${answer.body}`]);
  }
  return answers;
}

async function gearmanAnswers(role: Role): Promise<Answers> {
  const { gearmanHandle } = await clientOf(tokens.monitor).get(marked.jobs.running);
  const requests = new Map<string, (raw: RawGearman) => unknown>();
  for (const command of COMMANDS.keys()) requests.set(command, (raw) => raw.bytes(`${command}\n`));
  for (const name of Object.keys(PACKET_TYPE) as PacketName[]) {
    const argument = name === 'GET_STATUS_UNIQUE' ? 'SECRET-unique' : gearmanHandle;
    requests.set(name, (raw) => raw.send(name, argument));
  }
  const answers = Array.from(requests, async ([name, send]) => {
    const raw = await RawGearman.open(node().gearman, certificates[role]);
    let text = '';
    await new Promise((resolve) => {
      raw.socket.on('close', resolve).on('data', (bytes) => {
        text += bytes;
        if (text.includes('the end')) resolve(null);
      });
      send(raw);
      raw.send('ECHO_REQ', 'the end');
    });
    raw.end();
    return [name, text] as const;
  });
  return Promise.all(answers);
}

/** `gearmesh top` uses some of these views. */
async function dashboardAnswers(role: Role): Promise<Answers> {
  const answers: Answers = [];
  for (const [fn, job] of Object.entries(marked.jobs)) {
    const page = await LivePage.open(node().http, { ...secure.tls, token: tokens[role] });
    const namespace = 'default';
    const fields: Record<string, object> = {
      history: { range: '1h' },
      function: { namespace, function: fn },
      jobs: { previews: true },
      job: { job },
      group: { namespace, group: marked.groupId },
    };
    for (const [i, view] of Object.keys(VIEW_PERMISSIONS).entries()) {
      answers.push([view, JSON.stringify(await page.watch({ view, ...fields[view] }))]);
      page.send({ unwatch: i + 1 });
    }
    for (const part of ['payload', 'result', 'checkpoint', 'stack', 'log', 'step'] as const) {
      const step = part === 'step' ? { position: 0, startedAt: 0 } : {};
      answers.push([part, JSON.stringify(await page.ask({ do: part, namespace, job, offset: 0, ...step }))]);
    }
    await page.close();
  }
  return answers;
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
    const leaks = (await answersOf('monitor')).flatMap(([call, text]) =>
      markersIn(text).map((marker) => `${call}: ${marker}`),
    );
    expect(leaks).toEqual([]);
    const visible = found(await answersOf('viewer'));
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
    for (const [name, text] of await grpcAnswers('monitor'))
      if (!text.includes('"code":"PERMISSION_DENIED"')) visit(METHODS.get(name)!.output);
    expect([...texts].sort()).toEqual(MONITOR_TEXTS.grpc);
  });

  it('in the dashboard', async () => {
    const texts = (value: unknown, path: string): string[] => {
      if (typeof value === 'string') return value === '' ? [] : [path.split('.').slice(-2).join('.')];
      if (Array.isArray(value)) return value.flatMap((item) => texts(item, path));
      return Object.entries(value ?? {}).flatMap(([name, inner]) => texts(inner, `${path}.${name}`));
    };
    const all = (await dashboardAnswers('monitor')).flatMap(([view, text]) =>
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
    const client = clientOf(tokens.monitor);
    expect(await client.get(marked.jobs.failed)).toMatchObject({
      state: 'failed',
      payloadSize: '"SECRET-payload"'.length,
      error: { code: 'HIDDEN' },
    });
    expect((await client.list({ states: ['running'] }).next()).value?.id).toBe(marked.jobs.running);
    expect((await client.queues.get('running')).running).toBe(1);
    const http = new Map(await httpAnswers('monitor'));
    expect(http.get('GET /metrics')).toContain('function="failed"');
    expect(http.get('GET /v1/demand?function=running')).toContain('{"demand":1}');
    expect(http.get(`GET /v1/jobs/${marked.jobs.done}`)).toContain('"succeeded"');
    expect(http.get('GET /v1/jobs')).toContain(marked.jobs.done);
    expect(http.get('GET /v1/jobs?view=full')).toContain('PERMISSION_DENIED');
  });

  it('cannot select by content, and gets no full view that would pass for an empty payload', async () => {
    const client = clientOf(tokens.monitor);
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
      GEARMESH_TOKEN: tokens.monitor,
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

it('the role needs feature level 10', async () => {
  const old = await SecureCluster.start({ nodes: 1, flags: ['--feature-level-max', '9'] });
  onTestFinished(() => old.remove());
  await expect(old.grant('cert:a', [{ role: 'monitor' }])).rejects.toMatchObject({
    reason: 'WRONG_STATE',
    message: expect.stringContaining('the role monitor needs feature level 10'),
  });
  await old.grant('cert:a', [{ role: 'viewer' }]);
});
