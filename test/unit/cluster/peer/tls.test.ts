import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { afterAll, afterEach, describe, expect, it, vi } from 'vitest';
import { encodeFrame } from '../../../../src/cluster/peer/codec.js';
import type { TlsTerminator } from '../../../../src/shared/tls/types.js';
import {
  EXPIRED,
  openTestTerminator,
  type TestCertificate,
  TestCertificates,
} from '../../../support/certificates.js';
import { logTo } from '../../../support/log.js';
import { ManualClock } from '../../server/api/grpc/manual-clock.js';
import { Fixture, helloOf, type NodeSetup, numbered, ScriptedPeer, type TestNode } from './fixture.js';

const WAIT_MS = 60_000;
/** With these limits, no link ends because a test advances its clock. */
const PATIENT = { pingIntervalMs: 1e12, silenceMaxMs: 1e12, handshakeTimeoutMs: 1e12 };

const fixture = new Fixture();
const files = new TestCertificates();
const ca = await files.ca();
const otherCa = await files.ca('other');
const valid = await ca.node('node');
const billing = await ca.node('billing', { hosts: ['billing'] });
const foreign = await otherCa.node('foreign');
const expired = await ca.node('expired', EXPIRED);
const serverOnly = await ca.node('server', { usages: ['server'] });

afterEach(() => fixture.close());
afterAll(() => files.remove());

interface TlsSetup extends NodeSetup {
  readonly own?: TestCertificate;
  readonly peerCa?: string;
  readonly insecure?: boolean;
}

type TlsNode = TestNode & { readonly terminator: TlsTerminator };

async function tlsNode(name: string, setup: TlsSetup = {}): Promise<TlsNode> {
  const { own = valid, peerCa = ca.certFile, insecure = false } = setup;
  let node: TestNode | undefined;
  const log = logTo((line) => node?.log.add(line));
  const terminator = await openTestTerminator(
    { peerCert: own.certFile, peerKey: own.keyFile, peerCa },
    { insecure, log },
  );
  fixture.onClose(() => terminator.close());
  node = await fixture.node(name, { limits: PATIENT, ...setup, terminator: terminator.peer });
  return Object.assign(node, { terminator });
}

function introduce(...nodes: TestNode[]): void {
  for (const node of nodes) node.transport.setPeers(nodes.map((one) => one.address));
}

async function connect(...nodes: TestNode[]): Promise<void> {
  introduce(...nodes);
  for (const node of nodes) await node.seen.nth(nodes.length - 1, (seen) => seen.kind === 'connected');
}

/** Waits for a log line, and returns its message and fields as one text. */
async function logged(node: TestNode, event: string): Promise<string> {
  const { message, fields } = await node.log.next((line) => line.event === event);
  return [message, ...Object.values(fields)].join(' ');
}

function losses(node: TestNode): string[] {
  return node.seen.all.flatMap((seen) => (seen.kind === 'lost' ? [seen.name] : []));
}

function peerCounts(node: TlsNode) {
  return node.terminator.counts().find(({ port }) => port === 'peer');
}

function scripted(to: TestNode, control: TlsNode, data: TlsNode | null = control): ScriptedPeer {
  const { peer: terminator } = control.terminator;
  const peer = new ScriptedPeer(to.transport.port, {
    control: terminator,
    bulk: terminator,
    ...(data && { data: data.terminator.peer }),
  });
  fixture.onClose(() => peer.destroy());
  return peer;
}

/** Connects two nodes with TLS, and returns them with the dialer's sockets in the order control, data, bulk. */
async function observedPair(): Promise<[TlsNode, TlsNode, Socket[]]> {
  const [a, b] = [await tlsNode('a'), await tlsNode('b')];
  const opened = vi.spyOn(a.terminator.peer, 'connect');
  await connect(a, b);
  return [a, b, opened.mock.results.map((result) => result.value)];
}

describe('a link with mutual TLS', () => {
  it.each([false, true])('encrypts all three channels (insecure: %s)', async (insecure) => {
    const [a, b] = [await tlsNode('a', { insecure }), await tlsNode('b', { insecure })];
    await connect(a, b);
    for (const channel of ['control', 'data', 'bulk'] as const) {
      a.transport.send('b', channel, numbered(1, 1_000_000));
      b.transport.send('a', channel, numbered(1, 1_000_000));
    }
    for (const node of [a, b]) await node.seen.nth(3, (seen) => seen.kind === 'frame');
    expect(peerCounts(b)).toMatchObject({ plain: 0, handshakes: 3 });
    expect([...a.log.all, ...b.log.all].filter((line) => line.level === 'warn')).toEqual([]);
  });

  it('passes the frames of one turn to TLS in one write', async () => {
    const [a, b, sockets] = await observedPair();
    const data = sockets[1] as Required<Socket>;
    const writes = [vi.spyOn(data, '_write'), vi.spyOn(data, '_writev')];
    for (let number = 1; number <= 100; number++) a.transport.send('b', 'data', numbered(number));
    await b.seen.nth(100, (seen) => seen.kind === 'frame');
    expect(writes.map((spy) => spy.mock.calls.length)).toEqual([0, 1]);
  });

  /** Connects two nodes, and waits for the expiry of their certificate. Starts again if it expires before they are connected. */
  async function expiredPair(validityMs: number): Promise<[TlsNode, TlsNode]> {
    const endWall = Date.now() + validityMs;
    const own = await ca.node('brief', { notAfter: new Date(endWall) });
    const [a, b] = [await tlsNode('a', { own }), await tlsNode('b', { own })];
    introduce(a, b);
    if ((await a.seen.next(() => true)).kind === 'lost') return expiredPair(validityMs * 2);
    // OpenSSL reads the clock of the machine, in whole seconds.
    await vi.waitUntil(() => Date.now() > endWall + 1_100, WAIT_MS);
    return [a, b];
  }

  it('rule: links outlive certificates - a link stays open although new handshakes fail', async () => {
    const [a, b] = await expiredPair(1_500);
    await Promise.all([a.terminator.reload(), b.terminator.reload()]);
    const [error] = await once(a.terminator.peer.connect('127.0.0.1', b.transport.port), 'error');
    expect(error.code).toBe('CERT_HAS_EXPIRED');
    expect(await a.transport.probe('b', WAIT_MS)).toBe(true);
    expect([...losses(a), ...losses(b)]).toEqual([]);
  });
});

describe('the listener', () => {
  it('rule: host from own list - a certificate for the host in the hello is rejected, and nothing is revealed', async () => {
    const [a, b] = [await tlsNode('a'), await tlsNode('b')];
    await connect(a, b);
    b.judge = vi.fn(() => null);
    const impostor = scripted(b, await tlsNode('x', { own: billing }));
    await expect(impostor.connect(helloOf('a', { peer: 'billing:7731' }))).rejects.toThrow('is not accepted');
    expect(await logged(b, 'peer.refused')).toMatch(/not valid for .*127\.0\.0\.1/);
    expect(impostor.frames.all).toEqual([]);
    expect(b.judge).not.toHaveBeenCalled();
    expect(losses(b)).toEqual([]);
  });

  it('rejects a name until its list contains the name with the right host', async () => {
    const [a, b] = [
      await tlsNode('a', { own: await ca.node('a', { hosts: ['localhost'] }) }),
      await tlsNode('b'),
    ];
    a.transport.setPeers([b.address]);
    expect(await logged(b, 'peer.refused')).toContain("not in this node's list of peers");
    b.transport.setPeers([a.address]);
    await b.log.next((line) => String(line.fields.refusal).includes('127.0.0.1'));
    b.transport.setPeers([{ ...a.address, host: 'localhost' }]);
    await b.connected('a');
  });

  it.each([
    ['is not accepted', billing],
    ['must all use TLS', null],
  ])('checks a channel that joins with a valid token: %s', async (text, own) => {
    const [a, b] = [await tlsNode('a'), await tlsNode('b', { insecure: true })];
    b.transport.setPeers([a.address]);
    const peer = scripted(b, a, own && (await tlsNode('x', { own })));
    expect(await Promise.race([peer.connect(helloOf('a')), peer.closed.data])).toContain(text);
    expect(b.seen.all).toEqual([]);
  });

  it.each([
    ['no CA in tls-peer-ca', foreign],
    ['"client auth"', serverOnly],
    ['has expired', expired],
  ])('explains a rejected certificate, even with --insecure: %s', async (text, own) => {
    const [a, b] = [await tlsNode('a', { own, insecure: true }), await tlsNode('b', { insecure: true })];
    introduce(a, b);
    expect(await logged(b, 'tls.handshake_failed')).toContain(text);
    expect(await logged(a, 'peer.unreachable')).toContain('rejected the certificate of this node');
    expect(b.seen.all).toEqual([]);
  });

  it('limits the bytes before the hello with TLS too', async () => {
    const [a, b] = [await tlsNode('a'), await tlsNode('b')];
    const { control } = scripted(b, a).sockets;
    await once(control, 'open');
    control.send(Buffer.alloc(200_000));
    expect(await logged(b, 'peer.dropped')).toContain('more than 65536 bytes');
  });
});

describe('nodes with and without TLS', () => {
  it.each([
    ['not valid for', billing],
    ['no CA in tls-peer-ca', foreign],
    ['has expired', expired],
  ])('rule: no downgrade - a certificate error does not lead to plain text: %s', async (text, own) => {
    const [a, b] = [await tlsNode('a', { insecure: true }), await tlsNode('b', { own, insecure: true })];
    b.judge = vi.fn(() => null);
    introduce(a, b);
    expect(await a.seen.next(() => true)).toEqual({ kind: 'lost', name: 'b', reason: 'rejected' });
    expect(await logged(a, 'peer.unreachable')).toContain(text);
    expect(b.judge).not.toHaveBeenCalled();
  });

  it.each([
    ['a', 'b'],
    ['b', 'a'],
  ])(
    'connect at the first attempt if %s has --insecure, and use TLS once %s has certificates',
    async (first, second) => {
      const [node, plain] = [await tlsNode(first, { insecure: true }), await fixture.node(second)];
      await connect(node, plain);
      expect([...losses(node), ...losses(plain)]).toEqual([]);
      await plain.transport.close();
      await connect(node, await tlsNode(second, { insecure: true }));
      await node.connected(second, 1);
      expect(node.log.all.filter((line) => line.event === 'tls.peer_plain')).toMatchObject([
        { fields: { peer: second } },
      ]);
    },
  );

  it('both explain the mismatch if the dialer requires TLS', async () => {
    const [a, b] = [await tlsNode('a'), await fixture.node('b')];
    introduce(a, b);
    expect(await logged(a, 'peer.unreachable')).toContain('the peer does not use TLS');
    expect(await logged(b, 'peer.dropped')).toContain('the other side uses TLS');
    expect(await b.transport.probe('a', WAIT_MS)).toBe(true);
    expect(b.seen.all).toEqual([]);
  });

  it('both explain the mismatch if the listener requires TLS', async () => {
    const [a, b] = [await fixture.node('a'), await tlsNode('b')];
    introduce(a, b);
    expect(await logged(a, 'peer.unreachable')).toContain('the peer requires TLS');
    expect(await logged(b, 'tls.plain_refused')).toContain('--tls-peer-ca');
    expect(b.seen.all).toEqual([]);
  });
});

describe.each([
  ['dials', 'a', 'b'],
  ['is dialed', 'b', 'a'],
])('a probe with TLS by the node that %s', (_role, name, other) => {
  it.each<[string, () => Promise<TestNode>]>([
    ['a valid certificate', () => tlsNode(other)],
    ['a foreign certificate', () => tlsNode(other, { own: foreign })],
    ['the certificate of another host', () => tlsNode(other, { own: billing })],
    ['another list of CAs', () => tlsNode(other, { peerCa: otherCa.certFile })],
    ['no TLS', () => fixture.node(other)],
  ])('finds a process with %s alive', async (_kind, start) => {
    const node = await tlsNode(name);
    node.transport.setPeers([(await start()).address]);
    expect(await node.transport.probe(other, WAIT_MS)).toBe(true);
  });

  it('fails without a timer or an attempt in plain text if the connection is closed or refused', async () => {
    const node = await tlsNode(name, { clock: new ManualClock(), insecure: true });
    const accept = vi.fn((socket: Socket) => socket.destroy());
    const server = createServer(accept).listen(0, '127.0.0.1');
    await once(server, 'listening');
    node.transport.setPeers([
      { name: other, host: '127.0.0.1', port: (server.address() as AddressInfo).port },
    ]);
    expect(await node.transport.probe(other, WAIT_MS)).toBe(false);
    await once(server.close(), 'close');
    expect(await node.transport.probe(other, WAIT_MS)).toBe(false);
    expect(node.seen.all).toMatchObject([{ reason: 'closed' }, { reason: 'refused' }]);
    expect(accept).toHaveBeenCalledOnce();
  });
});

it('a connection that ends without closing TLS, as that of a killed process, is lost without a timeout', async () => {
  const [, b, sockets] = await observedPair();
  for (const socket of sockets) socket.destroy();
  expect(await logged(b, 'peer.lost')).toContain('without a close frame');
});

describe('after the removal of a CA', () => {
  const both = `${ca.cert}\n${otherCa.cert}`;

  async function trustingBoth(name: string) {
    const clock = new ManualClock();
    const node = await tlsNode(name, { clock, peerCa: files.write('cas', both) });
    const removeCa = (): Promise<void> => {
      files.write('cas', ca.cert);
      return node.terminator.reload();
    };
    return { clock, node, removeCa };
  }

  it('each link is replaced once, 5 s after the previous one', async () => {
    const { clock, node, removeCa } = await trustingBoth('c');
    await connect(await tlsNode('a'), await tlsNode('b'), node);
    await removeCa();
    for (const count of [1, 2]) {
      clock.advance(4_999);
      expect(losses(node)).toHaveLength(count - 1);
      clock.advance(1);
      expect(losses(node)).toHaveLength(count);
      await node.seen.nth(2 + count, (seen) => seen.kind === 'connected');
    }
    clock.advance(600_000);
    expect(losses(node).sort()).toEqual(['a', 'b']);
  });

  it('a link that the majority needs stays for 60 s, and an untrusted peer cannot return', async () => {
    const { clock, node, removeCa } = await trustingBoth('c');
    const old = { own: foreign, peerCa: files.write('old-cas', both) };
    await connect(await tlsNode('a', old), await tlsNode('b', old), node);
    await removeCa();
    clock.advance(5_000);
    expect(await logged(node, 'tls.handshake_failed')).toContain('no CA in tls-peer-ca');
    clock.advance(54_999);
    expect(losses(node)).toHaveLength(1);
    clock.advance(1);
    expect(losses(node).sort()).toEqual(['a', 'b']);
  });

  it('connections that were verified before cannot become a link', async () => {
    const { node, removeCa } = await trustingBoth('b');
    const a = await tlsNode('a', { own: foreign });
    node.transport.setPeers([a.address]);
    const peer = scripted(node, a);
    await Promise.all(Object.values(peer.sockets).map((ws) => once(ws, 'open')));
    await removeCa();
    peer.sockets.control.send(
      encodeFrame({ type: 'hello', channel: 'control', token: '', hello: helloOf('a') }),
    );
    expect(await Promise.race([peer.closed.control, peer.frames.next(() => true)])).toBe('');
  });
});

describe('announcements', () => {
  const own = {
    name: 'n9',
    diskId: 'd',
    clusterId: null,
    clusterName: 'test',
    peer: '127.0.0.1:1',
    supports: 5,
  };

  it('are answered if the certificate is valid for the announced host', async () => {
    const [member, joiner, stranger] = [
      await tlsNode('n1'),
      await tlsNode('n9'),
      await tlsNode('n8', { own: billing }),
    ];
    expect(await joiner.transport.announce(member.address, own)).toEqual({ by: 'n1', theirs: own });
    expect(await stranger.transport.announce(member.address, own)).toBeNull();
    await member.log.next((line) => JSON.stringify(line).includes('not valid for the host 127.0.0.1'));
  });

  it('are not answered in plain text, nor for another CA', async () => {
    const member = await tlsNode('n1');
    for (const sender of [await fixture.node('n8'), await tlsNode('n9', { own: foreign })]) {
      expect(await sender.transport.announce(member.address, own)).toBeNull();
    }
  });

  it.each([
    { name: 'n\u001b9' },
    { peer: 'no port' },
    { supports: '5' },
    { clusterId: 7 },
    { diskId: 'd'.repeat(70_000) },
  ])('are not answered if a field is invalid (%#)', async (field) => {
    const [member, joiner] = [await fixture.node('n1'), await fixture.node('n9')];
    expect(await joiner.transport.announce(member.address, { ...own, ...field } as never)).toBeNull();
    expect(await joiner.transport.announce(member.address, own)).not.toBeNull();
  });
});

it('tries the addresses of a peer in turn, and accepts a certificate for any of its hosts', async () => {
  const [first, second] = [await tlsNode('n1'), await tlsNode('n2')];
  second.transport.setPeers([{ ...first.address, host: 'former' }, first.address]);
  first.transport.setPeers([{ ...first.address, name: 'n2' }, second.address]);
  await first.connected('n2');
  await second.connected('n1');
});
