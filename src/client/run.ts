import type { ClientReadableStream } from '@grpc/grpc-js';
import { JobState as WireState } from '../../proto/gen/gearmesh/v1/common.js';
import {
  type JobEvent,
  JobEventKind,
  JobServiceService,
  type JobSpec,
} from '../../proto/gen/gearmesh/v1/job.js';
import { serverStream } from './calls.js';
import { isTlsError } from './connect-error.js';
import { timestampMs } from './convert.js';
import type { Cursor, Opened } from './endpoints.js';
import {
  AbortedError,
  closedError,
  GearmeshError,
  JobCancelledError,
  type JobEnd,
  type JobEndedError,
  JobExpiredError,
  JobFailedError,
  timedOut,
} from './errors.js';
import type { LevelCheck } from './feature-level.js';
import { FullDisks } from './full-disks.js';
import type { LargePayloads } from './large.js';
import type { PayloadStream } from './payload.js';
import { toRead } from './reads.js';
import { Renewal } from './renewal.js';
import { JobResult } from './result.js';
import { EventBuffer, type RunEvent } from './run-events.js';
import { EventReader } from './run-reader.js';
import { bytesSource, type Source, toBytesOrSource } from './source.js';
import { type CallStatus, errorOfCall, isAccessError, isRetryable } from './status.js';
import { timerMs } from './timers.js';
import type { Change, ReadOptions, SubmitResult } from './types.js';
import type { JobIdGenerator } from './ulid.js';
import { isUploadRetryable, uploadError } from './upload.js';

/** Functions and state of the client that a run uses. */
export interface RunHost {
  readonly cursor: Cursor;
  readonly ids: JobIdGenerator;
  readonly namespace: string;
  readonly large: LargePayloads;
  readonly level: LevelCheck;
  /** Submits a job. With a `source`, its content is uploaded as the payload. */
  submit(spec: JobSpec, source: Source | null, timeoutMs: number, signal: AbortSignal): Promise<SubmitResult>;
  cancel(jobId: string, reason: string): Promise<Change>;
  /** Called once, when the run has ended. */
  ended(run: Run): void;
}

/** Parameters of a new run. */
export interface RunStart {
  /** Job to submit. Null: follow an existing job. */
  readonly spec: JobSpec | null;
  /** Payload, if it is a stream. */
  readonly stream: PayloadStream | null;
  readonly jobId: string;
  /** True if the SDK generated the job id. */
  readonly ownId: boolean;
  readonly read: ReadOptions;
  /** Longest time without an answer from any node, milliseconds. */
  readonly timeoutMs: number;
}

/**
 * A followed job. Iterate over it for the events, and await `result` for the result.
 *
 * If the connection or the node is lost, the run continues at another endpoint. Events are not repeated, and lost
 * data is reported as a `gap`. The iteration ends after the event `ended`, also for a failed job. It throws only if
 * the job cannot be followed any longer.
 *
 * Without an iteration, the run buffers the latest 256 events. A slow iteration pauses the stream of events, which also delays
 * `result`.
 */
export class Run implements AsyncIterable<RunEvent> {
  /**
   * Result of the job. Rejects with JobFailedError, JobCancelledError or JobExpiredError, or with the GearmeshError
   * that ended the run.
   */
  readonly result: Promise<JobResult>;
  readonly #host: RunHost;
  readonly #start: RunStart;
  readonly #buffer: EventBuffer;
  readonly #reader = new EventReader();
  readonly #stop = new AbortController();
  #resolve!: (result: JobResult) => void;
  #reject!: (error: GearmeshError) => void;
  #jobId: string;
  /** True once the job is known to exist. From then on, the run watches the job and does not submit it again. */
  #accepted: boolean;
  /** True if the cluster may have accepted the job, although no submission was confirmed. */
  #inDoubt = false;
  /** Number of times the submission was sent. */
  #sends = 0;
  #spec: JobSpec | null;
  /** Payload to upload before each attempt to submit. Null if the payload is part of the message. */
  #source: Source | null = null;
  #stream: ClientReadableStream<JobEvent> | null = null;
  #settled = false;

  /** Created by `client.run` and `client.watch`. */
  constructor(host: RunHost, start: RunStart) {
    this.#host = host;
    this.#start = start;
    this.#spec = start.spec;
    this.#jobId = start.jobId;
    this.#accepted = start.spec === null;
    this.#buffer = new EventBuffer(
      () => this.#stream?.pause(),
      () => this.#stream?.resume(),
    );
    this.result = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    this.result.catch(() => {}); // callers that only iterate may ignore the result
    const { signal } = start.read;
    if (signal !== undefined) {
      const onAbort = (): void => this.#fail(new AbortedError(signal, this.#outcome()));
      if (signal.aborted) queueMicrotask(onAbort);
      else {
        signal.addEventListener('abort', onAbort, { once: true });
        this.#stop.signal.addEventListener('abort', () => signal.removeEventListener('abort', onAbort));
      }
    }
    void this.#follow();
  }

  /**
   * Id of the job. Changes if the submission was coalesced with another job, or was repeated with a new id because the local
   * clock is wrong.
   */
  get jobId(): string {
    return this.#jobId;
  }

  /** Requests the cancellation of the job. The end of the job still arrives as an event. */
  cancel(reason = ''): Promise<Change> {
    return this.#host.cancel(this.#jobId, reason);
  }

  /** Stops following the job. The job itself continues, and `result` rejects with CLOSED. */
  close(): void {
    this.#fail(closedError(this.#outcome()));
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

  async #follow(): Promise<void> {
    const { timeoutMs, spec } = this.#start;
    await this.#preparePayload();
    if (this.#source?.repeatable === false) await this.#host.cursor.pool.updateCredentials();
    const renewal = new Renewal(this.#host.cursor);
    const full = new FullDisks(this.#host.cursor.endpoints);
    let until = performance.now() + timeoutMs;
    let tries = 0;
    if (spec !== null && !this.#settled && this.#host.level.isNeededFor(spec)) {
      const checked = this.#host.level.require(spec.function, { timeoutMs, signal: this.#stop.signal });
      await checked.catch((error: GearmeshError) => this.#fail(error));
    }
    while (!this.#settled) {
      let opened: Opened | null = null;
      try {
        opened = await renewal.open(until, tries, this.#stop.signal);
        if (this.#settled) return;
        if (!opened.link.hasRoom(opened.client)) continue;
        const { error, hasEvents } = await this.#attempt(opened, until, (extended) => {
          until = extended;
        });
        if (this.#settled) return;
        if (hasEvents) {
          until = performance.now() + timeoutMs;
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

  /**
   * Reads a payload stream up to the size limit for payloads in messages. A payload above that limit is uploaded later, whether
   * it is a stream or already in memory.
   */
  async #preparePayload(): Promise<void> {
    const { stream } = this.#start;
    if (stream === null) {
      const { payload } = this.#spec ?? {};
      if (payload !== undefined && payload.length > this.#host.large.inlineBytesMax)
        this.#uploadInstead(payload);
      return;
    }
    try {
      const transfer = { idleMs: this.#start.timeoutMs, signal: this.#stop.signal };
      const content = await toBytesOrSource(stream, this.#host.large.inlineBytesMax, transfer);
      if (content instanceof Uint8Array) this.#spec = { ...this.#spec!, payload: content };
      else this.#source = content;
      // The run ended while the stream was read.
      if (this.#settled) this.#source?.close();
    } catch (error) {
      this.#fail(error as GearmeshError);
    }
  }

  #uploadInstead(payload: Uint8Array): void {
    this.#source = bytesSource(payload);
    this.#spec = { ...this.#spec!, payload: NO_BYTES };
  }

  /**
   * Uploads the payload if necessary, then submits or watches the job. Calls `setUntil` with a later deadline whenever the
   * upload makes progress.
   */
  async #attempt(
    opened: Opened,
    until: number,
    setUntil: (until: number) => void,
  ): Promise<{ error: GearmeshError; hasEvents: boolean }> {
    const source = this.#source;
    if (this.#accepted || source === null) return this.#readStream(opened, until);
    const { timeoutMs } = this.#start;
    const transfer = { timeoutMs, signal: this.#stop.signal };
    try {
      const extend = (): void => setUntil(performance.now() + timeoutMs);
      const payloadBlob = await this.#host.large.upload(opened, source, transfer, extend);
      this.#spec = { ...this.#spec!, payloadBlob };
      extend();
    } catch (error) {
      return { error: (error as GearmeshError).certain(), hasEvents: false };
    }
    return this.#readStream(opened, performance.now() + timeoutMs);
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
    this.#uploadInstead(this.#spec!.payload);
    return true;
  }

  /** Reads one stream to its end. `hasEvents` is true if at least one event arrived. */
  #readStream(opened: Opened, until: number): Promise<{ error: GearmeshError; hasEvents: boolean }> {
    const { namespace, cursor } = this.#host;
    const { read } = this.#start;
    const spec = this.#accepted ? null : this.#spec;
    let stream: ClientReadableStream<JobEvent>;
    if (spec === null) {
      const request = { namespace, jobId: this.#jobId, ...toRead(read) };
      stream = serverStream(opened.client, JobServiceService.watchJob, request);
    } else {
      this.#sends++;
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
        this.#stop.signal.removeEventListener('abort', onStop);
        if (this.#stream === stream) this.#stream = null;
        resolve({ error, hasEvents });
      };
      const onStop = (): void => {
        end(closedError('UNKNOWN'));
        stream.cancel();
      };
      this.#stop.signal.addEventListener('abort', onStop, { once: true });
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
        if (status.code !== 0) return end(errorOfCall(status));
        end(
          new GearmeshError('UNAVAILABLE', 'CONNECTION_LOST', 'the stream ended before the job did', {
            outcome: 'UNKNOWN',
          }),
        );
      });
    });
  }

  #handleEvent(event: JobEvent): void {
    if (event.kind === JobEventKind.ACCEPTED) {
      this.#accepted = true;
      this.#jobId = event.jobId;
      if (event.serverTime !== undefined) this.#host.ids.observe(timestampMs(event.serverTime));
    }
    this.#reader.read(event, (shown) => this.#buffer.push(shown));
    if (event.kind === JobEventKind.ENDED) this.#handleEnd(event);
  }

  #handleEnd(event: JobEvent): void {
    if (event.state === WireState.SUCCEEDED)
      this.#settle(() => this.#resolve(new JobResult(event, this.#host.large)));
    else {
      const error = endError(event);
      this.#settle(() => this.#reject(error));
    }
    this.#buffer.end(null);
  }

  #fail(error: GearmeshError): void {
    if (this.#settled) return;
    // A submitted job continues although its caller can no longer follow it.
    const isCutOff = (isAccessError(error) || isTlsError(error)) && this.#outcome() === 'UNKNOWN';
    const known = this.#inDoubt || isCutOff ? error.inDoubt() : error;
    const final = this.#start.spec === null ? known : known.withId('jobId', this.#jobId);
    this.#settle(() => this.#reject(final));
    this.#buffer.end(final);
  }

  #settle(action: () => void): void {
    if (this.#settled) return;
    this.#settled = true;
    action();
    this.#stop.abort();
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
      const result = await this.#host.submit(this.#spec!, source, timeoutMs, this.#stop.signal);
      this.#jobId = result.jobId;
      this.#accepted = true;
    } finally {
      this.#inDoubt = false;
    }
  }
}

const NO_BYTES = new Uint8Array(0);

function endError(event: JobEvent): JobEndedError {
  const end: JobEnd = {
    jobId: event.jobId,
    attempt: event.attempt,
    errorCode: event.error?.code ?? '',
    errorMessage: event.error?.message ?? '',
    details: event.error?.details ?? new Uint8Array(0),
  };
  if (event.state === WireState.CANCELLED) return new JobCancelledError(end);
  if (event.state === WireState.EXPIRED) return new JobExpiredError(end);
  return new JobFailedError(end);
}
