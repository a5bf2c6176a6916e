import { createHash } from 'node:crypto';
import type { LogEntry } from '../../../proto/gen/gearmesh/v1/backup.js';
import type { Blob } from '../../../proto/gen/gearmesh/v1/common.js';
import type { BlobRef } from '../../cluster/state/types.js';
import type { Archive } from './archive.js';
import { BackupError } from './errors.js';
import { logBlobName } from './names.js';

/** Size of each piece of a blob except the last. It is a multiple of the size of a chunk on disk. */
const PIECE_BYTES = 8 * 1024 * 1024;

export const refOf = ({ id, size, sha256 }: Blob): BlobRef => ({ id, size, digest: sha256 });

/** Stores a blob in pieces. Returns their number and size. Throws BackupError if the content does not match `ref`. */
export async function writeBlob(
  archive: Archive,
  name: string,
  ref: BlobRef,
  content: AsyncIterable<Uint8Array>,
): Promise<{ files: number; bytes: number }> {
  const hash = createHash('sha256');
  const written = { files: 0, bytes: 0 };
  const write = async (piece: Uint8Array): Promise<void> => {
    written.bytes += await archive.write(`${name}-${++written.files}`, piece);
  };
  let chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of content) {
    hash.update(chunk);
    chunks.push(chunk);
    for (length += chunk.length; length >= PIECE_BYTES; length -= PIECE_BYTES) {
      const all = Buffer.concat(chunks);
      await write(all.subarray(0, PIECE_BYTES));
      chunks = [all.subarray(PIECE_BYTES)];
    }
  }
  if (!hash.digest().equals(ref.digest)) {
    throw new BackupError('DAMAGED', `the node returned the blob ${ref.id} with a wrong checksum`);
  }
  if (length > 0) await write(Buffer.concat(chunks));
  return written;
}

/** Yields the pieces of a stored blob. After the last one, it throws BackupError if they do not match `ref`. */
export async function* readBlob(archive: Archive, name: string, ref: BlobRef): AsyncGenerator<Buffer> {
  const hash = createHash('sha256');
  for (let number = 1; number <= Math.ceil(ref.size / PIECE_BYTES); number++) {
    const piece = await archive.read(`${name}-${number}`);
    hash.update(piece);
    yield piece;
  }
  if (!hash.digest().equals(ref.digest)) throw archive.damaged(name, 'has a wrong checksum');
}

export async function drain(content: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of content);
}

/** Reads the blobs that an entry adds. Throws Damage. */
export async function checkLogBlobs(archive: Archive, { index, blobs }: LogEntry): Promise<void> {
  for (const ref of blobs.map(refOf)) await drain(readBlob(archive, logBlobName(index, ref.id), ref));
}
