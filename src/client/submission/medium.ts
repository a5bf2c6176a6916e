import type { Uploaded } from '../payloads/upload.js';
import type { PendingJob } from './pending-jobs.js';

/** Longest expected transfer time of the unanswered medium payloads, milliseconds. Smaller jobs wait behind them. */
const TRANSFER_MS_MAX = 2_500;
/** The same limit as a part of the time limit of the call. */
const TIMEOUT_SHARE = 1 / 4;
/** Largest total size of the unanswered medium payloads, bytes. A node reads no further in one stream. */
const BYTES_MAX = 8 << 20;

/**
 * Chooses the way of *medium* payloads: those above `INLINE_BYTES` that the cluster accepts in a message. A message costs the
 * cluster much less, but only an upload shows its progress. So they are uploaded until an upload has shown a fast line.
 */
export class MediumPayloads {
  /** Limit in the answer to the latest upload, bytes. */
  #limit = 0;
  /** Speed of the fastest upload since the last failure of a message. */
  #bytesPerMs = 0;
  #unansweredBytes = 0;

  readonly uploaded = ({ size, ms, payloadBytesMax = 0 }: Uploaded): void => {
    this.#limit = payloadBytesMax;
    this.#bytesPerMs = Math.max(this.#bytesPerMs, size / ms);
  };

  /** Lets the next payloads be uploaded. */
  failed(): void {
    this.#bytesPerMs = 0;
  }

  /** True if the job may be sent in a message now. */
  fits({ spec: { payload }, call }: PendingJob): boolean {
    const room = this.#bytesPerMs * Math.min(TRANSFER_MS_MAX, call.timeoutMs * TIMEOUT_SHARE);
    return payload.length <= Math.min(this.#limit, Math.min(room, BYTES_MAX) - this.#unansweredBytes);
  }

  /** Counts a job until it is settled. */
  add(job: PendingJob): void {
    const { length } = job.spec.payload;
    job.isMedium = true;
    this.#unansweredBytes += length;
    job.whenSettled((end) => {
      this.#unansweredBytes -= length;
      if (typeof end !== 'string' && end.outcome === 'UNKNOWN') this.failed();
    });
  }
}
