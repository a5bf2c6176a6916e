import { JobOrder, JobServiceService, type JobSpec } from '../../proto/gen/gearmesh/v1/job.js';
import { Access } from './access.js';
import { endpointList } from './addresses.js';
import { type Calls, unary } from './calls.js';
import { Cluster } from './cluster.js';
import { fromJob, invalidValue, toDuration, toSpec, toState } from './convert.js';
import { Credentials } from './credentials.js';
import { Cursor, EndpointPool } from './endpoints.js';
import { AbortedError, closedError, GearmeshError } from './errors.js';
import { LevelCheck, olderNodeError } from './feature-level.js';
import { LargePayloads, PAYLOAD_BYTES_MAX } from './large.js';
import { routeOf } from './leader.js';
import { isStream, type PayloadInput, type PayloadStream, STREAM_TYPE } from './payload.js';
import { GroupedJob, JobGroup, type PendingJob, SingleJob } from './pending-jobs.js';
import { Queues } from './queues.js';
import { pages, toRead, toView } from './reads.js';
import { Run, type RunHost } from './run.js';
import { Schedules } from './schedules.js';
import { bytesSource, type Source, toBytesOrSource } from './source.js';
import { Submitter } from './submitter.js';
import type {
  CallOptions,
  Change,
  ClientOptions,
  JobInfo,
  JobOptions,
  JobState,
  ReadOptions,
  SubmitOptions,
  SubmitResult,
} from './types.js';
import { JobIdGenerator } from './ulid.js';

export { endpointList };

/** A job for `submitMany`. */
export interface JobInput extends JobOptions {
  readonly function: string;
  readonly payload?: PayloadInput;
}

export interface SubmitManyOptions extends CallOptions {
  /**
   * True: either all jobs are accepted or none is created. All jobs together must fit into one log entry, 768 KiB. A payload
   * that is too large for a message is rejected, not uploaded. Default false.
   */
  readonly allOrNothing?: boolean;
}

export interface GetOptions extends ReadOptions {
  /** `full` also returns payload, result and error details. Default `basic`. */
  readonly view?: 'basic' | 'full';
}

export interface ListOptions extends GetOptions {
  /** Only jobs of this function. Default: all functions. */
  readonly function?: string;
  /** Only jobs in these states. Default: all states. */
  readonly states?: readonly JobState[];
  /** Only jobs with this unique key. Default: all jobs. */
  readonly uniqueKey?: string;
  /** Only jobs with this key. Default: all jobs. */
  readonly key?: string;
  /** Only jobs that this schedule submitted. Default: all jobs. */
  readonly scheduleId?: string;
  /** Order by time of acceptance. Default `oldest-first`. */
  readonly order?: 'oldest-first' | 'newest-first';
  /** Jobs per request, 1 to 1,000. Default 100. */
  readonly pageSize?: number;
}

export interface CancelOptions extends CallOptions {
  /** Text for the worker and for operators, up to 4 KiB. */
  readonly reason?: string;
  /**
   * Time for which a running job may continue, milliseconds. Up to 365 days; 0: its lease ends at once. Default: the
   * cluster's setting, 30 s.
   */
  readonly graceMs?: number;
}

export interface WatchOptions extends ReadOptions {}

const NO_BYTES = new Uint8Array(0);
const TIMEOUT_MS = 30_000;
const CONNECT_TIMEOUT_MS = 1_000;

/**
 * Client of a Gearmesh cluster. One instance serves a whole program. It keeps its connections open until `close()`.
 *
 * Failed calls reject with a `GearmeshError`. Submissions are retried at the other endpoints with the same job id
 * until `timeoutMs` has passed, so that a retry never creates a second job.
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
  readonly queues: Queues;
  readonly schedules: Schedules;
  readonly cluster: Cluster;
  readonly access: Access;
  readonly #pool: EndpointPool;
  readonly #calls: Calls;
  readonly #level: LevelCheck;
  readonly #ids = new JobIdGenerator();
  /** Lanes for submissions, each with its own connection. */
  readonly #lanes: Submitter[];
  readonly #large: LargePayloads;
  readonly #runs = new Set<Run>();
  readonly #timeoutMs: number;
  /** Lane for the submissions of the current turn of the event loop. Null before the first submission of the turn. */
  #turnLane: Submitter | null = null;
  #closed = false;

  constructor(options: ClientOptions) {
    const endpoints = endpointList(options.endpoints);
    this.namespace = options.namespace ?? '';
    this.#timeoutMs = positive('timeoutMs', options.timeoutMs ?? TIMEOUT_MS);
    this.#pool = new EndpointPool({
      endpoints,
      credentials: new Credentials(options, endpoints),
      channelOptions: options.channelOptions ?? {},
      connectTimeoutMs: positive('connectTimeoutMs', options.connectTimeoutMs ?? CONNECT_TIMEOUT_MS),
      refusedMs: positiveIfSet('refusedMs', options.refusedMs),
      callsPerConnection: positiveIfSet('callsPerConnection', options.callsPerConnection),
    });
    const route = routeOf(this.#pool, options.order);
    this.#calls = { cursor: new Cursor(this.#pool, 0, route), timeoutMs: this.#timeoutMs };
    this.#level = new LevelCheck(this.#calls, this.namespace);
    const connections = Math.ceil(positive('connections', options.connections ?? 1));
    this.#lanes = Array.from(
      { length: connections },
      (_, lane) => new Submitter(new Cursor(this.#pool, lane, route, lane), this.#ids, this.namespace),
    );
    this.#large = new LargePayloads(
      new Cursor(this.#pool, connections, route),
      this.#level,
      this.#ids,
      this.namespace,
      this.#timeoutMs,
      positive('payloadBytesMax', options.payloadBytesMax ?? PAYLOAD_BYTES_MAX),
    );
    this.queues = new Queues(this.#calls, this.namespace);
    this.schedules = new Schedules(this.#calls, this.#level, this.#ids, this.namespace);
    this.cluster = new Cluster(this.#calls);
    this.access = new Access(this.#calls, this.namespace);
  }

  /**
   * Submits a job. Resolves once the job is on disk on a majority of the nodes. Jobs submitted in the same turn of
   * the event loop are sent in one message.
   *
   * A payload that is too large for a message is uploaded first. If the node fails, the upload is repeated at another node. For
   * uploads and streams, `timeoutMs` limits the time without progress. Rejects with PayloadLostError if a stream would have to be
   * read twice.
   *
   * @param payload bytes, a string, a JSON value, or a stream of bytes such as a `Readable`. This type determines the content
   *   type, unless the options set one.
   */
  submit(
    fn: string,
    payload?: PayloadInput | PayloadStream,
    options: SubmitOptions = {},
  ): Promise<SubmitResult> {
    let spec: JobSpec;
    try {
      spec = this.#spec(options.id ?? this.#ids.next(), fn, payload, options);
    } catch (error) {
      return Promise.reject(error);
    }
    const ownId = options.id === undefined;
    if (isStream(payload)) return this.#submitStream(spec, ownId, payload, options);
    return this.#submitBytes(spec, ownId, options);
  }

  /**
   * Submits many jobs. Results are in the order of `jobs`. Without `allOrNothing`, the array holds a `GearmeshError` for
   * each job that was rejected. With `allOrNothing`, the promise rejects unless all jobs are accepted. The promise also
   * rejects if the signal aborts the call before all jobs are accepted.
   */
  async submitMany(
    jobs: readonly JobInput[],
    options: SubmitManyOptions & { readonly allOrNothing: true },
  ): Promise<SubmitResult[]>;
  async submitMany(
    jobs: readonly JobInput[],
    options?: SubmitManyOptions,
  ): Promise<(SubmitResult | GearmeshError)[]>;
  async submitMany(
    jobs: readonly JobInput[],
    options: SubmitManyOptions = {},
  ): Promise<(SubmitResult | GearmeshError)[]> {
    if (jobs.length === 0) return [];
    const { signal, allOrNothing = false } = options;
    if (this.#closed) throw closedError('NOT_APPLIED');
    if (signal?.aborted) throw new AbortedError(signal, 'NOT_APPLIED');
    const until = performance.now() + (options.timeoutMs ?? this.#timeoutMs);
    const lane = this.#lane();
    const upload = (index: number, spec: JobSpec, ownId: boolean): void => {
      const put = (result: SubmitResult | GearmeshError): void => group.put(index, result);
      this.#submitLarge(spec, ownId, bytesSource(spec.payload), options).then(put, put);
    };
    const group = new JobGroup(jobs.length, (index, { spec, ownId }, error) => {
      if (!allOrNothing && this.#large.learnInlineLimit(error)) upload(index, spec, ownId);
      else group.put(index, error);
    });
    const members: PendingJob[] = [];
    for (const [i, job] of jobs.entries()) {
      const spec = this.#spec(job.id ?? this.#ids.next(), job.function, job.payload, job);
      const ownId = job.id === undefined;
      if (!allOrNothing && spec.payload.length > this.#large.inlineBytesMax) upload(i, spec, ownId);
      else members.push(new GroupedJob(spec, until, ownId, group, i));
    }
    for (const member of members) {
      if (this.#level.isNeededFor(member.spec))
        this.#checkLevel(lane, member, allOrNothing ? members : [member]);
    }
    if (allOrNothing) lane.addAtomic(members);
    else for (const member of members) lane.add(member);
    const stop = (): void => {
      for (const member of members) lane.abandon(member, (outcome) => new AbortedError(signal!, outcome));
    };
    signal?.addEventListener('abort', stop, { once: true });
    const results = await group.results;
    signal?.removeEventListener('abort', stop);
    if (allOrNothing || signal?.aborted) {
      const refused = firstRefusal(results);
      if (refused !== null) throw refused;
    }
    return results;
  }

  /**
   * Submits a job and follows it until it ends.
   *
   * `timeoutMs` limits the submission, and later the time without any reachable node; it does not limit the job.
   * Throws GearmeshError if the job cannot be encoded or the client is closed.
   */
  run(fn: string, payload?: PayloadInput | PayloadStream, options: SubmitOptions = {}): Run {
    const id = options.id ?? this.#ids.next();
    const spec = this.#spec(id, fn, payload, options);
    return this.#run(spec, isStream(payload) ? payload : null, id, options.id === undefined, options);
  }

  /**
   * Follows an existing job, starting with its current state. `timeoutMs` limits the time without any reachable node.
   * Throws GearmeshError if the client is closed.
   */
  watch(jobId: string, options: WatchOptions = {}): Run {
    return this.#run(null, null, jobId, false, options);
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
    return this.#large.stream(jobId, part, options);
  }

  /** Returns a job. Rejects with NOT_FOUND. */
  async get(jobId: string, options: GetOptions = {}): Promise<JobInfo> {
    const request = { namespace: this.namespace, jobId, view: toView(options), ...toRead(options) };
    return fromJob(await unary(this.#calls, JobServiceService.getJob, request, options, 'read'));
  }

  /** Iterates over jobs, oldest first by default. Pages are fetched on demand; `timeoutMs` applies to each page. */
  async *list(options: ListOptions = {}): AsyncGenerator<JobInfo, void, undefined> {
    const request = {
      namespace: this.namespace,
      function: options.function ?? '',
      states: (options.states ?? []).map(toState),
      uniqueKey: options.uniqueKey ?? '',
      key: options.key || undefined,
      scheduleId: options.scheduleId || undefined,
      pageSize: options.pageSize ?? 0,
      view: toView(options),
      ...toRead(options),
      order: options.order === 'newest-first' ? JobOrder.NEWEST_FIRST : JobOrder.UNSPECIFIED,
    };
    const read = (pageToken: string) =>
      unary(this.#calls, JobServiceService.listJobs, { ...request, pageToken }, options, 'read');
    for await (const page of pages(read)) {
      for (const job of page.jobs) {
        // An older node ignores these filters, and returns all jobs without the fields.
        if ((options.key && job.key === '') || (options.scheduleId && job.scheduleId === ''))
          throw olderNodeError();
        yield fromJob(job);
      }
    }
  }

  /**
   * Cancels a job. A waiting job ends at once; the worker of a running job is notified and has `graceMs` to finish. Rejects
   * with WRONG_STATE if the job has succeeded, failed or expired. Throws RangeError if `graceMs` is not a number.
   */
  cancel(jobId: string, options: CancelOptions = {}): Promise<Change> {
    const { reason = '', graceMs } = options;
    const request = { namespace: this.namespace, jobId, reason, grace: toDuration(graceMs) };
    return unary(this.#calls, JobServiceService.cancelJob, request, options, 'repeatable');
  }

  /**
   * Queues a failed, cancelled or expired job again, with its full number of attempts. Rejects with WRONG_STATE for other
   * jobs, and if an unfinished job has the same unique key. The call is not retried when its outcome is unknown.
   */
  retry(jobId: string, options: CallOptions = {}): Promise<Change> {
    const request = { namespace: this.namespace, jobId };
    return unary(this.#calls, JobServiceService.retryJob, request, options, 'once');
  }

  /** Deletes an ended job and its result. Rejects with WRONG_STATE if the job has not ended. */
  delete(jobId: string, options: CallOptions = {}): Promise<Change> {
    const request = { namespace: this.namespace, jobId };
    return unary(this.#calls, JobServiceService.deleteJob, request, options, 'repeatable');
  }

  /** Waits for pending submissions, stops following jobs, and closes the connections. Jobs in the cluster continue. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    for (const run of [...this.#runs]) run.close();
    await Promise.all([this.#large.drained(), ...this.#lanes.map((lane) => lane.drained())]);
    for (const lane of this.#lanes) lane.close();
    this.#pool.close();
  }

  #spec(
    id: string,
    fn: string,
    payload: PayloadInput | PayloadStream | undefined,
    options: JobOptions,
  ): JobSpec {
    try {
      if (!isStream(payload)) return toSpec(id, fn, payload, options);
      return toSpec(id, fn, NO_BYTES, { ...options, contentType: options.contentType ?? STREAM_TYPE });
    } catch (error) {
      throw invalidValue(error);
    }
  }

  async #submitStream(
    spec: JobSpec,
    ownId: boolean,
    stream: PayloadStream,
    options: CallOptions,
  ): Promise<SubmitResult> {
    const { timeoutMs = this.#timeoutMs, signal } = options;
    const content = await toBytesOrSource(stream, this.#large.inlineBytesMax, { idleMs: timeoutMs, signal });
    if (content instanceof Uint8Array)
      return this.#submitBytes({ ...spec, payload: content }, ownId, options);
    return this.#submitLarge(spec, ownId, content, options);
  }

  #submitLarge(spec: JobSpec, ownId: boolean, source: Source, options: CallOptions): Promise<SubmitResult> {
    if (this.#closed) {
      source.close();
      return Promise.reject(closedError('NOT_APPLIED'));
    }
    const { timeoutMs = this.#timeoutMs, signal } = options;
    return this.#large.submit(spec, ownId, source, { timeoutMs, signal });
  }

  /** Sends the payload in the message, or uploads it first if it exceeds the cluster's limit for messages. */
  #submitBytes(spec: JobSpec, ownId: boolean, options: CallOptions): Promise<SubmitResult> {
    if (spec.payload.length > this.#large.inlineBytesMax)
      return this.#submitLarge(spec, ownId, bytesSource(spec.payload), options);
    const { timeoutMs, signal } = options;
    if (this.#closed) return Promise.reject(closedError('NOT_APPLIED'));
    if (signal?.aborted) return Promise.reject(new AbortedError(signal, 'NOT_APPLIED'));
    const until = performance.now() + (timeoutMs ?? this.#timeoutMs);
    return new Promise((resolve, reject) => {
      const job = new SingleJob(spec, until, ownId, resolve, (error) => {
        if (this.#large.learnInlineLimit(error))
          resolve(this.#submitLarge(spec, ownId, bytesSource(spec.payload), options));
        else reject(error);
      });
      const lane = this.#lane();
      if (this.#level.isNeededFor(spec)) this.#checkLevel(lane, job, [job]);
      lane.add(job);
      if (signal === undefined) return;
      const stop = (): void => lane.abandon(job, (outcome) => new AbortedError(signal, outcome));
      signal.addEventListener('abort', stop, { once: true });
      job.onSettled = () => signal.removeEventListener('abort', stop);
    });
  }

  /** Delays the lane until it is known that the cluster supports the key of `job`. If it does not, the `affected` jobs fail. */
  #checkLevel(lane: Submitter, job: PendingJob, affected: readonly PendingJob[]): void {
    void lane.hold(this.#level.probe(job.spec.function, job.until - performance.now()), affected);
  }

  /**
   * Returns the lane for a submission. All submissions of one turn of the event loop use the same lane, so that they share
   * frames. Each turn picks the lane with the fewest unanswered jobs.
   */
  #lane(): Submitter {
    if (this.#lanes.length === 1) return this.#lanes[0]!;
    if (this.#turnLane !== null) return this.#turnLane;
    let best = this.#lanes[0]!;
    for (const lane of this.#lanes) if (lane.load < best.load) best = lane;
    this.#turnLane = best;
    setImmediate(() => {
      this.#turnLane = null;
    });
    return best;
  }

  #run(
    spec: JobSpec | null,
    stream: PayloadStream | null,
    jobId: string,
    ownId: boolean,
    read: ReadOptions,
  ): Run {
    if (this.#closed) throw closedError('NOT_APPLIED');
    const host: RunHost = {
      cursor: this.#calls.cursor,
      ids: this.#ids,
      namespace: this.namespace,
      large: this.#large,
      level: this.#level,
      submit: (job, source, timeoutMs, signal) =>
        source === null
          ? this.#submitBytes({ ...job, id: this.#ids.next() }, true, { timeoutMs, signal })
          : this.#submitLarge(job, true, source, { timeoutMs, signal }),
      cancel: (id, reason) => this.cancel(id, { reason }),
      ended: (run) => this.#runs.delete(run),
    };
    const timeoutMs = read.timeoutMs ?? this.#timeoutMs;
    const run = new Run(host, { spec, stream, jobId, ownId, read, timeoutMs });
    this.#runs.add(run);
    return run;
  }
}

function firstRefusal(results: readonly (SubmitResult | GearmeshError)[]): GearmeshError | null {
  let refused: GearmeshError | null = null;
  for (const result of results) {
    if (!(result instanceof GearmeshError)) continue;
    // Prefers an error that names the cause. An error with the code ABORTED only reports an unknown outcome.
    if (refused === null || (refused.code === 'ABORTED' && result.code !== 'ABORTED')) refused = result;
  }
  return refused;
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
