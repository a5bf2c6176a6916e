import { invariant } from '../../../shared/base/invariant.js';
import { firstAtLeast } from '../../../shared/base/search.js';
import { SUCCEEDED } from '../jobs/fields.js';

export const END_STATES = 4;
const LEAST_ROOM = 256;
/** The kind of an entry whose job is gone. No function has the id 0. */
const HOLE = 0;

/** The part of `JobRecord` that the index reads. */
interface EndedJob {
  readonly endOrder: number;
  readonly seq: number;
  readonly state: number;
  readonly fn: { readonly id: number };
}

/** Stands for a function and an end state. */
export function kindOf(functionId: number, state: number): number {
  return functionId * END_STATES + state - SUCCEEDED;
}

/** The stored ended jobs in the order of their ends, with 20 bytes for each. Derived from the records. */
export class EndIndex {
  /** Columns of the first `length` entries: `JobRecord.endOrder`, which ascends, the seq, and `kindOf`. */
  orders = new Float64Array(LEAST_ROOM);
  seqs = new Float64Array(LEAST_ROOM);
  kinds = new Uint32Array(LEAST_ROOM);
  length = 0;
  #holes = 0;

  /** Position of the first entry with at least this order. */
  find(order: number): number {
    return firstAtLeast(this.orders, order, 0, this.length);
  }

  /** A restore adds its jobs in any order, and then calls `sort`. */
  add(job: EndedJob): void {
    if (this.length === this.orders.length) this.#copy(null);
    this.orders[this.length] = job.endOrder;
    this.seqs[this.length] = job.seq;
    this.kinds[this.length++] = kindOf(job.fn.id, job.state);
  }

  remove({ endOrder, seq }: EndedJob): void {
    const at = this.find(endOrder);
    invariant(this.seqs[at] === seq && at < this.length, 'each ended job is in the index of ends', { seq });
    this.kinds[at] = HOLE;
    if (++this.#holes > LEAST_ROOM + this.length / 2) this.#copy(null);
  }

  sort(): void {
    const orders = this.orders.subarray(0, this.length);
    if (orders.every((order, at) => at === 0 || orders[at - 1]! < order)) return;
    this.#copy(Uint32Array.from(orders, (_, at) => at).sort((a, b) => orders[a]! - orders[b]!));
  }

  /** Copies the entries without the holes, from these positions or else in their order, and leaves room for more. */
  #copy(positions: Uint32Array | null): void {
    const { orders, seqs, kinds, length } = this;
    const room = LEAST_ROOM + Math.ceil((length - this.#holes) * 1.5);
    this.orders = new Float64Array(room);
    this.seqs = new Float64Array(room);
    this.kinds = new Uint32Array(room);
    this.length = this.#holes = 0;
    for (let i = 0; i < length; i++) {
      const at = positions === null ? i : positions[i]!;
      if (kinds[at] === HOLE) continue;
      this.orders[this.length] = orders[at]!;
      this.seqs[this.length] = seqs[at]!;
      this.kinds[this.length++] = kinds[at]!;
    }
  }
}
