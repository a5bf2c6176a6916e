/** Sends every call of each edge about marked jobs. The calls come from the tables of the edges, so they include new ones. */
import type { ConnectionOptions } from 'node:tls';
import { type JsonObject, type JsonValue, ScalarType } from '@bufbuild/protobuf';
import { COMMANDS } from '../../src/server/api/gearman/admin.js';
import { PACKET_TYPE, type PacketName } from '../../src/server/api/gearman/packets.js';
import { ROUTES } from '../../src/server/api/http/v1/routes.js';
import { VIEW_PERMISSIONS } from '../../src/server/dashboard-backend/views/render.js';
import { certified } from './access-callers.js';
import { RawGearman } from './gearman.js';
import { GrpcCaller, METHODS } from './grpc-caller.js';
import { httpRequest } from './http-request.js';
import { LivePage } from './live-page.js';
import type { MarkedJobs } from './marked-jobs.js';
import type { SecureCluster } from './secure-cluster.js';

/** The answers of one edge, each with the name of its call. */
export type Answers = (readonly [call: string, text: string])[];

export interface Reader {
  readonly secure: SecureCluster;
  readonly marked: MarkedJobs;
  readonly token: string;
  readonly certificate: ConnectionOptions;
  /** Of the running job. */
  readonly gearmanHandle: string;
}

/** Creates a caller that has the role for all functions. */
export async function readerOf(
  secure: SecureCluster,
  marked: MarkedJobs,
  role: 'monitor' | 'viewer',
): Promise<Reader> {
  const grants = [{ role, namespace: '*', function: '*' }];
  const [token, certificate] = [await secure.token(role, grants), await certified(secure, role, grants)];
  const client = secure.cluster.client({ as: { tls: secure.tls, token } });
  const { gearmanHandle } = await client.get(marked.jobs.running).finally(() => client.close());
  return { secure, marked, token, certificate, gearmanHandle };
}

export async function grpcAnswers({ secure, marked, token }: Reader): Promise<Answers> {
  const caller = new GrpcCaller(secure.cluster.node('n1').grpc, { ...secure.tls, token });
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

export async function httpAnswers({ secure, marked, token }: Reader): Promise<Answers> {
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
    const headers = { authorization: `Bearer ${token}` };
    const answer = await httpRequest(`https://${secure.cluster.node('n1').http}${path}`, {
      ...secure.tls,
      method,
      headers,
    });
    answers.push([call, `${JSON.stringify(answer.headers)} ${answer.body}`]);
  }
  return answers;
}

export async function gearmanAnswers({ secure, certificate, gearmanHandle }: Reader): Promise<Answers> {
  const requests = new Map<string, (raw: RawGearman) => unknown>();
  for (const command of COMMANDS.keys()) requests.set(command, (raw) => raw.bytes(`${command}\n`));
  for (const name of Object.keys(PACKET_TYPE) as PacketName[]) {
    const argument = name === 'GET_STATUS_UNIQUE' ? 'SECRET-unique' : gearmanHandle;
    requests.set(name, (raw) => raw.send(name, argument));
  }
  const answers = Array.from(requests, async ([name, send]) => {
    const raw = await RawGearman.open(secure.cluster.node('n1').gearman, certificate);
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
export async function dashboardAnswers({ secure, marked, token }: Reader): Promise<Answers> {
  const answers: Answers = [];
  for (const [fn, job] of Object.entries(marked.jobs)) {
    const page = await LivePage.open(secure.cluster.node('n1').http, { ...secure.tls, token });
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
