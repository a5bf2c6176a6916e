import { EntryKind, type JournalEntry } from '../../../proto/gen/gearmesh/v1/common.js';

/**
 * Keeps parallel steps from running after an undo. `Promise.all` rejects at the first failure, but stops no other branch.
 *
 * A failure is therefore *held* until no action and no child runs. A branch that sleeps or waits at that time can wake in a later
 * attempt. Its next step is then *deferred* until the handler has nothing else to do, which shows that it awaits the branch.
 */
export class FailureOrder<Failure> {
  /** By the name of the step. */
  readonly held = new Map<string, Failure>();
  /** For each deferred step, the function that starts it. */
  readonly deferred = new Map<string, () => void>();
  readonly #stored: ReadonlyMap<string, JournalEntry>;
  /** Stored failures that the handler has not got in this attempt. */
  readonly #ahead: Set<string>;
  /** Number of steps that waited at the latest failure. Later ones belong to the reaction. */
  #waitedBefore = Infinity;

  constructor(stored: ReadonlyMap<string, JournalEntry>) {
    this.#stored = stored;
    this.#ahead = new Set([...stored.values()].filter(({ errorCode }) => errorCode).map(({ name }) => name));
  }

  /** True for a new step that begins before a stored failure, and so cannot be a reaction to it. */
  mustDefer(name: string): boolean {
    return this.#ahead.size > 0 && !this.#stored.has(name);
  }

  /** Call it when no step is active. Delivers failures or starts deferred steps, and returns false if none are due. */
  advance(waiting: readonly EntryKind[], deliver: (failure: Failure) => void): boolean {
    if (this.held.size > 0 && waiting.includes(EntryKind.CALL)) return false;
    // In the order of the journal, so that `Promise.all` rejects with the same error in each attempt.
    const held = [...new Set([...this.#stored.keys(), ...this.held.keys()])].filter((name) =>
      this.held.has(name),
    );
    const replayed = held.filter((name) => this.#ahead.has(name));
    const due = replayed.length > 0 ? replayed : held;
    for (const name of due) {
      deliver(this.held.get(name)!);
      this.held.delete(name);
      this.#ahead.delete(name);
      this.#waitedBefore = waiting.length;
    }
    if (due.length > 0) return true;
    if (this.deferred.size === 0 || waiting.length > this.#waitedBefore) return false;
    const starts = [...this.deferred.values()];
    this.deferred.clear();
    for (const start of starts) start();
    return true;
  }
}
