/** The command line against one real node with TLS and access control. The commands run within the test process. */
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Client } from '../../src/sdk/client/index.js';
import { findImportedJobs } from '../../src/tools/cli/gearmand/imported-jobs.js';
import { run } from '../../src/tools/cli/main.js';
import { CliProcess } from '../support/cli.js';
import { freeDevPort } from '../support/ports.js';
import { until, WAIT_MS } from '../support/real-cluster.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { type CommandOutcome, gearmesh, testContext } from '../unit/tools/cli/context.js';

let secure: SecureCluster;
beforeAll(async () => {
  secure = await SecureCluster.start({ nodes: 1 });
});
afterAll(() => secure.remove());

const tokenFile = (name: string): string => join(secure.certificates.folder, `${name}.token`);

/** Environment of the holder of a token file; without a credential for ''. */
function environmentOf(name: string): Record<string, string> {
  return {
    PATH: process.env.PATH!,
    GEARMESH_ENDPOINT: secure.cluster.endpoints[0]!,
    GEARMESH_TLS_CA: secure.ca.certFile,
    GEARMESH_TOKEN_FILE: name && tokenFile(name),
  };
}

function attempt(name: string, line: string, ...more: string[]): Promise<CommandOutcome> {
  return gearmesh([...line.split(' '), ...more], { environment: environmentOf(name) });
}

/** Runs a command that must succeed, and returns its standard output. */
async function output(name: string, line: string, ...more: string[]): Promise<string> {
  const { code, out, err } = await attempt(name, line, ...more);
  expect(code, `${line}: ${err}`).toBe(0);
  return out.trim();
}

async function json(name: string, line: string, ...more: string[]): Promise<unknown> {
  return JSON.parse(await output(name, line, ...more, '--json'));
}

async function createToken(name: string, role: string): Promise<void> {
  expect(await output('admin', `access token create ${name} --role ${role} --out`, tokenFile(name))).toBe('');
}

function clientOf(name: string): Client {
  return new Client({
    endpoints: secure.cluster.endpoints,
    tls: secure.tls,
    token: readFileSync(tokenFile(name), 'utf8'),
  });
}

test('each command works with its natural role, and makes no call that is denied', async () => {
  for (const role of ['submitter', 'viewer', 'operator']) await createToken(role, `${role} -n shop`);
  const logged = secure.cluster.nodes[0]!.log().length;
  const id = await output('submitter', 'submit mail x -n shop');
  for (const [role, lines] of Object.entries({
    submitter: ['bench --jobs 3', `jobs update ${id} y`, `jobs explain ${id}`],
    viewer: [
      'jobs list',
      `jobs get ${id} --payload`,
      `jobs explain ${id}`,
      'jobs failures',
      'queues list --all-namespaces',
      'queues get mail',
      'queues defaults mail',
      'schedules list',
    ],
    operator: [
      'queues pause mail',
      'queues defaults mail --retry-for 1d --backoff 1h --backoff-max 1h --backoff-multiplier 1',
      `jobs update ${id} --now`,
      'jobs acknowledge --state failed',
      'jobs cancel --state queued',
      `jobs retry ${id}`,
      'queues purge mail',
      'queues drop mail',
    ],
  })) {
    for (const line of lines) await output(role, `${line} -n shop`);
  }
  expect(await attempt('operator', 'queues defaults mail --retry-for 400d --create -n shop')).toMatchObject({
    code: 6,
    err: expect.stringContaining('add --backoff'),
  });
  await createToken('importer', 'submitter --function mail');
  const importer = clientOf('importer');
  await findImportedJobs(importer, ['mail'], new Set(), new AbortController().signal).finally(() =>
    importer.close(),
  );
  await createToken('monitor', 'viewer -n *');
  expect(await output('monitor', 'status')).toContain('leader n1');
  expect((await attempt('monitor', 'cluster can-restart n1')).out).toContain('be restarted now');

  // This refusal marks the end of the relevant part of the log.
  expect((await attempt('monitor', 'submit marker x')).code).toBe(6);
  await secure.cluster.nodes[0]!.logged(['token:monitor may not submit'], logged);
  expect(
    secure.cluster.nodes[0]!.log()
      .slice(logged)
      .match(/access\.refused/g),
  ).toHaveLength(1);
});

test('a token is created, rotated and revoked', async () => {
  const secret = await output(
    'admin',
    'access token create app --expires never --role worker --function a --function b*',
  );
  expect(secret).toMatch(/^gm_\S+$/);
  secure.certificates.write('first.token', secret);
  const grants = ['a', 'b*'].map((fn) => ({
    principal: 'token:app',
    role: 'worker',
    namespace: 'default',
    function: fn,
  }));
  expect(await json('first', 'whoami')).toMatchObject({
    principal: 'token:app',
    expires_at: null,
    grants,
    mode: 'enforce',
  });
  expect(await attempt('admin', 'access token create app')).toMatchObject({ code: 7, out: '' });

  await output('admin', 'access token rotate app --expires 1h --out', tokenFile('app'));
  expect(statSync(tokenFile('app')).mode & 0o777).toBe(0o600);
  for (const name of ['first', 'app'])
    expect(await output(name, 'access whoami')).toMatch(/^expires +\d{4}-/m);
  expect(await output('admin', 'access token list')).toMatch(/^app +[0-9a-f]{16} /m);

  const mistake = await attempt('admin', `access token revoke ${secret}`);
  expect(mistake).toMatchObject({ code: 2, err: expect.not.stringContaining(secret) });
  await output('admin', 'access token revoke app');
  expect((await attempt('app', 'whoami')).code).toBe(6);
  expect((await attempt('admin', 'access token revoke app')).code).toBe(3);
});

test('"work" hides its credential from commands, reads a rotated token, and reports a revocation', async () => {
  await createToken('runner', 'worker --function env');
  const stop = new AbortController();
  const environment = { ...environmentOf('runner'), GEARMESH_TOKEN: 'unused' };
  const { context, err } = testContext({ environment, signal: stop.signal });
  const ended = run(['work', 'env', '--token-file', tokenFile('runner'), '--', 'env'], context);
  try {
    const seen = await output('admin', 'submit env x --wait');
    expect(seen).toContain('GEARMESH_TLS_CA=');
    expect(seen).not.toContain('GEARMESH_TOKEN');
    await output('admin', 'access token rotate runner --overlap 0 --out', tokenFile('runner'));
    expect(await output('admin', 'submit env x --wait')).toContain('GEARMESH_FUNCTION=env');
    const before = err().length;
    await output('admin', 'access token revoke runner');
    await until(WAIT_MS, () => err().slice(before).includes('--token-file'));
  } finally {
    stop.abort();
    await ended;
  }
});

test('a client certificate has the roles that it is granted', async () => {
  const { certFile, keyFile } = await secure.ca.client('billing');
  const pair = ['--tls-cert', certFile, '--tls-key', keyFile];
  expect((await attempt('', 'access grants', ...pair)).code).toBe(6);
  const grant = { principal: 'cert:billing', role: 'admin', namespace: '*', function: '*' };
  for (const added of [true, false]) {
    expect(await json('admin', 'access grant cert:billing admin')).toMatchObject({
      grants: [{ ...grant, added }],
    });
  }
  expect(await json('', 'access grants cert:billing', ...pair)).toEqual({ grants: [grant] });
});

test('"ungrant" and "revoke" list the schedules that stay active', async () => {
  await createToken('cron', 'submitter --function report');
  const client = clientOf('cron');
  const { scheduleId: id } = await client.schedules
    .create({ minute: 0 }, 'report', '')
    .finally(() => client.close());
  const line = 'access ungrant token:cron submitter --function report';
  const err = expect.stringContaining('nothing was changed');
  expect(await attempt('admin', `${line} --function typo`)).toEqual({ code: 3, out: '', err });
  expect(await output('admin', line)).toContain(`${id}  default    report`);
  expect(await json('admin', 'access token revoke cron')).toMatchObject({
    schedules: [{ id, namespace: 'default', function: 'report' }],
  });
});

test('an export of the audit log can be continued and verified', async () => {
  await output('admin', 'access enforce off');
  expect(await json('admin', 'whoami')).toMatchObject({ enforced: false });
  const first = (await output('admin', 'access audit --json')).split('\n');
  await output('admin', 'access enforce on');
  expect(await json('admin', 'whoami')).toMatchObject({ enforced: true });
  const next = await output('admin', `access audit --json --after ${first.length}`);
  const file = secure.certificates.write('audit.jsonl', [...first, next].join('\n'));
  expect(await json('', 'access audit verify', file)).toMatchObject({
    verified: true,
    first: 1,
    last: first.length + 1,
  });
});

test.each(['queues list', 'submit f x', 'submit f x --wait', 'work f -- env'])(
  '"%s" reports a refusal or a TLS problem once, with its cure',
  async (line) => {
    const cases = [
      [{}, 6, '--token-file'],
      [{ GEARMESH_TOKEN: 'wrong' }, 6, '--token-file'],
      [{ GEARMESH_TOKEN: await secure.token(line.replaceAll(' ', ''), []) }, 6, 'gearmesh access grant'],
      [{ GEARMESH_TLS_CA: '' }, 4, 'add --tls-ca'],
      [{ GEARMESH_TLS_CA: 'system' }, 4, 'must name the CA'],
    ] as const;
    for (const [variables, code, cure] of cases) {
      const done = await gearmesh(line.split(' '), { environment: { ...environmentOf(''), ...variables } });
      expect(done).toEqual({ code, out: '', err: expect.stringContaining(cure) });
      expect(done.err.match(/^gearmesh: /gm)).toHaveLength(1);
    }
  },
);

test('"dev" starts nodes with TLS and access control, and suggests a command that works', async () => {
  const flags = await secure.flagsFor(secure.cluster.nodes[0]!);
  const dev = new CliProcess([
    'dev',
    '--nodes',
    '1',
    '--base-port',
    String(await freeDevPort(1)),
    '--',
    ...flags,
  ]);
  try {
    await dev.printed('Ctrl-C stops');
    const line = /npx gearmesh (status .*)/.exec(dev.stdout)![1]!;
    expect(await gearmesh(line.split(' '))).toMatchObject({
      code: 0,
      out: expect.stringContaining('leader n1'),
    });
  } finally {
    await dev.stop();
  }
});
