/**
 * Calls the handler of a batch. Each job takes the path of an ordinary job, through its middleware and the check of its input. In
 * place of its handler, it waits here for the others.
 */
import { AsyncResource } from 'node:async_hooks';
import type { Job, JobContext } from './job.js';
import type { Running } from './running.js';
import type { BatchContext } from './types.js';
import { isError, property } from './values.js';

/** Time for which jobs wait for others that are still in their middleware or download, milliseconds. */
const PATIENCE_MS = 1_000;

/** Handler of any batch function. */
export type CallBatch = (jobs: Job[], batch: BatchContext) => unknown;

interface Waiting {
  readonly running: Running;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
}

/** The handler of each job of a batch function. */
export function joinBatch(_job: Job, ctx: JobContext): Promise<unknown> {
  const running = ctx as Running;
  return running.batch!.join(running);
}

/** Returns a handler that does not inherit the AsyncLocalStorage which middleware has set for one of its jobs. */
export function detached(handler: unknown): CallBatch {
  return AsyncResource.bind(handler as CallBatch);
}

export class BatchCall {
  readonly #handler: CallBatch;
  /** Number of jobs that have not ended. */
  #members: number;
  #waiting: Waiting[] = [];
  #isCalling = false;
  /** 0 after the first call. Middleware may hold a job back until another one has ended, for example with a lock. */
  #patienceMs = PATIENCE_MS;
  #timer: NodeJS.Timeout | undefined;

  constructor(handler: CallBatch, members: number) {
    this.#handler = handler;
    this.#members = members;
  }

  /** Settles as the entry of this job in the list of the handler. */
  join(running: Running): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ running, resolve, reject });
      this.#check();
    });
  }

  /** Call this once for each job, at its end. */
  leave(): void {
    this.#members--;
    this.#check();
  }

  #check(): void {
    if (this.#isCalling || this.#waiting.length === 0) return;
    if (this.#waiting.length >= this.#members) void this.#runGearmeshBatch();
    else this.#timer ??= setTimeout(() => void this.#runGearmeshBatch(), this.#patienceMs);
  }

  /** `stack.ts` recognises the frames of the SDK by the name of this method. */
  async #runGearmeshBatch(): Promise<void> {
    const waiting = this.#waiting;
    clearTimeout(this.#timer);
    [this.#waiting, this.#timer, this.#isCalling, this.#patienceMs] = [[], undefined, true, 0];
    const byJob = new Map<Job, Waiting>(
      waiting.map((one) => [Object.assign(one.running.job, { ctx: one.running }), one]),
    );
    const jobs = [...byJob.keys()];
    try {
      const results = await this.#handler(jobs, contextOf(waiting.map(({ running }) => running)));
      const values = Array.isArray(results) ? Array.from(results, entryValue) : [];
      await Promise.allSettled(values);
      if (values.length !== waiting.length) throw mismatch(results, waiting.length);
      // A handler may sort its jobs in place, for example to take locks in order.
      const sorted = jobs.flatMap((job) => byJob.get(job) ?? []);
      const ordered = new Set(sorted).size === waiting.length ? sorted : waiting;
      for (const [at, value] of values.entries()) ordered[at]!.resolve(value);
    } catch (error) {
      for (const { running, reject } of waiting) {
        running.sharesFailure = waiting.length > 1;
        if (running.sharesFailure) running.log(`the whole batch of ${waiting.length} jobs has failed`);
        reject(error);
      }
    }
    this.#isCalling = false;
    this.#check();
  }
}

/** Rejects for an error, also in a promise or in an entry of `Promise.allSettled`. */
async function entryValue(entry: unknown): Promise<unknown> {
  let value = await entry;
  if (hasStatus(value, 'rejected', 'reason')) throw value.reason;
  if (hasStatus(value, 'fulfilled', 'value')) value = value.value;
  if (isError(value)) throw value;
  if (typeof value === 'function')
    throw new TypeError(
      `the entry is the function or class ${value.name}: return a result, or an error with "new"`,
    );
  return value;
}

function hasStatus(value: unknown, status: string, field: string): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null || property(value, 'status') !== status) return false;
  return Object.keys(value).join() === `status,${field}`;
}

function mismatch(results: unknown, jobs: number): Error {
  const found = Array.isArray(results) ? `a list of ${results.length}` : 'no list';
  const message = `the handler has returned ${found} for a batch of ${jobs}: return one result or error for each job, in their order`;
  return Object.assign(new Error(message), { code: 'BATCH_MISMATCH' });
}

function contextOf(members: readonly Running[]): BatchContext {
  let controller: AbortController | undefined;
  return {
    get signal() {
      if (controller !== undefined) return controller.signal;
      controller = new AbortController();
      let left = members.length;
      for (const { signal } of members) {
        const count = (): void => {
          if (--left === 0) controller!.abort(signal.reason);
        };
        if (signal.aborted) count();
        else signal.addEventListener('abort', count);
      }
      return controller.signal;
    },
  };
}
