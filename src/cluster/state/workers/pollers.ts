import { Counts } from '../../../shared/base/counts.js';
import type { DrainTable, WorkerNames } from './drains.js';

/** A worker without a stream. */
export interface Poller extends WorkerNames {
  /** The node that the worker has called. */
  readonly node: string;
  readonly functions: readonly string[];
}

/** Workers beyond this number of offered functions, all together, are counted only while they have a session. */
const OFFERS_MAX = 20_000;

/**
 * A worker without a stream has no session while it sleeps between two calls, so the views would not count it. The node lists
 * here the workers that have called recently. The list is not replicated, and only views read it.
 */
export class Pollers {
  /** The oldest call comes first. */
  readonly #calls = new Map<string, Poller & { readonly atMs: number }>();
  /** Number of workers for each namespace and function. */
  #counts = { serving: new Counts(), drained: new Counts() };
  #offers = 0;
  readonly #drains: DrainTable;

  constructor(drains: DrainTable) {
    this.#drains = drains;
  }

  get size(): number {
    return this.#calls.size;
  }

  all(): Iterable<Poller> {
    return this.#calls.values();
  }

  count(namespace: string, fn: string, kind: 'serving' | 'drained'): number {
    return this.#offers === 0 ? 0 : this.#counts[kind].of(`${namespace}\0${fn}`);
  }

  /** Call it after each change of the drains. */
  recount(): void {
    this.#counts = { serving: new Counts(), drained: new Counts() };
    this.#offers = 0;
    for (const poller of this.all()) this.#change(poller, 1);
  }

  /** Lists a call at `atMs`. Returns false, and changes nothing, if the list is full or has a call of the worker since `sinceMs`. */
  add(poller: Poller, atMs: number, sinceMs: number): boolean {
    const key = `${poller.namespace}\0${poller.name}\0${poller.host}\0${poller.functions.join('\0')}`;
    const last = this.#calls.get(key);
    if (last === undefined ? this.#offers >= OFFERS_MAX : last.atMs >= sinceMs) return false;
    if (!this.#calls.delete(key)) this.#change(poller, 1);
    this.#calls.set(key, { ...poller, atMs });
    return true;
  }

  removeBefore(ms: number): void {
    for (const [key, call] of this.#calls) {
      if (call.atMs >= ms) return;
      this.#calls.delete(key);
      this.#change(call, -1);
    }
  }

  #change(poller: Poller, by: number): void {
    const counts = this.#counts[this.#drains.of(poller) === null ? 'serving' : 'drained'];
    for (const fn of new Set(poller.functions)) {
      counts.add(`${poller.namespace}\0${fn}`, by);
      this.#offers += by;
    }
  }
}
