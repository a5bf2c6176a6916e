import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, GearmeshError, type JobOptions } from '../../src/sdk/client/index.js';
import { JobIdGenerator } from '../../src/sdk/client/submission/ulid.js';
import type { RealCluster } from './real-cluster.js';

const RETENTION_MS = 3_600_000;

/** Submits jobs continuously until it is stopped, and records the acknowledgements. */
export class Load {
  /** Ids of the acknowledged jobs. */
  readonly acknowledged: string[] = [];
  /** Time of each acknowledgement, monotonic milliseconds. */
  readonly times: number[] = [];
  /** Time from each submission to its acknowledgement, milliseconds. */
  readonly waits: number[] = [];
  /** Errors of the submissions that failed before `stop` was called. */
  readonly failures: Error[] = [];
  /** Maps the id of each unacknowledged job to its error. Includes submissions that failed after `stop` was called. */
  readonly refused = new Map<string, Error>();
  readonly #ids = new JobIdGenerator();
  readonly #loops: Promise<void>[] = [];
  readonly #options: JobOptions;
  #watchers: (() => void)[] = [];
  #stopped = false;

  /** Each client keeps `inFlight` submissions pending. `pauseMs` is the time between an answer and the next submission. */
  constructor(
    clients: readonly Client[],
    fn: string,
    inFlight: number,
    { pauseMs = 0, ...options }: JobOptions & { readonly pauseMs?: number } = {},
  ) {
    this.#options = { resultRetentionMs: RETENTION_MS, ...options };
    for (const client of clients) {
      for (let i = 0; i < inFlight; i++) this.#loops.push(this.#loop(client, fn, pauseMs));
    }
  }

  async #loop(client: Client, fn: string, pauseMs: number): Promise<void> {
    while (!this.#stopped) {
      const begin = performance.now();
      const id = this.#ids.next();
      try {
        const options = { ...this.#options, id };
        const { jobId } = await client.submit(fn, `job ${this.acknowledged.length}`, options);
        const now = performance.now();
        this.acknowledged.push(jobId);
        this.times.push(now);
        this.waits.push(now - begin);
        const watchers = this.#watchers;
        this.#watchers = [];
        for (const watcher of watchers) watcher();
      } catch (error) {
        if (!this.#stopped) this.failures.push(error as Error);
        this.refused.set(id, error as Error);
      }
      if (pauseMs > 0) await sleep(pauseMs);
    }
  }

  #acknowledgement(): Promise<void> {
    return new Promise((resolve) => this.#watchers.push(resolve));
  }

  /** Resolves with the time of the first acknowledgement of a submission that was sent at `from` or later. */
  async next(from = performance.now()): Promise<number> {
    for (let seen = 0; ; ) {
      for (; seen < this.times.length; seen++) {
        if (this.times[seen]! - this.waits[seen]! >= from) return this.times[seen]!;
      }
      await this.#acknowledgement();
    }
  }

  /** Resolves once `count` submissions were acknowledged in total. */
  async reached(count: number): Promise<void> {
    while (this.acknowledged.length < count) await this.#acknowledgement();
  }

  /** Resolves once `count` further submissions were acknowledged. */
  more(count: number): Promise<void> {
    return this.reached(this.acknowledged.length + count);
  }

  /** Returns the longest time without an acknowledgement between two values of `performance.now()`, in milliseconds. */
  longestGap(from: number, to: number): number {
    let last = from;
    let longest = 0;
    for (const time of this.times) {
      if (time < from) continue;
      if (time > to) break;
      longest = Math.max(longest, time - last);
      last = time;
    }
    return Math.max(longest, to - last);
  }

  /** Stops submitting and waits for the pending submissions. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#loops);
  }
}

/** Error reasons that are allowed while nodes fail. Any other reason, especially INTERNAL, is a defect. */
const OUTAGE = new Set([
  'NO_LEADER',
  'SHUTTING_DOWN',
  'OUTCOME_UNKNOWN',
  'CONNECTION_FAILED',
  'CONNECTION_LOST',
  'TIMED_OUT',
]);

/** Checks that an outage explains the reason of every failure, and that no submission reported as NOT_APPLIED created a job. */
export async function expectExplainedFailures(cluster: RealCluster, load: Load): Promise<void> {
  const client = cluster.client();
  try {
    for (const [jobId, error] of load.refused) {
      if (!(error instanceof GearmeshError) || !OUTAGE.has(error.reason)) throw error;
      if (error.outcome !== 'NOT_APPLIED') continue;
      const found = await client.get(jobId).catch((refused: GearmeshError) => refused.reason);
      if (found !== 'NOT_FOUND')
        throw new Error(`${jobId} was reported as not applied, but the job exists`, { cause: error });
    }
  } finally {
    await client.close();
  }
}
