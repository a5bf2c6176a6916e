import { GearmeshError } from '../../state/errors.js';
import type { BlobRef } from '../../state/types.js';
import { BLOB_CHUNK_BYTES, type BlobStore, chunkCount, type StoredBlob } from '../../storage/index.js';
import type { BlobReadOptions } from '../contract/call-options.js';
import { isDamaged, isMismatch, mismatch, NOT_HERE } from './errors.js';
import { Notifier } from './parts.js';
import type { BlobEnd, BlobSink, BlobTransfers } from './transfers.js';

export interface ReadingParts {
  readonly store: Pick<BlobStore, 'open'>;
  readonly transfers: Pick<BlobTransfers, 'get'>;
  /** Names of the connected peers. */
  readonly peers: () => readonly string[];
  /** The copy on this disk is damaged. */
  readonly damaged: (reason: string) => void;
  /** Returns the error for a blob that neither this node nor the peers in `lacking` have. */
  readonly absent: (lacking: ReadonlySet<string>) => GearmeshError;
}

/** Receives a stream from another node chunk by chunk. The sender is at most `WINDOW_CHUNKS` chunks ahead of the reader. */
class IncomingChunks implements BlobSink {
  readonly #notifier = new Notifier();
  readonly #signal: AbortSignal | undefined;
  #piece: { readonly bytes: Uint8Array; readonly taken: () => void } | null = null;
  #isEnded = false;
  /** Reason why the stream was stopped early; null if it was not. */
  reason: string | null = null;

  constructor(signal: AbortSignal | undefined) {
    this.#signal = signal;
    signal?.addEventListener('abort', this.#notify, { once: true });
  }

  readonly #notify = (): void => this.#notifier.notify();

  piece(bytes: Uint8Array): Promise<void> {
    return new Promise((taken) => {
      this.#piece = { bytes, taken };
      this.#notifier.notify();
    });
  }

  async end(_end: BlobEnd): Promise<void> {
    this.#finish();
  }

  stopped(reason: string): void {
    this.reason = reason;
    this.#finish();
  }

  #finish(): void {
    this.#isEnded = true;
    this.#notifier.notify();
  }

  /** Returns the next chunk. Null if the stream has ended or the signal was aborted. */
  async next(): Promise<Uint8Array | null> {
    while (this.#piece === null) {
      if (this.#isEnded || this.#signal?.aborted) return null;
      await this.#notifier.wait();
    }
    const { bytes, taken } = this.#piece;
    this.#piece = null;
    taken();
    return bytes;
  }

  /** Ends the reading and discards the pending chunk. */
  close(): void {
    this.#signal?.removeEventListener('abort', this.#notify);
    this.#piece?.taken();
    this.#piece = null;
  }
}

/**
 * Reads a blob from byte `offset` on: from this disk as far as its copy is intact, then from the connected peers one
 * after the other.
 */
export async function* readBlob(
  parts: ReadingParts,
  ref: BlobRef,
  offset: number,
  { signal, pieceBytes = BLOB_CHUNK_BYTES }: BlobReadOptions,
): AsyncGenerator<Uint8Array, void, void> {
  let at = Math.max(0, offset);
  if (at >= ref.size) return;
  const chunks = chunkCount(ref.size);
  /** Returns the chunk without the bytes before `at`, a position in the blob. Then moves `at` to the end of the chunk. */
  const remainder = (number: number, bytes: Uint8Array): Uint8Array => {
    const piece = bytes.subarray(at - number * BLOB_CHUNK_BYTES);
    at += piece.length;
    return piece;
  };
  const opened = await openLocal(parts, ref);
  if (opened !== null) {
    try {
      while (at < ref.size) {
        throwIfAborted(signal);
        const number = Math.floor(at / BLOB_CHUNK_BYTES);
        const bytes = await readLocal(parts, opened, number, chunkCount(pieceBytes));
        if (bytes === null) break;
        yield remainder(number, bytes);
      }
    } finally {
      await opened.close();
    }
    if (at >= ref.size) return;
  }
  const lacking = new Set<string>();
  for (const peer of parts.peers()) {
    // Ask the same peer again as long as it delivers data: a peer ends the stream if the reader takes no chunk for 10 s.
    for (let before = -1; before < at; ) {
      before = at;
      const incoming = new IncomingChunks(signal);
      let number = Math.floor(at / BLOB_CHUNK_BYTES);
      const stop = parts.transfers.get(peer, ref, number, incoming);
      if (stop === null) {
        // The request could not be sent, so waiting for the stream would never end.
        incoming.close();
        break;
      }
      try {
        for (let bytes = await incoming.next(); bytes !== null; bytes = await incoming.next()) {
          throwIfAborted(signal);
          if (number >= chunks || bytes.length === 0) break;
          yield remainder(number, bytes);
          number += 1;
        }
      } finally {
        stop('the reader needs no more data');
        incoming.close();
      }
      throwIfAborted(signal);
      if (at >= ref.size) return;
      if (incoming.reason === NOT_HERE) lacking.add(peer);
    }
  }
  throw parts.absent(lacking);
}

/** Opens the copy on this disk. Null if it is missing or damaged. */
async function openLocal(parts: ReadingParts, ref: BlobRef): Promise<StoredBlob | null> {
  try {
    return await parts.store.open(ref);
  } catch (error) {
    if (isMismatch(error)) throw mismatch();
    if (!isDamaged(error)) throw failed(error);
    parts.damaged((error as Error).message);
    return null;
  }
}

/** Reads `count` chunks from this disk, or only the first if one of them is damaged. Null if the first is damaged. */
async function readLocal(
  parts: ReadingParts,
  opened: StoredBlob,
  number: number,
  count: number,
): Promise<Uint8Array | null> {
  try {
    return await opened.read(number, count);
  } catch (error) {
    if (!isDamaged(error)) throw failed(error);
    if (count > 1) return readLocal(parts, opened, number, 1);
    parts.damaged((error as Error).message);
    return null;
  }
}

function failed(error: unknown): GearmeshError {
  return new GearmeshError('SHUTTING_DOWN', { message: (error as Error).message });
}

function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw new GearmeshError('CANCELLED');
}
