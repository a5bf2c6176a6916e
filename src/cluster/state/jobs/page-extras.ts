import { ByteReader, ByteWriter, NO_BYTES } from '../../../shared/base/bytes.js';
import { EXTRAS, type Extras, extrasBytes, newExtras } from './extras.js';

const LENGTH_BYTES = 4;
const scratch = new ByteWriter();
const packing = new ByteWriter();

/**
 * The extras of the jobs of one page, by row. After a load from disk or `pack`, they stay encoded until their job is used, because a
 * job that becomes due in random order would otherwise decode and encode those of its 255 neighbours.
 */
export class PageExtras {
  /** A number is the offset in `#block` of the encoded extras, which follow their length. Those never have waiters. */
  #rows: (Extras | number | null)[];
  /** Never modified. Released with the last encoded row. */
  #block = NO_BYTES;
  #encodedRows = 0;
  /** Number of rows that have become objects since the latest `pack`. */
  unpacked = 0;
  readonly #memoryUse: { bytes: number };

  constructor(capacity: number, memoryUse: { bytes: number }) {
    this.#rows = new Array(capacity).fill(null);
    this.#memoryUse = memoryUse;
  }

  get hasWaiters(): boolean {
    return this.#rows.some(hasWaiters);
  }

  has(row: number): boolean {
    return (this.#rows[row] ?? null) !== null;
  }

  get(row: number): Extras | null {
    const found = this.#rows[row] ?? null;
    if (typeof found !== 'number') return found;
    const extras = EXTRAS.readInto(new ByteReader(this.#encodedAt(found)), newExtras());
    this.set(row, extras);
    return extras;
  }

  set(row: number, extras: Extras | null): void {
    const before = this.#rows[row] ?? null;
    this.#rows[row] = extras;
    if (extras !== null) this.unpacked++;
    this.#memoryUse.bytes += extrasBytes(extras);
    if (typeof before !== 'number') this.#memoryUse.bytes -= extrasBytes(before);
    else if (--this.#encodedRows === 0) this.#setBlock(NO_BYTES);
  }

  clear(): void {
    for (let row = 0; row < this.#rows.length; row++) this.set(row, null);
  }

  /** Encodes all rows without waiters. No `Extras` of the page may be in use. */
  pack(): void {
    const rows = [...this.#rows.keys()].filter((row) => this.has(row) && !hasWaiters(this.#rows[row]!));
    packing.reset();
    for (const row of rows) {
      const at = packing.length + LENGTH_BYTES;
      packing.bytes(this.encoded(row));
      this.set(row, null);
      this.#rows[row] = at;
    }
    // A part of the shared pool of small buffers would keep all of it in memory.
    this.#setBlock(Buffer.from(new Uint8Array(packing.view()).buffer));
    this.#encodedRows = rows.length;
    this.unpacked = 0;
  }

  /** The stored form of a row that has extras. Valid until the next call. */
  encoded(row: number): Uint8Array {
    const found = this.#rows[row]!;
    if (typeof found === 'number') return this.#encodedAt(found);
    scratch.reset();
    EXTRAS.write(scratch, found);
    return scratch.view();
  }

  /** Moves the given rows, which must be all that are used, to the rows from 0 on. */
  repack(used: Int16Array, capacity: number): void {
    const before = this.#rows;
    this.#rows = new Array(capacity).fill(null);
    for (let row = 0; row < used.length; row++) this.#rows[row] = before[used[row]!] ?? null;
  }

  /** Returns a copy for a snapshot, with the given rows from row 0 on. It does not count as memory, and is only encoded. */
  copy(used: Int16Array): PageExtras {
    const copy = new PageExtras(0, { bytes: 0 });
    copy.#block = this.#block;
    for (const row of used) {
      const found = this.#rows[row] ?? null;
      copy.#rows.push(typeof found === 'number' ? found : found && { ...found });
    }
    return copy;
  }

  /** `rows`: as in `JobPage`. */
  writeImage(rows: Int16Array, out: ByteWriter): void {
    for (const row of rows) {
      if (row < 0) continue;
      out.u8(hasWaiters(this.#rows[row] ?? null) ? 1 : 0);
      out.bytes(this.has(row) ? this.encoded(row) : NO_BYTES);
    }
  }

  /** Reads the bytes of `writeImage` into the rows from 0 on. */
  readImage(image: Uint8Array): void {
    const block = Buffer.from(image);
    const withWaiters: number[] = [];
    for (let at = 0, row = 0; at < block.length; row++) {
      if (block[at++] === 1) withWaiters.push(row);
      const length = block.readUInt32LE(at);
      at += LENGTH_BYTES;
      if (length === 0) continue;
      this.#rows[row] = at;
      this.#encodedRows++;
      at += length;
    }
    if (this.#encodedRows > 0) this.#setBlock(block);
    for (const row of withWaiters) this.get(row);
  }

  #encodedAt(at: number): Uint8Array {
    return this.#block.subarray(at, at + this.#block.readUInt32LE(at - LENGTH_BYTES));
  }

  #setBlock(block: Buffer): void {
    this.#memoryUse.bytes += block.length - this.#block.length;
    this.#block = block;
  }
}

function hasWaiters(extras: Extras | number | null): boolean {
  return typeof extras === 'object' && extras !== null && extras.waiters.length > 0;
}
