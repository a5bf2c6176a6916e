import { crc32 } from 'node:zlib';
import type { Clock, Timer } from '../../src/shared/base/time/clock.js';
import { systemClock } from '../../src/shared/base/time/system-clock.js';
import { SeededRandom } from './random.js';

interface Event {
  readonly at: number;
  readonly order: number;
  readonly work: () => void;
  cancelled: boolean;
}

/** Start of the simulated wall clock: 7 s before 2026-01-01 UTC, so that a new minute begins early in each run. */
export const EPOCH_WALL_MS = 1_767_225_593_000;

/** After this many events the simulation yields to the event loop of the host process. */
const EVENTS_PER_YIELD = 2_048;
const UNHASHED_MAX = 16_384;

/**
 * Virtual time and event queue of a whole cluster in one process. Events run in the order of their times, and events with equal
 * times in the order in which they were scheduled. All promise callbacks of an event run before the next event, so a seed gives
 * the same run on every machine.
 */
export class World {
  readonly random: SeededRandom;
  readonly #heap: Event[] = [];
  readonly #lines: ((line: string) => void) | null;
  #now = 0;
  #order = 0;
  #hash = 0;
  /** Lines that `#hash` does not cover yet. One checksum of many lines costs less than one for each. */
  #unhashed = '';
  #events = 0;
  /** Work of `afterEvents`. `at`: number of events after which the work runs. */
  #interrupts: { readonly at: number; readonly work: () => void }[] = [];
  /** Called after each event and its promise callbacks. */
  afterEvent: (() => void) | null = null;

  constructor(seed: number, lines: ((line: string) => void) | null = null) {
    this.random = new SeededRandom(seed);
    this.#lines = lines;
  }

  /** Virtual milliseconds since the start. */
  get now(): number {
    return this.#now;
  }

  /** Hash of all lines noted so far. Equal runs have equal hashes. */
  get traceHash(): string {
    return crc32(this.#unhashed, this.#hash).toString(16).padStart(8, '0');
  }

  get events(): number {
    return this.#events;
  }

  /** Adds a line to the trace of the run. */
  note(text: string): void {
    const line = `${this.#now.toFixed(3)} ${text}`;
    this.#unhashed += line;
    if (this.#unhashed.length > UNHASHED_MAX) {
      this.#hash = crc32(this.#unhashed, this.#hash);
      this.#unhashed = '';
    }
    this.#lines?.(line);
  }

  after(delayMs: number, work: () => void): Timer {
    const event: Event = {
      at: this.#now + Math.max(0, delayMs),
      order: this.#order++,
      work,
      cancelled: false,
    };
    this.#push(event);
    return {
      cancel: () => {
        event.cancelled = true;
      },
    };
  }

  /** Calls `work` after `count` more events, between two events. */
  afterEvents(count: number, work: () => void): void {
    this.#interrupts.push({ at: this.#events + Math.max(1, count), work });
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.after(ms, resolve);
    });
  }

  /** Runs events until `done` returns true or virtual time passes `untilMs`. Returns false if `done` never returned true. */
  async run(untilMs: number, done: () => boolean): Promise<boolean> {
    await settlePromises();
    while (!done()) {
      const event = this.#pop();
      if (event === null || event.at > untilMs) {
        if (event !== null) this.#push(event);
        this.#now = untilMs;
        return false;
      }
      if (event.cancelled) continue;
      this.#now = event.at;
      this.#events += 1;
      event.work();
      await (this.#events % EVENTS_PER_YIELD === 0 ? yieldToHost() : settlePromises());
      this.afterEvent?.();
      if (this.#interrupts.length > 0) await this.#interrupt();
    }
    return true;
  }

  async #interrupt(): Promise<void> {
    const due = this.#interrupts.filter(({ at }) => at <= this.#events);
    if (due.length === 0) return;
    this.#interrupts = this.#interrupts.filter(({ at }) => at > this.#events);
    for (const { work } of due) {
      work();
      await settlePromises();
    }
  }

  /** Creates the clock of a process. `wallOffsetMs`: error of its wall clock. */
  clock(wallOffsetMs: number): SimClock {
    return new SimClock(this, wallOffsetMs);
  }

  #push(event: Event): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(event);
    while (at > 0) {
      const up = (at - 1) >> 1;
      if (!isBefore(event, heap[up]!)) break;
      heap[at] = heap[up]!;
      at = up;
    }
    heap[at] = event;
  }

  #pop(): Event | null {
    const heap = this.#heap;
    const top = heap[0];
    if (top === undefined) return null;
    const last = heap.pop()!;
    if (heap.length === 0) return top;
    let at = 0;
    for (;;) {
      let child = at * 2 + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child += 1;
      if (!isBefore(heap[child]!, last)) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = last;
    return top;
  }
}

/** The clock and the timers of one simulated process, which can be paused or killed. */
export class SimClock implements Clock {
  readonly #world: World;
  wallOffsetMs: number;
  /** Processor time. Simulated work takes none, so a test adds the pauses that stand for work. */
  busyMs = 0;
  #alive = true;
  /** Callbacks that wait because of a pause; null if callbacks run at once. */
  #deferred: (() => void)[] | null = null;
  /** Callbacks of timers that became due while the process was paused. */
  #dueTimers: (() => void)[] = [];
  /** Virtual time at which the process was paused; null while it runs. */
  #pausedAt: number | null = null;

  constructor(world: World, wallOffsetMs: number) {
    this.#world = world;
    this.wallOffsetMs = wallOffsetMs;
  }

  kill(): void {
    this.#alive = false;
    this.#deferred = null;
    this.#dueTimers = [];
    this.#pausedAt = null;
  }

  /** Pauses the process: none of its callbacks run while time goes on. */
  pause(): void {
    this.#deferred ??= [];
    this.#pausedAt ??= this.#world.now;
  }

  get paused(): boolean {
    return this.#pausedAt !== null;
  }

  /** True while the process is paused or still has callbacks from that time to run. */
  get hasDeferred(): boolean {
    return this.#deferred !== null;
  }

  /** Time since the process was paused, in milliseconds; 0 while it runs. */
  get pausedMs(): number {
    return this.#pausedAt === null ? 0 : this.#world.now - this.#pausedAt;
  }

  /** Resumes in the order of the Node.js event loop: first the timers that are due, then other callbacks in order of arrival. */
  resume(): void {
    this.#pausedAt = null;
    this.#deferred?.unshift(...this.#dueTimers.splice(0));
    this.#catchUp();
  }

  /** Runs a callback of this process: now, or after the process resumes; never once the process is dead. */
  run(work: () => void): void {
    if (!this.#alive) return;
    if (this.#deferred === null) work();
    else this.#deferred.push(work);
  }

  #catchUp(): void {
    if (this.paused || this.#deferred === null) return;
    const next = this.#deferred.shift();
    if (next === undefined) {
      this.#deferred = null;
      return;
    }
    next();
    this.#world.after(0, () => this.#catchUp());
  }

  monotonicMs(): number {
    return this.#world.now;
  }

  cpuMs(): number {
    return this.busyMs;
  }

  wallMs(): number {
    return Math.floor(EPOCH_WALL_MS + this.#world.now + this.wallOffsetMs);
  }

  setTimer(delayMs: number, fn: () => void): Timer {
    let cancelled = false;
    const fire = (): void => {
      if (!cancelled) fn();
    };
    const timer = this.#world.after(delayMs, () => {
      if (this.paused) this.#dueTimers.push(fire);
      else this.run(fire);
    });
    return {
      cancel: () => {
        cancelled = true;
        timer.cancel();
      },
    };
  }

  defer(fn: () => void): void {
    this.setTimer(0, fn);
  }

  atEndOfTurn(fn: () => void): void {
    this.setTimer(0, fn);
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order);
}

/** Waits until no promise callback is left to run: the next tick comes after all of them. */
function settlePromises(): Promise<void> {
  return new Promise((resolve) => {
    process.nextTick(resolve);
  });
}

/** Yields to the event loop of the host process, whose timers and messages would otherwise wait. */
function yieldToHost(): Promise<void> {
  return new Promise((resolve) => {
    systemClock.defer(resolve);
  });
}
