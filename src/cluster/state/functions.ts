import type { ByteReader } from '../../shared/base/bytes.js';
import type { Scope } from './access/types.js';
import { defaultsInForce } from './defaults.js';
import { converted, count, f64, list, repeated, text, u8 } from './encoding/format.js';
import { bit, fieldsIf, flags, record, storedIf, unless } from './encoding/record-format.js';
import { QUEUE_DEFAULTS } from './encoding/shared-formats.js';
import { FLOW, Flow } from './flow/flow.js';
import type { Lanes } from './flow/lanes.js';
import { EVICTED_TIMES, EVICTION_CAUSE, type EvictedTimes, type EvictionCause } from './jobs/evictions.js';
import { F_FIELDS, F_ORDER, SUCCEEDED } from './jobs/fields.js';
import { JobList, type JobTable } from './jobs/table.js';
import type { ClassPlace } from './matching/class.js';
import type { Namespace, NamespaceTable } from './quotas/table.js';
import type { Pages } from './snapshot/page.js';
import { FunctionOrder } from './tables/function-order.js';
import { ListPage, ListPages } from './tables/list-pages.js';
import { RankedJobs } from './tables/ranked-jobs.js';
import type { PriorityRank, QueueDefaults } from './types.js';

const FUNCTIONS_PER_PAGE = 64;

/** Position of each counter in `FunctionState.totals`. The names are those of `QueueTotals`. */
export const TOTAL = {
  submitted: 0,
  coalesced: 1,
  started: 2,
  succeeded: 3,
  failedAttempts: 4,
  failed: 5,
  retried: 6,
  cancelled: 7,
  expired: 8,
  leasesLost: 9,
} as const;
const TOTALS = 10;

type JobsMax = readonly [high: number, normal: number, low: number];

/** A function of a namespace, and its queue. */
export class FunctionState {
  paused = false;
  /** True if `paused` was set by a restore from a backup, not by an operator. */
  pausedByRestore = false;
  /** True if the command `pauseAll` has paused the queue. Replicated. */
  pausedWithAll = false;
  /** True from a restore until the queue is resumed: the retention of its ended jobs does not run out. Replicated. */
  keepsEnded = false;
  /** True while waiting jobs are being purged: no job is assigned. Derived from the sweeps. */
  purging = false;
  /** True after the function was dropped. It is hidden from clients, and exists only until its ended jobs are removed. */
  dropped = false;
  /** Limits on live jobs for submissions of high, normal and low priority; 0: no limit. Replicated, like `paused`. */
  jobsMax: JobsMax = [0, 0, 0];
  /** Counters, indexed by `TOTAL`. They are replicated: call `Pages.touch` for the page before changing one. */
  readonly totals = new Float64Array(TOTALS);
  /** Replicated like `totals`, whose number of counters is fixed by the format. */
  failedEvicted = 0;
  /** Counted starts whose jobs were returned. A total never decreases, so as many later starts are not counted. Replicated. */
  startsUndone = 0;
  /** Replicated; null: none. Change them with `setDefaults`. */
  defaultsByHand: QueueDefaults | null = null;
  declaredDefaults: QueueDefaults | null = null;
  /** Those in force; derived. */
  defaults: QueueDefaults | null = null;
  /** The latest evicted job that had succeeded. Replicated; null: none. */
  evictedResult: { readonly finishedWall: number; readonly cause: EvictionCause } | null = null;
  /** One element for each state of which a job was evicted. Replicated; null: none. */
  evictedTimes: EvictedTimes[] | null = null;
  /** Derived: see `FailureGroups`. */
  unacknowledged = 0;
  /** Number of unfinished jobs with recorded steps. Workers without steps get no job meanwhile: they would repeat work. Derived. */
  jobsWithSteps = 0;
  /** Number of jobs by state, derived from the records. */
  readonly counts = new Float64Array(8);
  /** Null while the function has neither limits nor keys, and its namespace has no quota on running jobs. */
  flow: Flow | null = null;
  /** Waiting jobs without a key by priority, sorted by `JobRecord.order`. */
  readonly waiting: readonly [JobList, JobList, JobList] = [new JobList(), new JobList(), new JobList()];
  /**
   * Jobs that were reserved and returned to the queue, sorted by `JobRecord.order`. Inserting them into `waiting` would need a
   * search, so they are kept apart. `head` compares the first job here with the first job in `waiting`. A restore puts them into
   * `waiting`.
   */
  readonly returned = new RankedJobs();
  /** Queued jobs that sessions hold but have not started. */
  readonly reserved = new RankedJobs();
  /** Jobs in the state `scheduled`. */
  readonly scheduled = new JobList();
  /** Number of those that are in backoff. */
  inBackoff = 0;
  /** Ended jobs by state, starting with `SUCCEEDED`. Sorted by `JobRecord.order`, like `scheduled`. */
  readonly ended: readonly JobList[] = [0, 1, 2, 3].map(() => new JobList(true));
  /** As `ended`, for the jobs with `FLAG_KEPT`. Null until the function has such a job. */
  kept: readonly JobList[] | null = null;
  /**
   * Cache for `QueueView.oldestWaitingWall`, six numbers for each priority: seq of the first waiting job and the wall ms at
   * which it was queued, then the same for the first reserved job and for the oldest job with a key. Node-local.
   */
  readonly firstWaiting = new Float64Array(18);
  /** Classes of the sessions that support this function. Node-local; the order has no meaning. */
  readonly classes: ClassPlace[] = [];
  #scope: Scope | null = null;

  constructor(
    readonly id: number,
    readonly namespace: string,
    readonly name: string,
    readonly page: ListPage<FunctionState>,
    readonly space: Namespace,
  ) {}

  get hasFlow(): boolean {
    return this.flow !== null;
  }

  /** True if the stored record has a second byte of flags. */
  get hasMoreFlags(): boolean {
    return (
      this.declaredDefaults !== null ||
      this.evictedResult !== null ||
      this.evictedTimes !== null ||
      this.pausedWithAll ||
      this.keepsEnded
    );
  }

  setDefaults(byHand: QueueDefaults | null, declared: QueueDefaults | null): void {
    this.defaultsByHand = byHand;
    this.declaredDefaults = declared;
    this.defaults = defaultsInForce(byHand, declared);
  }

  /** Number of queued jobs without a key that no session holds. */
  get waitingCount(): number {
    return this.waiting[0].size + this.waiting[1].size + this.waiting[2].size + this.returned.size;
  }

  /** Number of queued jobs of a priority, including reserved ones, as shown to clients. */
  queuedCount(priority: PriorityRank): number {
    const inLanes = this.flow?.tiers[priority].jobs ?? 0;
    return (
      this.waiting[priority].size + this.returned.count(priority) + inLanes + this.reserved.count(priority)
    );
  }

  /** Number of jobs that have not ended. */
  get live(): number {
    return this.counts[0]! + this.counts[1]! + this.counts[2]!;
  }

  /** True if the function has no jobs, no sessions and no settings of its own. */
  get isUnused(): boolean {
    const { isClosed, dropped, jobsMax, classes, counts } = this;
    if (isClosed || dropped || classes.length > 0 || this.defaults !== null) return false;
    if (this.flow !== null && !this.flow.isOnlyForQuota) return false;
    return counts.every((jobs) => jobs === 0) && jobsMax.every((limit) => limit === 0);
  }

  endedList(state: number): JobList {
    return this.ended[state - SUCCEEDED]!;
  }

  keptList(state: number): JobList {
    this.kept ??= this.ended.map(() => new JobList(true));
    return this.kept[state - SUCCEEDED]!;
  }

  /** True if the queue accepts jobs but assigns none. */
  get isClosed(): boolean {
    return this.paused || this.purging;
  }

  /** Highest priority with a job that may start, -1 for none or if the queue is closed. */
  best(): PriorityRank | -1 {
    if (this.isClosed) return -1;
    return this.flow === null ? this.bestKeyless() : this.flow.best();
  }

  /** Highest priority with a waiting job without a key, -1 for none. */
  bestKeyless(): PriorityRank | -1 {
    const { waiting, returned } = this;
    if (returned.size > 0) {
      for (const priority of [0, 1, 2] as const) {
        if (returned.count(priority) > 0 || waiting[priority].size > 0) return priority;
      }
    }
    return waiting[0].size > 0 ? 0 : waiting[1].size > 0 ? 1 : waiting[2].size > 0 ? 2 : -1;
  }

  /** Seq of the first waiting job of a priority that has no key, 0: none. */
  head(priority: PriorityRank, jobs: JobTable): number {
    const { head } = this.waiting[priority];
    if (this.returned.count(priority) === 0) return head;
    // The first job in `waiting` may be the older one, because a restore puts returned jobs into that list.
    const listed = head === 0 ? Number.POSITIVE_INFINITY : orderOf(jobs, head);
    return listed < this.returned.order(priority) ? head : this.returned.first(priority);
  }

  /** `JobRecord.order` of the oldest job that may start. `priority` must be the result of `best`. */
  headOrder(priority: PriorityRank, jobs: JobTable): number {
    const head = this.head(priority, jobs);
    if (this.flow === null) return orderOf(jobs, head);
    const { order } = this.flow.tiers[priority].startable;
    return head === 0 ? order : Math.min(order, orderOf(jobs, head));
  }

  /** Seq of the oldest waiting job of a priority that has a key, held or not; 0: none. */
  oldestInLanes(priority: PriorityRank): number {
    return this.flow?.oldest(priority) ?? 0;
  }

  /** Always the same object, so that an access check allocates nothing. */
  get scope(): Scope {
    this.#scope ??= { namespace: this.namespace, fn: this.name };
    return this.#scope;
  }
}

function orderOf(jobs: JobTable, seq: number): number {
  const page = jobs.pageOf(seq);
  return page.f[page.row(seq) * F_FIELDS + F_ORDER]!;
}

export const JOBS_MAX = converted(
  repeated(count, 3),
  (limits: JobsMax) => limits,
  ([high, normal, low]): JobsMax => [high!, normal!, low!],
);

const FUNCTION = record(
  { id: f64, namespace: text, name: text },
  flags({
    paused: bit,
    dropped: bit,
    hasFlow: bit,
    defaultsByHand: unless(null, QUEUE_DEFAULTS),
    failedEvicted: unless(0, f64),
    pausedByRestore: bit,
    startsUndone: unless(0, f64),
    hasMoreFlags: bit,
  }),
  fieldsIf(
    'hasMoreFlags',
    flags({
      declaredDefaults: unless(null, QUEUE_DEFAULTS),
      evictedResult: unless(null, record({ finishedWall: f64, cause: EVICTION_CAUSE })),
      pausedWithAll: bit,
      keepsEnded: bit,
      evictedTimes: unless(null, list(EVICTED_TIMES, u8)),
    }),
  ),
  { jobsMax: JOBS_MAX, totals: repeated(f64, TOTALS) },
  storedIf('hasFlow', 'flow', FLOW),
);

/**
 * The functions of all namespaces. A function exists from its first use until it is dropped. Ids start at 1. A new function gets
 * the smallest free id, so a snapshot need not store a list of free ids.
 */
export class FunctionTable {
  readonly #pages: Pages;
  readonly #byName = new Map<string, Map<string, FunctionState>>();
  /** The functions that were not dropped, sorted by namespace and name. */
  readonly sorted = new FunctionOrder<FunctionState>();
  /** Namespaces whose new functions begin paused, in the order of their pauses. Stored in the page `meta`. */
  pausedNamespaces = new Set<string>();
  /** The function with an id is at index id - 1; null: the id is free. */
  readonly #byId: (FunctionState | null)[] = [];
  /** Ids whose slot in `#byId` is null, descending: the smallest is used first. */
  readonly #free: number[] = [];
  readonly #functionPages: ListPages<FunctionState>;
  readonly #namespaces: NamespaceTable;
  readonly #lanes: Lanes;

  constructor(pages: Pages, namespaces: NamespaceTable, lanes: Lanes) {
    this.#pages = pages;
    this.#namespaces = namespaces;
    this.#lanes = lanes;
    this.#functionPages = new ListPages(
      pages,
      (number) => new ListPage<FunctionState>('functions', number, FUNCTION),
    );
  }

  /** Number of used ids. Dropped functions count until they are removed. */
  get size(): number {
    return this.#byId.length - this.#free.length;
  }

  find(namespace: string, name: string): FunctionState | null {
    return this.#byName.get(namespace)?.get(name) ?? null;
  }

  /** By name, without the dropped functions. */
  inNamespace(namespace: string): ReadonlyMap<string, FunctionState> {
    return this.#byName.get(namespace) ?? new Map();
  }

  byId(id: number): FunctionState {
    return this.#byId[id - 1]!;
  }

  /** Null if the id is free. */
  get(id: number): FunctionState | null {
    return this.#byId[id - 1] ?? null;
  }

  /** The functions that were not dropped, ascending by id. */
  all(): readonly FunctionState[] {
    return this.#byId.filter((fn) => fn !== null && !fn.dropped) as FunctionState[];
  }

  /** At most `most` functions that nothing uses, ascending by id. */
  unused(most: number): readonly FunctionState[] {
    const found: FunctionState[] = [];
    for (const fn of this.#byId) {
      if (found.length >= most) break;
      if (fn?.isUnused === true) found.push(fn);
    }
    return found;
  }

  /** Creates a function. The caller must have checked that it does not exist and that the limit allows one more. */
  create(namespace: string, name: string): FunctionState {
    const id = this.#free.pop() ?? this.#byId.length + 1;
    const page = this.#functionPages.touch(Math.floor((id - 1) / FUNCTIONS_PER_PAGE));
    const fn = new FunctionState(id, namespace, name, page, this.#namespaces.hold(namespace));
    if (fn.space.quota.running !== 0) fn.flow = new Flow(this.#lanes, fn.space);
    fn.paused = fn.pausedWithAll = this.pausedNamespaces.has(namespace);
    return this.#insert(fn);
  }

  /** Drops a function: its name can be used again at once. All jobs of the function must have ended. */
  drop(fn: FunctionState): void {
    this.#pages.touch(fn.page);
    fn.dropped = true;
    this.#removeName(fn);
  }

  /** Frees the id of a dropped function, to which nothing may refer any more. */
  free(fn: FunctionState): void {
    const { id } = fn;
    this.#functionPages.remove(fn.page, fn);
    this.#byId[id - 1] = null;
    this.#namespaces.release(fn.space);
    const free = this.#free;
    let at = free.length;
    while (at > 0 && free[at - 1]! < id) at--;
    free.splice(at, 0, id);
  }

  restore(number: number, reader: ByteReader, version: number): void {
    const page = this.#functionPages.restore(number, version);
    for (const stored of list(FUNCTION).read(reader)) {
      const { id, namespace, name, totals, flow, hasFlow: _, hasMoreFlags: __, ...fields } = stored;
      const space = this.#namespaces.hold(namespace);
      const fn: FunctionState = Object.assign(new FunctionState(id, namespace, name, page, space), fields);
      fn.setDefaults(fn.defaultsByHand, fn.declaredDefaults);
      fn.totals.set(totals);
      if (flow !== null) fn.flow = new Flow(this.#lanes, space).restore(flow);
      this.#insert(fn);
    }
  }

  /** Completes a restore after the last page. */
  restored(): void {
    for (let at = this.#byId.length - 1; at >= 0; at--) {
      if (this.#byId[at] === null) this.#free.push(at + 1);
    }
  }

  #insert(fn: FunctionState): FunctionState {
    const { id, namespace, name, page } = fn;
    const at = page.rows.findIndex((other) => other.id > id);
    page.rows.splice(at < 0 ? page.rows.length : at, 0, fn);
    while (this.#byId.length < id) this.#byId.push(null);
    this.#byId[id - 1] = fn;
    if (fn.dropped) return fn;
    let names = this.#byName.get(namespace);
    if (names === undefined) {
      names = new Map();
      this.#byName.set(namespace, names);
    }
    names.set(name, fn);
    this.sorted.add(fn);
    return fn;
  }

  #removeName(fn: FunctionState): void {
    this.sorted.remove(fn);
    const { namespace, name } = fn;
    const names = this.#byName.get(namespace)!;
    names.delete(name);
    if (names.size === 0) this.#byName.delete(namespace);
  }
}
