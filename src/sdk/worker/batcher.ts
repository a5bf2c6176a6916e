/**
 * Divides the jobs of a batch function into batches, as they arrive.
 *
 * A worker that dies costs each job that it holds an attempt, and the run timeout of a held job passes. The worker therefore holds
 * only jobs whose batch has a slot. It returns the others to their places, and lowers its limit for the function so that they stay there.
 */
import type { WorkerFunction } from '../../../proto/gen/gearmesh/v1/worker.js';
import { toDuration } from '../../shared/model/jobs/convert.js';
import { warnOnce } from '../../shared/model/warnings.js';
import { BatchCall, type CallBatch } from './batch-call.js';
import type { Running } from './running.js';
import type { BatchOptions } from './types.js';

const SIZE_MAX = 10_000;
const WAIT_MS_MAX = 3_600_000;
/** Largest concurrency of a function that a node accepts. */
const LIMIT_MAX = 1_000_000;
/** Each failed attempt divides the size of a job's batch by this number. */
const SHRINK = 10;
/** Attempt from which a job runs alone, whatever the size. */
const ALONE_FROM = 4;
/** Share of its own run timeout for which a job may gather. The node counts that timeout from the assignment. */
const TIMEOUT_SHARE = 0.01;
/** Time between the end of the wait and the start of a batch that the declared run timeout allows for, milliseconds. */
const START_MS = 1_000;
/** Number of batches that may outlast all their leases without a slot. The neighbours of a hanging job can then still run. */
const HUNG_MAX = 10;
/** Number of hanging handlers from which a job is snoozed. It is above the number that a job can share with another one. */
export const HUNG_PER_JOB = 5;

/** The largest batch in which an attempt may run. */
interface Allowance {
  readonly size: number;
  /** True for a last attempt. No other batch runs beside it, because that could end the process. */
  readonly isExclusive: boolean;
}

interface Batch {
  allowance: Allowance;
  /** The jobs that have a lease, each with the function that starts it. */
  readonly held: Map<Running, () => void>;
  /** The jobs that have lost their leases, and whose handler has not returned. */
  readonly lost: Set<Running>;
}

export interface BatcherHost {
  /** `capacity` or the result of `offer` may have changed. */
  changed(hasNewLimit: boolean): void;
}

/** Throws RangeError for an invalid size or wait. */
export function checkBatchOptions(options: Partial<BatchOptions> | undefined): void {
  const { size, waitMs } = options ?? {};
  if (!Number.isInteger(size) || size! < 1 || size! > SIZE_MAX)
    throw new RangeError(`size: expected a whole number from 1 to ${SIZE_MAX}, not ${size}`);
  if (typeof waitMs !== 'number' || !(waitMs >= 0 && waitMs <= WAIT_MS_MAX))
    throw new RangeError(`waitMs: expected 0 to ${WAIT_MS_MAX} milliseconds, not ${waitMs}`);
}

export class Batcher {
  /** Concurrency of the worker. */
  slots = 1;
  readonly #call: CallBatch;
  readonly #options: BatchOptions;
  readonly #host: BatcherHost;
  readonly #batches = new Set<Batch>();
  readonly #batchOf = new Map<Running, Batch>();
  /** The batch that gathers, with the time of its start by `Date.now()`. */
  #open: { readonly batch: Batch; dueAt: number; timer?: NodeJS.Timeout } | null = null;
  /** That of the latest batch, or of the job for which there was no room. */
  #expected: Allowance;
  /** True from the refusal of a job until there is room for it. Later jobs must not take that room. */
  #isClosed = false;
  #lostJobs = 0;
  /** The limit that the session has offered last. */
  #limit = 0;

  /** `runTimeoutMs` of the options counts from the start of each batch. */
  constructor(call: CallBatch, options: BatchOptions, host: BatcherHost) {
    this.#call = call;
    this.#options = options;
    this.#host = host;
    this.#expected = { size: options.size, isExclusive: false };
  }

  /** Number of jobs for which the session needs credit, including those that occupy it without a lease. */
  get capacity(): number {
    return this.#options.size * this.#concurrency + this.#lostJobs;
  }

  /** Returns the function of the session with its present limit, or nothing while hanging batches have all slots. */
  offer(functions: readonly WorkerFunction[]): WorkerFunction[] {
    const { runTimeoutMs, waitMs } = this.#options;
    const runTimeout = runTimeoutMs ? toDuration(runTimeoutMs + waitMs + START_MS) : undefined;
    const concurrency = this.#presentLimit();
    return concurrency === 0 ? [] : functions.map((one) => ({ ...one, concurrency, runTimeout }));
  }

  /** Adds a job to a batch, whose start calls `start`. Returns false if the job must return to its queue. */
  admit(running: Running, start: () => void): boolean {
    if (this.#isClosed) return false;
    const allowance = this.#allowanceOf(running);
    if (this.#open !== null && this.#open.batch.held.size >= allowance.size) this.#start();
    if (this.#open === null && this.#hasRoom(allowance)) {
      const batch = { allowance, held: new Map(), lost: new Set<Running>() };
      this.#batches.add(batch);
      this.#open = { batch, dueAt: Infinity };
    }
    this.#isClosed = this.#open === null;
    if (this.#open === null) this.#expected = allowance;
    else this.#gather(running, allowance, start);
    this.update();
    return !this.#isClosed;
  }

  /** Removes a job that has not started from its batch. Returns the function that starts it, or undefined if its batch has started. */
  withdraw(running: Running): (() => void) | undefined {
    const start = this.#open?.batch.held.get(running);
    if (start !== undefined) this.leave(running);
    return start;
  }

  /** Notes the loss of a lease. Returns true if the handler now runs for no job with a lease. */
  lose(running: Running): boolean {
    this.withdraw(running)?.();
    const batch = this.#batchOf.get(running);
    if (batch === undefined || !batch.held.delete(running)) return false;
    batch.lost.add(running);
    this.#lostJobs++;
    this.update();
    return batch.held.size === 0;
  }

  /** Notes the end of a job's work. */
  leave(running: Running): void {
    const batch = this.#batchOf.get(running);
    if (batch === undefined) return;
    this.#batchOf.delete(running);
    running.batch?.leave();
    if (batch.lost.delete(running)) this.#lostJobs--;
    batch.held.delete(running);
    if (batch.held.size + batch.lost.size === 0) {
      this.#batches.delete(batch);
      if (this.#open?.batch === batch) this.#endGathering();
    }
    this.update();
  }

  /** Informs the host of the present limit and capacity. */
  update(): void {
    if (this.#isClosed && this.#hasRoom(this.#expected)) this.#isClosed = false;
    const before = this.#limit;
    this.#limit = this.#presentLimit();
    this.#host.changed(this.#limit !== before);
  }

  get #concurrency(): number {
    return Math.min(Math.ceil(this.#options.concurrency ?? Infinity), this.slots);
  }

  #allowanceOf({ attempt, maxAttempts, job }: Running): Allowance {
    if (maxAttempts === 1 && this.#options.size > 1)
      warnOnce(
        `${job.function}: job ${job.id} runs alone, because it has only one attempt: give the jobs of a batch function at least 2`,
        'GEARMESH_BATCH',
        `attempts of ${job.function}`,
      );
    const isExclusive = attempt >= maxAttempts;
    const isAlone = isExclusive || attempt >= ALONE_FROM;
    return { size: isAlone ? 1 : Math.ceil(this.#options.size / SHRINK ** (attempt - 1)), isExclusive };
  }

  #withLeases(): Batch[] {
    return [...this.#batches].filter(({ held }) => held.size > 0);
  }

  #hasRoom({ isExclusive }: Allowance): boolean {
    const active = this.#withLeases();
    const hung = this.#batches.size - active.length;
    if (active.length + Math.max(0, hung - HUNG_MAX) >= this.#concurrency) return false;
    return !active.some(({ allowance }) => isExclusive || allowance.isExclusive);
  }

  /** The limit 1 admits no job while the session holds one. */
  #presentLimit(): number {
    if (this.#isClosed) return Math.min(1, this.#withLeases().length);
    const { size, isExclusive } = this.#expected;
    return isExclusive ? 1 : Math.min(size * this.#concurrency, LIMIT_MAX);
  }

  #gather(running: Running, allowance: Allowance, start: () => void): void {
    const open = this.#open!;
    const { batch } = open;
    batch.held.set(running, start);
    this.#batchOf.set(running, batch);
    if (allowance.size < batch.allowance.size) batch.allowance = allowance;
    this.#expected = batch.allowance;
    const { waitMs, runTimeoutMs } = this.#options;
    const now = Date.now();
    const ownMs = runTimeoutMs || running.deadline === undefined ? Infinity : +running.deadline - now;
    const dueAt = now + Math.min(waitMs, ownMs * TIMEOUT_SHARE);
    if (batch.held.size >= batch.allowance.size) this.#start();
    else if (dueAt < open.dueAt) {
      clearTimeout(open.timer);
      open.dueAt = dueAt;
      open.timer = setTimeout(() => this.#start(), dueAt - now);
    }
  }

  #start(): void {
    const { held } = this.#open!.batch;
    this.#endGathering();
    const call = new BatchCall(this.#call, held.size);
    const { runTimeoutMs } = this.#options;
    for (const [running, start] of held) {
      running.batch = call;
      if (runTimeoutMs) running.limitTo(runTimeoutMs);
      start();
    }
  }

  #endGathering(): void {
    clearTimeout(this.#open?.timer);
    this.#open = null;
  }
}
