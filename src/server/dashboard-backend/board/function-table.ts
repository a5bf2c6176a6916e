import type { QueueReading } from '../../../cluster/node/contract/interface.js';
import { isQueueBefore } from '../../../shared/base/queue-order.js';
import { FUNCTION_SERIES, type FunctionName } from '../view-types.js';
import { type FigureSource, FunctionFigures, type Interval } from './function-figures.js';
import { Series } from './series.js';

const ROWS_PER_TURN = 2_000;
/** Number of functions with a history, and number of further ones that fail or are being viewed. */
const HISTORIES_MAX = 2_000;
const SPARE_HISTORIES = 200;
/** Time without activity after which a function loses its history if others need the room. */
const IDLE_MS = 600_000;
/** Heap of the figures of an active function. */
const FIGURES_BYTES = 1_800;

/** The figures of all functions. */
export class FunctionTable {
  /** Ascending by namespace and name. The array is replaced when a function is added or removed. */
  all: readonly FunctionFigures[] = [];
  #last: Pick<QueueReading, 'number' | 'names'> | null = null;
  #histories = 0;

  /** Returns the heap that the next reading will add if the state has this number of functions. That can be ten seconds away. */
  dueBytes(functions: number): number {
    return Math.max(0, functions - this.all.length) * FIGURES_BYTES;
  }

  find(name: FunctionName): FunctionFigures | undefined {
    let [low, high] = [0, this.all.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const fn = this.all[middle]!;
      if (fn.function === name.function && fn.namespace === name.namespace) return fn;
      if (isQueueBefore(fn.namespace, fn.function, name.namespace, name.function)) low = middle + 1;
      else high = middle;
    }
    return undefined;
  }

  /** Starts the history of a function if there is room. */
  keepHistory(fn: FunctionFigures, isUrgent: boolean): void {
    if (fn.hour !== null || this.#histories >= HISTORIES_MAX + (isUrgent ? SPARE_HISTORIES : 0)) return;
    this.#histories++;
    fn.hour = new Series(60_000, 60, FUNCTION_SERIES.length);
  }

  /**
   * Takes over a reading, and returns the sums of `FUNCTION_SERIES`. Yields when other events should be handled. `seconds`: time
   * in which the counters grew; 0 leaves a gap in the histories.
   */
  *update(
    reading: QueueReading,
    interval: Interval,
    seconds: number,
    inspector: FigureSource,
  ): Generator<void, number[]> {
    const { names, number, changedIn } = reading;
    const { now } = interval;
    const all = names === this.#last?.names ? this.all : yield* this.#match(reading);
    const seen = this.#last?.number ?? -1;
    let [accepted, succeeded, failed, waiting, running, histories] = [0, 0, 0, 0, 0, 0];
    const updateRow = (fn: FunctionFigures, row: number): void => {
      fn.update(changedIn[row]! > seen ? reading.view(row) : null, interval, inspector);
      accepted += fn.accepted;
      succeeded += fn.succeeded;
      failed += fn.failed;
      waiting += fn.waiting;
      running += fn.running;
      if (fn.activeAt === now) this.keepHistory(fn, fn.failed > 0);
      if (fn.hour === null) return;
      if (this.#histories >= HISTORIES_MAX && now - fn.activeAt > IDLE_MS) {
        fn.hour = null;
        this.#histories--;
        return;
      }
      histories++;
      if (seconds === 0) return;
      fn.hour.add(now, now, [
        fn.accepted / seconds,
        fn.succeeded / seconds,
        fn.failed / seconds,
        fn.waiting,
        fn.running,
      ]);
    };
    for (let row = 0; row < all.length; row++) {
      updateRow(all[row]!, row);
      if ((row + 1) % ROWS_PER_TURN === 0) yield;
    }
    this.all = all;
    this.#last = { names, number };
    this.#histories = histories;
    return [accepted / seconds, succeeded / seconds, failed / seconds, waiting, running];
  }

  /** Returns the figures for each row of a reading with other functions than before. */
  *#match(reading: QueueReading): Generator<void, FunctionFigures[]> {
    const { namespaces, functions } = reading.names;
    const all: FunctionFigures[] = [];
    for (let row = 0, at = 0; row < functions.length; row++) {
      const [namespace, name] = [namespaces[row]!, functions[row]!];
      let old = this.all[at];
      while (old !== undefined && isQueueBefore(old.namespace, old.function, namespace, name))
        old = this.all[++at];
      all.push(
        old?.function === name && old.namespace === namespace ? old : new FunctionFigures(reading.view(row)),
      );
      if ((row + 1) % ROWS_PER_TURN === 0) yield;
    }
    return all;
  }
}
