import { createHash } from 'node:crypto';
import type {
  BlobReadOptions,
  BlobWriter,
  CallOptions,
} from '../../../../../src/cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../../src/cluster/state/errors.js';
import type { BlobRef } from '../../../../../src/cluster/state/types.js';

const CHUNK_BYTES = 128 << 10;

/** Writer of a blob. The test controls when `write` and `finish` resolve. */
export class FakeWriter implements BlobWriter {
  readonly #blobs: FakeBlobs;
  readonly #parts: Buffer[] = [];
  /** Declared size, bytes; -1 if it is not known. */
  readonly size: number;
  readonly id: string;
  /** Number of writes that have not resolved yet. */
  writing = 0;
  writes = 0;
  /** Maximum number of concurrent writes. Above 1, the caller did not wait for the previous write. */
  writingMax = 0;
  bytes = 0;
  state: 'open' | 'finished' | 'aborted' = 'open';

  constructor(blobs: FakeBlobs, size: number) {
    this.#blobs = blobs;
    this.size = size;
    this.id = blobs.writers.length.toString(16).padStart(32, '0');
  }

  async write(bytes: Uint8Array): Promise<void> {
    this.writing++;
    this.writes++;
    this.writingMax = Math.max(this.writingMax, this.writing);
    this.bytes += bytes.length;
    this.#parts.push(Buffer.from(bytes));
    this.#blobs.note();
    await this.#blobs.writeAnswer(this);
    this.writing--;
  }

  async finish(): Promise<BlobRef> {
    await this.#blobs.finishAnswer(this);
    this.state = 'finished';
    return this.#blobs.put(Buffer.concat(this.#parts), this.id);
  }

  abort(): void {
    this.state = 'aborted';
    this.#blobs.stored.delete(this.id);
    this.#blobs.note();
  }
}

/** Blob store of a fake node, in memory. */
export class FakeBlobs {
  readonly stored = new Map<string, Buffer>();
  readonly writers: FakeWriter[] = [];
  /** Called after each change, so that `FakeNode.until` checks its condition again. */
  readonly note: () => void;
  createAnswer: (size: number, call: CallOptions) => Promise<void> = async () => {};
  writeAnswer: (writer: FakeWriter) => Promise<void> = async () => {};
  finishAnswer: (writer: FakeWriter) => Promise<void> = async () => {};
  /** Called before each chunk is read, with the offset of the chunk. */
  readAnswer: (at: number) => Promise<void> = async () => {};
  /** Number of unfinished readers. */
  reading = 0;

  constructor(note: () => void) {
    this.note = note;
  }

  put(bytes: Buffer, id = `f${this.stored.size}`.padStart(32, '0')): BlobRef {
    this.stored.set(id, bytes);
    this.note();
    return { id, size: bytes.length, digest: createHash('sha256').update(bytes).digest() };
  }

  async create(size: number, call: CallOptions): Promise<BlobWriter> {
    await this.createAnswer(size, call);
    const writer = new FakeWriter(this, size);
    this.writers.push(writer);
    this.note();
    return writer;
  }

  async *read(
    ref: BlobRef,
    offset: number,
    { signal, pieceBytes = CHUNK_BYTES }: BlobReadOptions,
  ): AsyncIterable<Uint8Array> {
    const bytes = this.stored.get(ref.id);
    if (bytes === undefined) throw new GearmeshError('NOT_FOUND', { message: 'no node has the blob' });
    this.reading++;
    try {
      for (let at = offset; at < bytes.length; at += pieceBytes) {
        await this.readAnswer(at);
        if (signal?.aborted) throw new GearmeshError('CANCELLED');
        yield Buffer.from(bytes.subarray(at, at + pieceBytes));
      }
    } finally {
      this.reading--;
      this.note();
    }
  }
}
