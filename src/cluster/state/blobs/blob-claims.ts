import type { FunctionState } from '../functions.js';
import { spareBlobBytes } from '../jobs/eviction-order.js';
import type { Extras } from '../jobs/extras.js';
import type { State } from '../state.js';
import type { BlobRef, Refusal, Settings } from '../types.js';
import type { BlobClaim } from './blob-refs.js';
import { type BlobPart, COPY_COUNT_VALID_MS } from './blob-table.js';

/** Returns the limit that this blob would exceed, or null. `more` is the size of the other blobs in the same command. */
export function blobLimit(state: State, claim: BlobClaim, more = 0): keyof Settings | null {
  const { settings, blobs } = state;
  if (claim.size > settings.blobBytesMax) return 'blobBytesMax';
  // After a restore with damaged pages, the log is replayed without assigning jobs. Jobs that had ended in the cluster then stay
  // live and keep their blobs. So existing blobs are not counted in that case. Otherwise the limit could refuse a blob that the
  // cluster had accepted.
  const total = (state.lostData === null ? blobs.bytes - spareBlobBytes(state) : 0) + more + claim.size;
  return total > settings.blobsTotalBytesMax ? 'blobsTotalBytesMax' : null;
}

/** Reason, other than a limit, for which the state refuses this blob; null: there is none. */
export function blobRefusal(state: State, claim: BlobClaim): Refusal | null {
  if (state.blobs.has(claim.id)) return 'INVALID_FIELD';
  // The proof that a majority stores the blob must be for the current membership, and at most `COPY_COUNT_VALID_MS` old.
  const counted =
    claim.configuration === state.configuration && claim.wall + COPY_COUNT_VALID_MS >= state.wall;
  return counted ? null : 'BLOB_UNCOUNTED';
}

/** Adds a blob that a job refers to from now on. Returns the reference for the job's record. */
export function takeBlob(state: State, claim: BlobClaim, fn: FunctionState, part: BlobPart): BlobRef {
  const { id, size, digest } = claim;
  const ref: BlobRef = { id, size, digest };
  state.blobs.add(ref, fn.space, part);
  state.effects.blobTaken(ref);
  return ref;
}

/** Releases the blobs of a job whose record is removed. */
export function releaseBlobs(state: State, extras: Extras): void {
  for (const ref of [extras.payloadBlob, extras.resultBlob]) if (ref !== null) releaseBlob(state, ref);
}

export function releaseBlob(state: State, ref: BlobRef): void {
  state.blobs.remove(ref);
  state.effects.blobReleased(ref.id);
}
