import type { ChannelOptions } from '@grpc/grpc-js';
import type { JobDefinition } from '../../shared/model/jobs/definition.js';
import type { PayloadInput, PayloadStream } from '../../shared/model/payload.js';
import type { SecurityOptions } from '../../shared/model/security-options.js';
import type { EndpointOrder } from '../../shared/model/types.js';
import type { Job, JobContext } from './job.js';

/** Options of `Worker`. Its constructor throws RangeError for a number outside its range. */
export interface WorkerOptions extends SecurityOptions {
  /**
   * `host:port` of one or more nodes, as a list or separated by commas. Name several, so that the worker survives the
   * loss of a node. The constructor throws TypeError for an invalid address.
   */
  readonly endpoints: string | readonly string[];
  /** Number of jobs that run at the same time, over all functions. A fraction is rounded down, but not below 1. Default 1. */
  readonly concurrency?: number;
  /** Namespace of the functions. Default: `GEARMESH_NAMESPACE`, or `default`. */
  readonly namespace?: string;
  /** Name of the worker in the history of jobs. Default: host name and process id. */
  readonly name?: string;
  /** Choice of the endpoint. Default `random`. */
  readonly order?: EndpointOrder;
  /** Time limit for connecting to one endpoint, milliseconds. Then the next endpoint is tried. Default 1,000. */
  readonly connectTimeoutMs?: number;
  /**
   * Size of the largest payload that is loaded into memory before the handler is called, bytes. Read larger ones with
   * `job.stream()`. Default 64 MiB.
   */
  readonly payloadBytesMax?: number;
  /**
   * Longest time for which a handler may block the event loop, milliseconds. 3,000 to 1,800,000. Default 60,000.
   *
   * A blocked worker cannot send heartbeats. The cluster keeps its leases for this time while the connection exists.
   * If the process ends, the cluster notices at once. If the machine fails without closing its connections, the
   * cluster notices after this time.
   */
  readonly blockedMsMax?: number;
  /**
   * Whether failed and lost attempts are printed to standard error, with their stacks. At most 10 are printed in 10 s, followed by
   * the number of the others. Default: true while the worker has no listener for `job`.
   */
  readonly printFailures?: boolean;
  /** Channel options of @grpc/grpc-js, which override those of the SDK. */
  readonly channelOptions?: ChannelOptions;
  /**
   * Transport of jobs, large payloads and large results. `auto`: a WebSocket if the node offers one, which needs less CPU time; otherwise gRPC.
   * Default: `GEARMESH_TRANSPORT`, or `auto`.
   */
  readonly transport?: 'auto' | 'grpc';
  /**
   * `worker.session` of a process that has ended. The worker takes the session over, so that its jobs are queued again without
   * the grace period. If the session no longer exists, a new one is opened.
   */
  readonly resume?: Session;
}

/** Session of a worker with the cluster. The secret allows a process to take the session over. */
export interface Session {
  readonly id: number;
  readonly secret: Uint8Array;
}

export interface HandleOptions {
  /** Number of jobs of this function that run at the same time. Default and maximum: the worker's `concurrency`. */
  readonly concurrency?: number;
  /** Time limit of one attempt on this worker, milliseconds. Default: the job's own limit. */
  readonly runTimeoutMs?: number;
}

/**
 * Runs a job. The returned value is the result of the job; a result that is too large for a message is uploaded. If
 * the handler, or a stream that it returns, throws an error, the attempt fails. If any other result cannot be encoded or is too large,
 * the job succeeds, and reading its result rejects with INVALID_RESULT.
 *
 * The handler of a definition gets the checked input as `job.input`, and its result is sent as JSON.
 *
 * @example
 * const send: Handler<typeof sendMail> = (job, ctx) => smtp.send(job.input, { signal: ctx.signal });
 */
export type Handler<Fn extends string | JobDefinition = string> = (
  job: JobOf<Fn>,
  ctx: JobContext,
) => ResultOf<Fn> | Promise<ResultOf<Fn>>;

export type JobOf<Fn> = [Fn] extends [string]
  ? Job
  : Fn extends JobDefinition<never, infer Received>
    ? Job & { readonly input: Received }
    : Job;
type ResultOf<Fn> = [Fn] extends [string]
  ? HandlerResult
  : Fn extends JobDefinition<never, unknown, infer Returned>
    ? Returned
    : HandlerResult;

// biome-ignore lint/suspicious/noConfusingVoidType: a handler without a result need not say `return undefined`
type HandlerResult = PayloadInput | PayloadStream | Blob | undefined | void;

export interface BatchOptions {
  /** Largest number of jobs in a batch, 1 to 10,000. Retries run in smaller batches, and the last attempt of a job alone. */
  readonly size: number;
  /** Time from the arrival of its first job after which a batch starts although it is not full, milliseconds. Up to 1 hour. */
  readonly waitMs: number;
  /** Number of batches that gather or run at the same time. Default and maximum: the worker's `concurrency`. */
  readonly concurrency?: number;
  /**
   * Time limit from the start of a batch, milliseconds. It replaces the limits of the jobs. Default: that of the definition. With
   * neither, or with 0, each job keeps its own limit, and waits for at most a hundredth of it.
   */
  readonly runTimeoutMs?: number;
}

/** A job of a batch, with the context of its own attempt. */
export type BatchJob<Fn extends string | JobDefinition = string> = JobOf<Fn> & { readonly ctx: JobContext };

export interface BatchContext {
  /** Aborted when the signals of all jobs of the batch are aborted, with the reason of the last one. */
  readonly signal: AbortSignal;
}

/**
 * Runs a batch, and returns one entry for each job, in the order of `jobs`: its result, an error, or a promise. An error has the same
 * effect on its job as one that a `Handler` throws. The list of `Promise.allSettled` is also understood.
 *
 * If the handler throws an error, or returns anything else, the attempt of each job fails. That error prevents a retry only if the
 * batch has a single job.
 */
export type BatchHandler<Fn extends string | JobDefinition = string> = (
  jobs: BatchJob<Fn>[],
  batch: BatchContext,
) => BatchEntries<ResultOf<Fn>> | Promise<BatchEntries<ResultOf<Fn>>>;

type BatchEntries<Result> = readonly (
  | Result
  | Error
  | Promise<Result | Error>
  | PromiseSettledResult<Result>
)[];

export interface StopOptions {
  /** Time for running jobs to finish, milliseconds. Then they are aborted and returned to their queues. Default 30,000; 0: at once. */
  readonly timeoutMs?: number;
}

/** Change of a job on this worker. */
export interface JobReport {
  /**
   * `started`: the job begins. A large payload is loaded before the handler is called. `succeeded`, `failed`, `released`,
   * `snoozed`: the cluster has accepted this outcome. `lost`: the lease has ended, so the outcome of the handler is ignored.
   */
  readonly type: 'started' | 'succeeded' | 'failed' | 'released' | 'snoozed' | 'lost';
  readonly jobId: string;
  readonly function: string;
  /** Number of the attempt, from 1. */
  readonly attempt: number;
  readonly leaseToken: number;
  /** For `failed`: the error of the handler. For `lost`: the reason. */
  readonly error?: Error;
  /**
   * For `failed`: true if the job has ended, false if it will be retried. For `lost`: true if the run timeout has ended the last
   * attempt. Absent for other losses, whose effect on the job the worker does not know.
   */
  readonly final?: boolean;
}

/** Change of the worker's session with the cluster. */
export interface SessionReport {
  /**
   * `opened`: a new session. `resumed`: the same session on a new connection. `disconnected`: the connection was
   * lost, and the worker reconnects. `closed`: the worker was stopped.
   */
  readonly type: 'opened' | 'resumed' | 'disconnected' | 'closed';
  readonly sessionId: number;
  /** Name of the node; '' for `disconnected` and `closed`. */
  readonly node: string;
  /** Address of the node; '' for `closed`. */
  readonly endpoint: string;
  /** For `disconnected`: the reason. */
  readonly error?: Error;
}

/** Events of a worker, with their arguments. */
export interface WorkerEvents {
  /** A job has started, or its outcome is known. Without a listener, failures are printed: see `printFailures`. */
  job: [JobReport];
  /** The session was opened, interrupted, resumed or closed. */
  session: [SessionReport];
  /**
   * A problem that needs attention, such as an unreachable cluster. The worker continues. Without a listener, the error becomes a
   * process warning, unless the previous error had the same reason. If the worker loses its access, the signals of its running
   * jobs are aborted, and it tries again every few seconds.
   */
  error: [Error];
}
