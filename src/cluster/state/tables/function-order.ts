import { isQueueBefore } from '../../../shared/base/queue-order.js';

/** Maximum number of functions in a run. A longer run is split. */
const RUN_MAX = 512;

export interface FunctionName {
  readonly namespace: string;
  readonly name: string;
}

/**
 * Functions sorted by namespace, then by name. Stored in short runs, so that adding or removing a function moves a few hundred
 * elements at most. Node-local, derived from the functions.
 */
export class FunctionOrder<F extends FunctionName> {
  /** No run is empty. */
  readonly #runs: F[][] = [];

  add(fn: F): void {
    const at = this.#runOf(fn.namespace, fn.name);
    const run = this.#runs[at];
    if (run === undefined) {
      this.#runs.push([fn]);
      return;
    }
    run.splice(placeBehind(run, fn.namespace, fn.name), 0, fn);
    if (run.length > RUN_MAX) this.#runs.splice(at + 1, 0, run.splice(RUN_MAX / 2));
  }

  remove(fn: F): void {
    const at = this.#runOf(fn.namespace, fn.name);
    const run = this.#runs[at]!;
    run.splice(placeBehind(run, fn.namespace, fn.name) - 1, 1);
    if (run.length === 0) this.#runs.splice(at, 1);
  }

  /** Visits the functions that follow this name, which need not exist, until `visitor` returns false. */
  visit(namespace: string, name: string, visitor: (fn: F) => boolean): void {
    const first = this.#runOf(namespace, name);
    for (let at = first; at < this.#runs.length; at++) {
      const run = this.#runs[at]!;
      for (let i = at === first ? placeBehind(run, namespace, name) : 0; i < run.length; i++) {
        if (!visitor(run[i]!)) return;
      }
    }
  }

  /** Index of the last run that starts at or before this name; 0 if none does. */
  #runOf(namespace: string, name: string): number {
    let low = 0;
    let high = this.#runs.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (isBehind(this.#runs[middle]![0]!, namespace, name)) high = middle;
      else low = middle + 1;
    }
    return Math.max(0, low - 1);
  }
}

/** Index of the first function that follows this name. */
function placeBehind(run: readonly FunctionName[], namespace: string, name: string): number {
  let low = 0;
  let high = run.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBehind(run[middle]!, namespace, name)) high = middle;
    else low = middle + 1;
  }
  return low;
}

function isBehind(fn: FunctionName, namespace: string, name: string): boolean {
  return isQueueBefore(namespace, name, fn.namespace, fn.name);
}
