import type { ClientReadableStream } from '@grpc/grpc-js';
import { JobState as WireState } from '../../../proto/gen/gearmesh/v1/common.js';
import {
  type JobEvent,
  JobEventKind,
  JobServiceService,
  type JobSpec,
} from '../../../proto/gen/gearmesh/v1/job.js';
import { AbortedError, closedError, GearmeshError, type Outcome, timedOut } from '../common/errors.js';
import { timerMs } from '../common/timers.js';
import type { Change, SubmitResult } from '../common/types.js';
import { serverStream } from '../connection/calls.js';
import type { Opened } from '../connection/endpoints.js';
import { levelOf } from '../connection/feature-level.js';
import { FullDisks } from '../connection/full-disks.js';
import { Renewal } from '../connection/renewal.js';
import { type CallStatus, endedEarlyError, errorOfCall, isRetryable } from '../connection/status.js';
import { timestampMs } from '../jobs/convert.js';
import { bytesSource, type Source } from '../payloads/source.js';
import { isUploadRetryable, uploadError } from '../payloads/upload.js';
import { endError, explainJoin, JobResult } from '../results/result.js';
import { EventBacklog } from '../results/run-backlog.js';
import { EventBuffer, type RunEvent } from '../results/run-events.js';
import { EventReader } from '../results/run-reader.js';
import { type Follower, ForegroundJob } from './pending-jobs.js';
import type { RunHost, RunStart } from './run-types.js';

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
  /** Submission, until it is settled. */
  #job: ForegroundJob | null = null;
  /** Lets the lane continue that waits for the call of RunJob. */
  #resumeLane: (() => void) | null = null;
  /** Result of a submission on a shared stream. */
  #disposition: SubmitResult['disposition'] | undefined;
  #resolve!: (result: JobResult) => void;
  #reject!: (error: unknown) => void;
  /** Job as it was first submitted. */
  #submitted: JobSpec | null = null;
  /** Settles when a job that waits for its schema or for middleware was submitted, or has failed. */
  #staged: Promise<unknown> | null = null;
  #jobId: string;
  /** True once the job is known to exist. From then on, the run watches the job and does not submit it again. */
  #accepted: boolean;
  /** True if the cluster may have accepted the job, although no submission was confirmed. */
  #inDoubt = false;
  /** Number of times the submission was sent. */
  #sends = 0;
  #spec: JobSpec | null = null;
  /** Payload to upload before each attempt to submit. Null if the payload is part of the message. */
  #source: Source | null = null;
  #stream: ClientReadableStream<JobEvent> | null = null;
  #settled = false;

  /** Created by `client.run` and `client.watch`. */
  constructor(host: RunHost, start: RunStart) {
    this.#host = host;
    this.#start = start;
    this.#jobId = start.jobId;
    this.#accepted = start.spec === null;
    this.#buffer = new EventBuffer(
      () => (this.#stream ?? this.#backlog).pause(),
      () => {
        this.#backlog.resume();
        this.#stream?.resume();
      },
    );
    const result = new Promise<JobResult>((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    this.result = (start.decode === undefined ? result : result.then(start.decode)) as Promise<Result>;
    this.result.catch(() => {}); // callers that only iterate may ignore the result
    const { signal } = start.call;
    if (signal !== undefined) {
      const onAbort = (): void => this.#abandon((outcome) => new AbortedError(signal, outcome));
      if (signal.aborted) queueMicrotask(onAbort);
      signal.addEventListener('abort', onAbort, { once: true });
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
    this.#abandon(closedError);
  }

  [Symbol.asyncIterator](): AsyncIterator<RunEvent> {
    return this.#buffer.iterate();
  }

  /**
   * Outcome of the submission if the run ends now. UNKNOWN if the cluster has accepted the job or may have accepted it.
   * NOT_APPLIED if nothing was sent, or if the cluster rejected every submission.
   */
  #outcome(): 'NOT_APPLIED' | 'UNKNOWN' {
    const mayBeAccepted = this.#accepted || this.#inDoubt || this.#stream !== null;
    return this.#sends > 0 && mayBeAccepted ? 'UNKNOWN' : 'NOT_APPLIED';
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
    this.#spec = this.#submitted = spec;
    const { stream, ownId, call } = this.#start;
    const follower: Follower = {
      attached: (unfollow) => this.#cleanups.push(unfollow),
      event: (event) => this.#backlog.push(event),
      detached: (opened, error) => {
        this.#backlog.flush();
        void this.#follow(error === null ? null : { opened, error, hasEvents: true });
      },
      runApart: (source, onDone) => void this.#runApart(source, onDone),
    };
    const accepted = (result: SubmitResult): void => {
      this.#disposition = result.disposition;
      this.#sends = job.sends;
      this.#accept(result.jobId);
    };
    const rejected = (error: GearmeshError): void => {
      this.#jobId = job.spec.id;
      // If no node could be reached in time, the cause is the more helpful error.
      const cause =
        error.reason === 'TIMED_OUT' && error.cause instanceof GearmeshError ? error.cause : error;
      this.#fail(error.outcome === 'UNKNOWN' ? cause.inDoubt() : cause);
    };
    const limits = { timeoutMs: call.timeoutMs, signal: stream === null ? undefined : this.#signal };
    const job: ForegroundJob = new ForegroundJob(follower, spec, ownId, limits, accepted, rejected);
    this.#job = job;
    if (onSettled !== undefined) job.whenSettled(onSettled);
    this.#host.submit(job, stream);
  }

  #accept(jobId: string): void {
    this.#accepted = true;
    this.#jobId = jobId;
    this.#job?.turn?.order.progressed();
    this.#job?.settle(jobId);
    this.#job = this.#spec = null;
  }

  async #runApart(source: Source | null, onDone?: () => void): Promise<void> {
    const { level, cursor } = this.#host;
    const job = this.#job!;
    job.isApart = true;
    this.#inDoubt = job.inDoubt;
    this.#sends = job.inDoubt ? job.sends : 0;
    this.#source = source;
    this.#spec = source === null ? job.spec : { ...job.spec, payload: NO_BYTES };
    if (onDone !== undefined) {
      this.#resumeLane = onDone;
      job.whenSettled(() => onDone());
    }
    if (source?.repeatable === false) await cursor.pool.updateCredentials();
    if (level.isNeededFor(job.spec)) {
      const limits = { timeoutMs: job.call.timeoutMs, signal: this.#signal };
      const checked = level.require(job.spec.function, limits, levelOf(job.spec));
      await checked.catch((error: GearmeshError) => this.#fail(error));
    }
    await this.#follow(null, source === null ? job.until : undefined);
  }

  /** Submits or watches the job with calls of its own. `lost`: the shared stream that has followed the job so far. */
  async #follow(
    lost: (Interruption & { readonly opened: Opened }) | null = null,
    until = performance.now() + this.#start.call.timeoutMs,
  ): Promise<void> {
    const { timeoutMs } = this.#start.call;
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
        const sent = !this.#accepted && this.#sends > 0;
        if (sent && error.outcome === 'UNKNOWN') this.#inDoubt = true;
        if (this.#isClockError(error)) {
          await this.#submitWithNewId(timeoutMs);
          continue;
        }
        if (this.#switchToUpload(error)) continue;
        if ((this.#accepted || this.#source?.repeatable !== false) && renewal.shouldRepeat(error)) continue;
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
    const source = this.#source;
    if (this.#accepted || source === null) return this.#readStream(opened, until);
    const { turn } = this.#job!;
    const transfer = { timeoutMs: this.#start.call.timeoutMs, signal: this.#signal };
    try {
      const payloadBlob = await this.#host.large.upload(opened, source, transfer, () => {
        extend();
        turn?.order.progressed();
      });
      this.#spec = { ...this.#spec!, payloadBlob };
      await turn?.untilClear(transfer);
      extend();
    } catch (error) {
      return { error: (error as GearmeshError).certain(), hasEvents: false };
    }
    if (this.#settled) return { error: closedError('NOT_APPLIED'), hasEvents: false };
    return this.#readStream(opened, performance.now() + transfer.timeoutMs);
  }

  #isRetryable(error: GearmeshError): boolean {
    if (this.#accepted || this.#source === null) return isRetryable(error);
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
    if (this.#accepted || this.#source === null) return error;
    return uploadError(this.#inDoubt ? error.inDoubt() : error, this.#source);
  }

  /**
   * Returns true if the cluster rejected the payload as too large for a message. The payload is then uploaded before the next
   * submission.
   */
  #switchToUpload(error: GearmeshError): boolean {
    if (this.#accepted || this.#source !== null || !this.#host.large.learnInlineLimit(error)) return false;
    this.#source = bytesSource(this.#spec!.payload);
    this.#spec = { ...this.#spec!, payload: NO_BYTES };
    return true;
  }

  /** Reads one stream to its end. */
  #readStream(opened: Opened, until: number): Promise<Interruption> {
    const { namespace, cursor, ids } = this.#host;
    const { read } = this.#start;
    const job = this.#job;
    let stream: ClientReadableStream<JobEvent>;
    if (job === null) {
      const request = { namespace, jobId: this.#jobId, ...read };
      stream = serverStream(opened.client, JobServiceService.watchJob, request);
    } else {
      if (this.#sends++ === 0) job.renewId(ids);
      const spec = { ...this.#spec!, id: job.spec.id };
      stream = serverStream(opened.client, JobServiceService.runJob, { namespace, job: spec });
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
        this.#handleEvent(event);
      });
      stream.on('error', () => {}); // the 'status' event always follows, with the same error
      stream.on('status', (status: CallStatus) => {
        if (this.#stream !== stream) return;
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

  #abandon(error: (outcome: Outcome) => GearmeshError): void {
    this.#job?.abandon(error);
    if (!this.#settled) this.#fail(error(this.#outcome()));
  }

  #fail(error: GearmeshError): void {
    if (this.#settled) return;
    // A submitted job continues although its caller can no longer follow it.
    const known = this.#inDoubt || this.#outcome() === 'UNKNOWN' ? error.inDoubt() : error;
    const spec = this.#submitted;
    const hasJoinedWindow = this.#disposition === 'coalesced' && spec?.unique?.window !== undefined;
    const final = spec === null ? known : explainJoin(known, hasJoinedWindow).withId('jobId', this.jobId);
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

  /** True if the first submission was rejected because of the time in an id that the SDK generated. */
  #isClockError(error: GearmeshError): boolean {
    return (
      (error.reason === 'ID_TOO_OLD' || error.reason === 'ID_IN_FUTURE') &&
      this.#start.ownId &&
      this.#sends === 1
    );
  }

  /**
   * Submits the job with a new id, in the same way as `Client.submit`. That submission also corrects the time that the SDK uses
   * for new ids. The run then watches the job.
   */
  async #submitWithNewId(timeoutMs: number): Promise<void> {
    // A stream that can be read only once is not uploaded again. `#spec` refers to its first upload, which is still valid.
    const source = this.#source?.repeatable ? this.#source : null;
    // If the run ends before the answer arrives, the outcome is unknown. If the submission fails, its error carries the outcome.
    this.#inDoubt = true;
    try {
      this.#resumeLane?.();
      this.#accept(
        (await this.#host.resubmit(this.#spec!, source, { timeoutMs, signal: this.#signal })).jobId,
      );
    } finally {
      this.#inDoubt = false;
    }
  }
}

const NO_BYTES = new Uint8Array(0);
