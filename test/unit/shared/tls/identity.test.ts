import { createHash, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import type { ConnectionOptions } from 'node:tls';
import { describe, expect, test } from 'vitest';
import type { Remote } from '../../../../src/shared/base/wire/remote.js';
import type { CertificateSpec } from '../../../../src/tools/cli/certs/issue.js';
import { EXPIRED, type TestCa } from '../../../support/certificates.js';
import {
  ca,
  closed,
  echoes,
  eventually,
  folder,
  foreignCa,
  HOST,
  n1,
  open,
  owned,
  secure,
} from './fixture.js';

async function remoteWith(options: ConnectionOptions, clientCa = ca.cert): Promise<Remote> {
  const { listen, terminator } = await open({ clientCa });
  const { port, sockets } = await listen('grpc');
  await echoes(secure(port, options));
  return terminator.grpc.remoteOf(sockets[0]!);
}

const UNACCEPTABLE = [
  ['a foreign CA', await foreignCa.node('x'), /no CA in tls-\w+-ca issued/],
  ['a foreign CA with the same name', await (await folder.ca()).node('x'), /no CA in/],
  ['an expired certificate', await ca.node('x', EXPIRED), /has expired/],
  ['an expired certificate of a foreign CA', await foreignCa.node('x', EXPIRED), /has expired|no CA in/],
  [
    'a future certificate',
    await ca.node('x', { notBefore: new Date(Date.now() + 86_400_000) }),
    /not valid yet/,
  ],
  ['a missing usage', await ca.node('x', { usages: ['server'] }), /lacks a usage.*"client auth"/],
] as const;

describe.each(['TLSv1.2', 'TLSv1.3'] as const)('%s', (maxVersion) => {
  test.each(UNACCEPTABLE)(
    'rule: certificate errors - %s gives a client no identity',
    async (_what, pair, words) => {
      expect(await remoteWith({ ...pair, maxVersion })).toMatchObject({
        certificate: null,
        certificateProblem: expect.stringMatching(words),
      });
    },
  );

  test.each([...UNACCEPTABLE, ['a missing certificate', {}, /sent no certificate/] as const])(
    'rule: certificate errors - the peer port rejects %s, even with --insecure',
    async (_what, pair, words) => {
      const { listen, logged } = await open({}, { insecure: true });
      const { port, sockets } = await listen('peer');
      secure(port, { ...pair, maxVersion }).write('hello');
      await eventually(() => sockets.length + logged('tls.handshake_failed').length).toBe(1);
      expect(logged('tls.handshake_failed')).toEqual([expect.stringMatching(words)]);
    },
  );

  test('a session cannot be resumed', async () => {
    const { listen, terminator } = await open();
    const { port, sockets } = await listen('grpc');
    const first = secure(port, { ...n1, maxVersion });
    let session: Buffer | undefined;
    await echoes(
      first.on('session', (one: Buffer) => {
        session = one;
      }),
    );
    const second = secure(port, { session: session ?? first.getSession(), maxVersion });
    await echoes(second);
    expect(second.isSessionReused()).toBe(false);
    expect(terminator.grpc.remoteOf(sockets[1]!)).toEqual({
      address: `${HOST}:${second.localPort}`,
      isEncrypted: true,
      certificate: null,
    });
  });
});

test('a renegotiation is rejected', async () => {
  const { listen } = await open();
  const client = secure((await listen('gearman')).port, { maxVersion: 'TLSv1.2' });
  await echoes(client);
  const outcome = await new Promise((resolve) => client.on('error', resolve).renegotiate({}, resolve));
  expect(String(outcome)).toContain('no renegotiation');
});

test.each<[string, Partial<CertificateSpec>]>([
  ['spiffe://a/b', { hosts: ['a.test'], uris: ['spiffe://a/b', 'spiffe://a/c'], emails: ['a@a.test'] }],
  ['a.test', { hosts: [HOST, 'a.test', 'b.test'], emails: ['a@a.test'] }],
  ['a@a.test', { emails: ['a@a.test'] }],
  ['billing', { hosts: [HOST] }],
  ['Jörg, CN=admin', { commonName: 'Jörg, CN=admin' }],
  ['a", URI:admin', { hosts: ['a", URI:admin'] }],
  ['urn:a,b', { hosts: ['a, URI:admin'], uris: ['urn:a,b'] }],
])('a certificate identifies the caller %s', async (name, spec) => {
  const notAfter = new Date('2090-01-01');
  const pair = await ca.client('billing', { ...spec, notAfter });
  const fingerprint = createHash('sha256').update(new X509Certificate(pair.cert).raw).digest('hex');
  expect((await remoteWith(pair)).certificate).toEqual({
    name,
    fingerprint,
    expiresWall: notAfter.getTime(),
  });
});

test.each<Partial<CertificateSpec>>([
  { commonName: 'admin\0x' },
  { commonName: 'a\u202eb' },
  { uris: ['urn:a\nb'] },
  { uris: [`urn:${'a'.repeat(497)}`] },
])('an unprintable or long name gives no identity (%#)', async (spec) => {
  expect(await remoteWith(await ca.client('billing', spec))).toMatchObject({
    certificate: null,
    certificateProblem: expect.stringContaining('no usable name'),
  });
});

test('an intermediate CA can issue certificates, but a client cannot', async () => {
  const nameBy = async (usages: CertificateSpec['usages']): Promise<string | undefined> => {
    const issuer = await folder.ca('issuer', { usages }, ca);
    const { cert, key } = await issuer.client('billing');
    return (await remoteWith({ cert: cert + issuer.cert, key })).certificate?.name;
  };
  expect([await nameBy('ca'), await nameBy(['client'])]).toEqual(['billing', undefined]);
});

describe('an intermediate CA without its root', async () => {
  const [own, sibling] = [await folder.ca('own', {}, ca), await folder.ca('sibling', {}, ca)];
  const chained = async (issuer: TestCa) => {
    const { cert, key } = await issuer.node('n2');
    return { cert: cert + issuer.cert + ca.cert, key };
  };

  test('is trusted at the ports, also after a reload, but neither its sibling nor its root', async () => {
    const { listen, terminator, logged } = await open({
      ...(await chained(own)),
      clientCa: own.cert + foreignCa.cert,
      peerCa: own.cert,
    });
    const [grpc, peer] = [await listen('grpc'), await listen('peer')];
    const isAccepted = async (pair: ConnectionOptions): Promise<boolean[]> => {
      await echoes(secure(grpc.port, pair));
      const isPeer = await echoes(secure(peer.port, pair)).then(
        () => true,
        () => false,
      );
      return [terminator.grpc.remoteOf(grpc.sockets.at(-1)!).certificate !== null, isPeer];
    };
    for (const clientCa of [own.cert + foreignCa.cert, own.cert]) {
      folder.write('clientCa', clientCa);
      await terminator.reload();
      expect(await isAccepted(await own.node('n2'))).toEqual([true, true]);
      expect(await isAccepted(await chained(own))).toEqual([true, true]);
      expect(await isAccepted(await chained(sibling))).toEqual([false, false]);
      expect(await isAccepted(n1)).toEqual([false, false]);
    }
    expect(logged('tls.unsuitable')).toEqual([]);
  });

  test('is trusted by a node that dials, but not its sibling', async () => {
    const { terminator } = await open({ ...(await chained(own)), peerCa: own.cert });
    const dial = async (issuer: TestCa): Promise<void> => {
      const { port } = await (await open(await chained(issuer))).listen('peer');
      await once(owned(terminator.peer.connect(HOST, port)), 'secureConnect');
    };
    await dial(own);
    await expect(dial(sibling)).rejects.toMatchObject({ code: 'SELF_SIGNED_CERT_IN_CHAIN' });
  });

  test('is not trusted after its expiry', async () => {
    const expired = await folder.ca('expired', EXPIRED, ca);
    expect((await remoteWith(await expired.client('x'), expired.cert)).certificateProblem).toContain(
      'expired',
    );
  });
});

test('without tls-client-ca, no certificate identifies a caller', async () => {
  expect((await remoteWith(n1, '')).certificate).toBeNull();
});

describe('between nodes', () => {
  test.each<[string, Partial<CertificateSpec>, RegExp]>([
    ['n2.peers.test', { hosts: ['*.peers.test'] }, /^null$/],
    ['::1', { hosts: ['::1'] }, /^null$/],
    ['a.n2.peers.test', { hosts: ['*.peers.test'] }, /it is valid for \*.peers.test/],
    ['127.0.0.2', {}, /not valid for the host 127.0.0.2/],
    ['n2', { hosts: [] }, /contain no host/],
    ['n2', { hosts: ['x, DNS:n2'] }, /not valid/],
    ['n2', { hosts: ['n2'], usages: ['client'] }, /belongs to a client/],
  ])('the listener checks the host %s against %j', async (host, spec, verdict) => {
    const { cert: peerCert, key: peerKey } = await ca.node('n2', spec);
    const dialer = await open({ peerCert, peerKey });
    const { listen, terminator } = await open();
    const { port, sockets } = await listen('peer');
    await echoes(owned(dialer.terminator.peer.connect('localhost', port)));
    expect(String(terminator.peer.checkHost(sockets[0]!, host))).toMatch(verdict);
  });

  test.each([
    ['not valid for the host localhost', () => ca.node('localhost', { hosts: [] })],
    ['no CA in tls-peer-ca', () => foreignCa.node('n2')],
    ['has expired', () => ca.node('n2', EXPIRED)],
    ['lacks a usage', () => ca.node('n2', { usages: ['client'] })],
  ])('the connecting node rejects a certificate: %s', async (words, create) => {
    const { cert, key } = await create();
    const { port } = await (await open({ cert, key })).listen('peer');
    const { peer } = (await open()).terminator;
    const socket = owned(peer.connect('localhost', port));
    expect(await once(socket, 'secureConnect').catch((error: Error) => peer.explain(error))).toContain(words);
    await closed(socket);
  });
});
