import { format } from 'node:util';
import type { AppendLogRequest } from '../../../proto/gen/gearmesh/v1/worker.js';
import { characterStart } from '../../shared/common/cut-text.js';
import { describe } from './values.js';

/** Size of the text that the cluster keeps of an attempt, bytes. */
const KEPT_BYTES = 64 << 10;
/** Shortest time between two transmissions before the outcome, milliseconds. The nodes write each of them to disk. */
const INTERVAL_MS = 1_000;

/**
 * Log of one attempt. Nodes do not confirm logs, so the newest text is kept and sent again on each new stream. The cluster
 * recognises repeated and missing text by its offset.
 */
export class JobLog {
  readonly #token: number;
  readonly #enqueue: (log: JobLog) => void;
  /** Its first `#size` bytes are the end of the log. It grows to twice `KEPT_BYTES`. */
  #buffer = Buffer.alloc(0);
  #size = 0;
  /** Number of bytes that were logged. */
  #end = 0;
  /** Number of bytes that were logged before the latest transmission on the current stream. */
  #sent = 0;
  /** Runs while no text may be sent. */
  #pause: NodeJS.Timeout | null = null;
  #isClosed = false;

  /** `enqueue` asks for a call of `take`. */
  constructor(token: number, enqueue: (log: JobLog) => void) {
    this.#token = token;
    this.#enqueue = enqueue;
  }

  add(values: readonly unknown[]): void {
    const line = Buffer.from(lineOf(values));
    const added = line.subarray(-KEPT_BYTES);
    if (this.#size + added.length > this.#buffer.length || added.length < line.length) {
      const kept = this.#buffer.subarray(Math.max(0, this.#size + added.length - KEPT_BYTES), this.#size);
      this.#buffer = Buffer.allocUnsafe(2 * (kept.length + added.length));
      this.#size = kept.copy(this.#buffer);
    }
    this.#size += added.copy(this.#buffer, this.#size);
    this.#end += line.length;
    if (this.#pause === null) this.flush();
  }

  /** Sends the new text without waiting for the end of the interval. */
  flush(): void {
    if (this.#sent < this.#end) this.#enqueue(this);
  }

  /** Sends all kept text again. */
  resend(): void {
    this.#sent = 0;
    this.flush();
  }

  /** Returns the text that was not sent yet, and begins the interval. */
  take(): AppendLogRequest {
    const request = this.#newest(this.#end - this.#sent);
    this.#sent = this.#end;
    if (this.#isClosed) return request;
    clearTimeout(this.#pause ?? undefined);
    this.#pause = setTimeout(() => {
      this.#pause = null;
      this.flush();
    }, INTERVAL_MS);
    return request;
  }

  /** Returns all kept text. */
  all(): AppendLogRequest {
    return this.#newest(this.#end);
  }

  /** Stops the timer. `flush` and `resend` still work. */
  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#pause ?? undefined);
  }

  #newest(bytes: number): AppendLogRequest {
    const kept = this.#buffer.subarray(0, this.#size);
    const from = characterStart(kept, this.#size - Math.min(bytes, this.#size, KEPT_BYTES), 1);
    return {
      leaseToken: this.#token,
      text: kept.toString('utf8', from),
      offset: this.#end - this.#size + from,
    };
  }
}

export function lineOf(values: readonly unknown[]): string {
  try {
    return `${format(...values)}\n`;
  } catch {
    return `${values.map((value) => describe(value).slice(-KEPT_BYTES)).join(' ')}\n`;
  }
}
