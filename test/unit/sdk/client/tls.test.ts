/** The option `tls`: validation, verification of the node, and errors that name cause and cure. */
import { once } from 'node:events';
import { type AddressInfo, createConnection, createServer, type Socket } from 'node:net';
import { credentials, ServerCredentials } from '@grpc/grpc-js';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { Job, JobState } from '../../../../proto/gen/gearmesh/v1/common.js';
import { JobEventKind } from '../../../../proto/gen/gearmesh/v1/job.js';
import { Credentials } from '../../../../src/sdk/client/connection/credentials.js';
import { Link } from '../../../../src/sdk/client/connection/link.js';
import { Client, type ClientOptions, type TlsOptions } from '../../../../src/sdk/client/index.js';
import { Worker } from '../../../../src/sdk/worker/index.js';
import {
  EXPIRED,
  type TestCa,
  type TestCertificate,
  TestCertificates,
} from '../../../support/certificates.js';
import { ScriptedNode, unauthenticated } from './scripted-node.js';

const certificates = new TestCertificates();
const ca = await certificates.ca();
const good = await ca.node('n1');
const foreign = await (await certificates.ca('other')).node('n1');
const named = await ca.node('n1', { hosts: ['n1.invalid', 'ip-address.invalid', 'localhost'] });
const tls = { ca: ca.cert };
afterAll(() => certificates.remove());

async function serve(pair: TestCertificate | null, needsCertificate = false): Promise<ScriptedNode> {
  const pairs = pair && [{ cert_chain: Buffer.from(pair.cert), private_key: Buffer.from(pair.key) }];
  const node = await ScriptedNode.start(
    pairs === null ? undefined : ServerCredentials.createSsl(Buffer.from(ca.cert), pairs, needsCertificate),
  );
  node.unary.set('getJob', () => Job.create({ id: 'j' }));
  onTestFinished(() => node.kill());
  return node;
}

/** Creates a client whose time limit is longer than that of the test. */
function connect(options: ClientOptions): Client {
  const client = new Client({ timeoutMs: 3_600_000, order: 'listed', ...options });
  onTestFinished(() => client.close());
  return client;
}

test.each([
  ['tls.ca: expected the content of a PEM file', { ca: ca.certFile }],
  ['tls.ca: expected the content of a PEM file', { ca: '' }],
  ['tls.ca: not a certificate', { ca: ca.key }],
  ['set both or neither', { cert: good.cert }],
  ['expected a certificate and its unencrypted key', { cert: good.cert, key: foreign.key }],
  ['tls.rejectUnauthorized: unknown option', { rejectUnauthorized: false }],
  ['tls.serverName: expected a host name', { serverName: 'n1:7730' }],
  ['tls: expected true', 'yes'],
])('the constructor throws "%s"', (message, value) => {
  expect(() => new Client({ endpoints: 'localhost:1', tls: value as TlsOptions })).toThrow(message);
});

test.each([
  ['untrusted', /not trusted.*set tls\.ca/, foreign, tls],
  ['untrusted', /not trusted.*set tls\.ca/, good, true],
  ['untrusted', /certificate purpose/, await ca.node('n1', { usages: ['client'] }), tls],
  ['host', /127\.0\.0\.1 is not among its hosts: DNS:n1\.invalid.*tls\.serverName/, named, tls],
  ['host', /n2\.invalid is not among its hosts/, good, { ...tls, serverName: 'n2.invalid' }],
  [
    'host',
    /n1 is not among its hosts/,
    await ca.node('n1', { hosts: ['127.0.0.1'] }),
    { ...tls, serverName: 'n1' },
  ],
  ['expired', /has expired.*renew/, await ca.node('n1', EXPIRED), tls],
  ['not-offered', /does not use TLS.*remove the option tls/, null, tls],
  ['required', /requires TLS.*set the option tls/, good, false],
])(
  'the problem "%s" fails calls and the start of a worker with %s',
  async (problem, message, pair, value) => {
    const node = await serve(pair);
    const options = { endpoints: node.address, tls: value, token: 't' };
    const error = {
      reason: 'CONNECTION_FAILED',
      message: expect.stringMatching(message),
      metadata: { tls: problem },
    };
    await expect(connect(options).get('j')).rejects.toMatchObject(error);
    await expect(connect(options).submit('f')).rejects.toMatchObject(error);
    await expect(new Worker(options).handle('f', () => '').start()).rejects.toMatchObject(error);
    expect(node.headers).toEqual([]);
  },
);

test('a server that demands a client certificate is reported', async () => {
  const client = connect({ endpoints: (await serve(good, true)).address, tls });
  await expect(client.get('j')).rejects.toMatchObject({ metadata: { tls: 'client-certificate' } });
});

test('serverName replaces the host, and PEM may be UTF-16 with CRLF', async () => {
  const saved = Buffer.from(`\uFEFF${ca.cert.replaceAll('\n', ' \r\n')}`, 'utf16le');
  const client = connect({
    endpoints: (await serve(named)).address,
    tls: { ca: saved, serverName: 'n1.invalid' },
  });
  expect((await client.get('j')).id).toBe('j');
});

test('the option credentials works with a token, but not with tls', async () => {
  const node = await serve(good);
  const options = {
    endpoints: node.address.replace('127.0.0.1', 'localhost'),
    credentials: credentials.createSsl(Buffer.from(ca.cert)),
  };
  await connect({ ...options, token: 't' }).get('j');
  expect(node.headers).toEqual(['Bearer t']);
  expect(() => new Client({ ...options, tls })).toThrow('set only one');
});

test('a node with a bad certificate is skipped, even while the good node restarts', async () => {
  const [bad, node] = [await serve(foreign), await serve(good)];
  node.kill();
  let connections = 0;
  const client = connect({
    endpoints: [bad.address, node.address],
    tls: async () => {
      if (++connections === 4) await node.restart();
      return tls;
    },
  });
  expect((await client.get('j')).id).toBe('j');
});

test('a proxy that drops all connections is not taken for a TLS port', async () => {
  const proxy = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  onTestFinished(() => void proxy.close());
  await once(proxy, 'listening');
  const client = connect({ endpoints: `127.0.0.1:${(proxy.address() as AddressInfo).port}`, refusedMs: 1 });
  await expect(client.get('j')).rejects.toThrow(/^cannot connect(?!.*TLS)/);
});

test('a change of the certificate does not interrupt the streams of the old connection', async () => {
  const node = await serve(good);
  let current: TlsOptions = tls;
  const client = connect({ endpoints: node.address, tls: () => current });
  const run = client.watch('j');
  const watch = await node.watches.next();
  current = { ...tls, cert: good.cert, key: good.key };
  node.unary.set('getJob', () => {
    if (node.calls.length === 1) throw unauthenticated();
    return Job.create();
  });
  await client.get('j');
  watch.send({ kind: JobEventKind.ENDED, jobId: 'j', state: JobState.SUCCEEDED });
  await run.result;
  expect(node.watches.size).toBe(0);
});

/** Creates a link to a port that accepts connections and does not answer, like a node with a queue of handshakes. */
async function linkToBusyPort(): Promise<{ link: Link; sockets: Socket[] }> {
  const sockets: Socket[] = [];
  const server = createServer((socket) => sockets.push(socket.on('error', () => {})));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const endpoints = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  const options = { endpoints, channelOptions: {}, connectTimeoutMs: 100 };
  const link = new Link(endpoints[0]!, { ...options, credentials: new Credentials({ tls }, endpoints) });
  onTestFinished(() => {
    link.close();
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  // On a busy machine, an attempt may end before it has sent its first message.
  while (!sockets.at(-1)?.readableLength)
    await expect(link.open()).rejects.toThrow('no answer within 100 ms');
  return { link, sockets };
}

test('a handshake that outlasts connectTimeoutMs keeps its connection for later attempts', async () => {
  const [host, port] = (await serve(good)).address.split(':');
  const { link, sockets } = await linkToBusyPort();
  const queued = sockets.at(-1)!;
  await expect(link.open()).rejects.toThrow('no answer');
  expect(sockets.at(-1) === queued).toBe(true);
  queued.pipe(createConnection(Number(port), host).on('error', () => {})).pipe(queued);
  await expect.poll(() => link.open().then(() => true), { timeout: 30_000 }).toBe(true);
});

test('closing a link closes a connection that waits for its handshake', async () => {
  const { link, sockets } = await linkToBusyPort();
  const queued = sockets.at(-1)!.resume();
  link.close();
  await expect.poll(() => queued.destroyed, { timeout: 30_000 }).toBe(true);
});

test('an intermediate CA in tls.ca is trusted without its root, and its sibling is not', async () => {
  const [own, sibling] = [await certificates.ca('own', {}, ca), await certificates.ca('sibling', {}, ca)];
  const getFrom = async (issuer: TestCa): Promise<unknown> => {
    const pair = await issuer.node('n1');
    const node = await serve({ ...pair, cert: pair.cert + issuer.cert });
    return connect({ endpoints: node.address, tls: { ca: own.cert } }).get('j');
  };
  expect(await getFrom(own)).toMatchObject({ id: 'j' });
  await expect(getFrom(sibling)).rejects.toThrow('not trusted');
});
