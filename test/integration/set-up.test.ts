/** Goal: `apply` and `export` on a real secure cluster change exactly what a file declares, and prune only what its set has made. */
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Access } from '../../src/sdk/client/administration/access.js';
import { Queues } from '../../src/sdk/client/administration/queues.js';
import { Client } from '../../src/sdk/client/index.js';
import { ROOT } from '../support/root.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { type CommandOutcome, type ContextOptions, gearmesh } from '../unit/tools/cli/context.js';

let secure: SecureCluster;
let admin: Client;

beforeAll(async () => {
  secure = await SecureCluster.start();
  admin = secure.cluster.client();
});
afterEach(() => void vi.restoreAllMocks());
afterAll(async () => {
  await admin.close();
  await secure.remove();
});

interface Options extends ContextOptions {
  readonly token?: string;
}

function attempt(
  line: string,
  { token = secure.adminToken, ...options }: Options = {},
): Promise<CommandOutcome> {
  const environment = {
    GEARMESH_ENDPOINT: secure.cluster.endpoints.join(),
    GEARMESH_TLS_CA: secure.ca.certFile,
    GEARMESH_TOKEN: token,
  };
  return gearmesh(line.split(' '), { ...options, environment });
}

async function cli(line: string, options: Options = {}): Promise<string> {
  const { code, out, err } = await attempt(line, options);
  expect(code, out + err).toBe(0);
  return out.trim();
}

/** Returns a file whose set and only namespace have this name. The lines begin at line 4. */
const fileOf = (name: string, ...lines: string[]): string =>
  `set: ${name}\nnamespaces:\n  ${name}:${lines.length === 0 ? ' {}' : ''}\n${lines.map((line) => `    ${line}\n`).join('')}`;

const apply = async (stdin: string, flags = ''): Promise<string[]> =>
  (await cli(`apply - ${flags}`.trim(), { stdin })).split('\n');

/** Returns what the cluster has in a namespace, except what other sets declare. */
const stateOf = async (name: string): Promise<unknown> =>
  JSON.parse(await cli(`export ${name} --json`)).namespaces[name];

async function auditLength(): Promise<number> {
  let length = 0;
  for await (const _ of admin.access.listAudit()) length++;
  return length;
}

function clientOf(namespace: string): Client {
  const { cluster, tls, adminToken: token } = secure;
  const client = new Client({ endpoints: cluster.endpoints, tls, token, namespace });
  onTestFinished(() => client.close());
  return client;
}

it('applies the example, and a dry run or a repetition changes nothing', async () => {
  const line = `apply ${join(ROOT, 'examples/teams.yaml')}`;
  const before = await auditLength();
  const dry = await attempt(`${line} --dry-run`);
  expect([dry.code, await auditLength()]).toEqual([10, before]);
  expect(`${await cli(line)} (dry run: nothing was applied)`).toBe(dry.out.trim());

  expect(await admin.namespaces.list()).toMatchObject([
    { name: 'ml', quota: { jobs: 0, functions: 500, running: 200 } },
    { name: 'shop', quota: { jobs: 100_000, bytes: 2 ** 30 } },
  ]);
  const shop = clientOf('shop');
  expect(await shop.queues.get('mail')).toMatchObject({
    flow: { all: { starts: 100, perMs: 60_000 } },
    defaults: { retryForMs: 2 * 86_400_000 },
  });
  expect(await shop.queues.getKey('sync', 'acme')).toMatchObject({ weight: 3, limit: undefined });
  expect((await shop.schedules.list().next()).value).toMatchObject({ set: 'teams', name: 'nightly' });
  expect(await clientOf('ml').limits.list()).toMatchObject([
    { cost: 190_000, functions: ['summarise', 'translate'] },
  ]);
  expect(await admin.access.listGrants({ principal: 'cert:shop-web' })).toMatchObject(
    ['mail', 'sync'].map((fn) => ({ role: 'submitter', namespace: 'shop', function: fn })),
  );

  const after = await auditLength();
  for (const flags of ['', ' --prune', ' --dry-run --prune'])
    expect(await cli(line + flags)).toBe('teams: no differences');
  expect(await auditLength()).toBe(after);
});

it('shows drift with the old and the new value, and corrects it', async () => {
  const file = (every: string): string =>
    fileOf(
      'drift',
      'queues: { mail: { running: 20, attempts: 3, rate: none } }',
      `schedules: [{ name: a, function: f, every: ${every}, zone: utc }]`,
    );
  await apply(file('60s'));
  await cli('queues limit mail -n drift --running 5 --rate 1/s --key-running 2');
  await cli('queues defaults mail -n drift --at-most-once');
  const { code, out } = await attempt('apply - --dry-run --json', { stdin: file('1m') });
  expect(code).toBe(10);
  expect(JSON.parse(out).changes).toMatchObject([
    { action: 'changed', kind: 'queue', namespace: 'drift', names: ['mail'] },
  ]);
  expect(JSON.parse(out).changes[0].values).toContainEqual({ key: 'rate', old: '1/s', new: null });
  const lines = await apply(file('5m'));
  expect(lines[0]).toMatch(/^changed {2}drift: queue mail: running 5 -> 20, rate 1\/s -> \(not set\), /);
  expect(lines[1]).toMatch(/^changed {2}drift: schedule a: every 1m -> 5m/);
  expect(await stateOf('drift')).toMatchObject({ schedules: [{ every: '5m' }] });
  expect(await stateOf('drift')).toHaveProperty('queues', {
    mail: { running: 20, 'key-running': 2, attempts: 3 },
  });
  expect(await apply(file('5m'))).toEqual(['drift: no differences']);
});

it('prunes what the set has made, and nothing that existed before', async () => {
  await cli('queues limit mail -n prune --running 5 --jobs-max 9 --create');
  await cli('namespaces limit prune --jobs 50');
  await cli('access grant cert:old worker -n prune');
  await cli('limits set old a -n prune --running 1 --create');
  await cli('schedules create vacuum -n prune --every 1d --unique db');
  await apply(
    fileOf(
      'prune',
      'quota: { jobs: 50, bytes: 1MiB }',
      'grants: [{ principal: "cert:old", role: worker }, { principal: "cert:new", role: worker }]',
      'queues: { mail: { running: 7, ordered: true, at-most-once: true, keep: 0, keys: { k: { running: 1, weight: 2 } } } }',
      'shared-limits: { old: { functions: [a], starts: 1, per: 1s, default-cost: 0 }, new: { functions: [b] } }',
      'schedules: [{ name: old, function: vacuum, every: 1d, unique: db }, { name: new, function: f, every: 1d }]',
    ),
  );
  const whole = await stateOf('prune');
  const kept = await apply(fileOf('prune'));
  expect(kept).toContain('kept     prune: grant cert:new worker (no longer declared: --prune removes it)');
  expect(kept).toContain('kept     prune: queue mail: running 7 (not made by the set)');
  expect(await stateOf('prune')).toEqual(whole);

  expect(await apply(fileOf('prune'), '--prune')).toContain('removed  prune: grant cert:new worker');
  expect(await stateOf('prune')).toEqual({
    quota: { jobs: 50 },
    grants: [{ principal: 'cert:old', role: 'worker' }],
    queues: { mail: { running: 7, 'jobs-max': 9 } },
    'shared-limits': { old: { functions: ['a'], running: 1 } },
    schedules: [{ name: 'old', function: 'vacuum', every: '1d', unique: 'db' }],
  });
  expect((await admin.access.listSetUps()).map(({ name }) => name)).not.toContain('prune');
});

it('leaves an undeclared schedule and its pause untouched while it changes another', async () => {
  const old = '{ name: old, function: f, every: 1d, attempts: 2, payload: { n: 1 } }';
  await apply(fileOf('stay', `schedules: [${old}]`));
  const { schedules } = clientOf('stay');
  const { id } = (await schedules.list().next()).value!;
  await schedules.pause(id);
  const before = await schedules.get(id, { view: 'full' });
  await apply(fileOf('stay', 'schedules: [{ name: new, function: f, every: 1d }]'));
  expect(await schedules.get(id, { view: 'full' })).toEqual(before);
});

it('gives a key the other limit of its queue, and lets functions change their shared limits', async () => {
  const file = (rate: string, a: string, b: string): string =>
    fileOf(
      'move',
      `queues: { f: { key-rate: ${rate}, keys: { k: { running: 9 } } } }`,
      `shared-limits: { a: { functions: [${a}], running: 1 }, b: { functions: [${b}], running: 2 } }`,
    );
  await apply(file('1/s', 'x', 'y, z'));
  await apply(file('2/s', 'y', 'x, z'));
  expect(await stateOf('move')).toEqual({
    queues: { f: { 'key-rate': '2/s', keys: { k: { running: 9, rate: '2/s' } } } },
    'shared-limits': { a: { functions: ['y'], running: 1 }, b: { functions: ['x', 'z'], running: 2 } },
  });
});

describe('two sets', () => {
  const file = (set: string, fn: string, keys: string): string =>
    `set: ${set}\nnamespaces:\n  both:\n    queues: { ${fn}: { ${keys} } }\n`;
  const runningOf = async (fn: string): Promise<number> =>
    (await clientOf('both').queues.get(fn)).flow.all.running;

  it('cannot declare the same value, but one can take over what the other has left', async () => {
    await apply(file('one', 'f', 'running: 1'));
    await apply(file('two', 'f', 'attempts: 2'));
    expect(await attempt('apply -', { stdin: file('two', 'f', 'running: 2') })).toMatchObject({
      code: 7,
      err: expect.stringContaining(
        'stdin:4: namespaces.both.queues.f.running: is also declared by the set one',
      ),
    });
    expect((await attempt('export two')).err).toMatch(/what other sets declare \(.*one/);
    await apply(file('one', 'f', ''));
    await apply(file('two', 'f', 'running: 1'));
    await apply(file('one', 'f', ''), '--prune');
    expect(await runningOf('f')).toBe(1);
    await apply(file('two', 'f', ''), '--prune');
    expect(await runningOf('f')).toBe(0);
  });

  it('cannot claim the same value at the same time', async () => {
    vi.spyOn(Access.prototype, 'recordSetUp').mockImplementationOnce(async function (this: Access, ...args) {
      await apply(file('first', 'g', 'running: 1'));
      return this.recordSetUp(...args);
    });
    expect(await attempt('apply -', { stdin: file('second', 'g', 'running: 2') })).toMatchObject({ code: 7 });
    expect(await apply(file('first', 'g', 'running: 1'))).toEqual(['first: no differences']);
  });
});

describe('what the cluster would refuse', () => {
  beforeAll(() => cli('limits set taken t -n bad --running 1 --create'));

  it.each([
    [
      'grants: [{ principal: "token:nobody", role: viewer }]',
      3,
      'grants[0].principal: is not the name of a token',
    ],
    ['queues: { f: { stop-after-failure: true } }', 2, 'queues.f.stop-after-failure: needs "ordered: true"'],
    ['queues: { f: { backoff: 1h, backoff-max: 1m } }', 2, 'queues.f.backoff-max: 1m is shorter'],
    ['queues: { f: { run-timeout: 400d } }', 2, 'queues.f.run-timeout: must be from'],
    ['shared-limits: { l: { functions: [f], cost: 1 } }', 2, 'shared-limits.l.per: is required'],
    ['shared-limits: { l: { functions: [f], per: 1s } }', 2, 'shared-limits.l.per: has no effect'],
    [
      'shared-limits: { l: { functions: [f], cost: 1, per: 2d } }',
      2,
      'shared-limits.l.per: expected 10ms to 1d',
    ],
    [
      'shared-limits: { l: { functions: [t] } }',
      7,
      'shared-limits.l.functions: t also has the shared limit taken',
    ],
    [
      'schedules: [{ name: a, function: f, every: 1h }, { name: b, function: f, cron: "61 * * * *" }]',
      2,
      'schedules[1].cron: ',
    ],
    ['schedules: [{ name: a, function: f, every: 1h, zone: Mars/Base }]', 2, 'schedules[0].zone: '],
  ])('%s changes nothing', async (line, code, problem) => {
    const before = await auditLength();
    const stdin = `${fileOf('bad', line)}  fine: { queues: { f: { running: 1 } } }\n`;
    expect(await attempt('apply -', { stdin })).toEqual({
      code,
      out: '',
      err: expect.stringContaining(`stdin:4: namespaces.bad.${problem}`),
    });
    expect(await auditLength()).toBe(before);
  });

  it('includes the limits of the cluster', async () => {
    const { functionsMax } = await admin.cluster.getSettings();
    // Near this limit the cluster drops unused functions, so their number is not stable.
    await admin.cluster.changeSettings({ functionsMax: 1 });
    onTestFinished(async () => void (await admin.cluster.changeSettings({ functionsMax })));
    const stdin = fileOf(
      'bad',
      'queues:',
      ...['a', 'b'].map((fn) => `  ${fn}: { keys: { k: { weight: 2 } } }`),
    );
    expect(await attempt('apply -', { stdin })).toMatchObject({
      code: 8,
      err: expect.stringMatching(
        /stdin:\d: namespaces.bad.queues.[ab].keys.k: would exceed limits.functions-max/,
      ),
    });
  });

  it('includes the quota that the file itself sets', async () => {
    const stdin = fileOf('small', 'quota: { functions: 1 }', 'shared-limits: { l: { functions: [a, b] } }');
    expect(await attempt('apply -', { stdin })).toMatchObject({
      code: 8,
      err: expect.stringContaining(
        'stdin:5: namespaces.small.shared-limits.l: would exceed the quota of small',
      ),
    });
    expect(await stateOf('small')).toBeUndefined();
  });

  it('includes a caller that is no administrator', async () => {
    const token = await secure.token('team', [{ role: 'operator', namespace: 'bad' }]);
    const stdin = fileOf('bad', 'queues: { f: { running: 1 } }');
    expect(await attempt('apply -', { stdin, token })).toMatchObject({ code: 6, out: '' });
    expect(await stateOf('bad')).not.toHaveProperty('queues');
  });
});

it('does not let a caller prune its own last grant as administrator', async () => {
  const token = await secure.token('deploy', []);
  await apply('{ set: lock, namespaces: {}, grants: [{ principal: "token:deploy", role: admin }] }');
  const stdin = '{ set: lock, namespaces: {} }';
  expect(await attempt('apply - --prune', { stdin, token })).toMatchObject({
    code: 7,
    err: expect.stringContaining('is the last grant that makes you (token:deploy) an administrator'),
  });
  await cli('apply -', { stdin, token });
  await cli('apply - --prune', { stdin });
  expect(await admin.access.listGrants({ principal: 'token:deploy' })).toEqual([]);
});

describe('an interrupted apply', () => {
  /** Stops the command before it changes its second queue. */
  async function interrupt(stdin: string, flags = ''): Promise<void> {
    const stop = new AbortController();
    const { limit } = Queues.prototype;
    vi.spyOn(Queues.prototype, 'limit').mockImplementationOnce(function (this: Queues, ...args) {
      return limit.apply(this, args).finally(() => stop.abort());
    });
    expect(await attempt(`apply - ${flags}`.trim(), { stdin, signal: stop.signal })).toMatchObject({
      code: 130,
      err: expect.stringContaining('the apply is incomplete'),
    });
  }
  const QUEUES = 'queues: { a: { running: 1 }, b: { running: 2 } }';

  it('is completed by a repetition, also while it prunes', async () => {
    await interrupt(fileOf('stop', QUEUES));
    expect(await apply(fileOf('stop', QUEUES))).toEqual([
      'created  stop: queue b: running 2',
      'stop: 1 created, 0 changed, 0 removed',
    ]);
    await interrupt(fileOf('stop'), '--prune');
    expect(await stateOf('stop')).toEqual({ queues: { b: { running: 2 } } });
    await apply(fileOf('stop'), '--prune');
    expect(await stateOf('stop')).toBeUndefined();
  });

  it('leaves only what a later file can prune', async () => {
    await interrupt(fileOf('half', QUEUES));
    expect(await apply(fileOf('half'), '--prune')).toContain('removed  half: queue a: running 1');
  });
});

it('exports a cluster so that applying the output changes nothing', async () => {
  const client = clientOf('true');
  for (const fn of ['007', '__proto__', '<<', 'null', 'a: b', 'ü\u202e']) {
    await client.queues.limit(fn, {
      all: { running: 3, starts: 5, perMs: 90_000 },
      ordered: true,
      stopAfterFailure: true,
    });
    await client.queues.limitKey(fn, '1.10', { limit: { running: 0, starts: 0 }, pauseMs: 60_000 });
    await client.queues.setDefaults(fn, {
      retryForMs: 1e6,
      multiplier: 1.2345,
      jitter: 0,
      failedRetentionMs: 0,
    });
  }
  await client.namespaces.limit('true', { bytes: 1_025, running: 1 });
  await client.queues.limit('007', { high: 2, low: 1 });
  await client.limits.set('l', { functions: ['007', 'a: b'], starts: 1, perMs: 10, defaultCost: 0 });
  await admin.access.grant({ principal: 'oidc:a b', role: 'monitor', namespace: 't*', function: 'x*' });
  const payloads = [
    undefined,
    '',
    '007',
    'a\r\n\tb\u0085 ',
    null,
    5,
    { b: [1.5, '1', true], payload: { '<<': 1 } },
    2n ** 60n,
  ];
  const common = { function: 'f', cron: '@every 90s' };
  const { ids } = await client.schedules.apply('all', [
    ...payloads.map((payload, at) => ({ ...common, name: `${at}`, payload })),
    { ...common, name: 'bytes', payload: Uint8Array.of(255) },
    {
      ...common,
      name: 'once',
      paused: true,
      retry: { atMostOnce: true },
      runTimeoutMs: 0,
      resultRetentionMs: 0,
    },
    {
      name: 'every key',
      function: 'f',
      cron: '0 9 * * mon',
      timeZone: 'Europe/Berlin',
      payload: '{ "a": 1 }',
      contentType: 'application/json',
      startAt: new Date('2030-01-01T00:00:00.001Z'),
      endAt: new Date('2031-01-01'),
      gap: 'skip',
      fold: 'both',
      overlap: 'replace',
      jitterMs: 1_500,
      catchUpMax: 0,
      catchUpWindowMs: 60_000,
      key: '01',
      uniqueKey: 'u',
      priority: 'low',
      retry: { maxAttempts: 4, maxBackoffMs: 60_000, jitter: 0 },
      metadata: { z: '1.0', a: '' },
    },
  ]);
  await client.schedules.pause(ids['0']!);
  await client.schedules.resume(ids.once!);

  for (const flags of ['', ' --json']) {
    const { out, err } = await attempt(`export all${flags}`);
    expect(err.match(/cannot declare it: .*/g)).toEqual([
      'cannot declare it: true: queue 007: jobs-max',
      'cannot declare it: true: schedule bytes',
    ]);
    expect(out).toContain('oidc:a b');
    expect(await apply(out, '--dry-run --prune')).toEqual(['all: no differences']);
  }
  const { queues, schedules } = JSON.parse(await cli('export all --json')).namespaces.true;
  expect([Object.keys(queues).length, schedules.length]).toEqual([6, 10]);
  expect(await cli('export all')).not.toContain(secure.adminToken);
});

it('counts the payloads of schedules for the quota, in a set and in an update', async () => {
  const client = clientOf('timed');
  await cli('namespaces limit timed --bytes 1KiB');
  const entry = (name: string, size: number) => ({
    name,
    function: 'f',
    payload: 'x'.repeat(size),
    cron: '@yearly',
  });
  await client.schedules.apply('s', [entry('a', 600)]);
  await expect(client.schedules.apply('s', [entry('a', 600), entry('b', 600)])).rejects.toThrow(
    'quota of the namespace timed',
  );
  const { ids } = await client.schedules.apply('s', [entry('b', 900)]);
  await expect(client.schedules.update(ids.b!, { payload: 'x'.repeat(1_100) })).rejects.toThrow(
    'quota of the namespace timed',
  );
  await client.schedules.delete(ids.b!);
  expect((await client.namespaces.list()).find(({ name }) => name === 'timed')!.used.bytes).toBe(0);
});

it('refuses a handler of failures that neither the cluster nor the file has, and exports one', async () => {
  const file = (...more: string[]): string =>
    fileOf('paged', 'queues:', '  mail: { on-failure: page }', ...more);
  expect(await attempt('apply -', { stdin: file() })).toMatchObject({
    code: 3,
    err: expect.stringContaining('"page: {}"'),
  });
  await apply(file('  page: {}'));
  expect(await stateOf('paged')).toEqual({ queues: { mail: { 'on-failure': 'page' }, page: {} } });
  expect(await apply(file())).toEqual(['paged: no differences']);
});
