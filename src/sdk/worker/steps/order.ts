/**
 * The order in which parallel steps continue the handler. It gets them one by one, in the recorded order as far as there is one.
 * Beyond that, actions come first, by their position in the journal, then the others by the time of their end. The order is recorded
 * before the next step begins, unless these rules give the same one in every replay.
 *
 * `Promise.all` rejects at the first failure, but stops no other branch. A failure is therefore *held* until no action and no child
 * runs. The branches that then wait are *behind* it: their next steps are *deferred* until the *reaction* has no step left, which
 * shows that the handler awaits them. The functions of `step.race` do not hold up one another. Their new steps are deferred until no
 * step is ready, because that one may win.
 */
import { EntryKind, type JournalEntry } from '../../../../proto/gen/gearmesh/v1/common.js';
import { areRivals, isUndecided, type Racer } from './racers.js';

/** A step whose end the handler has not got. */
export interface Place {
  readonly name: string;
  readonly kind: EntryKind;
  readonly racers: readonly Racer[];
  /** `loading`: it has ended, and its value is being read. `halted`: a cancellation came before its end. */
  phase: 'deferred' | 'active' | 'waiting' | 'loading' | 'ready' | 'held' | 'halted';
  /** `joined`: it was behind a failure, and the reaction has awaited it. */
  side: 'behind' | 'reaction' | 'joined' | null;
  /** Time of its end; -1 for an action. Below that if it has ended while an action ran. */
  endMs: number;
  position: number;
}

/** The name of a step that has continued the handler, or that of a *late* step with the milliseconds since the start of its attempt. */
type Event = string | [name: string, ms: number];

export class Order<Step extends Place> {
  readonly pending = new Map<string, Step>();
  /** True if a replay could differ without the events of `take`. */
  mustSave = false;
  /** True if the answers to records have overtaken one another. */
  isShuffled = false;
  readonly #ranks = new Map<string, number>();
  /** Steps that began after a timer or I/O outside the steps, and have not begun in this attempt. Steps from `rank` on wait for them. */
  readonly #late = new Map<string, { readonly name: string; readonly ms: number; readonly rank: number }>();
  readonly #unsaved: Event[] = [];
  /** Stored and due failures that the handler has not got in this attempt. */
  readonly #ahead: Set<string>;
  /** The steps that were pending at the latest failure. */
  #beside = new Set<Step>();
  /** Side of the code that runs now. */
  #side: Place['side'] = null;

  constructor(entries: readonly JournalEntry[], saved: readonly Uint8Array[]) {
    this.#ahead = new Set(entries.filter(({ errorCode }) => errorCode).map(({ name }) => name));
    for (const event of saved.flatMap((part): Event[] => JSON.parse(Buffer.from(part).toString()))) {
      const rank = this.#ranks.size;
      if (typeof event !== 'string') this.#late.set(event[0], { name: event[0], ms: event[1], rank });
      else if (!this.#ranks.has(event)) this.#ranks.set(event, rank);
    }
  }

  get events(): Iterable<string> {
    return this.#ranks.keys();
  }

  in(...phases: Place['phase'][]): Step[] {
    const found: Step[] = [];
    for (const step of this.pending.values()) if (phases.includes(step.phase)) found.push(step);
    return found;
  }

  has(one: Place['phase'], other = one): boolean {
    for (const { phase } of this.pending.values()) if (phase === one || phase === other) return true;
    return false;
  }

  /** Adds a step, and returns true if it must be deferred. `lateMs` is null if the handler has begun it in direct reaction to another. */
  begin(step: Step, isNew: boolean, lateMs: number | null, mustDefer = false): boolean {
    if (!this.#late.delete(step.name) && isNew && lateMs !== null && this.pending.size > 0) {
      this.#unsaved.push([step.name, lateMs]);
      this.mustSave = true;
    }
    step.side = this.#side;
    this.pending.set(step.name, step);
    // A new step with a rank is a failure whose record was lost.
    if (!isNew || this.#ranks.has(step.name)) return false;
    if (mustDefer || isUndecided(step.racers)) return true;
    return this.#ahead.size > 0 || (step.side === 'behind' && this.#isReacting());
  }

  /** Removes a step that has lost a race. */
  drop({ name }: Step): void {
    this.pending.delete(name);
    this.#ahead.delete(name);
  }

  awaited(step: Step): void {
    if (step.side === 'behind' && this.#side === 'reaction') step.side = 'joined';
  }

  /** The late step that must begin before the next one continues the handler. */
  missing(): { readonly name: string; readonly ms: number } | undefined {
    if (this.#late.size === 0 || this.in('halted').length === this.pending.size) return undefined;
    const first = this.#late.values().next().value!;
    return this.#rankOf(this.#firstRanked()) >= first.rank ? first : undefined;
  }

  forgetMissing(): void {
    this.#late.clear();
  }

  /** Removes and returns the step that continues the handler now. `onDue` gets each failure that is no longer held. */
  next(onDue: (step: Step) => void): Step | undefined {
    if (this.has('loading') || !this.has('ready', 'held')) return undefined;
    const ranked = this.#firstRanked();
    const due = ranked === undefined ? this.#choose() : ranked.phase === 'active' ? [] : [ranked];
    for (const step of due) {
      if (step.phase === 'held') {
        this.#ahead.add(step.name);
        onDue(step);
      }
      if (step === ranked) continue;
      this.#ranks.set(step.name, this.#ranks.size);
      this.#unsaved.push(step.name);
      this.mustSave ||=
        this.pending.size > 1 && (step.phase === 'held' || step.kind !== EntryKind.RUN || this.isShuffled);
    }
    if (due[0] !== undefined) this.#pass(due[0]);
    return due[0];
  }

  /** The deferred steps that may begin. */
  released(): Step[] {
    if (!this.has('deferred') || this.has('held', 'loading')) return [];
    const isReady = this.has('ready');
    const deferred = this.in('deferred').filter(({ racers }) => !(isReady && isUndecided(racers)));
    if (this.#firstRanked() || (this.#ahead.size > 0 && this.has('active', 'ready'))) return [];
    return this.#isReacting() ? deferred.filter(({ side }) => side !== 'behind') : deferred;
  }

  /** Returns the events since the last call, for `StepRecord.order`. */
  take(): Uint8Array {
    this.mustSave = false;
    return Buffer.from(JSON.stringify(this.#unsaved.splice(0)));
  }

  #choose(): Step[] {
    const ready = this.in('ready');
    if (ready.length === 1 && this.pending.size === 1) return ready;
    const first = least(ready, (a, b) => a.endMs - b.endMs || a.position - b.position);
    const calls = this.in('ready', 'waiting').filter(({ kind }) => kind === EntryKind.CALL);
    const running = [...this.in('active'), ...calls];
    const held = this.in('held')
      .filter(({ racers }) => running.every((other) => areRivals(racers, other.racers)))
      .sort((a, b) => a.position - b.position);
    if (held.length > 0) {
      const replayed = held.filter(({ name }) => this.#ahead.has(name));
      if (first === undefined) return replayed.length > 0 ? replayed : held;
      if (
        replayed.length === 0 &&
        held.some(({ kind, endMs }) => kind === EntryKind.CALL && endMs <= first.endMs)
      )
        return held;
    }
    return first === undefined ? [] : [first];
  }

  #pass(step: Step): void {
    this.pending.delete(step.name);
    this.#side = step.side === 'joined' || step.phase === 'held' ? 'reaction' : step.side;
    if (step.phase !== 'held') return;
    this.#ahead.delete(step.name);
    if (this.#beside.has(step)) return;
    this.#beside = new Set(
      [...this.pending.values()].filter(({ racers }) => !areRivals(racers, step.racers)),
    );
    for (const other of this.#beside) other.side = 'behind';
  }

  #isReacting(): boolean {
    return [...this.pending.values()].some(({ side }) => side === 'reaction');
  }

  #rankOf(step: Step | undefined): number {
    return (step && this.#ranks.get(step.name)) ?? Infinity;
  }

  #firstRanked(): Step | undefined {
    const ranked = this.in('active', 'loading', 'ready', 'held').filter(({ name }) => this.#ranks.has(name));
    return least(ranked, (a, b) => this.#rankOf(a) - this.#rankOf(b));
  }
}

function least<T>(items: readonly T[], compare: (a: T, b: T) => number): T | undefined {
  return items.length === 0 ? undefined : items.reduce((a, b) => (compare(b, a) < 0 ? b : a));
}
