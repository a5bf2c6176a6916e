import { END_STATES, kindOf } from '../feed/end-index.js';
import type { FunctionState, FunctionTable } from '../functions.js';
import type { Namespace } from '../quotas/table.js';
import { TimerHeap } from '../tables/timer-heap.js';
import { FAILED, SUCCEEDED } from './fields.js';
import type { JobList } from './table.js';

/** The part of `JobRecord` that the amounts read. */
interface EndedJob {
  readonly fn: FunctionState;
  readonly seq: number;
  readonly state: number;
  readonly finishedWall: number;
  readonly isUnacknowledged: boolean;
  readonly extras: { readonly hasStoppedKey: boolean } | null;
}

/** The ended jobs of a function from which the oldest is evicted: those of one end state, or the failed ones without a need of attention. */
export type Group = JobList | SettledJobs;

/**
 * The amounts of the ended jobs, in groups. Derived from the records only, so all replicas get the same results, even after a
 * restore.
 */
export class RetainedJobs {
  /** Number of jobs with `FLAG_SPARED`. No other amount includes them. */
  spared = 0;
  /** By the id of their function. */
  readonly #settled = new Map<number, SettledJobs>();
  readonly byJobs = new Measure(this.#settled);
  /** Size of the payloads, results and attachments. `attention` lacks the blobs. */
  readonly byBytes = new Measure(this.#settled);
  /** Size of the blobs of the jobs that need attention. */
  readonly files = new Ranking(listOf);

  /** Updates the amounts for one ended job. `jobs` is 1 if the job is added, -1 if it is removed. `bytes` includes `blobBytes`. */
  change(job: EndedJob, jobs: 1 | -1, bytes: number, blobBytes: number): void {
    const { fn, state } = job;
    const key = kindOf(fn.id, state);
    this.#add(state === FAILED ? 'failed' : 'others', key, jobs, bytes);
    const needsAttention = state === FAILED && (job.isUnacknowledged || job.extras?.hasStoppedKey === true);
    if (!needsAttention) {
      fn.space.endedJobs += jobs;
      fn.space.endedBytes += jobs * bytes;
    }
    if (state !== FAILED) return;
    if (needsAttention) {
      this.#add('attention', key, jobs, bytes - blobBytes);
      this.files.add(key, jobs * blobBytes);
      return;
    }
    this.#add('settled', key, jobs, bytes);
    this.#changeSettled(fn, job, jobs);
  }

  /** Size of the jobs of a function that need attention: of their blobs, and of all else. */
  attentionBytes({ id }: FunctionState, part: 'blobs' | 'inline'): number {
    const ranking = part === 'blobs' ? this.files : this.byBytes.attention;
    return ranking.amountOf(kindOf(id, FAILED));
  }

  #add(part: 'failed' | 'others' | 'attention' | 'settled', key: number, jobs: 1 | -1, bytes: number): void {
    this.byJobs[part].add(key, jobs);
    if (bytes !== 0) this.byBytes[part].add(key, jobs * bytes);
  }

  #changeSettled({ id }: FunctionState, job: EndedJob, jobs: 1 | -1): void {
    const settled = this.#settled.get(id) ?? new SettledJobs();
    if (jobs === 1) settled.add(job);
    else settled.remove(job);
    if (settled.first === 0) this.#settled.delete(id);
    else this.#settled.set(id, settled);
  }
}

/** The failed jobs of a function that need no attention, sorted by their ends. They stay in the list of its failed jobs. */
export class SettledJobs {
  readonly #heap = new TimerHeap(4);
  readonly #handles = new Map<number, number>();

  /** Seq of the job that ended first; 0: none. */
  get first(): number {
    return this.#heap.key;
  }

  get firstEndedWall(): number {
    return this.#heap.due;
  }

  add({ seq, finishedWall }: EndedJob): void {
    this.#handles.set(seq, this.#heap.add(finishedWall, seq));
  }

  remove({ seq }: EndedJob): void {
    this.#heap.remove(this.#handles.get(seq)!);
    this.#handles.delete(seq);
  }
}

/** The groups of failed jobs and of all other ended jobs, in one unit. `attention` and `settled` are the two parts of `failed`. */
class Measure {
  readonly failed = new Ranking(listOf);
  readonly others = new Ranking(listOf);
  readonly attention = new Ranking(listOf);
  readonly settled: Ranking<SettledJobs>;

  constructor(settled: ReadonlyMap<number, SettledJobs>) {
    this.settled = new Ranking((_, key) => settled.get(Math.floor(key / END_STATES))!);
  }

  get total(): number {
    return this.failed.total + this.others.total;
  }

  /** As `Ranking.largest`, among the groups of `others` and of this part. */
  largest(functions: FunctionTable, part: 'failed' | 'settled'): Group | null {
    return (this[part].precedes(this.others) ? this[part] : this.others).largest(functions);
  }

  /** As `largest` for the part `settled`, among the groups of one namespace. */
  largestIn(functions: FunctionTable, space: Namespace): Group | null {
    const [other, settled] = [
      this.others.keyOf(functions, 0, space),
      this.settled.keyOf(functions, 0, space),
    ];
    if (this.settled.amountOf(settled) > this.others.amountOf(other))
      return this.settled.groupOf(functions, settled);
    return other === 0 ? null : listOf(functions, other);
  }
}

/**
 * Sorts groups by an amount. Amounts are rounded down to a power of two before they are compared, so the order is exact only to within
 * a factor of two. In a tie, the smaller function id wins.
 */
class Ranking<G extends Group> {
  total = 0;
  readonly #heap = new TimerHeap();
  /** Amount of each group, and its handle in `#heap`. */
  #amounts = new Float64Array(64 * END_STATES);
  #handles = new Uint32Array(64 * END_STATES);

  constructor(readonly groupOf: (functions: FunctionTable, key: number) => G) {}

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

  amountOf(key: number): number {
    return this.#amounts[key] ?? 0;
  }

  /** Null if there is no group. */
  largest(functions: FunctionTable): G | null {
    const { key } = this.#heap;
    return key === 0 ? null : this.groupOf(functions, key);
  }

  /** As `largest`, among the groups above the amount `least` that pass the test. Reads only groups above half of that amount. */
  largestOf(
    functions: FunctionTable,
    least: number,
    test: (group: G) => boolean,
    space: Namespace | null = null,
  ): G | null {
    const key = this.keyOf(functions, least, space, test);
    return key === 0 ? null : this.groupOf(functions, key);
  }

  /** The key of the group that `largestOf` returns; 0: none. `space` null: any namespace. */
  keyOf(
    functions: FunctionTable,
    least: number,
    space: Namespace | null,
    test?: (group: G) => boolean,
  ): number {
    const passes = (key: number): boolean =>
      this.#amounts[key]! > least &&
      (space === null || functions.byId(Math.floor(key / END_STATES)).space === space) &&
      (test?.(this.groupOf(functions, key)) ?? true);
    return this.#heap.find(rankOf(Math.ceil(least)), passes);
  }

  /** True if the largest group of this ranking comes before that of the other. */
  precedes(other: Ranking<Group>): boolean {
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

function listOf(functions: FunctionTable, key: number): JobList {
  return functions.byId(Math.floor(key / END_STATES)).endedList((key % END_STATES) + SUCCEEDED);
}

/**
 * Returns -floor(log2(amount)), computed without floating-point errors. The value is negated because the heap returns the
 * smallest value first. Returns 1 for 0.
 */
function rankOf(amount: number): number {
  if (amount === 0) return 1;
  return amount < 2 ** 31 ? Math.clz32(amount) - 31 : Math.clz32(amount / 2 ** 31) - 62;
}
