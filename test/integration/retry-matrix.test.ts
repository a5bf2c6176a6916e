/**
 * Goal: for each way to submit, each kind of worker, each end of an attempt and each source of a policy, the attempts and pauses that
 * happen are those that the job shows, and no job is retried in a tight loop.
 */
import { once } from 'node:events';
import { afterAll, beforeAll, it } from 'vitest';
import { type Client, defineJob, type JobDefinition, type JobInfo } from '../../src/sdk/client/index.js';
import { ReleaseJob, Worker } from '../../src/sdk/worker/index.js';
import { declareDefaults } from '../support/declare-defaults.js';
import { RawGearman } from '../support/gearman.js';
import { GrpcCaller } from '../support/grpc-caller.js';
import { PlainHttp } from '../support/plain-http.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';

type Ending = 'error' | 'timeout' | 'loss' | 'release';
/** Number of starts after which a job that has not ended is cancelled. A pause is due after the sixth loss. */
const STARTS: Record<Ending, number> = { error: 4, timeout: 3, loss: 7, release: 4 };

/** The options of the definition, whether they are declared, and the attempts that every job then has. */
const POLICIES = {
  none: { retry: undefined, isDeclared: false, attempts: undefined },
  declared: { retry: { maxAttempts: 8, initialBackoffMs: 50 }, isDeclared: true, attempts: 8 },
  'in the worker': { retry: { maxAttempts: 8, initialBackoffMs: 50 }, isDeclared: false, attempts: 8 },
  'declared once': { retry: { atMostOnce: true }, isDeclared: true, attempts: 1 },
  'once in the worker': { retry: { atMostOnce: true }, isDeclared: false, attempts: 1 },
};

let cluster: RealCluster;
let client: Client;
let caller: GrpcCaller;
let http: PlainHttp;
let gearman: string;

beforeAll(async () => {
  const flags = ['--retry-max-attempts', '3', '--retry-initial-backoff-ms', '20'];
  cluster = await RealCluster.start({ nodes: 1, flags });
  const node = cluster.node('n1');
  [client, caller, http] = [
    cluster.client(),
    new GrpcCaller(node.grpc),
    new PlainHttp(`http://${node.http}`),
  ];
  gearman = node.gearman;
});

afterAll(async () => {
  caller.close();
  await client.close();
  await cluster.remove();
});

const SUBMITTERS: Record<string, (definition: JobDefinition<undefined>) => Promise<unknown>> = {
  definition: (definition) => client.submit(definition),
  name: ({ name }) => client.submit(name),
  gRPC: ({ name }) => caller.call('JobService/SubmitJob', { job: { function: name } }),
  HTTP: ({ name }) => http.submit(name),
  async Gearman({ name }) {
    const connection = await RawGearman.open(gearman);
    await connection.send('SUBMIT_JOB_BG', name, '', '').expect('JOB_CREATED');
    connection.end();
  },
  async schedule({ name }) {
    const { scheduleId } = await client.schedules.create({ cron: '0 0 1 1 *' }, name, '', { paused: true });
    await client.schedules.trigger(scheduleId);
  },
};

interface Work {
  readonly definition: JobDefinition<undefined, undefined, void>;
  readonly ending: Ending;
  /** Aborted when the job has started often enough, or has ended. */
  readonly signal: AbortSignal;
  started(): void;
}

/** Each ends every attempt in one way, until the signal. */
const WORKERS: Record<string, { endings: Ending[]; knowsOptions: boolean; run(work: Work): Promise<void> }> =
  {
    SDK: {
      endings: ['error', 'timeout', 'release'],
      knowsOptions: true,
      async run({ definition, ending, signal, started }) {
        const worker = new Worker({ endpoints: cluster.endpoints, printFailures: false }).on(
          'error',
          () => {},
        );
        worker.handle(definition, async (_, ctx) => {
          started();
          if (ending === 'timeout') await once(ctx.signal, 'abort');
          throw ending === 'release' ? new ReleaseJob() : new Error('503');
        });
        await worker.start();
        if (!signal.aborted) await once(signal, 'abort');
        await worker.stop();
      },
    },
    gRPC: {
      endings: ['error', 'timeout', 'loss', 'release'],
      knowsOptions: true,
      async run({ definition: { name, retry }, ending, signal, started }) {
        const atMostOnce = retry?.atMostOnce ? [name] : [];
        const own = {
          maxAttempts: retry?.maxAttempts ?? 0,
          initialBackoff: `${(retry?.initialBackoffMs ?? 0) / 1_000}s`,
        };
        const policies = retry?.maxAttempts ? [{ function: name, retry: own }] : [];
        const leaseDuration = ending === 'loss' ? '1s' : '600s';
        while (!signal.aborted) {
          const poll = {
            workerName: 'w',
            functions: [name],
            wait: '1s',
            leaseDuration,
            atMostOnce,
            policies,
          };
          type Leases = { assignments?: { jobId: string; leaseToken: string }[] };
          for (const { jobId, leaseToken } of (await caller.call<Leases>('WorkerService/LeaseJobs', poll))
            .assignments ?? []) {
            started();
            const failure = { jobId, leaseToken, error: { code: 'E' }, retryable: true };
            if (ending === 'error') await caller.call('WorkerService/FailJob', failure);
            if (ending === 'release') await caller.call('WorkerService/ReleaseJob', { jobId, leaseToken });
          }
        }
      },
    },
    HTTP: {
      endings: ['error', 'timeout', 'loss', 'release'],
      knowsOptions: false,
      async run({ definition: { name }, ending, signal, started }) {
        while (!signal.aborted) {
          const { status, headers } = await http.call(
            `POST lease?function=${name}&wait=1s&for=${ending === 'loss' ? 1 : 600}s`,
          );
          if (status !== 200) continue;
          started();
          const action = { error: 'fail', release: 'release', timeout: '', loss: '' }[ending];
          if (action !== '')
            await http.call(
              `POST jobs/${headers['gearmesh-job']}/${action}?lease=${headers['gearmesh-lease']}`,
            );
        }
      },
    },
    Gearman: {
      endings: ['error', 'timeout', 'loss'],
      knowsOptions: false,
      async run({ definition: { name }, ending, signal, started }) {
        while (!signal.aborted) {
          const connection = (await RawGearman.open(gearman)).send('CAN_DO', name);
          const end = (): void => connection.end();
          signal.addEventListener('abort', end);
          try {
            while (!signal.aborted) {
              const { handle } = await connection.work();
              started();
              if (ending === 'error') connection.send('WORK_FAIL', handle);
              // The answer shows that the node has read the packets before it.
              await connection.send('ECHO_REQ', '').expect('ECHO_RES');
              if (ending === 'loss') break;
            }
          } catch (error) {
            if (!signal.aborted) throw error;
          }
          signal.removeEventListener('abort', end);
          end();
        }
      },
    },
  };

const countedAttempts = ({ attempts }: JobInfo) => attempts.filter(({ number }) => number > 0);

async function observe(policy: keyof typeof POLICIES, submitter: string, worker: string, ending: Ending) {
  const name = [policy, submitter, worker, ending].join('.').replaceAll(' ', '-');
  const { retry, isDeclared } = POLICIES[policy];
  const definition = defineJob<undefined, void>(name, { retry });
  if (isDeclared) await declareDefaults(cluster.endpoints[0]!, name, retry!);
  if (ending === 'timeout') await client.queues.setDefaults(name, { runTimeoutMs: 1_000 });
  await SUBMITTERS[submitter]!(definition);
  const read = async (): Promise<JobInfo> => {
    for await (const { id } of client.list({ function: name })) return client.get(id);
    throw new Error(`${name} has no job`);
  };
  const stop = new AbortController();
  let starts = 0;
  const working = WORKERS[worker]!.run({ definition, ending, signal: stop.signal, started: () => starts++ });
  const isOver = async () => starts >= STARTS[ending] || (await client.queues.get(name)).kept.failed > 0;
  await Promise.race([working, until(120_000, isOver)]);
  await client.queues.pause(name);
  const seen = starts;
  // A node logs the start of a Gearman worker some milliseconds after the worker has its job.
  if (ending !== 'release') await until(WAIT_MS, async () => countedAttempts(await read()).length >= seen);
  const job = await read();
  stop.abort();
  await working;
  return { job, starts: job.state === 'failed' ? starts : seen };
}

/** The shortest backoff that the job shows for the pause after an attempt. */
function leastBackoffMs({ retry }: JobInfo, attempt: number): number {
  const ms = Math.min(retry.initialBackoffMs! * retry.multiplier! ** (attempt - 1), retry.maxBackoffMs!);
  return Math.floor(ms * (1 - retry.jitter!));
}

const ROWS = Object.keys(POLICIES).flatMap((policy) =>
  Object.entries(WORKERS)
    .filter(([, { knowsOptions }]) => knowsOptions || !policy.endsWith('in the worker'))
    .map(([worker]) => [policy as keyof typeof POLICIES, worker] as const),
);

it.concurrent.for(ROWS)(
  'policy "%s" with a worker by %s',
  { timeout: 300_000 },
  async ([policy, worker], { expect }) => {
    const cells = Object.keys(SUBMITTERS).flatMap((submitter) =>
      WORKERS[worker]!.endings.map(async (ending) => ({
        ending,
        ...(await observe(policy, submitter, worker, ending)),
      })),
    );
    for (const { ending, job, starts } of await Promise.all(cells)) {
      const { attempts: expected, isDeclared } = POLICIES[policy];
      const check = (value: unknown) => expect.soft(value, job.function);
      const shown = job.retry.maxAttempts!;
      if (expected !== undefined)
        check([shown, job.retry.atMostOnce ?? false]).toEqual([expected, expected === 1]);
      // As with gearmand, a Gearman worker's failure is final unless the function has a policy.
      const isFinal = worker === 'Gearman' && ending === 'error' && !isDeclared;
      const limit = isFinal
        ? 1
        : ending === 'release' && !job.retry.atMostOnce
          ? Number.POSITIVE_INFINITY
          : shown;
      if (job.state === 'failed') check(job.attempt).toBe(limit);
      else check(limit).toBeGreaterThanOrEqual(starts);
      // A lease can end before it has reached a slow worker.
      if (job.state === 'failed' && (ending === 'error' || ending === 'release')) check(starts).toBe(limit);
      else check(starts).toBeLessThanOrEqual(limit);
      const counted = countedAttempts(job);
      if (ending !== 'release') check(counted.length).toBeGreaterThanOrEqual(starts);
      for (const [at, { startedAt }] of counted.slice(1).entries()) {
        const { number, endedAt } = counted[at]!;
        if (ending === 'loss' && number <= 5) continue;
        const least = leastBackoffMs(job, ending === 'loss' ? number - 5 : number);
        check(least).toBeGreaterThan(0);
        // The backoff is elapsed time, and these are wall times. A leader can be preempted between its readings of both clocks.
        check(startedAt!.getTime() - endedAt!.getTime()).toBeGreaterThanOrEqual(least / 2);
      }
    }
  },
);
