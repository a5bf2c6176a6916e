/** Goal: the limits of the HTTP server also hold behind TLS, and failures of the access checks get the right status. */
import { once } from 'node:events';
import { Agent } from 'node:https';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { GearmeshError } from '../../../../../src/cluster/state/errors.js';
import type { JwtVerifier } from '../../../../../src/server/access/types.js';
import { createHttpServer, type HttpLimits } from '../../../../../src/server/api/http/index.js';
import { SILENT_LOG } from '../../../../../src/shared/base/log.js';
import { systemClock } from '../../../../../src/shared/base/time/system-clock.js';
import { MemoryAccessSource, testGate } from '../../../../support/access.js';
import { openTestTerminator, TestCertificates } from '../../../../support/certificates.js';
import { httpRequest } from '../../../../support/http-request.js';
import { FakeNode } from '../grpc/fake-node.js';

const JWT = `eyJh.${'a'.repeat(16_000)}.c2ln`;
const NEVER_MS = 600_000;
const certificates = new TestCertificates();
const issuer = await certificates.ca();
const own = await issuer.node('n1');
const ca = issuer.cert;

afterAll(() => certificates.remove());

async function start(limits: Partial<HttpLimits> = {}) {
  const api = new FakeNode();
  const source = new MemoryAccessSource();
  source.grant('oidc:monitor', 'viewer');
  const verify = vi.fn<JwtVerifier['verify']>(async () => ({
    principal: 'oidc:monitor',
    groups: [],
    credential: 'jwt',
    expiresWall: 0,
  }));
  const terminator = await openTestTerminator({ cert: own.certFile, key: own.keyFile });
  const server = createHttpServer({
    api,
    gate: testGate(api, { source, isConfigured: true, jwts: { verify } }),
    terminator: terminator.http,
    metrics: { contentType: 'text/plain', text: async () => 'x 1\n' },
    clock: systemClock,
    listen: { host: '127.0.0.1', port: 0 },
    log: SILENT_LOG,
    limits: { headersTimeoutMs: NEVER_MS, idleTimeoutMs: NEVER_MS, ...limits },
  });
  await server.listen();
  onTestFinished(async () => {
    await server.close();
    terminator.close();
  });
  const open = () => connect(server.port, '127.0.0.1', { ca });
  return { server, source, verify, open, address: `127.0.0.1:${server.port}` };
}

describe('the HTTP server with TLS', () => {
  it('accepts a large JWT, but does not examine it in plain text', async () => {
    const { address, verify } = await start();
    expect((await httpRequest(`http://${address}/metrics`, { token: JWT })).status).toBe(426);
    expect((await httpRequest(`http://${address}/readyz`, { token: JWT })).body).toBe('ok\nphase: ready\n');
    expect(verify).not.toHaveBeenCalled();
    expect((await httpRequest(`https://${address}/metrics`, { ca, token: JWT })).body).toBe('x 1\n');
  });

  it('returns 503 while a credential or a grant cannot be checked, and the probes still answer', async () => {
    const { address, verify, source } = await start();
    const get = (path: string) => httpRequest(`https://${address}${path}`, { ca, token: JWT });
    verify.mockRejectedValueOnce(new GearmeshError('LIMIT_REACHED', { retryAfterMs: 2_500 }));
    expect(await get('/metrics')).toMatchObject({ status: 503, headers: { 'retry-after': '3' } });
    source.setHasState(false);
    expect([(await get('/metrics')).status, (await get('/livez')).status]).toEqual([503, 200]);
  });

  it.each(['/metrics', '/livez'])('closes a connection after 8 wrong tokens for %s', async (path) => {
    const { address } = await start();
    const agent = new Agent({ ca, keepAlive: true, maxSockets: 1 });
    const seen: unknown[] = [];
    for (let i = 0; i < 8; i++) {
      seen.push(
        (await httpRequest(`https://${address}${path}`, { agent, token: `wrong${i}` })).headers.connection,
      );
    }
    expect(seen).toEqual([...Array(7).fill('keep-alive'), 'close']);
  });

  it('closes a connection with too many unanswered requests, but does not count answered ones', async () => {
    const { open, verify } = await start({ unansweredMax: 2 });
    const socket = open().on('error', () => {});
    for (let i = 0; i < 4; i++) {
      socket.write('HEAD /livez HTTP/1.1\r\nHost: x\r\n\r\n');
      await once(socket, 'data');
    }
    verify.mockReturnValue(new Promise(() => {}));
    for (let i = 0; i < 10; i++)
      socket.write(`GET /metrics HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer eyJh.a${i}.c2ln\r\n\r\n`);
    await new Promise((resolve) => socket.once('close', resolve));
    expect(verify).toHaveBeenCalledTimes(2);
  });

  it('returns 408 for an incomplete request', async () => {
    const socket = (await start({ headersTimeoutMs: 50, checkIntervalMs: 20 })).open();
    socket.write('GET /livez HTTP/1.1\r\nHo');
    expect(await text(socket)).toMatch(/^HTTP\/1.1 408/);
  });

  it('closes an idle connection', async () => {
    expect(await text((await start({ idleTimeoutMs: 50 })).open())).toBe('');
  });

  it('closes a connection with an incomplete request when it stops', async () => {
    const { server, open } = await start({ closeMs: 30 });
    const socket = open();
    socket.write('GET /livez HTTP/1.1\r\nHost: x\r\n\r\nGET /li');
    await once(socket, 'data');
    await Promise.all([server.close(), once(socket, 'close')]);
  });
});
