import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect, Socket } from 'node:net';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { ClusterView, NodeApi } from '../../../../../src/cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../../src/cluster/state/errors.js';
import {
  createHttpServer,
  type HttpLimits,
  type HttpServer,
} from '../../../../../src/server/api/http/index.js';
import type { Clock } from '../../../../../src/shared/base/time/clock.js';
import { systemClock } from '../../../../../src/shared/base/time/system-clock.js';
import { plainPort } from '../../../../../src/shared/tls/plain-port.js';
import { testGate } from '../../../../support/access.js';
import { logTo } from '../../../../support/log.js';
import { ManualClock } from '../grpc/manual-clock.js';

interface Fake {
  phase: NodeApi['phase'];
  leader: string;
  diskSpace: NodeApi['diskSpace'];
  error: Error | null;
  nowMs: number;
  renderings: number;
  metrics: () => Promise<string>;
}

const closers: (() => Promise<void> | void)[] = [];
afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

async function start(limits: Partial<HttpLimits> = {}, manualClock?: ManualClock) {
  const fake: Fake = {
    phase: 'ready',
    leader: 'n2',
    diskSpace: 'here',
    error: null,
    nowMs: 0,
    renderings: 0,
    metrics: async () => '# HELP x y\n# TYPE x gauge\nx 1\n',
  };
  const clock: Clock = manualClock ?? { ...systemClock, monotonicMs: () => fake.nowMs };
  const view = (): ClusterView => ({
    id: 'c',
    name: 'test',
    leader: fake.leader,
    term: 1,
    members: [],
    nodes: [],
    joining: [],
    hashDisagreement: null,
    lastBackupWall: 0,
    featureLevel: { level: 1, next: 1, inMs: null, waitsFor: [] },
  });
  const api: Pick<NodeApi, 'featureLevel' | 'name' | 'phase' | 'diskSpace' | 'sickness' | 'cluster'> = {
    sickness: '',
    name: 'n1',
    featureLevel: () => 0,
    get phase() {
      return fake.phase;
    },
    get diskSpace() {
      return fake.diskSpace;
    },
    cluster: async () => {
      if (fake.error !== null) throw fake.error;
      return view();
    },
  };
  const lines: string[] = [];
  const server = createHttpServer({
    api: api as NodeApi,
    gate: testGate(api as NodeApi),
    terminator: plainPort(),
    metrics: {
      contentType: 'text/plain; version=0.0.4; charset=utf-8',
      text: () => {
        fake.renderings++;
        return fake.metrics();
      },
    },
    clock,
    listen: { host: '127.0.0.1', port: 0 },
    log: logTo(({ event, fields }) => lines.push(`${event} ${JSON.stringify(fields)}`)),
    limits,
  });
  await server.listen();
  closers.push(() => server.close());
  return { server, fake, lines };
}

const get = (server: HttpServer, path: string, init: RequestInit = {}) =>
  fetch(`http://127.0.0.1:${server.port}${path}`, { headers: { connection: 'close' }, ...init });

const ask = async (server: HttpServer, path: string) => {
  const response = await get(server, path);
  return [response.status, await response.text()] as const;
};

/** Opens a connection. `end` resolves with all received bytes when the connection is closed. */
async function connectTo(server: HttpServer): Promise<{ socket: Socket; end: Promise<string> }> {
  const socket = connect(server.port, '127.0.0.1');
  socket.on('error', () => {});
  closers.push(() => {
    socket.destroy();
  });
  await new Promise((resolve) => socket.once('connect', resolve));
  let answer = '';
  const end = new Promise<string>((resolve) => socket.once('close', () => resolve(answer)));
  socket.on('data', (chunk) => {
    answer += chunk.toString('latin1');
  });
  return { socket, end };
}

describe('probes', () => {
  const expected: Record<NodeApi['phase'], { live: number; started: number; ready: number; reason: string }> =
    {
      starting: { live: 200, started: 503, ready: 503, reason: 'it is reading its disk' },
      forming: { live: 200, started: 200, ready: 503, reason: 'to form the cluster' },
      'catching-up': { live: 200, started: 200, ready: 503, reason: 'catching up' },
      ready: { live: 200, started: 200, ready: 200, reason: 'leader: n2' },
      draining: { live: 200, started: 200, ready: 503, reason: 'accepts no new work' },
      stopped: { live: 503, started: 503, ready: 503, reason: 'has stopped' },
    };
  for (const [phase, want] of Object.entries(expected)) {
    it(`report the phase ${phase}`, async () => {
      const { server, fake } = await start();
      fake.phase = phase as NodeApi['phase'];
      expect((await ask(server, '/livez'))[0]).toBe(want.live);
      expect((await ask(server, '/startupz'))[0]).toBe(want.started);
      const [status, body] = await ask(server, '/readyz');
      expect(status).toBe(want.ready);
      expect(body).toContain(want.reason);
      expect(body).toContain(`phase: ${phase}`);
    });
  }

  it('stay ready during a short election, not during a long one, and recover with a leader', async () => {
    const { server, fake, lines } = await start();
    expect((await ask(server, '/readyz'))[0]).toBe(200);
    fake.leader = '';
    expect(await ask(server, '/readyz')).toEqual([200, expect.stringContaining('leader: none')]);
    fake.nowMs += 9_999;
    expect((await ask(server, '/readyz'))[0]).toBe(200);
    fake.nowMs += 1;
    expect(await ask(server, '/readyz')).toEqual([503, expect.stringContaining('no leader for 10 s')]);
    expect((await ask(server, '/livez'))[0]).toBe(200);
    fake.leader = 'n3';
    expect((await ask(server, '/readyz'))[0]).toBe(200);
    expect(lines.filter((text) => text.startsWith('node.'))).toHaveLength(3);
  });

  it('notice the loss of the leader between requests', async () => {
    const clock = new ManualClock();
    const { server, fake } = await start({}, clock);
    fake.leader = '';
    await clock.walk(11_000, 1_000);
    expect(await ask(server, '/readyz')).toEqual([503, expect.stringContaining('no leader for 10 s')]);
  });

  it('notice a leader that existed only between requests', async () => {
    const clock = new ManualClock();
    const { server, fake } = await start({}, clock);
    fake.leader = '';
    await ask(server, '/readyz');
    fake.leader = 'n3';
    await clock.walk(20_000, 1_000);
    fake.leader = '';
    expect((await ask(server, '/readyz'))[0]).toBe(200);
  });

  it('direct traffic away from a full disk while other nodes have space', async () => {
    const { server, fake } = await start();
    fake.diskSpace = 'elsewhere';
    expect(await ask(server, '/readyz')).toEqual([503, expect.stringContaining('the disk is nearly full')]);
    expect((await ask(server, '/livez'))[0]).toBe(200);
    fake.diskSpace = 'nowhere';
    expect(await ask(server, '/readyz')).toEqual([200, expect.stringContaining('refuses new jobs')]);
  });

  it('return an error of the node as the reason', async () => {
    const { server, fake } = await start();
    fake.error = new GearmeshError('NO_LEADER');
    expect(await ask(server, '/readyz')).toEqual([503, expect.stringContaining('has no leader')]);
  });

  it('return JSON on request', async () => {
    const { server, fake } = await start();
    const body = { ok: true, reason: 'the node accepts work', node: 'n1', phase: 'ready', leader: 'n2' };
    const byQuery = await get(server, '/readyz?format=json');
    expect(byQuery.headers.get('content-type')).toBe('application/json');
    expect(await byQuery.json()).toEqual(body);
    const byAccept = await get(server, '/readyz', { headers: { accept: 'application/json, */*' } });
    expect(await byAccept.json()).toEqual(body);
    const asText = await get(server, '/readyz', { headers: { accept: 'text/plain, application/json' } });
    expect(await asText.text()).toMatch(/^ok: /);
    fake.phase = 'draining';
    const failing = await get(server, '/readyz?format=json');
    expect(failing.status).toBe(503);
    expect(await failing.json()).toMatchObject({ ok: false, phase: 'draining' });
  });
});

describe('the HTTP server', () => {
  it('returns metrics in their content type and renders them once for many scrapes', async () => {
    const { server, fake } = await start({ metricsCacheMs: 100 });
    const response = await get(server, '/metrics');
    expect(response.headers.get('content-type')).toBe('text/plain; version=0.0.4; charset=utf-8');
    expect(await response.text()).toContain('\nx 1\n');
    await Promise.all(Array.from({ length: 20 }, () => ask(server, '/metrics')));
    expect(fake.renderings).toBe(1);
    fake.nowMs += 100;
    await ask(server, '/metrics');
    expect(fake.renderings).toBe(2);
  });

  it('renders slow metrics once for all requests that arrive meanwhile', async () => {
    const { server, fake } = await start({ metricsCacheMs: 100 });
    let render = (_: string): void => {};
    const begun = new Promise<void>((resolve) => {
      fake.metrics = () => {
        resolve();
        return new Promise((done) => {
          render = done;
        });
      };
    });
    const first = ask(server, '/metrics');
    await begun;
    fake.nowMs += 1_000;
    const second = ask(server, '/metrics');
    await ask(server, '/livez');
    render('x 1\n');
    expect([(await first)[0], (await second)[0], fake.renderings]).toEqual([200, 200, 1]);
  });

  it('returns 500 and logs an error if the metrics fail', async () => {
    const { server, fake, lines } = await start();
    fake.metrics = () => Promise.reject(new Error('broken'));
    expect((await ask(server, '/metrics'))[0]).toBe(500);
    expect(lines).toHaveLength(1);
    expect((await ask(server, '/livez'))[0]).toBe(200);
  });

  it('returns 404 with the available paths', async () => {
    const { server } = await start();
    const [status, body] = await ask(server, '/');
    expect(status).toBe(404);
    for (const path of ['/metrics', '/livez', '/readyz', '/startupz']) expect(body).toContain(path);
  });

  it('returns 405 with the allowed methods', async () => {
    const { server } = await start();
    const response = await get(server, '/readyz', { method: 'POST', body: 'x'.repeat(100_000) });
    expect(response.status).toBe(405);
    expect(response.headers.get('allow')).toBe('GET, HEAD');
    expect(await response.text()).toContain('/readyz supports only GET, HEAD');
  });

  it('keeps an idle connection for longer than proxies do, and not just for the idle timeout', async () => {
    const { server } = await start();
    const setTimeout = vi.spyOn(Socket.prototype, 'setTimeout');
    onTestFinished(() => setTimeout.mockRestore());
    const { socket, end } = await connectTo(server);
    socket.write('GET /v1/none HTTP/1.1\r\nHost: localhost\r\n\r\n');
    await once(socket, 'data');
    const accepted = (setTimeout.mock.contexts as Socket[]).find(
      (one) => one.remotePort === socket.localPort,
    )!;
    await expect.poll(() => accepted.timeout).toBeGreaterThanOrEqual(120_000);
    socket.write('GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n');
    expect(await end).toMatch(/Keep-Alive: timeout=120\r\n.*200 OK/s);
  });

  it.each([
    ['http://localhost/livez?format=json', 'Host: other', /^HTTP\/1.1 200.*"ok":true/s],
    ['HTTP://localhost:1/v1/none', 'Host: other', /^HTTP\/1.1 404.*no call has this path/s],
    ['http://other/v1/none', 'Host: localhost', /^HTTP\/1.1 403.*the name other/s],
    ['/v1/none', 'Host: localhost\r\nhost: other', /^HTTP\/1.1 400.*Host occurs more than once/s],
  ])(
    'takes the host from a target in absolute form, or from one header: %s',
    async (target, host, answer) => {
      const { socket, end } = await connectTo((await start()).server);
      socket.write(`GET ${target} HTTP/1.1\r\n${host}\r\nConnection: close\r\n\r\n`);
      expect(await end).toMatch(answer);
    },
  );

  it('answers HEAD without a body', async () => {
    const { server } = await start();
    const response = await get(server, '/livez', { method: 'HEAD' });
    expect(response.status).toBe(200);
    expect(Number(response.headers.get('content-length'))).toBeGreaterThan(0);
    expect(await response.text()).toBe('');
  });
});

describe('slow and hostile clients', () => {
  it('that send invalid data, long headers or a body get an answer and are disconnected', async () => {
    const { server } = await start();
    for (const bytes of [
      randomBytes(2_000),
      `GET /livez HTTP/1.1\r\nHost: x\r\nX: ${'x'.repeat(40_000)}\r\n\r\n`,
      'GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999999999999999\r\n\r\n',
    ]) {
      const { socket, end } = await connectTo(server);
      socket.write(bytes);
      expect(await end).toMatch(/^HTTP\/1.1 4\d\d/);
    }
    const { socket, end } = await connectTo(server);
    socket.write('GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000\r\n\r\nx');
    expect(await end).toMatch(/^HTTP\/1.1 200/);
    expect((await ask(server, '/livez'))[0]).toBe(200);
  });

  it('get 408 for an incomplete request', async () => {
    const { server } = await start({ headersTimeoutMs: 50, checkIntervalMs: 20 });
    const { socket, end } = await connectTo(server);
    socket.write('GET /livez HTTP/1.1\r\nHo');
    expect(await end).toMatch(/^HTTP\/1.1 408/);
  });

  it('are disconnected if they do not read', async () => {
    const { server, fake } = await start({ idleTimeoutMs: 50 });
    fake.metrics = async () => 'x'.repeat(50_000_000);
    const { socket, end } = await connectTo(server);
    socket.pause();
    socket.write('GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n');
    // Lets three idle timeouts pass: each of these connections is closed after its own timeout.
    for (let i = 0; i < 3; i++) await (await connectTo(server)).end;
    socket.resume();
    expect((await end).length).toBeLessThan(50_000_000);
  });

  it('must open a new connection after each call of a stopping node, so that a balancer can choose another', async () => {
    const { server, fake } = await start();
    const call = 'GET /v1/unknown HTTP/1.1\r\nHost: localhost\r\n\r\n';
    const { socket, end } = await connectTo(server);
    socket.write(call);
    await once(socket, 'data');
    fake.phase = 'draining';
    socket.write(call);
    expect((await end).match(/^Connection: .*/gm)).toEqual(['Connection: keep-alive', 'Connection: close']);
  });

  it('cannot open more connections than the limit', async () => {
    const { server } = await start({ connectionsMax: 3 });
    const held = [await connectTo(server), await connectTo(server), await connectTo(server)];
    const fourth = await connectTo(server);
    expect(await fourth.end).toBe('');
    held[0]!.socket.destroy();
    await held[0]!.end;
    expect((await ask(server, '/livez'))[0]).toBe(200);
  });

  it('are disconnected by `close` after a timeout if their request is incomplete', async () => {
    const { server } = await start({ closeMs: 30 });
    const hanging = await connectTo(server);
    hanging.socket.write('GET /livez HT');
    await server.close();
    await hanging.end;
    closers.length = 0;
  });
});
