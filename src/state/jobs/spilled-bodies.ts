import { invariant } from '../../base/invariant.js';
import type { BodyStore, SpillStore } from '../stores.js';

const FIRST_SLOTS = 256;
/** Maximum number of slots that one call of `tidy` examines, and of bytes that it moves. */
const TIDIED_SLOTS = 4_096;
const TIDIED_BYTES = 1024 * 1024;
/** A smaller body counts with this size, because it needs a read of its own. */
const READ_BYTES = 4_096;

/**
 * A body store whose bodies can move to disk, where each is read on its own. The handle of such a body is the negated number of
 * a *slot*, which has its place and length. So the handle stays valid when the body moves to another file.
 */
export class SpilledBodies implements BodyStore {
  readonly #memory: BodyStore;
  readonly #store: SpillStore | null;
  /** For each slot: the handle in `#store`; 0: the slot is free. Slot 0 is never used. */
  #places = new Float64Array(FIRST_SLOTS);
  /** For a used slot: the length of the body. For a free slot: the next free one; 0: none. */
  #lengths = new Uint32Array(FIRST_SLOTS);
  #firstFree = 0;
  #lastSlot = 0;
  #count = 0;
  /** Slot at which `tidy` stopped. */
  #tidied = 0;
  /** Bytes that `get` has read from disk so far. */
  bytesRead = 0;
  /** Error of the first failed read. The node must stop, even if the reader has caught the error. */
  failure: Error | null = null;

  constructor(memory: BodyStore, store: SpillStore | null) {
    this.#memory = memory;
    this.#store = store;
  }

  /** Size of the bodies in memory. */
  get bytes(): number {
    return this.#memory.bytes;
  }

  put(bytes: Uint8Array): number {
    return this.#memory.put(bytes);
  }

  /** A body on disk stays there, and the caller gets a copy. Throws if the disk fails. */
  get(handle: number): Uint8Array {
    return handle > 0 ? this.#memory.get(handle) : this.#read(-handle);
  }

  length(handle: number): number {
    return handle > 0 ? this.#memory.length(handle) : this.#lengthIn(-handle);
  }

  release(handle: number): void {
    if (handle > 0) this.#memory.release(handle);
    else this.#free(-handle);
  }

  /** Copies a body from memory to disk, and returns the handle of the copy. */
  copyToDisk(handle: number): number {
    const bytes = this.#memory.get(handle);
    const slot = this.#firstFree || ++this.#lastSlot;
    if (slot === this.#places.length) this.#resize(2 * slot, slot);
    if (slot === this.#firstFree) this.#firstFree = this.#lengths[slot]!;
    this.#places[slot] = this.#store!.put(bytes);
    this.#lengths[slot] = bytes.length;
    this.#count++;
    return -slot;
  }

  releaseAllOnDisk(): void {
    for (let slot = 1; slot <= this.#lastSlot; slot++) if (this.#places[slot] !== 0) this.#free(slot);
  }

  /** Moves some bodies out of the file that is to be emptied. Returns false at the end of a round over all slots. */
  tidy(): boolean {
    const store = this.#store;
    if (store === null || !store.isWasteful || !store.accepts) return false;
    const last = Math.min(this.#lastSlot, this.#tidied + TIDIED_SLOTS);
    for (let moved = 0; this.#tidied < last && moved < TIDIED_BYTES; ) {
      const slot = ++this.#tidied;
      const place = this.#places[slot]!;
      if (place === 0 || !store.isScattered(place)) continue;
      const length = this.#lengths[slot]!;
      this.#places[slot] = store.put(store.get(place, length));
      store.release(place, length);
      moved += Math.max(length, READ_BYTES);
    }
    if (this.#tidied >= this.#lastSlot) this.#tidied = 0;
    return this.#tidied !== 0;
  }

  #lengthIn(slot: number): number {
    invariant(this.#places[slot]! > 0, 'the handle of a body on disk is live', { slot });
    return this.#lengths[slot]!;
  }

  #read(slot: number): Uint8Array {
    const length = this.#lengthIn(slot);
    this.bytesRead += length;
    try {
      // `slice` of a Buffer would not copy.
      return Uint8Array.prototype.slice.call(this.#store!.get(this.#places[slot]!, length));
    } catch (error) {
      this.failure ??= error as Error;
      throw error;
    }
  }

  #free(slot: number): void {
    this.#store!.release(this.#places[slot]!, this.#lengthIn(slot));
    this.#places[slot] = 0;
    this.#lengths[slot] = this.#firstFree;
    this.#firstFree = slot;
    if (--this.#count > 0) return;
    this.#firstFree = 0;
    this.#lastSlot = 0;
    this.#resize(FIRST_SLOTS, 0);
  }

  #resize(slots: number, kept: number): void {
    const [places, lengths] = [new Float64Array(slots), new Uint32Array(slots)];
    places.set(this.#places.subarray(0, kept));
    lengths.set(this.#lengths.subarray(0, kept));
    this.#places = places;
    this.#lengths = lengths;
  }
}
