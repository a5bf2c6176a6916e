import { NO_BYTES } from '../../../shared/base/bytes.js';
import type { JobTable } from '../jobs/table.js';
import { JobList } from '../jobs/table.js';
import type { ListPage } from '../tables/list-pages.js';
import type { FunctionSpec, PriorityRank, QueueDefaults } from '../types.js';

/** The part of a function that session classes use. */
export interface OfferedFunction {
  readonly id: number;
  readonly jobsWithSteps: number;
  /** Highest priority with a waiting job; -1: none, or the queue is closed. */
  best(): PriorityRank | -1;
  /** `JobRecord.order` of the first waiting job of this priority. */
  headOrder(priority: PriorityRank, jobs: JobTable): number;
}

/** A priority behind all real ones, for a function in the heap that has no job to assign. */
const NO_JOB = 3;

/** Number of equal outcomes in a row from which a session counts as succeeding or failing. See `rests.ts`. */
export const STREAK = 10;

/** Index of a function within a session class. */
export interface ClassPlace {
  readonly cls: SessionClass;
  readonly index: number;
}

/**
 * Sessions that support the same functions. A session with concurrency limits has a class of its own. Node-local.
 *
 * A class has two structures for matching:
 * - A queue of the sessions that can take a job, starting with the session that has waited longest.
 * - A heap of the functions that may have waiting jobs. The key of a function is the priority and `order` of its first job. After
 *   that job has left the queue the key is too low, until `bestFunction` corrects it.
 */
export class SessionClass {
  /** Number of sessions in the class. */
  references = 0;
  /** For views: number of attached streams, number of long polls that wait or hold jobs, and sum of all free credits. */
  workers = 0;
  polls = 0;
  credits = 0;
  /** Number of the streams in `workers` that are not stalled, and whose last `STREAK` outcomes were successes. */
  succeeding = 0;
  /** Number of the streams in `workers` that have had no success since a rest began. */
  failing = 0;
  /** For views: number of drained streams and long polls. The numbers above leave them out. */
  drainedStreams = 0;
  drainedPolls = 0;
  /** Ends of the queue of sessions that can take a job. The queue is in ascending order of `Session.stamp`. */
  head: Session | null = null;
  tail: Session | null = null;

  readonly #priority: Uint8Array;
  readonly #order: Float64Array;
  /** Position of each function in the heap; -1 if the function is not in the heap. */
  readonly #place: Int32Array;
  readonly #heap: Int32Array;
  #size = 0;
  /** Number of running and reserved jobs of each function, indexed like `functions`. Null if no function has a limit. */
  readonly running: Uint32Array | null;
  readonly #locals: Map<number, number> | null;
  /** The specs that have `atMostOnce` or a policy, by the id of their function; null: none. */
  readonly #defined: Map<number, FunctionSpec> | null;

  constructor(
    readonly key: string,
    readonly functions: readonly OfferedFunction[],
    /** Upper limit for each number in `running`; 0: no limit. Null if no function has a limit. */
    readonly limits: Uint32Array | null,
    /** Run timeout of each function in ms; 0: the job's own timeout applies. Null if no function has a timeout. */
    readonly runTimeouts: Float64Array | null,
    private readonly specs: readonly FunctionSpec[],
  ) {
    const count = functions.length;
    this.#priority = new Uint8Array(count);
    this.#order = new Float64Array(count);
    this.#place = new Int32Array(count).fill(-1);
    this.#heap = new Int32Array(count);
    this.running = limits === null ? null : new Uint32Array(count);
    this.#locals =
      limits === null && runTimeouts === null ? null : new Map(functions.map((fn, local) => [fn.id, local]));
    const defined = functions
      .map(({ id }, local) => [id, specs[local]!] as const)
      .filter(([, spec]) => spec.atMostOnce || spec.policy);
    this.#defined = defined.length === 0 ? null : new Map(defined);
  }

  isAtMostOnce(fn: OfferedFunction): boolean {
    return this.#defined?.get(fn.id)?.atMostOnce === true;
  }

  policyOf(fn: OfferedFunction): QueueDefaults | null {
    return this.#defined?.get(fn.id)?.policy ?? null;
  }

  /** Index of the function within this class; -1 if it is not in the class, or if the class has neither limits nor timeouts. */
  indexOf(fn: OfferedFunction): number {
    return this.#locals === null ? -1 : (this.#locals.get(fn.id) ?? -1);
  }

  hasSteps(local: number): boolean {
    return this.specs[local]!.steps === true;
  }

  /** True if the function has jobs with steps, which these sessions cannot continue. */
  lacksSteps(local: number): boolean {
    return this.functions[local]!.jobsWithSteps !== 0 && !this.hasSteps(local);
  }

  /** True if the sessions must get no job of the function. */
  isAtLimit(local: number): boolean {
    if (this.lacksSteps(local)) return true;
    const { limits, running } = this;
    return limits !== null && running !== null && limits[local] !== 0 && running[local]! >= limits[local]!;
  }

  push(session: Session): void {
    session.prev = this.tail;
    session.next = null;
    if (this.tail === null) this.head = session;
    else this.tail.next = session;
    this.tail = session;
    session.isQueued = true;
  }

  unlink(session: Session): void {
    if (session.prev === null) this.head = session.next;
    else session.prev.next = session.next;
    if (session.next === null) this.tail = session.prev;
    else session.next.prev = session.prev;
    session.prev = null;
    session.next = null;
    session.isQueued = false;
  }

  /**
   * Reports a waiting job of the function `functions[local]`. Adds the function to the heap, or moves it up if the job's priority
   * and order are below its current key.
   */
  announceJob(local: number, priority: number, order: number): void {
    let place = this.#place[local]!;
    if (place < 0) {
      place = this.#size++;
    } else if (
      !(
        priority < this.#priority[local]! ||
        (priority === this.#priority[local]! && order < this.#order[local]!)
      )
    ) {
      return;
    }
    this.#priority[local] = priority;
    this.#order[local] = order;
    this.#up(place, local);
  }

  /** Id of the first function of the heap, whose key may be outdated; 0: no job waits. */
  get firstFunction(): number {
    return this.#size === 0 ? 0 : this.functions[this.#heap[0]!]!.id;
  }

  /** No waiting job has a lower rank than this. */
  get firstPriority(): number {
    return this.#size === 0 ? Number.POSITIVE_INFINITY : this.#priority[this.#heap[0]!]!;
  }

  /** Id of the function whose job is to be assigned next: highest priority, then lowest `order`. 0: no job can be assigned. */
  bestFunction(jobs: JobTable): number {
    while (this.#size > 0) {
      const local = this.#heap[0]!;
      const fn = this.functions[local]!;
      const priority: PriorityRank | -1 = this.isAtLimit(local) ? -1 : fn.best();
      if (priority < 0) {
        this.#removeFirst();
        continue;
      }
      const order = fn.headOrder(priority as PriorityRank, jobs);
      if (this.#priority[local] === priority && this.#order[local] === order) return fn.id;
      this.#priority[local] = priority;
      this.#order[local] = order;
      this.#down(0, local);
    }
    return 0;
  }

  /**
   * As `bestFunction`, but within the highest priority, the functions whose ids are not in `held` come first. Apart from correcting
   * keys, it reads only the functions of `held` and their children in the heap.
   */
  bestAbsentFunction(jobs: JobTable, held: ReadonlyMap<number, number>): number {
    const best = this.bestFunction(jobs);
    if (!held.has(best)) return best;
    const local = this.#bestAbsent(0, jobs, held);
    return local < 0 ? best : this.functions[local]!.id;
  }

  /** Searches the subtree at this place of the heap, whose first key must be correct. Returns an index of `functions`; -1: none. */
  #bestAbsent(place: number, jobs: JobTable, held: ReadonlyMap<number, number>): number {
    while (place < this.#size) {
      const local = this.#heap[place]!;
      if (this.#priority[local] !== this.firstPriority) break;
      const fn = this.functions[local]!;
      if (held.has(fn.id)) {
        const left = this.#bestAbsent(2 * place + 1, jobs, held);
        const right = this.#bestAbsent(2 * place + 2, jobs, held);
        return left < 0 || (right >= 0 && this.#before(right, left)) ? right : left;
      }
      const best = this.isAtLimit(local) ? -1 : fn.best();
      const priority = best === -1 ? NO_JOB : best;
      const order = best === -1 ? 0 : fn.headOrder(best, jobs);
      if (this.#priority[local] === priority && this.#order[local] === order) return local;
      this.#priority[local] = priority;
      this.#order[local] = order;
      this.#down(place, local);
    }
    return -1;
  }

  #removeFirst(): void {
    this.#place[this.#heap[0]!] = -1;
    const last = this.#heap[--this.#size]!;
    if (this.#size > 0) this.#down(0, last);
  }

  #before(a: number, b: number): boolean {
    const left = this.#priority[a]!;
    const right = this.#priority[b]!;
    return left < right || (left === right && this.#order[a]! < this.#order[b]!);
  }

  #up(from: number, local: number): void {
    let place = from;
    while (place > 0) {
      const parent = (place - 1) >>> 1;
      const other = this.#heap[parent]!;
      if (!this.#before(local, other)) break;
      this.#heap[place] = other;
      this.#place[other] = place;
      place = parent;
    }
    this.#heap[place] = local;
    this.#place[local] = place;
  }

  #down(from: number, local: number): void {
    let place = from;
    for (;;) {
      let child = place * 2 + 1;
      if (child >= this.#size) break;
      if (child + 1 < this.#size && this.#before(this.#heap[child + 1]!, this.#heap[child]!)) child++;
      const other = this.#heap[child]!;
      if (!this.#before(other, local)) break;
      this.#heap[place] = other;
      this.#place[other] = place;
      place = child;
    }
    this.#heap[place] = local;
    this.#place[local] = place;
  }
}

/** The fields of a session that never change. */
export type SessionTerms = Pick<Session, 'id' | 'namespace' | 'name'> &
  Partial<Pick<Session, 'secretDigest' | 'host' | 'resumable' | 'reserves' | 'requestId' | 'durationMs'>>;

/** The session of a worker, or a long poll for jobs (if `requestId` is not ''). */
export class Session {
  // Replicated.
  readonly id: number;
  readonly namespace: string;
  readonly name: string;
  /** As the worker has reported it; '': it has not. */
  readonly host: string;
  readonly secretDigest: Buffer;
  /** True if the session survives the end of its connection and can attach again. */
  readonly resumable: boolean;
  /** Jobs are reserved for this session: each stays queued until the session starts it. */
  readonly reserves: boolean;
  readonly requestId: string;
  /** Long polls: duration of the leases in milliseconds. */
  readonly durationMs: number;
  epoch = 1;
  /** Incarnation of the node to which the session is attached; 0: detached. */
  incarnation = 0;
  node = '';
  /** The node is stalled: no assignments. */
  stalled = false;
  /** The session is ending: it takes no jobs, and a sweep returns the ones it holds. */
  closing = false;
  /** True for a long poll that takes no more jobs. Such a poll ends as soon as it holds no job. */
  stopped = false;
  /** Credit granted in this epoch, including the part that is used up. */
  granted = 0;
  /** Number of assignments in this epoch. Exceeds `granted` by the jobs that are reserved ahead. */
  assigned = 0;
  /** Position among the sessions that wait for jobs: the session with the smallest stamp gets the next job. */
  stamp = 0;
  /** End of the grace period of a detached session, or of the rest of an attached one, elapsed µs; 0: neither. */
  dueUs = 0;
  /** Successes in a row, up to `STREAK`. Negative: failures in a row up to `STREAK - 1`, and then the rests that further ones caused. */
  streak = 0;
  /**
   * Long polls: upper limit for the sum of `assignmentBytes` over the leased jobs; 0: no limit. The first job is assigned even if
   * it is larger.
   */
  bytesMax = 0;
  functions: readonly FunctionSpec[] = [];

  // Derived.
  cls!: SessionClass;
  /** True if `State.drains` has its name or host: no assignments. */
  isDrained = false;
  readonly held = new JobList();
  /** Number of jobs in `held` by the id of their function, without zeros. Null if the session has no choice: see `joinClass`. */
  heldByFunction: Map<number, number> | null = null;
  /** Id of the session's worker and node in the table of runners; 0 before the session is attached for the first time. */
  runner = 0;
  /** Handle of the timer for `dueUs`; 0: none. */
  timer = 0;
  isQueued = false;
  prev: Session | null = null;
  next: Session | null = null;
  /** Amounts that the session currently adds to `credits`, `workers`, `succeeding` and `failing` of its class. */
  countedCredit = 0;
  countedWorker = 0;
  countedSucceeding = 0;
  countedFailing = 0;
  matchPending = false;
  /** The worker is idle: jobs that the current command assigns to it start at once instead of being reserved. */
  startsAtOnce = false;
  removed = false;

  constructor(
    terms: SessionTerms,
    readonly page: ListPage<Session>,
  ) {
    this.id = terms.id;
    this.namespace = terms.namespace;
    this.name = terms.name;
    this.host = terms.host ?? '';
    this.secretDigest = terms.secretDigest ?? NO_BYTES;
    this.resumable = terms.resumable ?? false;
    this.reserves = terms.reserves ?? false;
    this.requestId = terms.requestId ?? '';
    this.durationMs = terms.durationMs ?? 0;
  }

  /** True for a long poll. */
  get isPoll(): boolean {
    return this.requestId !== '';
  }

  /** False while the session is detached or closing. */
  get isAttached(): boolean {
    return this.incarnation !== 0 && !this.closing;
  }

  get isResting(): boolean {
    return this.dueUs !== 0 && this.incarnation !== 0;
  }

  /** True if the session has had no success since a rest began. */
  get isFailing(): boolean {
    return this.streak <= -STREAK;
  }

  /** False if the session must get no job, whatever its credit is. */
  get takesJobs(): boolean {
    return this.isAttached && !this.stalled && !this.stopped && !this.isDrained && !this.isResting;
  }

  /** Number of jobs that the worker can run at once: its jobs and its free credit. Jobs that are reserved ahead cancel out. */
  get slots(): number {
    return this.held.size + this.granted - this.assigned;
  }

  /** Updates `heldByFunction`. */
  countHeld(id: number, jobs: 1 | -1): void {
    const counts = this.heldByFunction;
    if (counts === null) return;
    const count = (counts.get(id) ?? 0) + jobs;
    if (count === 0) counts.delete(id);
    else counts.set(id, count);
  }

  /** Number of jobs that can be assigned to the session now. */
  get available(): number {
    return this.takesJobs && this.granted > this.assigned ? this.granted - this.assigned : 0;
  }
}
