import type { Random } from '../../src/shared/common/random.js';

const SECTOR_BYTES = 512;

/** A write that no sync has covered. `bytes` null: a truncation to `position`. */
export interface UnsyncedWrite {
  readonly position: number;
  readonly bytes: Buffer | null;
}

/** The byte ranges of an unsynced write that became durable. Offsets count from the start of the write; `to` is exclusive. */
export type Ranges = readonly (readonly [from: number, to: number])[];

/** A growing byte array. `bytes` may be longer than `size`; from `size` on, `bytes` contains zeros. */
class Content {
  bytes = Buffer.alloc(0);
  size = 0;

  write(bytes: Buffer, position: number): void {
    this.resize(Math.max(this.size, position + bytes.length));
    bytes.copy(this.bytes, position);
  }

  resize(size: number): void {
    if (size > this.bytes.length) {
      // Allocates twice the size, so that small appends do not copy the file each time.
      const grown = Buffer.alloc(size * 2);
      this.bytes.copy(grown, 0, 0, this.size);
      this.bytes = grown;
    }
    if (size < this.size) this.bytes.fill(0, size, this.size);
    this.size = size;
  }

  apply(change: UnsyncedWrite): void {
    if (change.bytes === null) this.resize(change.position);
    else this.write(change.bytes, change.position);
  }
}

/** Holds the visible and the durable content of a file, and the changes between them. */
export class MemoryFile {
  readonly #visible = new Content();
  readonly #durable = new Content();
  #unsynced: UnsyncedWrite[] = [];
  /** Writes whose sync failed. A later successful sync does not make them durable; only a new write of the same bytes does. */
  #uncertain: UnsyncedWrite[] = [];

  get size(): number {
    return this.#visible.size;
  }

  get hasUnsynced(): boolean {
    return this.#unsynced.length > 0 || this.#uncertain.length > 0;
  }

  /** All writes that may be lost, in the order in which they were made. */
  get unsynced(): readonly UnsyncedWrite[] {
    return [...this.#uncertain, ...this.#unsynced];
  }

  /** Stores `bytes` without copying. The caller must not change them afterwards. */
  write(bytes: Buffer, position: number): void {
    this.#apply({ position, bytes });
  }

  truncate(length: number): void {
    this.#apply({ position: length, bytes: null });
  }

  read(position: number, length: number): Buffer {
    const end = Math.min(position + length, this.#visible.size);
    return end <= position ? Buffer.alloc(0) : Buffer.from(this.#visible.bytes.subarray(position, end));
  }

  /** Returns the number of bytes read. */
  readInto(position: number, target: Uint8Array): number {
    const end = Math.min(position + target.length, this.#visible.size);
    if (end <= position) return 0;
    target.set(this.#visible.bytes.subarray(position, end));
    return end - position;
  }

  content(): Buffer {
    return this.read(0, this.#visible.size);
  }

  sync(): void {
    for (const change of this.#unsynced) {
      this.#durable.apply(change);
      if (this.#uncertain.length > 0)
        this.#uncertain = this.#uncertain.flatMap((old) => remainder(old, change));
    }
    this.#unsynced = [];
  }

  /** Simulates a failed sync: the kernel marks the pages as clean although they may not be on the disk. */
  failSync(): void {
    this.#uncertain.push(...this.#unsynced);
    this.#unsynced = [];
  }

  copy(): MemoryFile {
    const copy = new MemoryFile();
    copy.#visible.write(this.content(), 0);
    copy.#durable.write(this.#durable.bytes.subarray(0, this.#durable.size), 0);
    copy.#unsynced = [...this.#unsynced];
    copy.#uncertain = [...this.#uncertain];
    return copy;
  }

  /**
   * Simulates a power loss. `pieces` selects what survives of each write in `unsynced`. A truncation survives if it has any
   * piece.
   */
  crashKeeping(pieces: readonly Ranges[]): void {
    this.unsynced.forEach(({ position, bytes }, at) => {
      for (const [from, to] of pieces[at] ?? []) {
        if (bytes === null) this.#durable.resize(position);
        else this.#durable.write(bytes.subarray(from, to), position + from);
      }
    });
    this.#resetToDurable();
  }

  flipBit(offset: number, bit: number): void {
    for (const content of [this.#visible, this.#durable]) {
      if (offset < content.size) content.bytes[offset]! ^= 1 << bit;
    }
  }

  /**
   * Simulates a power loss. Each unsynced sector survives at random. `tear`: the last write may survive only in part of a
   * sector. Returns the number of bytes lost.
   */
  crash(random: Random, tear: boolean): number {
    const unsynced = this.unsynced;
    const last = unsynced.length - 1;
    let lost = 0;
    unsynced.forEach((change, at) => {
      const { bytes, position } = change;
      if (bytes === null) {
        if (random.below(2) === 0) this.#durable.apply(change);
        return;
      }
      for (let from = 0; from < bytes.length; ) {
        const to = Math.min(bytes.length, from + SECTOR_BYTES - ((position + from) % SECTOR_BYTES));
        const torn = tear && at === last && random.below(4) === 0;
        const end = torn ? from + random.below(to - from) : to;
        const kept = end > from && random.below(2) === 0;
        if (kept) this.#durable.write(bytes.subarray(from, end), position + from);
        lost += to - (kept ? end : from);
        from = to;
      }
    });
    this.#resetToDurable();
    return lost;
  }

  /** Resets the visible content to the durable one. */
  #resetToDurable(): void {
    this.#unsynced = [];
    this.#uncertain = [];
    this.#visible.resize(0);
    this.#visible.write(this.#durable.bytes.subarray(0, this.#durable.size), 0);
  }

  #apply(change: UnsyncedWrite): void {
    this.#visible.apply(change);
    this.#unsynced.push(change);
  }
}

/** Returns the parts of `old` that the later, durable change has not overwritten. */
function remainder(old: UnsyncedWrite, later: UnsyncedWrite): UnsyncedWrite[] {
  if (old.bytes === null) return later.bytes === null ? [] : [old];
  const end = old.position + old.bytes.length;
  const from = later.position;
  const to = later.bytes === null ? Number.POSITIVE_INFINITY : from + later.bytes.length;
  if (to <= old.position || from >= end) return [old];
  const left: UnsyncedWrite[] = [];
  if (from > old.position) {
    left.push({ position: old.position, bytes: old.bytes.subarray(0, from - old.position) });
  }
  if (to < end) left.push({ position: to, bytes: old.bytes.subarray(to - old.position) });
  return left;
}
