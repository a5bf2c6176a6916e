/** Goal: a node reads the keys of the issuer through the proxy that its environment names. */
import dns from 'node:dns';
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { pipeline } from 'node:stream';
import fc from 'fast-check';
import { expect, it, onTestFinished, vi } from 'vitest';
import { proxyFor } from '../../../../../src/server/access/credentials/egress-proxy.js';
import { openOidc } from '../../../../../src/server/access/credentials/oidc.js';
import { MockIssuer } from '../../../../support/issuer.js';
import { Surroundings, until } from './fixture.js';

const ALICE = { principal: 'oidc:alice' };

/** Starts an issuer named `issuer.test` with a certificate of an intermediate CA, and a proxy that leads only to this issuer. */
async function setUp({ certifiedHost = 'issuer.test', isReachable = false, hasTls = false } = {}) {
  const around = new Surroundings();
  const { clock, log, files } = around;
  const ca = await files.ca('intermediate', {}, await files.ca());
  const issuer = await MockIssuer.start({
    wallMs: clock.wallMs,
    tls: await ca.node('issuer', { hosts: [certifiedHost] }),
  });
  const { port } = new URL(issuer.url);
  issuer.url = `https://issuer.test:${port}`;
  const proxy = { status: 200, requests: [] as string[], address: '' };
  const server: Server = hasTls ? createTlsServer(await ca.node('proxy')) : createServer();
  server.on('connect', ({ url, headers }, socket) => {
    proxy.requests.push(`${url} ${headers['proxy-authorization']}`);
    socket.on('error', () => {});
    if (proxy.status === 0) return void socket.resume();
    socket.write(`HTTP/1.1 ${proxy.status} Status\r\n\r\n`);
    pipeline(socket, connect(Number(port), '127.0.0.1'), socket, () => {});
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  proxy.address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const lookup = vi.spyOn(dns, 'lookup').mockImplementation(((
    _host: string,
    _options: object,
    done: (...args: unknown[]) => void,
  ) => {
    if (isReachable) queueMicrotask(() => done(null, [{ address: '127.0.0.1', family: 4 }]));
    else queueMicrotask(() => done(new Error('no route')));
  }) as never);
  onTestFinished(async () => {
    lookup.mockRestore();
    server.close();
    await issuer.close();
  });
  const verify = async (HTTPS_PROXY: string) => {
    const settings = {
      issuer: issuer.url,
      audience: issuer.audience,
      jwks: '',
      groupsClaim: '',
      tokenFile: '',
    };
    const verifier = await openOidc({
      ...settings,
      caFile: ca.certFile,
      environment: { HTTPS_PROXY },
      clock,
      log,
    });
    onTestFinished(() => verifier.close());
    return verifier.verify(issuer.token());
  };
  return { around, issuer, proxy, port, verify };
}

it('discovery document and keys come through the proxy, which gets its password', async () => {
  const { proxy, port, verify } = await setUp();
  expect(await verify(`http://user:p%40ss@${proxy.address}`)).toMatchObject(ALICE);
  expect(proxy.requests).toEqual(Array(2).fill(`issuer.test:${port} Basic ${btoa('user:p@ss')}`));
  expect(await verify(proxy.address)).toMatchObject(ALICE);
  expect(proxy.requests.at(-1)).toBe(`issuer.test:${port} undefined`);
  expect(await verify(`user:100%@${proxy.address}`)).toMatchObject(ALICE);
  expect(proxy.requests.at(-1)).toBe(`issuer.test:${port} Basic ${btoa('user:100%')}`);
});

it('the tunnel works in a process without stack traces', async () => {
  const { proxy, verify } = await setUp();
  const { stackTraceLimit } = Error;
  onTestFinished(() => void Object.assign(Error, { stackTraceLimit }));
  Error.stackTraceLimit = 0;
  expect(await verify(proxy.address)).toMatchObject(ALICE);
});

it.each([
  ['the proxy answered CONNECT with status 407', 'http', 407, {}],
  ['the proxy answered CONNECT with status 302', 'http', 302, {}],
  ["does not match certificate's altnames", 'http', 200, { certifiedHost: '127.0.0.1' }],
  ['set NODE_EXTRA_CA_CERTS', 'https', 200, { hasTls: true }],
  ['expected an http or https URL', 'socks5', 200, {}],
])('a failure is logged without the password: %s', async (text, scheme, status, options) => {
  const { around, issuer, proxy, verify } = await setUp(options);
  proxy.status = status;
  await expect(verify(`${scheme}://user:secret@${proxy.address}`)).rejects.toMatchObject({
    code: 'NO_LEADER',
  });
  expect(around.warnings).toEqual([expect.stringMatching(`https_proxy: .*${text}.*without it: no route`)]);
  expect(around.warnings[0]).not.toContain('secret');
  expect(issuer.requests).toEqual([]);
});

it('an issuer that the proxy does not reach in time is reached directly', async () => {
  const { around, proxy, verify } = await setUp({ isReachable: true });
  proxy.status = 0;
  const verified = verify(proxy.address);
  await until(() => proxy.requests.length === 1);
  proxy.status = 403;
  around.clock.advance(5_000);
  expect(await verified).toMatchObject(ALICE);
});

it.each([
  ['localhost', '', false],
  ['id.example.com', '', true],
  ['id.example.com', '*', false],
  ['id.example.com', 'other, EXAMPLE.com', false],
  ['id.example.com', '.example.com', false],
  ['id.example.com', '*.example.com', false],
  ['id.example.com', 'ample.com,', true],
  ['id.example.com', 'id.example.com:443', false],
  ['id.example.com:8443', 'id.example.com:443', true],
  ['10.1.2.3', '10.0.0.0/8', false],
  ['10.1.2.3', '10.1.2.3', false],
  ['10.1.2.3', '2.3 10.0.0.0/16 10.0.0.0/99 10.0.0.0/', true],
  ['[fd00::1]', 'fd00::/8', false],
  ['[fd00::1]', '[fd00:0::1]:443', false],
])('the host %s with NO_PROXY="%s" uses the proxy: %s', (host, NO_PROXY, usesProxy) => {
  expect(proxyFor(new URL(`https://${host}`), { https_proxy: 'proxy', NO_PROXY })).toBe(
    usesProxy ? 'proxy' : '',
  );
});

it('no other entry of no_proxy hides the entry of a host', () => {
  const part = fc.constantFrom(
    '10.1.2.3',
    'fd00::1',
    'example',
    '.',
    ':',
    '/',
    '[',
    ']',
    '*',
    '%',
    '8',
    '200',
    ',',
  );
  const host = fc.constantFrom('id.example', '10.1.2.3', '[fd00::1]');
  fc.assert(
    fc.property(fc.array(part), host, (parts, name) => {
      const environment = { https_proxy: 'proxy', no_proxy: `${parts.join('')},${name}` };
      expect(proxyFor(new URL(`https://${name}`), environment)).toBe('');
    }),
    { seed: 1, numRuns: 1_000 },
  );
});

it('any status 2xx opens the tunnel', async () => {
  const { proxy, verify } = await setUp();
  proxy.status = 204;
  expect(await verify(proxy.address)).toMatchObject(ALICE);
});
