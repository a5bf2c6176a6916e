import type { FunctionState, FunctionTable } from '../functions.js';
import { TimerHeap } from '../tables/timer-heap.js';
import { FAILED, SUCCEEDED } from './fields.js';
import type { JobList } from './table.js';

const END_STATES = 4;

/**
 * The amounts of the ended jobs, in groups by function and end state. Derived from the records only, so all replicas get the same
 * results, even after a restore.
 */
export class RetainedJobs {
  /** Number of jobs with `FLAG_SPARED`. No other amount includes them. */
  spared = 0;
  readonly byJobs = new Measure();
  /** Size of the payloads, results and attachments. */
  readonly byBytes = new Measure();

  /** Updates the amounts for one ended job. `jobs` is 1 if the job is added, -1 if it is removed. */
  change(fn: FunctionState, endState: number, jobs: 1 | -1, bytes: number): void {
    const key = fn.id * END_STATES + endState - SUCCEEDED;
    const part = endState === FAILED ? 'failed' : 'others';
    this.byJobs[part].add(key, jobs);
    if (bytes !== 0) this.byBytes[part].add(key, jobs * bytes);
  }
}

/** The groups of failed jobs and of all other ended jobs, in one unit. */
class Measure {
  readonly failed = new Ranking();
  readonly others = new Ranking();

  get total(): number {
    return this.failed.total + this.others.total;
  }

  /** As `Ranking.largest`, among all groups. */
  largest(functions: FunctionTable): JobList | null {
    return (this.failed.precedes(this.others) ? this.failed : this.others).largest(functions);
  }
}

/**
 * Sorts groups by an amount. Amounts are rounded down to a power of two before they are compared, so the order is exact only to within
 * a factor of two. In a tie, the smaller function id wins.
 */
class Ranking {
  total = 0;
  readonly #heap = new TimerHeap();
  /** Amount of each group, and its handle in `#heap`. */
  #amounts = new Float64Array(64 * END_STATES);
  #handles = new Uint32Array(64 * END_STATES);

  add(key: number, more: number): void {
    if (key >= this.#amounts.length) this.#grow(key + 1);
    const before = this.#amounts[key]!;
    const after = before + more;
    this.#amounts[key] = after;
    this.total += more;
    const rank = rankOf(after);
    if (rank === rankOf(before)) return;
    if (before > 0) this.#heap.remove(this.#handles[key]!);
    if (after > 0) this.#handles[key] = this.#heap.add(rank, key);
  }

  /** The list of the largest group; null if there is none. The list starts with the job that ended first. */
  largest(functions: FunctionTable): JobList | null {
    return listOf(functions, this.#heap.key);
  }

  /** As `largest`, among the groups above the amount `least` that pass the test. Reads only groups above half of that amount. */
  largestOf(functions: FunctionTable, least: number, test: (group: JobList) => boolean): JobList | null {
    const passes = (key: number): boolean => this.#amounts[key]! > least && test(listOf(functions, key)!);
    return listOf(functions, this.#heap.find(rankOf(Math.ceil(least)), passes));
  }

  /** True if the largest group of this ranking comes before that of the other. */
  precedes(other: Ranking): boolean {
    const { due, key } = other.#heap;
    return this.#heap.due < due || (this.#heap.due === due && this.#heap.key < key);
  }

  #grow(least: number): void {
    const amounts = new Float64Array(Math.max(least, this.#amounts.length * 2));
    const handles = new Uint32Array(amounts.length);
    amounts.set(this.#amounts);
    handles.set(this.#handles);
    this.#amounts = amounts;
    this.#handles = handles;
  }
}

function listOf(functions: FunctionTable, key: number): JobList | null {
  return key === 0
    ? null
    : functions.byId(Math.floor(key / END_STATES)).endedList((key % END_STATES) + SUCCEEDED);
}

/**
 * Returns -floor(log2(amount)), computed without floating-point errors. The value is negated because the heap returns the
 * smallest value first. Returns 1 for 0.
 */
function rankOf(amount: number): number {
  if (amount === 0) return 1;
  return amount < 2 ** 31 ? Math.clz32(amount) - 31 : Math.clz32(amount / 2 ** 31) - 62;
}
