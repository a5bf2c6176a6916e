/** Goal: the command line, its commands, Gearman clients and the metrics show conditions, groups and rules as they are. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { GroupServiceClient } from '../../proto/gen/gearmesh/v1/group.js';
import type { Client } from '../../src/sdk/client/index.js';
import { run } from '../../src/tools/cli/main.js';
import { RawGearman } from '../support/gearman.js';
import { PlainHttp } from '../support/plain-http.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';
import { ROOT } from '../support/root.js';
import { gearmesh, testContext } from '../unit/tools/cli/context.js';

const ONCE = { retry: { maxAttempts: 1 } };
let cluster: RealCluster;
let client: Client;
let http: PlainHttp;

beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
  client = cluster.client();
  http = new PlainHttp(`http://${cluster.node('n1').http}`);
});

afterAll(async () => {
  await client.close();
  await cluster.remove();
});

const environment = () => ({ GEARMESH_ENDPOINT: cluster.endpoints.join(), PATH: process.env.PATH! });
const attempt = (line: string, ...more: string[]) =>
  gearmesh([...line.split(' '), ...more], { environment: environment() });

async function cli(line: string, ...more: string[]): Promise<string> {
  const { code, out, err } = await attempt(line, ...more);
  expect(code, err).toBe(0);
  return out.trim();
}

const succeed = async (fn: string, result = '') => http.call((await http.lease(fn)).to('done'), result);
const fail = async (fn: string) => http.call(`${(await http.lease(fn)).to('fail')}&retry=false`, 'broken');
const codesOf = async (id: string): Promise<string[]> =>
  JSON.parse(await cli(`jobs explain ${id} --json`)).reasons.map(({ code }: { code: string }) => code);

/** Returns a function that reads how much a series has risen since this call. */
async function riseOf(series: string): Promise<() => Promise<number>> {
  const scrape = () => cluster.node('n1').text('/metrics');
  const read = async () => {
    // The node caches a scrape for a moment. Each new one differs, at least in the CPU time of the process.
    const cached = await scrape();
    await until(WAIT_MS, async () => (await scrape()) !== cached);
    return Number((await scrape()).split(`\n${series} `)[1]!.split('\n')[0]);
  };
  const before = await read();
  return async () => (await read()) - before;
}

it.each<[string, (id: string, cleanUp?: false) => Promise<unknown>]>([
  ['SDK', (id, cleanUp) => client.groups.cancel(id, { cleanUp })],
  ['command', (id, cleanUp) => cli(`groups cancel ${id} --yes${cleanUp === false ? ' --no-clean-up' : ''}`)],
  [
    'HTTP',
    (id, cleanUp) => http.call(`POST groups/${id}/cancel${cleanUp === false ? '?clean-up=false' : ''}`, ''),
  ],
  [
    'stubs',
    async (groupId, cleanUp) => {
      const stub = new GroupServiceClient(cluster.endpoints[0]!, credentials.createInsecure());
      await new Promise((resolve) => stub.cancelGroup({ namespace: '', groupId, cleanUp }, resolve));
      stub.close();
    },
  ],
])(
  'a cancellation by %s lets the clean-up of a workflow run, unless it is told not to',
  async (how, cancel) => {
    const flow = client.workflow('order', { id: `order-${how}` });
    const charge = flow.job('charge', 'order.charge');
    const refund = flow.job('refund', 'order.refund', '', { after: { step: charge, on: 'undo' } });
    await flow.start();
    await cancel(flow.id);
    expect((await client.get(refund.id)).state).toBe('queued');
    await cancel(flow.id, false);
    expect((await client.get(refund.id)).state).toBe('cancelled');
  },
);

it.each(['by its key', 'of one step'])(
  'a cancellation %s lets the undo run, and only after the work that it reverses',
  async (how) => {
    const key = how.replaceAll(' ', '-');
    const flow = client.workflow('order');
    const charge = flow.job('charge', `${key}.pay`, '', { key });
    const ship = flow.job('ship', `${key}.ship`, '', { key, after: charge });
    const refund = flow.job('refund', `${key}.refund`, '', { key, after: { step: ship, on: 'undo' } });
    await flow.start();
    const lease = await http.lease(`${key}.pay`);
    await cli(how === 'by its key' ? `jobs cancel --key ${key}` : `jobs cancel ${ship.id}`);
    const states = () => Promise.all([ship, refund].map(async ({ id }) => (await client.get(id)).state));
    expect(await states()).toEqual(['scheduled', 'scheduled']);
    await http.call(lease.to('done'));
    expect(await states()).toEqual(['cancelled', 'queued']);
    expect(await cli(`jobs cancel --function ${key}.refund`)).toBe('1 job cancelled or asked to stop');
  },
);

describe('submit', () => {
  it('debounces, and explains the wait for the running job and its end', async () => {
    const replaced = await riseOf('gearmesh_jobs_replaced_total');
    const superseded = await riseOf('gearmesh_jobs_skipped_total{code="SUPERSEDED"}');
    const first = await cli('submit edit 1 -u doc --debounce 1h --debounce-max 2h');
    expect(await cli(`jobs explain ${first}`)).toMatch(/is scheduled for[\s\S]*has the unique key/);
    expect(await attempt('submit edit 2 -u doc --debounce 0')).toMatchObject({
      out: `${first}\n`,
      err: expect.stringContaining('has the new payload'),
    });
    const running = await http.lease('edit');
    expect(running.body).toBe('2');
    const second = await cli('submit edit 3 -u doc --unique-scope waiting --unique-replace');
    expect(await codesOf(second)).toEqual(['AFTER_SAME_KEY', 'WORKERS_BUSY', 'UNIQUE_KEY']);
    await http.call(running.to('fail'));
    expect(await cli(`jobs explain ${first}`)).toMatch(new RegExp(`was superseded at .*job ${second}`));
    const shown = await cli(`jobs get ${first}`);
    expect(shown).toMatch(/^state +cancelled \(superseded\)$/m);
    expect(shown).not.toContain('jobs retry');
    expect([await replaced(), await superseded()]).toEqual([1, 1]);
  });

  it.each(['-u a --throttle 1h', '--idempotency-key b', '-u c --unique-window 1h --unique-from-end'])(
    'joins an ended job with %s',
    async (flags) => {
      const windows = await riseOf('gearmesh_unique_windows');
      const id = await cli(`submit once x ${flags}`);
      await succeed('once', 'first');
      expect(await attempt(`submit once y ${flags}`)).toMatchObject({
        out: `${id}\n`,
        err: expect.stringContaining('this ended job (succeeded)'),
      });
      expect(await cli(`submit once y --wait ${flags}`)).toBe('first');
      expect(await windows()).toBe(1);
    },
  );

  it.each([
    ['--debounce 1s', '--debounce requires --unique'],
    ['--throttle 1s', '--throttle requires --unique'],
    ['-u k --debounce 30', 'a duration with a unit'],
    ['-u k --debounce 1s --delay 1s', '--debounce cannot be combined with --delay'],
    ['-u k --debounce 2s --debounce-max 1s', '--debounce-max is shorter than --debounce'],
    ['-u k --unique-from-end', '--unique-from-end requires --unique-window'],
    ['-u k --idempotency-key k', '--idempotency-key cannot be combined with --unique'],
    ['--idempotency-key=', 'the value of --idempotency-key is empty'],
    ['--group=', 'the value of --group is empty'],
    ['--after=', 'Expected the id of a job'],
    ['--after failed:group:', 'Expected the id of a job'],
  ])('rejects %s', async (flags, message) => {
    expect(await attempt(`submit never x ${flags}`)).toMatchObject({
      code: 2,
      err: expect.stringContaining(message),
    });
  });
});

describe('groups', () => {
  it('show a workflow from its start through a failure to its repair', async () => {
    const skipped = await riseOf('gearmesh_jobs_skipped_total{code="SKIPPED"}');
    const blocked = await riseOf('gearmesh_jobs_blocked');
    const failedGroups = await riseOf('gearmesh_groups{state="failed"}');
    expect(await cli('groups create --id order:7 --name order --keep')).toBe('order:7');
    const step = (line: string) => cli(`submit ${line} --group order:7`);
    const charge = await step('charge x');
    const pack = await step(`pack x --after ${charge}`);
    const ship = await step(`ship x --after ${pack}`);
    const warn = await step(`warn x --after failed:${charge} --meta step=warn\u202e`);
    const last = await cli('submit last x --after group:order:7');
    expect(await blocked()).toBe(4);
    expect(await cli(`jobs explain ${pack}`)).toContain(
      `waits for the success of job ${charge} (charge, queued)`,
    );
    expect(await cli(`jobs explain ${last}`)).toMatch(/until it is closed: gearmesh groups close order:7$/m);
    expect(await cli(`jobs get ${warn}`)).toMatch(
      new RegExp(`^group +order:7$[\\s\\S]*^conditions:\n  failure of job ${charge}: open$`, 'm'),
    );
    expect(await cli('groups close order:7')).toBe('order:7: closed; 0 of 4 succeeded, 4 unfinished');
    expect((await attempt('groups wait order:7 --timeout 200ms')).code).toBe(5);

    await fail('charge');
    await succeed('warn');
    expect(await attempt('groups wait order:7')).toMatchObject({
      code: 1,
      err: expect.stringContaining('failed; 1 of 4 succeeded, 1 failed, 2 skipped'),
    });
    const shown = await cli('groups get order:7');
    expect(shown).toMatch(/^progress +\[#{20}\] 4 of 4 ended$/m);
    expect(shown).toMatch(
      /● +charge +failed .*\n +│\n +├─● +pack +skipped +charge .*\n +│ │\n +│ ● +ship +skipped +pack /,
    );
    expect(shown).toMatch(new RegExp(`failed members:\n.*\n  ${charge} +charge +failed +ERROR: broken\n\n`));
    expect(shown).not.toContain('\u202e');
    expect(await cli('groups get order:7 --mermaid')).toContain('s0 -. failed .-> s3');
    expect(JSON.parse(await cli('groups get order:7 --json'))).toEqual(
      (await http.call('GET groups/order:7')).json,
    );
    expect(await codesOf(ship)).toEqual(['ENDED', 'CONDITION_UNMET', 'GROUP']);
    expect(await cli(`jobs explain ${ship}`)).toMatch(
      new RegExp(`was skipped at [\\s\\S]*gearmesh jobs retry ${charge}$`, 'm'),
    );
    expect([await skipped(), await failedGroups(), await blocked()]).toEqual([3, 1, 0]);

    expect(await cli('jobs retry --group order:7 --state failed')).toBe('1 job queued again');
    for (const fn of ['charge', 'pack', 'ship']) await succeed(fn);
    expect(await cli('groups wait order:7')).toBe('order:7: succeeded; 4 of 4 succeeded');
    expect(JSON.parse(await cli('jobs list --group order:7 --json')).jobs).toHaveLength(4);
    expect(await cli('groups list --name order --state succeeded')).toMatch(
      /^id .*\norder:7 +order +succeeded .*$/,
    );
  });

  it('are cancelled and deleted only after a confirmation', async () => {
    const id = await cli('groups create');
    const inner = await cli(`groups create --parent ${id}`);
    await cli(`submit unwanted x --group ${inner}`);
    expect(await cli(`groups list --parent ${id}`)).toContain(inner);
    for (const line of [`groups cancel ${id}`, `groups delete ${id}`, `jobs cancel --group ${id}`])
      expect(await attempt(line)).toMatchObject({ code: 2, err: expect.stringContaining('add --yes') });
    expect((await attempt(`groups delete ${id} --yes`)).code).toBe(7);
    for (const [stdin, code, state] of [
      ['n\n', 130, 'open'],
      ['y\n', 0, 'cancelled'],
    ] as const) {
      const { context, err } = testContext({ stdin, environment: environment() });
      Object.assign(context.stdin, { isTTY: true });
      expect(await run(['groups', 'cancel', id], context)).toBe(code);
      expect(err()).toContain('with 1 unfinished job');
      expect((await client.groups.get(id)).state).toBe(state);
    }
    expect(await cli(`groups get ${id}`)).toMatch(/unwanted +cancelled +CANCELLED/);
    await cli(`groups delete ${id} --yes`);
    for (const line of [`groups get ${id}`, `submit f x --group ${id}`, `submit f x --after group:${id}`])
      expect((await attempt(line)).code, line).toBe(3);
  });
});

describe('work', () => {
  function work(fn: string, ...command: string[]): void {
    const stop = new AbortController();
    const ended = gearmesh(['work', fn, '--', ...command], {
      environment: environment(),
      signal: stop.signal,
    });
    onTestFinished(async () => {
      stop.abort();
      await ended;
    });
  }

  it('passes small and large inputs in the order of the conditions', async () => {
    const results = ['ü\n', randomBytes(400_000).toString('hex'), ''];
    const after: string[] = [];
    for (const result of results) {
      after.unshift(await http.submit('part'));
      await succeed('part', result);
    }
    work('join', 'sh', join(ROOT, 'examples/agent/join.sh'));
    const joined = await (await client.run('join', '', { after, ...ONCE }).result).text();
    expect(joined === results.toReversed().join('')).toBe(true);
  });

  it('names the group, and fails the attempt if an input cannot be read', async () => {
    work('eval', 'sh', '-c', 'eval "$(cat)"');
    const { id: groupId } = await client.groups.create({ id: 'a b' });
    const script = 'echo "$GEARMESH_GROUP_ID"; echo inputs >&3; head -n 1 <&3';
    const member = await client.run('eval', script, { groupId }).result;
    expect(await member.text()).toBe('a b\n[]\n');
    await client.groups.close(groupId);
    await expect(client.run('eval', script, { after: { groupId }, ...ONCE }).result).rejects.toThrow(
      'create it with keep',
    );
    const foreign = `echo input ${member.jobId} >&3; head -c 1 <&3`;
    await expect(client.run('eval', foreign, ONCE).result).rejects.toThrow('is not an input');
  });
});

describe('a Gearman client', () => {
  async function joining(fn: string): Promise<[raw: RawGearman, handle: string]> {
    const raw = await RawGearman.open(cluster.node('n1').gearman);
    onTestFinished(() => raw.end());
    await raw.send('OPTION_REQ', 'exceptions').expect('OPTION_RES');
    return [raw, await raw.submit('SUBMIT_JOB', fn, 'key', 'ignored')];
  }

  it.each([
    ['succeeded', succeed, 'WORK_COMPLETE'],
    ['succeeded', fail, 'WORK_FAIL'],
    ['failed', succeed, 'WORK_FAIL'],
  ] as const)('that joins a job with the condition %s gets its end (%#)', async (on, end, packet) => {
    const notNeeded = await riseOf('gearmesh_jobs_skipped_total{code="NOT_NEEDED"}');
    const { jobId } = await client.submit('before', '');
    await client.submit('blocked', '', { uniqueKey: 'key', after: { jobId, on } });
    const [raw, handle] = await joining('blocked');
    expect((await raw.send('GET_STATUS', handle).expect('STATUS_RES')).split('\0').slice(1, 3)).toEqual([
      '1',
      '0',
    ]);
    await end('before');
    if (packet === 'WORK_COMPLETE') await succeed('blocked');
    expect(await raw.expect(packet)).toContain(handle);
    expect(await notNeeded()).toBe(on === 'failed' ? 1 : 0);
  });

  it('gets WORK_FAIL for a superseded job, and an exception for the same code of a worker', async () => {
    const [first] = await joining('stale');
    const running = await http.lease('stale');
    await client.submit('stale', 'newer', { debounce: { key: 'key', ms: 0 } });
    const [second] = await joining('stale');
    await http.call(running.to('release'));
    await first.expect('WORK_FAIL');
    await http.call(`${(await http.lease('stale')).to('fail')}&retry=false&code=SUPERSEDED`, 'own');
    expect(await second.expect('WORK_EXCEPTION')).toContain('own');
  });
});
