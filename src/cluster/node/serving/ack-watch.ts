/** Speed of the slowest line for which a silent worker gets time to receive its jobs, bytes per millisecond. */
const LINE_BYTES_PER_MS = 16;
/** A worker acknowledges each frame, so at most this number of bytes lies between two acknowledgements. */
const FRAME_BYTES_MAX = 2 << 20;
/** Signs of life without an acknowledgement extend the timeout up to this factor. Such a worker may have stopped reading. */
const ALIVE_FACTOR = 60;

/**
 * Decides when a worker has failed to acknowledge its jobs. Time counts from the delivery, and in checks instead of by the clock, so
 * that no delay of the cluster or of this process counts against the worker.
 */
export class AckWatch {
  /** Lease tokens: the last one that was sent, and the highest that the worker has named. Jobs arrive in the order of their tokens. */
  #sent = 0;
  #named = 0;
  /** Payload bytes that were sent since the worker last had all its jobs. */
  #bytes = 0;
  /** Time since the last acknowledgement, and since the last sign of life. Null: no check has found an unacknowledged job. */
  #waited: { totalMs: number; silentMs: number; activity: number } | null = null;

  sent(token: number, bytes: number): void {
    this.#bytes = (this.#named < this.#sent ? this.#bytes : 0) + bytes;
    this.#sent = token;
  }

  named(token: number): void {
    if (token <= this.#named || token > this.#sent) return;
    this.#named = token;
    this.#waited = null;
  }

  /** Returns those of the held leases that are overdue, each only once. `activity`: see `SessionPort`. */
  check(passedMs: number, timeoutMs: number, activity: number, held: () => readonly number[]): number[] {
    if (this.#named === this.#sent) return [];
    const open = held().filter((token) => token > this.#named && token <= this.#sent);
    const before = this.#waited;
    const totalMs = before === null ? 0 : before.totalMs + passedMs;
    const silentMs = before?.activity === activity ? before.silentMs + passedMs : 0;
    this.#waited = { totalMs, silentMs, activity };
    const limitMs = timeoutMs + Math.min(this.#bytes, FRAME_BYTES_MAX) / LINE_BYTES_PER_MS;
    if (open.length > 0 && silentMs < limitMs && totalMs < limitMs * ALIVE_FACTOR) return [];
    this.named(this.#sent);
    return open;
  }
}
