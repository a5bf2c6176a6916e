/** The SDK against a real node with TLS and access control. */

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { auditHash } from '../../src/cluster/state/access/audit-hash.js';
import { Client, type SecurityOptions, type TlsOptions } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { EXPIRED } from '../support/certificates.js';
import { until, WAIT_MS } from '../support/real-cluster.js';
import { SecureCluster } from '../support/secure-cluster.js';

/** Lifetime of a credential whose worker is redirected after a few seconds, milliseconds. */
const SHORT_MS = 33_000;
const warnings: Error[] = [];
let secure: SecureCluster;
let admin: Client;

beforeAll(async () => {
  process.on('warning', (warning) => warnings.push(warning));
  secure = await SecureCluster.start({ nodes: 1 });
  admin = secure.cluster.client();
});
afterAll(async () => {
  await admin.close();
  await secure.remove();
});

function clientOf(options: SecurityOptions): Client {
  const client = secure.cluster.client({ as: { tls: secure.tls, ...options } });
  onTestFinished(() => client.close());
  return client;
}

function workerOf(options: SecurityOptions): Worker {
  const worker = new Worker({ endpoints: secure.cluster.endpoints, tls: secure.tls, ...options });
  onTestFinished(() => worker.stop({ timeoutMs: 0 }));
  return worker;
}

async function tlsOf(...spec: Parameters<SecureCluster['ca']['client']>): Promise<TlsOptions> {
  const { cert, key } = await secure.ca.client(...spec);
  return { ...secure.tls, cert, key };
}

test('a submitter and a worker exchange small and large payloads at an IP address, without a warning', async () => {
  const client = clientOf({ token: await secure.token('shop', [{ role: 'submitter', function: 'echo' }]) });
  const worker = workerOf({ token: await secure.token('echo', [{ role: 'worker', function: 'echo' }]) });
  await worker.handle('echo', (job) => job.text()).start();
  for (const text of ['small', 'x'.repeat(600_000)]) {
    expect(await (await client.run('echo', text).result).text()).toBe(text);
    const { jobId } = await client.submit('echo', text);
    expect(await (await client.watch(jobId).result).text()).toBe(text);
  }
  await expect(client.submit('other')).rejects.toMatchObject({
    reason: 'PERMISSION_DENIED',
    outcome: 'NOT_APPLIED',
  });
  const [error] = await once(
    worker.handle('other', () => ''),
    'error',
  );
  expect(error.message).toContain('the cluster refused the functions other');
  expect(await (await client.run('echo', 'still').result).text()).toBe('still');
  expect(warnings).toEqual([]);
});

test('a client without endpoints takes its certificates from the environment', async () => {
  const { ca, cert, key } = await tlsOf('from-environment');
  for (const [name, pem] of Object.entries({ TLS_CA: ca, CLIENT_CERT: cert, CLIENT_KEY: key })) {
    const file = join(secure.cluster.directory, `${name}.pem`);
    writeFileSync(file, pem!);
    vi.stubEnv(`GEARMESH_${name}`, file);
  }
  vi.stubEnv('GEARMESH_ENDPOINT', secure.cluster.endpoints.join());
  const client = new Client();
  vi.unstubAllEnvs();
  onTestFinished(() => client.close());
  expect(JSON.stringify(await client.access.whoAmI())).toContain('from-environment');
});

test.each([
  [{ tls: false }, { metadata: { tls: 'required' } }],
  [{ tls: true }, { metadata: { tls: 'untrusted' } }],
  [{}, { reason: 'UNAUTHENTICATED', outcome: 'NOT_APPLIED' }],
  [{ token: 'wrong' }, { reason: 'UNAUTHENTICATED', outcome: 'NOT_APPLIED' }],
])('a caller with %j is refused', async (options, error) => {
  await expect(clientOf(options).submit('f')).rejects.toMatchObject(error);
  await expect(
    workerOf(options)
      .handle('f', () => '')
      .start(),
  ).rejects.toMatchObject(error);
});

test('the record of a set changes only from the version that its writer has read', async () => {
  const { access } = admin;
  const first = await access.recordSetUp({ name: 'teams', version: 0, items: ['a'] });
  const stale = { name: 'teams', version: 0, items: ['b'] };
  await expect(access.recordSetUp(stale)).rejects.toMatchObject({ reason: 'WRONG_STATE' });
  await expect(access.recordSetUp({ ...stale, items: ['x'.repeat(512 << 10)] })).rejects.toThrow('items');
  for (let n = 0; n < 7; n++) await access.recordSetUp({ ...stale, name: `set-${n}` });
  expect((await access.listSetUps()).slice(7)).toEqual([{ name: 'teams', version: first, items: ['a'] }]);
  expect(await access.recordSetUp({ name: 'teams', version: first, items: [] })).toBe(0);
  expect(await access.listSetUps()).toHaveLength(7);
});

test('client.access manages tokens and grants, and its audit records can be verified', async () => {
  const { access } = admin;
  const { secret, token } = await access.createToken('audited', { lifetimeMs: 3_600_000 });
  const grant = { principal: 'token:audited', role: 'submitter' } as const;
  const grants = [{ ...grant, namespace: 'default', function: '*' }];
  expect([(await access.grant(grant)).added, (await access.grant(grant)).added]).toEqual([true, false]);
  expect(await access.listTokens()).toContainEqual(token);
  expect(await access.listGrants({ principal: grant.principal })).toEqual(grants);
  await access.setEnforced(true);
  expect(await clientOf({ token: secret }).access.whoAmI()).toEqual({
    principal: grant.principal,
    groups: [],
    credential: token.id,
    expiresAt: token.expiresAt,
    grants,
    mode: 'enforce',
    enforced: true,
  });
  expect((await access.ungrant(grant)).schedules).toEqual([]);
  let last = { hash: '', action: '' };
  for await (const record of access.listAudit({ pageSize: 2 })) {
    expect(record).toMatchObject({
      previous: last.hash,
      hash: auditHash({ ...record, wall: record.recordedAt.getTime() }),
    });
    last = record;
  }
  expect(last.action).toBe('ungrant');
});

test('submissions and a followed job continue through rotations of the token, and each job exists once', async () => {
  let token = secure.token('rotated', [{ role: 'submitter' }]);
  const client = clientOf({ token: () => token });
  const run = client.run('followed');
  const ids: string[] = [];
  let isDone = false;
  const submitters = Array.from({ length: 20 }, async () => {
    while (!isDone) ids.push((await client.get((await client.submit('rotated')).jobId)).id);
  });
  for (let round = 0; round < 4; round++) {
    const before = ids.length;
    await until(WAIT_MS, () => ids.length > before + 50);
    token = admin.access.rotateToken('rotated').then(({ secret }) => secret);
    await token;
  }
  isDone = true;
  await Promise.all(submitters);
  const stored: string[] = [];
  for await (const { id } of admin.list({ function: 'rotated' })) stored.push(id);
  expect(stored.sort()).toEqual(ids.sort());
  await admin.cancel(run.jobId);
  await expect(run.result).rejects.toMatchObject({ reason: 'JOB_CANCELLED' });
});

test('a client replaces its expired certificate', async () => {
  let tls = await tlsOf('late', EXPIRED);
  const client = clientOf({ tls: () => tls });
  await expect(client.queues.list()).rejects.toMatchObject({ reason: 'UNAUTHENTICATED' });
  await secure.grant('cert:late', [{ role: 'submitter' }]);
  tls = await tlsOf('late');
  expect((await client.submit('late')).disposition).toBe('created');
});

/** Runs a job that calls `renew` and waits until the session is resumed. Before it ends, the old credential loses its grant. */
async function expectRenewal(principal: string, options: SecurityOptions, renew: () => void): Promise<void> {
  const worker = workerOf(options);
  const sessions: string[] = [];
  worker.on('session', ({ type }) => sessions.push(type));
  worker.handle(principal, async () => {
    renew();
    await until(WAIT_MS, () => sessions.includes('resumed'));
    await admin.access.ungrant({ principal, role: 'worker' });
  });
  await worker.start();
  const run = admin.run(principal, '', { retry: { maxAttempts: 1 } });
  await run.result;
  expect((await admin.get(run.jobId)).attempts).toHaveLength(1);
  expect(sessions).toEqual(['opened', 'disconnected', 'resumed']);
}

test('a worker changes to the next token before the expiry and keeps its running job', async () => {
  const next = await secure.token('next', [{ role: 'worker' }]);
  let token = await secure.token('short', [{ role: 'worker' }], { lifetimeMs: SHORT_MS });
  await expectRenewal('token:short', { token: () => token }, () => {
    token = next;
  });
});

test('a worker changes to the next certificate before the expiry and keeps its running job', async () => {
  for (const principal of ['cert:short', 'cert:next']) await secure.grant(principal, [{ role: 'worker' }]);
  const next = await tlsOf('next');
  let tls = await tlsOf('short', { notAfter: new Date(Date.now() + SHORT_MS) });
  await expectRenewal('cert:short', { tls: () => tls }, () => {
    tls = next;
  });
});

test('a revoked worker reports the error, aborts its job, and works again with a new token', async () => {
  let token = await secure.token('revoked', [{ role: 'worker' }]);
  const next = await secure.token('restored', [{ role: 'worker' }]);
  const worker = workerOf({ token: () => token }).handle('revoked', async (_, { signal }) => {
    if (token !== next) await Promise.all([once(signal, 'abort'), admin.access.revokeToken('revoked')]);
    return 'done';
  });
  await worker.start();
  const run = admin.run('revoked');
  expect(await once(worker, 'error')).toMatchObject([{ reason: 'UNAUTHENTICATED' }]);
  token = next;
  expect(await (await run.result).text()).toBe('done');
});

test('the administrator token reads the metrics and the state hash', async () => {
  expect(await (await secure.cluster.leader()).text('/metrics')).toContain('gearmesh_');
  expect(await secure.cluster.agreedHash()).toMatch(/^\d+ \w+$/);
});
