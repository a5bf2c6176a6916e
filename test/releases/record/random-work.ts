import { ChangeSettingsRequest, ClusterServiceService } from '../../../proto/gen/gearmesh/v1/cluster.js';
import {
  CompleteJobRequest,
  ExtendLeasesRequest,
  FailJobRequest,
  LeaseJobsRequest,
  ReleaseJobRequest,
  WorkerServiceService,
} from '../../../proto/gen/gearmesh/v1/worker.js';
import {
  type Client,
  GearmeshError,
  type JobInput,
  type JobOptions,
  type Limit,
  type Timing,
} from '../../../src/sdk/client/index.js';
import { answersOf } from '../../../src/shared/model/errors.js';
import type { SeededRandom } from '../../simulator/random.js';
import { declareDefaults } from '../../support/declare-defaults.js';
import { RawGearman } from '../../support/gearman.js';
import { rawCall } from '../../support/raw.js';
import type { RealCluster } from '../../support/real-cluster.js';
import { sleep } from './hash-log.js';
import { randomChange, randomRules } from './random-relations.js';
import { randomDurableCall } from './random-steps.js';

export const FUNCTIONS = ['alpha', 'beta', 'gamma'];
/** Time limit of a call. Timeouts are expected, because nodes are killed during the calls. */
const CALL_MS = 4_000;
/** Cancel, retry and delete pick from this many of the newest jobs. */
const RECENT_JOBS = 60;
const KEYS = ['red', 'green', 'blue'];
const DAYS = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'];
const PRIORITIES = ['high', 'normal', 'low'] as const;
const ZONES = ['UTC', 'Europe/Berlin', 'America/Sao_Paulo'];
const DAY_MS = 86_400_000;
const ms = (value: number) => ({ seconds: Math.floor(value / 1_000), nanos: (value % 1_000) * 1e6 });

type Operation = readonly [weight: number, run: () => Promise<unknown>];

/** Makes random calls of all kinds. A run depends on timing as well as on the seed, so it cannot be repeated exactly. */
export class RandomWork {
  readonly #cluster: RealCluster;
  readonly #client: Client;
  /** Client for a second namespace. */
  readonly #other: Client;
  readonly #random: SeededRandom;
  readonly #jobs: string[] = [];
  readonly #schedules: string[] = [];
  /** Number of calls for each error reason. The key '' counts the successful calls. */
  readonly answers = new Map<string, number>();
  /** Calls, each with its weight: the relative frequency. */
  readonly #operations: readonly Operation[] = [
    [40, () => this.#submit()],
    [8, () => this.#submitMany()],
    [16, () => this.#lease()],
    [6, () => this.#client.cancel(this.#job(), { reason: 'random', graceMs: this.#random.below(400) })],
    [4, () => this.#client.retry(this.#job())],
    [4, () => this.#client.delete(this.#job())],
    [2, () => this.#client.queues.pause(this.#function())],
    [4, () => this.#client.queues.resume(this.#function())],
    [
      1,
      () =>
        this.#client.queues.purge(
          this.#function(),
          this.#random.pick([['queued'], ['scheduled'], ['failed', 'succeeded']]),
        ),
    ],
    [2, () => this.#client.queues.limit(this.#function(), { low: this.#random.below(40), high: 200 })],
    [1, () => this.#dropQueue()],
    [2, () => this.#schedule()],
    [1, () => this.#client.schedules.delete(this.#schedules.shift() ?? this.#job())],
    [2, () => this.#changeSettings()],
    [5, () => this.#gearman()],
    [4, () => this.#follow()],
    [4, () => this.#limitFlow()],
    [4, () => this.#limitKey()],
    [2, () => this.#timedSchedule()],
    [6, () => this.#changeSchedule()],
    [16, () => this.#submitRelated()],
    [16, () => randomChange(this.#random, this.#client, this.#function(), this.#job())],
    [30, () => randomDurableCall(this.#random, this.#client, this.#function(), this.#job())],
    [10, () => this.#administer()],
    [3, () => sleep(this.#random.below(150))],
  ];

  constructor(cluster: RealCluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
    this.#client = cluster.client({ timeoutMs: CALL_MS });
    this.#other = cluster.client({ timeoutMs: CALL_MS, namespace: 'other' });
  }

  /** Makes one random call. An error of the SDK, such as a rejection, is a valid result; any other error is thrown. */
  async step(): Promise<void> {
    let dice = this.#random.below(this.#operations.reduce((sum, [weight]) => sum + weight, 0));
    for (const [weight, run] of this.#operations) {
      dice -= weight;
      if (dice >= 0) continue;
      const reason = await run().then(
        () => '',
        (error: unknown) => {
          if (error instanceof GearmeshError) return error.reason;
          throw error;
        },
      );
      this.answers.set(reason, (this.answers.get(reason) ?? 0) + 1);
      return;
    }
  }

  /** Deletes the schedules, so that the log becomes idle, and closes the clients. */
  async close(): Promise<void> {
    for await (const { id } of this.#client.schedules.list()) await this.#client.schedules.delete(id);
    await this.#client.close();
    await this.#other.close();
  }

  #function(): string {
    return this.#random.pick(FUNCTIONS);
  }

  /** Returns one of the newest jobs; an unknown id if there are none. */
  #job(): string {
    return this.#jobs.length === 0
      ? '01JZ0000000000000000000000'
      : this.#random.pick(this.#jobs.slice(-RECENT_JOBS));
  }

  #endpoint(): string {
    const running = this.#cluster.nodes.filter((node) => node.running);
    return this.#random.pick(running).grpc;
  }

  #options(): JobOptions {
    const random = this.#random;
    // `chance` takes a probability in permille.
    return {
      priority: random.pick(PRIORITIES),
      ...(random.chance(150) ? { delayMs: random.below(1_500) } : {}),
      ...(random.chance(20) ? { runAt: new Date(Date.now() + DAY_MS), delayMs: undefined } : {}),
      ...(random.chance(150) ? { uniqueKey: random.pick(KEYS) } : {}),
      ...(random.chance(500) ? { key: random.pick(KEYS) } : {}),
      ...(random.chance(200)
        ? { metadata: { color: random.pick(KEYS), size: String(random.below(100)) } }
        : {}),
      ...(random.chance(150)
        ? {
            retry: { maxAttempts: 1 + random.below(4), initialBackoffMs: 1 + random.below(200), jitter: 0.5 },
          }
        : {}),
      ...(random.chance(100) ? { runTimeoutMs: 50 + random.below(500) } : {}),
      ...(random.chance(60) ? { startDeadline: new Date(Date.now() + random.below(2_000)) } : {}),
      ...(random.chance(100) ? { resultRetentionMs: random.below(3_000) } : {}),
      ...(random.chance(30)
        ? { traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01' }
        : {}),
    };
  }

  #payload(): string {
    const bytes = this.#random.chance(40) ? 3_000 : this.#random.below(60);
    return this.#random.pick(['a', 'b', 'c']).repeat(bytes);
  }

  async #submit(): Promise<void> {
    const client = this.#random.chance(100) ? this.#other : this.#client;
    const { jobId } = await client.submit(this.#function(), this.#payload(), this.#options());
    this.#jobs.push(jobId);
  }

  async #submitRelated(): Promise<void> {
    const rules = randomRules(this.#random, this.#random.pick(KEYS), this.#job());
    this.#jobs.push((await this.#client.submit(this.#function(), this.#payload(), rules)).jobId);
  }

  async #submitMany(): Promise<void> {
    const allOrNothing = this.#random.chance(500);
    const jobs: JobInput[] = Array.from({ length: 2 + this.#random.below(12) }, () => ({
      function: this.#function(),
      payload: 'in a batch',
      ...this.#options(),
    }));
    const results = await answersOf(this.#client.submitMany(jobs, { allOrNothing }));
    for (const result of results) if (!(result instanceof Error)) this.#jobs.push(result.jobId);
  }

  /** Leases some jobs. Reports a random outcome for each, or extends its lease, which later expires. */
  async #lease(): Promise<void> {
    const endpoint = this.#endpoint();
    const request = LeaseJobsRequest.fromPartial({
      workerName: 'leasing',
      functions: [this.#function(), 'gearman'],
      maxJobs: 1 + this.#random.below(4),
      wait: ms(20),
      leaseDuration: ms(1_000 + this.#random.below(1_000)),
    });
    const [answer] = await rawCall(endpoint, WorkerServiceService.leaseJobs, request, CALL_MS);
    for (const { jobId, leaseToken } of answer!.assignments) {
      // Of six jobs: three are completed, one fails, one is released, and the lease of one is extended.
      const dice = this.#random.below(6);
      const job = { jobId, leaseToken };
      if (dice < 3) {
        const done = CompleteJobRequest.fromPartial({ ...job, result: Buffer.from('done') });
        await rawCall(endpoint, WorkerServiceService.completeJob, done, CALL_MS);
      } else if (dice === 3) {
        const error = { code: 'RANDOM', message: 'by chance', details: Buffer.from('details') };
        const retryable = this.#random.chance(500);
        const failed = FailJobRequest.fromPartial({
          ...job,
          error,
          retryable,
          retryAfter: ms(this.#random.below(300)),
        });
        await rawCall(endpoint, WorkerServiceService.failJob, failed, CALL_MS);
      } else if (dice === 4) {
        const released = ReleaseJobRequest.fromPartial({ ...job, reason: 'by chance' });
        await rawCall(endpoint, WorkerServiceService.releaseJob, released, CALL_MS);
      } else {
        const longer = ExtendLeasesRequest.fromPartial({
          leaseTokens: [leaseToken],
          leaseDuration: ms(1_500),
        });
        await rawCall(endpoint, WorkerServiceService.extendLeases, longer, CALL_MS);
      }
    }
  }

  /** Submits a job in the foreground and stops following it at a random moment. */
  async #follow(): Promise<void> {
    const run = this.#client.run(this.#function(), this.#payload());
    const timer = setTimeout(() => run.close(), this.#random.below(300));
    await run.result.catch(() => {});
    clearTimeout(timer);
  }

  async #dropQueue(): Promise<void> {
    const name = `brief-${this.#random.below(5)}`;
    const { jobId } = await this.#client.submit(name, 'for a dropped queue');
    await this.#client.cancel(jobId);
    await this.#client.queues.drop(name);
  }

  async #schedule(): Promise<void> {
    const calendar = this.#random.chance(600)
      ? {}
      : { minute: this.#random.below(60), dayOfWeek: this.#random.pick(DAYS) };
    const options = this.#random.chance(400) ? { uniqueKey: this.#random.pick(KEYS) } : {};
    const made = await this.#client.schedules.create(calendar, this.#function(), 'by the calendar', options);
    this.#schedules.push(made.scheduleId);
  }

  #administer(): Promise<unknown> {
    const { queues } = this.#client;
    const random = this.#random;
    const fn = this.#function();
    const retry = random.pick([{ atMostOnce: true }, { maxAttempts: 3 }]);
    return random.pick<() => Promise<unknown>>([
      () => this.#client.moveMany({ function: fn }, this.#function()),
      () =>
        declareDefaults(random.pick(this.#cluster.endpoints), fn, {
          ...retry,
          retentionMs: random.below(3_000),
        }),
      () => queues.undeclareDefaults(fn),
      () => queues.pauseAll().then(() => queues.resumeAll()),
      () => this.#timedSchedule('replace'),
    ])();
  }

  #limit(): Limit {
    const random = this.#random;
    const rate = { starts: 5 + random.below(30), perMs: 100 + random.below(900) };
    return random.pick([{ running: random.below(4) }, rate, { starts: 0 }, { running: 0, starts: 0 }]);
  }

  #limitFlow(): Promise<unknown> {
    const random = this.#random;
    const flow = random.pick([
      { all: this.#limit() },
      { perKey: this.#limit() },
      { ordered: random.chance(400) },
      { ordered: true, stopAfterFailure: random.chance(500) },
    ]);
    return this.#client.queues.limit(this.#function(), flow);
  }

  #limitKey(): Promise<unknown> {
    const random = this.#random;
    const changes = random.pick([
      { limit: this.#limit() },
      { limit: null },
      { weight: 1 + random.below(5) },
      { pauseMs: random.below(1_000) },
    ]);
    return this.#client.queues.limitKey(this.#function(), random.pick(KEYS), changes);
  }

  async #timedSchedule(overlap?: Timing['overlap']): Promise<void> {
    const random = this.#random;
    const timing: Timing = {
      ...(random.chance(500)
        ? { everyMs: 1_000 * (2 + random.below(20)) }
        : { cron: '* * * * *', timeZone: random.pick(ZONES) }),
      ...(random.chance(300) ? { jitterMs: 1_000 } : {}),
      overlap: overlap ?? random.pick(['allow', 'skip'] as const),
      // Schedules end soon, because nodes compute hashes only while their log is idle.
      endAt: new Date(Date.now() + 15_000),
    };
    const options = { paused: random.chance(200), ...(random.chance(400) ? { key: random.pick(KEYS) } : {}) };
    const made = await this.#client.schedules.create(timing, this.#function(), 'by a timing', options);
    this.#schedules.push(made.scheduleId);
  }

  #changeSchedule(): Promise<unknown> {
    const { schedules } = this.#client;
    const random = this.#random;
    const id = this.#schedules.length === 0 ? this.#job() : random.pick(this.#schedules.slice(-5));
    return random.pick<() => Promise<unknown>>([
      () => schedules.pause(id),
      () => schedules.resume(id),
      () => schedules.trigger(id),
      () => schedules.backfill(id, { from: new Date(Date.now() - random.below(90_000)) }),
      () => schedules.update(id, { payload: 'updated', job: { priority: random.pick(PRIORITIES) } }),
      () => schedules.update(id, { timing: { catchUpMax: random.below(3) } }),
    ])();
  }

  async #changeSettings(): Promise<void> {
    const random = this.#random;
    const settings = random.pick([
      { retention: ms(500 + random.below(3_000)) },
      { retainedJobsMax: 20 + random.below(200) },
      { maxAttempts: 1 + random.below(5), initialBackoff: ms(1 + random.below(200)) },
      { dedupeWindow: ms(1_000 + random.below(9_000)) },
      { sweepSteps: 100 + random.below(500) },
      { sessionGrace: ms(random.below(1_500)) },
      { jobsPerFunctionMax: 100 + random.below(400) },
      { attemptsKept: 1 + random.below(4), retainedBytesMax: 1_048_576 + random.below(1_000) },
      { keysMax: 1_000 + random.below(1_000) },
    ]);
    const request = ChangeSettingsRequest.fromPartial({ settings });
    await rawCall(this.#endpoint(), ClusterServiceService.changeSettings, request, CALL_MS);
  }

  /** Submits a job by Gearman's protocol, and in half of the calls also grabs a job as a worker. */
  async #gearman(): Promise<void> {
    const node = this.#cluster.nodes.find((one) => one.running)!;
    try {
      const gearman = await RawGearman.open(node.gearman);
      gearman.waitMs = CALL_MS;
      await gearman.text(`create function created-${this.#random.below(3)}`);
      const type = this.#random.pick(['SUBMIT_JOB_BG', 'SUBMIT_JOB_HIGH_BG', 'SUBMIT_JOB'] as const);
      gearman.send(type, 'gearman', this.#random.pick(['', 'red', 'green']), 'by Gearman');
      await gearman.next();
      if (this.#random.chance(500)) {
        gearman.send('CAN_DO', 'gearman').send('GRAB_JOB');
        const { name, body } = await gearman.next();
        const handle = body.toString().split('\0')[0]!;
        // Usually long enough for the node to write the start of the job to the log.
        await sleep(this.#random.below(60));
        if (name === 'JOB_ASSIGN' && this.#random.chance(700)) gearman.send('WORK_COMPLETE', handle, 'done');
        await gearman.packetsSoFar();
      }
      gearman.end();
    } catch {
      // The node was killed meanwhile. The jobs that it accepted are in the log.
    }
  }
}
