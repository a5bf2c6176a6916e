import { median } from './gauge.js';
import { checkLimit, type Figures, LIMITS, type Limit } from './limits.js';

/** Speed of the machine before and after a run, as the duration of `spin` in milliseconds. */
export interface MachineSpeed {
  readonly spinBefore: number;
  readonly spinAfter: number;
}

export interface Row {
  readonly workload: string;
  /** Number of the run, from 1; 0 for workloads that run only once. */
  readonly run: number;
  /** Name of the other system; '' for Gearmesh. */
  readonly side: string;
  /** See `RowOptions`. */
  readonly label?: string;
  readonly figures: Figures;
  /** Speed of the machine around the run; null if not measured. */
  readonly speed: MachineSpeed | null;
}

export interface RowOptions {
  readonly run?: number;
  readonly side?: string;
  /** Name of a row of a table. The text of such a row is printed without the name of the system before it. */
  readonly label?: string;
  readonly speed?: MachineSpeed;
}

/**
 * A run is "calm" if the machine had its full speed. `spin` is timed before and after the run. Neither time may exceed the
 * shortest measured time of `spin` by more than this factor.
 */
const CALM_FACTOR = 1.2;
const NAME_WIDTH = 6;

/** Collects and prints the figures of all runs, and checks them against the limits at the end. */
export class Report {
  readonly rows: Row[] = [];
  readonly #print: (line: string) => void;

  constructor(print: (line: string) => void) {
    this.#print = print;
  }

  add(workload: string, text: string, figures: Figures, options: RowOptions = {}): void {
    const { run = 0, side = '', label, speed = null } = options;
    this.rows.push({ workload, run, side, label, figures, speed });
    const head = `${run > 0 ? `run ${run}: ` : ''}${side === '' || label !== undefined ? '' : `${side}: `}`;
    const gauge =
      speed === null ? '' : `; spin ${speed.spinBefore.toFixed(0)} and ${speed.spinAfter.toFixed(0)} ms`;
    this.#print(`${workload.padEnd(NAME_WIDTH)}${head}${text}${gauge}`);
  }

  /** Returns the median of a figure over all runs of one system; NaN without values. */
  median(workload: string, figure: string, side = ''): number {
    return median(this.values(workload, figure, side));
  }

  values(workload: string, figure: string, side = ''): number[] {
    return this.rows
      .filter((row) => row.workload === workload && row.side === side && figure in row.figures)
      .map((row) => row.figures[figure]!);
  }

  isCalm(row: Row): boolean {
    return (
      row.speed === null || Math.max(row.speed.spinBefore, row.speed.spinAfter) <= this.#best() * CALM_FACTOR
    );
  }

  /** Prints one line per limit: the values of all runs, how many runs met the limit, and how many calm runs met it. */
  checkLimits(): void {
    const best = this.#best();
    if (Number.isFinite(best)) {
      const most = (best * CALM_FACTOR).toFixed(0);
      this.#print(
        `\nbest time of the spin loop: ${best.toFixed(0)} ms; a run is calm with at most ${most} ms before and after`,
      );
    }
    for (const [workload, limits] of Object.entries(LIMITS)) {
      for (const one of limits) this.#checkLimit(workload, one);
    }
    this.#print('(~: the machine was not calm; !: outside the limit)');
  }

  #checkLimit(workload: string, limit: Limit): void {
    // Figures that could not be measured, such as a comparison with a missing gearmand, are skipped.
    const rows = this.rows.filter(
      (row) => row.workload === workload && row.side === '' && limit.figure in row.figures,
    );
    if (rows.length === 0) return;
    const runs = rows.map((row) => ({
      ...checkLimit(limit, row.figures),
      value: row.figures[limit.figure]!,
      calm: this.isCalm(row),
    }));
    const limits = runs.map(({ limit }) => limit);
    const [low, high] = [digits(Math.min(...limits)), digits(Math.max(...limits))];
    const range = `${limit.least === undefined ? 'at most' : 'at least'} ${low === high ? low : `${low} to ${high}`}`;
    const values = runs.map((run) => `${digits(run.value)}${run.calm ? '' : '~'}${run.met ? '' : '!'}`);
    const calm = runs.filter((run) => run.calm);
    const kept = (some: readonly { readonly met: boolean }[]): string =>
      `${some.filter((run) => run.met).length} of ${some.length}`;
    this.#print(
      `${workload.padEnd(NAME_WIDTH)}${limit.figure} (${range}${limit.unit}): ${values.join(' ')}; ` +
        `met in ${kept(runs)}, in ${kept(calm)} calm ones`,
    );
  }

  #best(): number {
    return Math.min(
      ...this.rows.flatMap(({ speed }) => (speed === null ? [] : [speed.spinBefore, speed.spinAfter])),
    );
  }
}

/** Formats a number: without decimals from 100 on, otherwise with two. */
export function digits(value: number): string {
  return Math.abs(value) >= 100 ? value.toFixed(0) : value.toFixed(2);
}
