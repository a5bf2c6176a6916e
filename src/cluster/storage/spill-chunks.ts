import type { SpillFile } from './spill-file.js';

/** Maximum number of write buffers that are kept for reuse. */
const SPARE_MAX = 4;

/** Bytes that are not written to their file yet. Reads of this range are served from here. */
export interface Chunk {
  readonly to: SpillFile;
  readonly offset: number;
  readonly bytes: Buffer;
  used: number;
}

/** The unwritten bytes of all spill files. The chunks of a file follow each other without gaps. */
export class SpillChunks {
  readonly #chunkBytes: number;
  /** Oldest first. */
  readonly #chunks: Chunk[] = [];
  /** Buffers for reuse. */
  readonly #spare: Buffer[] = [];

  constructor(chunkBytes: number) {
    this.#chunkBytes = chunkBytes;
  }

  /** Begins a chunk of at least `need` bytes at the end of the file. */
  add(file: SpillFile, need: number): Chunk {
    const bytes =
      need > this.#chunkBytes
        ? Buffer.allocUnsafeSlow(need)
        : (this.#spare.pop() ?? Buffer.allocUnsafeSlow(this.#chunkBytes));
    const chunk = { to: file, offset: file.length, bytes, used: 0 };
    this.#chunks.push(chunk);
    return chunk;
  }

  remove(chunk: Chunk): void {
    this.#chunks.splice(this.#chunks.indexOf(chunk), 1);
    if (chunk.bytes.length === this.#chunkBytes && this.#spare.length < SPARE_MAX)
      this.#spare.push(chunk.bytes);
  }

  lastOf(file: SpillFile): Chunk | undefined {
    const chunks = this.#chunks;
    let at = chunks.length - 1;
    while (at >= 0 && chunks[at]!.to !== file) at--;
    return at < 0 ? undefined : chunks[at];
  }

  /** Returns the requested bytes if they are not written yet, otherwise null. */
  read(file: SpillFile, offset: number, need: number): Buffer | null {
    for (const chunk of this.#chunks) {
      const at = offset - chunk.offset;
      if (chunk.to === file && at >= 0 && at < chunk.used) return chunk.bytes.subarray(at, at + need);
    }
    return null;
  }

  /**
   * Returns the chunks for the next write: the oldest one that cannot grow, and all further such chunks of its file. A write takes at
   * least one turn of the event loop, in which a busy node fills many chunks. `current` has the files that are being filled.
   */
  next(current: ReadonlyMap<SpillFile['kind'], SpillFile>): Chunk[] {
    const canGrow = (chunk: Chunk): boolean =>
      chunk.to === current.get(chunk.to.kind) &&
      chunk === this.lastOf(chunk.to) &&
      chunk.used < chunk.bytes.length;
    const ready = this.#chunks.filter((chunk) => !canGrow(chunk));
    return ready.filter(({ to }) => to === ready[0]!.to);
  }
}
