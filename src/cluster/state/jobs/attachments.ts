import { crc32 } from 'node:zlib';
import { ByteReader, type ByteWriter, NO_BYTES } from '../../../shared/base/bytes.js';
import type { Hash64 } from '../tables/hash.js';

/** Estimated memory of an attachment without its content, in bytes. */
const SLOT_BYTES = 256;
/** The same without a buffer of its own. */
const BLOCK_SLOT_BYTES = 32;
/** Largest content that `pack` copies. */
const PACKED_BYTES_MAX = 4_096;

/**
 * The numbers of a slot. A free one has only zeros. `PAYER` is the place in the page of the job that stored the content first. Only for
 * this job does it count as retained bytes. `OFFSET` is the position of the content in the block, unless it has a buffer of its own.
 */
const [REFERENCES, CRC, PAYER, LENGTH, OFFSET, FIELDS] = [0, 1, 2, 3, 4, 5];
const NO_SLOTS = new Uint32Array(0);

/**
 * The stacks, logs, checkpoints and journals of the jobs of one page. Equal contents are stored once, so the jobs of an outage share their
 * stack. Replicated, and moved to disk, with the page. Ids start at 1; a new content gets the smallest free id.
 */
export class Attachments {
  /** Indexed by id - 1. The last of the `#count` slots is never free. */
  #slots = NO_SLOTS;
  #count = 0;
  /** The contents with a buffer of their own, by slot. Contents are never modified. */
  #own: Map<number, Uint8Array> | null = null;
  /** One buffer for all contents that were read with the page or packed, and the number of slots that still use it. */
  #block: Uint8Array = NO_BYTES;
  #blockSlots = 0;
  readonly #memoryUse: { bytes: number };

  constructor(memoryUse: { bytes: number }) {
    this.#memoryUse = memoryUse;
  }

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  /** Undefined for the id 0. */
  get(id: number): Uint8Array | undefined {
    return id === 0 ? undefined : this.#contentOf(id - 1);
  }

  /** Size of the given attachments, as far as the job at this place pays for them. */
  bytesOf(place: number, ids: readonly number[]): number {
    let bytes = 0;
    for (const id of new Set(ids))
      if (id !== 0 && this.#field(id - 1, PAYER) === place) bytes += this.#field(id - 1, LENGTH);
    return bytes;
  }

  /** Adds a reference of the job at this place to a copy of the content, and returns its id. */
  add(place: number, content: Uint8Array): number {
    const crc = crc32(content);
    let free = this.#count;
    for (let at = 0; at < this.#count; at++) {
      if (this.#field(at, REFERENCES) === 0) free = Math.min(free, at);
      else if (this.#field(at, CRC) === crc && Buffer.compare(this.#contentOf(at), content) === 0) {
        this.#slots[at * FIELDS + REFERENCES]!++;
        return at + 1;
      }
    }
    this.#set(free, [1, crc, place, content.length]);
    this.#own = (this.#own ?? new Map()).set(free, new Uint8Array(content));
    this.#memoryUse.bytes += SLOT_BYTES + content.length;
    return free + 1;
  }

  /** Ignores the id 0. */
  release(id: number): void {
    if (id === 0 || --this.#slots[(id - 1) * FIELDS + REFERENCES]! > 0) return;
    this.#dropContent(id - 1);
    this.#slots.fill(0, (id - 1) * FIELDS, id * FIELDS);
    while (this.#count > 0 && this.#field(this.#count - 1, REFERENCES) === 0) this.#count--;
  }

  clear(): void {
    for (const at of this.#used()) this.#dropContent(at);
    this.#slots = NO_SLOTS;
    this.#count = 0;
    this.#own = null;
  }

  /** Moves the small contents into one block, so that they need no objects. Leaves a block with large contents as it is. */
  pack(): void {
    const small = this.#used().filter((at) => this.#field(at, LENGTH) <= PACKED_BYTES_MAX);
    const inBlock = small.filter((at) => !this.#own?.has(at)).length;
    if (inBlock === small.length || inBlock < this.#blockSlots) return;
    const block = new Uint8Array(small.reduce((sum, at) => sum + this.#field(at, LENGTH), 0));
    let offset = 0;
    for (const at of small) {
      block.set(this.#contentOf(at), offset);
      this.#dropContent(at);
      this.#slots[at * FIELDS + OFFSET] = offset;
      offset += this.#field(at, LENGTH);
    }
    this.#setBlock(block, small.length);
  }

  /** Takes the contents of another page. They are shared, and do not count as memory. */
  copyFrom(other: Attachments): void {
    if (other.isEmpty) return;
    this.#slots = other.#slots.slice();
    this.#count = other.#count;
    this.#own = new Map(other.#own);
    this.#block = other.#block;
  }

  hash(into: Hash64): void {
    for (let at = 0; at < this.#count; at++) {
      into.u32(this.#field(at, REFERENCES));
      into.u32(this.#field(at, CRC));
      into.u32(this.#field(at, PAYER));
    }
  }

  /** Writes nothing if there are no attachments, so they must be the last part of their page. An image also has the checksums. */
  write(out: ByteWriter, isImage = false): void {
    for (let at = 0; at < this.#count; at++) {
      out.u32(this.#field(at, REFERENCES));
      if (this.#field(at, REFERENCES) === 0) continue;
      out.u8(this.#field(at, PAYER));
      out.bytes(this.#contentOf(at));
      if (isImage) out.u32(this.#field(at, CRC));
    }
  }

  /** Reads up to the end of the bytes. */
  read(source: ByteReader, isImage = false): void {
    if (source.left === 0) return;
    const block = new Uint8Array(source.raw(source.left));
    let used = 0;
    for (let at = 0, reader = new ByteReader(block); reader.left > 0; at++) {
      const references = reader.u32();
      if (references === 0) continue;
      const payer = reader.u8();
      const length = reader.u32();
      const offset = reader.position;
      reader.skip(length);
      const crc = isImage ? reader.u32() : crc32(block.subarray(offset, offset + length));
      this.#set(at, [references, crc, payer, length, offset]);
      used++;
    }
    this.#setBlock(block, used);
  }

  #field(at: number, field: number): number {
    return this.#slots[at * FIELDS + field]!;
  }

  #used(): number[] {
    return [...Array(this.#count).keys()].filter((at) => this.#field(at, REFERENCES) > 0);
  }

  #contentOf(at: number): Uint8Array {
    const offset = this.#field(at, OFFSET);
    return this.#own?.get(at) ?? this.#block.subarray(offset, offset + this.#field(at, LENGTH));
  }

  #set(at: number, numbers: readonly number[]): void {
    if (at * FIELDS >= this.#slots.length) {
      const before = this.#slots;
      this.#slots = new Uint32Array(Math.max(2, 2 * at) * FIELDS);
      this.#slots.set(before);
    }
    this.#slots.set(numbers, at * FIELDS);
    this.#count = Math.max(this.#count, at + 1);
  }

  #dropContent(at: number): void {
    if (this.#own?.delete(at)) this.#memoryUse.bytes -= SLOT_BYTES + this.#field(at, LENGTH);
    else this.#setBlock(this.#blockSlots > 1 ? this.#block : NO_BYTES, this.#blockSlots - 1);
  }

  #setBlock(block: Uint8Array, slots: number): void {
    this.#memoryUse.bytes +=
      block.length - this.#block.length + (slots - this.#blockSlots) * BLOCK_SLOT_BYTES;
    this.#block = block;
    this.#blockSlots = slots;
  }
}
