import { type Client, GearmeshError, type SubmitResult } from '../../../sdk/client/index.js';
import { PACKET_TYPE } from '../../../server/api/gearman/packets.js';
import { CliError } from '../cli-error.js';
import {
  type AssignedJob,
  assignedJob,
  importId,
  jobPartOfId,
  type Submission,
  toSubmission,
} from './assigned-job.js';
import { GearmandConnection, unexpectedPacket } from './connection.js';
import { relayForeground } from './foreground.js';
import { handleNumber, type JobList, readJobs } from './status.js';

/** Initial limit of jobs in transit (taken from the gearmand, not yet completed there), while payload sizes are unknown. */
const WINDOW_JOBS_FIRST = 4;
/** The limit of jobs in transit grows by one with each imported job, up to this number. */
const WINDOW_JOBS = 512;
/** Approximate limit of the payloads in transit, bytes. */
const WINDOW_BYTES = 32 << 20;
/** After a payload that is smaller than expected, the expected size falls by 1/64 of the difference. */
const SIZE_DECAY_DIVISOR = 64;
/** Largest number of foreground jobs that have not ended in the cluster. At the limit, no more jobs are fetched. */
const FOREGROUND_MAX = 1_000;
/** Number of rejected jobs after which the import fails. So many rejections suggest a general problem, not invalid jobs. */
const REFUSED_MAX = 10_000;
/** A payload above this size may be uploaded before its job is submitted, so later jobs could overtake that job. */
const LARGE_BYTES = 256 << 10;
/** Error of the gearmand for a job that was cancelled while it was in transit. */
const JOB_NOT_FOUND = Buffer.from('JOB_NOT_FOUND');
/** Errors that concern only a single job. Any other error ends the import. */
const SINGLE_JOB_REASONS: ReadonlySet<string> = new Set(['PAYLOAD_TOO_LARGE', 'INVALID_FIELD', 'ID_REUSED']);
/** Retry policy of imported jobs: as many attempts as the API allows, because Gearman jobs have no limit by default. */
const RETRY = {
  maxAttempts: 10_000,
  initialBackoffMs: 1,
  maxBackoffMs: 1,
  multiplier: 1,
  jitter: 0,
} as const;

/** Submissions of one function that are not finished. */
interface PendingSubmissions {
  /** Resolves when all submissions so far are accepted or rejected. */
  all: Promise<unknown>;
  /** Resolves when the last submission with a large payload and all earlier ones are accepted or rejected. */
  large: Promise<unknown> | undefined;
}

export interface JobImporterOptions {
  readonly address: string;
  readonly client: Client;
  /** Process id of the gearmand. Job ids depend on it, because a restarted gearmand reuses its handles for other jobs. */
  readonly instance: string;
  readonly functions: readonly string[];
  readonly jobList: JobList;
  /** Ids of jobs that an earlier import may have submitted. The key is `jobPartOfId(id)`. */
  readonly importedJobs: ReadonlyMap<string, string>;
  /** Continue when the queues are empty. */
  readonly follow: boolean;
  /** When aborted, no more jobs are fetched, and jobs in transit are finished. */
  readonly signal: AbortSignal;
  /** Called for each job that the cluster rejects. */
  readonly refused: (handle: string, why: string) => void;
}

export interface ImportCounts {
  /** Jobs submitted to the cluster and completed in the gearmand. Includes `coalesced`, `repeated` and `foreground`. */
  imported: number;
  /** Jobs that joined an existing job with the same unique key. */
  coalesced: number;
  /** Jobs that an earlier import had already submitted. */
  repeated: number;
  /** Jobs whose result was sent to a waiting client of the gearmand. */
  foreground: number;
  /** Foreground jobs that have not ended in the cluster yet. */
  waiting: number;
  /** Jobs that the cluster rejected. They stay in the gearmand. */
  refused: number;
}

/**
 * Moves jobs from a gearmand to this cluster. Connects to the gearmand as a worker, and completes a job there only after it is
 * durable here.
 *
 *     GRAB_JOB_ALL ──▶ assigned ──▶ background: submitted here ──durable──▶ WORK_COMPLETE
 *                          └──▶ foreground: run here ──ended──▶ WORK_COMPLETE or WORK_FAIL
 *
 * A single connection keeps the order in which the gearmand assigns jobs: high before normal before low priority, oldest first.
 * To keep this order in the cluster, a background job with a large payload waits until the earlier background jobs of its
 * function are submitted. All later jobs of the function wait for that large submission.
 */
export class JobImporter {
  readonly counts: ImportCounts = {
    imported: 0,
    coalesced: 0,
    repeated: 0,
    foreground: 0,
    waiting: 0,
    refused: 0,
  };
  readonly #options: JobImporterOptions;
  readonly #stopRuns = new AbortController();
  #link!: GearmandConnection;
  #jobList: JobList;
  /** Assigned jobs that are newer than the job list: they may be foreground jobs. */
  #unknown: AssignedJob[] = [];
  readonly #pending = new Map<string, PendingSubmissions>();
  /** Number of GRAB_JOB_ALL requests without a response. */
  #grabs = 0;
  /** Number of jobs in transit, without the foreground jobs in `counts.waiting`. */
  #jobs = 0;
  /** Expected size of the next payload, bytes. Rises at once with a larger payload, and falls slowly with smaller ones. */
  #payloadBytes = 0;
  /** True after the gearmand reported that it has no jobs. */
  #isEmpty = false;
  /** True from PRE_SLEEP until the gearmand announces new jobs with NOOP. */
  #isAsleep = false;
  #stopping = false;
  #failure: Error | null = null;
  #settled!: () => void;

  constructor(options: JobImporterOptions) {
    this.#options = options;
    this.#jobList = options.jobList;
  }

  /** Resolves when the queues are empty, or after the signal was aborted. Rejects with the first error. */
  async run(): Promise<void> {
    const { address, functions, signal } = this.#options;
    const settled = new Promise<void>((resolve) => {
      this.#settled = resolve;
    });
    this.#link = await GearmandConnection.open(address, {
      packet: (type, body) => this.#packet(type, body),
      lost: (error) => {
        this.#fail(error);
        // Jobs can no longer be completed in the gearmand: do not wait for them.
        this.#settled();
      },
    });
    const stop = (): void => this.#stop();
    signal.addEventListener('abort', stop, { once: true });
    try {
      for (const name of functions) this.#link.send(PACKET_TYPE.CAN_DO, [name]);
      if (signal.aborted) this.#stop();
      this.#fill();
      await settled;
    } finally {
      signal.removeEventListener('abort', stop);
      this.#link.end();
    }
    if (this.#failure !== null) throw this.#failure;
  }

  #packet(type: number, body: Buffer): void {
    if (type === PACKET_TYPE.NO_JOB) {
      this.#grabs--;
      this.#isEmpty = true;
    } else if (type === PACKET_TYPE.NOOP) {
      this.#isAsleep = this.#isEmpty = false;
    } else if (type === PACKET_TYPE.ECHO_RES) {
      // The gearmand has processed all completions that were sent before ECHO_REQ.
      this.#settled();
      return;
    } else if (type !== PACKET_TYPE.ERROR || !body.subarray(0, JOB_NOT_FOUND.length).equals(JOB_NOT_FOUND)) {
      const job = assignedJob(type, body);
      if (job === null) {
        this.#fail(unexpectedPacket(type, body));
        return;
      }
      this.#grabs--;
      // Jobs assigned after a stop return to their queues when the connection closes.
      if (!this.#stopping) this.#assigned(job);
    }
    this.#fill();
  }

  /** Requests as many jobs as the limits allow. When all jobs are finished, sends ECHO_REQ to end the import. */
  #fill(): void {
    if (!this.#isEmpty && !this.#stopping && this.counts.waiting < FOREGROUND_MAX) {
      const bySize = WINDOW_JOBS_FIRST + Math.floor(WINDOW_BYTES / (this.#payloadBytes + 1));
      const limit = Math.min(WINDOW_JOBS, WINDOW_JOBS_FIRST + this.counts.imported, bySize);
      for (; this.#jobs + this.#grabs < limit; this.#grabs++) this.#link.send(PACKET_TYPE.GRAB_JOB_ALL);
    }
    if (this.#grabs > 0 || this.#jobs > 0) return;
    if (!this.#stopping && this.#options.follow) {
      if (!this.#isAsleep && this.#isEmpty) {
        this.#isAsleep = true;
        this.#link.send(PACKET_TYPE.PRE_SLEEP);
      }
    } else if (this.#stopping || (this.#isEmpty && this.counts.waiting === 0)) {
      this.#stopping = true;
      this.#link.send(PACKET_TYPE.ECHO_REQ, ['']);
    }
  }

  #assigned(job: AssignedJob): void {
    this.#jobs++;
    const size = job.payload.length;
    this.#payloadBytes = Math.max(
      size,
      this.#payloadBytes - (this.#payloadBytes - size) / SIZE_DECAY_DIVISOR,
    );
    if (handleNumber(job.handle) <= this.#jobList.lastNumber) {
      this.#take(job);
      return;
    }
    // The job is newer than the job list.
    this.#unknown.push(job);
    if (this.#unknown.length === 1) void this.#refreshJobList();
  }

  async #refreshJobList(): Promise<void> {
    // The gearmand may have removed an assigned job, so the new list can end before that job. Raise `lastNumber` to the newest
    // assigned job; otherwise the list would be read again and again.
    const covered = Math.max(
      this.#jobList.lastNumber,
      ...this.#unknown.map((job) => handleNumber(job.handle)),
    );
    try {
      const jobList = await readJobs(this.#options.address);
      this.#jobList = { ...jobList, lastNumber: Math.max(jobList.lastNumber, covered) };
    } catch (error) {
      this.#fail(new CliError('FAILED', (error as Error).message, 'run the command again to continue'));
      return;
    }
    const jobs = this.#unknown;
    this.#unknown = [];
    for (const job of jobs) {
      if (handleNumber(job.handle) <= this.#jobList.lastNumber) this.#take(job);
      else this.#unknown.push(job);
    }
    if (this.#unknown.length > 0) void this.#refreshJobList();
  }

  #take(job: AssignedJob): void {
    const spec = toSubmission(job);
    if (typeof spec === 'string') {
      this.#refuse(job, spec);
      return;
    }
    const id = importId(this.#options.instance, job, Date.now());
    const before = this.#jobList.lost.has(job.handle)
      ? this.#options.importedJobs.get(jobPartOfId(id))
      : undefined;
    if (this.#jobList.foreground.has(job.handle)) void this.#relay(job, spec, id, before);
    else if (before !== undefined) this.#complete(job, 'repeated');
    else this.#inOrder(spec.function, job.payload.length > LARGE_BYTES, () => this.#submit(job, spec, id));
  }

  #inOrder(name: string, large: boolean, submit: () => Promise<void>): void {
    const pending = this.#pending.get(name);
    const before = large ? pending?.all : pending?.large;
    const done = before === undefined ? submit() : before.then(submit);
    const all = pending === undefined ? done : Promise.all([pending.all, done]);
    const next = { all, large: large ? done : pending?.large };
    this.#pending.set(name, next);
    void all.then(() => {
      if (this.#pending.get(name) === next) this.#pending.delete(name);
    });
  }

  async #submit(job: AssignedJob, spec: Submission, id: string): Promise<void> {
    if (this.#failure !== null) {
      // An earlier job of the function may be missing in the cluster: submitting this one would change the order.
      this.#done();
      this.#fill();
      return;
    }
    const { client } = this.#options;
    const options = { uniqueKey: spec.uniqueKey, metadata: spec.metadata, retry: RETRY, contentType: '' };
    try {
      let result: SubmitResult;
      try {
        result = await client.submit(spec.function, job.payload, { ...options, id });
      } catch (error) {
        if (!isClockError(error)) throw error;
        // The id was rejected because the clock of this machine is wrong. Let the SDK create an id from the time of the cluster.
        result = await client.submit(spec.function, job.payload, options);
      }
      const { disposition } = result;
      this.#complete(
        job,
        disposition === 'same-id' ? 'repeated' : disposition === 'coalesced' ? 'coalesced' : null,
      );
    } catch (error) {
      this.#submitFailed(job, error as Error);
    }
  }

  /** Runs a foreground job in the cluster and relays its events and result. `before`: its id from an earlier import, if any. */
  async #relay(job: AssignedJob, spec: Submission, id: string, before: string | undefined): Promise<void> {
    const { client } = this.#options;
    const signal = this.#stopRuns.signal;
    this.#done();
    this.counts.waiting++;
    this.#fill();
    try {
      // Without a large submission, nothing is awaited: the next background job would overtake this one.
      const large = this.#pending.get(spec.function)?.large;
      if (large !== undefined) await large;
      const run =
        before !== undefined
          ? client.watch(before, { signal })
          : client.run(spec.function, job.payload, {
              id,
              uniqueKey: spec.uniqueKey,
              metadata: spec.metadata,
              retry: RETRY,
              contentType: '',
              signal,
            });
      await relayForeground(run, job.handle, this.#link, signal);
      this.counts.foreground++;
      this.counts.imported++;
    } catch (error) {
      if (!signal.aborted) this.#runFailed(job, error as Error);
    } finally {
      this.counts.waiting--;
      this.#fill();
    }
  }

  #complete(job: AssignedJob, how: 'coalesced' | 'repeated' | null): void {
    this.#link.send(PACKET_TYPE.WORK_COMPLETE, [job.handle, '']);
    this.counts.imported++;
    if (how !== null) this.counts[how]++;
    this.#done();
    this.#fill();
  }

  #submitFailed(job: AssignedJob, error: Error): void {
    if (error instanceof GearmeshError && SINGLE_JOB_REASONS.has(error.reason)) {
      this.#refuse(job, error.message);
      return;
    }
    this.#done();
    this.#fail(error);
  }

  #runFailed(job: AssignedJob, error: Error): void {
    if (error instanceof GearmeshError && SINGLE_JOB_REASONS.has(error.reason)) {
      this.#options.refused(job.handle, error.message);
      this.counts.refused++;
    } else {
      this.#fail(error);
    }
  }

  /** Reports a rejected job. The job stays assigned until the connection closes, so that the gearmand does not send it again. */
  #refuse(job: AssignedJob, why: string): void {
    this.counts.refused++;
    this.#options.refused(job.handle, why);
    this.#done();
    if (this.counts.refused > REFUSED_MAX) {
      this.#fail(new CliError('FAILED', `more than ${REFUSED_MAX} jobs were rejected`));
    } else {
      this.#fill();
    }
  }

  #done(): void {
    this.#jobs--;
  }

  #stop(): void {
    if (this.#stopping) return;
    this.#stopping = true;
    this.#stopRuns.abort();
    for (const _ of this.#unknown.splice(0)) this.#done();
    this.#grabs = 0;
    this.#fill();
  }

  /** Stops the import. `run` rejects with the first error. Jobs that the cluster still accepts are completed in the gearmand. */
  #fail(error: Error): void {
    this.#failure ??= error;
    this.#stop();
  }
}

function isClockError(error: unknown): boolean {
  return error instanceof GearmeshError && (error.reason === 'ID_TOO_OLD' || error.reason === 'ID_IN_FUTURE');
}
