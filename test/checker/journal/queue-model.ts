import type { FlowEvent, JobStep, JournalEntry, KeyPause, Limit, QueueSettings } from './journal.js';

const UNLIMITED: Limit = { runningMax: 0, startsMax: 0, perMs: 0 };

/** Leases and starts of a function or key. */
export class Gate {
  /** Names the function or key in reports. */
  readonly name: string;
  limit = UNLIMITED;
  readonly leases = new Set<string>();
  /** Elapsed microseconds of all starts. */
  readonly starts: number[] = [];
  /** The starts whose leases were granted under the current rate limit, without those that were undone. */
  limitedStarts: { readonly job: string; readonly us: number }[] = [];
  /** Longest window of any rate limit so far, in milliseconds. */
  longestPerMs = 0;
  /** Jobs that got their leases before the last change of the rate limit. */
  #exempt = new Set<string>();

  constructor(name: string) {
    this.name = name;
  }

  setLimit(limit: Limit): void {
    if (limit.startsMax !== this.limit.startsMax || limit.perMs !== this.limit.perMs) {
      this.limitedStarts = [];
      this.#exempt = new Set(this.leases);
    }
    this.limit = limit;
    this.longestPerMs = Math.max(this.longestPerMs, limit.perMs);
  }

  /** True if a start of the leased job must keep the current rate limit. */
  limitsStartOf(job: string): boolean {
    return this.limit.startsMax > 0 && !this.#exempt.has(job);
  }

  count({ type, job }: JobStep, elapsedUs: number): void {
    if (type === 'leased') {
      this.leases.add(job);
    } else if (type === 'started') {
      this.starts.push(elapsedUs);
      if (this.limitsStartOf(job)) this.limitedStarts.push({ job, us: elapsedUs });
    } else if (type === 'returned') {
      const at = this.limitedStarts.findLastIndex((start) => start.job === job);
      if (at >= 0) this.limitedStarts.splice(at, 1);
    } else if (type === 'released') {
      this.leases.delete(job);
      this.#exempt.delete(job);
    }
  }
}

interface LineJob {
  readonly job: string;
  priority: number;
  /** True if the job got a lease while its key was ordered. It then stays first, even through an update. */
  isHead?: boolean;
  /** `backoff`: between the end of an attempt and the return to the queue. `failed`: the job has failed and blocks its key. */
  state: 'waiting' | 'reserved' | 'running' | 'backoff' | 'failed';
}

/** The jobs of one key, or the jobs of a function without a key. */
export class Lane extends Gate {
  /** Jobs from their first stay in the queue to their end, in the order of the queue. */
  line: LineJob[] = [];
  ownLimit: Limit | null = null;
  weight = 1;
  /** Earliest and latest end of the pause, in elapsed milliseconds. */
  pausedUntil = -Infinity;
  mayBePausedUntil = -Infinity;
  isOrdered = false;
  /** False from a switch of the order that can affect started jobs, until the lane is empty. */
  isOrderKnown = true;
  /** Log index of the last change. */
  changedAt = 0;
  /** Lanes that got a lease since the last change, although this lane could have started a job. */
  readonly passedBy = new Set<Lane>();

  /** The waiting job that must get the next lease of this lane; undefined if no job may. */
  get next(): LineJob | undefined {
    if (this.isOrdered) return this.line[0]?.state === 'waiting' ? this.line[0] : undefined;
    let next: LineJob | undefined;
    for (const one of this.line) {
      if (one.state === 'waiting' && (next === undefined || one.priority < next.priority)) next = one;
    }
    return next;
  }

  touch(index: number): void {
    this.changedAt = index;
    this.passedBy.clear();
  }

  pause({ until, by }: KeyPause): void {
    const extended = (end: number): number => (by === 'operator' ? until : Math.max(end, until));
    this.mayBePausedUntil = extended(this.mayBePausedUntil);
    if (by !== 'unknown') this.pausedUntil = extended(this.pausedUntil);
  }

  move({ type, job, priority }: JobStep, stopAfterFailure: boolean): void {
    const known = this.line.find((one) => one.job === job);
    if (type === 'queued' && (known === undefined || !this.isOrdered)) {
      this.line = [...this.line.filter((one) => one !== known), { job, priority, state: 'waiting' }];
      return;
    }
    if (known === undefined) return;
    known.priority = priority;
    known.isHead ||= type === 'leased' && this.isOrdered;
    if (type === 'queued' || type === 'returned') known.state = 'waiting';
    else if (type === 'withdrawn' && known.isHead) known.state = 'backoff';
    else if (type === 'leased') known.state = 'reserved';
    else if (type === 'started') known.state = 'running';
    else if (type === 'released') known.state = known.state === 'reserved' ? 'waiting' : 'backoff';
    else if (type === 'failed' && this.isOrdered && stopAfterFailure) known.state = 'failed';
    else this.line = this.line.filter((one) => one !== known);
    if (this.line.length === 0) this.isOrderKnown = true;
  }
}

/** The state of one function, derived from the journal with plain lists. */
export class QueueModel extends Gate {
  readonly lanes = new Map<string, Lane>();
  #settings: QueueSettings | null = null;

  lane(key: string): Lane {
    let lane = this.lanes.get(key);
    if (lane === undefined) {
      lane = new Lane(`the key "${key}" of ${this.name}`);
      this.lanes.set(key, lane);
      this.#configure(key, lane);
    }
    return lane;
  }

  apply(event: FlowEvent, { index, elapsedUs }: JournalEntry<FlowEvent>): void {
    if (event.type === 'queue') {
      this.#settings = event;
      this.setLimit(event.all);
      this.#configureAll(index);
      return;
    }
    const lane = this.lane(event.key);
    lane.touch(index);
    if (event.type === 'key') {
      lane.ownLimit = event.limit;
      lane.weight = event.weight;
      this.#configureAll(index);
    } else if (event.type === 'pause') {
      lane.pause(event);
    } else {
      this.count(event, elapsedUs);
      lane.count(event, elapsedUs);
      lane.move(event, this.#settings?.stopAfterFailure === true);
    }
  }

  #configureAll(index: number): void {
    for (const [key, lane] of this.lanes) {
      lane.touch(index);
      this.#configure(key, lane);
    }
  }

  #configure(key: string, lane: Lane): void {
    if (key === '') return;
    const { perKey = UNLIMITED, ordered = false, stopAfterFailure = false } = this.#settings ?? {};
    lane.setLimit(lane.ownLimit ?? perKey);
    const keepsLine = lane.line.every(({ state }) => ordered && state === 'waiting');
    if (ordered !== lane.isOrdered && !keepsLine) lane.isOrderKnown = false;
    lane.isOrdered = ordered;
    if (stopAfterFailure || !lane.line.some(({ state }) => state === 'failed')) return;
    // A sweep releases the key, possibly in a later entry.
    lane.line = lane.line.filter(({ state }) => state !== 'failed');
    lane.isOrderKnown = false;
  }
}
