import { createHash } from 'node:crypto';
import { status } from '@grpc/grpc-js';
import type { Blob } from '../../../../proto/gen/gearmesh/v1/common.js';
import {
  PayloadServiceService,
  UploadPayloadRequest,
  type UploadPayloadResponse,
} from '../../../../proto/gen/gearmesh/v1/payloads.js';
import { dataParts } from '../../../shared/common/payload-field.js';
import { AbortedError, GearmeshError, timedOut } from '../../../shared/model/errors.js';
import type { Opened } from '../connection/endpoints.js';
import { whenAborted } from '../connection/signals.js';
import { type CallStatus, errorOfCall, isRetryable } from '../connection/status.js';
import type { Method, Transfer } from '../connection/stream.js';
import { timerMs } from '../connection/timers.js';
import { PayloadStreamError, type Source, type SourceReader } from './source.js';

/**
 * The node was lost during the upload of a stream that cannot be read again. Pass a function that opens the stream to
 * allow retries.
 */
export class PayloadLostError extends GearmeshError {
  override name = 'PayloadLostError';

  constructor(cause: GearmeshError) {
    const message = `${cause.message}; the payload stream cannot be read again: pass a function that opens it to allow retries`;
    super('ABORTED', 'PAYLOAD_LOST', message, { cause, outcome: cause.outcome, metadata: cause.metadata });
  }
}

/** Limits that are exceeded only temporarily. */
const TRANSIENT_LIMITS = new Set(['blob-uploads-max']);

/** Returns true if a failed upload, or the call that used it, may succeed when both are repeated. */
export function isUploadRetryable(error: GearmeshError, source: Source): boolean {
  if (error instanceof PayloadStreamError || !source.repeatable) return false;
  const isTransient = error.reason === 'LIMIT_REACHED' && TRANSIENT_LIMITS.has(error.metadata.limit ?? '');
  return isTransient || isRetryable(error) || isUploadLost(error);
}

/** True if the node has lost the upload, e.g. because it restarted. With `field`, the job names a missing job or group instead. */
function isUploadLost({ reason, metadata }: GearmeshError): boolean {
  return reason === 'NOT_FOUND' && metadata.field === undefined;
}

/** Returns the error to report. It is a PayloadLostError if the error is temporary but the source cannot be read again. */
export function uploadError(error: GearmeshError, source: Source): GearmeshError {
  const lost = !source.repeatable && (isRetryable(error) || isUploadLost(error));
  return lost ? new PayloadLostError(error) : error;
}

/** Interval of empty messages while the source is silent, milliseconds. They prevent the node from aborting the upload. */
const KEEP_ALIVE_MS = 10_000;
const NO_BYTES = new Uint8Array(0);

const requestParts = (request: UploadPayloadRequest): Uint8Array[] =>
  dataParts(UploadPayloadRequest, 2, request);

/** UploadPayload with fewer copies. */
const UPLOAD: Method<UploadPayloadRequest, UploadPayloadResponse> = {
  ...PayloadServiceService.uploadPayload,
  requestParts,
  requestSerialize: (request) => Buffer.concat(requestParts(request)),
};

type Connection = Pick<Opened, 'link' | 'client'>;

/** A finished upload: its size in bytes, its duration, and the limit for messages in its answer. */
export interface Uploaded extends Pick<UploadPayloadResponse, 'payloadBytesMax'> {
  readonly size: number;
  readonly ms: number;
}

export interface UploadOptions {
  /** Longest time without progress, milliseconds. */
  readonly idleMs: number;
  /** True if time spent waiting for data from the source does not count towards `idleMs`. */
  readonly allowsSilentSource?: boolean;
  readonly signal?: AbortSignal;
  /** Interval of empty messages while the source is silent, milliseconds. Default 10,000. */
  readonly keepAliveMs?: number;
  /**
   * Called when data was read or sent. With `allowsSilentSource`, also called regularly while the upload waits for the source.
   */
  onProgress?(): void;
  onUploaded?(uploaded: Uploaded): void;
}

/**
 * Uploads a source to one node and closes its reader. Rejects with GearmeshError: TIMED_OUT if there is no progress for `idleMs`,
 * CONNECTION_LOST if the node has received other bytes, and PayloadStreamError if the source fails.
 */
export async function upload(to: Connection, source: Source, o: UploadOptions): Promise<Blob> {
  const reader = openReader(source);
  const startedAt = performance.now();
  const call = new UploadCall(to, source, o);
  try {
    // Not awaited: the node, the time limit or the signal may end the call while the source is silent.
    void call.send(reader);
    const { blob, payloadBytesMax } = (await call.answer) ?? {};
    if (blob === undefined)
      throw new GearmeshError('INTERNAL', 'INTERNAL', 'the answer to an upload has no blob');
    if (!call.hash.digest().equals(blob.sha256)) {
      const message = `${to.link.address} has received other bytes than were uploaded`;
      throw new GearmeshError('UNAVAILABLE', 'CONNECTION_LOST', message);
    }
    o.onUploaded?.({ size: blob.size, ms: performance.now() - startedAt, payloadBytesMax });
    return blob;
  } finally {
    call.close();
    reader.close();
  }
}

function openReader(source: Source): SourceReader {
  try {
    return source.open();
  } catch (error) {
    throw new PayloadStreamError(error);
  }
}

class UploadCall {
  readonly answer: Promise<UploadPayloadResponse | undefined>;
  /** Of the bytes that were sent. */
  readonly hash = createHash('sha256');
  readonly #stream: Transfer<UploadPayloadRequest>;
  readonly #signal: AbortSignal | undefined;
  readonly #timer: NodeJS.Timeout;
  readonly #keepAlive: NodeJS.Timeout;
  readonly #allowsSilentSource: boolean;
  readonly #progressed: () => void;
  /** Total size, sent with the first message. 0 afterwards. */
  #size: number;
  #fail!: (error: GearmeshError) => void;
  #isEnded = false;
  /** True while waiting for the source. */
  #isSourceSilent = false;
  /** Resumes `send` when the stream has room or the call has ended. */
  #wake: (() => void) | null = null;

  constructor({ link, client }: Connection, { size, repeatable }: Source, o: UploadOptions) {
    const { idleMs, allowsSilentSource = false, signal, keepAliveMs = KEEP_ALIVE_MS, onProgress } = o;
    this.#size = size;
    this.#allowsSilentSource = allowsSilentSource;
    let answered!: (answer: UploadPayloadResponse | undefined) => void;
    this.answer = new Promise((resolve, reject) => {
      answered = resolve;
      this.#fail = (error) => {
        this.#ended();
        reject(error);
      };
    });
    this.answer.catch(() => {}); // the caller of `upload` receives the rejection
    let answer: UploadPayloadResponse | undefined;
    this.#stream = link.transfer(client, UPLOAD, repeatable);
    if (repeatable) this.#stream.monitor.wake(Infinity);
    this.#stream.on('data', (message: UploadPayloadResponse) => {
      answer = message;
    });
    this.#stream.on('status', (ended: CallStatus) => {
      if (ended.code !== status.OK) return this.#fail(errorOfCall(ended));
      this.#ended();
      answered(answer);
    });
    this.#stream.on('drain', () => this.#wake?.());
    this.#stream.on('progress', () => this.#isSourceSilent || this.#isEnded || this.#progressed());
    this.#timer = setTimeout(() => this.#handleTimeout(), timerMs(idleMs));
    this.#keepAlive = setInterval(() => {
      if (this.#isSourceSilent && !this.#isEnded) this.#write(NO_BYTES);
    }, keepAliveMs);
    this.#progressed = () => {
      this.#timer.refresh();
      onProgress?.();
    };
    this.#signal = signal;
    if (signal?.aborted) this.#aborted();
    else whenAborted(signal, this.#aborted);
  }

  /** Sends the content. Never rejects: errors are reported by `answer`. */
  async send(reader: SourceReader): Promise<void> {
    try {
      for (;;) {
        this.#isSourceSilent = true;
        const data = await reader.next(this.#progressed);
        this.#isSourceSilent = false;
        if (this.#isEnded) return;
        this.#progressed();
        if (data === null) break;
        if (!this.#write(data)) await this.#untilRoom();
        if (this.#isEnded) return;
        this.#progressed();
      }
      this.#stream.end();
    } catch (error) {
      this.#abandon(new PayloadStreamError(error));
    }
  }

  close(): void {
    this.#isEnded = true;
    clearTimeout(this.#timer);
    clearInterval(this.#keepAlive);
    this.#signal?.removeEventListener('abort', this.#aborted);
  }

  #write(data: Uint8Array): boolean {
    const size = this.#size;
    this.#size = 0;
    this.hash.update(data);
    return this.#stream.write({ size, data });
  }

  #handleTimeout(): void {
    if (this.#allowsSilentSource && this.#isSourceSilent) this.#progressed();
    else this.#abandon(timedOut('the upload', 'NOT_APPLIED'));
  }

  #untilRoom(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = () => {
        this.#wake = null;
        resolve();
      };
    });
  }

  readonly #aborted = (): void => this.#abandon(new AbortedError(this.#signal!, 'NOT_APPLIED'));

  #abandon(error: GearmeshError): void {
    this.#fail(error);
    this.#ended();
    this.#stream.cancel();
  }

  #ended(): void {
    this.#isEnded = true;
    this.#wake?.();
  }
}
