import { createPrivateKey, generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { EXPIRED, openTestTerminator } from '../../../support/certificates.js';
import {
  ca,
  clientHello,
  closed,
  echoes,
  eventually,
  folder,
  foreignCa,
  HOST,
  n1,
  open,
  owned,
  plain,
  secure,
} from './fixture.js';

const HOUR_MS = 3_600_000;
const PKCS8 = { type: 'pkcs8', format: 'pem' } as const;
const renewed = await ca.node('renewed');

async function servedName(port: number): Promise<unknown> {
  const client = secure(port, n1);
  await echoes(client);
  return client.getPeerCertificate().subject.CN;
}

test.each([
  [/^tls-cert = ".*cert": expected a certificate in PEM/, { cert: n1.key }],
  [/^tls-key = ".*key": expected a complete private key in PEM format$/, { key: n1.key.slice(0, 99) }],
  [/^tls-key = .*does not match the first certificate of tls-cert/, { key: renewed.key }],
  [
    /^tls-peer-key = .*does not match/,
    { peerCert: n1.cert, peerKey: generateKeyPairSync('ed25519').privateKey.export(PKCS8) },
  ],
  [
    /^tls-key = .*is encrypted/,
    { key: createPrivateKey(n1.key).export({ ...PKCS8, cipher: 'aes-128-cbc', passphrase: 'secret' }) },
  ],
  [/^tls-client-ca = .*certificate 2 in the file is damaged/, { clientCa: ca.cert + ca.cert.slice(0, 99) }],
  [/^tls-peer-ca = .*expected a certificate/, { peerCa: new Uint8Array() }],
])('the start fails with %s', async (message, contents) => {
  await expect(open(contents)).rejects.toThrow(message);
});

test('the start fails for a missing file and for a folder', async () => {
  const key = join(folder.folder, 'missing');
  await expect(openTestTerminator({ cert: n1.certFile, key })).rejects.toThrow(
    `tls-key = "${key}": the file does not exist`,
  );
  await expect(openTestTerminator({ cert: folder.folder, key })).rejects.toThrow(
    /^tls-cert = .*regular file/,
  );
});

test.each(['utf8', 'utf16le'] as const)(
  'files may be in %s with a BOM, CRLF and blanks',
  async (encoding) => {
    const saved = (text: string): Buffer =>
      Buffer.from(`\ufeff${text.replaceAll('\n', ' \r\n  ')}`, encoding);
    const both = saved(n1.cert + n1.key);
    const { listen, lines } = await open({
      cert: both,
      key: both,
      peerCa: Buffer.concat([saved(foreignCa.cert), saved(ca.cert)]),
    });
    expect(await servedName((await listen('peer')).port)).toBe('n1');
    expect(lines.map(({ event }) => event)).toEqual(['tls.loaded']);
  },
);

test.each(['grpc', 'peer'] as const)(
  'the %s port gets new files every 10 s, and keeps its connections',
  async (name) => {
    const { listen, clock, logged } = await open();
    const { port } = await listen(name);
    const client = secure(port, n1);
    await echoes(client);
    for (const [pair, served, loads] of [
      [renewed, 'renewed', 2],
      [n1, 'n1', 3],
    ] as const) {
      folder.write('cert', pair.cert);
      folder.write('key', pair.key);
      clock.advance(10_000);
      await eventually(() => logged('tls.loaded').length).toBe(loads);
      expect(await servedName(port)).toBe(served);
    }
    await echoes(client);
  },
);

test('rule: checked pair - the old pair stays in use until the new certificate and key match', async () => {
  const { listen, terminator, logged, clock } = await open();
  const { port } = await listen('grpc');
  folder.write('cert', renewed.cert);
  for (const [ms, lines] of [
    [0, 1],
    [59_999, 1],
    [1, 2],
  ] as const) {
    clock.advance(ms);
    await terminator.reload();
    expect(logged('tls.reload_failed')).toEqual(Array(lines).fill(expect.stringContaining('does not match')));
  }
  expect(await servedName(port)).toBe('n1');
  folder.write('key', renewed.key);
  await Promise.all([terminator.reload(), terminator.reload(), terminator.reload()]);
  expect(await servedName(port)).toBe('renewed');
  expect(logged('tls.loaded')).toHaveLength(2);
});

test('an expired certificate does not replace a valid one', async () => {
  const { listen, terminator, logged } = await open();
  const { cert, key } = await ca.node('expired', EXPIRED);
  folder.write('cert', cert);
  folder.write('key', key);
  await terminator.reload();
  expect(logged('tls.reload_failed')).toEqual([expect.stringContaining('valid only from')]);
  expect(await servedName((await listen('grpc')).port)).toBe('n1');
});

test('the clients of a removed CA are disconnected over 10 s, and other clients stay', async () => {
  const { listen, terminator, clock, logged } = await open({ clientCa: ca.cert + foreignCa.cert });
  const { port, sockets } = await listen('grpc');
  const foreign = await foreignCa.client('foreign');
  for (const pair of [foreign, n1, foreign, {}]) await echoes(secure(port, pair));
  const inHandshake = plain(port, await clientHello());
  await once(inHandshake, 'data');
  folder.write('clientCa', ca.cert);
  await terminator.reload();
  await closed(inHandshake);
  clock.advance(5_000);
  expect(sockets.map((socket) => socket.destroyed)).toEqual([true, false, false, false]);
  clock.advance(5_000);
  expect(sockets.map((socket) => socket.destroyed)).toEqual([true, false, true, false]);
  await echoes(secure(port, foreign));
  expect(terminator.grpc.remoteOf(sockets[4]!).certificate).toBeNull();
  expect(logged('tls.ca_removed')).toEqual([expect.stringContaining('CN=foreign')]);
});

test('the peer port reports a removed CA but not an added one, and leaves its links open', async () => {
  const { listen, terminator } = await open();
  const { port } = await listen('peer');
  const removed = vi.fn();
  terminator.peer.onCaRemoved(removed);
  const link = owned(terminator.peer.connect(HOST, port));
  await echoes(link);
  for (const [cas, calls] of [
    [foreignCa.cert + ca.cert, 0],
    [foreignCa.cert, 1],
  ] as const) {
    folder.write('peerCa', cas);
    await terminator.reload();
    expect(removed).toHaveBeenCalledTimes(calls);
  }
  await echoes(link);
  await expect(once(owned(terminator.peer.connect(HOST, port)), 'secureConnect')).rejects.toThrow(
    'certificate',
  );
});

test('an expiry is logged 30, 14, 7 and 3 days before, and then every hour', async () => {
  const wall = (Math.floor(Date.now() / HOUR_MS) + 1_000) * HOUR_MS;
  const { cert, key } = await ca.node('n1', { notAfter: new Date(wall) });
  const { terminator, clock, logged } = await open({ cert, key });
  expect(terminator.expiries()).toMatchObject([
    { setting: 'tls-cert', wall },
    { setting: 'tls-client-ca' },
    { setting: 'tls-peer-ca' },
  ]);
  const warned: number[] = [];
  for (const hours of [721, 720, 337, 336, 169, 168, 73, 72, 25, 24, 23.5, 23, 1, 0, -0.5, -1]) {
    clock.wallMs = () => wall - hours * HOUR_MS;
    await terminator.reload();
    if (logged('tls.expiring').length > warned.length) warned.push(hours);
  }
  expect(warned).toEqual([720, 336, 168, 72, 24, 23, 1, 0, -1]);
  expect(logged('tls.expiring').at(-1)).toMatch(/tls-cert = .*expired at/);
});

test.each(['grpc', 'peer'])(
  'rule: advertised hosts - a certificate without the host of advertise-%s is logged',
  async (port) => {
    const { logged } = await open({}, { hosts: { grpc: HOST, peer: HOST, [port]: 'n1.test' } });
    expect(logged('tls.unsuitable')).toEqual([expect.stringMatching(`host n1.test.*advertise-${port}`)]);
  },
);

test('a missing usage and a foreign CA of the own certificate are logged after a reload', async () => {
  const { terminator, logged } = await open();
  const { cert, key } = await foreignCa.node('n1', { usages: ['server'] });
  folder.write('cert', cert);
  folder.write('key', key);
  await terminator.reload();
  expect(logged('tls.unsuitable')).toEqual([
    expect.stringContaining('"client auth"'),
    expect.stringContaining('no CA in tls-peer-ca'),
  ]);
});
