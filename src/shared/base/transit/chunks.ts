import type { Outflow } from './outflow.js';

/** Default size of the chunks in which a blob is read. */
const CHUNK_BYTES = 128 << 10;

/**
 * Yields the chunks of a download, and reads each only when it has room. The caller must add each chunk to `flow`. Ends early if
 * that closes.
 */
export async function* withRoom(
  chunks: AsyncIterable<Uint8Array>,
  flow: Pick<Outflow, 'reserve'>,
  bytes: number,
  chunkBytes = CHUNK_BYTES,
): AsyncIterable<Uint8Array> {
  const reserve = (left: number): Promise<boolean> | null => flow.reserve(Math.min(left, chunkBytes));
  let left = bytes;
  if ((await reserve(left)) === false) return;
  for await (const chunk of chunks) {
    left -= chunk.length;
    yield chunk;
    if ((await reserve(left)) === false) return;
  }
}
