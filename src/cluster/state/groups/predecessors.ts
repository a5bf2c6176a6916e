import type { ByteReader } from '../../../shared/base/bytes.js';
import { f64, oneOf } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import type { Cohort } from '../flow/cohorts.js';
import type { Pages } from '../snapshot/page.js';
import type { Hash64 } from '../tables/hash.js';
import { RowTable } from '../tables/row-table.js';
import { ENDINGS, type Ending } from './types.js';

const PREDECESSOR = record({ seq: f64, ending: oneOf('ending', ENDINGS) });

/** A job or group that conditions name. The row outlasts its record, for as long as a cohort has such a condition. */
export class Predecessor {
  // Derived.
  /** Their order differs between replicas. */
  readonly dependents = new Set<Cohort>();
  /** Number of conditions of cohorts with live jobs, and of cohorts with records of jobs that have not succeeded. */
  live = 0;
  unsucceeded = 0;

  constructor(
    readonly id: number,
    readonly seq: number,
    public ending: Ending,
  ) {}

  hash(into: Hash64): void {
    into.whole(this.seq);
    into.u32(ENDINGS.indexOf(this.ending));
  }
}

export class PredecessorTable {
  readonly rows: RowTable<Predecessor>;
  readonly #bySeq = new Map<number, Predecessor>();

  constructor(pages: Pages) {
    this.rows = new RowTable<Predecessor>(pages, 'predecessors', PREDECESSOR);
  }

  get(seq: number): Predecessor | undefined {
    return this.#bySeq.size === 0 ? undefined : this.#bySeq.get(seq);
  }

  add(seq: number, ending: Ending): Predecessor {
    const row = new Predecessor(this.rows.nextId, seq, ending);
    this.rows.add(row);
    this.#bySeq.set(seq, row);
    return row;
  }

  remove(row: Predecessor): void {
    this.rows.remove(row);
    this.#bySeq.delete(row.seq);
  }

  restore(number: number, reader: ByteReader, version: number): void {
    this.rows.restore(number, reader, version, (id) => {
      const { seq, ending } = PREDECESSOR.read(reader);
      const row = new Predecessor(id, seq, ending);
      this.#bySeq.set(seq, row);
      return row;
    });
  }
}
