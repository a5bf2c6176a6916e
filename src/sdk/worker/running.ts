import { type Assignment, type JobOutcome, OutcomeKind } from '../../../proto/gen/gearmesh/v1/worker.js';
import { cutText } from '../../shared/common/cut-text.js';
import { isTransferred } from '../../shared/common/free-bytes.js';
import { GearmeshError } from '../../shared/model/errors.js';
import { toDuration } from '../../shared/model/jobs/convert.js';
import type { JobDefinition } from '../../shared/model/jobs/definition.js';
import { rejectUnknown } from '../../shared/model/known-options.js';
import {
  bytesOf,
  type EncodedPayload,
  ownPayload,
  type PayloadInput,
  type PayloadStream,
  streamType,
  toStream,
} from '../../shared/model/payload.js';
import type { Cursor } from '../client/connection/endpoints.js';
import { bytesSource, toBytesOrSource } from '../client/payloads/source.js';
import { Checkpoints, encodeCheckpoint } from './checkpoints.js';
import { CUT_OFF, CutOff } from './cut-off.js';
import { checkedDelay, JobAbortedError, NOT_STARTED, RetryAfter, throwIfOutcome } from './errors.js';
import { checkStep, Inputs, type InputsHost } from './inputs.js';
import { Job, type JobContext, type LaterOptions } from './job.js';
import { JobLog } from './job-log.js';
import type { LargeResult, LargeTransfers, Leased } from './large.js';
import type { Lease } from './lease-call.js';
import { wholeProgress } from './progress.js';
import type { SendQueue } from './send-queue.js';
import { TEXT_BYTES_MAX } from './stack.js';
import { scope } from './steps/scope.js';
import type { StepCalls } from './steps/step-calls.js';
import type { StepStore } from './steps/types.js';
import { invalidResult, type Thrown, UnsendableError, withReadableErrors } from './thrown.js';
import { describe } from './values.js';

/** Longest delay of setTimeout, milliseconds. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/** Size limit of error codes, bytes. */
const CODE_BYTES_MAX = 255;
const NO_BYTES = new Uint8Array(0);
const encoder = new TextEncoder();

/** Parts of the worker that a running job uses. */
export interface RunningHost {
  readonly sendQueue: SendQueue;
  /** Size limit of a data chunk, and of a result in a frame, bytes. The cluster may have changed it since. */
  payloadBytesMax: number;
  /** Size limit of an uploaded result, bytes. The cluster may have changed it since. */
  blobBytesMax: number;
  /** Size limit of a payload in memory, bytes. */
  readonly fetchBytesMax: number;
  readonly large: LargeTransfers;
  readonly steps: StepCalls;
  /** Endpoint for checkpoints and inputs. */
  readonly cursor: Cursor;
  /** Called when the send queue has new content. */
  produced(): void;
  hasFreeSlot(): boolean;
}

/** A job on this worker, from its assignment until its handler has finished. The lease may already be lost. */
export class Running implements JobContext {
  readonly job: Job;
  readonly leaseToken: number;
  /** The cluster counts from 1 again after each new durable step. */
  attempt: number;
  readonly maxAttempts: number;
  deadline: Date | undefined;
  resultContentType: string | undefined;
  cost: number | undefined;
  /** False after the lease was lost or an outcome was produced. Progress, data and logs are ignored from then on. */
  live = true;
  /** True after the start of the job was reported. Its payload may still be loading. */
  begun = false;
  /** True once the handler was called. */
  isCalled = false;
  /** If true, a normal return after an abort may mean that the handler has given up. */
  hasUsedSignal = false;
  /** Reason with which the signal was aborted. Null: not aborted. */
  aborted: JobAbortedError | null = null;
  /** Ends work that outlasts the handler, such as a process. After the end of the lease, the slot is free once it has resolved. */
  endWork: (() => Promise<unknown>) | null = null;
  /** The `BatchCall` of the job. Null unless the job is in a batch that has started. */
  batch: { join(running: Running): Promise<unknown>; leave(): void } | null = null;
  /** True if the error is that of a whole batch. Another job may have caused it, so it does not prevent a retry. */
  sharesFailure = false;
  /** Null until the handler logs. */
  jobLog: JobLog | null = null;
  /** Null until the handler stores a checkpoint. */
  #checkpoints: Checkpoints | null = null;
  /** Null until the handler waits for the cluster, or the worker is cut off. */
  #cutOff: CutOff | null = null;
  readonly #host: RunningHost;
  readonly #journal: Assignment['journal'];
  /** Created on first access to `signal`: controllers are expensive, and most handlers do not need one. */
  #abort: AbortController | null = null;
  /** The latest result of `later` outside of steps. It ends the attempt even if the handler does not throw it. */
  #later: RetryAfter | null = null;
  /** Aborted when `live` becomes false. Ends the transfers of the job. */
  #inactive: AbortController | null = null;
  #timer: NodeJS.Timeout | undefined;
  /** Number of data chunks that the handler has sent. */
  #chunks = 0;

  /**
   * @param deadlineMs end of the run timeout by the clock of the cluster; undefined if there is none
   * @param serverNow current time of the cluster, milliseconds since 1970-01-01 UTC
   */
  constructor(host: RunningHost, assignment: Assignment, deadlineMs: number | undefined, serverNow: number) {
    this.#host = host;
    this.#journal = assignment.journal;
    this.job = new Job(assignment, {
      bytesMax: host.fetchBytesMax,
      open: () => this.#download(assignment, 'payload'),
    });
    this.leaseToken = assignment.leaseToken;
    this.attempt = assignment.attempt;
    this.maxAttempts = assignment.maxAttempts;
    if (deadlineMs !== undefined) this.limitTo(Math.max(0, deadlineMs - serverNow));
  }

  /** Lets the run timeout end in this time, unless it ends earlier. */
  limitTo(leftMs: number): void {
    if (this.deadline !== undefined && +this.deadline <= Date.now() + leftMs) return;
    this.deadline = new Date(Date.now() + leftMs);
    clearTimeout(this.#timer);
    if (leftMs <= TIMER_MS_MAX)
      this.#timer = setTimeout(() => this.abort('timeout', 'the run timeout of the job has passed'), leftMs);
  }

  get signal(): AbortSignal {
    this.hasUsedSignal = true;
    return this.innerSignal();
  }

  /** As `signal`, for a use that does not concern the result of the whole handler. */
  innerSignal(): AbortSignal {
    this.#abort ??= aborted(this.aborted);
    return this.#abort.signal;
  }

  progress(numerator: number, denominator: number, message?: string): void {
    if (!this.live) return;
    const [done, total] = wholeProgress(numerator, denominator);
    const text = typeof message === 'string' ? message : describe(message ?? '');
    this.#host.sendQueue.progress(this.leaseToken, done, total, truncate(text, TEXT_BYTES_MAX));
    this.#host.produced();
  }

  data(chunk: Uint8Array | string): Promise<void> {
    const bytes = typeof chunk === 'string' ? encoder.encode(chunk) : bytesOf(chunk);
    if (bytes === null)
      return refused(new UnsendableError('INVALID_DATA', 'a chunk of data must be a string or a Uint8Array'));
    if (isTransferred(bytes))
      return refused(
        new UnsendableError('INVALID_DATA', 'the buffer of a chunk of data has been transferred'),
      );
    const { sendQueue, payloadBytesMax } = this.#host;
    if (bytes.length > payloadBytesMax) {
      const message = `the data chunk has ${bytes.length} bytes; the limit is ${payloadBytesMax}`;
      return refused(new GearmeshError('INVALID_ARGUMENT', 'PAYLOAD_TOO_LARGE', message));
    }
    if (!this.live) return Promise.resolve();
    // A dropped chunk keeps its number, so that clients notice the gap.
    sendQueue.data(this.leaseToken, this.#chunks++, typeof chunk === 'string' ? bytes : Buffer.from(bytes));
    this.#host.produced();
    return sendQueue.untilRoom(this.innerSignal());
  }

  /** A getter, so that the function can be passed on as a logger. */
  get log(): JobContext['log'] {
    return (...values) => {
      if (!this.live) return;
      this.jobLog ??= new JobLog(this.leaseToken, (log) => {
        this.#host.sendQueue.log(log);
        this.#host.produced();
      });
      this.jobLog.add(values);
    };
  }

  checkpoint(value: PayloadInput): Promise<void> {
    this.#checkpoints ??= new Checkpoints(this.#lease());
    try {
      const checkpoint = encodeCheckpoint(value);
      return this.#waits().forHandler(this.#checkpoints.save(checkpoint));
    } catch (error) {
      return refused(error as Error);
    }
  }

  inputs<Result>(step?: string | JobDefinition<never, unknown, never, Result>): Inputs<Result> {
    const { metadata } = this.job;
    checkStep(step, metadata.step === undefined ? undefined : metadata.after);
    return new Inputs(this.#inputsHost(), step);
  }

  stepStore(): StepStore {
    const { steps } = this.#host;
    const lease = this.#lease();
    const waits = this.#waits();
    const journal = this.#journal ?? { entries: [] };
    const reader = steps.childReader(lease);
    return {
      journal,
      hasFreeSlot: this.#host.hasFreeSlot,
      load: (entries) => {
        reader.expect(entries);
        return waits.race(steps.load(lease, this.job, entries));
      },
      record: (step) => waits.race(steps.record(lease, Object.assign(step, { leaseToken: this.leaseToken }))),
      fill: (groupId, jobs) => waits.race(steps.fill(lease, groupId, jobs)),
      children: (step) =>
        new Inputs(
          { ...this.#inputsHost(), step: step.name, known: () => waits.race(reader.of(step)) },
          undefined,
        ),
    };
  }

  #inputsHost(): InputsHost {
    return {
      lease: this.#lease(),
      bytesMax: this.#host.fetchBytesMax,
      wait: (call) => this.#waits().forHandler(call),
      download: (jobId) => this.#download({ jobId, leaseToken: this.leaseToken }, 'input'),
    };
  }

  #download(of: Leased, part: 'payload' | 'input'): AsyncGenerator<Uint8Array, void, undefined> {
    return this.#waits().download(this.#inactiveSignal(), (signal) =>
      this.#host.large.download(of, part, signal),
    );
  }

  #waits(): CutOff {
    this.#cutOff ??= new CutOff(() => (this.hasUsedSignal = true));
    return this.#cutOff;
  }

  /** Reports whether the worker is disconnected beyond the grace period. A paused cluster may still have kept the lease. */
  setCutOff(isCutOff: boolean): void {
    if (isCutOff) {
      this.abort('lease-lost', CUT_OFF);
      this.#waits().begin();
    } else this.#cutOff?.end();
  }

  /** False if `settled` has nothing to wait for. */
  get hasCalls(): boolean {
    return this.#cutOff !== null;
  }

  /** Resolves when each checkpoint and step so far is stored or rejected. */
  async settled(): Promise<void> {
    await this.#checkpoints?.settled();
    await this.#cutOff?.settled();
  }

  later(options: LaterOptions): RetryAfter {
    rejectUnknown('options', options, {
      afterMs: true,
      pauseKey: true,
      pauseLimit: true,
      message: true,
      code: true,
    });
    const { afterMs, pauseKey, pauseLimit, code, message = `retry after ${afterMs} ms` } = options;
    const later = new RetryAfter(checkedDelay(afterMs, 'afterMs'), message, { code, pauseKey, pauseLimit });
    const action = scope.getStore()?.action;
    if (action === undefined) this.#later = later;
    else action.mistake ??= later;
    return later;
  }

  takeLater(): RetryAfter | null {
    const later = this.#later;
    this.#later = null;
    return later;
  }

  /** True if the worker, and not the job, has caused the abort. A handler that gives up then returns its job to the queue. */
  get isInterrupted(): boolean {
    return this.aborted?.kind === 'stopping' || this.aborted?.kind === 'lease-lost';
  }

  /** Stops the handler after the cluster has ended the lease. */
  lose(why: string): void {
    this.#deactivate();
    this.abort('lease-lost', why);
  }

  abort(kind: JobAbortedError['kind'], message: string): void {
    if (this.aborted !== null) return;
    this.aborted = new JobAbortedError(kind, message);
    this.#abort?.abort(this.aborted);
  }

  /** Asks the cluster for the size of the largest result that it accepts now. Rejects with GearmeshError. */
  async presentResultLimit(): Promise<number> {
    const host = this.#host;
    host.blobBytesMax = await this.#waits().race(host.large.resultLimit(this.#inactiveSignal()));
    return Math.max(host.blobBytesMax, host.payloadBytesMax);
  }

  /** Marks the job as started. Throws JobAbortedError if the job has already been cancelled or has timed out. */
  begin(): void {
    if (this.aborted !== null) throw this.aborted;
    this.begun = true;
  }

  #deactivate(): void {
    this.live = false;
    this.jobLog?.close();
    this.#inactive?.abort();
  }

  #lease(): Lease {
    return { cursor: this.#host.cursor, leaseToken: this.leaseToken, ended: this.#inactiveSignal() };
  }

  #inactiveSignal(): AbortSignal {
    this.#inactive ??= new AbortController();
    if (!this.live) this.#inactive.abort();
    return this.#inactive.signal;
  }

  /** Marks the job as finished. Its outcome was produced or no longer counts. */
  finish(): void {
    this.#deactivate();
    clearTimeout(this.#timer);
  }

  /**
   * Returns the outcome of a handler that has returned. For a large result, uploads it, completes the job with a separate call,
   * and resolves with null. Throws or rejects if the upload fails, or if a stream does.
   */
  complete(result: PayloadInput | PayloadStream | undefined): JobOutcome | Promise<JobOutcome | null> {
    throwIfOutcome(this.takeLater() ?? result);
    let content: EncodedPayload;
    try {
      const { resultContentType: type } = this;
      if (type !== undefined && typeof type !== 'string')
        throw new TypeError('resultContentType must be a string');
      const stream = toStream(result);
      if (stream !== null)
        return this.#readStream(stream, type ?? streamType(result)).then((read) =>
          'source' in read ? this.#upload(read, this.#inactiveSignal()) : this.#completed(read),
        );
      content = ownPayload(result as PayloadInput, type, 'result');
    } catch (error) {
      return this.#completed(invalidResult(error, result));
    }
    return content.bytes.length <= this.#host.payloadBytesMax
      ? this.#completed(content)
      : this.#uploadBytes(content, this.#inactiveSignal());
  }

  #completed({ bytes, contentType }: EncodedPayload): JobOutcome {
    return { ...this.#outcome(OutcomeKind.COMPLETE), result: bytes, resultContentType: contentType };
  }

  /** Adopts a lowered limit for results in frames, and uploads the result that the cluster rejected for it. Settles like `complete`. */
  uploadRejected({ result, resultContentType }: JobOutcome, bytesMax: number): Promise<JobOutcome | null> {
    if (bytesMax > 0) this.#host.payloadBytesMax = bytesMax;
    // The signal of the job was aborted when it produced its outcome.
    return this.#uploadBytes({ bytes: result, contentType: resultContentType }, new AbortController().signal);
  }

  /** The limit for uploads can change, so the node checks it. It rejects a larger upload at its first message. */
  #uploadBytes({ bytes, contentType }: EncodedPayload, signal: AbortSignal): Promise<JobOutcome | null> {
    return this.#upload({ source: bytesSource(bytes), contentType }, signal).catch((error: GearmeshError) => {
      if (error.reason !== 'PAYLOAD_TOO_LARGE') throw error;
      return this.#completed(invalidResult(error));
    });
  }

  async #upload(result: LargeResult, signal: AbortSignal): Promise<JobOutcome | null> {
    const outcome = (): JobOutcome => this.#outcome(OutcomeKind.COMPLETE);
    try {
      await this.#host.large.complete(outcome, result, () => this.jobLog, signal);
      return null;
    } catch (error) {
      if ((error as GearmeshError).reason !== 'INVALID_FIELD') throw error;
      return this.#completed(invalidResult(error));
    }
  }

  async #readStream(stream: PayloadStream, contentType: string): Promise<EncodedPayload | LargeResult> {
    const content = await toBytesOrSource(withReadableErrors(stream), this.#host.payloadBytesMax, {
      signal: this.#inactiveSignal(),
    });
    return content instanceof Uint8Array ? { bytes: content, contentType } : { source: content, contentType };
  }

  /** Returns the outcome of a handler that threw an error. */
  outcomeOf(thrown: Thrown): JobOutcome {
    const { type, code, message, stack, details, retryable, retryAfterMs, pausesKey, suspension } = thrown;
    if (type === 'released') return this.release(code === NOT_STARTED ? code : message);
    const retryAfter = toDuration(retryAfterMs);
    const pauseKey = pausesKey && this.job.key !== '' ? retryAfter : undefined;
    const pauseLimit = thrown.pausesLimit ? retryAfter : undefined;
    if (type === 'snoozed')
      return { ...this.#outcome(OutcomeKind.SNOOZE), retryAfter, pauseKey, pauseLimit, suspension };
    const cancelled = this.aborted?.kind === 'cancelled';
    const timedOut = this.aborted?.kind === 'timeout';
    const errorCode = cancelled ? 'CANCELLED' : timedOut ? 'TIMEOUT' : code;
    return {
      ...this.#outcome(OutcomeKind.FAIL),
      error: {
        stack,
        code: truncate(errorCode.replace(/\p{Cc}/gu, ' ') || 'ERROR', CODE_BYTES_MAX),
        message: cutText(message, TEXT_BYTES_MAX),
        details: details !== undefined && this.#fits(details) ? details : NO_BYTES,
      },
      retryable: (retryable || this.sharesFailure) && !cancelled,
      retryAfter,
      pauseKey,
      pauseLimit,
    };
  }

  /** True if the details of an error fit into the size limit together with the longest possible message. */
  #fits(details: Uint8Array): boolean {
    return details.length + TEXT_BYTES_MAX <= this.#host.payloadBytesMax;
  }

  /** Returns the outcome that puts the job back into its queue. */
  release(reason: string): JobOutcome {
    return { ...this.#outcome(OutcomeKind.RELEASE), reason: truncate(reason, TEXT_BYTES_MAX), dataCount: 0 };
  }

  #outcome(kind: OutcomeKind): JobOutcome {
    const { cost } = this;
    const outcome = bareOutcome(this.leaseToken, this.job.id, kind, this.#chunks);
    return typeof cost === 'number' && cost >= 0
      ? { ...outcome, cost: Math.min(Math.ceil(cost), 2 ** 32 - 1) }
      : outcome;
  }
}

/** Returns a controller, which is already aborted if there is a reason. */
function aborted(reason: Error | null): AbortController {
  const controller = new AbortController();
  if (reason !== null) controller.abort(reason);
  return controller;
}

/** Returns an outcome without a result or an error. */
export function bareOutcome(
  leaseToken: number,
  jobId: string,
  kind: OutcomeKind,
  dataCount: number,
): JobOutcome {
  return {
    leaseToken,
    jobId,
    kind,
    result: NO_BYTES,
    resultContentType: '',
    error: undefined,
    retryable: false,
    retryAfter: undefined,
    pauseKey: undefined,
    reason: '',
    dataCount,
    resultBlob: undefined,
  };
}

/** Returns a rejection that does not end the process, with all its jobs, if the handler does not await it. */
export function refused(error: Error): Promise<never> {
  const rejected = Promise.reject(error);
  rejected.catch(() => {});
  return rejected;
}

/** Shortens a text to the size limit in UTF-8. */
function truncate(text: string, bytesMax: number): string {
  if (text.length * 3 <= bytesMax) return text;
  const bytes = new Uint8Array(bytesMax);
  const { read } = encoder.encodeInto(text, bytes);
  return text.slice(0, read);
}
