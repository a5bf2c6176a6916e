import { bufferOf } from '../../shared/common/buffer-of.js';
import type { DiskFile } from './disk.js';

/** Minimum number of bytes that are read at once. */
const WINDOW_BYTES = 1024 * 1024;

/** Reads a file from front to back in large pieces and returns views of them. */
export class WindowReader {
  readonly #file: DiskFile;
  readonly size: number;
  #window: Buffer = Buffer.alloc(0);
  #at = 0;

  constructor(file: DiskFile, size: number) {
    this.#file = file;
    this.size = size;
  }

  /** Frees the data that was read ahead. */
  release(): void {
    this.#window = Buffer.alloc(0);
  }

  /** Returns a view of `length` bytes; fewer at the end of the file. */
  async view(position: number, length: number): Promise<Buffer> {
    const end = Math.min(position + length, this.size);
    if (end <= position) return Buffer.alloc(0);
    if (position < this.#at || end > this.#at + this.#window.length) {
      const size = Math.min(Math.max(WINDOW_BYTES, length), this.size - position);
      const bytes = await this.#file.read(position, size);
      this.#window = bufferOf(bytes);
      this.#at = position;
    }
    return this.#window.subarray(position - this.#at, Math.min(end - this.#at, this.#window.length));
  }
}
