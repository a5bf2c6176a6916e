import { doubledMs } from '../../../../shared/common/doubling.js';
import { log } from '../../launcher/log.js';
import type { ProgramPlan } from '../../launcher/messages.js';
import type { LauncherLink } from '../launcher-link.js';
import type { Scalable, Use } from '../scaling.js';
import type { ProgramStatus } from '../status.js';
import { type Ending, type Habits, ProgramCopy } from './program-copy.js';

/** The place of one copy number. A copy that leaves its slot may still finish its job. */
interface Slot {
  readonly number: number;
  copy?: ProgramCopy;
  timer?: NodeJS.Timeout;
  /** Increases with each decision about the slot, which cancels a start that is still waiting. */
  turn: number;
  /** Time until the next start if the copy fails soon. */
  delayMs: number;
  /** Latest failure; '' once a copy has become ready after it. */
  problem: string;
  wasReady: boolean;
  /** Number of consecutive copies that have ended before they were ready. */
  earlyEnds: number;
  /** True if `restart` forbids another start. */
  isDone: boolean;
}

/** A reload of one program. */
export interface Replacement {
  /** Resolves when each new copy is ready, or one has failed. */
  readonly settled: Promise<unknown>;
  /** Why the reload must not be committed; null if there is no reason. */
  problem(): string | null;
  abort(): void;
  /** Resolves with the problem of a copy that could only start after this call, or with null. */
  commit(): Promise<string | null>;
}

const RESTART_MS_MIN = 1_000;
const RESTART_MS_MAX = 60_000;
/** Time until recycling is tried again after a new copy has failed. */
const RECYCLE_PAUSE_MS = 60_000;

/** Keeps the copies of one program running, across reloads. */
export class Program implements Scalable {
  plan: ProgramPlan;
  scalingProblem = '';
  /** Number of calls of `stop`. */
  stops = 0;
  /** All copies that have not ended, with or without a slot. */
  readonly copies = new Set<ProgramCopy>();
  readonly #link: LauncherLink;
  /** Empty while the program is stopped. */
  readonly #slots = new Map<number, Slot>();
  readonly #counts = { exits: 0, crashes: 0, recycled: 0 };
  #habits: Habits = { isWorker: false, exitsEarly: false };
  #gearmanFunctions: readonly string[] = [];
  /** Time by `performance.now()` before which no copy is recycled. */
  #recycleAt = 0;

  constructor(link: LauncherLink, plan: ProgramPlan) {
    this.#link = link;
    this.plan = plan;
  }

  /** Starts the missing copies without a delay. Resolves with null when all are ready, otherwise with the first problem. */
  start(): Promise<string | null> {
    this.#link.send({ type: 'wanted', program: this.plan.name, isWanted: this.plan.restart !== 'never' });
    const slots = this.#numbersFor(this.plan, this.size).map((number) => this.#slot(number));
    return firstProblem(slots.map((slot) => slot.copy?.ready ?? this.#fill(slot)));
  }

  /** Resolves when no copy is left. `waitMs`: time for the current job of a Gearman worker. */
  async stop(waitMs = this.plan.stopAfterMs): Promise<void> {
    this.stops++;
    for (const slot of this.#slots.values()) this.#remove(slot);
    for (const copy of this.copies) copy.retire(waitMs);
    // The next release may be another kind of program.
    this.#habits = { ...this.#habits, isWorker: false };
    await Promise.all(Array.from(this.copies, (copy) => copy.ended));
  }

  /** True if a reload with this plan replaces the copies. */
  isReplacedBy(plan: ProgramPlan): boolean {
    return plan.restart !== 'never' && [...this.#slots.values()].some((slot) => !slot.isDone);
  }

  /** Starts new copies next to the old ones, if that is allowed and there is something to protect. `isNew`: the file adds the program. */
  prepare(plan: ProgramPlan, isNew: boolean): Replacement {
    const starts = isNew && plan.autostart;
    const overlaps = plan.overlap && this.plan.overlap;
    const isTried = this.isReplacedBy(plan)
      ? overlaps && [...this.#slots.values()].some((slot) => slot.problem === '')
      : starts && overlaps && plan.restart !== 'never';
    const numbers = isTried ? this.#numbersFor(plan, this.size) : [];
    const fresh = numbers.map((number) => this.#launch(plan, number));
    let problem: string | null = null;
    return {
      settled: firstProblem(fresh.map((copy) => copy.ready)).then((found) => {
        problem = found;
      }),
      problem: () => problem ?? fresh.find((copy) => copy.failure !== null)?.failure ?? null,
      abort: () => {
        for (const copy of fresh) copy.retire();
      },
      commit: async () => {
        this.plan = plan;
        this.#recycleAt = 0;
        // A command may have stopped the program in the meantime, which has also retired the new copies.
        const usable = fresh.filter((copy) => !copy.isRetired);
        if (usable.length > 0 || this.isReplacedBy(plan)) return this.#takeOver(usable, overlaps);
        return starts ? this.start() : null;
      },
    };
  }

  /** Replaces one copy that is too old or too large. `memory`: bytes by process id, if they were measured. */
  async recycle(memory: ReadonlyMap<number, number> | undefined): Promise<void> {
    if (performance.now() < this.#recycleAt) return;
    const { name, recycle, overlap } = this.plan;
    for (const slot of this.#slots.values()) {
      const { copy } = slot;
      if (!copy?.isReady) continue;
      const bytes = memory?.get(copy.run.pid) ?? 0;
      const isLarge = bytes > (recycle.bytes ?? Infinity);
      if (!isLarge && copy.ageMs < (recycle.ageMs ?? Infinity)) continue;
      log(
        `${name}:${slot.number}: recycled for its ${isLarge ? `memory of ${Math.round(bytes / 2 ** 20)} MiB` : 'age'}`,
      );
      this.#recycleAt = Infinity;
      const problem = await this.#renew(slot, overlap);
      this.#recycleAt = problem === null ? 0 : performance.now() + RECYCLE_PAUSE_MS;
      if (problem === null) this.#counts.recycled++;
      else log(`warning: ${name}:${slot.number}: the new copy did not become ready: ${problem}`);
      return;
    }
  }

  get size(): number {
    return this.#slots.size;
  }

  get canGrow(): boolean {
    return [...this.#slots.values()].every((slot) => slot.wasReady && slot.problem === '');
  }

  get uses(): Use[] {
    return Array.from(this.#slots.values(), ({ copy }) => copy?.use ?? 'unknown');
  }

  /** The names outlast their copies, which may be between two starts. */
  get backlog(): Scalable['backlog'] {
    if (this.plan.backlog !== undefined) return { functions: this.plan.backlog };
    const offered = new Set([...this.#slots.values()].flatMap(({ copy }) => copy?.functions ?? []));
    if (offered.size > 0) this.#gearmanFunctions = [...offered];
    return { functions: this.#gearmanFunctions, namespace: 'default' };
  }

  /** Removes failing copies first, then idle ones, and among equals those with the highest numbers. */
  resize(size: number): void {
    const rank = ({ problem, copy }: Slot): number => (problem !== '' ? 2 : copy?.use === 'busy' ? 0 : 1);
    const slots = [...this.#slots.values()].sort((a, b) => rank(a) - rank(b) || a.number - b.number);
    for (const slot of slots.slice(size)) this.#remove(slot);
    for (const number of this.#numbersFor(this.plan, size))
      if (!this.#slots.has(number)) void this.#fill(this.#slot(number));
  }

  status(): ProgramStatus {
    const { name, user, range } = this.plan;
    const problem = [...this.#slots.values()].find((slot) => slot.problem !== '')?.problem;
    return {
      name,
      user,
      state: this.#state(),
      problem: problem ?? this.scalingProblem,
      min_copies: range.min,
      max_copies: range.max,
      wanted_copies: this.size,
      copies: Array.from(this.copies, (copy) => copy.status()).sort((a, b) => a.number - b.number),
      ...this.#counts,
    };
  }

  #state(): ProgramStatus['state'] {
    const active = [...this.#slots.values()].filter((slot) => !slot.isDone);
    if (this.size === 0) return this.copies.size > 0 ? 'stopping' : 'stopped';
    if (active.length === 0) return 'exited';
    if (active.some((slot) => slot.problem !== '')) return 'crashing';
    return active.some((slot) => slot.wasReady) ? 'running' : 'starting';
  }

  /** Returns the present numbers that the plan allows, and the lowest free ones up to `count` or the plan's minimum. */
  #numbersFor({ firstCopy, range }: ProgramPlan, count: number): number[] {
    const numbers = new Set(
      [...this.#slots.keys()].filter((n) => n >= firstCopy && n < firstCopy + range.max),
    );
    const size = Math.min(Math.max(count, range.min), range.max);
    for (let number = firstCopy; numbers.size < size; number++) numbers.add(number);
    return [...numbers].sort((a, b) => a - b);
  }

  #slot(number: number): Slot {
    const slot = this.#slots.get(number) ?? {
      number,
      turn: 0,
      delayMs: RESTART_MS_MIN,
      problem: '',
      wasReady: false,
      earlyEnds: 0,
      isDone: false,
    };
    this.#slots.set(number, slot);
    return slot;
  }

  #remove(slot: Slot): void {
    this.#vacate(slot);
    this.#slots.delete(slot.number);
  }

  #vacate(slot: Slot): void {
    clearTimeout(slot.timer);
    slot.copy?.retire();
    slot.copy = undefined;
    slot.isDone = false;
    slot.turn++;
  }

  #launch(plan: ProgramPlan, number: number): ProgramCopy {
    const copy = new ProgramCopy(this.#link, plan, number, this.#habits);
    this.copies.add(copy);
    void copy.ended.then(() => this.copies.delete(copy));
    return copy;
  }

  /** Gives the slots to the new copies. The other slots follow one by one, so that a broken release ends at most one old copy. */
  async #takeOver(fresh: readonly ProgramCopy[], overlaps: boolean): Promise<string | null> {
    const numbers = this.#numbersFor(this.plan, this.size);
    for (const slot of this.#slots.values()) if (!numbers.includes(slot.number)) this.#remove(slot);
    const rest = new Set(numbers.map((number) => this.#slot(number)));
    for (const copy of fresh) {
      const slot = this.#slots.get(copy.number);
      if (slot === undefined) copy.retire();
      else if (rest.delete(slot)) this.#occupy(slot, copy);
    }
    const empty = [...rest].filter((slot) => slot.copy === undefined && rest.delete(slot));
    let problem = await firstProblem(empty.map((slot) => this.#fill(slot, overlaps)));
    for (const slot of rest)
      if (this.#slots.get(slot.number) === slot) problem ??= await this.#renew(slot, overlaps);
    return problem;
  }

  /** Replaces the copy of a slot. With `overlaps`, the old copy stays unless the new one becomes ready. */
  async #renew(slot: Slot, overlaps: boolean): Promise<string | null> {
    if (!overlaps) return this.#fill(slot, false);
    const turn = ++slot.turn;
    const copy = this.#launch(this.plan, slot.number);
    const problem = await copy.ready;
    if (problem === null && slot.turn === turn) this.#occupy(slot, copy);
    else copy.retire();
    return slot.turn === turn ? problem : null;
  }

  /** Retires the copy of a slot and starts another one. Without `overlaps`, it waits until no copy has the number. */
  async #fill(slot: Slot, overlaps = this.plan.overlap): Promise<string | null> {
    this.#vacate(slot);
    const { turn } = slot;
    const namesakes = overlaps ? [] : [...this.copies].filter((copy) => copy.number === slot.number);
    if (namesakes.length > 0) await Promise.all(namesakes.map((copy) => copy.ended));
    if (slot.turn !== turn) return null;
    const copy = this.#launch(this.plan, slot.number);
    this.#occupy(slot, copy);
    return copy.ready;
  }

  #occupy(slot: Slot, copy: ProgramCopy): void {
    this.#vacate(slot);
    slot.copy = copy;
    void copy.whenReady.then(() => {
      if (slot.copy === copy) Object.assign(slot, { wasReady: true, problem: '' });
    });
    void copy.ended.then((ending) => slot.copy === copy && this.#ended(slot, ending));
  }

  #ended(slot: Slot, { failure, hasWorked, ageMs }: Ending): void {
    const { name, restart, startRetries } = this.plan;
    const wasReady = slot.copy!.isReady;
    slot.copy = undefined;
    slot.problem = failure ?? '';
    slot.earlyEnds = wasReady ? 0 : slot.earlyEnds + 1;
    const isRetried = !wasReady && slot.earlyEnds <= startRetries;
    slot.isDone = !isRetried && (restart === 'never' || (restart === 'on-failure' && failure === null));
    if (slot.isDone) slot.earlyEnds = 0;
    if (failure === null || hasWorked) slot.delayMs = RESTART_MS_MIN;
    // A program that ends at once, for example because its queue is empty, must not keep a core busy.
    const delayMs = hasWorked ? 0 : failure === null ? Math.max(0, RESTART_MS_MIN - ageMs) : slot.delayMs;
    if (failure === null) {
      this.#counts.exits++;
      this.#habits.exitsEarly ||= !wasReady;
      slot.wasReady = true;
    } else {
      this.#counts.crashes++;
      slot.delayMs = doubledMs(slot.delayMs, 1, RESTART_MS_MAX);
      const next = slot.isDone ? 'is not started again' : `starts again in ${delayMs / 1_000} s`;
      log(`warning: ${name}:${slot.number} has failed and ${next}: ${failure}`);
    }
    if (!slot.isDone) slot.timer = setTimeout(() => void this.#fill(slot), delayMs);
    else if (this.#state() === 'exited') this.#link.send({ type: 'wanted', program: name, isWanted: false });
  }
}

/** Resolves with the first result that is not null, or with null after all. */
function firstProblem(results: readonly Promise<string | null>[]): Promise<string | null> {
  return new Promise((resolve) => {
    const checks = results.map((result) => result.then((problem) => problem !== null && resolve(problem)));
    void Promise.all(checks).then(() => resolve(null));
  });
}
