import { count, type Format, fixedBytes, hex } from '../encoding/format.js';
import { type Fields, record } from '../encoding/record-format.js';
import type { BlobCount, BlobRef } from '../types.js';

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

/** The part of a reference that depends only on the content. */
export const BLOB_CONTENT = record({ size: count, digest: fixedBytes(BLOB_DIGEST_BYTES) });
export const BLOB_REF: Fields<BlobRef> = record({ id: hex(BLOB_ID_BYTES) }, BLOB_CONTENT);

/** A reference to a blob in a command, with the proof that a majority stores it. */
export interface BlobClaim extends BlobRef, BlobCount {}

export const BLOB_CLAIM: Format<BlobClaim> = record(BLOB_REF, { configuration: count, wall: count });
