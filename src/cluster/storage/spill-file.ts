import type { SpillKind } from '../state/stores.js';
import type { DiskFile } from './disk.js';
import { diskError, StorageError } from './errors.js';
import type { SharedFile } from './types.js';

/** A handle is file number · 2^32 + offset. */
export const FILE_FACTOR = 2 ** 32;
/** Maximum size of a read that uses the shared buffer, in bytes. */
const READ_MAX = 1024 * 1024;
/** A read that starts at most `GAP_MAX` bytes after the previous one is part of a series, and fetches `READ_AHEAD` bytes. */
const GAP_MAX = 4 * 1024;
const READ_AHEAD = 64 * 1024;

export interface SpillFile extends SharedFile {
  readonly number: number;
  readonly path: string;
  readonly kind: SpillKind;
  /** Path of the pack from which the file was linked; empty if the store wrote it. */
  source: string;
  /** Null until the first write. */
  file: DiskFile | null;
  /** Bytes allocated in the file, and how many of them are still in use. */
  length: number;
  live: number;
  /** Bytes whose write has ended. */
  written: number;
  /** Checksums of pages by their offsets, as signed numbers, which need no object. Other records begin with their checksum. */
  readonly crcs: Map<number, number>;
  /** Number of snapshots that are about to use the file. */
  holds: number;
  /** After a failed write or sync, no later sync proves that the file is durable. */
  failure: Error | null;
}

/** Reads written records synchronously. */
export class SpillReader {
  #buffer = Buffer.alloc(0);
  /** Handles of the first byte in `#buffer`, and of the byte after its content. */
  #from = 0;
  #to = 0;

  /** Returns a view that is valid until the next call. */
  read(file: SpillFile, handle: number, need: number): Buffer {
    const offset = handle % FILE_FACTOR;
    if (need > READ_MAX) return fill(Buffer.allocUnsafeSlow(need), file, offset);
    if (handle < this.#from || handle + need > this.#to) {
      const isSeries = handle > this.#from && handle <= this.#to + GAP_MAX && need < READ_AHEAD / 8;
      const length = isSeries ? Math.min(READ_AHEAD, file.written - offset) : need;
      if (this.#buffer.length < length) this.#buffer = Buffer.allocUnsafeSlow(length);
      // A failed read leaves no valid content.
      this.#to = 0;
      fill(this.#buffer.subarray(0, length), file, offset);
      this.#from = handle;
      this.#to = handle + length;
    }
    return this.#buffer.subarray(handle - this.#from, handle - this.#from + need);
  }
}

function fill(target: Buffer, { file, path }: SpillFile, offset: number): Buffer {
  let got: number;
  try {
    got = file?.readSync(offset, target) ?? 0;
  } catch (error) {
    throw diskError(`reading ${path}`, error);
  }
  if (got < target.length)
    throw new StorageError('FAILED', `${path} is shorter than expected: check the disk and its controller`);
  return target;
}
