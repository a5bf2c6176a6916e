import type { Blob } from '../../../../proto/gen/gearmesh/v1/common.js';
import {
  JobServiceService,
  type JobSpec,
  type SubmitResult as WireResult,
} from '../../../../proto/gen/gearmesh/v1/job.js';
import { GearmeshError } from '../../../shared/model/errors.js';
import { fromSubmitResult, timestampMs } from '../../../shared/model/jobs/convert.js';
import type { SubmitResult } from '../../../shared/model/types.js';
import { callOnce } from '../connection/calls.js';
import type { Delivery } from '../connection/delivery.js';
import type { Cursor, Opened } from '../connection/endpoints.js';
import { FullDisks } from '../connection/full-disks.js';
import { Renewal } from '../connection/renewal.js';
import { errorOfStatus, isRetryable } from '../connection/status.js';
import { collect, type DownloadTarget, download } from '../payloads/download.js';
import type { Source } from '../payloads/source.js';
import { isUploadRetryable, type UploadOptions, upload, uploadError } from '../payloads/upload.js';
import { MediumPayloads } from './medium.js';
import type { Ticket } from './order.js';
import type { PendingJob } from './pending-jobs.js';
import type { JobIdGenerator } from './ulid.js';

/** Default size limit for payloads and results in memory, bytes. */
export const PAYLOAD_BYTES_MAX = 64 << 20;
/** Size up to which a payload is sent in a message on any line, unless the cluster has a lower limit, bytes. */
export const INLINE_BYTES = 256 << 10;
/** Size of a payload that any practical limit permits in a message, bytes. */
const SAFE_BYTES = 1 << 10;
/** Name of the limit in errors about payloads that must be uploaded instead. */
export const INLINE_LIMIT = 'limits.payload-bytes-max';
/** Number of retries after which an upload fails, even if each attempt makes progress. */
const TRIES_MAX = 10;
const NO_BYTES = new Uint8Array(0);

export interface TransferOptions extends Pick<UploadOptions, 'onUploaded'> {
  /** Longest time without progress, milliseconds. */
  readonly timeoutMs: number;
  /** True if time spent waiting for data from the source does not count towards `timeoutMs`. */
  readonly allowsSilentSource?: boolean;
  /** True if any number of tries may fail because the cluster is stalled or busy. */
  readonly outlastsDelays?: boolean;
  readonly signal?: AbortSignal;
  /** After the upload, the call waits until this ticket is due. */
  readonly ticket?: Ticket | null;
}

/**
 * Sends the call that uses an uploaded blob. The call goes to the node that received the upload. Another node would first have to
 * check that a majority stores the blob. Rejects with GearmeshError.
 */
export type UseBlob<R> = (opened: Opened, blob: Blob, until: number) => Promise<R>;

/**
 * Uploads a source and sends the call that uses the upload, both to the same node. After a temporary error, repeats both at
 * another node if the source can be read again.
 *
 * Rejects with GearmeshError, whose `outcome` refers to the call, not to the upload. `use` reports its
 * transmissions to `delivery`.
 */
export async function uploadAndUse<R>(
  cursor: Cursor,
  source: Source,
  transfer: TransferOptions,
  delivery: Delivery,
  use: UseBlob<R>,
): Promise<R> {
  try {
    return await tryNodes(cursor, source, transfer, delivery, use);
  } catch (error) {
    throw delivery.withOutcome(error);
  } finally {
    source.close();
  }
}

const DELAYS = new Set(['NO_LEADER', 'LIMIT_REACHED']);

async function tryNodes<R>(
  cursor: Cursor,
  source: Source,
  { timeoutMs, allowsSilentSource, outlastsDelays, signal, ticket, onUploaded }: TransferOptions,
  delivery: Delivery,
  use: UseBlob<R>,
): Promise<R> {
  const full = new FullDisks(cursor.endpoints);
  const renewal = new Renewal(cursor);
  if (!source.repeatable) await cursor.pool.updateCredentials();
  let until = performance.now() + timeoutMs;
  const onProgress = (): void => {
    until = performance.now() + timeoutMs;
    ticket?.order.progressed();
  };
  for (let tries = 0; ; tries++) {
    const opened = await renewal.open(until, tries, signal);
    try {
      const blob = await upload(opened, source, {
        idleMs: timeoutMs,
        allowsSilentSource,
        signal,
        onProgress,
        onUploaded,
      });
      await ticket?.untilClear({ timeoutMs, signal });
      until = performance.now() + timeoutMs;
      const answer = await use(opened, blob, until);
      cursor.succeeded(opened.endpoint);
      return answer;
    } catch (thrown) {
      const error = thrown as GearmeshError;
      delivery.ended(error.outcome);
      if (source.repeatable && renewal.shouldRepeat(error)) continue;
      const canRetry =
        (isUploadRetryable(error, source) ||
          (source.repeatable && full.mayFitElsewhere(error, opened.endpoint))) &&
        (tries < TRIES_MAX || (outlastsDelays && DELAYS.has(error.reason))) &&
        performance.now() < until &&
        !signal?.aborted;
      if (canRetry || isRetryable(error)) cursor.failed(opened.endpoint);
      if (!canRetry) throw uploadError(error, source);
    }
  }
}

/** Transfers payloads and results that are too large for messages. */
export class LargePayloads {
  readonly #cursor: Cursor;
  readonly #ids: JobIdGenerator;
  readonly #namespace: string;
  readonly #timeoutMs: number;
  readonly #bytesMax: number;
  readonly medium = new MediumPayloads();
  /** Largest payload that is always sent in a message, bytes. Adjusted when a server reports another limit. */
  inlineBytesMax = INLINE_BYTES;
  /** Largest payload that the cluster is expected to accept in a message, bytes. Lower until a node has answered. */
  safeBytesMax = SAFE_BYTES;

  constructor(cursor: Cursor, ids: JobIdGenerator, namespace: string, timeoutMs: number, bytesMax: number) {
    this.#cursor = cursor;
    this.#ids = ids;
    this.#namespace = namespace;
    this.#timeoutMs = timeoutMs;
    this.#bytesMax = bytesMax;
  }

  /** Returns true if a payload was rejected because it must be uploaded. Adopts the limit that the error names. */
  learnInlineLimit(error: unknown): boolean {
    if (!(error instanceof GearmeshError) || error.metadata.limit !== INLINE_LIMIT) return false;
    const limit = Number(error.metadata.value);
    if (!(limit > 0)) return false;
    this.confirmInlineLimit(limit);
    this.medium.failed();
    return true;
  }

  /** Adopts the limit in the result of a frame. */
  confirmInlineLimit(limit: number): void {
    this.inlineBytesMax = this.safeBytesMax = Math.min(limit, INLINE_BYTES);
  }

  /** Uploads a payload and submits its job. An id of the SDK is renewed after the upload, during which it could expire. */
  submit(job: PendingJob, source: Source): Promise<SubmitResult> {
    const { call, ticket } = job;
    const transfer = { ...call, ticket, onUploaded: this.medium.uploaded };
    return uploadAndUse(this.#cursor, source, transfer, job, async (opened, payloadBlob, until) => {
      job.renewId(this.#ids);
      for (;;) {
        job.sent();
        const result = await this.submitOnce(
          opened,
          { ...job.spec, payload: NO_BYTES, payloadBlob },
          until,
          call.signal,
          source.repeatable,
        );
        if (result.error === undefined) return fromSubmitResult(result);
        const error = errorOfStatus(result.error);
        if (!job.needsNewId(error)) throw error;
        // The upload can be used again, because a rejected submission does not consume it.
        job.spec = { ...job.spec, id: this.#ids.next() };
      }
    });
  }

  /** Sends a job with SubmitJobs. The time for new ids follows that of the answer, even if the job is rejected. */
  async submitOnce(
    { client }: Opened,
    job: JobSpec,
    until: number,
    signal?: AbortSignal,
    canMove = false,
  ): Promise<WireResult> {
    const { submitJobs } = JobServiceService;
    const bytes = submitJobs.requestSerialize({
      namespace: this.#namespace,
      jobs: [job],
      allOrNothing: false,
    });
    const { serverTime, results } = await callOnce(client, submitJobs, bytes, until, signal, canMove);
    if (serverTime !== undefined) this.#ids.observe(timestampMs(serverTime));
    return results[0]!;
  }

  /** Uploads the payload of a followed job to the given node. */
  upload(opened: Opened, source: Source, transfer: TransferOptions, onProgress: () => void): Promise<Blob> {
    return upload(opened, source, {
      idleMs: transfer.timeoutMs,
      signal: transfer.signal,
      onProgress,
      onUploaded: this.medium.uploaded,
    });
  }

  /** Streams the payload or result of a job. */
  stream(
    jobId: string,
    part: DownloadTarget['part'],
    { timeoutMs = this.#timeoutMs, signal }: Partial<TransferOptions> = {},
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const target = { namespace: this.#namespace, jobId, part, leaseToken: 0 };
    return download(target, { cursor: this.#cursor, idleMs: timeoutMs, signal });
  }

  /** Returns the payload or result of a job. Rejects with PAYLOAD_TOO_LARGE if it exceeds the client's limit for memory. */
  async fetch(jobId: string, part: DownloadTarget['part'], size: number): Promise<Uint8Array> {
    if (size > this.#bytesMax) throw tooLargeForMemory(part, size, this.#bytesMax);
    return collect(this.stream(jobId, part), size);
  }
}

export function tooLargeForMemory(part: string, size: number, bytesMax: number): GearmeshError {
  const message = `the ${part} has ${size} bytes, more than payloadBytesMax (${bytesMax}): read it with stream()`;
  const metadata = { limit: 'payloadBytesMax', value: String(bytesMax) };
  return new GearmeshError('RESOURCE_EXHAUSTED', 'PAYLOAD_TOO_LARGE', message, { metadata });
}
