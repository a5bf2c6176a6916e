import { type CancelRequest, LeaseLostReason } from '../../../proto/gen/gearmesh/v1/worker.js';
import { type Batcher, HUNG_PER_JOB } from './batcher.js';
import { JobAbortedError, Snooze } from './errors.js';
import type { Reporter } from './reporter.js';
import { LEASE_LOST_MESSAGES, lossOf } from './reports.js';
import type { Running, RunningHost } from './running.js';

/** Time after the end of its lease from which a running handler is stuck, milliseconds. */
const STUCK_MS = 10_000;
/** Number of handlers that one job may have in any case. The second one lets a job succeed whose first handler hangs. */
const HANDLERS_PER_JOB = 2;
/** Delay of a job that would take the last slot, milliseconds. */
const SNOOZE_MS = 60_000;

/** The attempts that occupy the slots of a worker, by lease token. A handler whose lease was lost keeps its slot until it returns. */
export class RunningJobs extends Map<number, Running> {
  readonly #host: Pick<RunningHost, 'sendQueue' | 'produced'>;
  readonly #reporter: Reporter;
  readonly #batcher: Batcher | undefined;
  /** The latest attempt of each job, by job id. */
  readonly #latest = new Map<string, Running>();
  /** The handlers without a lease, each with the timer that makes it stuck. */
  readonly #lost = new Map<Running, NodeJS.Timeout>();
  /** Number of the handlers in `#lost`, by job id. */
  readonly #lostOfJob = new Map<string, number>();
  readonly #stuck = new Set<Running>();

  constructor(host: Pick<RunningHost, 'sendQueue' | 'produced'>, reporter: Reporter, batcher?: Batcher) {
    super();
    this.#batcher = batcher;
    this.#host = host;
    this.#reporter = reporter;
  }

  get stuck(): number {
    return this.#stuck.size;
  }

  /** Gives an attempt a slot, and ends the previous lease of its job. Returns a snooze while the last slot is kept from that job. */
  add(running: Running, concurrency: number): Snooze | null {
    const { job } = running;
    const earlier = this.#latest.get(job.id);
    if (earlier?.live) this.lose(earlier, 'the job was assigned again');
    const handlers = this.#lostOfJob.get(job.id) ?? 0;
    const most = this.#batcher ? HUNG_PER_JOB : Math.max(HANDLERS_PER_JOB, concurrency - 1);
    if (handlers >= most) return this.#snooze(running, handlers);
    if (handlers > 0) this.#reporter.handler(job, 'starts again while its earlier handler still runs');
    this.#latest.set(job.id, running);
    this.set(running.leaseToken, running);
    return null;
  }

  cancelled(cancel: CancelRequest): void {
    const running = this.get(cancel.leaseToken);
    if (!running?.live) return;
    running.abort('cancelled', cancel.reason || 'the job was cancelled');
    this.#batcher?.withdraw(running)?.();
  }

  leaseLost(token: number, reason: LeaseLostReason): void {
    const running = this.get(token);
    const why = LEASE_LOST_MESSAGES[reason] ?? 'the lease was lost';
    // If an outcome was already sent, the answer to that outcome shows whether it still counted.
    if (running?.live) this.lose(running, why, reason === LeaseLostReason.TIMEOUT);
  }

  /** Stops the handler of a lease that has ended. */
  lose(running: Running, why: string, isTimeout = false): void {
    running.lose(why);
    this.#host.sendQueue.forget(running.leaseToken);
    // The jobs of a batch share one handler, which is watched through the last of them.
    const isAbandoned = this.#batcher?.lose(running) ?? true;
    if (running.isCalled && isAbandoned) {
      const timer = setTimeout(() => this.#becomeStuck(running), STUCK_MS).unref();
      this.#lost.set(running, timer);
      this.#countLost(running, 1);
    }
    if (running.begun) this.#reporter.job(lossOf(running, new JobAbortedError('lease-lost', why), isTimeout));
  }

  /** See `Running.setCutOff`. */
  setCutOff(isCutOff: boolean): void {
    for (const running of this.values()) running.setCutOff(isCutOff);
  }

  remove(running: Running): void {
    this.delete(running.leaseToken);
    this.#batcher?.leave(running);
    if (this.#latest.get(running.job.id) === running) this.#latest.delete(running.job.id);
    clearTimeout(this.#lost.get(running));
    if (this.#lost.delete(running)) this.#countLost(running, -1);
    if (this.#stuck.delete(running)) this.#host.sendQueue.stuck(this.stuck);
  }

  /** Ends the watch for stuck handlers, because the worker has stopped. */
  close(): void {
    for (const timer of this.#lost.values()) clearTimeout(timer);
  }

  #snooze(running: Running, handlers: number): Snooze {
    // A snooze has no reason, but `jobs explain` shows the last line of the log.
    running.log(
      `the handlers of ${handlers} earlier attempts still run on this worker, so it starts no further one`,
    );
    this.#reporter.handler(running.job, `is snoozed, because ${handlers} of its earlier handlers still run`);
    return new Snooze(SNOOZE_MS);
  }

  #countLost({ job }: Running, change: number): void {
    const count = (this.#lostOfJob.get(job.id) ?? 0) + change;
    if (count === 0) this.#lostOfJob.delete(job.id);
    else this.#lostOfJob.set(job.id, count);
  }

  #becomeStuck(running: Running): void {
    this.#stuck.add(running);
    this.#host.sendQueue.stuck(this.stuck);
    this.#host.produced();
    this.#reporter.handler(running.job, `is stuck, and keeps a slot ${STUCK_MS / 1_000} s after its attempt`);
  }
}
