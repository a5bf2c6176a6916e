import { expect, it } from 'vitest';
import type {
  Assignment,
  NodeApi,
  SessionPort,
  WorkerSession,
} from '../../../../src/cluster/node/contract/interface.js';
import { newTokenText } from '../../../../src/cluster/state/access/token-text.js';
import { GearmeshError } from '../../../../src/cluster/state/errors.js';
import type { GateOptions } from '../../../../src/server/access/gate.js';
import type { Caller, Identity } from '../../../../src/server/access/types.js';
import type { Remote } from '../../../../src/shared/base/wire/remote.js';
import { ADMIN_TOKEN, MemoryAccessSource, MemoryAdminTokens, testGate } from '../../../support/access.js';
import { type LogLine, logTo } from '../../../support/log.js';
import { jobSpec, newWorld, pass, settled } from '../../cluster/node/parts.js';
import { codeOf, EACH, offer, REMOTE, Recorder } from './fixture.js';

const PROXY: Remote = { ...REMOTE, certificate: { name: 'proxy', fingerprint: 'ab', expiresWall: 0 } };

function setUp(options: Partial<GateOptions> = {}, methods: Partial<NodeApi> = {}) {
  const world = newWorld();
  const clock = world.clock(0);
  const source = new MemoryAccessSource();
  const lines: LogLine[] = [];
  const submitted = Promise.resolve([]);
  const node: Partial<NodeApi> = {
    phase: 'ready',
    wallMs: () => clock.wallMs(),
    submit: () => submitted,
    ...methods,
  };
  const log = logTo((line) => lines.push(line));
  const gate = testGate(node as NodeApi, { source, clock, log, isConfigured: true, ...options });
  const bearer = async (token: string, remote = REMOTE): Promise<Caller> =>
    gate.connect('grpc', remote).caller(`Bearer ${token}`);
  return { world, clock, source, lines, submitted, gate, bearer };
}

it.each([
  [false, false, 'off', 'enforce'],
  [false, true, 'enforce', 'enforce'],
  [true, false, 'off', 'count'],
  [true, true, 'count', 'count'],
])(
  'insecure %s and configured %s give the mode %s, and %s with a token',
  (insecure, isConfigured, first, second) => {
    const { gate, source, lines } = setUp({ insecure, isConfigured });
    expect(gate.mode).toBe(first);
    source.createToken('shop');
    expect(gate.mode).toBe(second);
    source.setEnforced(true);
    const logged = [...new Set([first, second, 'enforce'])].filter((mode) => mode !== 'off');
    expect(lines.filter(({ level }) => level === 'info').map(({ fields }) => fields.mode)).toEqual(logged);
  },
);

it('rule: header first - a bad token does not fall back to the certificate', async () => {
  const { gate, source, bearer } = setUp();
  source.grant('cert:proxy', 'admin');
  expect(gate.connect('grpc', PROXY).caller().may('administer')).toBe(true);
  const token = source.createToken('shop');
  expect((await bearer(token, PROXY)).may('administer')).toBe(false);
  for (const bad of [
    '',
    'wrong',
    'a.b.c',
    `${token.slice(0, 20)}${'0'.repeat(64)}`,
    source.createToken('old', 1),
  ]) {
    expect(await codeOf(bearer(bad, PROXY))).toBe('UNAUTHENTICATED');
  }
  expect(() => gate.connect('grpc', PROXY).caller('')).toThrow('must have the form "Bearer TOKEN"');
});

it('rule: loopback is no credential - a caller from 127.0.0.1 is anonymous', () => {
  const caller = setUp().gate.connect('http', REMOTE).caller();
  expect(() => caller.require('connect')).toThrow('send a token or a client certificate');
});

it('the Gearman principal applies only at its port and without a certificate', () => {
  const { gate } = setUp({ gearmanPrincipal: 'php' });
  const rejected = gate.connect('gearman', { ...REMOTE, certificateProblem: 'it has expired' });
  const connections = [
    gate.connect('gearman', REMOTE),
    gate.connect('gearman', PROXY),
    gate.connect('grpc', REMOTE),
    rejected,
  ];
  expect(connections.map((one) => one.caller().describe().principal)).toEqual([
    'gearman:php',
    'cert:proxy',
    'anonymous',
    'anonymous',
  ]);
  expect(() => rejected.caller().require('submit')).toThrow('not accepted: it has expired');
});

it('a certificate with an unusable name gets neither its grants nor those of anonymous', () => {
  const { gate, source } = setUp();
  source.grant('anonymous', 'viewer');
  const certificate = { ...PROXY.certificate!, name: 'a\nb' };
  const caller = gate.connect('grpc', { ...REMOTE, certificate }).caller();
  expect(() => caller.require('readCluster')).toThrow('the name in the client certificate cannot be used');
});

it('a cancelled call does not wait for the replica', async () => {
  const { source, bearer } = setUp();
  const { api } = await bearer(source.createToken('shop'));
  source.catchUp = () => new Promise(() => {});
  expect(await codeOf(api.createBlob(-1, { signal: AbortSignal.abort() }))).toBe('NO_LEADER');
});

it('an assignment of a foreign function closes a session, and one that cannot be checked only detaches it', async () => {
  const calls: string[] = [];
  const ports: SessionPort[] = [];
  const inner = { id: 1, detach: () => calls.push('detach'), close: async () => calls.push('close') };
  const openSession = async (_: unknown, port: SessionPort) => {
    ports.push(port);
    return inner as unknown as WorkerSession;
  };
  const { source, bearer } = setUp({}, { openSession });
  source.grant('token:worker', 'worker', 'default', 'mail');
  const { api } = await bearer(source.createToken('worker'));
  const port = new Recorder();
  const terms = { namespace: 'default', name: 'w', functions: offer('mail'), resumable: true, credit: 1 };
  const assign = (at: SessionPort, fn: string) =>
    at.assigned([{ job: { namespace: 'default', function: fn, payloadBlob: null } } as Assignment]);
  for (let i = 0; i < 2; i++) await api.openSession(terms, port);
  assign(ports[0]!, 'pay');
  source.setHasState(false);
  assign(ports[1]!, 'mail');
  expect([port.jobs, port.events]).toEqual([[], ['PERMISSION_DENIED', 'NO_LEADER']]);
  expect(calls).toEqual(['close', 'detach']);
});

it('the grants of anonymous apply to no other caller', async () => {
  const { gate, source, bearer } = setUp();
  source.grant('anonymous', 'viewer');
  expect(gate.connect('grpc', REMOTE).caller().may('readCluster')).toBe(true);
  expect((await bearer(source.createToken('shop'))).may('readCluster')).toBe(false);
});

it('a JWT has the grants of its groups, and calls with one header share one caller', async () => {
  const identity: Identity = { principal: 'oidc:ann', groups: ['group:ops'], credential: '', expiresWall: 0 };
  const verify = (token: string) =>
    token === 'a.b.c' ? Promise.resolve(identity) : Promise.reject(new GearmeshError('LIMIT_REACHED'));
  const { gate, source, bearer } = setUp({ jwts: { verify } });
  source.grant('group:ops', 'operator', 'shop*');
  const connection = gate.connect('grpc', REMOTE);
  const [first, second] = await Promise.all([1, 2].map(() => connection.caller('bearer a.b.c')));
  expect(second).toBe(first);
  expect(connection.caller('bearer a.b.c')).toBe(first);
  expect(['shop-eu', 'bank'].map((namespace) => first!.may('operate', { namespace, fn: 'f' }))).toEqual([
    true,
    false,
  ]);
  expect(await codeOf(bearer('x.y.z'))).toBe('LIMIT_REACHED');
});

it('the mode off ignores a bad header, except for the management of access', async () => {
  const { bearer } = setUp({ isConfigured: false });
  const caller = await bearer('wrong');
  expect([caller.may('administer'), caller.may('manageAccess')]).toEqual([true, false]);
});

it('a permitted submission returns the promise of the node', async () => {
  const { source, bearer, submitted } = setUp();
  source.grant('token:shop', 'submitter', 'default', 'f');
  const caller = await bearer(source.createToken('shop'));
  expect(caller.admit('submit')).toBeUndefined();
  expect(caller.api.submit('default', [jobSpec()], EACH)).toBe(submitted);
});

it('eight rejected credentials in a row exhaust a connection; each is counted, one a second is logged', async () => {
  const { gate, lines, world } = setUp();
  const connection = gate.connect('grpc', REMOTE);
  const reject = (count: number): void => {
    for (let i = 0; i < count; i++) expect(() => connection.caller(`Bearer secret-${i}`)).toThrow('unknown');
  };
  reject(7);
  await connection.caller(`Bearer ${ADMIN_TOKEN}`);
  reject(7);
  expect(connection.isExhausted).toBe(false);
  await pass(world, 1_000);
  reject(1);
  expect(connection.isExhausted).toBe(true);
  expect(gate.counts()[0]).toEqual({ code: 'UNAUTHENTICATED', refused: 15, wouldRefuse: 0 });
  expect(lines.filter(({ event }) => event === 'access.refused')).toHaveLength(2);
  expect(JSON.stringify(lines)).not.toContain('secret-');
});

it('unknown tokens share their requests to the leader, and these are paced', async () => {
  const { source, bearer, world } = setUp();
  let rounds = 0;
  source.catchUp = async () => void rounds++;
  const calls: Promise<string>[] = [];
  for (let i = 0; i < 500; i++) {
    calls.push(codeOf(bearer(newTokenText(world.random))));
    await pass(world, 2);
  }
  expect(new Set(await settled(world, Promise.all(calls)))).toEqual(new Set(['UNAUTHENTICATED']));
  expect(rounds).toBeLessThanOrEqual(81);
});

it('a restart of the replica neither lowers the mode nor ends a connection before the replica has caught up', async () => {
  const { gate, source, bearer, world } = setUp({ isConfigured: false });
  const token = source.createToken('shop');
  const ends: string[] = [];
  (await bearer(token)).hold('connect', ({ code }) => ends.push(code));
  const expectUndecided = async (): Promise<void> => {
    await pass(world, 1_000);
    expect([gate.mode, ends, await codeOf(bearer(token))]).toEqual(['enforce', [], 'NO_LEADER']);
  };
  source.catchUp = () => Promise.reject(new GearmeshError('NO_LEADER'));
  source.setHasState(false);
  await expectUndecided();
  expect((await bearer(ADMIN_TOKEN)).may('administer')).toBe(true);
  source.revokeToken('shop');
  source.setHasState(true);
  await expectUndecided();
  source.createToken('other');
  source.catchUp = () => Promise.resolve();
  await pass(world, 1_000);
  expect(ends).toEqual(['UNAUTHENTICATED']);
});

it('removing an administrator token ends its connections over several turns', async () => {
  const adminTokens = new MemoryAdminTokens();
  const { bearer, world } = setUp({ adminTokens });
  let ended = 0;
  const cancels: (() => void)[] = [];
  for (let i = 0; i < 1_001; i++) cancels.push((await bearer(ADMIN_TOKEN)).hold('connect', () => ended++));
  cancels[0]!();
  adminTokens.set([]);
  expect(ended).toBeLessThan(1_000);
  await pass(world, 10);
  expect(ended).toBe(1_000);
});

it('a connection ends when the wall clock jumps past the expiry of its certificate', async () => {
  const { gate, clock, world } = setUp();
  const lifetimeMs = 365 * 86_400_000;
  const certificate = { ...PROXY.certificate!, expiresWall: clock.wallMs() + lifetimeMs };
  const ends: string[] = [];
  gate
    .connect('gearman', { ...REMOTE, certificate })
    .caller()
    .hold('connect', ({ message }) => ends.push(message));
  await pass(world, 60_000);
  expect(ends).toEqual([]);
  clock.wallOffsetMs += lifetimeMs;
  await pass(world, 10_000);
  expect(ends).toEqual([expect.stringContaining('the credential of cert:proxy expired at')]);
});

it('an open stream keeps reporting the use of its token', async () => {
  const { source, bearer, world } = setUp();
  const cancel = (await bearer(source.createToken('shop'))).hold('connect', () => {});
  await pass(world, 150_000);
  cancel();
  await pass(world, 150_000);
  expect(source.used).toEqual(['shop', 'shop', 'shop']);
});
