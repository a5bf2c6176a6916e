import { COPY_COUNT_VALID_MS, sameBlob } from '../../state/index.js';
import type { BlobCount, BlobRef } from '../../state/types.js';
import type { BlobsParts } from './parts.js';

/**
 * This node's record of a blob that its callers use. A blob is *counted* once a majority has confirmed that it stores the blob.
 */
interface Claim {
  /**
   * Id, size and digest of the blob that this node has counted. Null if it has not counted the blob: the size and digest that
   * callers give are then unverified.
   */
  ref: BlobRef | null;
  /** The proof that a majority stores the blob; null if this node has not counted it. */
  count: BlobCount | null;
  /** Number of current calls of this node that refer to the blob. */
  references: number;
  /** True if the outcome of a call that referred to the blob is unknown. */
  isOutcomeUnknown: boolean;
  /** Monotonic ms at which the claim was created, or a call that referred to the blob last ended. */
  unreferencedMs: number;
}

/** Blobs to which callers of this node refer, or may refer soon. A blob may have been uploaded to another node. */
export class BlobClaims {
  readonly #parts: Pick<BlobsParts, 'clock' | 'core'>;
  readonly #claims = new Map<string, Claim>();

  constructor(parts: Pick<BlobsParts, 'clock' | 'core'>) {
    this.#parts = parts;
  }

  /** Records that a majority has stored the blob. */
  addCount(ref: BlobRef, count: BlobCount): void {
    const claim = this.#of(ref.id);
    claim.ref = ref;
    claim.count = count;
  }

  /**
   * Returns the proof that a majority stores the blob, for use in a command. Null if this node has none, or if the reference has
   * a wrong size or digest.
   */
  countOf(ref: BlobRef): BlobCount | null {
    const claim = this.#claims.get(ref.id);
    return claim?.ref != null && sameBlob(claim.ref, ref) ? claim.count : null;
  }

  /** True if the blob is known here with another size or digest. */
  differs(ref: BlobRef): boolean {
    const known = this.#parts.core.blob(ref.id) ?? this.#claims.get(ref.id)?.ref ?? null;
    return known !== null && !sameBlob(known, ref);
  }

  /** True if this node needs a new proof that a majority stores the blob before a command may refer to it. */
  isStale(ref: BlobRef): boolean {
    const { core } = this.#parts;
    // If a job already refers to the blob, no proof is needed: the command either repeats an earlier one or is rejected.
    if (core.blob(ref.id) !== null) return false;
    const count = this.countOf(ref);
    return (
      count === null ||
      count.configuration !== core.configuration ||
      count.wall + COPY_COUNT_VALID_MS < core.wall
    );
  }

  /** Records a call that refers to the blob, until `endReference`. */
  addReference(id: string): void {
    this.#of(id).references += 1;
  }

  isReferenced(id: string): boolean {
    return (this.#claims.get(id)?.references ?? 0) > 0;
  }

  /**
   * Records the end of a call that referred to the blob. `unknown`: the outcome of the call is unknown. `refused`: the call was
   * rejected, so another call may refer to the blob. `settled`: no further call will refer to the blob. Returns true if no job
   * refers to the blob or ever will, so that all nodes can delete it.
   */
  endReference(ref: BlobRef, how: 'unknown' | 'refused' | 'settled'): boolean {
    const { id } = ref;
    const claim = this.#claims.get(id);
    if (claim === undefined) return false;
    // A reference that this node has not verified may be wrong, and the blob may belong to another caller.
    const isVerified = claim.ref !== null && sameBlob(claim.ref, ref);
    claim.references -= 1;
    claim.isOutcomeUnknown ||= how === 'unknown';
    claim.unreferencedMs = this.#parts.clock.monotonicMs();
    if (claim.references > 0 || (claim.count !== null && (how === 'refused' || !isVerified))) return false;
    this.#claims.delete(id);
    return how === 'settled' && isVerified && !claim.isOutcomeUnknown && this.#parts.core.blob(id) === null;
  }

  /**
   * Removes the claim of an unused blob and returns true: the upload can then be cancelled. Returns false if there is no claim,
   * or if a call refers to the blob or may have used it.
   */
  abandon(id: string): boolean {
    const claim = this.#claims.get(id);
    if (claim === undefined || claim.references > 0 || claim.isOutcomeUnknown) return false;
    return this.#claims.delete(id);
  }

  forget(id: string): void {
    this.#claims.delete(id);
  }

  /** Removes claims to which no call has referred for 5 minutes. */
  expire(): void {
    const before = this.#parts.clock.monotonicMs() - COPY_COUNT_VALID_MS;
    for (const [id, { references, unreferencedMs }] of this.#claims) {
      if (references === 0 && unreferencedMs < before) this.#claims.delete(id);
    }
  }

  #of(id: string): Claim {
    let claim = this.#claims.get(id);
    if (claim === undefined) {
      claim = {
        ref: null,
        count: null,
        references: 0,
        isOutcomeUnknown: false,
        unreferencedMs: this.#parts.clock.monotonicMs(),
      };
      this.#claims.set(id, claim);
    }
    return claim;
  }
}
