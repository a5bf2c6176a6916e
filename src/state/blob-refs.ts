import type { ByteReader, ByteWriter } from '../base/bytes.js';
import { invariant } from '../base/invariant.js';
import { readCount } from './codec.js';
import type { BlobCount, BlobRef } from './types.js';

export const BLOB_ID_BYTES = 16;
export const BLOB_DIGEST_BYTES = 32;
/** Size in bytes of a reference to a blob in a command: a `BlobClaim`. */
export const CLAIM_BYTES = BLOB_ID_BYTES + 8 + BLOB_DIGEST_BYTES + 8 + 8;

const ID = /^[0-9a-f]{32}$/;

/** True if the reference is well-formed. References from clients must be checked. */
export function isBlobRef({ id, size, digest }: BlobRef): boolean {
  return ID.test(id) && Number.isSafeInteger(size) && size >= 0 && digest.length === BLOB_DIGEST_BYTES;
}

export function sameBlob(a: BlobRef, b: BlobRef): boolean {
  return a.id === b.id && a.size === b.size && Buffer.compare(a.digest, b.digest) === 0;
}

/** Writes 16 bytes of id, f64 size and 32 bytes of digest. */
export function writeBlobRef(writer: ByteWriter, ref: BlobRef): void {
  invariant(isBlobRef(ref), 'a reference to a blob has a valid id, size and digest', {
    id: ref.id,
    size: ref.size,
  });
  writer.raw(Buffer.from(ref.id, 'hex'));
  writeBlobContent(writer, ref);
}

/** Writes the part of a reference that depends only on the content: f64 size and 32 bytes of digest. */
export function writeBlobContent(writer: ByteWriter, { size, digest }: BlobRef): void {
  writer.f64(size);
  writer.raw(digest);
}

/** Reads a reference. The digest is a copy. Throws MalformedBytesError. */
export function readBlobRef(reader: ByteReader): BlobRef {
  const id = Buffer.from(reader.raw(BLOB_ID_BYTES)).toString('hex');
  const size = readCount(reader);
  return { id, size, digest: Buffer.from(reader.raw(BLOB_DIGEST_BYTES)) };
}

/** A reference to a blob in a command, with the proof that a majority stores it. */
export interface BlobClaim extends BlobRef, BlobCount {}

/** Writes a `BlobClaim`. Pass null as `count` if no majority is known to store the blob; the command will be refused. */
export function writeBlobClaim(writer: ByteWriter, ref: BlobRef, count: BlobCount | null): void {
  writeBlobRef(writer, ref);
  writer.f64(count?.configuration ?? 0);
  writer.f64(count?.wall ?? 0);
}

export function readBlobClaim(reader: ByteReader): BlobClaim {
  const { id, size, digest } = readBlobRef(reader);
  return { id, size, digest, configuration: readCount(reader), wall: readCount(reader) };
}
