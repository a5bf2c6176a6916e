import { GearmeshError } from '../../../src/sdk/client/index.js';
import {
  type Job,
  type JobContext,
  type JobReport,
  NonRetryableError,
  RetryAfter,
  Worker,
} from '../../../src/sdk/worker/index.js';
import type { SeededRandom } from '../../simulator/random.js';
import { completeJob } from '../../support/raw.js';
import { type CredentialSource, sdkOptions } from '../security.js';
import { Stoppable } from '../stoppable.js';
import { FUNCTIONS, jobOf, type Observations, recordedText } from './observations.js';
import { ResettableProxy } from './resettable-proxy.js';

const CONCURRENCY = 6;
/** Range of the time between two random events. At each event, the worker stops, dies, loses its connections or continues. */
const UNTIL_EVENT_MS = [4_000, 20_000] as const;
/** Longest time without connections. */
const DISCONNECTED_MAX_MS = 1_500;
/** Longest time for which a handler does not respond. The lease of its job may end earlier. */
const HANG_MAX_MS = 12_000;

/** An outcome that was reported and has no reply yet. */
interface PendingOutcome {
  readonly job: string;
  readonly begin: number;
  readonly outcome: 'complete' | 'fail' | 'release';
  readonly result: string;
  readonly retryable: boolean;
}

/**
 * Runs SDK workers one after the other. Each worker runs until it stops or dies. Until then, it may lose its connections several
 * times.
 */
export class LoadWorker {
  readonly #name: string;
  readonly #nodes: readonly { readonly name: string; readonly grpc: string }[];
  readonly #credentials: CredentialSource;
  readonly #observations: Observations;
  readonly #random: SeededRandom;
  readonly #stopSignal = new Stoppable();
  /** True after the faults have ended: workers no longer fail on purpose. */
  #isReliable = false;
  #count = 0;

  constructor(
    name: string,
    nodes: readonly { readonly name: string; readonly grpc: string }[],
    credentials: CredentialSource,
    observations: Observations,
    random: SeededRandom,
  ) {
    this.#name = name;
    this.#nodes = nodes;
    this.#credentials = credentials;
    this.#observations = observations;
    this.#random = random;
  }

  async run(): Promise<void> {
    while (!this.#stopSignal.isEnded) await this.#runWorker(`${this.#name}.${++this.#count}`);
  }

  stopFailing(): void {
    this.#isReliable = true;
  }

  end(): void {
    this.#stopSignal.end();
  }

  async #runWorker(name: string): Promise<void> {
    const proxies: { readonly node: string; readonly grpc: string; readonly proxy: ResettableProxy }[] = [];
    for (const node of this.#nodes)
      proxies.push({ node: node.name, grpc: node.grpc, proxy: await ResettableProxy.open(node.grpc) });
    const worker = new WorkerRun(
      name,
      proxies,
      this.#credentials,
      this.#observations,
      this.#random.fork(),
      () => this.#isReliable,
    );
    void worker.start();
    for (;;) {
      await this.#stopSignal.sleep(this.#random.between(...UNTIL_EVENT_MS));
      if (worker.isRefused) return worker.stop(0);
      if (this.#stopSignal.isEnded || this.#isReliable) break;
      // The worker loses all connections (50 %), dies (20 %), stops (20 %) or continues undisturbed (10 %).
      const dice = this.#random.below(10);
      if (dice < 5) {
        // The connections break but the process lives, so the worker resumes its session, possibly at another node.
        for (const { proxy } of proxies) proxy.setLocked(true);
        worker.cut();
        await this.#stopSignal.sleep(this.#random.between(0, DISCONNECTED_MAX_MS));
        for (const { proxy } of proxies) proxy.setLocked(false);
      } else if (dice < 7) {
        await worker.die();
        return;
      } else if (dice < 9) {
        await worker.stop(500);
        return;
      }
    }
    await this.#stopSignal.ended();
    await worker.stop(5_000);
  }
}

/** One worker from its first connection to its end. */
class WorkerRun {
  /** True if the worker could not start, because its token was rotated and the new secret was not known yet. */
  isRefused = false;
  readonly #name: string;
  readonly #proxies: readonly {
    readonly node: string;
    readonly grpc: string;
    readonly proxy: ResettableProxy;
  }[];
  readonly #credentials: CredentialSource;
  readonly #observations: Observations;
  readonly #random: SeededRandom;
  readonly #isReliable: () => boolean;
  readonly #worker: Worker;
  /** Maps lease tokens to job names. An entry stays until this worker notices the end of the lease. */
  readonly #held = new Map<number, string>();
  readonly #pending = new Map<number, PendingOutcome>();
  #node = '';
  /** Time at which the worker began to stop; 0 before that. The history uses it as the start time of each release. */
  #stopBeganAt = 0;
  #dead = false;
  /** True from the rejection of the token until the next session. The SDK may then give up leases before they have ended. */
  #hasLostAccess = false;
  /** Time at which the worker lost its connection; null while it is connected. */
  #disconnectedAt: number | null = null;

  constructor(
    name: string,
    proxies: readonly { readonly node: string; readonly grpc: string; readonly proxy: ResettableProxy }[],
    credentials: CredentialSource,
    observations: Observations,
    random: SeededRandom,
    isReliable: () => boolean,
  ) {
    this.#name = name;
    this.#proxies = proxies;
    this.#credentials = credentials;
    this.#observations = observations;
    this.#random = random;
    this.#isReliable = isReliable;
    const endpoints = proxies.map(({ proxy }) => proxy.address);
    this.#worker = new Worker({
      ...sdkOptions(credentials),
      endpoints,
      concurrency: CONCURRENCY,
      name,
      transport: random.pick(['auto', 'grpc']),
    });
    for (const fn of FUNCTIONS) this.#worker.handle(fn, (job, ctx) => this.#handle(job, ctx));
    this.#worker.on('job', (report) => this.#handleReport(report));
    this.#worker.on('session', (report) => {
      this.#hasLostAccess = report.error instanceof GearmeshError && report.error.code === 'UNAUTHENTICATED';
      if (report.type === 'disconnected') {
        this.#disconnectedAt ??= this.#observations.now();
        this.#recordInterruption();
        return;
      }
      // Until the worker reconnected, the cluster may have assigned jobs to its old connection.
      if (this.#disconnectedAt !== null) this.#recordInterruption(this.#disconnectedAt);
      this.#disconnectedAt = null;
      if (report.node !== '') this.#node = report.node;
    });
  }

  start(): Promise<void> {
    return this.#worker.start().catch((error: unknown) => {
      if (!(error instanceof GearmeshError)) throw error;
      this.isRefused = error.code === 'UNAUTHENTICATED';
      // CLOSED: the worker was stopped before it connected to a node.
      if (!this.isRefused && error.reason !== 'CLOSED') throw error;
    });
  }

  /**
   * Records an interruption. Jobs that were assigned after `since` may have returned to their queues without reaching the worker.
   */
  #recordInterruption(since = this.#observations.now()): void {
    if (this.#dead) return;
    this.#observations.recorder.note({
      type: 'interrupted',
      at: since,
      until: this.#observations.now(),
      worker: this.#name,
      node: this.#node,
    });
  }

  async #handle(job: Job, ctx: JobContext): Promise<string> {
    const payload = job.text();
    const inPayload = jobOf(payload);
    // The name of a Gearman job is only in its payload.
    const name = job.id === inPayload || inPayload.startsWith('g-') ? inPayload : job.id;
    if (!this.#dead) {
      this.#observations.recorder.note({
        type: 'lease',
        at: this.#observations.now(),
        worker: this.#name,
        node: this.#node,
        job: name,
        token: ctx.leaseToken,
        attempt: ctx.attempt,
        // An assignment does not show whether its job was reserved ahead.
        isAhead: job.key === '',
        function: job.function,
        payload: recordedText(payload),
      });
    }
    this.#held.set(ctx.leaseToken, name);
    // Some outcomes are reported by both the SDK and `#completeElsewhere`. The two must be equal, including the content type.
    ctx.resultContentType = 'text/plain';
    const result = `done ${name} ${ctx.leaseToken}`;
    const report = (outcome: PendingOutcome['outcome'], retryable: boolean): void => {
      const begin = this.#observations.now();
      const pending = { job: name, begin, outcome, result: outcome === 'complete' ? result : '', retryable };
      // The SDK does not report outcomes of ended leases or released jobs.
      if (this.#held.has(ctx.leaseToken) && abortedBy(ctx) !== 'stopping')
        this.#pending.set(ctx.leaseToken, pending);
    };
    // Of 100 attempts, 5 are slow, 7 fail with a retryable error and 1 with a final error. One reports its outcome too late, and
    // 6 also report it at a random node.
    const dice = this.#isReliable() ? 100 : this.#random.below(100);
    await sleep(this.#random.between(0, dice < 5 ? 2_500 : 40));
    if (dice >= 5 && dice < 12) {
      report('fail', true);
      throw dice < 8 ? new RetryAfter(this.#random.between(10, 500), 'later') : new Error('random failure');
    }
    if (dice === 12) {
      report('fail', false);
      throw new NonRetryableError('for good');
    }
    if (dice === 13) {
      await hang(ctx.signal);
      // Reports the outcome too late, like a worker that has not noticed the end of its lease.
      await this.#completeElsewhere(job.id, name, ctx.leaseToken, result);
    }
    if (dice > 13 && dice < 20) await this.#completeElsewhere(job.id, name, ctx.leaseToken, result);
    report('complete', false);
    return result;
  }

  /** Reports the outcome with `CompleteJob` at a random node. The SDK then reports the same outcome again. */
  async #completeElsewhere(id: string, job: string, token: number, result: string): Promise<void> {
    const { node, grpc } = this.#random.pick(this.#proxies);
    const begin = this.#observations.now();
    const failed = await within(
      4_000,
      completeJob(grpc, { jobId: id, leaseToken: token, result }, this.#credentials()),
    ).then(
      () => null,
      (error: unknown) => error,
    );
    this.#observations.recorder.note({
      type: 'settle',
      ...this.#observations.endCall(this.#name, node, begin, failed),
      job,
      token,
      outcome: 'complete',
      result,
      retryable: false,
    });
  }

  #handleReport(report: JobReport): void {
    if (this.#dead || report.type === 'started') return;
    const { leaseToken } = report;
    const pending = this.#pending.get(leaseToken);
    const job = this.#held.get(leaseToken);
    this.#pending.delete(leaseToken);
    this.#held.delete(leaseToken);
    // A job that arrives while the worker is stopping is released without a call of the handler, so it is not in `#held`.
    if (job === undefined) return;
    if (report.type === 'released') {
      this.#recordOutcome(leaseToken, released(job, this.#stopBeganAt), null);
      return;
    }
    if (pending === undefined) {
      if (!isAssumed(report) && !this.#hasLostAccess) this.#recordLostLease(leaseToken);
      return;
    }
    this.#recordOutcome(leaseToken, pending, report.type === 'lost' ? leaseLost(report) : null);
  }

  #recordLostLease(token: number): void {
    this.#observations.recorder.note({
      type: 'lease-lost',
      at: this.#observations.now(),
      worker: this.#name,
      token,
    });
  }

  #recordOutcome(token: number, pending: PendingOutcome, error: unknown): void {
    const { begin, ...outcome } = pending;
    const call = this.#observations.endCall(this.#name, this.#node, begin, error);
    this.#observations.recorder.note({ type: 'settle', ...call, token, ...outcome });
  }

  /** Breaks all connections. */
  cut(): void {
    for (const { proxy } of this.#proxies) proxy.resetConnections();
  }

  /** Simulates the death of the worker's process: its connections end, and the worker never sends anything again. */
  async die(): Promise<void> {
    this.#recordInterruption();
    for (const { proxy } of this.#proxies) proxy.close();
    this.#recordPending();
    await this.#worker.stop({ timeoutMs: 0 });
  }

  async stop(timeoutMs: number): Promise<void> {
    this.#stopBeganAt = this.#observations.now();
    await this.#worker.stop({ timeoutMs });
    this.#recordInterruption(this.#stopBeganAt);
    for (const [token, job] of this.#held) {
      if (!this.#pending.has(token)) this.#pending.set(token, released(job, this.#stopBeganAt));
    }
    this.#recordPending();
    for (const { proxy } of this.#proxies) proxy.close();
  }

  /** Records the outcomes that got no reply. The cluster may have applied them. Later events of the SDK worker are ignored. */
  #recordPending(): void {
    this.#dead = true;
    for (const [token, pending] of this.#pending) {
      const { begin, ...outcome } = pending;
      const call = {
        by: this.#name,
        node: this.#node,
        begin,
        end: null,
        fate: 'unknown',
        error: '',
      } as const;
      this.#observations.recorder.note({ type: 'settle', ...call, token, ...outcome });
    }
    this.#pending.clear();
  }
}

function released(job: string, begin: number): PendingOutcome {
  return { job, begin, outcome: 'release', result: '', retryable: false };
}

function abortedBy(ctx: JobContext): string {
  return ctx.signal.aborted ? String((ctx.signal.reason as { kind?: string }).kind) : '';
}

/** True if the worker only assumes that its lease has ended, because it had no contact with the cluster for too long. */
function isAssumed(report: JobReport): boolean {
  return report.error?.message.includes('for longer than the cluster keeps a session') === true;
}

function leaseLost(report: JobReport): GearmeshError {
  if (report.error instanceof GearmeshError) return report.error.certain();
  return new GearmeshError('FAILED_PRECONDITION', 'LEASE_LOST', 'the lease has ended', {
    outcome: 'NOT_APPLIED',
  });
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

async function hang(signal: AbortSignal): Promise<void> {
  const end = performance.now() + HANG_MAX_MS;
  while (!signal.aborted && performance.now() < end) await sleep(100);
}

/** Waits for `work`. After `ms` milliseconds, rejects with the `GearmeshError` TIMED_OUT and an unknown outcome. */
async function within<T>(ms: number, work: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_resolve, reject) => {
    const error = new GearmeshError('DEADLINE_EXCEEDED', 'TIMED_OUT', 'no reply', { outcome: 'UNKNOWN' });
    timer = setTimeout(() => reject(error), ms);
  });
  return Promise.race([work, late]).finally(() => clearTimeout(timer));
}
