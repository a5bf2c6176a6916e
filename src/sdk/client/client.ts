import { JobAction, JobServiceService } from '../../../proto/gen/gearmesh/v1/job.js';
import { converted, fromFailures, fromJob, toDuration } from '../../shared/model/jobs/convert.js';
import type { JobDefinition, PayloadAnd, WithInput } from '../../shared/model/jobs/definition.js';
import {
  CALL_OPTIONS,
  CANCEL_OPTIONS,
  checkOptions,
  READ_OPTIONS,
  rejectUnknown,
} from '../../shared/model/known-options.js';
import type { PayloadInput, PayloadStream } from '../../shared/model/payload.js';
import type { SendOrStartResult, SignalResult } from '../../shared/model/step-types.js';
import type {
  CallOptions,
  CancelOptions,
  Change,
  ClientOptions,
  Failures,
  JobChanges,
  JobInfo,
  SubmitOptions,
  SubmitResult,
} from '../../shared/model/types.js';
import { Access } from './administration/access.js';
import { type BulkOptions, type BulkResult, changeMany } from './administration/bulk.js';
import { toUpdate } from './administration/changes.js';
import { Cluster } from './administration/cluster.js';
import type { JobFilter } from './administration/job-filter.js';
import { Limits } from './administration/limits.js';
import { Namespaces } from './administration/namespaces.js';
import { Queues } from './administration/queues.js';
import {
  type SendOptions,
  type SignalTarget,
  sendMessage,
  sendOrStart,
  sendSignal,
} from './administration/signals.js';
import { Workers } from './administration/workers.js';
import {
  CLIENT_OPTIONS,
  FAILURES_OPTIONS,
  type FailuresOptions,
  GET_OPTIONS,
  type GetOptions,
  type ListOptions,
  type WatchOptions,
} from './client-options.js';
import { endpointList } from './connection/addresses.js';
import { type Calls, unary } from './connection/calls.js';
import { Credentials } from './connection/credentials.js';
import { Cursor, EndpointPool } from './connection/endpoints.js';
import { withEnvironment } from './connection/environment.js';
import { routeOf } from './connection/leader.js';
import { toRead, toView } from './connection/reads.js';
import { allowsWebSockets } from './connection/websocket-offer.js';
import { type EndedJob, type EndsOptions, listEnds } from './feed.js';
import { Groups, type GroupsHost } from './groups/groups.js';
import { Workflow, type WorkflowOptions } from './groups/workflow.js';
import { listJobs } from './job-list.js';
import { getJob } from './payloads/step-values.js';
import type { JobResult } from './results/result.js';
import { Schedules } from './schedules/schedules.js';
import { LargePayloads, PAYLOAD_BYTES_MAX } from './submission/large.js';
import { Members } from './submission/members.js';
import type { SubmitMiddleware } from './submission/middleware.js';
import type { OutboxOptions, SqlConnection } from './submission/outbox.js';
import { type JobInput, type Outlet, SubmitPipeline } from './submission/pipeline.js';
import type { Run } from './submission/run.js';
import { Submissions, type SubmitManyOptions } from './submission/submissions.js';
import { JobIdGenerator } from './submission/ulid.js';

export type { FailuresOptions, GetOptions, JobInput, ListOptions, SubmitManyOptions, WatchOptions };
export { endpointList };

/** Key of an internal option: the `StandIn` of a client that never connects. */
export const STAND_IN = Symbol('standIn');

/** Key of an internal property, with which the command sends calls that have no method. */
export const CALLS = Symbol('calls');

/** Receives the jobs and the unary calls of a client instead of a cluster. */
export interface StandIn extends Outlet {
  call(path: string, request: unknown): unknown;
}

type Payload = PayloadInput | PayloadStream | Blob | undefined;

const TIMEOUT_MS = 30_000;
const CONNECT_TIMEOUT_MS = 1_000;

/**
 * Client of a Gearmesh cluster. One instance serves a whole program. It keeps its connections open until `close()`.
 *
 * Failed calls reject with a `GearmeshError`. Submissions are retried at the other endpoints with the same job id
 * until `timeoutMs` has passed, so that a retry never creates a second job. Each call rejects an unknown option with INVALID_FIELD.
 *
 * @example
 * const client = new Client({ endpoints: ['n1:7730', 'n2:7730', 'n3:7730'] });
 * const { jobId } = await client.submit('resize', { file: 'a.png', width: 200 });
 * const run = client.run('reverse', 'Hello World!');
 * for await (const event of run) if (event.type === 'progress') console.log(event.numerator);
 * console.log(await (await run.result).text());
 * await client.close();
 */
export class Client {
  /** Namespace of all calls; '' stands for `default`. */
  readonly namespace: string;
  /** Counters, limits, defaults and pauses of functions and keys. */
  readonly queues: Queues;
  /** Limits that several functions share. */
  readonly limits: Limits;
  /** Quotas of namespaces, and their use. */
  readonly namespaces: Namespaces;
  /** The list of workers, and their drains. */
  readonly workers: Workers;
  /** Groups of jobs, including those of workflows. */
  readonly groups: Groups;
  /** Recurring jobs. */
  readonly schedules: Schedules;
  /** Status and settings of the cluster. */
  readonly cluster: Cluster;
  /** Tokens, grants and the audit log. */
  readonly access: Access;
  readonly #pool: EndpointPool;
  readonly #calls: Calls;
  readonly #ids = new JobIdGenerator();
  readonly #large: LargePayloads;
  readonly #submissions: Submissions;
  readonly #pipeline: SubmitPipeline;
  readonly #groupsHost: GroupsHost;
  #closed = false;

  /**
   * Connects at the first call. Without `endpoints`, the client reads the environment variables of the command line, each unless its
   * option is given: `GEARMESH_ENDPOINT` (default `127.0.0.1:7730`), `GEARMESH_NAMESPACE`, `GEARMESH_TOKEN` or `GEARMESH_TOKEN_FILE`
   * for `token`, and `GEARMESH_TLS_CA`, `GEARMESH_CLIENT_CERT` and `GEARMESH_CLIENT_KEY` for `tls`. It reads the files again for each
   * new connection. With `endpoints`, it reads only `GEARMESH_NAMESPACE`. Throws TypeError for an invalid variable or an unknown option.
   */
  constructor(given: Partial<ClientOptions> = {}) {
    const options = withEnvironment(given);
    rejectUnknown('options', options, CLIENT_OPTIONS);
    const endpoints = endpointList(options.endpoints);
    this.namespace = options.namespace ?? '';
    const timeoutMs = positive('timeoutMs', options.timeoutMs ?? TIMEOUT_MS);
    this.#pool = new EndpointPool({
      endpoints,
      isShuffled: options.order !== 'listed',
      seeksFitNode: true,
      allowsWebSockets: allowsWebSockets(options),
      credentials: new Credentials(options, endpoints),
      channelOptions: { ...options.channelOptions },
      connectTimeoutMs: positive('connectTimeoutMs', options.connectTimeoutMs ?? CONNECT_TIMEOUT_MS),
      refusedMs: positiveIfSet('refusedMs', options.refusedMs),
      callsPerConnection: positiveIfSet('callsPerConnection', options.callsPerConnection),
    });
    const route = routeOf(this.#pool, options.order);
    const standIn = (options as { [STAND_IN]?: StandIn })[STAND_IN];
    if (standIn !== undefined) this.#pool.close();
    this.#calls = { cursor: new Cursor(this.#pool, 0, route), timeoutMs, standIn };
    const connections = Math.ceil(positive('connections', options.connections ?? 1));
    this.#large = new LargePayloads(
      new Cursor(this.#pool, connections, route),
      this.#ids,
      this.namespace,
      timeoutMs,
      positive('payloadBytesMax', options.payloadBytesMax ?? PAYLOAD_BYTES_MAX),
    );
    const members = new Members();
    this.#submissions = new Submissions({
      calls: this.#calls,
      cursors: Array.from({ length: connections }, (_, group) => new Cursor(this.#pool, group, route, group)),
      ids: this.#ids,
      large: this.#large,
      namespace: this.namespace,
      members,
      cancel: (id, reason) => this.cancel(id, { reason }),
    });
    this.#pipeline = new SubmitPipeline({
      outlet: standIn ?? this.#submissions,
      ids: this.#ids,
      members,
      namespace: this.namespace,
      timeoutMs,
    });
    this.queues = new Queues(this.#calls, this.namespace);
    this.limits = new Limits(this.#calls, this.namespace);
    this.namespaces = new Namespaces(this.#calls);
    this.workers = new Workers(this.#calls, this.namespace);
    this.#groupsHost = { calls: this.#calls, namespace: this.namespace, ids: this.#ids, members };
    this.groups = new Groups(this.#groupsHost);
    this.schedules = new Schedules(this.#calls, this.#ids, this.namespace);
    this.cluster = new Cluster(this.#calls);
    this.access = new Access(this.#calls, this.namespace);
  }

  /** @internal */
  get [CALLS](): Calls {
    return this.#calls;
  }

  /**
   * Adds middleware around the later submissions of `submit`, `submitMany`, `submitInTransaction`, `run` and workflows; not around
   * the jobs of schedules. The first middleware is the outermost. It runs after the input was checked.
   *
   * @example
   * client.use((job, next) => {
   *   job.metadata.requestId = currentRequestId();
   *   return next();
   * });
   */
  use(middleware: SubmitMiddleware): this {
    this.#pipeline.use(middleware);
    return this;
  }

  /**
   * Submits a job. Resolves once the job is on disk on a majority of the nodes. Jobs submitted in the same turn of
   * the event loop are sent in one message. The call copies the payload, so its buffer may be reused at once.
   *
   * Jobs with the same function and key are accepted in the order of the calls of `submit`, `submitMany` and `run`. So are
   * debounced jobs with the same key, and a job and the predecessors that it names. While a job waits for an earlier upload,
   * `timeoutMs` limits the time without progress.
   *
   * A payload that is too large for a message is uploaded first. If the node fails, the upload is repeated at another node. For
   * uploads and streams, `timeoutMs` limits the time without progress. Rejects with PayloadLostError if a stream would have to be read twice.
   *
   * The order also holds with asynchronous schemas and middleware, which get a `timeoutMs` of their own.
   *
   * @param fn name of the function, or its definition
   * @param rest payload and options. The payload of a definition is its input. Otherwise it is bytes, a string, a JSON value, or a stream of bytes such as a `Readable`. This type determines the content
   *   type, unless the options set one.
   */
  submit<Input = Payload>(
    fn: string | JobDefinition<Input>,
    ...rest: PayloadAnd<Input, SubmitOptions>
  ): Promise<SubmitResult>;
  submit(fn: string | JobDefinition, payload?: unknown, options: SubmitOptions = {}): Promise<SubmitResult> {
    return this.#pipeline.submit(fn, payload, options);
  }

  /**
   * Submits many jobs, and resolves with their results in the order of `jobs`. If any job is not accepted, it rejects with a
   * `BatchError`, whose `results` show which jobs exist. With `allOrNothing`, or if the signal aborts the call, the error has no
   * such list. If a job cannot be encoded or does not fit its definition, it rejects with
   * INVALID_FIELD, and no job is sent.
   */
  submitMany<const Fns extends readonly (string | JobDefinition)[]>(
    jobs: { readonly [Index in keyof Fns]: JobInput<Fns[Index]> & WithInput<Fns[Index]> },
    options?: SubmitManyOptions,
  ): Promise<SubmitResult[]>;
  submitMany(
    jobs: readonly JobInput<string | JobDefinition>[],
    options: SubmitManyOptions = {},
  ): Promise<SubmitResult[]> {
    return this.#pipeline.submitMany(jobs, options);
  }

  /**
   * Inserts a job into the outbox, a table of PostgreSQL. The job exists if and only if the transaction of `connection` commits;
   * `gearmesh outbox relay` then submits it. The call runs the middleware, but does not contact the cluster. Rejects with
   * INVALID_FIELD and inserts nothing if the job is invalid or `connection` is in no transaction, or with the error of the connection.
   *
   * @example
   * await db.query('BEGIN');
   * await client.submitInTransaction(db, sendMail, { to, tenant });
   * await db.query('COMMIT');
   */
  submitInTransaction<Input = PayloadInput | undefined>(
    connection: SqlConnection,
    fn: string | JobDefinition<Input>,
    ...rest: PayloadAnd<Input, OutboxOptions>
  ): Promise<void>;
  submitInTransaction(
    connection: SqlConnection,
    fn: string | JobDefinition,
    payload?: unknown,
    options: OutboxOptions = {},
  ): Promise<void> {
    return this.#pipeline.submitInTransaction(connection, fn, payload, options);
  }

  /**
   * Submits a job and follows it until it ends.
   *
   * `timeoutMs` limits the submission, and later the time without any reachable node; it does not limit the job.
   * Throws GearmeshError if the job cannot be encoded, the input does not fit its schema, or the client is closed. The errors of an
   * asynchronous schema and of middleware reject `result`.
   */
  run<Input = Payload, Result = JobResult>(
    fn: string | JobDefinition<Input, unknown, never, Result>,
    ...rest: PayloadAnd<Input, SubmitOptions>
  ): Run<NoInfer<Result>>;
  run(fn: string | JobDefinition, payload?: unknown, options: SubmitOptions = {}): Run<unknown> {
    return this.#pipeline.run(fn, payload, options);
  }

  /** Begins the declaration of a workflow. Nothing is sent before its `start`. Throws GearmeshError for invalid options. */
  workflow(name: string, options: WorkflowOptions = {}): Workflow {
    const submit = this.#pipeline.submitSpecs.bind(this.#pipeline);
    return new Workflow(
      {
        ...this.#groupsHost,
        groups: this.groups,
        submit,
      },
      name,
      options,
    );
  }

  /**
   * Follows an existing job, starting with its current state. `timeoutMs` limits the time without any reachable node.
   * Throws GearmeshError if the client is closed.
   */
  watch(jobId: string, options: WatchOptions = {}): Run {
    checkOptions(options, READ_OPTIONS);
    return this.#submissions.watch(jobId, options);
  }

  /**
   * Streams the payload or the result of a job. The size is not limited. Continues at another node if the connection is
   * lost. `timeoutMs` limits the time without data. Throws GearmeshError: NOT_FOUND if the job has no such content,
   * DATA_LOSS if it is damaged.
   */
  download(
    jobId: string,
    part: 'payload' | 'result',
    options: CallOptions = {},
  ): AsyncGenerator<Uint8Array, void, undefined> {
    checkOptions(options, CALL_OPTIONS);
    return this.#large.stream(jobId, part, options);
  }

  /** Returns a job. Rejects with NOT_FOUND. */
  async get(jobId: string, options: GetOptions = {}): Promise<JobInfo> {
    checkOptions(options, GET_OPTIONS);
    const request = { namespace: this.namespace, jobId, view: toView(options), ...toRead(options) };
    return fromJob(await getJob(this.#calls, request, options));
  }

  /**
   * Iterates over jobs, oldest first by default. Pages are fetched on demand; `timeoutMs` applies to each page.
   * A condition without a value, such as `key: undefined`, is rejected with INVALID_FIELD.
   */
  list(options: ListOptions = {}): AsyncGenerator<JobInfo, void, undefined> {
    return listJobs(this.#calls, this.namespace, options);
  }

  /** Iterates over the jobs that end, each end once and in order, also through a failover. It waits for further ends until `signal` aborts. */
  ends(options: EndsOptions = {}): AsyncGenerator<EndedJob, void, undefined> {
    return listEnds(this.#calls, this.namespace, options);
  }

  /**
   * Cancels a job. A waiting job ends at once; the worker of a running job is notified and has `graceMs` to finish. Rejects
   * with WRONG_STATE if the job has succeeded, failed or expired. Rejects with RangeError if `graceMs` is not a number.
   */
  async cancel(jobId: string, options: CancelOptions = {}): Promise<Change> {
    checkOptions(options, CANCEL_OPTIONS);
    const { reason = '', graceMs } = options;
    const request = { namespace: this.namespace, jobId, reason, grace: toDuration(graceMs) };
    return unary(this.#calls, JobServiceService.cancelJob, request, options, 'repeatable');
  }

  /**
   * Queues a failed, cancelled or expired job again, with its full number of attempts. Rejects with WRONG_STATE for other
   * jobs, and if an unfinished job has the same unique key. Jobs that were skipped because of it wait again. The call is not
   * retried when its outcome is unknown.
   */
  async retry(jobId: string, options: CallOptions = {}): Promise<Change> {
    checkOptions(options, CALL_OPTIONS);
    const request = { namespace: this.namespace, jobId };
    return unary(this.#calls, JobServiceService.retryJob, request, options, 'once');
  }

  /**
   * Sends a signal with a JSON value, for which a durable handler waits now or later. A job takes each name once: another value is
   * rejected with ID_REUSED. Rejects with NOT_FOUND or WRONG_STATE if the job has ended.
   */
  signal(job: SignalTarget, name: string, value?: unknown, options: CallOptions = {}): Promise<SignalResult> {
    return sendSignal(this.#calls, this.namespace, { job, name, value }, options);
  }

  /** Sends a message with a JSON value of up to 1 MiB. One `step.receive` takes it, in the order of arrival. Rejects as `signal` does. */
  send(job: SignalTarget, name: string, value?: unknown, options: SendOptions = {}): Promise<SignalResult> {
    return sendMessage(this.#calls, this.namespace, { job, name, value }, options);
  }

  /** As `send`, to the job with the unique key of `job`. Creates that job if there is none, or if it ends without reading the message. */
  sendOrStart<Fn extends string | JobDefinition>(
    job: JobInput<Fn>,
    name: string,
    value?: unknown,
    options: SendOptions = {},
  ): Promise<SendOrStartResult> {
    const host = { calls: this.#calls, pipeline: this.#pipeline, namespace: this.namespace };
    return sendOrStart(host, { job, name, value }, options);
  }

  /** Deletes an ended job and its result. Rejects with WRONG_STATE if the job has not ended. */
  async delete(jobId: string, options: CallOptions = {}): Promise<Change> {
    checkOptions(options, CALL_OPTIONS);
    const request = { namespace: this.namespace, jobId };
    return unary(this.#calls, JobServiceService.deleteJob, request, options, 'consuming');
  }

  /**
   * Changes the priority, the time or the payload of a scheduled or queued job. Rejects with WRONG_STATE for other jobs.
   *
   * @example
   * await client.update(jobId, { delayMs: 0 }); // runs the job now, even during its backoff
   */
  async update(jobId: string, changes: JobChanges, options: CallOptions = {}): Promise<Change> {
    const request = converted(() => {
      rejectUnknown('options', options, CALL_OPTIONS);
      return { namespace: this.namespace, jobId, ...toUpdate(changes) };
    });
    return unary(this.#calls, JobServiceService.updateJob, request, options, 'once');
  }

  /** Marks a failed job as dealt with, so that it no longer counts as a problem. Rejects with WRONG_STATE for other jobs. */
  async acknowledge(jobId: string, options: CallOptions = {}): Promise<Change> {
    checkOptions(options, CALL_OPTIONS);
    const request = { namespace: this.namespace, jobId };
    return unary(this.#calls, JobServiceService.acknowledgeJob, request, options, 'repeatable');
  }

  /** Returns the failed jobs in groups by function and error signature. */
  async failures(options: FailuresOptions = {}): Promise<Failures> {
    checkOptions(options, FAILURES_OPTIONS);
    const request = { namespace: this.namespace, function: options.function ?? '', ...toRead(options) };
    return fromFailures(await unary(this.#calls, JobServiceService.listFailures, request, options, 'read'));
  }

  /**
   * Cancels the scheduled, queued and running jobs that the filter selects, and starts none of them. Like `retryMany` and
   * `deleteMany`, it continues at another node if one fails. It rejects with INVALID_FIELD if the filter has no condition, or one
   * without a value.
   *
   * @example
   * await client.cancelMany({ function: 'mail', key: 'acme' }, { reason: 'account closed' });
   */
  cancelMany(filter: JobFilter, options: BulkOptions & CancelOptions = {}): Promise<BulkResult> {
    return changeMany(this.#calls, this.namespace, JobAction.CANCEL, filter, options);
  }

  /**
   * Queues the selected jobs again, the oldest first: failed ones, unless the filter names states. `skipped` counts those that only
   * `retry` starts again: at-most-once jobs that have started, and jobs that a newer one of their ordered key or unique key has
   * overtaken. Stops with LIMIT_REACHED at a full queue. With the state `scheduled`, it queues the jobs in backoff now.
   *
   * @example
   * const { changed } = await client.retryMany({ function: 'mail', states: ['failed'], errorCode: 'SMTP_DOWN' });
   */
  retryMany(filter: JobFilter, options: BulkOptions = {}): Promise<BulkResult> {
    return changeMany(this.#calls, this.namespace, JobAction.RETRY, filter, options);
  }

  /** Deletes the ended jobs that the filter selects, and their results. */
  deleteMany(filter: JobFilter, options: BulkOptions = {}): Promise<BulkResult> {
    return changeMany(this.#calls, this.namespace, JobAction.DELETE, filter, options);
  }

  /** Acknowledges the failed jobs that the filter selects. */
  acknowledgeMany(filter: JobFilter, options: BulkOptions = {}): Promise<BulkResult> {
    return changeMany(this.#calls, this.namespace, JobAction.ACKNOWLEDGE, filter, options);
  }

  /**
   * Gives the waiting jobs that the filter selects to the function `to`. They keep their ids. Jobs with steps or
   * with ties to other jobs are skipped. An ordered function must be paused, and `to` ordered.
   */
  moveMany(
    filter: JobFilter & { readonly function: string },
    to: string,
    options: BulkOptions = {},
  ): Promise<BulkResult> {
    return changeMany(this.#calls, this.namespace, JobAction.MOVE, filter, options, to);
  }

  /** Waits for pending submissions, stops following jobs, and closes the connections. Jobs in the cluster continue. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    await this.#pipeline.close();
    this.#pool.close();
  }
}

/** Returns the value. Throws RangeError unless it is a positive, finite number. */
export function positive(name: string, value: number): number {
  if (!(value > 0 && Number.isFinite(value)))
    throw new RangeError(`${name}: ${value} is not a positive number`);
  return value;
}

function positiveIfSet(name: string, value: number | undefined): number | undefined {
  return value === undefined ? undefined : positive(name, value);
}
