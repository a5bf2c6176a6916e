/** Goal: the plain HTTP API of a real node with access control, beyond the examples of docs/using/http.md. */

import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { Agent } from 'node:https';
import { deflateSync, gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Client } from '../../src/client/index.js';
import { ROUTES } from '../../src/edges/http/v1/routes.js';
import { answerOf, PlainHttp } from '../support/plain-http.js';
import { type RealNode, until } from '../support/real-cluster.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { gearmesh } from '../unit/cli/context.js';

const WAIT_MS = 30_000;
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
    expect({ ...json, payload: 'x', result: '' }, err).toEqual(JSON.parse(out));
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
      place: { ahead: 0, exact: true, other_keys: 0 },
    });
    await http.call(`POST jobs/${first}/fail?lease=${lease}&code=E`, 'why');
    const error = { code: 'E', message: 'why' };
    expect(await jsonOf(first)).toMatchObject({ state: 'failed', error, attempts: [{ number: 1, error }] });
  });
});

describe('options', () => {
  it('reach the job', async () => {
    const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
    const query =
      'priority=low&at=2090-01-31T13:00:00+01:00&start-before=2091-01-01T00:00Z&unique=u&key=k&attempts=2&run-timeout=3m&keep=2h&meta.a=b+c=d?';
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
      retry: { maxAttempts: 2 },
      runTimeoutMs: 180_000,
      resultRetentionMs: 7_200_000,
      metadata: { a: 'b c=d?' },
      contentType: 'text/csv',
      traceparent,
    });
  });

  it.each([
    ['submit/bad?prio=high', 'prio: is not an option of this call; its options are id, key, priority'],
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

  it('are refused in the body, like a wrong method or path', async () => {
    expect((await http.call('POST lease?function=f', 'wait=1s')).json.message).toContain(
      'belong in the query',
    );
    expect(await http.call('GET submit/f')).toMatchObject({ status: 405, headers: { allow: 'POST' } });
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
    for (const action of ['done', 'fail', 'release', 'extend', 'progress']) {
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

  it.each([0, 256 * 1024, 256 * 1024 + 1])(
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

  it('pass through less memory than their size, and return to the queue after a broken download', async () => {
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

describe('access', () => {
  const SERVED = {
    viewer: ['ID', 'result', 'payload'],
    submitter: ['run', 'submit', 'ID', 'result', 'payload', 'cancel'],
    worker: ['payload', 'lease', 'done', 'fail', 'release', 'extend', 'progress'],
    operator: ['ID', 'result', 'payload', 'cancel', 'retry'],
  };
  let functions = 0;

  /** Returns the calls that succeed, each on a new function with this prefix and a job in a suitable state. */
  async function served(caller: PlainHttp, prefix: string): Promise<string[]> {
    const names = ROUTES.map(async ({ method, path, options }) => {
      const name = path.replace('/FUNCTION', '').split('/').at(-1)!;
      const fn = `${prefix}.${functions++}`;
      await http.submit(fn);
      const { id, to } = await http.lease(fn);
      if (name === 'result') await http.call(to('done'));
      if (name === 'retry') await http.call(`${to('fail')}&retry=false`);
      const query = { run: '?wait=0', lease: `?function=${fn}` }[name] ?? '';
      const call = options.includes('lease')
        ? to(name)
        : `${method} ${path.slice('/v1/'.length).replace('ID', id).replace('FUNCTION', fn)}${query}`;
      return (await caller.call(call)).status < 300 ? [name] : [];
    });
    return (await Promise.all(names)).flat();
  }

  it.each(['viewer', 'submitter', 'worker', 'operator'] as const)(
    'the role %s has its calls, for its functions only',
    async (role) => {
      const caller = as(await secure.token(role, [{ role, namespace: 'default', function: 'own.*' }]));
      expect(await served(caller, 'own')).toEqual(SERVED[role]);
      expect(await served(caller, 'foreign')).toEqual([]);
    },
  );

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
  expect(await calls).toMatchObject([{ status: 202, json: { id: expect.any(String) } }, { status: 204 }]);
  expect(node.log()).not.toMatch(/http\.request_failed|Warning/);
});
