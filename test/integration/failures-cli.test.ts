/** Goal: the command line shows why jobs failed, and the commands that it prints repair exactly these jobs. */
import { execFileSync } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type Client, defineJob, type JobOptions } from '../../src/sdk/client/index.js';
import { type Handler, NonRetryableError, Snooze, Worker } from '../../src/sdk/worker/index.js';
import { run } from '../../src/tools/cli/main.js';
import { Gate } from '../support/gate.js';
import { RealCluster } from '../support/real-cluster.js';
import { gearmesh, testContext } from '../unit/tools/cli/context.js';

const POLL = { timeout: 30_000 };
const HOUR_MS = 3_600_000;
let cluster: RealCluster;
let client: Client;

beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
  client = cluster.client();
});

afterAll(async () => {
  await client.close();
  await cluster.remove();
});

const environment = () => ({ GEARMESH_ENDPOINT: cluster.endpoints.join() });
const attempt = (line: string, ...more: string[]) =>
  gearmesh([...line.split(' '), ...more], { environment: environment(), stdin: '{"from":"stdin"}' });

async function cli(line: string, ...more: string[]): Promise<string> {
  const { code, out, err } = await attempt(line, ...more);
  expect(code, err).toBe(0);
  return out.trim();
}

/** Runs the first printed command after `label`, as sh reads it. */
function follow(text: string, label: string, ...more: string[]): Promise<string> {
  const line = new RegExp(`${label}:? +(gearmesh .*)`).exec(text)![1];
  const script = `gearmesh() { printf '%s\\0' "$@"; }; ${line}`;
  const [first, ...words] = execFileSync('sh', ['-c', script], { encoding: 'utf8' }).split('\0').slice(0, -1);
  return cli(first!, ...words, ...more);
}

async function serve(fn: string, handler: Handler): Promise<Worker> {
  const worker = new Worker({ endpoints: cluster.endpoints, name: 'w1' }).handle(fn, handler);
  worker.on('job', () => {}).on('error', () => {});
  onTestFinished(() => worker.stop({ timeoutMs: 0 }));
  await worker.start();
  return worker;
}

async function failed(fn: string, payload: string, options: JobOptions = {}): Promise<string> {
  const { jobId } = await client.submit(fn, payload, { retry: { maxAttempts: 1 }, ...options });
  await expect(client.watch(jobId).result).rejects.toThrow('failed');
  return jobId;
}

const throwsPayload: Handler = (job) => {
  throw new Error(job.text());
};

describe('jobs get', () => {
  it('shows each stack once, with causes, logs, earlier attempts and the checkpoint', async () => {
    let starts = 0;
    await serve('shown', async (_, ctx) => {
      ctx.log(`start ${++starts}\nstate  succeeded \u001b[2J`);
      await ctx.checkpoint({ row: starts });
      const cause = new Error(starts === 1 ? 'no such host' : 'connect ECONNREFUSED 10.0.0.7:25');
      throw new TypeError('fetch failed', { cause });
    });
    const id = await failed('shown', 'x'.repeat(5_000), { retry: { maxAttempts: 2, initialBackoffMs: 1 } });
    await follow(await cli('jobs get', id), 'retry');
    const watched = await attempt('jobs watch', id);
    expect(watched).toMatchObject({
      code: 1,
      err: expect.stringMatching(/failures-cli[\s\S]*10\.0\.0\.7:25/),
    });

    const text = await cli('jobs get', id);
    expect(text.match(/^state .*/gm)).toEqual([expect.stringMatching(/^state +failed$/)]);
    expect(text).toMatch(/^acknowledged +no\nerror +TypeError: fetch failed\nattempt +2 of 2$/m);
    expect(text.match(/^stack of .*/gm)).toEqual([
      'stack of attempts 1, 2 and earlier attempt 2:',
      'stack of earlier attempt 1:',
    ]);
    expect(text.match(/10\.0\.0\.7:25/g)).toHaveLength(1);
    expect(text).toMatch(/^log of attempt 2:\n {2}start 4\n.*\\u001b/m);
    expect(text).not.toContain('unfinished attempt');
    expect(text).toMatch(/^checkpoint \(9 bytes, application\/json\):\n {2}\{"row":4\}$/m);
    expect(text).toContain('bytes cut]');
    expect(await follow(text, 'whole payload')).toHaveLength(5_000);
    expect(await cli('jobs explain', id)).toContain('attempt 2 failed on worker w1');
    await follow(text, 'acknowledge');
    expect(await cli('jobs get', id)).toMatch(/^acknowledged +yes$/m);
  });
});

it('jobs explain, get and watch tell a snooze from a backoff', async () => {
  let starts = 0;
  await serve('sleepy', (_, ctx) => {
    ctx.log(`start ${++starts}`);
    if (starts === 2) throw new Error('once');
    if (starts < 4) throw new Snooze(HOUR_MS);
    return 'awake';
  });
  const id = await cli('submit sleepy x --backoff 1h');
  const explained = async (pattern: RegExp): Promise<string> => {
    await expect.poll(() => cli('jobs explain', id), POLL).toMatch(pattern);
    return cli('jobs explain', id);
  };
  await follow(await explained(/snoozed the job \(1 snooze /), 'to run it now');
  const inBackoff = await explained(/attempt 1 of 5 failed: Error once/);
  const { context, out, err } = testContext({ environment: environment() });
  const watching = run(['jobs', 'watch', id], context);
  await expect.poll(err, POLL).toContain('attempt 1 failed');
  await follow(inBackoff, 'to run it now');
  await explained(/snoozed the job \(2 snoozes /);
  const text = await cli('jobs get', id);
  expect(text).toMatch(/^snoozes +2$[\s\S]*^log of the unfinished attempt:\n {2}start 3$/m);
  await follow(text, 'run it now');
  expect([await watching, out()]).toEqual([0, 'awake']);
  expect(err().match(/snoozed the job/g)).toHaveLength(1);
});

it('the commands of jobs failures change only their group', async () => {
  const worker = await serve('grouped', throwsPayload);
  const errors = ["it's `down` $(now) at 10.0.0.1", "it's `down` $(now) at 10.0.0.2", 'mailbox is full'];
  for (const error of errors) await failed('grouped', error);
  await worker.stop();
  const groups = (more = ''): Promise<string> => cli(`jobs failures --function grouped${more}`);
  const text = await groups();
  expect(text.match(/^grouped.*\n.*/gm)).toEqual([
    expect.stringMatching(/at \*\n +jobs +2 \(2 unacknowledged\)$/),
    expect.stringMatching(/is full\n +jobs +1 /),
  ]);
  expect(await follow(text, 'example')).toContain('10.0.0.2');
  expect(JSON.parse(await groups(' --json --limit 1'))).toMatchObject({ groups: [{ jobs: 2 }], omitted: 1 });
  expect(await cli('queues list')).toMatch(/^grouped .* 3 unacknowledged failures$/m);

  expect(await follow(text, 'acknowledge')).toBe('2 jobs acknowledged');
  expect(await cli('queues get grouped')).toContain('3 kept, 1 unacknowledged');
  expect(await cli('jobs list --function grouped --unacknowledged')).toMatch(
    /^id.*\n.*Error: mailbox is full$/,
  );
  const open = await groups(' --unacknowledged');
  expect(open).not.toContain('down');
  expect(await follow(text, 'retry')).toBe('2 jobs queued again');
  expect(await follow(open, 'delete', '--yes')).toBe('1 job deleted');
  expect(await groups()).toBe('no failed jobs');
});

it('jobs list shows the ends of long errors, and selects by day', async () => {
  await serve('listed', throwsPayload);
  await failed('listed', `${'word '.repeat(50)}\nthe cause`, { key: 'acme' });
  expect(await cli('jobs list --key acme --since yesterday')).toMatch(/acme +failed .*….*the cause$/);
  expect(await cli('jobs list --key acme --until yesterday')).toMatch(/^id.*$/);
});

it('jobs update changes only what it names', async () => {
  const { jobId } = await client.submit('steered', { to: 'ada' }, { delayMs: HOUR_MS });
  const job = () => client.get(jobId, { view: 'full' });
  const { revision, dueAt } = await job();
  await cli(`jobs update ${jobId} - --priority high --if-revision`, revision);
  expect(await job()).toMatchObject({ dueAt, priority: 'high', contentType: 'application/json' });
  expect(await cli('jobs get --payload', jobId)).toBe('{"from":"stdin"}');
  expect(await attempt(`jobs update ${jobId} --now --if-revision`, revision)).toMatchObject({ code: 7 });
  await cli(`jobs update ${jobId} --at 2099-01-31T12:00Z`);
  expect((await job()).dueAt).toEqual(new Date('2099-01-31T12:00Z'));
  await cli(`jobs update ${jobId} --now`);
  expect(await job()).toMatchObject({ state: 'queued', priority: 'high', payloadSize: 16 });
});

it('the deletion of the group of one HTTP status leaves the other statuses, unless it has a * for the status', async () => {
  const worker = new Worker({ endpoints: cluster.endpoints }).handle('api', (job) => {
    throw new Error(`Request failed with status code ${job.text()}`);
  });
  onTestFinished(() => worker.stop());
  await worker.start();
  for (const status of ['404', '404', '500', '503'])
    await client.submit('api', status, { retry: { maxAttempts: 1 } });
  const groups = async (): Promise<string[]> =>
    (await client.failures({ function: 'api' })).groups
      .map((one) => `${one.errorSignature.slice(-3)}: ${one.jobs}`)
      .sort();
  await expect.poll(groups, POLL).toEqual(['404: 2', '500: 1', '503: 1']);
  const remove = (status: string) =>
    client.deleteMany({
      function: 'api',
      states: ['failed'],
      errorSignature: `Error: Request failed with status code ${status}`,
    });
  await remove('404');
  expect(await groups()).toEqual(['500: 1', '503: 1']);
  await remove('*');
  expect(await groups()).toEqual([]);
});

it('the command for a group with a * leaves the group of a status', async () => {
  await serve('gateway', throwsPayload);
  for (const number of [7, 8, 503]) await failed('gateway', `returned ${number}`);
  const text = await cli('jobs failures --function gateway');
  expect(await follow(text, 'delete', '--yes')).toContain('2 jobs deleted');
  const { groups } = await client.failures({ function: 'gateway' });
  expect(groups).toMatchObject([{ errorSignature: 'Error: returned 503', jobs: 1 }]);
  expect(await cli('status')).toMatch(
    / failed so far [\s\S]* gateway( +0){4} +3 .* 1 unacknowledged failure/,
  );
});

it('jobs get announces no further attempts of a job that has failed before its last one', async () => {
  await serve('hopeless', () => Promise.reject(new NonRetryableError('no')));
  const id = await failed('hopeless', '', { retry: { maxAttempts: 585 } });
  expect(await cli('jobs get', id)).toMatch(/^attempt +1; no further attempt follows$/m);
});

it('jobs explain counts the jobs of other functions that may start earlier', async () => {
  const worker = new Worker({ endpoints: cluster.endpoints, concurrency: 1 });
  const released = new Gate();
  onTestFinished(() => worker.stop());
  onTestFinished(() => released.open());
  await client.submitMany(Array.from({ length: 30 }, () => ({ function: 'photo', payload: '' })));
  await client.submit('photo', '', { priority: 'low' });
  await worker
    .handle('photo', () => released.passed)
    .handle('reset', () => {})
    .start();
  await expect.poll(() => worker.active, POLL).toBe(1);
  expect(await cli('jobs explain', (await client.submit('reset', '')).jobId)).toContain(
    '- up to 29 queued jobs of photo may start before this job, which is number 1 in the line of reset',
  );
});

it('queues defaults computes the attempts from the backoff in force, and removes values', async () => {
  const { jobId } = await client.submit('patient', 'x');
  expect(await cli('queues defaults patient')).toMatch(
    /attempts +5 +cluster +36\n[\s\S]*definition have 36 attempts.*\nOther jobs .* about 15 s\./,
  );
  await cli('queues defaults patient --backoff 1h --keep-failed 30d');
  expect(await cli('queues defaults patient --retry-for 2d')).toMatch(
    /attempts +49 +function[\s\S]*49 attempts.*about 2 days\./,
  );
  expect((await client.get(jobId)).retry).toMatchObject({ maxAttempts: 49, maxBackoffMs: HOUR_MS });
  expect(await cli('queues list')).toContain('defaults: retry-for 2d, backoff 1h, keep-failed 30d');
  expect(JSON.parse(await cli('queues defaults patient --backoff none --retry-for 7s --json'))).toMatchObject(
    {
      defaults: { max_attempts: 4, initial_backoff_ms: null, failed_retention_ms: 720 * HOUR_MS },
      retried_for_ms: 7_000,
    },
  );
  expect(await cli('queues defaults patient --reset --attempts 1')).toContain('are not retried');
  expect(await cli('queues get patient')).toMatch(/^defaults +attempts 1$/m);
});

it.each([
  [{ maxAttempts: 3 }, '3 attempts within about 3 s'],
  [{ maxBackoffMs: 10_000 }, '17284 attempts within about 2 days'],
])('queues defaults warns of jobs with the own values %j', async (retry, expected) => {
  const fn = `own-${Object.keys(retry)}`;
  const { jobId } = await client.submit(defineJob<object>(fn, { retry }), {});
  const { err } = await attempt(`queues defaults ${fn} --retry-for 2d --backoff-max 1h`);
  expect(err).toContain("do not hold for 1 of the function's 1 newest job");
  expect(err).toContain(`${jobId} has: ${expected}`);
});

it('--retry-for fits the backoff of each job, also after a change of the backoff', async () => {
  const jobs = [await client.submit(defineJob<object>('hook'), {}), await client.submit('hook', 'by name')];
  const attempts = () =>
    Promise.all(jobs.map(async ({ jobId }) => (await client.get(jobId)).retry.maxAttempts));
  const { out, err } = await attempt('queues defaults hook --retry-for 1h --json');
  expect(JSON.parse(out)).toMatchObject({
    defaults: { max_attempts: 21, max_backoff_ms: null },
    definitions: { max_attempts: 13, retried_for_ms: 4_095_000 },
  });
  expect([err, await attempts()]).toEqual(['', [13, 21]]);
  await cli('queues defaults hook --backoff-max 5m');
  expect(await attempts()).toEqual([21, 21]);
});

it('submit and schedules set the backoff', async () => {
  const flags = '--backoff 2s --backoff-max 1h --backoff-multiplier 1.5 --backoff-jitter 0';
  const retry = { initialBackoffMs: 2_000, maxBackoffMs: HOUR_MS, multiplier: 1.5, jitter: 0 };
  expect((await client.get(await cli(`submit slow x ${flags}`))).retry).toMatchObject(retry);
  const id = await cli(`schedules create slow --cron @yearly ${flags}`);
  await cli(`schedules update ${id} --attempts 3`);
  expect((await client.schedules.get(id)).retry).toEqual({ ...retry, maxAttempts: 3 });
});

it.each([
  ['jobs update ID', 'no change is given'],
  ['jobs update ID --now --delay 1s', 'cannot be used with'],
  ['jobs update ID --now --content-type a/b', 'requires a new payload'],
  ['jobs update ID --now --if-revision ', '--if-revision is empty'],
  ['jobs update ID ', '<payload> is empty'],
  ['jobs acknowledge', 'no jobs are selected'],
  ['jobs acknowledge --function ', '--function is empty'],
  ['jobs cancel --unacknowledged', 'unknown option'],
  ['submit f x --backoff 0s', 'positive duration'],
  ['queues defaults f --backoff-jitter 20', 'from 0 to 1'],
  ['queues defaults f --retry-for 2d --attempts 3', 'cannot be used with'],
  ['queues defaults f --retry-for 2d --at-most-once', 'cannot be used with'],
  ['queues defaults f --backoff 1h --backoff-max 1m --create', 'shorter than'],
])('"%s" is a usage error', async (line, message) => {
  expect(await attempt(line)).toMatchObject({ code: 2, err: expect.stringContaining(message) });
});

it.each([
  ['jobs cancel --function f --reason --dry-run', 'the value of --reason is the flag --dry-run'],
  ['jobs retry --error A --error B', 'is given more than once'],
  ['jobs failures --function mial', 'function mial not found'],
])('%s is not taken for something else', async (line, message) => {
  const { code, err } = await attempt(line);
  expect(err).toContain(message);
  expect(code).not.toBe(0);
});

it('doctor names a full limit on ended jobs, and the function that has lost results', async () => {
  await serve('flood', () => {});
  const before = (await client.cluster.getSettings()).retainedJobsMax;
  onTestFinished(async () => void (await client.cluster.changeSettings({ retainedJobsMax: before })));
  await client.cluster.changeSettings({ retainedJobsMax: 100 });
  await client.submitMany(Array.from({ length: 300 }, () => ({ function: 'flood', payload: '' })));
  const doctor = async () => (await attempt('doctor')).out;
  await expect.poll(doctor, POLL).toMatch(/retention .*; recently from .*flood/);
  expect(await doctor()).toMatch(/limits +limits.retained-jobs-max: \d+ of 100 in use.*; no other is nearly/);
});
