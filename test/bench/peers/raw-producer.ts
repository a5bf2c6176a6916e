import type { Socket } from 'node:net';
import { PAYLOAD_BYTES, type Producer } from './driver.js';

/** Largest number of commands in one write. */
const COMMANDS_PER_WRITE = 128;

/**
 * Submits jobs over a protocol whose replies arrive in the order of the commands. To need little CPU time, it encodes a
 * small payload once, and sends all its jobs of one turn of the event loop together.
 */
export class RawProducer implements Producer {
  readonly #socket: Socket;
  readonly #encode: (payload: Buffer) => Buffer;
  /** For each payload: `COMMANDS_PER_WRITE` copies of its command, and the size of one copy. */
  readonly #encoded = new Map<Buffer, { readonly many: Buffer; readonly bytes: number }>();
  /** Callbacks of the submissions, the oldest first. The first `#answered` were already called; the rest wait for a reply. */
  #waiting: (() => void)[] = [];
  #answered = 0;
  /** Payload and number of the jobs that are sent at the end of this turn. */
  #payload: Buffer | null = null;
  #count = 0;
  /** True if a write is scheduled for the end of this turn. */
  #due = false;

  constructor(socket: Socket, encode: (payload: Buffer) => Buffer) {
    this.#socket = socket;
    this.#encode = encode;
  }

  submit(payload: Buffer, accepted: () => void): void {
    if (payload.length > PAYLOAD_BYTES) this.#socket.write(this.#encode(payload));
    else this.#put(payload);
    this.#waiting.push(accepted);
  }

  submitMany(payload: Buffer, count: number, accepted: () => void): void {
    for (let i = 1; i < count; i++) this.submit(payload, nothing);
    this.submit(payload, accepted);
  }

  /** Call this for each reply that accepts a job. The reply belongs to the oldest pending submission. */
  answered(): void {
    const accepted = this.#waiting[this.#answered++];
    if (accepted === undefined) throw new Error('the server sent a reply without a submission');
    if (this.#answered === this.#waiting.length || this.#answered > 4_096) {
      this.#waiting = this.#waiting.slice(this.#answered);
      this.#answered = 0;
    }
    accepted();
  }

  async close(): Promise<void> {
    this.#socket.destroy();
  }

  #put(payload: Buffer): void {
    if (this.#payload !== payload) this.#flush();
    this.#payload = payload;
    this.#count++;
    if (this.#due) return;
    this.#due = true;
    process.nextTick(() => {
      this.#due = false;
      this.#flush();
    });
  }

  #flush(): void {
    if (this.#payload === null || this.#count === 0) return;
    let encoded = this.#encoded.get(this.#payload);
    if (encoded === undefined) {
      const one = this.#encode(this.#payload);
      encoded = {
        many: Buffer.concat(Array.from({ length: COMMANDS_PER_WRITE }, () => one)),
        bytes: one.length,
      };
      this.#encoded.set(this.#payload, encoded);
    }
    for (; this.#count > 0; this.#count -= Math.min(this.#count, COMMANDS_PER_WRITE)) {
      this.#socket.write(encoded.many.subarray(0, Math.min(this.#count, COMMANDS_PER_WRITE) * encoded.bytes));
    }
  }
}

function nothing(): void {}
