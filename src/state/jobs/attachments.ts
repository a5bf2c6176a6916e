import { crc32 } from 'node:zlib';
import { ByteReader, type ByteWriter, NO_BYTES } from '../../base/bytes.js';
import type { Hash64 } from '../tables/hash.js';

/** Estimated memory of an attachment without its content, in bytes. */
const SLOT_BYTES = 256;
/** The same without a buffer of its own. */
const BLOCK_SLOT_BYTES = 96;

interface Slot {
  /** Never modified. A number is its offset in `#block`. */
  readonly content: Uint8Array | number;
  readonly length: number;
  readonly crc: number;
  /** Place in the page of the job that stored the content first. Only for this job does it count as retained bytes. */
  readonly payer: number;
  references: number;
}

/**
 * The stacks, logs, checkpoints and journals of the jobs of one page. Equal contents are stored once, so the jobs of an outage share their
 * stack. Replicated, and moved to disk, with the page. Ids start at 1; a new content gets the smallest free id.
 */
export class Attachments {
  /** Indexed by id - 1. The last slot is never free. */
  #slots: (Slot | null)[] = [];
  /** One buffer for all contents that were read with the page, and the number of slots that still use it. */
  #block: Uint8Array = NO_BYTES;
  #blockSlots = 0;
  readonly #memoryUse: { bytes: number };

  constructor(memoryUse: { bytes: number }) {
    this.#memoryUse = memoryUse;
  }

  get isEmpty(): boolean {
    return this.#slots.length === 0;
  }

  /** Undefined for the id 0. */
  get(id: number): Uint8Array | undefined {
    return id === 0 ? undefined : this.#contentOf(this.#slots[id - 1]!);
  }

  /** Size of the given attachments, as far as the job at this place pays for them. */
  bytesOf(place: number, ids: readonly number[]): number {
    let bytes = 0;
    for (const id of new Set(ids)) {
      const slot = this.#slots[id - 1];
      if (slot?.payer === place) bytes += slot.length;
    }
    return bytes;
  }

  /** Adds a reference of the job at this place to a copy of the content, and returns its id. */
  add(place: number, content: Uint8Array): number {
    const slots = this.#slots;
    const crc = crc32(content);
    let at = slots.findIndex(
      (slot) => slot?.crc === crc && Buffer.compare(this.#contentOf(slot), content) === 0,
    );
    if (at < 0) {
      at = slots.indexOf(null);
      if (at < 0) at = slots.length;
      this.#set(at, {
        content: new Uint8Array(content),
        length: content.length,
        crc,
        payer: place,
        references: 0,
      });
    }
    slots[at]!.references++;
    return at + 1;
  }

  /** Ignores the id 0. */
  release(id: number): void {
    if (id === 0 || --this.#slots[id - 1]!.references > 0) return;
    this.#set(id - 1, null);
    while (this.#slots.at(-1) === null) this.#slots.pop();
  }

  clear(): void {
    for (let at = 0; at < this.#slots.length; at++) this.#set(at, null);
    this.#slots = [];
  }

  /** Takes the contents of another page. They are shared, and do not count as memory. */
  copyFrom(other: Attachments): void {
    this.#slots = other.#slots.map((slot) => slot && { ...slot });
    this.#block = other.#block;
  }

  hash(into: Hash64): void {
    for (const slot of this.#slots) {
      into.u32(slot?.references ?? 0);
      into.u32(slot?.crc ?? 0);
      into.u32(slot?.payer ?? 0);
    }
  }

  /** Writes nothing if there are no attachments, so they must be the last part of their page. An image also has the checksums. */
  write(out: ByteWriter, isImage = false): void {
    for (const slot of this.#slots) {
      out.u32(slot?.references ?? 0);
      if (slot === null) continue;
      out.u8(slot.payer);
      out.bytes(this.#contentOf(slot));
      if (isImage) out.u32(slot.crc);
    }
  }

  /** Reads up to the end of the bytes. */
  read(source: ByteReader, isImage = false): void {
    if (source.left === 0) return;
    this.#block = new Uint8Array(source.raw(source.left));
    this.#memoryUse.bytes += this.#block.length;
    const reader = new ByteReader(this.#block);
    while (reader.left > 0) {
      const references = reader.u32();
      if (references === 0) {
        this.#slots.push(null);
        continue;
      }
      const payer = reader.u8();
      const length = reader.u32();
      const content = reader.position;
      reader.skip(length);
      const crc = isImage ? reader.u32() : crc32(this.#block.subarray(content, content + length));
      this.#slots.push({ content, length, crc, payer, references });
      this.#memoryUse.bytes += BLOCK_SLOT_BYTES;
      this.#blockSlots++;
    }
  }

  #contentOf({ content, length }: Slot): Uint8Array {
    return typeof content === 'number' ? this.#block.subarray(content, content + length) : content;
  }

  #set(at: number, slot: Slot | null): void {
    if (typeof this.#slots[at]?.content === 'number' && --this.#blockSlots === 0) {
      this.#memoryUse.bytes -= this.#block.length;
      this.#block = NO_BYTES;
    }
    this.#memoryUse.bytes += memoryOf(slot) - memoryOf(this.#slots[at]);
    this.#slots[at] = slot;
  }
}

function memoryOf(slot: Slot | null | undefined): number {
  if (!slot) return 0;
  return typeof slot.content === 'number' ? BLOCK_SLOT_BYTES : SLOT_BYTES + slot.length;
}
