import {
  CompleteJobRequest,
  type JobOutcome,
  WorkerServiceService,
} from '../../../proto/gen/gearmesh/v1/worker.js';
import type { GearmeshError } from '../../shared/model/errors.js';
import { callOnce } from '../client/connection/calls.js';
import { Delivery } from '../client/connection/delivery.js';
import type { Cursor } from '../client/connection/endpoints.js';
import { download } from '../client/payloads/download.js';
import { bytesSource, type Source } from '../client/payloads/source.js';
import { uploadAndUse } from '../client/submission/large.js';
import type { JobLog } from './job-log.js';
import { STALL_MS } from './lease-call.js';

/** A result that is too large for a frame. */
export interface LargeResult {
  readonly source: Source;
  readonly contentType: string;
}

export interface Leased {
  readonly jobId: string;
  readonly leaseToken: number;
}

/** Transfers payloads and results that are too large for frames. Uses its own connection, so that it does not delay frames. */
export class LargeTransfers {
  readonly #cursor: Cursor;
  readonly #namespace: string;

  constructor(cursor: Cursor, namespace: string) {
    this.#cursor = cursor;
    this.#namespace = namespace;
  }

  /** Streams the payload of a leased job, or the result of one of its inputs. */
  download(
    { jobId, leaseToken }: Leased,
    part: 'payload' | 'input',
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const target = { namespace: this.#namespace, jobId, leaseToken, part };
    return download(target, { cursor: this.#cursor, idleMs: STALL_MS, signal });
  }

  /**
   * Returns the present size limit of results. A worker may not read the settings, so this announces an upload that no cluster
   * accepts, and takes the limit from the error. Rejects with GearmeshError.
   */
  resultLimit(signal: AbortSignal): Promise<number> {
    const source = { ...bytesSource(new Uint8Array(1)), size: Number.MAX_SAFE_INTEGER };
    return uploadAndUse(
      this.#cursor,
      source,
      { timeoutMs: STALL_MS, signal },
      new Delivery(),
      async () => Infinity,
    ).catch((error: GearmeshError) => {
      if (error.metadata.limit !== 'limits.blob-bytes-max') throw error;
      return Number(error.metadata.value);
    });
  }

  /**
   * Uploads a result and completes its job, both at the same node. After a temporary error, both steps are repeated at another
   * node if the result can be read again. Waiting for data from the handler's stream has no time limit, but ends with the lease.
   * `outcome` and `log` are called after the upload. Rejects with GearmeshError.
   */
  complete(
    outcome: () => JobOutcome,
    { source, contentType }: LargeResult,
    log: () => JobLog | null,
    signal: AbortSignal,
  ): Promise<void> {
    const { appendLog, completeJob } = WorkerServiceService;
    const delivery = new Delivery();
    return uploadAndUse(
      this.#cursor,
      source,
      { timeoutMs: STALL_MS, allowsSilentSource: true, outlastsDelays: true, signal },
      delivery,
      async ({ client }, resultBlob, until) => {
        // The completion could overtake the last lines on the stream. A rejected log must not prevent it.
        const lines = log()?.all();
        if (lines !== undefined)
          await callOnce(
            client,
            appendLog,
            appendLog.requestSerialize(lines),
            until,
            signal,
            source.repeatable,
          ).catch(() => {});
        const request = CompleteJobRequest.create({
          ...outcome(),
          namespace: this.#namespace,
          resultBlob,
          resultContentType: contentType,
        });
        delivery.sent();
        await callOnce(
          client,
          completeJob,
          completeJob.requestSerialize(request),
          until,
          signal,
          source.repeatable,
        );
      },
    );
  }
}
