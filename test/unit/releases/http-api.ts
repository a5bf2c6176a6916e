import type { IncomingMessage } from 'node:http';
import { ERRORS, type ErrorCode, GearmeshError } from '../../../src/cluster/state/errors.js';
import type { Client } from '../../../src/sdk/client/index.js';
import { errorReply } from '../../../src/server/api/http/v1/responses.js';
import { ROUTES } from '../../../src/server/api/http/v1/routes.js';
import { checkAgainstOpenApi } from '../../support/openapi.js';
import { type Fields, fieldsOf } from './fields.js';

export interface RouteSurface {
  readonly permission: string;
  readonly options: readonly string[];
  readonly takesBody: boolean;
}

export interface ResponseSurface {
  /** Headers that occur in any sample. A header of `FIXED_HEADERS` includes its value. */
  readonly headers: readonly string[];
  readonly json: Fields;
}

/** The HTTP API below `/v1`. */
export interface HttpApi {
  /** The key is the method with the path. */
  readonly routes: Readonly<Record<string, RouteSurface>>;
  /** The key is a route with a status. */
  readonly responses: Readonly<Record<string, ResponseSurface>>;
  /** HTTP status of each error reason. */
  readonly statuses: Readonly<Record<string, number>>;
}

/** Headers that Node.js adds. */
const TRANSPORT_HEADERS = new Set(['connection', 'date', 'keep-alive']);
/** Headers whose values are the same in each observation. */
const FIXED_HEADERS =
  /^(allow|cache-control|content-(type|disposition|security-policy)|cross-origin-.*|x-.*|traceparent|gearmesh-(function|key|meta.*|attempt|cancel))$/;
const TRACE = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';

/** Responses of the API, by route and status. */
class Responses {
  readonly #address: string;
  readonly #samples = new Map<string, { headers: Set<string>; bodies: unknown[] }>();

  constructor(address: string) {
    this.#address = address;
  }

  /** Calls a route with `target` in place of its placeholder. Records the response, and returns its headers. */
  async call(route: string, target: string, query = '', body?: string, headers = {}): Promise<Headers> {
    const [method, path] = route.split(' ') as [string, string];
    const url = `http://${this.#address}${path.replace(/FUNCTION|GROUP|ID/, target)}?${query}`;
    const response = await fetch(url, { method, body, headers });
    const text = await response.text();
    checkAgainstOpenApi(method, url, {
      status: response.status,
      headers: Object.fromEntries(response.headers),
      body: text,
    });
    const name = `${route} ${response.status}`;
    const samples = this.#samples.get(name) ?? { headers: new Set<string>(), bodies: [] };
    this.#samples.set(name, samples);
    response.headers.forEach((value, header) => {
      if (!TRANSPORT_HEADERS.has(header))
        samples.headers.add(FIXED_HEADERS.test(header) ? `${header}: ${value}` : header);
    });
    if (response.headers.get('content-type') === 'application/json') samples.bodies.push(JSON.parse(text));
    return response.headers;
  }

  /** Leases the next job of a function. Returns the job's id, and the query that names the lease. */
  async lease(fn: string): Promise<[id: string, lease: string]> {
    const headers = await this.call(
      'POST /v1/lease',
      '',
      `function=${fn}&wait=30s&for=5m&worker=w&steps=true`,
    );
    return [headers.get('gearmesh-job')!, `lease=${headers.get('gearmesh-lease')}`];
  }

  surface(): HttpApi['responses'] {
    const sorted = [...this.#samples].sort(([a], [b]) => (a < b ? -1 : 1));
    return Object.fromEntries(
      sorted.map(([name, { headers, bodies }]) => [
        name,
        { headers: [...headers].sort(), json: fieldsOf(bodies) },
      ]),
    );
  }
}

/** Calls every route of a node. A worker must serve the functions `echo` and `fail`. */
export async function observeHttpApi(address: string, client: Client): Promise<HttpApi> {
  const api = new Responses(address);
  await api.call('POST /v1/run/FUNCTION', 'echo', '', 'text');
  await api.call('POST /v1/run/FUNCTION', 'fail', '', 'text');
  await api.call('POST /v1/run/FUNCTION', 'echo', 'delay=1h&wait=1ms', 'text');
  await lifeOfJob(api);
  await unusualJobs(api, client);
  await repairOfJob(api);
  await lifeOfGroup(api);
  await api.call('POST /v1/lease', '', 'function=none');
  await api.call('POST /v1/submit/FUNCTION', 'http', 'priority=urgent');
  await api.call('GET /v1/submit/FUNCTION', 'http');
  await api.call('GET /v1/jobs/ID', '01JZ0000000000000000000000');
  await api.call('GET /v1/jobs/ID', 'any', '', undefined, { origin: 'https://elsewhere.invalid' });
  await client.queues.limit('full', { normal: 1 });
  for (let i = 0; i < 2; i++) await api.call('POST /v1/submit/FUNCTION', 'full');
  const request = { headers: {} } as IncomingMessage;
  const reasons = Object.keys(ERRORS) as ErrorCode[];
  return {
    routes: Object.fromEntries(
      ROUTES.map(({ method, path, permission, options, takesBody }) => [
        `${method} ${path}`,
        { permission, options, takesBody },
      ]),
    ),
    responses: api.surface(),
    statuses: Object.fromEntries(
      reasons.map((reason) => [reason, errorReply(request, new GearmeshError(reason)).status]),
    ),
  };
}

/** Takes a job through its states, and reads it in each. */
async function lifeOfJob(api: Responses): Promise<void> {
  const options = 'key=a%20b&meta.k=v%26w&unique=u&priority=high&attempts=3&run-timeout=1h&keep=1h';
  const submitted = await api.call('POST /v1/submit/FUNCTION', 'http', options, 'text', {
    traceparent: TRACE,
  });
  const id = submitted.get('gearmesh-job')!;
  const post = async (action: string, query: string, body?: string): Promise<void> => {
    await api.call(`POST /v1/jobs/ID/${action}`, id, query, body);
    await api.call('GET /v1/jobs/ID', id);
  };
  const lease = async (): Promise<string> => (await api.lease('http'))[1];
  await api.call('GET /v1/jobs/ID/result', id);
  await post('release', await lease(), 'reason');
  await post('fail', `${await lease()}&code=NO&retry=false`, 'message');
  await post('retry', '');
  const last = await lease();
  await post('cancel', 'grace=1h', 'reason');
  await post('progress', `${last}&done=1&of=2`, 'half');
  await post('extend', `${last}&for=1m`);
  await post('done', last, 'result');
  await post('extend', last);
  for (const part of ['result', 'payload']) await api.call(`GET /v1/jobs/ID/${part}`, id);
}

/** Lets a job snooze and fail with all that it can keep, and repairs it. */
async function repairOfJob(api: Responses): Promise<void> {
  const fn = 'http-repair';
  await api.call('POST /v1/defaults/FUNCTION', fn, 'attempts=1&backoff=1s');
  await api.call('GET /v1/defaults/FUNCTION', fn);
  await api.call('POST /v1/bulk/submit/FUNCTION', 'http-bulk', '', '[{"payload":"text"}]');
  await api.call('GET /v1/queues/FUNCTION', 'http-bulk');
  await api.call('GET /v1/demand', '', `function=${fn}`);
  await api.call('POST /v1/submit/FUNCTION', 'durable', 'unique=u');
  const [durable, lease] = await api.lease('durable');
  await api.call('POST /v1/signal/FUNCTION', 'durable', 'unique=u&name=yes');
  await api.call('POST /v1/jobs/ID/signal', durable, 'name=no', '1');
  for (const step of ['name=a', 'name=no&kind=wait&duration=1h'])
    await api.call('POST /v1/jobs/ID/steps', durable, `${lease}&${step}`);
  await api.call('GET /v1/jobs/ID/steps', durable, lease);
  await api.call('POST /v1/send/FUNCTION', 'durable', 'unique=u&name=chat');
  await api.call('POST /v1/send-or-start/FUNCTION', 'durable', 'unique=u&name=chat');
  await api.call('POST /v1/jobs/ID/send', durable, 'name=chat&id=1', '1');
  await api.call('POST /v1/jobs/ID/restart', durable, `${lease}&round=0`, 'next');
  await api.call('POST /v1/submit/FUNCTION', fn, 'backoff-jitter=0', 'text');
  const [id, first] = await api.lease(fn);
  const post = (action: string, query = '', body?: string): Promise<Headers> =>
    api.call(`POST /v1/jobs/ID/${action}`, id, query, body);
  await api.call('GET /v1/jobs/ID/checkpoint', id, first);
  await post('log', first, 'line');
  await post('checkpoint', first, 'half');
  await post('snooze', first);
  const [, second] = await api.lease(fn);
  await api.call('GET /v1/jobs/ID/checkpoint', id, second);
  await post('fail', `${second}&message=why`, 'stack');
  await api.call('GET /v1/ends', '', `function=${fn}`);
  await api.call('GET /v1/failures', '', `function=${fn}`);
  await api.call('GET /v1/jobs', '', `function=${fn}&view=full&limit=1`);
  await post('acknowledge');
  await api.call('POST /v1/bulk/retry', '', `function=${fn}`);
  await api.call('GET /v1/jobs/ID', id, 'view=full');
  await post('update', 'priority=low');
  await post('payload', '', 'other');
  await api.call('POST /v1/bulk/cancel', '', `function=${fn}`);
  await post('delete');
  for (const action of ['acknowledge', 'delete'])
    await api.call(`POST /v1/bulk/${action}`, '', `function=${fn}`);
}

/** Runs a group with two steps, the second of which reads its input. */
async function lifeOfGroup(api: Responses): Promise<void> {
  const fn = 'http-group';
  await api.call('POST /v1/groups', '', 'id=g&keep=true');
  await api.call('POST /v1/submit/FUNCTION', fn, 'group=g');
  const [first, firstLease] = await api.lease(fn);
  await api.call('POST /v1/submit/FUNCTION', fn, `group=g&after=${first}`);
  await api.call('POST /v1/jobs/ID/done', first, firstLease, 'result');
  const [id, lease] = await api.lease(fn);
  await api.call('GET /v1/jobs/ID/inputs', id, lease);
  await api.call('GET /v1/jobs/ID/input', id, `${lease}&job=${first}`);
  await api.call('GET /v1/groups', '');
  await api.call('GET /v1/groups/GROUP', 'g');
  for (const action of ['close', 'cancel']) await api.call(`POST /v1/groups/GROUP/${action}`, 'g');
  await api.call('POST /v1/jobs/ID/done', id, lease);
  await api.call('POST /v1/groups/GROUP/delete', 'g');
  for (const payload of ['first', 'second']) await api.call('POST /v1/submit/FUNCTION', fn, '', payload);
  const [last, token] = await api.lease(fn);
  const done = { id: last, lease: token.replace('lease=', ''), kind: 'done' };
  for (const outcomes of [[done], [done, {}]])
    await api.call('POST /v1/outcomes', '', `next=${fn}`, JSON.stringify(outcomes));
}

/** Observes a job of a schedule, a job that a limit holds back, a delayed job, and metadata that is too large for a header. */
async function unusualJobs(api: Responses, client: Client): Promise<void> {
  const { scheduleId } = await client.schedules.create({ cron: '0 0 29 2 *' }, 'http', 'text');
  await client.schedules.trigger(scheduleId);
  await api.call('GET /v1/jobs/ID', (await api.lease('http'))[0]);
  await client.schedules.delete(scheduleId);
  const set = { set: 'http', schedules: [{ name: 'leap', function: 'http', cron: '0 0 29 2 *' }] };
  await api.call('POST /v1/schedules/apply', '', 'dry-run=true', JSON.stringify(set));
  await client.submit('http', 'text', { metadata: { large: '&'.repeat(4_000) } });
  await api.lease('http');
  await client.queues.limitKey('http', 'paused', { pauseMs: 3_600_000 });
  for (const options of [{ key: 'paused' }, { delayMs: 3_600_000 }])
    await api.call('GET /v1/jobs/ID', (await client.submit('http', 'text', options)).jobId);
}
