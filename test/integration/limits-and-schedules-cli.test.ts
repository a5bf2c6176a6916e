/** Goal: keys, limits and schedules work through the SDK and the command line, and a change affects only what it names. */

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Client, JobInfo, ListOptions } from '../../src/sdk/client/index.js';
import { JobIdGenerator } from '../../src/sdk/client/submission/ulid.js';
import { type Handler, NonRetryableError, ReleaseJob, Worker } from '../../src/sdk/worker/index.js';
import { RealCluster } from '../support/real-cluster.js';
import { gearmesh } from '../unit/tools/cli/context.js';

const POLL = { timeout: 30_000 };
let cluster: RealCluster;
let client: Client;

beforeAll(async () => {
  cluster = await RealCluster.start();
  client = cluster.client();
});

afterAll(async () => {
  await client.close();
  await cluster.remove();
});

const attempt = (line: string, ...more: string[]): ReturnType<typeof gearmesh> =>
  gearmesh([...line.split(' '), ...more], {
    environment: { GEARMESH_ENDPOINT: cluster.endpoints.join() },
    stdin: 'from stdin',
  });

async function cli(line: string, ...more: string[]): Promise<string> {
  const { code, out, err } = await attempt(line, ...more);
  expect(code, err).toBe(0);
  return out.trim();
}

const neverEnds: Handler = async (_, { signal }) => void (await once(signal, 'abort'));

async function serve(fn: string, handler: Handler, node = 0): Promise<Worker> {
  const worker = new Worker({ endpoints: cluster.endpoints[node]!, concurrency: 8 }).handle(fn, handler);
  onTestFinished(() => worker.stop({ timeoutMs: 0 }));
  await worker.start();
  return worker;
}

async function submit(fn: string, keys: string): Promise<string[]> {
  const results = await client.submitMany(
    [...keys].map((key) => ({ function: fn, key })),
    { allOrNothing: true },
  );
  return results.map(({ jobId }) => jobId);
}

async function listed(options: ListOptions): Promise<JobInfo[]> {
  const jobs: JobInfo[] = [];
  for await (const job of client.list(options)) jobs.push(job);
  return jobs;
}

describe('limits', () => {
  /** Submits five jobs of the key "a" and one of "b" to two workers. Returns the keys that run, and why the fifth job waits. */
  async function limited(fn: string, flags: string): Promise<{ running: string; why: string }> {
    await cli(`queues limit ${fn} ${flags} --create`);
    await Promise.all([serve(fn, neverEnds, 0), serve(fn, neverEnds, 1)]);
    const ids = await submit(fn, 'aaaaa');
    await cli(`submit ${fn} x --key b`);
    const running = (await listed({ function: fn, states: ['running'] })).map(({ key }) => key).join('');
    return { running, why: await cli(`jobs explain ${ids[4]}`) };
  }

  it('limit the running jobs of a function across workers at two nodes', async () => {
    const { running, why } = await limited('running', '--running 2');
    expect(running).toBe('aa');
    expect(why.split('\n').slice(1)).toEqual([
      '- the function running has reached its concurrency limit of 2: 2 jobs are running',
      '- the job is number 3 in the line of the key "a"; this line takes turns with 1 other key',
    ]);
    expect(await cli('queues list')).toMatch(/^running .* 4 held by limits$/m);
  });

  it('limit the running jobs of each key, and do not block other keys', async () => {
    const { running, why } = await limited('key-running', '--key-running 3');
    expect(running).toBe('aaab');
    expect(why).toContain('the key "a" has reached its concurrency limit of 3');
  });

  it('limit the rate of a function', async () => {
    const { running, why } = await limited('rate', '--rate 3/h');
    expect(running).toBe('aaa');
    expect(why).toMatch(
      /the function rate has reached its rate limit of 3 starts per 1h; the next job can start at 2/,
    );
  });

  it('limit the rate of each key', async () => {
    const { running, why } = await limited('key-rate', '--key-rate 1/2h');
    expect(running).toBe('ab');
    expect(why).toContain('the key "a" has reached its rate limit of 1 start per 2h');
  });

  it('run one job of an ordered key at a time', async () => {
    const { running, why } = await limited('ordered', '--ordered');
    const [first] = await listed({ function: 'ordered' });
    expect(running).toBe('ab');
    expect(why).toContain(`the jobs of the key "a" run in order, and job ${first!.id} has not ended`);
  });

  it('keep the order of a key after a failure, and name the command that continues it', async () => {
    await cli('queues limit stops --ordered --stop-after-failure --create');
    const started: string[] = [];
    await serve('stops', (job) => {
      if (started.push(job.id) === 1) throw new NonRetryableError('no');
    });
    const ids = await submit('stops', 'aaa');
    await expect(client.watch(ids[0]!).result).rejects.toThrow('no');
    await cli(/blocks the key "a".*: gearmesh (.*)/.exec(await cli(`jobs explain ${ids[1]}`))![1]!);
    await client.watch(ids[2]!).result;
    expect(started).toEqual([ids[0], ...ids]);
  });

  it('share a worker between keys by their weights, whatever their backlogs', async () => {
    await cli('queues key shared b --weight 3 --create');
    await submit('shared', 'a'.repeat(500) + 'b'.repeat(10));
    const worker = await serve('shared', neverEnds);
    await expect.poll(() => worker.active, POLL).toBe(8);
    expect(JSON.parse(await cli('queues keys shared --sort running --limit 1 --json'))).toMatchObject({
      keys: [{ key: 'b', running: 6, waiting: 4, weight: 3 }],
      more: true,
    });
    const keys: string[] = [];
    for await (const { key } of client.queues.keys('shared', { pageSize: 1 })) keys.push(key);
    expect(keys.sort()).toEqual(['a', 'b']);
  });

  it('let a worker pause one key', async () => {
    await serve('paused', (job, ctx) => {
      if (job.text() === '429') throw ctx.later({ afterMs: 3_600_000, pauseKey: true });
    });
    for (const key of ['-a', undefined]) await client.submit('paused', '429', { key });
    await expect.poll(async () => (await client.queues.get('paused')).scheduled, POLL).toBe(2);
    const { jobId } = await client.submit('paused', '', { key: '-a' });
    for (const key of ['b', undefined]) await client.run('paused', '', { key }).result;
    await cli(/the key "-a" is paused.*: gearmesh (.*)/.exec(await cli(`jobs explain ${jobId}`))![1]!);
    await client.watch(jobId).result;
  });

  it('keep their values when another limit changes', async () => {
    await client.queues.limit('kept', { low: 7 });
    await Promise.all(
      ['--running 1', '--rate 2/s', '--key-running 3', '--key-rate 4/min', '--ordered'].map((flag) =>
        cli(`queues limit kept ${flag} --create`),
      ),
    );
    const flow = {
      all: { running: 1, starts: 2, perMs: 1_000 },
      perKey: { running: 3, starts: 4, perMs: 60_000 },
      ordered: true,
    };
    expect(await client.queues.get('kept')).toMatchObject({ flow, jobsMax: { low: 7 } });
    await cli('queues limit kept --jobs-max 9');
    await cli('queues limit kept --rate none --no-ordered');
    await expect(client.queues.limit('kept', { running: 5 } as never)).rejects.toThrow(
      'limits.running: unknown field',
    );
    expect(await client.queues.get('kept')).toMatchObject({
      flow: { ...flow, all: { running: 1, starts: 0 }, ordered: false },
      jobsMax: { low: 9 },
    });
    expect(await cli('queues key kept a --running 8 --weight 2')).toContain('8 running, 4 starts per 1m');
    expect(await cli('queues key kept a --rate none')).toMatch(/8 running \(set for this key\)\nweight +2/);
    expect(await cli('queues key kept a --reset-limits')).toContain(
      '3 running, 4 starts per 1m (as for each key)',
    );
  });

  it('reject a switch that is not a boolean', async () => {
    await expect(client.queues.limit('f', { ordered: 'false' } as never)).rejects.toThrow(
      'ordered: expected true or false',
    );
  });

  it('select the jobs of one key, also those with large payloads', async () => {
    await submit('selected', 'aba');
    const fresh = cluster.client();
    await fresh.submit('selected', new Uint8Array(1 << 20), { key: 'a' }).finally(() => fresh.close());
    expect(await cli('jobs cancel --function selected --key a')).toMatch(/^3 jobs cancelled/);
    expect(await cli('jobs list --function selected --key b')).toMatch(/^id.*\n\w+ +selected +b +queued.*$/);
  });
});

describe('schedules', () => {
  /** Creates a paused schedule for 23:30 in Los Angeles, which is on the next day in UTC. */
  const create = (words: string): Promise<string> =>
    cli(`schedules create ${words} --paused --zone America/Los_Angeles --cron`, '30 23 * * *');

  it('give a worker one job for each time of a cron expression', async () => {
    const times: number[] = [];
    await serve('ticks', (job) => void times.push(job.nominalAt!.getTime()));
    const id = await cli('schedules create ticks --catch-up 100 --zone Asia/Kathmandu --cron', '* * * * * *');
    await expect.poll(() => times.length, POLL).toBeGreaterThanOrEqual(2);
    await cli(`schedules pause ${id}`);
    expect([times[0]! % 1_000, times[1]! - times[0]!]).toEqual([0, 1_000]);
    expect(await cli('schedules list')).toMatch(/\* \* Asia\/Kathmandu +paused/);
  });

  it('backfill whole days of their time zone, once for each request', async () => {
    const id = await create('backfilled');
    const line = `schedules backfill ${id} --from 2025-03-08 --to 2025-03-09 --request-id ${new JobIdGenerator().next()}`;
    for (let i = 0; i < 2; i++) expect(await cli(line)).toContain('backfill of 2 jobs');
    await expect.poll(async () => (await client.schedules.get(id)).backfillPending, POLL).toBe(0);
    const jobs = await listed({ scheduleId: id });
    expect(jobs.map(({ nominalAt }) => nominalAt)).toEqual([
      new Date('2025-03-09T07:30Z'),
      new Date('2025-03-10T06:30Z'),
    ]);
    expect(await cli(`jobs explain ${jobs[0]!.id}`)).toContain(
      `schedule ${id} submitted the job for 2025-03-09T07:30`,
    );
  });

  it('keep all properties that concurrent updates do not name', async () => {
    const id = await create(
      'updated - --key k --unique u --attempts 2 --meta a=b --content-type x/y --jitter 1m --catch-up 0 --end 2999-01-01',
    );
    const { revision: _, ...before } = await client.schedules.get(id, { view: 'full' });
    expect(String(before.payload)).toBe('from stdin');
    await Promise.all(
      ['--cron @daily', '--priority low', '--end none', '--overlap skip'].map((flag) =>
        cli(`schedules update ${id} ${flag}`),
      ),
    );
    const timing = { ...before.timing, cron: '@daily', endAt: undefined, overlap: 'skip' };
    expect(await client.schedules.get(id, { view: 'full' })).toMatchObject({
      ...before,
      priority: 'low',
      timing,
    });
    await cli(`schedules update ${id} new --every 1h --key`, '');
    const job = await client.get(await cli(`schedules trigger ${id}`), { view: 'full' });
    expect(job).toMatchObject({
      payload: Buffer.from('new'),
      contentType: 'x/y',
      key: '',
      scheduleId: id,
      retry: { maxAttempts: 2 },
    });
  });

  it('cancel their unfinished job with --overlap replace', async () => {
    const id = await cli('schedules create replacing --cron @yearly --overlap replace');
    await cli(`schedules update ${id} --catch-up 0`);
    expect((await client.schedules.get(id)).timing).toMatchObject({ overlap: 'replace' });
    const jobs = [await cli(`schedules trigger ${id}`), await cli(`schedules trigger ${id}`)];
    expect(await Promise.all(jobs.map((job) => client.get(job)))).toMatchObject([
      { state: 'cancelled' },
      { state: 'queued' },
    ]);
  });

  it('keep the times of an interval when a policy changes', async () => {
    const id = await cli('schedules create interval --every 1d');
    const before = await client.schedules.preview(id);
    await expect
      .poll(() => Date.now(), POLL)
      .toBeGreaterThan(before[0]!.nominalAt.getTime() - 86_400_000 + 1_000);
    await cli(`schedules update ${id} --overlap skip`);
    expect(await client.schedules.preview(id)).toEqual(before);
  });

  it.each([
    ['@daily', 'timing: expected an object'],
    [{ every: 5_000 }, 'timing.every: unknown field'],
    [{ hour: 6, timeZone: 'Europe/Berlin' }, 'timing.hour: unknown field'],
    [{ cron: '@daily', overlap: 'queue' }, 'timing.overlap: expected allow or skip'],
    [{ cron: '@daily', catchUpMax: -1 }, 'timing.catchUpMax: expected a whole number'],
    [{ cron: undefined }, 'timing'],
  ])('reject the times %j', async (times, message) => {
    await expect(client.schedules.create(times as never, 'f')).rejects.toMatchObject({
      reason: 'INVALID_FIELD',
      message: expect.stringContaining(message),
    });
  });

  it('reject a time zone among the options', async () => {
    const options = { timeZone: 'Europe/Berlin' } as never;
    await expect(client.schedules.create({ cron: '@daily' }, 'f', {}, options)).rejects.toThrow(
      'options.timeZone: belongs to the timing',
    );
  });
});

it.each([
  ['queues limit f --running 0', '"none" for no limit'],
  ['queues limit f --rate 100', '100/min'],
  ['queues limit f --key-rate 1/2d', '10ms to 1d'],
  ['queues limit f --stop-after-failure --create', 'ordered'],
  ['queues key f k --pause 10', 'with a unit'],
  ['jobs cancel --key ', '--key is empty'],
  ['schedules create f', '--cron or --every'],
  ['schedules create f --cron @daily --every 1h', 'cannot be used with'],
  ['schedules create f --cron @daily --zone Berlin', 'time_zone'],
  ['schedules preview --cron @dayly', 'cron'],
  ['schedules preview --cron @daily --after 2030-02-30', 'Expected a day'],
])('"%s" is a usage error', async (line, message) => {
  expect(await attempt(line)).toMatchObject({ code: 2, err: expect.stringContaining(message) });
});

describe('a running worker', () => {
  it('lowers and raises its concurrency', async () => {
    const worker = await serve('resized', neverEnds);
    const counts = async (): Promise<number[]> => {
      const { running, credits } = await client.queues.get('resized');
      return [worker.active, running, credits];
    };
    worker.setConcurrency(2);
    await submit('resized', 'a'.repeat(10));
    await expect.poll(counts, POLL).toEqual([2, 2, 0]);
    worker.setConcurrency(5);
    await expect.poll(counts, POLL).toEqual([5, 5, 0]);
  });

  it('withdraws a function and releases its job without using an attempt', async () => {
    const worker: Worker = await serve('withdrawn', () => {
      worker.unhandle('withdrawn');
      throw new ReleaseJob('not now');
    });
    const run = client.run('withdrawn');
    await expect
      .poll(() => client.queues.get('withdrawn'), POLL)
      .toMatchObject({ workers: 0, waiting: { normal: 1 } });
    worker.handle('withdrawn', (_, ctx) => `attempt ${ctx.attempt}`);
    expect(await (await run.result).text()).toBe('attempt 1');
  });

  it('opens a new session if the session to resume is unknown', async () => {
    const resume = { id: 999_999, secret: new Uint8Array(16) };
    const worker = new Worker({ endpoints: cluster.endpoints, resume }).handle('resumed', () => 'done');
    onTestFinished(() => worker.stop());
    await worker.start();
    await client.run('resumed').result;
    expect(worker.session!.id).not.toBe(resume.id);
  });
});

describe('names with special characters', () => {
  const namespace = '-V';
  const fn = "-a;touch X '$(id)\u202e\u2028";
  const key = '-k\u202e';

  /** Runs the command at the end of a line of `jobs explain`, as sh reads it and without any variable. */
  async function follow(advice: string, jobId: string): Promise<void> {
    const why = await cli('jobs explain', jobId, `--namespace=${namespace}`, '-e', cluster.endpoints[1]!);
    const line = new RegExp(`${advice}: (gearmesh .*)`).exec(why)![1];
    expect(line).toContain(`--endpoint ${cluster.endpoints[1]}`);
    const script = `gearmesh() { printf '%s\\0' "$@"; }; ${line}`;
    const words = execFileSync('sh', ['-c', script], { encoding: 'utf8' }).split('\0').slice(0, -1);
    expect(await gearmesh(words)).toMatchObject({ code: 0, err: '' });
  }

  const named = (line: string, ...args: string[]): Promise<string> =>
    cli(line, `--namespace=${namespace}`, '--', ...args);

  it('survive the shell in the commands that jobs explain prints', async () => {
    const jobId = await named(`submit --key=${key}`, fn, 'x');
    await named('queues pause --create', fn);
    await named('queues key --pause 1h', fn, key);
    await follow('to resume it', jobId);
    await follow('to end the pause', jobId);
    await named('jobs cancel', jobId);
    await follow('to queue it again', jobId);
    const { reasons } = JSON.parse(await named('jobs explain --json', jobId));
    expect(reasons).toMatchObject([{ code: 'NO_WORKER' }, { code: 'PLACE' }]);
  });

  it('cannot imitate a line of the output', async () => {
    const forged = 'a\nFORGED';
    const id = await named('schedules create --every 1h', 'forger', forged);
    const jobId = await named('submit --attempts 2 --backoff 1ms', 'forger', forged);
    const watching = attempt(`jobs watch ${jobId} --namespace=${namespace}`);
    const worker = new Worker({ endpoints: cluster.endpoints, namespace });
    worker.handle('forger', async (_, ctx) => {
      ctx.progress(1, 2, forged);
      throw new Error(forged);
    });
    await worker.start();
    const outputs = [await watching];
    await worker.stop();
    for (const line of [`schedules get ${id}`, `jobs get ${jobId}`, 'jobs failures'])
      outputs.push(await attempt(`${line} --namespace=${namespace}`));
    for (const { out, err } of outputs) {
      expect(out + err).toContain('FORGED');
      expect(out + err).not.toMatch(/^FORGED/m);
    }
  });

  it('reach the terminal escaped, and JSON exactly', async () => {
    const jobId = await named('submit --key=\u202e --meta=a=\u001b\u202e', fn, '\u001b');
    await named('schedules create --every 1h', fn, 'x');
    const lines = [
      ...['jobs list', 'queues list', 'schedules list', `jobs get ${jobId}`, `jobs explain ${jobId}`].map(
        (line) => line.split(' '),
      ),
      ...['keys', 'limit', 'pause', 'resume', 'drop', 'purge'].map((name) => ['queues', name, '--', fn]),
      ['jobs', 'list', `--${fn}`],
    ];
    for (const words of [...lines, ['status']]) {
      const { out, err } = await gearmesh(words, {
        environment: { GEARMESH_ENDPOINT: cluster.endpoints.join(), GEARMESH_NAMESPACE: namespace },
      });
      expect(out + err, words.join(' ')).toContain('\\u202e');
      expect((out + err).replaceAll('\n', ''), words.join(' ')).not.toMatch(/[\p{C}\p{Zl}]/u);
    }
    expect(JSON.parse(await cli('status --json')).queues).toContainEqual(
      expect.objectContaining({ function: fn }),
    );
  });
});

describe('mistakes', () => {
  it.each([
    'queues pause typo1',
    'queues limit typo2 --running 1',
    'queues key typo3 k --weight 2',
    'queues defaults typo4 --attempts 2',
    'limits set budget typo5 --running 1',
  ])('"%s" creates a queue only with --create', async (line) => {
    const [fn] = /typo\d/.exec(line)!;
    expect(await attempt(line)).toMatchObject({ code: 3, out: '', err: expect.stringContaining('--create') });
    expect(await cli('queues list')).not.toContain(fn);
    await cli(`${line} --create`);
    expect(await cli('queues list')).toContain(fn);
    expect(await attempt(line)).toMatchObject({ code: 0, err: '' });
  });

  it.each([
    'queues resume absent',
    'queues purge absent',
    'queues purge absent --dry-run',
    'queues drop absent',
    'jobs move --function absent --to other',
    'jobs cancel --group absent --yes',
    ...['cancel', 'retry', 'delete --yes', 'acknowledge'].map((name) => `jobs ${name} --function absent`),
  ])('"%s" fails for the unknown name', async (line) => {
    expect(await attempt(line)).toMatchObject({ code: 3, out: '', err: expect.stringContaining('absent') });
  });

  it('a file above the limit is reported with its size', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'gearmesh-file-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const file = join(folder, 'large');
    writeFileSync(file, '');
    truncateSync(file, 2 ** 30);
    await cli('cluster settings set limits.blob-bytes-max=2MiB');
    for (const line of ['submit large --file', 'schedules create large --every 1h --file']) {
      const { code, err } = await attempt(line, file);
      expect({ code, err }).toEqual({ code: 8, err: expect.stringContaining(`has ${2 ** 30} bytes`) });
    }
    const endless = await attempt('submit large --file /dev/zero');
    expect(endless.err).toContain('the payload is larger than the cluster setting limits.blob-bytes-max');
  });
});
