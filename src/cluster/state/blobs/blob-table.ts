import { MalformedBytesError } from '../../../shared/base/bytes.js';
import { invariant } from '../../../shared/base/invariant.js';
import type { Extras } from '../jobs/extras.js';
import type { Namespace } from '../quotas/table.js';
import type { BlobRef } from '../types.js';

/**
 * A proof that a majority stores a blob is valid for this time, in ms of the replicated wall clock. Nodes keep unreferenced blobs
 * for a multiple of this time (`src/cluster/node/blobs`), so a blob still exists when the state machine accepts its proof.
 */
export const COPY_COUNT_VALID_MS = 300_000;

/** `output`: a result, or a value in a journal. */
export type BlobPart = 'payload' | 'output';

/** The blobs that jobs refer to. Each belongs to one job. Derived from the records and rebuilt on restore. */
export class BlobTable {
  readonly #refs = new Map<string, BlobRef>();
  readonly #owners = new Map<string, { readonly space: Namespace; readonly part: BlobPart }>();
  #bytes = 0;

  get size(): number {
    return this.#refs.size;
  }

  /** Total size in bytes. */
  get bytes(): number {
    return this.#bytes;
  }

  has(id: string): boolean {
    return this.#refs.has(id);
  }

  get(id: string): BlobRef | null {
    return this.#refs.get(id) ?? null;
  }

  /** All blobs. Their order may differ between replicas, so apply must not depend on it. */
  all(): Iterable<BlobRef> {
    return this.#refs.values();
  }

  add(ref: BlobRef, space: Namespace, part: BlobPart): void {
    invariant(!this.#refs.has(ref.id), 'a blob belongs to one job', { id: ref.id });
    this.#refs.set(ref.id, ref);
    this.#owners.set(ref.id, { space, part });
    this.#count(ref, 1);
  }

  remove(ref: BlobRef): void {
    if (this.#refs.delete(ref.id)) this.#count(ref, -1);
    this.#owners.delete(ref.id);
  }

  /** Adds the blobs of a record from a snapshot. */
  restore(space: Namespace, extras: Extras, ofSteps: readonly BlobRef[]): void {
    for (const ref of [extras.payloadBlob, extras.resultBlob, ...ofSteps]) {
      if (ref === null) continue;
      if (this.has(ref.id)) throw new MalformedBytesError(`two jobs refer to the blob ${ref.id}`);
      this.add(ref, space, ref === extras.payloadBlob ? 'payload' : 'output');
    }
  }

  #count({ id, size }: BlobRef, blobs: 1 | -1): void {
    const { space, part } = this.#owners.get(id)!;
    this.#bytes += blobs * size;
    space.bytes += blobs * size;
    if (part === 'output') space.outputBytes += blobs * size;
  }
}
