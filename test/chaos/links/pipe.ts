import type { Socket } from 'node:net';
import type { Condition } from './conditions.js';

/** Limit of the data that waits in one direction. Above it, the proxy stops reading, as a slow link blocks its sender. */
const WAITING_BYTES_MAX = 4 * 2 ** 20;
/**
 * Loss is simulated for each packet of 1,448 bytes. TCP resends a lost packet after at least 200 ms, and doubles that time with
 * each further loss.
 */
const SEGMENT_BYTES = 1_448;
const RESEND_MS = 200;
const RESENDS_MAX = 4;

export interface PipeHost {
  condition(): Condition;
  /** Returns a random number from 0 to 999. */
  draw(): number;
  /** True if the proxy simulates packet loss; false if a packet filter drops real packets. */
  readonly losesByItself: boolean;
  readonly counts: { held: number; delayed: number };
}

/**
 * One direction of a connection through a proxy. Data is forwarded in order, after a delay. A lost packet is simulated by the
 * delay until TCP would send it again. All later data waits for that packet. While the direction is cut, nothing is forwarded,
 * not even the end of the connection.
 */
export class Pipe {
  readonly #source: Socket;
  readonly #sink: Socket;
  readonly #host: PipeHost;
  /** Chunks that wait, each with the time at which it is due. `bytes` is null for the end of the connection. */
  #queue: { readonly bytes: Buffer | null; readonly at: number }[] = [];
  #waitingBytes = 0;
  #lastDueMs = 0;
  #timer: NodeJS.Timeout | null = null;

  constructor(source: Socket, sink: Socket, host: PipeHost) {
    this.#source = source;
    this.#sink = sink;
    this.#host = host;
    source.on('data', (bytes: Buffer) => this.#receive(bytes));
    source.on('close', () => this.#receive(null));
    sink.on('drain', () => this.flush());
  }

  #receive(bytes: Buffer | null): void {
    const { delayMs, cut, lossPermille } = this.#host.condition();
    const { counts } = this.#host;
    let totalDelayMs = delayMs;
    if (cut) counts.held++;
    if (delayMs > 0) counts.delayed++;
    if (lossPermille > 0 && this.#host.losesByItself) {
      const lost = this.#resendDelay(bytes?.length ?? 1, lossPermille);
      if (lost > 0) counts.held++;
      totalDelayMs += lost;
    }
    this.#lastDueMs = Math.max(this.#lastDueMs, performance.now() + totalDelayMs);
    this.#queue.push({ bytes, at: this.#lastDueMs });
    this.#waitingBytes += bytes?.length ?? 0;
    if (this.#waitingBytes > WAITING_BYTES_MAX) this.#source.pause();
    this.flush();
  }

  #resendDelay(length: number, lossPermille: number): number {
    let delay = 0;
    for (let sent = 0; sent < length; sent += SEGMENT_BYTES) {
      let resends = 0;
      while (resends < RESENDS_MAX && this.#host.draw() < lossPermille) resends++;
      delay = Math.max(delay, resends === 0 ? 0 : RESEND_MS * (2 ** resends - 1));
    }
    return delay;
  }

  /** Forwards the data that is due. Call it again when the conditions have changed. */
  flush(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    if (this.#host.condition().cut) return;
    while (this.#queue.length > 0 && !this.#sink.writableNeedDrain) {
      const { bytes, at } = this.#queue[0]!;
      const early = at - performance.now();
      if (early > 0.5) {
        this.#timer = setTimeout(() => this.flush(), early);
        return;
      }
      this.#queue.shift();
      if (bytes === null) {
        this.#sink.destroySoon();
        continue;
      }
      this.#waitingBytes -= bytes.length;
      if (this.#sink.writable) this.#sink.write(bytes);
    }
    if (this.#waitingBytes <= WAITING_BYTES_MAX / 2) this.#source.resume();
  }

  close(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#queue = [];
    this.#source.destroy();
    this.#sink.destroy();
  }
}
