import { EventEmitter, once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { GateOptions } from '../../../../src/server/access/gate.js';
import { createHttpServer, type HttpLimits, type HttpServer } from '../../../../src/server/api/http/index.js';
import { CLOSE, LIMITS, PROTOCOL } from '../../../../src/server/dashboard-backend/protocol.js';
import { SILENT_LOG } from '../../../../src/shared/base/log.js';
import { plainPort } from '../../../../src/shared/tls/plain-port.js';
import { ADMIN_TOKEN, MemoryAccessSource, testGate } from '../../../support/access.js';
import { httpRequest } from '../../../support/http-request.js';
import { LivePage } from '../../../support/live-page.js';
import { LiveFixture } from './fixture.js';

/** The names in these tests appear only in headers. Every request goes to the returned address. */
async function start(
  limits: Partial<HttpLimits> = {},
  access: Partial<GateOptions> = {},
  isOpen = false,
): Promise<{ f: LiveFixture; server: HttpServer; at: string }> {
  const f = new LiveFixture();
  await f.pass(1);
  const directory = mkdtempSync(join(tmpdir(), 'gearmesh-page-'));
  for (const name of ['index.html', 'app.js']) writeFileSync(join(directory, name), name);
  const gate = testGate(f.node, access);
  const server = createHttpServer({
    api: f.node,
    gate,
    terminator: plainPort(),
    metrics: { contentType: 'text/plain', text: async () => 'x 1\n' },
    clock: f.clock,
    listen: { host: '127.0.0.1', port: 0 },
    log: SILENT_LOG,
    limits,
    isOpen,
    names: {
      hosts: ['jobs.example'],
      own: 'n1.example:7732',
      others: () => ['n2.example:7732', '127.0.0.1:7752'],
    },
    dashboard: { live: f.live, directory },
  });
  await server.listen();
  onTestFinished(async () => {
    await server.close();
    gate.close();
    rmSync(directory, { recursive: true });
  });
  return { f, server, at: `127.0.0.1:${server.port}` };
}

describe('the checks of Origin and Host', () => {
  it.each([
    ['a forwarded port', 'localhost:9000', 'http://localhost:9000', true],
    ['IPv6', '[::1]:7732', 'http://[::1]:7732', true],
    ['a proxy that ends TLS', 'jobs.example', 'https://jobs.example', true],
    ['a proxy that replaces the host', '127.0.0.1:7732', 'https://jobs.example', true],
    ['the page of another node', 'n1.example:7732', 'http://n2.example:7732', true],
    ['another node as localhost', '127.0.0.1:7732', 'http://localhost:7752', true],
    ['a foreign page', 'localhost:7732', 'http://other.example', false],
    ['another local port', 'localhost:7732', 'http://localhost:3000', false],
    ['another port of a listed name', 'localhost:7732', 'https://jobs.example:8443', false],
    ['a longer name', 'jobs.example', 'https://jobs.example.other.example', false],
    ['a sandboxed page', 'localhost:7732', 'null', false],
    ['a foreign name for this address', 'other.example:7732', 'http://other.example:7732', false],
  ])('decide on %s', async (_, host, origin, isAccepted) => {
    const { at } = await start();
    const headers = { host, origin };
    const opened = await LivePage.open(at, { headers }).then(({ welcome }) => welcome?.node, String);
    expect(opened).toContain(isAccepted ? 'n1' : '403');
    const answer = await httpRequest(`http://${at}/v1/unknown`, { method: 'POST', headers });
    expect(answer.status).toBe(isAccepted ? 404 : 403);
    expect(answer.headers).not.toHaveProperty('access-control-allow-origin');
  });

  it('name the setting, and leave metrics and probes alone', async () => {
    const { at } = await start();
    const headers = { host: 'other.example', authorization: 'Bearer wrong' };
    for (const path of ['/', '/v1/unknown']) {
      expect((await httpRequest(`http://${at}${path}`, { headers })).body).toContain(
        'add other.example to the setting dashboard-hosts',
      );
    }
    for (const path of ['/metrics', '/livez'])
      expect((await httpRequest(`http://${at}${path}`, { headers })).status).toBe(200);
  });

  it('protect the grants of anonymous callers, and accept any name with a credential', async () => {
    const source = new MemoryAccessSource();
    source.grant('anonymous', 'viewer');
    const { at } = await start({}, { source, isConfigured: true });
    const headers = { host: 'other.example' };
    expect((await LivePage.open(at, { headers })).refused?.message).toContain('dashboard-hosts');
    expect((await httpRequest(`http://${at}/v1/unknown`, { headers })).status).toBe(403);
    expect((await LivePage.open(at, { headers, token: ADMIN_TOKEN })).welcome?.you.name).toBe('admin');
    expect((await LivePage.open(at)).welcome?.you.name).toBe('anonymous');
  });
});

describe('a caller on another machine', () => {
  // Only Linux has the address 127.0.0.2.
  it.runIf(process.platform === 'linux').each([
    { mode: 'off', isOpen: false, token: undefined, isAccepted: false },
    { mode: 'off', isOpen: true, token: undefined, isAccepted: true },
    { mode: 'count', isOpen: false, token: 'wrong', isAccepted: false },
    { mode: 'count', isOpen: false, token: ADMIN_TOKEN, isAccepted: true },
    { mode: 'enforce', isOpen: false, token: undefined, isAccepted: true },
  ])(
    'in the mode $mode with http-open $isOpen is accepted: $isAccepted',
    async ({ mode, isOpen, token, isAccepted }) => {
      const source = new MemoryAccessSource();
      if (mode === 'enforce') source.grant('anonymous', 'viewer');
      const { at } = await start(
        {},
        { source, insecure: mode !== 'enforce', isConfigured: mode !== 'off' },
        isOpen,
      );
      const from = { localAddress: '127.0.0.2', token };
      const { welcome, refused } = await LivePage.open(at, from);
      expect(welcome?.node ?? refused?.message).toContain(isAccepted ? 'n1' : 'http-open');
      expect((await httpRequest(`http://${at}/v1/unknown`, from)).body).toContain(
        isAccepted ? 'NOT_FOUND' : 'http-open',
      );
      for (const path of ['/', '/metrics'])
        expect((await httpRequest(`http://${at}${path}`, from)).status).toBe(200);
    },
  );
});

it.each(['x-forwarded-for', 'forwarded'])('a request from loopback with %s needs http-open', async (name) => {
  for (const isOpen of [false, true]) {
    const { at } = await start({}, {}, isOpen);
    const { body } = await httpRequest(`http://${at}/v1/unknown`, { headers: { [name]: '192.0.2.7' } });
    expect(body).toContain(isOpen ? 'NOT_FOUND' : 'http-open');
  }
});

describe('the HTTP port', () => {
  it('hides the metrics and the reasons of probes only from a browser that uses an unknown name', async () => {
    const { at } = await start();
    const read = async (headers: Record<string, string>) => {
      const [metrics, probe] = await Promise.all(
        ['/metrics', '/livez'].map((path) => httpRequest(`http://${at}${path}`, { headers })),
      );
      return [metrics!.status, probe!.status, probe!.body.includes('the process is running')];
    };
    expect(await read({ host: 'other.example', 'accept-language': '' })).toEqual([403, 200, false]);
    expect(await read({ host: 'jobs.example', 'accept-language': 'en' })).toEqual([200, 200, true]);
    expect(await read({ host: 'other.example', 'user-agent': 'Prometheus/3.0' })).toEqual([200, 200, true]);
  });

  it('names the other nodes only to a page at an advertised address', async () => {
    const { at } = await start();
    const policy = async (host: string): Promise<unknown> =>
      (await httpRequest(`http://${at}/`, { headers: { host } })).headers['content-security-policy'];
    expect(await policy('n1.example:7732')).toContain(
      "connect-src 'self' ws://n2.example:7732 ws://127.0.0.1:7752;",
    );
    expect(await policy('jobs.example')).toContain("connect-src 'self';");
  });

  it('compresses files, confirms cached ones, and explains missing ones', async () => {
    const { at } = await start();
    const script = await fetch(`http://${at}/app.js`);
    expect([script.headers.get('content-encoding'), await script.text()]).toEqual(['gzip', 'app.js']);
    const headers = { 'if-none-match': `"other", ${script.headers.get('etag')}` };
    expect(await httpRequest(`http://${at}/app.js`, { headers })).toMatchObject({ status: 304, body: '' });
    expect((await httpRequest(`http://${at}/app.css`)).body).toContain('cannot read dashboard/app.css');
  });

  it('answers a request that offers HTTP/2 like any other', async () => {
    const { at } = await start();
    const headers = { connection: 'Upgrade', upgrade: 'h2c' };
    expect(await httpRequest(`http://${at}/metrics`, { headers })).toMatchObject({
      status: 200,
      body: 'x 1\n',
    });
  });

  it('rule: silent connections - a WebSocket and a long poll outlast the idle timeout', async () => {
    const { f, at, server } = await start({ idleTimeoutMs: 500 });
    const node = new EventEmitter();
    f.node.settings = () => f.state.core.settings;
    f.node.leaseJobs = () => new Promise((resolve) => node.emit('lease', resolve));
    const poll = httpRequest(`http://${at}/v1/lease?function=f&wait=1m`, { method: 'POST' });
    const [answer] = await once(node, 'lease');
    const page = await LivePage.open(at);
    await once(connect(server.port, '127.0.0.1').resume(), 'close');
    answer([]);
    expect((await poll).status).toBe(204);
    expect((await page.watch({ view: 'none' })).error?.reason).toBe('INVALID_FIELD');
  });

  it('rule: closed pages - the server closes its WebSockets, without waiting for a timer', async () => {
    const { at, server } = await start();
    const [welcomed, silent] = [await LivePage.open(at), new LivePage(at)];
    await once(silent.socket, 'open');
    await server.close();
    expect([await welcomed.closed, await silent.closed]).toEqual([1012, 1012]);
  });
});

describe('a WebSocket', () => {
  it.each([
    ['{', CLOSE.invalid],
    ['null', CLOSE.invalid],
    ['{"hello":null}', CLOSE.invalid],
    ['{"watch":{"id":1,"view":"status"}}', CLOSE.invalid],
    [`{"hello":{"protocol":${PROTOCOL + 1}}}`, CLOSE.otherProtocol],
    [' '.repeat(LIMITS.messageBytes + 1), 1009],
  ])('is closed after the invalid first message %#', async (message, code) => {
    const page = new LivePage((await start()).at);
    await once(page.socket, 'open');
    page.socket.send(message);
    expect(await page.closed).toBe(code);
  });

  it('is closed without a hello, without answers to pings, and after too many messages', async () => {
    const { f, at, server } = await start();
    const wire = connect(server.port, '127.0.0.1');
    const [deaf, noisy, silent] = [
      await LivePage.open(at, { autoPong: false }),
      await LivePage.open(at, { createConnection: () => wire }),
      new LivePage(at),
    ];
    await once(silent.socket, 'open');
    // The node stops reading at the limit, and refuses only a page whose excess it has already read. The messages share one packet.
    wire.cork();
    for (let i = 0; i < 2 * LIMITS.messagesPerSecond; i++) noisy.send({ unwatch: i });
    wire.uncork();
    await once(noisy.socket, 'message');
    expect(noisy.refused?.reason).toBe('LIMIT_REACHED');
    await f.pass(51);
    expect(await Promise.all([noisy.closed, silent.closed, deaf.closed])).toEqual([1008, 1008, 1006]);
  });

  it('names an invalid field, limits the watches, and stays open', async () => {
    const page = await LivePage.open((await start()).at);
    const problem = async (query: object): Promise<unknown> => (await page.watch(query)).error?.message;
    expect(await problem({ view: 'jobs', rows: 101 })).toBe('rows: expected a whole number from 1 to 100');
    expect(await problem({ view: 'constructor' })).toContain('view: expected one of status,');
    expect(await problem({ view: 'jobs', find: [] })).toContain('find: expected a text');
    expect((await page.ask({ do: 'retry', namespace: 'default', job: 'x' })).error?.message).toContain(
      'job: expected an id',
    );
    for (let i = 0; i < LIMITS.watches; i++) page.send({ watch: { id: 100 + i, view: 'status' } });
    expect(await problem({ view: 'status' })).toBe('a page can watch at most 8 views');
  });
});
