import { JobState } from '../../../../proto/gen/gearmesh/v1/common.js';
import type { JobEvent } from '../../../../proto/gen/gearmesh/v1/job.js';
import { evictionHint } from '../../../shared/common/eviction-text.js';
import { invalidResultText } from '../../../shared/common/invalid-result.js';
import {
  GearmeshError,
  JobCancelledError,
  type JobEnd,
  type JobEndedError,
  JobExpiredError,
  JobFailedError,
} from '../../../shared/model/errors.js';
import { decodeJson, decodePayload, decodeText } from '../../../shared/model/payload.js';

/** Access to results that are too large for a message. */
export interface ResultHost {
  /** Rejects with PAYLOAD_TOO_LARGE if the result exceeds the client's `payloadBytesMax`. */
  fetch(jobId: string, part: 'result', size: number): Promise<Uint8Array>;
  stream(jobId: string, part: 'result'): AsyncGenerator<Uint8Array, void, undefined>;
}

/** Returns the bytes. Throws INVALID_RESULT if they stand for a result that could not be sent. */
export function checkedResult(jobId: string, contentType: string, bytes: Uint8Array): Uint8Array {
  const message = invalidResultText(jobId, contentType, bytes);
  if (message === undefined) return bytes;
  throw new GearmeshError('DATA_LOSS', 'INVALID_RESULT', message, {
    metadata: { jobId },
    outcome: 'UNKNOWN',
  });
}

/** Bytes that a job has returned. A large result is fetched on demand. If the worker could not send it, reads reject with INVALID_RESULT. */
export class ResultContent {
  readonly jobId: string;
  /** Size of the result, bytes. */
  readonly size: number;
  readonly contentType: string;
  readonly #host: ResultHost;
  readonly #inline: Uint8Array | null;
  #fetched: Promise<Uint8Array> | null = null;

  constructor(
    job: Pick<JobEvent, 'jobId' | 'result' | 'resultBlob' | 'resultContentType'>,
    host: ResultHost,
  ) {
    this.jobId = job.jobId;
    this.contentType = job.resultContentType;
    this.size = job.resultBlob?.size ?? job.result.length;
    this.#inline = job.resultBlob === undefined ? job.result : null;
    this.#host = host;
  }

  /**
   * Returns all bytes. Rejects with PAYLOAD_TOO_LARGE if they exceed the option `payloadBytesMax`; use `stream()`
   * then. A failed fetch is repeated by the next call.
   */
  async bytes(): Promise<Uint8Array> {
    if (this.#inline !== null) return checkedResult(this.jobId, this.contentType, this.#inline);
    this.#fetched ??= this.#host.fetch(this.jobId, 'result', this.size).catch((error: unknown) => {
      this.#fetched = null;
      throw error;
    });
    return this.#fetched;
  }

  /** Returns the result decoded as UTF-8. */
  async text(): Promise<string> {
    return decodeText(await this.bytes());
  }

  /** Returns the result parsed as JSON. Rejects with SyntaxError. */
  async json<T = unknown>(): Promise<T> {
    return decodeJson<T>(await this.bytes());
  }

  /** Returns the result decoded by its content type: a string, a JSON value, or the bytes. */
  async value(): Promise<unknown> {
    return decodePayload(await this.bytes(), this.contentType);
  }

  /** Streams the result, whatever its size. Continues at another node if the connection is lost. */
  async *stream(): AsyncGenerator<Uint8Array, void, undefined> {
    if (this.#inline !== null) yield checkedResult(this.jobId, this.contentType, this.#inline);
    else yield* this.#host.stream(this.jobId, 'result');
  }
}

/** Result of a job. A large result is fetched on demand, which must happen before the retention time of the job ends. */
export class JobResult extends ResultContent {
  /** Number of the successful attempt. */
  readonly attempt: number;
  /** Number of data chunks that the attempt sent. */
  readonly dataCount: number;

  /** Created by `Run`. */
  constructor(event: JobEvent, host: ResultHost) {
    super(event, host);
    this.attempt = event.attempt;
    this.dataCount = event.dataCount;
  }
}

/** Explains the error of a run that has joined the window of a deleted job. Returns other errors unchanged. */
export function explainJoin(error: GearmeshError, hasJoinedWindow: boolean): GearmeshError {
  if (error.reason !== 'NOT_FOUND' || !(hasJoinedWindow || error.metadata.field === 'unique_key'))
    return error;
  const message =
    'the submission joined an earlier job with the same key, which is no longer stored; no new job was created. ' +
    `To get its result, set resultRetentionMs to at least the window${evictionHint(error.message)}`;
  return new GearmeshError(error.code, error.reason, message, {
    cause: error,
    outcome: hasJoinedWindow ? 'NOT_APPLIED' : error.outcome,
  });
}

/** Returns the error for the end of a job that did not succeed. */
export function endError(event: JobEvent): JobEndedError {
  const end: JobEnd = {
    jobId: event.jobId,
    attempt: event.attempt,
    errorCode: event.error?.code ?? '',
    errorMessage: event.error?.message ?? '',
    details: event.error?.details ?? new Uint8Array(0),
    workerStack: event.error?.stack ?? '',
  };
  if (event.state === JobState.CANCELLED) return new JobCancelledError(end);
  if (event.state === JobState.EXPIRED) return new JobExpiredError(end);
  return new JobFailedError(end);
}
