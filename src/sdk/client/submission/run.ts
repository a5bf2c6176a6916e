import type { ClientReadableStream } from '@grpc/grpc-js';
import { type Blob, JobState as WireState } from '../../../../proto/gen/gearmesh/v1/common.js';
import {
  type JobEvent,
  JobEventKind,
  JobServiceService,
  JobSpec,
} from '../../../../proto/gen/gearmesh/v1/job.js';
import { AbortedError, closedError, GearmeshError, timedOut } from '../../../shared/model/errors.js';
import { timestampMs } from '../../../shared/model/jobs/convert.js';
import type { Change, SubmitResult } from '../../../shared/model/types.js';
import { serverStream, watchStream } from '../connection/calls.js';
import type { Opened } from '../connection/endpoints.js';
import { FullDisks } from '../connection/full-disks.js';
import { Renewal } from '../connection/renewal.js';
import { SharedCall } from '../connection/shared-calls.js';
import { whenAborted } from '../connection/signals.js';
import { type CallStatus, endedEarlyError, errorOfCall, isRetryable } from '../connection/status.js';
import { timerMs } from '../connection/timers.js';
import type { Source } from '../payloads/source.js';
import { isUploadRetryable, uploadError } from '../payloads/upload.js';
import { endError, explainJoin, JobResult } from '../results/result.js';
import { EventBacklog } from '../results/run-backlog.js';
import { EventBuffer, type RunEvent } from '../results/run-events.js';
import { EventReader } from '../results/run-reader.js';
import { type Follower, ForegroundJob } from './pending-jobs.js';
import type { RunHost, RunStart } from './run-types.js';

type EventStream = ClientReadableStream<JobEvent> | SharedCall<JobEvent>;

/** End of one try to submit or follow the job. `hasEvents` is true if at least one event arrived. */
interface Interruption {
  readonly error: GearmeshError;
  readonly hasEvents: boolean;
}

/**
 * A followed job. Iterate over it for the events, and await `result` for the result.
 *
 * If the connection or the node is lost, the run continues at another endpoint. Events are not repeated, and lost
 * data is reported as a `gap`. The iteration ends after the event `ended`, also for a failed job. It throws only if
 * the job cannot be followed any longer.
 *
 * Without an iteration, the run buffers the latest 256 events. A slow iteration delays `result`, but no other run. If it falls
 * behind by megabytes, it gets a `gap` instead of further data.
 */
export class Run<Result = JobResult> implements AsyncIterable<RunEvent> {
  /**
   * Result of the job. Rejects with JobFailedError, JobCancelledError or JobExpiredError, or with the GearmeshError
   * that ended the run. For a definition, it is the decoded value; INVALID_FIELD if that does not fit the definition.
   */
  readonly result: Promise<Result>;
  readonly #host: RunHost;
  readonly #start: RunStart;
  readonly #buffer: EventBuffer;
  readonly #reader = new EventReader();
  /** Events of a shared stream that wait for a slow iteration. */
  readonly #backlog = new EventBacklog((event) => this.#handleEvent(event));
  /** Created on first use, because a run on a shared stream needs none. */
  #stop: AbortController | null = null;
  /** Actions for the end of the run. */
  readonly #cleanups: (() => void)[] = [];
  /** Submission, until it is settled. From then on, the run watches the job and does not submit it again. */
  #job: ForegroundJob | null = null;
  /** Result of a submission on a shared stream. */
  #disposition: SubmitResult['disposition'] | undefined;
  #resolve!: (result: JobResult) => void;
  #reject!: (error: unknown) => void;
  /** Submission, also after it is settled. It determines the outcome of every error. */
  #submitted: ForegroundJob | null = null;
  /** Settles when a job that waits for its schema or for middleware was submitted, or has failed. */
  #staged: Promise<unknown> | null = null;
  #jobId: string;
  /** Payload to upload before each attempt to submit. Null unless the job is sent apart. */
  #source: Source | null = null;
  #stream: EventStream | null = null;
  #settled = false;

  /** Created by `client.run` and `client.watch`. */
  constructor(host: RunHost, start: RunStart) {
    this.#host = host;
    this.#start = start;
    this.#jobId = start.jobId;
    this.#buffer = new EventBuffer(
      () => (this.#ownStream ?? this.#backlog).pause(),
      () => {
        this.#backlog.resume();
        this.#ownStream?.resume();
      },
    );
    const result = new Promise<JobResult>((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    // The job has run even if its result cannot be fetched or decoded.
    const decode = (end: JobResult): Promise<unknown> =>
      start.decode!(end).catch((error: unknown) => {
        throw error instanceof GearmeshError ? this.#withOutcome(error) : error;
      });
    this.result = (start.decode === undefined ? result : result.then(decode)) as Promise<Result>;
    this.result.catch(() => {}); // callers that only iterate may ignore the result
    const { signal } = start.call;
    if (signal !== undefined) {
      const onAbort = (): void => this.#fail(new AbortedError(signal, 'NOT_APPLIED'));
      if (signal.aborted) queueMicrotask(onAbort);
      whenAborted(signal, onAbort);
      this.#cleanups.push(() => signal.removeEventListener('abort', onAbort));
    }
    if (start.spec === null) void this.#follow();
    else if (typeof start.spec !== 'function') this.#submit(start.spec);
    else this.#staged = start.spec((spec) => this.#submitStaged(spec)).catch((error) => this.#refuse(error));
  }

  /**
   * Id of the job. Changes if the submission was coalesced with another job. An id of the SDK also changes if the local clock is
   * wrong, or if the submission waits for minutes.
   */
  get jobId(): string {
    return this.#job?.spec.id ?? this.#jobId;
  }

  /** Requests the cancellation of the job, once it has been submitted. The end of the job still arrives as an event. */
  async cancel(reason = ''): Promise<Change> {
    if (this.#staged !== null) await this.#staged;
    if (this.#job !== null) await new Promise((resolve) => this.#job!.whenSettled(resolve));
    return this.#host.cancel(this.jobId, reason);
  }

  /** Stops following the job. The job itself continues, and `result` rejects with CLOSED. */
  close(): void {
    this.#fail(closedError('NOT_APPLIED', 'the run or its client'));
  }

  [Symbol.asyncIterator](): AsyncIterator<RunEvent> {
    return this.#buffer.iterate();
  }

  get #ownStream(): ClientReadableStream<JobEvent> | null {
    return this.#stream instanceof SharedCall ? null : this.#stream;
  }

  /** Aborted when the run ends. */
  get #signal(): AbortSignal {
    this.#stop ??= new AbortController();
    return this.#stop.signal;
  }

  /** Resolves when the cluster has accepted the job. */
  #submitStaged(spec: JobSpec): Promise<{ readonly jobId: string }> {
    return new Promise((resolve, reject) => {
      if (this.#settled) throw closedError('NOT_APPLIED');
      this.#submit(spec, (end) => (typeof end === 'string' ? resolve({ jobId: end }) : reject(end)));
    });
  }

  /** Ends the run with the error of its schema or of middleware, which can be any value. */
  #refuse(error: unknown): void {
    if (this.#settled) return;
    this.#settle(error as GearmeshError);
    this.#buffer.end(error as Error);
  }

  #submit(spec: JobSpec, onSettled?: (end: string | GearmeshError) => void): void {
    const { stream, ownId, call } = this.#start;
    const follower: Follower = {
      attached: (unfollow) => this.#cleanups.push(unfollow),
      event: (event) => this.#backlog.push(event),
      detached: (opened, error) => {
        this.#backlog.flush();
        void this.#follow(error === null ? null : { opened, error, hasEvents: true });
      },
      runApart: (source) => void this.#runApart(source).catch((error) => this.#fail(error)),
    };
    const accepted = (result: SubmitResult): void => {
      this.#disposition = result.disposition;
      this.#accept(result.jobId);
    };
    const rejected = (error: GearmeshError): void => {
      // If no node could be reached in time, the cause is the more helpful error.
      this.#fail(error.reason === 'TIMED_OUT' && error.cause instanceof GearmeshError ? error.cause : error);
    };
    const limits = { timeoutMs: call.timeoutMs, signal: stream === null ? undefined : this.#signal };
    const job: ForegroundJob = new ForegroundJob(follower, spec, ownId, limits, accepted, rejected);
    this.#job = this.#submitted = job;
    if (onSettled !== undefined) job.whenSettled(onSettled);
    this.#host.submit(job, stream);
  }

  #accept(jobId: string): void {
    this.#jobId = jobId;
    this.#job?.ticket?.order.progressed();
    this.#job?.settle(jobId);
    this.#job = null;
  }

  async #runApart(source: Source): Promise<void> {
    this.#job!.isApart = true;
    this.#source = source;
    if (!source.repeatable) await this.#host.cursor.pool.updateCredentials();
    await this.#follow();
  }

  /** Submits or watches the job with calls of its own. `lost`: the shared stream that has followed the job so far. */
  async #follow(lost: (Interruption & { readonly opened: Opened }) | null = null): Promise<void> {
    const { timeoutMs } = this.#start.call;
    let until = performance.now() + timeoutMs;
    const renewal = new Renewal(this.#host.cursor);
    const full = new FullDisks(this.#host.cursor.endpoints);
    const extend = (): void => {
      until = performance.now() + timeoutMs;
    };
    let tries = 0;
    if (lost !== null) renewal.adopt(lost.opened);
    for (let given = lost; !this.#settled; given = null) {
      try {
        const opened = given?.opened ?? (await renewal.open(until, tries, this.#signal));
        if (this.#settled) return;
        if (given === null && !opened.link.hasRoom(opened.client)) continue;
        const { error, hasEvents } = given ?? (await this.#attempt(opened, until, extend));
        if (this.#settled) return;
        if (hasEvents) {
          extend();
          tries = 0;
          renewal.accepted();
        }
        this.#job?.ended(error.outcome);
        if ((this.#job === null || this.#source?.repeatable !== false) && renewal.shouldRepeat(error))
          continue;
        const canRetry = this.#isRetryable(error) || this.#mayFitElsewhere(full, error, opened.endpoint);
        if (!canRetry || performance.now() >= until) this.#fail(this.#finalError(error));
        else {
          tries++;
          this.#host.cursor.failed(opened.endpoint);
        }
      } catch (error) {
        this.#fail(error as GearmeshError);
      }
    }
  }

  /** Uploads the payload if necessary, then submits or watches the job. Calls `extend` whenever the upload makes progress. */
  async #attempt(opened: Opened, until: number, extend: () => void): Promise<Interruption> {
    const { large, ids } = this.#host;
    const job = this.#job;
    const transfer = { timeoutMs: this.#start.call.timeoutMs, signal: this.#signal };
    let blob: Blob | undefined;
    try {
      if (job !== null && this.#source !== null) {
        blob = await large.upload(opened, this.#source, transfer, () => {
          extend();
          job.ticket?.order.progressed();
        });
        await job.ticket?.untilClear(transfer);
        extend();
      }
      const deadline = blob === undefined ? until : performance.now() + transfer.timeoutMs;
      for (;;) {
        const end = await this.#readStream(opened, deadline, blob);
        if (!this.#job?.needsNewId(end.error)) return end;
        // The errors of RunJob lack the time of the cluster. SubmitJobs returns it even for an invalid job.
        await large.submitOnce(opened, JobSpec.create(), deadline, transfer.signal);
        job!.spec = { ...job!.spec, id: ids.next() };
      }
    } catch (error) {
      if (!(error instanceof GearmeshError)) throw error;
      return { error, hasEvents: false };
    }
  }

  #isRetryable(error: GearmeshError): boolean {
    if (this.#job === null || this.#source === null) return isRetryable(error);
    return isUploadRetryable(error, this.#source);
  }

  /**
   * True if the disk of this node is full and another node may have space. False for a payload that can be read only once,
   * because it cannot be sent to a second node.
   */
  #mayFitElsewhere(full: FullDisks, error: GearmeshError, endpoint: number): boolean {
    return (this.#source?.repeatable ?? true) && full.mayFitElsewhere(error, endpoint);
  }

  #finalError(error: GearmeshError): GearmeshError {
    return this.#job === null || this.#source === null ? error : uploadError(error, this.#source);
  }

  /** Reads one stream to its end. `payloadBlob` replaces the payload. Throws if the stream cannot be opened. */
  #readStream(opened: Opened, until: number, payloadBlob: Blob | undefined): Promise<Interruption> {
    if (this.#settled) throw closedError('NOT_APPLIED');
    const { namespace, cursor, ids } = this.#host;
    const { read } = this.#start;
    const job = this.#job;
    let stream: EventStream;
    if (job === null) {
      const request = { namespace, jobId: this.#jobId, ...read };
      stream = watchStream(opened.client, JobServiceService.watchJob, request);
    } else {
      job.renewId(ids);
      const spec = { ...job.spec, payload: NO_BYTES, payloadBlob };
      stream = serverStream(
        opened.client,
        JobServiceService.runJob,
        { namespace, job: spec },
        this.#source!.repeatable,
      );
      job.sent();
    }
    this.#stream = stream;
    return new Promise((resolve) => {
      let hasEvents = false;
      const timer = setTimeout(
        () => {
          end(timedOut('the first event', 'UNKNOWN'));
          stream.cancel();
        },
        timerMs(Math.max(1, until - performance.now())),
      );
      const end = (error: GearmeshError): void => {
        clearTimeout(timer);
        this.#signal.removeEventListener('abort', onStop);
        if (this.#stream === stream) this.#stream = null;
        resolve({ error, hasEvents });
      };
      const onStop = (): void => {
        end(closedError('UNKNOWN'));
        stream.cancel();
      };
      this.#signal.addEventListener('abort', onStop, { once: true });
      stream.on('data', (event: JobEvent) => {
        if (this.#stream !== stream) return;
        if (!hasEvents) {
          hasEvents = true;
          clearTimeout(timer);
          cursor.succeeded(opened.endpoint);
        }
        if (stream instanceof SharedCall) this.#backlog.push(event);
        else this.#handleEvent(event);
      });
      stream.on('error', () => {}); // the 'status' event always follows, with the same error
      stream.on('status', (status: CallStatus) => {
        if (this.#stream !== stream) return;
        this.#backlog.flush();
        end(status.code === 0 ? endedEarlyError() : errorOfCall(status));
      });
    });
  }

  #handleEvent(event: JobEvent): void {
    if (this.#settled) return;
    if (event.kind === JobEventKind.ACCEPTED) {
      this.#accept(event.jobId);
      if (event.serverTime !== undefined) this.#host.ids.observe(timestampMs(event.serverTime));
    }
    const disposition = this.#disposition;
    this.#reader.read(event, (shown) => {
      // WatchJob does not know the result of the submission.
      this.#buffer.push(
        shown.type === 'accepted' && disposition !== undefined ? { ...shown, disposition } : shown,
      );
    });
    if (event.kind === JobEventKind.ENDED) this.#handleEnd(event);
  }

  #handleEnd(event: JobEvent): void {
    this.#settle(
      event.state === WireState.SUCCEEDED ? new JobResult(event, this.#host.large) : endError(event),
    );
    this.#buffer.end(null);
  }

  /** Gives an error the outcome of the submission. An accepted job continues although its caller can no longer follow it. */
  #withOutcome(error: GearmeshError): GearmeshError {
    const job = this.#submitted;
    if (job === null) return error;
    const hasJoinedWindow = this.#disposition === 'coalesced' && job.spec.unique?.window !== undefined;
    return explainJoin(job.withOutcome(error), hasJoinedWindow).withId('jobId', this.jobId);
  }

  #fail(error: GearmeshError): void {
    if (this.#settled) return;
    const final = this.#withOutcome(error);
    this.#settle(final);
    this.#buffer.end(final);
  }

  #settle(end: JobResult | GearmeshError): void {
    if (this.#settled) return;
    this.#settled = true;
    if (end instanceof JobResult) this.#resolve(end);
    else this.#reject(end);
    this.#jobId = this.jobId;
    this.#job?.settle(end instanceof JobResult ? end.jobId : end);
    this.#job = null;
    this.#stop?.abort();
    for (const cleanup of this.#cleanups) cleanup();
    this.#source?.close();
    this.#host.ended(this);
  }
}

const NO_BYTES = new Uint8Array(0);
