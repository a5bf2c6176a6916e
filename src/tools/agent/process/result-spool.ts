import { randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { PayloadStream } from '../../../sdk/worker/index.js';

const MEMORY_BYTES_MAX = 1 << 20;
const READ_BYTES = 128 << 10;

/**
 * Holds a result until the cluster has it: in memory, and beyond 1 MiB in a file without a name. If a node fails during the
 * upload, the result is sent again, and the command need not run again.
 */
export class ResultSpool {
  size = 0;
  #chunks: Buffer[] = [];
  #file: number | undefined;
  #isClosed = false;

  /** Throws if the file cannot be written. */
  write(chunk: Buffer): void {
    if (this.#isClosed) return;
    this.size += chunk.length;
    this.#chunks.push(chunk);
    if (this.size <= MEMORY_BYTES_MAX) return;
    if (this.#file === undefined) {
      // On many systems, /tmp is in memory.
      const path = join(process.env.TMPDIR || '/var/tmp', `gearmesh-result-${randomUUID()}`);
      this.#file = openSync(path, 'wx+', 0o600);
      unlinkSync(path);
    }
    for (const part of this.#chunks.splice(0)) writeFileSync(this.#file, part);
  }

  content(): Uint8Array | PayloadStream {
    return this.#file === undefined ? Buffer.concat(this.#chunks) : () => this.#read();
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
    this.#chunks = [];
    this.#isClosed = true;
  }

  async *#read(): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < this.size; ) {
      const buffer = Buffer.allocUnsafe(READ_BYTES);
      const length = this.#file === undefined ? 0 : readSync(this.#file, buffer, 0, READ_BYTES, at);
      if (length === 0) throw new Error('the result was discarded');
      at += length;
      yield buffer.subarray(0, length);
    }
  }
}
