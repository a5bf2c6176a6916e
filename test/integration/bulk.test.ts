/** Goal: lists and bulk changes select the same jobs, and a bulk change does no more than was asked. */
import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { BulkResult, Client, JobFilter, JobInfo, JobInput } from '../../src/sdk/client/index.js';
import { type Handler, NonRetryableError, Worker } from '../../src/sdk/worker/index.js';
import { run } from '../../src/tools/cli/main.js';
import { RealCluster, until } from '../support/real-cluster.js';
import { gearmesh, testContext } from '../unit/tools/cli/context.js';

const POLL = { timeout: 30_000 };
/** Jobs in one step of a bulk change. */
const STEP = 100;
let cluster: RealCluster;
let client: Client;

beforeAll(async () => {
  cluster = await RealCluster.start({ flags: [`--limits-sweep-steps=${STEP}`] });
  client = cluster.client();
});

afterAll(async () => {
  await client.close();
  await cluster.remove();
});

const environment = () => ({ GEARMESH_ENDPOINT: cluster.endpoints.join() });
const cli = (line: string, ...more: string[]) =>
  gearmesh([...line.split(' '), ...more], { environment: environment() });

async function serve(fn: string, handler: Handler): Promise<Worker> {
  const worker = new Worker({ endpoints: cluster.endpoints, concurrency: 4 }).handle(fn, handler);
  worker.on('error', () => {});
  onTestFinished(() => worker.stop({ timeoutMs: 0 }));
  await worker.start();
  return worker;
}

async function submit(
  fn: string,
  count: number,
  more: (i: number) => Partial<JobInput> = () => ({}),
): Promise<string[]> {
  const jobs = Array.from({ length: count }, (_, i) => ({ function: fn, payload: String(i), ...more(i) }));
  return (await client.submitMany(jobs, { allOrNothing: true })).map(({ jobId }) => jobId);
}

async function listed(filter: JobFilter): Promise<JobInfo[]> {
  const jobs: JobInfo[] = [];
  for await (const job of client.list({ ...filter, pageSize: 1_000 })) jobs.push(job);
  return jobs;
}

describe('the filter', () => {
  const ERRORS = [
    ['Error', 'connect ECONNREFUSED 10.0.0.1:25'],
    ['Error', 'connect ECONNREFUSED 10.0.0.2:587'],
    ['Error', 'mailbox is full'],
    ['TypeError', 'connect ECONNREFUSED 10.0.0.1:25'],
  ] as const;
  let ids: string[];
  let between: Date;

  beforeAll(async () => {
    const worker = new Worker({ endpoints: cluster.endpoints }).handle('mail', (job) => {
      const [code, message] = ERRORS[Number(job.text())]!;
      throw new NonRetryableError(message, { code });
    });
    await worker.start();
    ids = await submit('mail', 4, (i) => ({
      key: i < 2 ? 'acme' : 'other',
      uniqueKey: `u${i}`,
      metadata: { parity: String(i % 2), all: 'yes' },
    }));
    await Promise.allSettled(ids.map((id) => client.watch(id).result));
    await worker.stop();
    between = new Date(
      Math.max(...(await listed({ function: 'mail' })).map((job) => job.finishedAt!.getTime())) + 1,
    );
    await until(POLL.timeout, () => Date.now() > between.getTime());
    ids.push(...(await submit('mail', 1)));
    await client.cancel(ids[4]!);
  });

  it.each<[string, () => JobFilter, number[]]>([
    ['state', () => ({ states: ['cancelled'] }), [4]],
    ['key', () => ({ key: 'acme' }), [0, 1]],
    ['unique key', () => ({ uniqueKey: 'u2' }), [2]],
    ['whole code', () => ({ errorCode: 'Error' }), [0, 1, 2]],
    ['signature', () => ({ errorSignature: 'Error: connect ECONNREFUSED *' }), [0, 1]],
    ['text of an error', () => ({ errorSignature: 'Error: connect ECONNREFUSED 10.9.9.9:1' }), [0, 1]],
    ['metadata', () => ({ metadata: { parity: '1', all: 'yes' } }), [1, 3]],
    ['since', () => ({ since: between }), [4]],
    ['until', () => ({ until: between }), [0, 1, 2, 3]],
    ['several conditions', () => ({ key: 'other', errorCode: 'Error', until: between }), [2]],
    ['unknown schedule', () => ({ scheduleId: '01JZ0000000000000000000000' }), []],
  ])('selects by %s, in a list and in a dry run', async (_, conditions, wanted) => {
    const filter = { function: 'mail', ...conditions() };
    expect((await listed(filter)).map(({ id }) => ids.indexOf(id))).toEqual(wanted);
    expect(await client.deleteMany(filter, { dryRun: true })).toMatchObject({
      changed: wanted.length,
      revision: '',
    });
  });

  it('has flags, and a job shows its signature', async () => {
    const { jobs } = JSON.parse(
      (await cli('jobs list --json --error Error -m parity=1 --since 1h --key acme')).out,
    );
    expect(jobs).toMatchObject([{ id: ids[1], error_signature: 'Error: connect ECONNREFUSED *' }]);
    expect((await cli('jobs retry --dry-run --signature', jobs[0].error_signature)).out).toBe(
      '2 jobs would be queued again\n',
    );
    expect((await cli('jobs delete --dry-run', ids[0]!)).out).toBe('1 job would be deleted\n');
    expect((await cli('jobs cancel --dry-run', ids[0]!)).out).toMatch(/^0 jobs would be cancelled/);
    expect((await cli('queues purge mail --dry-run --state failed,failed')).out).toBe(
      'mail: 4 jobs would be deleted\n',
    );
    expect(await listed({ function: 'mail', states: ['failed'] })).toHaveLength(4);
  });

  it.each(['function', 'unique', 'key', 'schedule', 'state', 'error', 'signature', 'meta', 'since', 'until'])(
    'rejects an empty --%s',
    async (flag) => {
      for (const name of ['cancel', 'retry', 'delete']) {
        const { code, err } = await cli(`jobs ${name} --function mail --${flag}`, '');
        expect([code, err]).toEqual([2, expect.stringContaining(`--${flag}`)]);
      }
    },
  );

  it.each<[object, object, string]>([
    [{}, {}, 'filter: must have a condition'],
    [{ function: '' }, {}, 'filter.function has no value'],
    [{ function: undefined, states: ['failed'] }, {}, 'filter.function has no value'],
    [{ function: 'mail', key: null }, {}, 'filter.key has no value'],
    [{ function: 'mail', states: [] }, {}, 'filter.states has no value'],
    [{ function: 'mail', metadata: { tenant: undefined } }, {}, 'metadata: expected'],
    [{ function: 'mail', since: new Date(Number.NaN) }, {}, 'since is an invalid Date'],
    [{ since: new Date(2_000), until: new Date(1_000) }, {}, 'filter.until: must be later'],
    [{ function: 'mail', state: 'failed' }, {}, 'did you mean states?'],
    [{ states: ['queued'] }, {}, 'filter.states: must be among'],
    [{ errorSignature: 'Error' }, {}, 'filter.error_signature: must begin with the code'],
    [{ function: 'mail' }, { dryrun: true }, 'did you mean dryRun?'],
    [{ function: 'mail' }, { asOf: 'now' }, 'as_of: is not'],
  ])('rejects %j with the options %j', async (filter, options, message) => {
    await expect(client.deleteMany(filter, options)).rejects.toMatchObject({
      reason: 'INVALID_FIELD',
      outcome: 'NOT_APPLIED',
      message: expect.stringContaining(message),
    });
  });
});

describe('a cancellation', () => {
  it.each(['in its backoff', 'running'])(
    'starts no job of an ordered key whose newest job is first and %s',
    async (how) => {
      const fn = `ledger ${how}`;
      const started: string[] = [];
      await client.queues.limit(fn, { ordered: true });
      await serve(fn, async (job, ctx) => {
        started.push(job.text());
        if (job.key !== 'acme') return;
        if (how === 'running') await once(ctx.signal, 'abort');
        throw ctx.later({ afterMs: 3_600_000 });
      });
      // The retry puts the older jobs behind the newest one.
      const older = await submit(fn, 3 * STEP, () => ({ key: 'acme', delayMs: 3_600_000 }));
      await client.cancelMany({ function: fn });
      await client.submit(fn, 'head', { key: 'acme' });
      await Promise.all(older.map((id) => client.retry(id)));
      await expect.poll(() => started, POLL).toEqual(['head']);

      expect((await cli('jobs cancel --key acme --function', fn)).out).toBe(
        `${3 * STEP + 1} jobs cancelled or asked to stop\n`,
      );
      await expect.poll(async () => (await client.queues.get(fn)).kept.cancelled, POLL).toBe(3 * STEP + 1);
      await client.run(fn, 'other').result;
      expect(started).toEqual(['head', 'other']);
    },
  );

  it('leaves the jobs that were accepted after its dry run', async () => {
    await submit('late', 2);
    const { asOf } = await client.cancelMany({ function: 'late' }, { dryRun: true });
    const [late] = await submit('late', 1);
    expect(await client.cancelMany({ function: 'late' }, { asOf, reason: 'test' })).toMatchObject({
      changed: 2,
    });
    expect((await client.get(late!)).state).toBe('queued');
  });
});

describe('a retry', () => {
  it('keeps the order, and retries no job that fails again meanwhile', async () => {
    const started: number[] = [];
    await client.queues.limit('again', { ordered: true });
    await submit('again', 2.5 * STEP, () => ({ key: 'k' }));
    await client.cancelMany({ function: 'again' });
    await serve('again', (job) => {
      started.push(Number(job.text()));
      throw new NonRetryableError('still down');
    });
    const steps: BulkResult[] = [];
    const { asOf } = await client.retryMany(
      { function: 'again', states: ['cancelled'] },
      { onProgress: (totals) => steps.push(totals) },
    );
    expect(steps.map(({ changed }) => changed)).toEqual([STEP, 2 * STEP, 2.5 * STEP]);
    await expect.poll(async () => (await client.queues.get('again')).kept.failed, POLL).toBe(2.5 * STEP);
    expect(await client.retryMany({ function: 'again' }, { asOf })).toMatchObject({ changed: 0 });
    expect(started).toEqual([...Array(2.5 * STEP).keys()]);
  });

  it('reports the jobs that it has changed before it reached a limit', async () => {
    await submit('full', 5);
    await client.cancelMany({ function: 'full' });
    await client.queues.limit('full', { high: 3, normal: 3, low: 3 });
    const { code, err } = await cli('jobs retry --state cancelled --function full');
    expect(code).not.toBe(0);
    expect(err).toMatch(/^3 jobs queued again before this error:\n.*limit/);
  });
});

describe('a change that leaves jobs out does not succeed', () => {
  it('a retry takes only failed jobs, and skips and counts those that must not run again', async () => {
    const worker = await serve('pay', () => {
      throw new NonRetryableError('down');
    });
    const count = STEP + 2;
    const ids = await submit('pay', count, (i) => (i % 2 === 0 ? { retry: { atMostOnce: true } } : {}));
    const [cancelled] = await submit('pay', 1, () => ({ delayMs: 3_600_000 }));
    await client.cancel(cancelled!);
    await expect.poll(async () => (await client.queues.get('pay')).unacknowledged, POLL).toBe(count);
    await worker.stop();
    const half = count / 2;
    expect(await client.retryMany({ function: 'pay' }, { dryRun: true })).toMatchObject({
      changed: half,
      skipped: half,
    });
    expect(await cli('queues drop pay')).toMatchObject({
      code: 7,
      err: expect.stringContaining(`${count} unacknowledged`),
    });
    expect(await cli('jobs retry --function pay')).toMatchObject({
      code: 7,
      out: expect.stringContaining(`${half} jobs queued again; ${half} skipped (at most once`),
      err: expect.stringContaining('or retry it by its id'),
    });
    const answer = await fetch(`http://${cluster.node('n1').http}/v1/bulk/retry?function=pay`, {
      method: 'POST',
    });
    expect([answer.status, await answer.json()]).toMatchObject([
      409,
      { reason: 'WRONG_STATE', changed: 0, skipped: half },
    ]);
    expect((await client.get(cancelled!)).state).toBe('cancelled');
    for (const id of [ids[0]!, cancelled!]) expect((await cli('jobs retry', id)).code).toBe(0);
  });

  it('jobs that have become at most once in their backoff are neither retried, nor moved to where they would be', async () => {
    await serve('payout', () => Promise.reject(new Error('timeout after the charge')));
    await submit('payout', 1, () => ({ retry: { initialBackoffMs: 3_600_000, maxBackoffMs: 3_600_000 } }));
    await expect.poll(async () => (await client.queues.get('payout')).scheduled, POLL).toBe(1);
    await cli('queues defaults payout --at-most-once');
    expect(await client.retryMany({ function: 'payout', states: ['scheduled'] })).toMatchObject({
      changed: 0,
      skipped: 1,
    });
    const move = () => cli('jobs move --function payout --to payout.v2');
    expect(await move()).toMatchObject({
      code: 7,
      err: expect.stringContaining('make payout.v2 at most once'),
    });
    await cli('queues defaults payout.v2 --at-most-once --create');
    expect(await move()).toMatchObject({ code: 0, out: '1 job moved\n' });
  });

  it('a move of ordered keys names what it needs, and counts the jobs that stay', async () => {
    const move = () => cli('jobs move --function events.v1 --to events.v2');
    await client.queues.limit('events.v1', { ordered: true });
    await submit('events.v1', 3, (i) => ({ key: i === 2 ? 'overtaken' : 'acme' }));
    await client.submit('events.v2', '', { key: 'other' });
    expect(await move()).toMatchObject({ code: 7, err: expect.stringContaining('make events.v2 ordered') });
    await client.queues.limit('events.v2', { ordered: true });
    await client.submit('events.v2', '', { key: 'overtaken' });
    expect(await move()).toMatchObject({ code: 7, err: expect.stringContaining('first pause events.v1') });
    await client.queues.pause('events.v1');
    expect(await move()).toMatchObject({ code: 7, out: expect.stringContaining('2 jobs moved; 1 skipped') });
  });
});

describe('jobs delete with a filter', () => {
  async function onTerminal(answer: string, ...args: string[]) {
    const { context, out, err } = testContext({ environment: environment(), stdin: answer });
    Object.assign(context.stdin, { isTTY: true });
    return { code: await run(['jobs', ...args], context), out: out(), err: err() };
  }

  it('shows the count and deletes only after a yes', async () => {
    await submit('old', 3, (i) => ({ key: `k${i}` }));
    expect(await onTerminal('', 'cancel', '--function=old', '--since=1h')).toMatchObject({ code: 130 });
    expect(await onTerminal('', 'cancel', '--function=old')).toMatchObject({ code: 0, err: '' });
    expect(await cli('jobs delete --function old')).toMatchObject({
      code: 2,
      err: expect.stringMatching(/delete 3 jobs.*\n.*--yes/),
    });
    for (const no of ['', '\n', 'n\n'])
      expect((await onTerminal(no, 'delete', '--function=old')).code).toBe(130);
    expect((await cli('jobs delete --function old --key k0 --yes')).out).toBe('1 job deleted\n');
    expect(await onTerminal('y\n', 'delete', '--function=old')).toEqual({
      code: 0,
      out: '2 jobs deleted\n',
      err: 'This command will delete 2 jobs in the namespace default. Continue? [y/N] ',
    });
    expect(await listed({ function: 'old' })).toEqual([]);
  });
});

it('a retry continues at another node if its node, the leader, is killed', async () => {
  const count = 20 * STEP;
  await submit('outage', count);
  await client.cancelMany({ function: 'outage' });
  const leader = await cluster.leader();
  const atLeader = cluster.client({ first: leader.name, order: 'listed' });
  onTestFinished(() => atLeader.close());
  const onProgress = ({ changed }: BulkResult): void => {
    if (changed === 5 * STEP) setImmediate(() => leader.signal('SIGKILL'));
  };
  const { changed, isExact } = await atLeader.retryMany(
    { function: 'outage', states: ['cancelled'] },
    { onProgress },
  );
  expect(isExact ? [count] : [count, count - STEP]).toContain(changed);
  expect(await client.queues.get('outage')).toMatchObject({
    waiting: { normal: count },
    totals: { retried: count },
  });
});
