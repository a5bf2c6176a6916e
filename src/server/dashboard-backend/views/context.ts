import type { Core } from '../../../cluster/state/interface.js';
import type { Audience } from '../audience.js';
import type { Board } from '../board/board.js';
import type { LiveSource } from '../source.js';

export interface ViewContext {
  readonly source: LiveSource;
  readonly core: Core;
  readonly board: Board;
  readonly audience: Audience;
  /** The setting `dashboard-payloads`. */
  readonly payloads: boolean;
}

/** A computation that yields whenever it may be paused. It may yield a function that returns its result so far. */
export type Steps<Result, Partial = never> = Generator<undefined | (() => Partial), Result>;

const ITEMS_PER_STEP = 1_000;

/** Visits all items, in steps. */
export function* each<Item>(
  items: Iterable<Item>,
  visit: (item: Item) => void,
  perStep = ITEMS_PER_STEP,
): Steps<void> {
  const iterator = items[Symbol.iterator]();
  const visitSome = (): boolean => {
    for (let i = 0; i < perStep; i++) {
      const next = iterator.next();
      if (next.done === true) return false;
      visit(next.value);
    }
    return true;
  };
  while (visitSome()) yield;
}
