import { invariant } from '../../shared/base/invariant.js';
import type { BodyStore } from '../state/stores.js';

/** Maximum size of a slot in bytes. A larger body gets its own chunk. */
const SLOT_MAX = 64 * 1024;
const SLOT_MIN = 16;
/** Up to this size there is a slot size for every multiple of 8, because most bodies are small and numerous. */
const FINE_MAX = 256;
const CHUNK_BYTES = 1024 * 1024;
/**
 * Sizes of small chunks, which are used for slots of up to 8 KiB. For each such slot size, the first four chunks have 64 KiB, the
 * next four 256 KiB, and all further ones `CHUNK_BYTES`. So a slot size with only a few bodies does not take a whole megabyte,
 * and a further chunk at most doubles the memory for that slot size.
 */
const SMALL_CHUNK_BYTES = [64 * 1024, 256 * 1024] as const;
const SMALL_CHUNKS = 4;
/** The size of a chunk with a single body is a multiple of this, so that its buffer can be used again. */
const DEDICATED_STEP = 8 * 1024;

/** Factor of the chunk number in a handle. A handle is chunk · 2^32 + slot · 2^16 + generation: 20 + 16 + 16 bits. */
const CHUNK_FACTOR = 2 ** 32;
const CHUNKS_MAX = 2 ** 20;
const SLOTS_MAX = 2 ** 16 - 1;

/**
 * Slot sizes in ascending order, all multiples of 8. They grow in steps of 8 up to `FINE_MAX`, and then by about a quarter each.
 * The position of a size in this list is its *class*.
 */
const CLASS_BYTES = sizeClasses();
/** Class of a body with n bytes, at index `ceil(n / 8)`. */
const CLASS_BY_EIGHTHS = classTable();

export interface OffHeapBodyStore extends BodyStore {
  /** Size of all buffers in bytes, including free slots. */
  readonly reservedBytes: number;
}

/** Slots of one size in one buffer. Free slots form a linked list through `rests`. */
class Chunk {
  readonly id: number;
  /** Index in `CLASS_BYTES`; -1 for a chunk with a single body that is larger than `SLOT_MAX`. */
  readonly sizeClass: number;
  readonly slotBytes: number;
  readonly slots: number;
  readonly buffer: Buffer;
  /** For a used slot: number of unused bytes. For a free slot: the next free slot, or `slots` at the end of the list. */
  readonly rests: Uint16Array;
  /** Odd while the slot is used. Handles contain the generation, so that an outdated handle is detected. */
  readonly generations: Uint16Array;
  firstFree = 0;
  used = 0;
  next: Chunk | null = null;
  previous: Chunk | null = null;

  constructor(id: number, sizeClass: number, slotBytes: number, buffer: Buffer, generation: number) {
    this.id = id;
    this.sizeClass = sizeClass;
    this.slotBytes = slotBytes;
    this.slots = Math.min(SLOTS_MAX, Math.floor(buffer.length / slotBytes));
    this.buffer = buffer;
    this.rests = new Uint16Array(this.slots);
    for (let slot = 0; slot < this.slots; slot++) this.rests[slot] = slot + 1;
    this.generations = new Uint16Array(this.slots).fill(generation & 0xfffe);
  }
}

/**
 * Slab allocator. The bodies are in a few large buffers, so that a million of them add no work for the garbage collector.
 */
class SlabBodies implements OffHeapBodyStore {
  /** Chunks by id. Ids start at 1, so that no handle is 0. */
  readonly #chunks: (Chunk | null)[] = [null];
  readonly #freeIds: number[] = [];
  /** First chunk with a free slot, by class. */
  readonly #open: (Chunk | null)[] = CLASS_BYTES.map(() => null);
  readonly #chunksOfClass: number[] = CLASS_BYTES.map(() => 0);
  /** Empty buffers by size, until the next major collection. Jobs are deleted in bursts, and new buffers would start such collections. */
  readonly #spares = new Map<number, WeakRef<Buffer>[]>();
  #generation = 0;
  #bytes = 0;
  #reserved = 0;

  get bytes(): number {
    return this.#bytes;
  }

  get reservedBytes(): number {
    return this.#reserved;
  }

  put(bytes: Uint8Array): number {
    const { length } = bytes;
    const chunk =
      length <= SLOT_MAX
        ? this.#openChunk(CLASS_BY_EIGHTHS[(length + 7) >>> 3]!)
        : this.#dedicatedChunk(length);
    const slot = chunk.firstFree;
    chunk.firstFree = chunk.rests[slot]!;
    chunk.rests[slot] = chunk.slotBytes - length;
    const generation = chunk.generations[slot]! + 1;
    chunk.generations[slot] = generation;
    chunk.buffer.set(bytes, slot * chunk.slotBytes);
    chunk.used++;
    if (chunk.used === chunk.slots && chunk.sizeClass >= 0) this.#unlink(chunk);
    this.#bytes += length;
    return chunk.id * CHUNK_FACTOR + slot * 0x10000 + generation;
  }

  get(handle: number): Uint8Array {
    const chunk = this.#chunkOf(handle);
    const slot = (handle >>> 16) & 0xffff;
    const at = slot * chunk.slotBytes;
    return chunk.buffer.subarray(at, at + chunk.slotBytes - chunk.rests[slot]!);
  }

  length(handle: number): number {
    const chunk = this.#chunkOf(handle);
    return chunk.slotBytes - chunk.rests[(handle >>> 16) & 0xffff]!;
  }

  release(handle: number): void {
    const chunk = this.#chunkOf(handle);
    const slot = (handle >>> 16) & 0xffff;
    this.#bytes -= chunk.slotBytes - chunk.rests[slot]!;
    chunk.generations[slot] = chunk.generations[slot]! + 1;
    chunk.rests[slot] = chunk.firstFree;
    chunk.firstFree = slot;
    chunk.used--;
    if (chunk.used === 0) this.#drop(chunk);
    else if (chunk.used === chunk.slots - 1) this.#link(chunk);
  }

  /** Returns the chunk of a live handle. Any other handle is a programming error of the caller. */
  #chunkOf(handle: number): Chunk {
    const chunk = this.#chunks[Math.floor(handle / CHUNK_FACTOR)] ?? null;
    invariant(chunk !== null, 'a body handle is live', { handle });
    const slot = (handle >>> 16) & 0xffff;
    const generation = handle & 0xffff;
    invariant((generation & 1) === 1, 'a body handle is live', { handle });
    invariant(chunk.generations[slot] === generation, 'a body handle is live', { handle });
    return chunk;
  }

  #openChunk(sizeClass: number): Chunk {
    const open = this.#open[sizeClass]!;
    if (open !== null) return open;
    const slotBytes = CLASS_BYTES[sizeClass]!;
    const small =
      slotBytes <= SMALL_CHUNK_BYTES[0] / 8
        ? SMALL_CHUNK_BYTES[Math.floor(this.#chunksOfClass[sizeClass]! / SMALL_CHUNKS)]
        : undefined;
    const chunk = this.#add(sizeClass, slotBytes, this.#buffer(small ?? CHUNK_BYTES));
    this.#chunksOfClass[sizeClass]!++;
    this.#link(chunk);
    return chunk;
  }

  #dedicatedChunk(length: number): Chunk {
    return this.#add(-1, length, this.#buffer(Math.ceil(length / DEDICATED_STEP) * DEDICATED_STEP));
  }

  #buffer(size: number): Buffer {
    const spares = this.#spares.get(size) ?? [];
    this.#spares.set(size, spares);
    while (spares.length > 0) {
      const buffer = spares.pop()!.deref();
      if (buffer !== undefined) return buffer;
    }
    return Buffer.allocUnsafeSlow(size);
  }

  #add(sizeClass: number, slotBytes: number, buffer: Buffer): Chunk {
    const id = this.#freeIds.pop() ?? this.#chunks.length;
    invariant(id < CHUNKS_MAX, 'the number of body chunks is within its limit', { id });
    // Each chunk starts with a different generation, so that a handle of an earlier chunk with this id is detected.
    this.#generation = (this.#generation + 7_918) & 0xffff;
    const chunk = new Chunk(id, sizeClass, slotBytes, buffer, this.#generation);
    this.#chunks[id] = chunk;
    this.#reserved += buffer.length;
    return chunk;
  }

  #drop(chunk: Chunk): void {
    this.#chunks[chunk.id] = null;
    this.#freeIds.push(chunk.id);
    this.#reserved -= chunk.buffer.length;
    this.#spares.get(chunk.buffer.length)!.push(new WeakRef(chunk.buffer));
    if (chunk.sizeClass < 0) return;
    // A chunk with a single slot was full, so it is in no list.
    if (chunk.slots > 1) this.#unlink(chunk);
    this.#chunksOfClass[chunk.sizeClass]!--;
  }

  #link(chunk: Chunk): void {
    const first = this.#open[chunk.sizeClass]!;
    chunk.next = first;
    chunk.previous = null;
    if (first !== null) first.previous = chunk;
    this.#open[chunk.sizeClass] = chunk;
  }

  #unlink(chunk: Chunk): void {
    if (chunk.previous === null) this.#open[chunk.sizeClass] = chunk.next;
    else chunk.previous.next = chunk.next;
    if (chunk.next !== null) chunk.next.previous = chunk.previous;
    chunk.next = null;
    chunk.previous = null;
  }
}

function sizeClasses(): number[] {
  const sizes: number[] = [];
  for (let size = SLOT_MIN; size < FINE_MAX; size += 8) sizes.push(size);
  for (let size = FINE_MAX; size < SLOT_MAX; size = Math.ceil((size * 1.25) / 8) * 8) sizes.push(size);
  sizes.push(SLOT_MAX);
  return sizes;
}

function classTable(): Uint8Array {
  const table = new Uint8Array(SLOT_MAX / 8 + 1);
  let sizeClass = 0;
  for (let eighths = 0; eighths < table.length; eighths++) {
    while (CLASS_BYTES[sizeClass]! < eighths * 8) sizeClass++;
    table[eighths] = sizeClass;
  }
  return table;
}

/** Creates an empty store of bodies outside the JavaScript heap. Using a handle that is not live breaks an invariant. */
export function createBodyStore(): OffHeapBodyStore {
  return new SlabBodies();
}
