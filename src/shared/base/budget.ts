import { Counts } from './counts.js';

/** Divisors of a budget: the part up to which a user may exceed it, and the reserve for all such users together. */
const LITTLE = 16;
const RESERVE = 2;

/**
 * An amount that all calls share. Above it lies a reserve for users that have little, so that no user can lock out the others.
 * While there is room, a user may add any amount, so an amount above the whole budget passes too.
 */
export class Budget {
  readonly max: number;
  readonly #favoured: readonly string[];
  readonly #byUser = new Counts();
  /** The waiters of each user, in the order of their arrival. No inner set is empty. */
  readonly #queues = new Map<string, Set<() => void>>();
  #used = 0;
  #waiting = 0;
  #turns = 0;

  /** @param favoured users that keep their part of the reserve even when the others have used it up */
  constructor(max: number, favoured: readonly string[] = []) {
    this.max = max;
    this.#favoured = favoured;
  }

  get used(): number {
    return this.#used;
  }

  /** Number of waiters. */
  get waiting(): number {
    return this.#waiting;
  }

  /** False if too little is left, or if others of this user wait. */
  hasRoom(user: string): boolean {
    return !this.#queues.has(user) && this.#isLeft(user);
  }

  add(user: string, change: number): void {
    this.#used += change;
    this.#byUser.add(user, change);
  }

  /** Lets `grant` call `onTurn`, which must add its amount at once. Returns a function that ends the wait before that. */
  wait(user: string, onTurn: () => void): () => void {
    this.#queues.set(user, (this.#queues.get(user) ?? new Set()).add(onTurn));
    this.#waiting++;
    return () => this.#leave(user, onTurn);
  }

  /**
   * Gives turns while there is room, each to the first waiter of the user that has least. With `fromBothEnds`, every other turn goes to
   * the last waiter instead.
   */
  grant(fromBothEnds = false): void {
    // A waiter that adds nothing and waits again must not keep this loop running.
    for (let left = this.#waiting; left > 0; left--) {
      let next: string | null = null;
      for (const user of this.#queues.keys()) {
        const hasLess = next === null || this.#byUser.of(user) < this.#byUser.of(next);
        if (hasLess && this.#isLeft(user)) next = user;
      }
      if (next === null) return;
      const queue = this.#queues.get(next)!;
      const [onTurn] = fromBothEnds && this.#turns++ % 2 === 0 ? [...queue].slice(-1) : queue;
      this.#leave(next, onTurn!);
      onTurn!();
    }
  }

  #isLeft(user: string): boolean {
    if (this.#used < this.max) return true;
    const hasReserve = this.#used < this.max + this.max / RESERVE || this.#favoured.includes(user);
    return hasReserve && this.#byUser.of(user) + 1 <= this.max / LITTLE;
  }

  #leave(user: string, onTurn: () => void): void {
    const queue = this.#queues.get(user);
    if (queue?.delete(onTurn) !== true) return;
    this.#waiting--;
    if (queue.size === 0) this.#queues.delete(user);
  }
}
