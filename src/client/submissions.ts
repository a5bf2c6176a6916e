import type { JobSpec } from '../../proto/gen/gearmesh/v1/job.js';
import type { Calls } from './calls.js';
import { invalidValue, toSpec } from './convert.js';
import type { Cursor } from './endpoints.js';
import { AbortedError, closedError, GearmeshError } from './errors.js';
import type { LevelCheck } from './feature-level.js';
import type { LargePayloads } from './large.js';
import { isStream, type PayloadInput, type PayloadStream, STREAM_TYPE } from './payload.js';
import { GroupedJob, JobGroup, type PendingJob, SingleJob } from './pending-jobs.js';
import { Run, type RunHost } from './run.js';
import { bytesSource, type Source, toBytesOrSource } from './source.js';
import { Submitter } from './submitter.js';
import type { CallOptions, JobOptions, ReadOptions, SubmitOptions, SubmitResult } from './types.js';
import type { JobIdGenerator } from './ulid.js';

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

/** Parts of the client that its submissions use. */
interface SubmissionsHost extends Pick<RunHost, 'level' | 'ids' | 'large' | 'namespace' | 'cancel'> {
  readonly calls: Calls;
  /** One cursor for each connection that carries submissions. */
  readonly lanes: readonly Cursor[];
}

const NO_BYTES = new Uint8Array(0);

/** Submits and follows the jobs of one client. `Client` documents the methods. */
export class Submissions {
  readonly #host: SubmissionsHost;
  readonly #level: LevelCheck;
  readonly #ids: JobIdGenerator;
  readonly #lanes: Submitter[];
  readonly #large: LargePayloads;
  readonly #runs = new Set<Run>();
  readonly #timeoutMs: number;
  /** Lane for the submissions of the current turn of the event loop. Null before the first submission of the turn. */
  #turnLane: Submitter | null = null;
  #closed = false;

  constructor(host: SubmissionsHost) {
    this.#host = host;
    this.#level = host.level;
    this.#ids = host.ids;
    this.#large = host.large;
    this.#timeoutMs = host.calls.timeoutMs;
    this.#lanes = host.lanes.map((cursor) => new Submitter(cursor, host.ids, host.namespace));
  }

  submit(
    fn: string,
    payload: PayloadInput | PayloadStream | undefined,
    options: SubmitOptions,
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

  async submitMany(
    jobs: readonly JobInput[],
    options: SubmitManyOptions,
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

  run(fn: string, payload: PayloadInput | PayloadStream | undefined, options: SubmitOptions): Run {
    const id = options.id ?? this.#ids.next();
    const spec = this.#spec(id, fn, payload, options);
    return this.#run(spec, isStream(payload) ? payload : null, id, options.id === undefined, options);
  }

  watch(jobId: string, options: ReadOptions): Run {
    return this.#run(null, null, jobId, false, options);
  }

  /** Stops following jobs, and waits for pending submissions. */
  async close(): Promise<void> {
    this.#closed = true;
    for (const run of [...this.#runs]) run.close();
    await Promise.all([this.#large.drained(), ...this.#lanes.map((lane) => lane.drained())]);
    for (const lane of this.#lanes) lane.close();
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
      cursor: this.#host.calls.cursor,
      ids: this.#ids,
      namespace: this.#host.namespace,
      large: this.#large,
      level: this.#level,
      submit: (job, source, timeoutMs, signal) =>
        source === null
          ? this.#submitBytes({ ...job, id: this.#ids.next() }, true, { timeoutMs, signal })
          : this.#submitLarge(job, true, source, { timeoutMs, signal }),
      cancel: this.#host.cancel,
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
