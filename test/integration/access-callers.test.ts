/** Goal: a real node accepts each kind of credential exactly while it is valid, and stores no secret. */
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { JsonObject } from '@bufbuild/protobuf';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { EXPIRED } from '../support/certificates.js';
import { type CallerOptions, type Ending, GrpcCaller, type OpenCall } from '../support/grpc-caller.js';
import { MockIssuer } from '../support/issuer.js';
import { type RealNode, until, WAIT_MS } from '../support/real-cluster.js';
import { SecureCluster } from '../support/secure-cluster.js';

let secure: SecureCluster;
let node: RealNode;
let issuer: MockIssuer;
let admin: GrpcCaller;
/** All tokens that the tests have sent. */
const secrets = new Set<string>();

beforeAll(async () => {
  issuer = await MockIssuer.start();
  const oidc = [
    '--oidc-issuer',
    issuer.url,
    '--oidc-audience',
    issuer.audience,
    '--oidc-groups-claim',
    'groups',
  ];
  secure = await SecureCluster.start({ nodes: 1, flags: [...oidc, '--log-level', 'debug'] });
  node = secure.cluster.node('n1');
  admin = new GrpcCaller(node.grpc, { ...secure.tls, token: secure.adminToken });
  // No timeout returns a job to its queue during the tests.
  await admin.call('ClusterService/ChangeSettings', {
    settings: { sessionGrace: '600s', ackTimeout: '600s' },
  });
});

afterAll(async () => {
  admin?.close();
  await secure?.remove();
  await issuer.close();
});

function connect(options: CallerOptions): GrpcCaller {
  if (options.token !== undefined) secrets.add(options.token);
  const caller = new GrpcCaller(node.grpc, { ...secure.tls, ...options });
  onTestFinished(() => caller.close());
  return caller;
}

/** Returns the principal of the caller, or the code and the message of its rejection. */
function identify(caller: GrpcCaller): Promise<string> {
  return caller.call<{ principal: string }>('AccessService/WhoAmI').then(
    ({ principal }) => principal,
    ({ code, message }: Ending) => `${code}: ${message}`,
  );
}

async function issue(method: 'CreateToken' | 'RotateToken', request: JsonObject): Promise<GrpcCaller> {
  return connect({
    token: (await admin.call<{ secret: string }>(`AccessService/${method}`, request)).secret,
  });
}

const submit = (caller: GrpcCaller, fn: string): Promise<JsonObject> =>
  caller.call('JobService/SubmitJob', { job: { function: fn } });
const work = (caller: GrpcCaller, name: string): OpenCall =>
  caller.open('WorkerService/Work', {
    hello: { workerName: 'w', functions: [{ name }], heartbeatInterval: '600s' },
    credit: 1,
  });
const permit = (role: 'submitter' | 'worker', fn: string) => ({ role, namespace: 'default', function: fn });

test('an expired token is rejected', async () => {
  const caller = await issue('CreateToken', { name: 'brief', lifetime: '0.2s' });
  await until(WAIT_MS, async () => (await identify(caller)) !== 'token:brief');
  expect(await identify(caller)).toMatch(/^UNAUTHENTICATED.*expired/);
});

test('a revoked token stays invalid when its name is used again', async () => {
  const old = await issue('CreateToken', { name: 'reused' });
  expect(await identify(old)).toBe('token:reused');
  await admin.call('AccessService/RevokeToken', { name: 'reused' });
  expect(await identify(await issue('CreateToken', { name: 'reused' }))).toBe('token:reused');
  expect(await identify(old)).toMatch(/^UNAUTHENTICATED/);
});

test('a rotation keeps the grants, and keeps the old secret only for the overlap', async () => {
  const first = connect({ token: await secure.token('rotated', [permit('submitter', 'rotate')]) });
  const second = await issue('RotateToken', { name: 'rotated', overlap: '3600s' });
  for (const caller of [first, second]) await submit(caller, 'rotate');
  await submit(await issue('RotateToken', { name: 'rotated' }), 'rotate');
  for (const caller of [first, second]) expect(await identify(caller)).toMatch(/^UNAUTHENTICATED/);
});

test('a worker is redirected before its secret expires, and resumes its job with the next secret', async () => {
  const old = connect({ token: await secure.token('renewed', [permit('worker', 'renew')]) });
  const { jobId } = await submit(admin, 'renew');
  const before = work(old, 'renew');
  const partOf = async ({ responses }: OpenCall, part: string): Promise<JsonObject> => {
    await until(WAIT_MS, () => responses.some((frame) => part in frame));
    return [responses.find((frame) => part in frame)![part]].flat()[0] as JsonObject;
  };
  const { sessionId, secret } = await partOf(before, 'welcome');
  const leaseToken = (await partOf(before, 'assignments')).leaseToken!;
  before.stream.write({ acks: [leaseToken] });
  const next = await issue('RotateToken', { name: 'renewed', overlap: '30.2s' });
  expect(await partOf(before, 'redirect')).toEqual({ reason: expect.stringContaining('expire') });
  const after = next.open('WorkerService/Work', {
    hello: { resume: { sessionId: sessionId!, secret: secret!, heldTokens: [leaseToken] } },
    outcomes: [{ leaseToken, jobId: jobId!, kind: 'OUTCOME_KIND_COMPLETE' }],
  });
  expect(await partOf(after, 'outcomeResults')).toEqual({ leaseToken, revision: expect.any(String) });
  for (const { stream } of [before, after]) stream.cancel();
});

test('a client certificate identifies only its own connection, and only if it is valid', async () => {
  await secure.grant('cert:billing', [permit('submitter', 'bill')]);
  const billing = connect(await secure.ca.client('billing'));
  await submit(billing, 'bill');
  await expect(submit(billing, 'other')).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
  const foreign = await secure.certificates.ca('foreign');
  for (const invalid of [{}, await secure.ca.client('billing', EXPIRED), await foreign.client('billing')]) {
    expect(await Promise.all([identify(billing), identify(connect(invalid))])).toEqual([
      'cert:billing',
      expect.stringMatching(/^UNAUTHENTICATED/),
    ]);
  }
});

test('the header counts instead of the client certificate, even if its token is invalid', async () => {
  await secure.grant('cert:ingress', [permit('submitter', '*')]);
  const proxy = connect({ ...(await secure.ca.client('ingress')), token: await secure.token('behind', []) });
  await expect(submit(proxy, 'proxied')).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
  proxy.token = 'wrong';
  await expect(submit(proxy, 'proxied')).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
  proxy.token = undefined;
  await submit(proxy, 'proxied');
});

test('a JWT has the grants of its groups', async () => {
  await secure.grant('group:mailers', [permit('submitter', 'mail')]);
  const member = connect({ token: issuer.token({ groups: ['mailers'], exp: 4_000_000_000 }) });
  await submit(member, 'mail');
  expect(await member.call('AccessService/WhoAmI')).toMatchObject({
    principal: 'oidc:alice',
    groups: ['group:mailers'],
    expiresAt: '2096-10-02T07:06:40Z',
    grants: [{ principal: 'group:mailers', role: 'ROLE_SUBMITTER', namespace: 'default', function: 'mail' }],
    mode: 'ACCESS_MODE_ENFORCE',
    enforced: true,
  });
  await expect(submit(connect({ token: issuer.token() }), 'mail')).rejects.toMatchObject({
    code: 'PERMISSION_DENIED',
  });
});

test.each([
  [{ aud: 'another' }, /^UNAUTHENTICATED.*audience/],
  [{ iss: 'another' }, /^UNAUTHENTICATED.*issuer/],
  [{ exp: 1_000 }, /^UNAUTHENTICATED.*expired/],
])('a JWT with %j is rejected with the reason', async (claims, rejection) => {
  expect(await identify(connect({ token: issuer.token(claims) }))).toMatch(rejection);
});

test.each([
  ['RevokeToken', 'UNAUTHENTICATED'],
  ['Ungrant', 'PERMISSION_DENIED'],
])('%s ends each kind of open stream with %s, and the job of the worker returns', async (method, code) => {
  const name = method.toLowerCase();
  const caller = connect({
    token: await secure.token(name, [{ role: 'admin', namespace: '*', function: '*' }]),
  });
  const job = { jobId: (await submit(admin, name)).jobId! };
  const upload = admin.open('PayloadService/UploadPayload', null);
  for (let i = 0; i < 64; i++) upload.stream.write({ data: 'A'.repeat(160_000) });
  upload.stream.end();
  const large = await admin.call('JobService/SubmitJob', {
    job: { function: 'large', payloadBlob: (await upload.first)!.blob! },
  });

  const silent = [
    caller.open('PayloadService/UploadPayload', { data: 'AAAA' }),
    caller.open('WorkerService/LeaseJobs', { workerName: 'w', functions: ['none'], wait: '300s' }),
  ];
  const download = caller.open('PayloadService/DownloadPayload', {
    jobId: large.jobId!,
    part: 'PAYLOAD_PART_PAYLOAD',
  });
  download.stream.once('data', () => download.stream.pause());
  const answering = [
    download,
    work(caller, name),
    caller.open('JobService/SubmitStream', { jobs: [{ function: 'idle' }] }),
    caller.open('JobService/RunJob', { job: { function: 'idle' } }),
    caller.open('JobService/WatchJob', job),
    caller.open('QueueService/WatchQueues', {}),
  ];
  // Reflection needs no grant.
  if (method === 'RevokeToken')
    answering.push(
      caller.open('grpc.reflection.v1.ServerReflection/ServerReflectionInfo', { listServices: '*' }),
    );
  expect(await Promise.all(answering.map(({ first }) => first))).not.toContain(null);
  const isRunning = async (): Promise<boolean> =>
    (await admin.call('JobService/GetJob', job)).state === 'JOB_STATE_RUNNING';
  await until(WAIT_MS, isRunning);

  const grant = { principal: `token:${name}`, role: 'ROLE_ADMIN' };
  await admin.call(`AccessService/${method}`, method === 'Ungrant' ? { grant } : { name });
  download.stream.resume();
  const calls = [...silent, ...answering];
  expect(await Promise.all(calls.map(({ ended }) => ended))).toMatchObject(calls.map(() => ({ code })));
  await until(WAIT_MS, async () => !(await isRunning()));
});

test('a plain-text client is not served, even with the administrator token', async () => {
  const plain = new GrpcCaller(node.grpc, { token: secure.adminToken });
  onTestFinished(() => plain.close());
  expect(await identify(plain)).toMatch(/^UNAVAILABLE/);
  await node.logged(['tls.plain_refused']);
});

test('a new file restores the access of the administrator without a restart, and ends that of the old token', async () => {
  const old = connect({ token: secure.adminToken });
  const watch = old.open('QueueService/WatchQueues', {});
  expect(await watch.first).not.toBeNull();
  const token = randomBytes(32).toString('hex');
  secure.certificates.write('admin.token', `${token}\n`);
  expect((await watch.ended).code).toBe('UNAUTHENTICATED');
  expect(await identify(old)).toMatch(/^UNAUTHENTICATED/);
  await connect({ token }).call('AccessService/CreateToken', { name: 'restored' });
  admin.token = token;
});

/** Reads a file without the zeros at its end. Files of the log are allocated in advance. */
function writtenPart(path: string): Buffer {
  const zeros = Buffer.alloc(1 << 16);
  let bytes = readFileSync(path);
  while (bytes.subarray(-zeros.length).equals(zeros)) bytes = bytes.subarray(0, -zeros.length);
  return bytes;
}

test('no secret is in the log output, the audit log or the data directory', async () => {
  expect(await identify(await issue('CreateToken', { name: 'searched-name' }))).toBe('token:searched-name');
  expect(await identify(connect({ token: `${admin.token}x` }))).toMatch(/^UNAUTHENTICATED/);
  const audit = JSON.stringify(await admin.call('AccessService/ListAudit'));
  await node.end('SIGKILL');
  const paths = readdirSync(node.directory, { recursive: true, encoding: 'utf8' }).map((name) =>
    join(node.directory, name),
  );
  const data = Buffer.concat(paths.filter((path) => statSync(path).isFile()).map(writtenPart));
  for (const content of [node.log(), audit, data]) {
    expect(content.includes('searched-name')).toBe(true);
    expect([...secrets].filter((secret) => content.includes(secret.slice(-24)))).toEqual([]);
  }
});
