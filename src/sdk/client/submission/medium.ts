import { settledWithin } from '../connection/backoff.js';
import type { Uploaded } from '../payloads/upload.js';
import type { PendingJob } from './pending-jobs.js';

/** Longest expected transfer time of the unanswered medium payloads, milliseconds. Smaller jobs wait behind them. */
const TRANSFER_MS_MAX = 2_500;
/** The same limit as a part of the time limit of the call. */
const TIMEOUT_SHARE = 1 / 4;
/** Largest total size of the unanswered medium payloads, bytes. A node reads no further in one stream. */
const BYTES_MAX = 8 << 20;
/** Highest limit for messages that a cluster can have, bytes. */
const LIMIT_MAX = 512 << 10;

const transferMs = ({ call }: PendingJob): number =>
  Math.min(TRANSFER_MS_MAX, call.timeoutMs * TIMEOUT_SHARE);

/**
 * A *medium* payload is above `INLINE_BYTES`, but the cluster still accepts it in a message. A message costs the cluster much less
 * than an upload. But it shows no progress, so on a slow connection it could time out where an upload succeeds. Medium payloads are
 * therefore uploaded until an upload has shown that the connection is fast.
 */
export class MediumPayloads {
  /** Limit in the answer to the latest upload, bytes. Null before the first answer. */
  #limit: number | null = null;
  /** Resolves when the first job is settled. */
  #first: Promise<unknown> | null = null;
  /** Speed of the fastest transfer since the last failure of a message. */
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

  /** Calls `action`, unless the job is settled before. A burst of a new client first waits briefly for the end of one upload. */
  whenMeasured(job: PendingJob, action: () => void): void {
    if (this.#limit !== null || job.spec.payload.length > LIMIT_MAX) action();
    else if (this.#first === null) {
      this.#first = new Promise((resolve) => job.whenSettled(resolve));
      action();
    } else void settledWithin(this.#first, transferMs(job)).then(() => job.settled || action());
  }

  /** True if the job may be sent in a message now. */
  fits(job: PendingJob): boolean {
    return this.fitsAlone(job) && job.spec.payload.length + this.#unansweredBytes <= this.#room(job);
  }

  /** True if the job may be sent in a message once the others are answered. */
  fitsAlone(job: PendingJob): boolean {
    return job.spec.payload.length <= Math.min(this.#limit ?? 0, this.#room(job));
  }

  #room(job: PendingJob): number {
    return Math.min(BYTES_MAX, this.#bytesPerMs * transferMs(job));
  }

  /** Counts a job until it is settled. */
  add(job: PendingJob): void {
    const { length } = job.spec.payload;
    job.isMedium = true;
    this.#unansweredBytes += length;
    const sentAt = performance.now();
    job.whenSettled((end) => {
      this.#unansweredBytes -= length;
      if (typeof end !== 'string') {
        if (end.outcome === 'UNKNOWN') this.failed();
      } else if (!job.isApart)
        this.#bytesPerMs = Math.max(this.#bytesPerMs, length / (performance.now() - sentAt));
    });
  }
}
