import { isTransferred } from '../../../shared/common/free-bytes.js';
import { AbortedError, GearmeshError, timedOut } from '../../../shared/model/errors.js';
import { bytesOf, type PayloadStream } from '../../../shared/model/payload.js';
import { whenAborted } from '../connection/signals.js';
import { timerMs } from '../connection/timers.js';

/** Size limit of the server for one message of an upload, bytes. */
const CHUNK_BYTES_MAX = 128 << 10;
const NO_BYTES = new Uint8Array(0);
const encoder = new TextEncoder();

/** The payload stream of the caller threw an error, which is the `cause`. */
export class PayloadStreamError extends GearmeshError {
  override name = 'PayloadStreamError';

  constructor(cause: unknown) {
    const message = cause instanceof Error ? cause.message : String(cause);
    super('CANCELLED', 'PAYLOAD_STREAM_FAILED', `the payload stream failed: ${message}`, { cause });
  }
}

/** Content to upload. */
export interface Source {
  /** Total size in bytes; 0 if unknown. */
  readonly size: number;
  /** True if the content can be read again from the beginning. */
  readonly repeatable: boolean;
  /** Starts reading from the beginning. Throws the error of a stream that cannot be opened. */
  open(): SourceReader;
  /** Releases the content. It cannot be opened afterwards. */
  close(): void;
}

/** Reads a source once. */
export interface SourceReader {
  /**
   * Returns the next chunk, up to 128 KiB, or null at the end. `onData` is called whenever data arrives, even if it
   * is too little for a chunk.
   */
  next(onData?: () => void): Promise<Uint8Array | null>;
  /** Stops reading, also while `next` is pending. Further calls have no effect. */
  close(): void;
}

export function bytesSource(bytes: Uint8Array): Source {
  return {
    size: bytes.length,
    repeatable: true,
    open() {
      let at = 0;
      return {
        async next() {
          if (at >= bytes.length) return null;
          at += CHUNK_BYTES_MAX;
          return bytes.subarray(at - CHUNK_BYTES_MAX, at);
        },
        close() {},
      };
    },
    close() {},
  };
}

export interface StreamReadOptions {
  /** Longest time without data from the stream, milliseconds. Default: no limit. */
  readonly idleMs?: number;
  readonly signal?: AbortSignal;
  /** Called whenever data arrives. */
  readonly onData?: () => void;
}

/**
 * Reads a stream. Returns its content if that is at most `inlineBytesMax` bytes, otherwise a source of the whole content.
 * Reads no further ahead than needed to decide. Closes the stream and rejects with GearmeshError if reading fails.
 */
export async function toBytesOrSource(
  stream: PayloadStream,
  inlineBytesMax: number,
  options: StreamReadOptions,
): Promise<Uint8Array | Source> {
  const head: Uint8Array[] = [];
  let bytes = 0;
  let first: SourceReader | null = null;
  try {
    first = new StreamReader(stream);
    while (bytes <= inlineBytesMax) {
      const chunk = await nextWithin(first, options);
      if (chunk === null) return Buffer.concat(head);
      head.push(chunk);
      bytes += chunk.length;
    }
  } catch (error) {
    first?.close();
    throw error instanceof GearmeshError ? error : new PayloadStreamError(error);
  }
  let unread: SourceReader | null = first;
  return {
    size: 0,
    repeatable: typeof stream === 'function',
    open() {
      if (unread === null) return new StreamReader(stream);
      const reader = withHead(head, unread);
      unread = null;
      return reader;
    },
    close() {
      unread?.close();
      unread = null;
    },
  };
}

/** Returns the next chunk. Rejects if the time limit has passed or the signal is aborted. */
function nextWithin(
  reader: SourceReader,
  { idleMs, signal, onData }: StreamReadOptions,
): Promise<Uint8Array | null> {
  return new Promise((resolve, reject) => {
    const stop = (): void => reject(new AbortedError(signal!, 'NOT_APPLIED'));
    const late = (): void => reject(timedOut('the payload stream', 'NOT_APPLIED'));
    const timer = idleMs === undefined ? undefined : setTimeout(late, timerMs(idleMs));
    if (signal?.aborted) stop();
    else whenAborted(signal, stop);
    reader
      .next(() => {
        timer?.refresh();
        onData?.();
      })
      .then(resolve, reject)
      .finally(() => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', stop);
      });
  });
}

/** Returns a reader that yields the chunks in `head`, which were already read, and then the chunks of `rest`. */
function withHead(head: Uint8Array[], rest: SourceReader): SourceReader {
  return {
    async next(onData) {
      return head.shift() ?? rest.next(onData);
    },
    close: () => rest.close(),
  };
}

/** The own iterator of a web stream cancels it only after a pending read, so a stalled download would keep its connection. */
export function chunksOf(stream: AsyncIterable<Uint8Array | string>): AsyncIterator<Uint8Array | string> {
  if (!isWebStream(stream)) return stream[Symbol.asyncIterator]();
  const reader = stream.getReader();
  let isCancelled = false;
  const done = { done: true, value: undefined } as const;
  return {
    async next() {
      const read = await reader.read();
      // A cancellation ends a pending read as if the content were complete.
      if (isCancelled) throw new Error('the stream was closed');
      if (!read.done) return read;
      reader.releaseLock();
      return done;
    },
    async return() {
      isCancelled = true;
      await reader.cancel().finally(() => reader.releaseLock());
      return done;
    },
  };
}

function isWebStream(stream: object): stream is ReadableStream<Uint8Array | string> {
  return typeof (stream as Partial<ReadableStream>).getReader === 'function';
}

/**
 * Splits and merges the chunks of a stream into chunks of similar size. It copies each chunk before it asks for the next,
 * because the stream may fill the same buffer again.
 */
class StreamReader implements SourceReader {
  readonly #stream: AsyncIterable<Uint8Array | string>;
  readonly #chunks: AsyncIterator<Uint8Array | string>;
  /** Chunks to be merged. */
  #small: Uint8Array[] = [];
  /** Size of `#small`, bytes. */
  #bytes = 0;
  /** Part of the stream's latest chunk that has been neither returned nor added to `#small`. */
  #last: Uint8Array = NO_BYTES;
  /** True if `#last` is the rest of a chunk that was split. */
  #isSplit = false;
  #ended = false;

  constructor(stream: PayloadStream) {
    this.#stream = typeof stream === 'function' ? stream() : stream;
    this.#chunks = chunksOf(this.#stream);
  }

  async next(onData?: () => void): Promise<Uint8Array | null> {
    for (;;) {
      const chunk = this.#nextChunk();
      if (chunk !== null || this.#ended) return chunk;
      const { done, value } = await this.#chunks.next();
      onData?.();
      if (done) {
        this.#ended = true;
        continue;
      }
      const bytes = typeof value === 'string' ? encoder.encode(value) : bytesOf(value);
      if (bytes === null) throw new TypeError('a payload stream must yield bytes or text');
      if (isTransferred(bytes)) throw new TypeError('the buffer of a chunk has been transferred');
      this.#last = bytes;
    }
  }

  close(): void {
    if (this.#ended) return;
    this.#ended = true;
    void (async () => this.#chunks.return?.())().catch(() => {});
    // The iterator's `return` takes effect only after a pending read has finished, for an async generator as for a Readable. A
    // Readable also has `destroy`, which aborts the pending read.
    const { destroy } = this.#stream as { destroy?: unknown };
    if (typeof destroy === 'function') destroy.call(this.#stream);
  }

  #nextChunk(): Uint8Array | null {
    const last = this.#last;
    if (this.#bytes > 0 && (this.#ended || this.#bytes + last.length > CHUNK_BYTES_MAX)) {
      const chunk = Buffer.concat(this.#small);
      this.#small = [];
      this.#bytes = 0;
      return chunk;
    }
    if (last.length >= CHUNK_BYTES_MAX || this.#isSplit) {
      this.#last = last.subarray(CHUNK_BYTES_MAX);
      this.#isSplit = this.#last.length > 0;
      return Buffer.from(last.subarray(0, CHUNK_BYTES_MAX));
    }
    this.#last = NO_BYTES;
    if (last.length > 0) {
      this.#small.push(Buffer.from(last));
      this.#bytes += last.length;
    }
    return null;
  }
}
