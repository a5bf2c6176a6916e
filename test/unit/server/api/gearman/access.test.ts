/** Goal: access checks keep the order of requests, and a TLS connection behaves like a plain one. */
import { once } from 'node:events';
import type { Server } from 'node:net';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Role } from '../../../../../src/cluster/state/access/types.js';
import type { GateOptions } from '../../../../../src/server/access/gate.js';
import { Answers } from '../../../../../src/server/api/gearman/answers.js';
import { DEFAULT_GEARMAN_LIMITS } from '../../../../../src/server/api/gearman/limits.js';
import { HEADER_BYTES, PACKET_TYPE, REQUEST_MAGIC } from '../../../../../src/server/api/gearman/packets.js';
import { MemoryAccessSource } from '../../../../support/access.js';
import { EXPIRED, openTestTerminator, TestCertificates } from '../../../../support/certificates.js';
import { seeServer } from '../../../../support/listening.js';
import { ManualClock } from '../grpc/manual-clock.js';
import { GatewayFixture } from './gateway-fixture.js';

const { refusedCloseMs, unauthenticatedMs } = DEFAULT_GEARMAN_LIMITS;
const LARGE = Buffer.alloc(1 << 20);
const certificates = new TestCertificates();
const ca = await certificates.ca();
const own = await ca.node('n1');
const ANONYMOUS = { ca: ca.cert };
const APP = { ...ANONYMOUS, ...(await ca.client('app')) };

afterAll(() => certificates.remove());

/** Starts a gateway with TLS at which `cert:app` has the roles for the function `resize`. */
async function start(roles: readonly Role[], access: Partial<GateOptions> = {}) {
  const source = new MemoryAccessSource();
  for (const role of roles) source.grant('cert:app', role, 'default', 'resize');
  const terminator = await openTestTerminator(
    { cert: own.certFile, key: own.keyFile, clientCa: ca.certFile },
    { gearmanPlain: true },
  );
  const listeners: Server[] = [];
  const fixture = new GatewayFixture(
    { terminator: terminator.gearman, limitConnections: seeServer((server) => listeners.push(server)) },
    { source, isConfigured: true, ...access },
  );
  await fixture.server.listen();
  onTestFinished(async () => {
    const closed = fixture.close();
    fixture.clock.advance(refusedCloseMs);
    await closed;
    terminator.close();
  });
  return { fixture, source, node: fixture.node, clock: fixture.clock, listener: listeners[0]! };
}

describe('a grant that the replica has not applied yet', () => {
  it('permits the first request, and a half-open client gets all answers in order', async () => {
    const { fixture, source, clock } = await start([]);
    source.catchUp = async () => {
      await clock.walk(10, 1);
      source.grant('cert:app', 'submitter');
    };
    const client = await fixture.open(APP);
    client.sendTogether(['ECHO_REQ', '1'], ['SUBMIT_JOB_BG', 'resize', '', 'x'], ['ECHO_REQ', '2']);
    client.socket.end('version\n');
    expect(await client.expect('ECHO_RES')).toBe('1');
    await client.expect('JOB_CREATED');
    expect(await client.expect('ECHO_RES')).toBe('2');
    expect(await client.textAnswer()).toBe('OK 1\n');
    await client.closed();
  });

  it('permits a further function of a worker and a large payload', async () => {
    const { fixture, source, node } = await start(['worker', 'submitter']);
    const client = await fixture.open(APP);
    source.catchUp = async () => source.grant('cert:app', 'worker');
    expect(await client.send('CAN_DO', 'new').packetsSoFar()).toEqual([]);
    expect(node.sessions).toHaveLength(1);
    source.catchUp = async () => source.grant('cert:app', 'submitter');
    expect(await client.submit('SUBMIT_JOB_BG', 'new', '', LARGE)).toBe('H:test:42');
  });

  it('permits a packet without a body', async () => {
    const { fixture, source } = await start([]);
    source.catchUp = async () => source.grant('cert:app', 'worker');
    expect((await (await fixture.open(APP)).send('GRAB_JOB').next()).name).toBe('NO_JOB');
  });
});

describe('a refused request', () => {
  it.each(['worker', 'submitter'] as const)('of a %s stores no byte of a large payload', async (role) => {
    const { fixture, node } = await start([role]);
    const client = await fixture.open(APP);
    expect(await client.send('SUBMIT_JOB_BG', 'foreign', '', LARGE).expect('ERROR')).toMatch(
      /^PERMISSION_DENIED/,
    );
    expect(await client.packetsSoFar()).toEqual([]);
    expect(node.calls).toEqual([]);
  });

  it('rule: function checked before grab - a worker with a forbidden function starts no job of its other functions', async () => {
    const { fixture, node, clock } = await start(['worker']);
    const worker = await fixture.open(APP);
    await worker.send('CAN_DO', 'resize').packetsSoFar();
    worker.sendTogether(['CAN_DO', 'foreign'], ['GRAB_JOB']);
    expect(await worker.expect('ERROR')).toMatch(/^PERMISSION_DENIED\0.*foreign/);
    expect(node.sessions[0]!.calls).toEqual([['detach']]);
    await clock.walk(refusedCloseMs - 100, 100);
    expect(worker.socket.readableEnded).toBe(false);
    clock.advance(100);
    await worker.closed();
  });

  it('without a credential queues none of the lines behind it', async () => {
    const client = await (await start([])).fixture.open(ANONYMOUS);
    const queued = vi.spyOn(Answers.prototype, 'whenFirst');
    onTestFinished(() => queued.mockRestore());
    client.socket.write('\n'.repeat(1_000));
    expect(await client.textAnswer()).toMatch(/^ERR UNAUTHENTICATED /);
    expect(queued.mock.calls.length).toBe(1);
  });

  it('for a long option is answered before its body arrives', async () => {
    const { fixture } = await start([]);
    const client = await fixture.open(ANONYMOUS);
    await client.send('OPTION_REQ', 'exceptions').expect('OPTION_RES');
    const header = Buffer.alloc(HEADER_BYTES);
    header.writeUInt32BE(REQUEST_MAGIC);
    header.writeUInt32BE(PACKET_TYPE.OPTION_REQ, 4);
    header.writeUInt32BE(65, 8);
    client.socket.end(header);
    expect(await client.expect('ERROR')).toMatch(/^UNAUTHENTICATED/);
    const known = await fixture.open(APP);
    expect(await known.send('OPTION_REQ', 'x'.repeat(65)).expect('ERROR')).toMatch(/^UNKNOWN_OPTION/);
  });

  it('names the problem of a certificate, and does not fall back to the Gearman principal', async () => {
    const { fixture, source } = await start([], { gearmanPrincipal: 'old' });
    source.grant('gearman:old', 'viewer');
    expect(await (await fixture.open()).text('version')).toBe('OK 1\n');
    const client = await fixture.open({ ...ANONYMOUS, ...(await ca.client('app', EXPIRED)) });
    expect(await client.text('version')).toMatch(/^ERR UNAUTHENTICATED .*expired/);
  });
});

describe('an open connection', () => {
  it('gets each packet in a TLS record of its own until it has several unanswered requests', async () => {
    const client = await (await start(['submitter'])).fixture.open(APP);
    let records = 0;
    client.socket.on('data', () => records++);
    client.sendTogether(...Array(3).fill(['ECHO_REQ', 'x']));
    for (let i = 0; i < 3; i++) await client.expect('ECHO_RES');
    expect(records).toBe(3);
    client.sendTogether(...Array(3).fill(['SUBMIT_JOB_BG', 'resize', '', 'x']));
    for (let i = 0; i < 3; i++) await client.expect('JOB_CREATED');
    expect(records).toBe(4);
  });

  it('ends when the cluster begins to enforce access control', async () => {
    const { fixture, source, node } = await start([], { insecure: true });
    const client = await fixture.open();
    await client.submit('SUBMIT_JOB', 'resize', '', 'x');
    source.setEnforced(true);
    expect(await client.expect('ERROR')).toMatch(/^UNAUTHENTICATED/);
    expect(node.stoppedWaiting).toEqual([42]);
  });

  it('reports an unknown outcome if it loses its permission during a submission', async () => {
    const { fixture, source, node } = await start([], { insecure: true });
    node.submit = () => {
      source.setEnforced(true);
      return new Promise(() => {});
    };
    const client = (await fixture.open()).send('SUBMIT_JOB_BG', 'resize', '', 'x');
    expect(await client.expect('ERROR')).toMatch(/^OUTCOME_UNKNOWN\0.*UNAUTHENTICATED: /);
  });

  it('ends when its certificate expires', async () => {
    const clock = new ManualClock();
    const notAfter = new Date(Date.now() + 3_600_000);
    clock.advance(Date.now() - clock.wallMs());
    const { fixture, node } = await start(['worker'], { clock });
    node.wallMs = clock.wallMs;
    const worker = await fixture.open({ ...ANONYMOUS, ...(await ca.client('app', { notAfter })) });
    expect(await worker.send('CAN_DO', 'resize').packetsSoFar()).toEqual([]);
    clock.advance(3_610_000);
    expect(await worker.expect('ERROR')).toMatch(/^UNAUTHENTICATED\0.*expired/);
  });

  it('ends after some time only if it has no credential', async () => {
    const { fixture, clock } = await start([]);
    const [known, unknown] = [await fixture.open(APP), await fixture.open(ANONYMOUS)];
    for (const one of [known, unknown]) await one.send('OPTION_REQ', 'exceptions').expect('OPTION_RES');
    clock.advance(unauthenticatedMs);
    expect(await unknown.expect('ERROR')).toMatch(/^UNAUTHENTICATED/);
    expect(await known.packetsSoFar()).toEqual([]);
  });

  it('ends when the server closes, also before its handshake', async () => {
    const { fixture, listener } = await start([]);
    const client = await fixture.open(APP);
    await client.packetsSoFar();
    const [silent] = await Promise.all([fixture.open(), once(listener, 'connection')]);
    await fixture.server.close();
    await Promise.all([client.closed(), silent.closed()]);
  });
});
