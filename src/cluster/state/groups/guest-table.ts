import type { ByteReader } from '../../../shared/base/bytes.js';
import { f64, oneOf } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import type { Pages } from '../snapshot/page.js';
import type { Hash64 } from '../tables/hash.js';
import { hashEncoded, RowTable } from '../tables/row-table.js';
import type { Group } from './table.js';

/** The positions are stored. */
const GUEST_ENDINGS = ['succeeded', 'live', 'failed', 'skipped'] as const;
const GUEST = record({ seq: f64, groupSeq: f64, ending: oneOf('ending', GUEST_ENDINGS) });

/** A job for which a group waits although it is no member: see `guests.ts`. */
export class Guest {
  seq = 0;
  groupSeq = 0;
  /** The count of the group that includes the job. A success is in none. */
  ending: (typeof GUEST_ENDINGS)[number] = 'succeeded';

  constructor(readonly id: number) {}

  hash(into: Hash64): void {
    hashEncoded(into, GUEST, this);
  }
}

export class GuestTable {
  readonly rows: RowTable<Guest>;
  /** Each guest by the seqs of its job and its group, and the reverse. Jobs and groups share one sequence. */
  readonly #bySeq = new Map<number, Map<number, Guest>>();

  constructor(pages: Pages) {
    this.rows = new RowTable<Guest>(pages, 'guests', GUEST);
  }

  /** True for a job that is a guest, and for a group that has one. */
  has(seq: number): boolean {
    return this.#bySeq.size !== 0 && this.#bySeq.has(seq);
  }

  /** The rows of a job or a group, in an order that is the same on all replicas. */
  of(seq: number): Guest[] {
    return [...(this.#bySeq.get(seq)?.values() ?? [])].sort((a, b) => a.id - b.id);
  }

  /** The rows of a group and of its nested groups. */
  within(outer: Group): Guest[] {
    return this.#bySeq.size === 0 ? [] : outer.subtree.flatMap(({ seq }) => this.of(seq));
  }

  /** Returns the row of this pair, and creates it if necessary. */
  intern(seq: number, groupSeq: number): Guest {
    const known = this.#bySeq.get(seq)?.get(groupSeq);
    if (known !== undefined) return known;
    const guest = Object.assign(new Guest(this.rows.nextId), { seq, groupSeq });
    this.rows.add(guest);
    return this.#index(guest);
  }

  remove(guest: Guest): void {
    this.rows.remove(guest);
    for (const [own, other] of pairsOf(guest)) {
      const rows = this.#bySeq.get(own)!;
      rows.delete(other);
      if (rows.size === 0) this.#bySeq.delete(own);
    }
  }

  restore(number: number, reader: ByteReader, version: number): void {
    this.rows.restore(number, reader, version, (id) => this.#index(GUEST.readInto(reader, new Guest(id))));
  }

  #index(guest: Guest): Guest {
    for (const [own, other] of pairsOf(guest))
      this.#bySeq.set(own, (this.#bySeq.get(own) ?? new Map<number, Guest>()).set(other, guest));
    return guest;
  }
}

function pairsOf({ seq, groupSeq }: Guest): [number, number][] {
  return [
    [seq, groupSeq],
    [groupSeq, seq],
  ];
}
