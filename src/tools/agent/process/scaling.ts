/** Determines the number of copies within a range, from one sample a second. */
import type { Range } from '../launcher/messages.js';

/** `spare`: without a job for a whole sample. `unknown`: the agent does not see the jobs of the copy. */
export type Use = 'busy' | 'idle' | 'spare' | 'unknown';

/** A program, or the copies of a function with `keep`. */
export interface Scalable {
  readonly plan: { readonly name: string; readonly range: Range };
  /** Wanted number of copies; 0 for a stopped program. */
  readonly size: number;
  /** False while copies start for the first time, or crash. */
  readonly canGrow: boolean;
  readonly uses: readonly Use[];
  /** Functions whose waiting jobs count. Default namespace: that of the agent. */
  readonly backlog: { readonly functions: readonly string[]; readonly namespace?: string };
  scalingProblem: string;
  resize(size: number): void;
}

export interface Sample extends Pick<Scalable, 'size' | 'canGrow' | 'uses'> {
  /** Number of jobs that could start; undefined if it cannot be read. */
  readonly waiting: number | undefined;
}

export const SAMPLE_MS = 1_000;
const GROW_AFTER_MS = 2_000;

/** `idleSince`: time by `performance.now()`; undefined for a busy copy. */
export function useOf(idleSince: number | undefined): Use {
  if (idleSince === undefined) return 'busy';
  return performance.now() - idleSince >= SAMPLE_MS ? 'spare' : 'idle';
}

export class Scaling {
  /** Whether jobs waited at the latest sample, and since when that is so without a change of the size. */
  #phase: { readonly isShort: boolean; readonly since: number } | undefined;

  /** Returns the number of copies that should run. */
  next({ min, max, downAfterMs }: Range, { size, canGrow, uses, waiting }: Sample, nowMs: number): number {
    if (waiting === undefined && uses.includes('unknown')) return size;
    const isShort =
      waiting === undefined ? uses.every((use) => use === 'busy') : waiting > 0 && !uses.includes('spare');
    if (this.#phase?.isShort !== isShort) this.#phase = { isShort, since: nowMs };
    if (nowMs - this.#phase.since < (isShort ? GROW_AFTER_MS : downAfterMs)) return size;
    const more = canGrow ? Math.min(Math.ceil(size / 2), waiting ?? Infinity) : 0;
    const fewer = Math.min(Math.ceil(size / 3), uses.filter((use) => use !== 'busy').length);
    const next = Math.min(Math.max(isShort ? size + more : size - fewer, min), max);
    if (next !== size) this.#phase = { isShort, since: nowMs };
    return next;
  }
}
