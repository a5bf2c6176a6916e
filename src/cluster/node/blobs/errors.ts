import { GearmeshError } from '../../state/errors.js';
import { isBlobRef } from '../../state/index.js';
import type { BlobRef, Settings } from '../../state/types.js';
import { StorageError } from '../../storage/index.js';
import { refusalError } from '../operations/answers.js';

/** Reason in the metadata of an error: the command had no valid proof that a majority stores its blob. */
const UNCOUNTED = 'BLOB_UNCOUNTED';

export function isUncounted(error: GearmeshError | null): boolean {
  return error?.metadata.reason === UNCOUNTED;
}

export function limitError(settings: Settings, limit: 'blobBytesMax' | 'blobsTotalBytesMax'): GearmeshError {
  return refusalError('LIMIT_REACHED', limit, settings[limit]);
}

export function uploadsError(uploadsMax: number, namespace?: string): GearmeshError {
  return new GearmeshError('LIMIT_REACHED', {
    message: `too many concurrent uploads of payloads and results to this node: the limit${namespace === undefined ? '' : ` for the namespace ${namespace}`} is ${uploadsMax}`,
    metadata: { limit: 'blob-uploads-max', value: String(uploadsMax) },
    retryAfterMs: 1_000,
  });
}

/** Reason with which a node stops the stream of a blob. The sender recognises this text. */
export const DISK_LOW = 'the disk is nearly full';

export function diskFullError(
  diskReserveBytes: number,
  message = 'the disk of this node is nearly full',
): GearmeshError {
  return new GearmeshError('LIMIT_REACHED', {
    message,
    metadata: { limit: 'disk-reserve-bytes', value: String(diskReserveBytes) },
    retryAfterMs: 5_000,
  });
}

/** Sent by a node that lacks a requested blob. Nodes compare this text, so it must not change. */
export const NOT_HERE = 'it is not here';

/** Sent by a node that stops a stream although the blob is still needed. Nodes compare this text, so it must not change. */
export const ENOUGH_COPIES = 'a majority has the blob';

/** Error for a blob that all nodes lack. If no job refers to the blob, it is enough that half of the nodes lack it. */
export function blobNotFound(): GearmeshError {
  return new GearmeshError('NOT_FOUND', { message: 'no node has this payload or result' });
}

/** Error for a blob that was not found, but may be on one of the nodes in `unanswered`. */
export function blobUnreachable(unanswered: readonly string[]): GearmeshError {
  return new GearmeshError('NO_LEADER', {
    message: `no reachable node has this payload or result, and ${unanswered.join(', ')} did not answer`,
    retryAfterMs: 1_000,
  });
}

/** Error for a blob that no majority stored in time. */
export function noMajority(): GearmeshError {
  return new GearmeshError('NO_LEADER', {
    message: 'no majority of the nodes stored the payload or result in time',
    retryAfterMs: 1_000,
  });
}

/**
 * True if a write or sync failed, for a reason other than a full disk. The operation must not be retried, because the content of
 * the disk is no longer reliable.
 */
export function isBroken(error: unknown): error is StorageError {
  return error instanceof StorageError && error.code === 'FAILED';
}

export function isDamaged(error: unknown): boolean {
  return error instanceof StorageError && error.code === 'DAMAGED';
}

export function isMismatch(error: unknown): boolean {
  return error instanceof StorageError && error.code === 'MISMATCH';
}

/** Sent by a node that has other content under the id of a requested blob. Nodes compare this text, so it must not change. */
export const MISMATCH = 'the size or SHA-256 is not that of the payload or result with this id';

export function mismatch(field = 'blob'): GearmeshError {
  return new GearmeshError('INVALID_FIELD', {
    message: MISMATCH,
    violations: [{ field, description: 'differs in size or SHA-256 from the upload with this id' }],
  });
}

/** Throws if the reference is malformed. Must be called before other nodes are asked for the blob. */
export function checkRef(ref: BlobRef): void {
  if (isBlobRef(ref)) return;
  const description = 'must have an id of 32 lower-case hexadecimal digits, a size and a SHA-256 of 32 bytes';
  throw new GearmeshError('INVALID_FIELD', {
    message: 'the reference to the payload or result is malformed',
    violations: [{ field: 'blob', description }],
  });
}
