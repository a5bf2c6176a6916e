import { NO_BYTES } from '../../../shared/base/bytes.js';
import { invariant } from '../../../shared/base/invariant.js';
import { readSubmission } from '../encoding/bodies.js';
import { type TraceShare, traceShareOf } from '../repeats/trace-share.js';
import {
  type BodyStore,
  OWN_PAGE_BYTES,
  type SpillKind,
  type SpillRecord,
  type SpillStore,
} from '../stores.js';
import { OWN_HEAD_BYTES, ownHead } from './body-pages.js';
import { PAYLOAD } from './fields.js';

const FIRST_SLOTS = 256;
/** Maximum number of slots that one call of `tidy` examines, and of bytes that it moves. */
const TIDIED_SLOTS = 4_096;
const TIDIED_BYTES = 1024 * 1024;
/** A smaller body counts with this size, because it needs a read of its own. */
const READ_BYTES = 4_096;
/** Positions of the notes of a slot: the name of a large body, the `TraceShare` of a payload, and the `index` of a large one plus 1. */
const [NAME, TRACE_BYTES, TRACE_CRC, INDEX, NOTES] = [0, 1, 2, 3, 4];

/** The metadata `index` of a payload, or the largest integer if it has none. */
function indexIn(payload: Uint8Array): number {
  const index = Number(readSubmission(payload).metadata.find(([name]) => name === 'index')?.[1]);
  return Number.isSafeInteger(index) ? index : Number.MAX_SAFE_INTEGER;
}

/** A large body is stored in the form of its snapshot page. */
function isLarge(length: number): boolean {
  return length > OWN_PAGE_BYTES;
}

function headBytes(length: number): number {
  return isLarge(length) ? OWN_HEAD_BYTES : 0;
}

function kindOf(length: number): SpillKind {
  return isLarge(length) ? 'page' : 'body';
}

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
  /** Ends before slots that never had a note. */
  #notes = new Uint32Array(0);
  /** Slots with the copies that a snapshot has made of bodies in memory, by the handles of these bodies. */
  readonly #copies = new Map<number, number>();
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

  /** Bytes that `get` would read. The handle may be 0. */
  bytesOnDisk(handle: number): number {
    return handle < 0 ? this.#lengthIn(-handle) : 0;
  }

  /** As `traceShareOf`, without a read from disk. */
  traceShare(handle: number): TraceShare | null {
    if (handle > 0) return traceShareOf(this.#memory.get(handle));
    const bytes = this.#notes[-handle * NOTES + TRACE_BYTES];
    return bytes ? { bytes, crc: this.#notes[-handle * NOTES + TRACE_CRC]! } : null;
  }

  /** As `indexIn`. A large payload on disk is read only if its index is missing, or does not fit into a note. */
  index(handle: number): number {
    const note = handle < 0 ? this.#notes[-handle * NOTES + INDEX] : 0;
    return note ? note - 1 : indexIn(handle === 0 ? NO_BYTES : this.get(handle));
  }

  release(handle: number): void {
    if (handle < 0) this.#free(-handle);
    else if (handle > 0) {
      this.#memory.release(handle);
      this.freeCopy(handle);
    }
  }

  /** Frees the copy on disk of a body in memory, if it has one. */
  freeCopy(handle: number): void {
    const slot = this.#takeCopy(handle);
    if (slot !== 0) this.#free(slot);
  }

  /** Copies a body from memory to disk, and returns the handle of the copy. `name`: see `bodyName`. */
  copyToDisk(handle: number, name: number): number {
    return -(this.#takeCopy(handle) || this.#write(handle, name));
  }

  /** Returns a handle for the large body `bytes`, whose snapshot page is `record`. */
  adopt(record: SpillRecord, bytes: Uint8Array, name: number): number {
    return -this.#addSlot(record.handle, bytes, name);
  }

  /**
   * Returns the snapshot page of a large body in the spill store; null if it is not there. With `copied`, a body in memory is
   * copied there if possible, and added to that list.
   */
  pageOnDisk(handle: number, name: number, copied: number[] | null): SpillRecord | null {
    if (handle > 0 && !this.#copies.has(handle)) {
      if (copied === null || this.#store?.accepts !== true) return null;
      this.#copies.set(handle, this.#write(handle, name));
      copied.push(handle);
    }
    const slot = this.#copies.get(handle) ?? -handle;
    if (this.#notes[slot * NOTES + NAME] !== name) return null;
    return { handle: this.#places[slot]!, length: this.#storedBytes(slot) };
  }

  releaseAllOnDisk(): void {
    this.#copies.clear();
    for (let slot = 1; slot <= this.#lastSlot; slot++) if (this.#places[slot] !== 0) this.#free(slot);
  }

  /** Moves some bodies out of the file that is to be emptied. Returns false at the end of a round over all slots. */
  tidy(): boolean {
    const store = this.#store;
    if (store === null || !store.isWasteful) return false;
    const last = Math.min(this.#lastSlot, this.#tidied + TIDIED_SLOTS);
    for (let moved = 0; this.#tidied < last && moved < TIDIED_BYTES; ) {
      const slot = ++this.#tidied;
      const place = this.#places[slot]!;
      if (place === 0 || !store.isScattered(place)) continue;
      const length = this.#storedBytes(slot);
      this.#places[slot] = store.put(store.get(place, length), kindOf(this.#lengths[slot]!));
      store.release(place, length);
      moved += Math.max(length, READ_BYTES);
    }
    if (this.#tidied >= this.#lastSlot) this.#tidied = 0;
    return this.#tidied !== 0;
  }

  /** Returns the slot of the copy, which then belongs to the caller; 0 if there is none. */
  #takeCopy(handle: number): number {
    const slot = this.#copies.size === 0 ? 0 : (this.#copies.get(handle) ?? 0);
    if (slot !== 0) this.#copies.delete(handle);
    return slot;
  }

  #write(handle: number, name: number): number {
    const bytes = this.#memory.get(handle);
    const head = isLarge(bytes.length) ? ownHead(name, bytes.length) : undefined;
    return this.#addSlot(this.#store!.put(bytes, kindOf(bytes.length), head), bytes, name);
  }

  #addSlot(place: number, bytes: Uint8Array, name: number): number {
    const slot = this.#firstFree || ++this.#lastSlot;
    if (slot === this.#places.length) this.#resize(2 * slot, slot);
    if (slot === this.#firstFree) this.#firstFree = this.#lengths[slot]!;
    const trace = name % 2 === PAYLOAD ? traceShareOf(bytes) : null;
    const index = name % 2 === PAYLOAD && isLarge(bytes.length) ? indexIn(bytes) : -1;
    const indexNote = index >= 0 && index < 0xffff_ffff ? index + 1 : 0;
    this.#places[slot] = place;
    this.#lengths[slot] = bytes.length;
    this.#count++;
    if ((isLarge(bytes.length) || trace) && slot * NOTES >= this.#notes.length) {
      const notes = new Uint32Array(this.#places.length * NOTES);
      notes.set(this.#notes);
      this.#notes = notes;
    }
    if (slot * NOTES < this.#notes.length)
      this.#notes.set([name, trace?.bytes ?? 0, trace?.crc ?? 0, indexNote], slot * NOTES);
    return slot;
  }

  #storedBytes(slot: number): number {
    const length = this.#lengthIn(slot);
    return headBytes(length) + length;
  }

  #lengthIn(slot: number): number {
    invariant(this.#places[slot]! > 0, 'the handle of a body on disk is live', { slot });
    return this.#lengths[slot]!;
  }

  #read(slot: number): Uint8Array {
    const length = this.#lengthIn(slot);
    this.bytesRead += length;
    try {
      const stored = this.#store!.get(this.#places[slot]!, this.#storedBytes(slot));
      // `slice` of a Buffer would not copy.
      return Uint8Array.prototype.slice.call(stored, headBytes(length));
    } catch (error) {
      this.failure ??= error as Error;
      throw error;
    }
  }

  #free(slot: number): void {
    this.#store!.release(this.#places[slot]!, this.#storedBytes(slot));
    this.#places[slot] = 0;
    this.#lengths[slot] = this.#firstFree;
    this.#firstFree = slot;
    if (--this.#count > 0) return;
    this.#firstFree = 0;
    this.#lastSlot = 0;
    this.#notes = new Uint32Array(0);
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
