/** Goal: the plain HTTP API of a real node with access control, beyond the examples of docs/using/http.md. */

import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { Agent } from 'node:https';
import { deflateSync, gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import { ROUTES } from '../../src/server/api/http/v1/routes.js';
import { answerOf, type PlainAnswer, PlainHttp } from '../support/plain-http.js';
import { type RealNode, until, WAIT_MS } from '../support/real-cluster.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { gearmesh } from '../unit/tools/cli/context.js';

const MIB = 1 << 20;
const BLOB_MIB_MAX = 256;
const UNKNOWN = '01ARZ3NDEKTSV4RRFFQ69G5FAV';

const agent = new Agent({ keepAlive: true, timeout: 5_000 });
let secure: SecureCluster;
let node: RealNode;
let client: Client;
let http: PlainHttp;

const as = (token?: string): PlainHttp =>
  new PlainHttp(`https://${node.http}`, { ...secure.tls, token, agent });
const metric = async (name: string): Promise<number> =>
  Number((await node.text('/metrics')).split(`\n${name} `)[1]?.split('\n')[0] ?? 0);
const hasCredits = (fn: string, count: number): Promise<void> =>
  until(WAIT_MS, async () => (await client.queues.get(fn)).credits === count);
const hasJob = (fn: string): Promise<void> =>
  until(WAIT_MS, async () => (await client.queues.get(fn)).waiting.normal === 1);

beforeAll(async () => {
  secure = await SecureCluster.start({ nodes: 1 });
  node = secure.cluster.node('n1');
  client = secure.cluster.client();
  http = as(secure.adminToken);
  await client.cluster.changeSettings({ blobBytesMax: BLOB_MIB_MAX * MIB });
});

afterAll(async () => {
  agent.destroy();
  await client?.close();
  await secure?.remove();
});

describe('the JSON of a job', () => {
  /** Returns the JSON of the HTTP API, after comparing it with that of the command line. */
  async function jsonOf(id: string): Promise<object> {
    const environment = {
      GEARMESH_ENDPOINT: secure.cluster.endpoints.join(),
      GEARMESH_TOKEN: secure.adminToken,
      GEARMESH_TLS_CA: secure.ca.certFile,
    };
    const { out, err } = await gearmesh(['jobs', 'get', id, '--json'], { environment });
    const { json } = await http.call(`GET jobs/${id}`);
    const full = (await http.call(`GET jobs/${id}?view=full`)).json;
    expect(full, err).toEqual(JSON.parse(out));
    expect({ ...json, payload: 'x', result: '', log: '' }).toEqual(full);
    expect(json).not.toHaveProperty('payload');
    return json;
  }

  it('is that of the command line without payload and result, in each state', async () => {
    const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
    const startDeadline = new Date('2091-01-01');
    const retry = {
      maxAttempts: 1,
      initialBackoffMs: 1_500,
      maxBackoffMs: 9_000,
      multiplier: 3,
      jitter: 0.5,
    };
    const options = {
      key: 'k',
      traceparent,
      startDeadline,
      retry,
      runTimeoutMs: 600_000,
      resultRetentionMs: 900_000,
    };
    await client.queues.limit('json', { perKey: { running: 1 } });
    const first = (await client.submit('json', 'x', options)).jobId;
    const second = (await client.submit('json', 'x', options)).jobId;
    const lease = Number((await http.call('POST lease?function=json&for=10m')).headers['gearmesh-lease']);
    expect(await jsonOf(first)).toMatchObject({
      state: 'running',
      max_attempts: 1,
      retry: { initial_backoff_ms: 1_500, max_backoff_ms: 9_000, multiplier: 3, jitter: 0.5 },
      foreground: false,
      run_timeout_ms: 600_000,
      start_deadline: startDeadline.toISOString(),
      result_retention_ms: 900_000,
      lease_token: lease,
      traceparent,
      data_count: 0,
      gearman_handle: expect.stringMatching(/^H:/),
      place: null,
    });
    expect(await jsonOf(second)).toMatchObject({
      held: { reason: 'key-running', used: 1, max: 1, per_ms: 0, until: null, blocked_by: '' },
      place: { ahead: 0, exact: true, other_keys: 0, other_functions: [] },
    });
    await http.call(`POST jobs/${first}/fail?lease=${lease}&code=E`, 'why');
    const error = { code: 'E', message: 'why' };
    expect(await jsonOf(first)).toMatchObject({ state: 'failed', error, attempts: [{ number: 1, error }] });
  });
});

describe('options', () => {
  it('with an ambiguous day are refused', async () => {
    const { status, json } = await http.call('POST submit/day?at=04/03/2090+12:00+UTC', 'x');
    expect([status, json.message]).toEqual([400, expect.stringMatching(/^at: .*YEAR-MONTH-DAY/)]);
    expect((await http.call('GET jobs?function=day')).json.jobs).toEqual([]);
  });

  it('`view=full` keeps a byte-order mark', async () => {
    const { id } = (await http.call('POST submit/marked', '\ufeffa;b')).json;
    expect((await http.call(`GET jobs/${id}?view=full`)).json.payload).toBe('\ufeffa;b');
  });

  it.each(['outcomes', 'bulk/submit/f', 'schedules/apply'])(
    '%s refuses JSON beyond the bounds',
    async (path) => {
      const messageFor = async (body: string) => (await http.call(`POST ${path}`, body)).json.message;
      expect(await messageFor('['.repeat(1_001))).toBe('body: is nested more than 1000 levels deep');
      expect(await messageFor(`[${'0,'.repeat(70_000)}0]`)).toMatch(/^body: has more than 65536 values/);
    },
  );

  it('reach the job', async () => {
    const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
    const query =
      'priority=low&at=2090-01-31T13:00:00+01:00&start-before=2091-01-01T00:00Z&unique=u&key=k&attempts=2&backoff=2s&backoff-max=1m&backoff-multiplier=1.5&backoff-jitter=0&run-timeout=3m&keep=2h&meta.a=b+c=d?';
    const { json } = await http.call(`POST submit/a/b%2Fc+d?${query}`, 'x', {
      traceparent,
      'content-type': 'text/csv',
    });
    expect(await client.get(json.id as string)).toMatchObject({
      function: 'a/b/c+d',
      priority: 'low',
      dueAt: new Date('2090-01-31T12:00Z'),
      startDeadline: new Date('2091-01-01'),
      uniqueKey: 'u',
      key: 'k',
      retry: { maxAttempts: 2, initialBackoffMs: 2_000, maxBackoffMs: 60_000, multiplier: 1.5, jitter: 0 },
      runTimeoutMs: 180_000,
      resultRetentionMs: 7_200_000,
      metadata: { a: 'b c=d?' },
      contentType: 'text/csv',
      traceparent,
    });
  });

  it.each([
    ['submit/bad?prio=high', 'prio: is not an option of this call; its options are id, key, cost'],
    ['submit/bad?priority=constructor', 'priority: must be one of'],
    ['submit/bad?delay=30', 'delay: must be a whole number with the unit'],
    ['submit/bad?keep=999999999999999d', 'keep: '],
    ['submit/bad?delay=1s&at=2090-01-01T00:00Z', 'delay: cannot be combined with at'],
    ['submit/bad?at=2090-02-30T00:00Z', 'at: must be a date'],
    ['submit/bad?at=2090-02-01T00:00', 'at: must be a date'],
    ['submit/bad?key=a&key=b', 'key: occurs more than once'],
    ['submit/bad?key=', 'key: has no value'],
    ['submit/bad?key=%ff', 'key: is not percent-encoded'],
    ['submit/bad?key=a%0D%0Ab', 'key: contains control characters'],
    ['submit/bad?attempts=0', 'attempts: must be from 1 to 10000'],
    ['submit/bad?id=7', 'id: is not a ULID'],
    ['submit/', 'function: is required'],
    ['run/bad?wait=6m', 'wait: must be from 0 to 300000'],
    ['lease', 'function: is required'],
    ['lease?function=bad&function=bad', 'function: occurs more than once'],
    ['jobs//retry', 'id: is required'],
    [`jobs/${UNKNOWN}/done`, 'lease: is required'],
    [`jobs/${UNKNOWN}/fail?lease=1&after=400d`, 'after: must be from'],
    ['submit/bad?backoff=0', 'backoff: must be from 1'],
    ['submit/bad?backoff=1m&backoff-max=1s', 'backoff-max: is shorter than backoff'],
    ['submit/bad?backoff-multiplier=0', 'backoff-multiplier: must be from 1'],
    ['submit/bad?backoff-jitter=1e-1', 'backoff-jitter: must be a number'],
    [`jobs/${UNKNOWN}/snooze?lease=1&after=400d`, 'after: must be from'],
    [`jobs/${UNKNOWN}/update`, 'priority: is required'],
    [`jobs/${UNKNOWN}/update?delay=0&if-revision=7`, 'if-revision: is not a revision'],
    ['defaults/bad', 'query: must have at least one value'],
    ['defaults/bad?keep-failed=400d', 'keep-failed: must be from'],
    ['defaults/bad?backoff=1m&backoff-max=1s', 'backoff-max: would be shorter than backoff'],
    ['defaults/bad?clear=retention', 'clear: must be among attempts, backoff'],
    ['bulk/delete?namespace=default&dry-run=false', 'query: must have a condition'],
    ['bulk/delete?state=failed&key=', 'key: has no value'],
    ['bulk/delete?state=failed&key', 'key: has no value'],
    ['bulk/delete?key=k&state=,', 'state: must be among scheduled'],
    ['bulk/delete?key=k&unacknowledged=false', 'unacknowledged: must be one of true'],
    ['bulk/delete?until=0', 'until: must be a date'],
    ['bulk/delete?since=1h&until=2h', 'until: must be later than since'],
    ['bulk/retry?state=queued', 'state: must be among failed'],
    ['bulk/retry?signature=x', 'signature: must begin with the code'],
    ['bulk/retry?schedule=x', 'schedule: is not a ULID'],
    ['bulk/retry?key=k&as-of=x', 'as-of: is not an as-of'],
    ['bulk/retry?key=k&page=1.x', 'page: is not a next of this change'],
  ])('are refused by name: %s', async (path, message) => {
    expect(await http.call(`POST ${path}`)).toMatchObject({
      status: 400,
      json: {
        reason: 'INVALID_FIELD',
        message: expect.stringContaining(message),
        fields: [{ field: message.split(':')[0] }],
      },
    });
    await expect(client.queues.get('bad')).rejects.toMatchObject({ reason: 'NOT_FOUND' });
  });

  it('can number the values of a list, in their order', async () => {
    await http.submit('numbered.a', 'a');
    await http.submit('numbered.b?meta.list[0]=kept', 'b');
    const wrong = await http.call('POST lease?function[1]=numbered.b&function[0]=numbered.a');
    expect(wrong.json.message).toContain('function[1]: must be function[0]');
    const call = 'POST lease?function%5B0%5D=numbered.b&function%5B1%5D=numbered.a&ordered=true';
    expect(await http.call(call)).toMatchObject({
      body: 'b',
      headers: { 'gearmesh-meta': 'list%5B0%5D=kept' },
    });
    expect((await http.call(call)).body).toBe('a');
  });

  it('can replace the header Content-Type', async () => {
    const post = (call: string, type: string) =>
      http.call(`${call}content-type=text/${type}`, 'x', { 'content-type': 'application/octet-stream' });
    const { id } = (await post('POST submit/typed?', 'first')).json;
    const stored = async () => (await http.call(`GET jobs/${id}?view=full`)).json;
    expect(await stored()).toMatchObject({ content_type: 'text/first' });
    await post(`POST jobs/${id}/payload?`, 'second');
    const { to } = await http.lease('typed');
    await post(`${to('checkpoint')}&`, 'saved');
    expect(await stored()).toMatchObject({
      content_type: 'text/second',
      checkpoint: { content_type: 'text/saved' },
    });
    await post(`${to('done')}&`, 'result');
    expect(await stored()).toMatchObject({ result_content_type: 'text/result' });
  });

  it('are refused in the body, like a wrong method or path', async () => {
    expect((await http.call('POST lease?function=f', 'wait=1s')).json.message).toContain(
      'belong in the query',
    );
    expect(await http.call('GET submit/f')).toMatchObject({ status: 405, headers: { allow: 'POST' } });
    expect((await http.call('PUT defaults/f')).headers.allow).toBe('GET, HEAD, POST');
    expect((await http.call('POST bulk/cancel?state=queued', 'key=k')).status).toBe(400);
    expect(await http.call('GET job')).toMatchObject({
      status: 404,
      body: expect.stringContaining('GET /v1/jobs/ID'),
    });
  });
});

it('the metrics name the API tokens that will need a renewal', async () => {
  const { token } = await client.access.createToken('renewed', { lifetimeMs: 30 * 86_400_000 });
  await client.access.createToken('hourly', { lifetimeMs: 3_600_000 });
  const lines = async (): Promise<string[]> =>
    (await node.text('/metrics')).match(/^gearmesh_access_token_.*/gm) ?? [];
  await expect
    .poll(lines, { timeout: WAIT_MS })
    .toEqual([
      `gearmesh_access_token_expiry_timestamp_seconds{token="renewed"} ${token.expiresAt!.getTime() / 1_000}`,
      'gearmesh_access_token_lifetime_seconds{token="renewed"} 2592000',
    ]);
});

describe('jobs', () => {
  it('are submitted once for each id, in their namespace', async () => {
    const id = await http.submit('once?namespace=shop', 'a');
    const again = `POST submit/once?namespace=shop&id=${id}`;
    expect(await http.call(again, 'a')).toMatchObject({
      json: { id, disposition: 'same-id' },
      headers: { location: `../jobs/${id}?namespace=shop` },
    });
    expect(await http.call(again, 'b')).toMatchObject({ status: 409, json: { reason: 'ID_REUSED' } });
    expect((await http.call(`GET jobs/${id}`)).status).toBe(404);
    expect((await http.call(`GET jobs/${id}?namespace=shop&wait=1ms`)).json).toMatchObject({
      state: 'queued',
      place: { ahead: 0 },
    });
    expect((await http.call(`GET jobs/${id}/result?namespace=shop`)).status).toBe(409);
  });

  it('that fail answer 422, and can pause their key', async () => {
    const running = http.call('POST run/fails?key=k');
    const { id, to } = await http.lease('fails');
    await http.call(`${to('fail')}&code=BUSY&retry=false&pause-key=1h`, '\x1b\x9b2J');
    expect(await running).toMatchObject({
      status: 422,
      json: { id, state: 'failed', error: { code: 'BUSY' } },
      body: expect.stringContaining('\\u001b\\u009b2J'),
    });
    expect((await http.call(`GET jobs/${await http.submit('fails?key=k')}`)).json.held).toMatchObject({
      reason: 'key-paused',
    });
    expect((await http.call('POST lease?function=fails')).status).toBe(204);
  });

  it('keep the text of users out of the syntax of headers, and out of browsers', async () => {
    await client.submit('größe 100%', '<script>1</script>', {
      key: '鍵🔑',
      metadata: { a: '\r\nX: &' },
      contentType: 'text/html',
    });
    const { id, headers } = await http.lease(encodeURIComponent('größe 100%'));
    expect(headers).toMatchObject({
      'gearmesh-function': 'gr%C3%B6%C3%9Fe%20100%25',
      'gearmesh-key': encodeURIComponent('鍵🔑'),
      'gearmesh-meta': 'a=%0D%0AX%3A%20%26',
      'content-type': 'text/html',
    });
    expect(
      (await http.call(`GET jobs/${id}/payload`, '', { 'sec-fetch-dest': 'document' })).headers,
    ).toMatchObject({
      'content-type': 'application/octet-stream',
      'content-disposition': 'attachment',
      'content-security-policy': "sandbox; default-src 'none'",
      'x-content-type-options': 'nosniff',
    });
    await client.submit('odd', '', { contentType: 'text/鍵', metadata: { a: '鍵'.repeat(2_700) } });
    expect((await http.lease('odd')).headers).toMatchObject({
      'content-type': 'application/octet-stream',
      'gearmesh-meta-omitted': 'true',
    });
  });
});

describe('leases', () => {
  it('can be repeated, report a cancellation, and work only for their own job', async () => {
    const id = await http.submit('own');
    const other = await http.submit('own');
    const { to } = await http.lease('own&once=1');
    expect((await http.lease('own&once=1')).to('done')).toBe(to('done'));
    for (const action of ['done', 'fail', 'release', 'snooze', 'extend', 'progress', 'log', 'checkpoint']) {
      expect(await http.call(to(action).replace(id, other))).toMatchObject({
        status: 409,
        json: { reason: 'LEASE_LOST' },
      });
    }
    await http.call(`${to('progress')}&done=1&of=3`, 'm');
    expect((await http.call(`GET jobs/${id}`)).json.progress).toEqual({
      numerator: 1,
      denominator: 3,
      message: 'm',
    });
    await http.call(`POST jobs/${id}/cancel?grace=1h`);
    expect((await http.call(to('extend'))).headers['gearmesh-cancel']).toBe('true');
    const statuses: number[] = [];
    for (const action of ['done', 'done', 'extend']) statuses.push((await http.call(to(action))).status);
    expect(statuses).toEqual([204, 204, 409]);
  });

  it('end with the run timeout at the latest, also after an extension', async () => {
    await http.submit('timed?run-timeout=10m');
    const { to, headers } = await http.lease('timed&for=1h');
    const endAfter = async (duration: string): Promise<unknown> =>
      (await http.call(`${to('extend')}&for=${duration}`)).headers['gearmesh-ends'];
    expect(await endAfter('2h')).toBe(headers['gearmesh-ends']);
    expect(Date.parse(String(await endAfter('1m')))).toBeLessThan(
      Date.parse(String(headers['gearmesh-ends'])),
    );
  });

  it.each(['', '&once=a'])(
    'reach the next worker if a poll closes its side around a submission%s',
    async (once) => {
      for (let ms = 0; ms < 12; ms++) {
        const fn = `halved${once.length}-${ms}`;
        const worker = http.open(`POST lease?function=${fn}&wait=5m${once && once + ms}`).end();
        const isAnswered = new Promise((resolve) =>
          worker.on('response', () => resolve(true)).on('error', () => resolve(false)),
        );
        await hasCredits(fn, 1);
        setTimeout(() => worker.socket!.end(), ms);
        await http.submit(fn);
        if (await isAnswered) continue;
        const next = await http.call(`POST lease?function=${fn}&wait=30s`);
        expect(next.headers['gearmesh-attempt']).toBe('1');
      }
    },
  );

  it('do not go to a worker that has disconnected, and the job of a disconnected client stays', async () => {
    const worker = http.open('POST lease?function=gone&wait=5m').end();
    await hasCredits('gone', 1);
    worker.destroy();
    await hasCredits('gone', 0);
    const waiting = http.open('POST run/gone?wait=5m').end('kept');
    await hasJob('gone');
    waiting.destroy();
    await until(
      WAIT_MS,
      async () => (await metric('gearmesh_http_calls_total{path="/v1/run/FUNCTION",status="499"}')) === 1,
    );
    expect(await http.lease('gone')).toMatchObject({ body: 'kept', headers: { 'gearmesh-attempt': '1' } });
  });
});

describe('a failure report', () => {
  const FRAME = '  File "/srv/app/mail.py", line 17, in send\n    smtp.connect(host)\n';
  const CAUSE = 'ConnectionRefusedError: [Errno 111] Connection refused';
  const traceback = (frames: number): string =>
    `Traceback (most recent call last):\n${FRAME.repeat(frames)}${CAUSE}\n`;

  /** Fails a new job, and returns it in the full view. */
  async function report(query: string, body: string | Buffer, headers = {}): Promise<PlainAnswer['json']> {
    await http.submit('report?attempts=1');
    const { id, to } = await http.lease('report');
    expect(await http.call(to('fail') + query, body, headers)).toMatchObject({ status: 204 });
    return (await http.call(`GET jobs/${id}?view=full&wait=30s`)).json;
  }

  it('above 4 KiB is the stack, and its cause is the message', async () => {
    expect(await report('', traceback(66))).toMatchObject({
      error: { code: 'ERROR', message: CAUSE, stack: traceback(66) },
      error_signature: 'ERROR: ConnectionRefusedError: [Errno *] Connection refused',
    });
  });

  it.each([
    ['', { message: traceback(1) }],
    ['&stack=true', { message: CAUSE, stack: traceback(1) }],
    ['&message=', { message: CAUSE, stack: traceback(1) }],
    ['&message=no+mail', { message: 'no mail', stack: traceback(1) }],
  ])('of up to 4 KiB is the message, unless an option makes it the stack: %s', async (query, error) => {
    expect((await report(query, traceback(1))).error).toEqual({ code: 'ERROR', ...error });
  });

  it('may be invalid UTF-8, or grow like a compression bomb', async () => {
    expect(await report('', Buffer.alloc(4_096, 0xff))).toMatchObject({
      error: { stack: '\ufffd'.repeat(4_096) },
    });
    const bomb = Buffer.concat(Array(4_096).fill(gzipSync(Buffer.alloc(MIB, 'again\n'))));
    expect(await report('', bomb, { 'content-encoding': 'gzip' })).toMatchObject({
      error: { message: 'again' },
    });
  });

  it('of 200 MB passes through less memory than its size, and keeps both ends', async () => {
    const body = Buffer.from(traceback(3_000_000));
    const before = node.residentBytes();
    const { message, stack } = (await report('', body)).error as { message: string; stack: string };
    expect(node.residentBytes() - before).toBeLessThan(body.length / 2);
    expect(message).toBe(CAUSE);
    const [start = '', cut, end = ''] = stack.split(/ \[(\d+) bytes cut\] /);
    expect([start.slice(0, 9), start.length + Number(cut) + end.length]).toEqual(['Traceback', body.length]);
  });
});

describe('an attempt', () => {
  it('passes its newest checkpoint and its snoozes on, and cannot store one after its lease', async () => {
    const id = await http.submit('import');
    const first = await http.lease('import');
    const read = (lease: typeof first) => http.call(lease.to('checkpoint').replace('POST', 'GET'));
    expect(Object.keys(first.headers).join()).not.toMatch(/snoozes|checkpoint/);
    expect((await read(first)).status).toBe(204);
    const largest = 'c'.repeat(65_536);
    await http.call(`${first.to('checkpoint')}&number=2`, largest, { 'content-type': 'text/x' });
    await http.call(`${first.to('checkpoint')}&number=1`, 'late');
    expect((await http.call(first.to('checkpoint'), `${largest}c`)).status).toBe(413);
    await http.call(`${first.to('snooze')}&after=1h`);
    expect((await http.call(`GET jobs/${id}`)).json).toMatchObject({ state: 'scheduled', snoozes: 1 });
    await http.call(`POST jobs/${id}/update?delay=0`);
    const second = await http.lease('import');
    expect(second.headers).toMatchObject({
      'gearmesh-attempt': '1',
      'gearmesh-snoozes': '1',
      'gearmesh-checkpoint': 'true',
    });
    expect((await http.call(first.to('checkpoint'), 'stale')).json.reason).toBe('LEASE_LOST');
    expect((await read(first)).json.reason).toBe('LEASE_LOST');
    expect(await read(second)).toMatchObject({ body: largest, headers: { 'content-type': 'text/x' } });
  });

  it('keeps the newest lines of its log, also after a retry by hand', async () => {
    await http.submit('logged?attempts=1');
    const { id, to } = await http.lease('logged');
    await http.call(to('log'), `${'old\n'.repeat(MIB)}newer\n`);
    await http.call(to('log'), 'newest');
    await http.call(to('fail'), 'why');
    await http.call(`POST jobs/${id}/retry`);
    expect((await http.call(`GET jobs/${id}?view=full`)).json.earlier_attempts).toMatchObject([
      { log: expect.stringMatching(/^\[earlier lines were cut\]\n(old\n){16000,}newer\nnewest\n$/) },
    ]);
  });
});

it('an update changes a waiting job at the given revision', async () => {
  const id = await http.submit('updated', 'old');
  const { revision } = (await http.call(`GET jobs/${id}`)).json;
  const change = `POST jobs/${id}/payload?priority=high&if-revision=${revision}`;
  expect((await http.call(change, Buffer.alloc(512 * 1024 + 1))).status).toBe(413);
  expect((await http.call(change, '')).status).toBe(400);
  expect((await http.call(change, 'new', { 'content-type': 'text/x' })).status).toBe(200);
  expect((await http.call(change, 'newer')).status).toBe(409);
  expect((await client.get(id)).priority).toBe('high');
  expect(await http.lease('updated')).toMatchObject({ body: 'new', headers: { 'content-type': 'text/x' } });
});

it('the defaults of a function apply where a submission has set no value', async () => {
  const id = await http.submit('defaults?backoff=3s');
  await http.call(
    'POST defaults/defaults?attempts=9&backoff=1s&backoff-max=1h&backoff-multiplier=3&backoff-jitter=0.5&run-timeout=1m',
  );
  await http.call('POST defaults/defaults?keep=0&keep-failed=2h&clear=run-timeout,backoff-jitter');
  expect((await http.call('GET defaults/defaults')).json).toEqual({
    max_attempts: 9,
    initial_backoff_ms: 1_000,
    max_backoff_ms: 3_600_000,
    multiplier: 3,
    jitter: null,
    run_timeout_ms: null,
    retention_ms: 0,
    at_most_once: false,
    retry_for_ms: null,
    failed_retention_ms: 7_200_000,
    on_failure: null,
  });
  expect((await client.get(id)).retry).toMatchObject({
    maxAttempts: 9,
    initialBackoffMs: 3_000,
    multiplier: 3,
  });
});

describe('a filter', () => {
  /** Their metadata makes the search for it take several budgets. */
  const JOBS = 600;
  const ids: string[] = [];
  const list = async (query: string): Promise<{ ids: string[]; next: unknown }> => {
    const { json } = await http.call(`GET jobs?${query}`);
    return { ids: (json.jobs as { id: string }[]).map(({ id }) => id), next: json.next };
  };

  beforeAll(async () => {
    const long = 'm'.repeat(600);
    const submitted = Array.from({ length: JOBS }, (_, i) =>
      client.submit('many', 'x'.repeat(1_600), {
        metadata: { a: long, b: long, c: long, d: long, n: String(i) },
      }),
    );
    ids.push(...(await Promise.all(submitted)).map(({ jobId }) => jobId));
  });

  it('is searched beyond one budget, until `wait` has passed', async () => {
    const query = `meta.n=${JOBS - 1}`;
    expect(await list(query)).toEqual({ ids: [ids.at(-1)], next: null });
    expect(await list(`${query}&wait=0`)).toEqual({ ids: [], next: expect.any(String) });
  });

  it.each([
    ['limit=250', 3, false],
    ['limit=1000&view=full&order=newest', 3, true],
  ])('gives each job once, on pages of a limited size: %s', async (options, count, isReversed) => {
    const query = `function=many&since=1h&${options}`;
    const pages = [await list(query)];
    for (const { next } of pages) if (next !== null) pages.push(await list(`${query}&page=${next}`));
    expect(pages).toHaveLength(count);
    expect(pages.flatMap((page) => page.ids)).toEqual(isReversed ? ids.toReversed() : ids);
    expect((await http.call(`GET jobs?${query}&key=k&page=${pages[0]!.next}`)).json.message).toBe(
      'page: is not a next of this query',
    );
  });

  it('selects the jobs of a bulk change, which continues after `wait`', async () => {
    const { as_of: asOf, changed } = (await http.call('POST bulk/cancel?function=many&dry-run=true')).json;
    expect(changed).toBe(JOBS);
    const later = await http.submit('many');
    const cancel = `POST bulk/cancel?function=many&since=1h&as-of=${asOf}&reason=obsolete`;
    const first = await http.call(`${cancel}&wait=0`);
    expect(first).toMatchObject({ status: 202, json: { changed: 250 } });
    expect(await http.call(`${cancel}&page=${first.json.next}`)).toMatchObject({
      status: 200,
      json: { changed: JOBS, next: null },
    });
    expect((await client.get(ids[0]!)).cancelReason).toBe('obsolete');
    expect((await http.call('POST bulk/delete?function=many&meta.n=')).json.changed).toBe(0);
    expect((await http.call('POST bulk/delete?function=many')).json.changed).toBe(JOBS);
    expect((await list('function=many')).ids).toEqual([later]);
  });

  it('tells errors apart, like the groups and the metric of failed jobs', async () => {
    const failed: string[] = [];
    for (const [code, message] of [
      ['Error', 'port 25 closed'],
      ['Error', 'port 587 closed'],
      ['TypeError', 'no name'],
    ]) {
      failed.push(await http.submit(`grouped?key=${code}&unique=${failed.length}`));
      await http.call(`${(await http.lease('grouped')).to('fail')}&retry=false&code=${code}`, message);
    }
    const [first, second, third] = failed;
    expect((await http.call('POST bulk/acknowledge?function=grouped&unique=0')).json.changed).toBe(1);
    for (const [query, expected] of Object.entries({
      'error=Error': [first, second],
      'signature=Error:+port+1+closed&unacknowledged=true': [second],
      'key=TypeError&state=failed,expired': [third],
      'until=1h': [],
    }))
      expect((await list(`function=grouped&${query}`)).ids, query).toEqual(expected);
    expect((await http.call('GET failures?function=grouped')).json.groups).toMatchObject([
      { error_signature: 'Error: port * closed', jobs: 2, unacknowledged: 1, example_job_id: second },
      { error_signature: 'TypeError: no name', jobs: 1, unacknowledged: 1 },
    ]);
    const gauge = 'gearmesh_queue_unacknowledged_jobs{namespace="default",function="grouped"}';
    await until(WAIT_MS, async () => (await metric(gauge)) === 2);
  });
});

describe('large bodies', () => {
  it('leave no job and no file if the upload breaks', async () => {
    const upload = http.open('POST submit/broken');
    upload.write(Buffer.alloc(MIB));
    await until(WAIT_MS, async () => (await metric('gearmesh_blob_uploads')) === 1);
    upload.destroy();
    await until(WAIT_MS, async () => (await metric('gearmesh_blob_uploads')) === 0);
    expect((await http.call(`POST jobs/${UNKNOWN}/done?lease=9999`, Buffer.alloc(MIB))).status).toBe(409);
    await until(WAIT_MS, async () => (await metric('gearmesh_blobs')) === 0);
    await expect(client.queues.get('broken')).rejects.toMatchObject({ reason: 'NOT_FOUND' });
  });

  it.each([0, 512 * 1024, 512 * 1024 + 1])(
    'arrive unchanged as payload and result: %i bytes',
    async (size) => {
      const content = randomBytes(size).toString('base64').slice(0, size);
      const running = http.call('POST run/echo', content, { 'transfer-encoding': 'chunked' });
      const { body, to } = await http.lease('echo');
      await http.call(to('done'), body, { 'content-type': 'text/x' });
      expect(await running).toMatchObject({
        status: 200,
        body: content,
        headers: { 'content-type': 'text/x' },
      });
    },
  );

  it('are requested with 100 Continue only for a valid call', async () => {
    const attempt = async (caller: PlainHttp, query: string, size: number): Promise<[number, boolean]> => {
      const request = caller.open(`POST submit/expect${query}`, {
        expect: '100-continue',
        'content-length': size,
      });
      request.on('continue', () => request.end(Buffer.alloc(size)));
      return [(await answerOf(request)).status, request.writableEnded];
    };
    expect(await attempt(http, '', MIB)).toEqual([201, true]);
    expect(await attempt(http, '', BLOB_MIB_MAX * MIB + 1)).toEqual([413, false]);
    expect(await attempt(http, '?delay=x', MIB)).toEqual([400, false]);
    expect(await attempt(as(), '', MIB)).toEqual([401, false]);
  });

  it('pass through less memory than their size, and return to the queue after a broken download', {
    tags: 'long',
  }, async () => {
    const before = node.residentBytes();
    let peak = before;
    const [sent, received] = [createHash('sha256'), createHash('sha256')];
    const upload = http.open('POST submit/huge');
    for (let i = 0; i < BLOB_MIB_MAX; i++) {
      const chunk = Buffer.alloc(MIB, i);
      sent.update(chunk);
      if (!upload.write(chunk)) await once(upload, 'drain');
      peak = Math.max(peak, node.residentBytes());
    }
    const { id } = (await answerOf(upload.end())).json;
    const stalled = http.open('POST lease?function=huge&for=1h').end();
    await once(stalled, 'response');
    const [download] = (await once(http.open(`GET jobs/${id}/payload`).end(), 'response')) as [
      IncomingMessage,
    ];
    for await (const chunk of download) received.update(chunk);
    expect(received.digest('hex')).toBe(sent.digest('hex'));
    expect(Math.max(peak, node.residentBytes()) - before).toBeLessThan(0.75 * BLOB_MIB_MAX * MIB);
    stalled.destroy();
    await hasJob('huge');
  });

  it('without an announced size are refused at the limit', async () => {
    await client.cluster.changeSettings({ blobBytesMax: MIB });
    expect(
      (await http.call('POST submit/f', Buffer.alloc(8 * MIB), { 'transfer-encoding': 'chunked' })).status,
    ).toBe(413);
  });
});

describe('compressed bodies', () => {
  const GZIP = { 'content-encoding': 'gzip' };
  beforeAll(() => client.cluster.changeSettings({ blobBytesMax: BLOB_MIB_MAX * MIB }));

  it.each([
    ['gzip', gzipSync, 10],
    ['X-Gzip, identity', gzipSync, 2 * MIB],
    ['deflate', deflateSync, MIB],
  ])('arrive decoded as payload, message and result: %s', async (coding, compress, size) => {
    const content = randomBytes(size).toString('hex').slice(0, size);
    const headers = { 'content-encoding': coding };
    const running = http.call('POST run/coded', compress(content), headers);
    const { id, body, to } = await http.lease('coded');
    await http.call(to('progress'), compress('half'), headers);
    expect((await http.call(`GET jobs/${id}`, '', headers)).json).toMatchObject({
      progress: { message: 'half' },
    });
    await http.call(to('done'), compress(body), headers);
    expect((await running).body === content).toBe(true);
  });

  it.each([
    [415, 'must be one of gzip, deflate', 'x', { 'content-encoding': 'zstd' }],
    [415, 'must be one of gzip, deflate', gzipSync(gzipSync('x')), { 'content-encoding': 'gzip, gzip' }],
    [501, 'must be chunked', gzipSync('x'), { 'transfer-encoding': 'gzip, chunked' }],
    [400, 'incorrect header check', 'plain text', GZIP],
    [400, 'unexpected end', gzipSync('cut off').subarray(0, -4), GZIP],
    [
      400,
      'further bytes',
      Buffer.concat([deflateSync('a'), deflateSync('b')]),
      { 'content-encoding': 'deflate' },
    ],
    // 4 GiB of zeros.
    [413, 'grows more than 100 times', Buffer.concat(Array(4_096).fill(gzipSync(Buffer.alloc(MIB)))), GZIP],
  ])('are refused with %i: %s', async (status, message, body, headers) => {
    const answer = await http.call('POST submit/undecoded', body, headers);
    expect(answer).toMatchObject({ status, json: { message: expect.stringContaining(message) } });
    expect(answer.headers['accept-encoding']).toBe(status === 415 ? 'gzip, deflate' : undefined);
    await expect(client.queues.get('undecoded')).rejects.toMatchObject({ reason: 'NOT_FOUND' });
    await until(WAIT_MS, async () => (await metric('gearmesh_blob_uploads')) === 0);
  });

  it('count with their decoded size towards the limits', async () => {
    await client.cluster.changeSettings({ blobBytesMax: MIB });
    const answer = await http.call('POST submit/undecoded', gzipSync(Buffer.alloc(MIB + 1)), GZIP);
    expect(answer.status).toBe(413);
    expect((await http.call(`POST jobs/${UNKNOWN}/cancel`, gzipSync('x'.repeat(5_000)), GZIP)).status).toBe(
      400,
    );
  });
});

describe('rules and groups', () => {
  it('an Idempotency-Key is the key of the SDK, and outlasts its job', async () => {
    const headers = { 'Idempotency-Key': Buffer.from('"ü" 1').toString('latin1') };
    const { jobId: id } = await client.submit('hook', 'first', { idempotencyKey: '"ü" 1' });
    await http.call((await http.lease('hook')).to('done'), 'booked');
    // With a text as the body, Node.js would encode the headers like the body.
    const call = (name: string) => http.call(`POST ${name}/hook`, Buffer.from('again'), headers);
    expect((await call('run')).body).toBe('booked');
    await client.delete(id);
    expect((await call('submit')).json).toMatchObject({ id, state: 'succeeded', disposition: 'coalesced' });
    expect(await call('run')).toMatchObject({
      status: 404,
      json: { outcome: 'NOT_APPLIED', message: expect.stringContaining('no new job was created') },
    });
  });

  it('a large payload replaces that of a waiting job', async () => {
    const payload = randomBytes(300_000).toString('hex');
    const id = await http.submit('edit?unique=k&debounce=1h', 'small');
    expect(await http.submit('edit?unique=k&unique-replace=true', payload)).toBe(id);
    expect((await http.lease('edit')).body === payload).toBe(true);
  });

  it.each([
    ['submit/f?debounce=1s', 400, 'debounce: requires unique'],
    ['submit/f?unique=k&debounce=1s&at=2090-01-01T00:00:00Z', 400, 'debounce: cannot be combined with at'],
    ['submit/f?unique=k&throttle=0', 400, 'throttle: must be from 1'],
    ['submit/f?unique=k&throttle=366d', 400, 'throttle: must be from 1'],
    [
      'submit/f?unique=k&unique-scope=waiting&after=group:g',
      400,
      'after: cannot be combined with unique-scope',
    ],
    [
      'submit/f?unique=k&unique-replace=true&delay=2s&unique-max-delay=1s',
      400,
      'unique-max-delay: is shorter',
    ],
    ['submit/f?after=g', 400, 'after: must be the id of a job'],
    ['submit/f?group=%0A', 400, 'group: contains control'],
    ['submit/f?group=none', 404, 'group: group none not found'],
    [`submit/f?after=ended:${UNKNOWN}`, 404, `after[0]: job ${UNKNOWN} not found`],
    ['groups?keep=1h', 400, 'keep: must be one of true, false'],
    ['groups?name=%0A', 400, 'name: contains control'],
    ['groups?retention=1s', 400, 'retention: must be from'],
    ['groups?parent=none', 404, 'parent: group none not found'],
    ['groups//close', 400, 'group: is required'],
    ['groups/none/close', 404, 'group none not found'],
  ])('POST %s is refused', async (call, status, start) => {
    const answer = await http.call(`POST ${call}`);
    expect([answer.status, String(answer.json.message).slice(0, start.length)]).toEqual([status, start]);
  });

  it.each([
    ['', '', 'has no value'],
    ['', '\xff', 'is not UTF-8'],
    ['', 'k'.repeat(1_025), 'is longer than 1024 bytes'],
    ['unique=k', 'k', 'cannot be combined with unique'],
    ['unique=k&throttle=1s', 'k', 'cannot be combined with unique'],
  ])('an invalid Idempotency-Key is refused (%#)', async (query, key, problem) => {
    const { json } = await http.call(`POST submit/f?${query}`, Buffer.alloc(0), { 'Idempotency-Key': key });
    expect(json.message).toBe(`Idempotency-Key: ${problem}`);
  });

  it('a worker reads all inputs page by page, and only with its lease', async () => {
    const id = 'a/ü close';
    const group = encodeURIComponent(id);
    const created = await http.call(`POST groups?id=${group}&keep=true`);
    expect(created).toMatchObject({ status: 201, headers: { location: `groups/${group}` } });
    expect((await http.call(`POST groups?id=${group}`)).json.reason).toBe('ID_REUSED');
    const results = [...'abcdefg'].map((letter) => letter.repeat(letter === 'g' ? MIB : 250_000));
    for (const result of results) {
      await http.submit(`part?group=${group}`);
      const { to, headers } = await http.lease('part');
      expect(headers['gearmesh-group']).toBe('a/%C3%BC%20close');
      await http.call(to('done'), result);
    }
    const failed = await http.submit('part');
    await http.call(`${(await http.lease('part')).to('fail')}&retry=false`, 'why');
    await http.submit(`sum?after=group:${group}&after=failed:${failed}`);
    const ended = http.call(`GET groups/${group}?wait=30s`);
    expect((await http.call(`GET groups/${group}?wait=30ms`)).json.state).toBe('open');
    await http.call(`POST groups/${group}/close`);
    expect((await ended).json.state).toBe('succeeded');
    expect((await http.call(`GET jobs?group=${group}`)).json.jobs).toHaveLength(7);

    const { id: own, to } = await http.lease('sum');
    const read = (action: string, more = '') => http.call(to(action).replace('POST', 'GET') + more);
    const first = (await read('inputs')).json;
    const second = (await read('inputs', `&page=${first.next}`)).json;
    const inputs = [first.inputs, second.inputs].flat() as { job_id: string; result?: string }[];
    expect(second.next).toBeNull();
    expect(inputs.map(({ result }) => result?.[0] ?? '-').join('')).toBe('abcdef--');
    expect(inputs.slice(6)).toMatchObject([
      { result_size: MIB },
      { state: 'failed', error: { message: 'why' } },
    ]);
    expect((await read('input', `&job=${inputs[6]!.job_id}`)).body === results[6]).toBe(true);
    for (const other of [failed, own]) expect((await read('input', `&job=${other}`)).status).toBe(404);
    await http.call(to('done'));
    expect((await read('inputs')).json.reason).toBe('LEASE_LOST');
  });

  it('lists groups page by page', async () => {
    for (const id of ['p1', 'p2', 'p3']) await http.call(`POST groups?id=${id}&name=paged`);
    const { groups, next } = (await http.call('GET groups?name=paged&state=open&limit=2')).json;
    expect(groups).toMatchObject([{ id: 'p3' }, { id: 'p2' }]);
    expect((await http.call(`GET groups?name=paged&state=open&page=${next}`)).json).toMatchObject({
      groups: [{ id: 'p1' }],
      next: null,
    });
  });
});

describe('an adapter of a framework', () => {
  const many = (fn: string, jobs: unknown, headers = {}) =>
    http.call(`POST bulk/submit/${fn}`, JSON.stringify(jobs), headers);
  const cli = async (...args: string[]): Promise<string> => {
    const environment = {
      GEARMESH_ENDPOINT: node.grpc,
      GEARMESH_TOKEN: secure.adminToken,
      GEARMESH_TLS_CA: secure.ca.certFile,
    };
    return (await gearmesh(args, { environment })).out;
  };

  it('submits many jobs, repeats that safely, and counts them', async () => {
    const jobs = [
      { payload: 'ä', content_type: 'text/csv', key: 'a +&b', attempts: 2, 'meta.class': 'App\\Bill' },
      { payload_base64: '/wA=', delay: '1h' },
    ];
    const ids = ((await many('batch', jobs)).json.jobs as { id: string }[]).map(({ id }) => id);
    expect(await Promise.all(ids.map((id) => client.get(id, { view: 'full' })))).toMatchObject([
      { payload: Buffer.from('ä'), contentType: 'text/csv', key: 'a +&b', retry: { maxAttempts: 2 } },
      { payload: Buffer.from([255, 0]), contentType: '', state: 'scheduled' },
    ]);
    const repeated = await many(
      'batch',
      jobs.map((job, at) => ({ ...job, id: ids[at] })),
    );
    expect(repeated.json.jobs).toMatchObject(ids.map((id) => ({ id, disposition: 'same-id' })));
    expect((await http.call('GET queues/batch')).json).toMatchObject({
      waiting: { normal: 1 },
      scheduled: 1,
      running: 0,
    });
    expect(await cli('jobs', 'list', '--function', 'batch')).toMatch(/function +class.*batch +App\\Bill/s);
    expect(
      (await many('m'.repeat(100), Array(1_000).fill({ payload: 'x'.repeat(490), attempts: 2 }))).status,
    ).toBe(201);
  });

  it.each([
    [{ priority: 'urgent' }, '[1].priority: must be one of'],
    [{ prio: 'high' }, '[1].prio: is not an option'],
    [{ unique: 2 ** 53 }, '[1].unique: is a number that JSON cannot keep'],
    [{ unique: 'a\ud800' }, '[1].unique: has half of a surrogate pair'],
    [{ payload: '\udc80' }, '[1].payload: has half of a surrogate pair'],
    [{ key: null }, '[1].key: must be a string'],
    [{ payload: { a: 1 } }, '[1].payload: must be a string'],
    [{ payload_base64: '!' }, '[1].payload_base64: must be base 64'],
    [{ payload: 'x'.repeat(600_000) }, 'the limit of a list of jobs'],
    ['text', '[1]: must be an object'],
    [{ group: 'missing' }, 'missing'],
    [{}, 'Idempotency-Key: would join'],
  ])('submits none of many jobs if one is refused: %#', async (job, message) => {
    const headers = message.startsWith('Idempotency') ? { 'idempotency-key': 'k' } : {};
    expect((await many('none', [{}, job], headers)).json.message).toContain(message);
    expect((await http.call('GET jobs?function=none')).json.jobs).toEqual([]);
  });

  it('leases in the order of its functions, past jobs that a limit holds back', async () => {
    const take = async (query = '') =>
      (
        await http.call(
          `POST lease?function=o.new&function=o.1&function=o.2&function=o.3&ordered=true${query}`,
        )
      ).body;
    await client.queues.limit('o.1', { perKey: { running: 1 } });
    await http.submit('o.3?priority=high', 'third');
    await http.submit('o.2', 'second');
    for (const payload of ['first', 'held']) await http.submit('o.1?key=k&priority=low', payload);
    expect([await take(), await take('&once=o'), await take('&once=o'), await take(), await take()]).toEqual([
      'first',
      'second',
      'second',
      'third',
      '',
    ]);
    await client.queues.pause('o.1');
    expect(await take('&once=o')).toBe('second');
    const waiting = take('&wait=1m');
    await hasCredits('o.3', 1);
    await http.submit('o.3', 'late');
    expect(await waiting).toBe('late');
  });

  it('learns the limits of an attempt, and `jobs explain` shows the end of its lease', async () => {
    await http.call('POST defaults/bounds?run-timeout=1h');
    await http.submit('bounds?attempts=7');
    const { id, headers } = await http.lease('bounds');
    expect(headers).toMatchObject({ 'gearmesh-max-attempts': '7', 'gearmesh-run-timeout-ms': '3600000' });
    const { leaseEndsAt } = await client.get(id);
    expect(leaseEndsAt!.getTime()).toBeCloseTo(Date.parse(String(headers['gearmesh-ends'])), -4);
    expect(await cli('jobs', 'explain', id)).toMatch(/leased through n1.*its lease now ends at \d/);
  });

  it.each([
    ['code=E%FC%00x&message=M%FCller+100%+%C3%A4%C3', 'stack', 'E\ufffd x', /^M\ufffdller 100% ä\ufffd$/],
    ['message-bytes=200006', `SQL${'ä'.repeat(100_000)}endstack`, 'ERROR', /^SQLä+ \[\d+ bytes cut\] ä+end$/],
  ])('reports an exception with %s', async (query, body, code, message) => {
    await http.submit('quoted?attempts=1');
    const { id, to } = await http.lease('quoted');
    await http.call(`${to('fail')}&${query}`, body);
    const { error } = await client.get(id, { view: 'full' });
    expect(error).toMatchObject({ code, message: expect.stringMatching(message), stack: 'stack' });
  });
});

describe('access', () => {
  const READS = [
    'GET ID',
    'GET result',
    'GET payload',
    'GET jobs',
    'GET ends',
    'GET failures',
    'GET defaults',
    'GET demand',
    'GET queues',
    'GET groups',
    'GET groups/GROUP',
  ];
  const CANCELS = ['cancel', 'bulk/cancel', 'update', 'groups/GROUP/cancel'];
  const REPAIRS = ['retry', 'acknowledge', 'delete'].flatMap((action) => [action, `bulk/${action}`]);
  const OUTCOMES = ['done', 'fail', 'release', 'snooze'];
  const SERVED = {
    viewer: READS,
    submitter: [
      ...READS,
      ...CANCELS,
      'run',
      'submit',
      'bulk/submit',
      'payload',
      'signal',
      'signal',
      'send',
      'send',
      'send-or-start',
      'groups',
      'groups/GROUP/close',
    ],
    worker: [
      ...OUTCOMES,
      'outcomes',
      'GET payload',
      'lease',
      'extend',
      'progress',
      'log',
      'checkpoint',
      'GET checkpoint',
      'steps',
      'GET steps',
      'restart',
      'GET inputs',
      'GET input',
    ],
    operator: [...READS, ...CANCELS, ...REPAIRS, 'defaults', 'groups/GROUP/delete'],
  };
  let functions = 0;

  /** Returns the calls that succeed and list something, each on a new function with this prefix and a job in a suitable state. */
  async function served(caller: PlainHttp, prefix: string): Promise<string[]> {
    const names = ROUTES.map(async ({ method, path, options }) => {
      const action = path.replace(/^\/v1\/(jobs\/(ID\/)?)?|\/FUNCTION$/g, '');
      const name = method === 'GET' ? `GET ${action}` : action;
      const fn = `${prefix}.${functions++}`;
      const isOfGroup = action.startsWith('groups');
      if (isOfGroup) await client.groups.create({ id: fn, name: fn });
      const input = action === 'input' ? await http.submit(fn) : '';
      if (input !== '') await http.call((await http.lease(fn)).to('done'));
      await http.submit(isOfGroup ? `${fn}?group=${fn}` : input ? `${fn}?after=${input}` : `${fn}?unique=u`);
      const { id, to, headers } = await http.lease(`${fn}&steps=true`);
      if (action === 'groups/GROUP/delete') await client.groups.close(fn);
      if (action === 'result' || action === 'groups/GROUP/delete') await http.call(to('done'));
      if (action === 'failures' || REPAIRS.includes(name)) await http.call(`${to('fail')}&retry=false`);
      if (options.includes('if-revision')) await http.call(to('release'));
      const ofFunction = options.includes('function') ? `function=${fn}` : '';
      const query =
        {
          run: 'wait=0',
          signal: options.includes('unique') ? 'name=s&unique=u' : 'name=s',
          send: options.includes('unique') ? 'name=s&unique=u' : 'name=s',
          'send-or-start': 'name=s&unique=u',
          update: 'delay=0',
          defaults: 'attempts=2',
          groups: `parent=${fn}`,
          'GET groups': `name=${fn}`,
        }[name] ?? ofFunction;
      const call = options.includes('lease')
        ? to(action).replace('POST', method) +
          ({ steps: '&name=s', restart: '&round=0' }[name] ?? (input && `&job=${input}`))
        : `${method} ${path
            .slice('/v1/'.length)
            .replace('ID', id)
            .replace(/FUNCTION|GROUP/, fn)}?${query}`;
      const outcomes = JSON.stringify([{ id, lease: headers['gearmesh-lease'], kind: 'done' }]);
      const { status, body } = await caller.call(
        call,
        { payload: 'new', 'bulk/submit': '[{}]', outcomes }[name],
      );
      if (name === 'run') return status === 409 ? [name] : [];
      return status < 300 && !/^\{"(jobs|groups)":\[\]/.test(body) ? [name] : [];
    });
    return (await Promise.all(names)).flat().sort();
  }

  it.each(['viewer', 'submitter', 'worker', 'operator'] as const)(
    'the role %s has its calls, for its functions only',
    async (role) => {
      const caller = as(await secure.token(role, [{ role, namespace: 'default', function: 'own.*' }]));
      expect(await served(caller, 'own')).toEqual(SERVED[role].toSorted());
      expect(await served(caller, 'foreign')).toEqual([]);
    },
  );

  it('a bulk change without a function leaves the jobs of foreign functions alone', async () => {
    const caller = as(
      await secure.token('mine', [{ role: 'operator', namespace: 'default', function: 'mine' }]),
    );
    await http.submit('mine?key=shared');
    const foreign = await http.submit('theirs?key=shared');
    expect((await caller.call('GET jobs?key=shared')).json.jobs).toMatchObject([{ function: 'mine' }]);
    expect((await caller.call('POST bulk/cancel?key=shared')).json.changed).toBe(1);
    expect((await client.get(foreign)).state).toBe('queued');
  });

  it('needs a credential, TLS, and no foreign origin', async () => {
    expect(await served(as(), 'own')).toEqual([]);
    expect((await as('wrong').call('POST submit/f')).headers['www-authenticate']).toContain('invalid_token');
    expect(
      (await new PlainHttp(`http://${node.http}`, { token: secure.adminToken }).call('POST submit/f')).status,
    ).toBe(426);
    expect((await http.call('POST submit/f', '', { origin: 'https://other.example' })).status).toBe(403);
  });

  it('a revocation ends waiting calls', async () => {
    const caller = as(
      await secure.token(
        'both',
        (['submitter', 'worker'] as const).map((role) => ({ role, namespace: '*', function: '*' })),
      ),
    );
    const calls = Promise.all([
      caller.call('POST run/revoked?wait=5m'),
      caller.call('POST lease?function=idle&wait=5m'),
    ]);
    await hasJob('revoked');
    await hasCredits('idle', 1);
    await client.access.revokeToken('both');
    expect(await calls).toMatchObject([
      { status: 401, json: { outcome: 'UNKNOWN', id: expect.any(String) } },
      { status: 401 },
    ]);
  });
});

it('a stopping node answers its waiting calls, and does not invite a second submission', async () => {
  const calls = Promise.all([
    http.call('POST run/stopped?wait=5m'),
    http.call('POST lease?function=none&wait=5m'),
  ]);
  await hasJob('stopped');
  await hasCredits('none', 1);
  expect(await node.end('SIGTERM')).toBe(0);
  expect(await calls).toMatchObject([{ status: 409, json: { id: expect.any(String) } }, { status: 204 }]);
  expect(node.log()).not.toMatch(/http\.request_failed|Warning/);
});
