import { type ReadOf, u32 } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import type { Namespace } from '../quotas/table.js';
import type { PriorityRank } from '../types.js';
import { FairQueue } from './fair-queue.js';
import { changedFlow, FLOW_CHANGE } from './format.js';
import { GATE, Gate, HOLD } from './gate.js';
import { KEY, Key } from './keys.js';
import { type Lanes, listOf } from './lanes.js';
import { ListHeap } from './list-heap.js';
import type { SharedLimit } from './shared-table.js';
import { type FlowLimit, HELD_REASONS, NO_FLOW, type QueueFlow } from './types.js';

export const PRIORITIES = [0, 1, 2] as const;

/** The waiting jobs with a key, of one function and priority. */
class Tier {
  jobs = 0;
  readonly fairQueue = new FairQueue();
  /** Lists of the keys in `fairQueue`, by which functions are compared. */
  readonly startable: ListHeap;
  /** Lists of the other keys. Only views and purges read them. */
  readonly others: ListHeap;

  constructor(lanes: Lanes) {
    this.startable = new ListHeap(lanes);
    this.others = new ListHeap(lanes);
  }
}

/** True if the settings limit or order anything. */
export function hasLimits({ all, perKey, ordered }: QueueFlow): boolean {
  return ordered || all.runningMax + all.startsMax + perKey.runningMax + perKey.startsMax > 0;
}

export const FLOW = record({ settings: FLOW_CHANGE, gate: GATE, keyless: KEY, runKey: u32, runLength: u32 });

/** Limits of a function, and the structures that choose among its keys. It exists only while the function has limits, a quota or keys. */
export class Flow {
  // Replicated in the page of the function.
  settings: QueueFlow = NO_FLOW;
  readonly gate = new Gate();
  /** Takes turns for the jobs without a key. These jobs stay in the lists of the function, and have no limit per key. */
  readonly keyless = new Key(0, 0, '');
  /** Id of the key that keeps its turn for a run of starts (0: none), and the number of starts that the run has had. */
  runKey = 0;
  runLength = 0;

  // Derived.
  shared: SharedLimit | null = null;
  readonly tiers: readonly [Tier, Tier, Tier];
  /** Number of keys that exist, and of those in use. */
  keys = 0;
  keysInUse = 0;
  /** Number of waiting jobs behind the closed gates of keys, by `Gate.hold`. */
  readonly held: number[] = HELD_REASONS.map(() => 0);
  /** True while the function is in `State.opened`. */
  isOpened = false;
  readonly #lanes: Lanes;

  constructor(
    lanes: Lanes,
    readonly space: Namespace,
  ) {
    this.#lanes = lanes;
    this.tiers = [new Tier(lanes), new Tier(lanes), new Tier(lanes)];
  }

  /** Number of jobs in the lanes. */
  get waiting(): number {
    return this.tiers[0].jobs + this.tiers[1].jobs + this.tiers[2].jobs;
  }

  /** The hold of the function's gate, or else of its shared limit, or else of its namespace. */
  get hold(): number {
    const hold = this.gate.hold === HOLD.open && this.shared !== null ? this.shared.hold : this.gate.hold;
    return hold === HOLD.open && this.space.isFull ? HOLD.quotaRunning : hold;
  }

  get isLimited(): boolean {
    return this.shared !== null || hasLimits(this.settings) || this.space.quota.running !== 0;
  }

  get isOnlyForQuota(): boolean {
    return (
      this.space.quota.running !== 0 && this.keys === 0 && this.shared === null && !hasLimits(this.settings)
    );
  }

  limitOf(key: Key): FlowLimit {
    return key.limit ?? this.settings.perKey;
  }

  /** Highest priority with a job that the gates admit; -1: none. */
  best(): PriorityRank | -1 {
    if (this.hold !== HOLD.open) return -1;
    const { tiers } = this;
    return tiers[0].fairQueue.size > 0
      ? 0
      : tiers[1].fairQueue.size > 0
        ? 1
        : tiers[2].fairQueue.size > 0
          ? 2
          : -1;
  }

  /** Seq of the oldest job of this priority in any lane; 0: none. */
  oldest(priority: PriorityRank): number {
    const { jobs, startable, others } = this.tiers[priority];
    return jobs === 0 ? 0 : (startable.order < others.order ? startable : others).seq;
  }

  /** Priority of the first job in the lane of a key; -1: no job waits. */
  firstPriority(key: Key): PriorityRank | -1 {
    if (key.lockEntry !== 0) return key.lockPriority;
    const lanes = this.#lanes;
    let first: PriorityRank | -1 = -1;
    let least = Number.POSITIVE_INFINITY;
    for (let priority = 0 as PriorityRank; priority < PRIORITIES.length; priority++) {
      const head = lanes.head(listOf(key.id, priority));
      if (head === 0) continue;
      if (!this.settings.ordered) return priority;
      if (lanes.order(head) > least) continue;
      least = lanes.order(head);
      first = priority;
    }
    return first;
  }

  /** Seq of the first job of a key that waits for its turn. */
  firstJob(key: Key): number {
    return this.#lanes.seq(key.lockEntry || this.#lanes.head(listOf(key.id, key.priority as PriorityRank)));
  }

  /** Adds a job to the lane of its key, and returns its entry. */
  add(key: Key, priority: PriorityRank, order: number, seq: number): number {
    const list = listOf(key.id, priority);
    const entry = this.#lanes.add(list, order, seq);
    if (this.#lanes.size(list) === 1) this.#heapOf(key, priority).add(list);
    else if (this.#lanes.head(list) === entry) this.#heapOf(key, priority).update(list);
    if (key.lock === seq) {
      key.lockEntry = entry;
      key.lockPriority = priority;
    }
    this.#count(key, priority, 1);
    return entry;
  }

  remove(key: Key, priority: PriorityRank, entry: number): void {
    const list = listOf(key.id, priority);
    const wasFirst = this.#lanes.head(list) === entry;
    this.#lanes.remove(list, entry);
    if (this.#lanes.size(list) === 0) this.#heapOf(key, priority).remove(list);
    else if (wasFirst) this.#heapOf(key, priority).update(list);
    if (key.lockEntry === entry) key.lockEntry = 0;
    this.#count(key, priority, -1);
  }

  setHold(key: Key, hold: number): void {
    if (key.hold === hold) return;
    this.#countHeld(key, -key.waiting);
    key.hold = hold;
    this.#countHeld(key, key.waiting);
  }

  /** Moves a key to the end of the keys with its share at this priority; -1: it no longer waits for a turn. */
  move(key: Key, priority: PriorityRank | -1): void {
    const before = key.priority;
    key.priority = priority;
    if (before !== -1) {
      const { fairQueue, startable, others } = this.tiers[before];
      fairQueue.remove(key);
      if (before !== priority) this.#moveList(key, before, startable, others);
    }
    if (priority !== -1) {
      const { fairQueue, startable, others } = this.tiers[priority];
      fairQueue.add(key);
      if (before !== priority) this.#moveList(key, priority, others, startable);
    }
  }

  restore({ settings, gate, keyless, runKey, runLength }: ReadOf<typeof FLOW>): this {
    Object.assign(this.gate, gate);
    Object.assign(this.keyless, keyless);
    return Object.assign(this, { settings: changedFlow(NO_FLOW, settings), runKey, runLength });
  }

  #moveList(key: Key, priority: PriorityRank, from: ListHeap, to: ListHeap): void {
    const list = listOf(key.id, priority);
    if (key.waiting === 0 || this.#lanes.size(list) === 0) return;
    from.remove(list);
    to.add(list);
  }

  #heapOf(key: Key, priority: PriorityRank): ListHeap {
    return key.priority === priority ? this.tiers[priority].startable : this.tiers[priority].others;
  }

  #count(key: Key, priority: PriorityRank, jobs: number): void {
    key.waiting += jobs;
    this.tiers[priority].jobs += jobs;
    this.#countHeld(key, jobs);
  }

  #countHeld({ hold }: Key, jobs: number): void {
    if (hold !== HOLD.open) this.held[hold] = this.held[hold]! + jobs;
  }
}
