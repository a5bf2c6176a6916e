import type { SimPlan } from '../../simulator/plan.js';
import type { RunReport } from '../../simulator/report.js';

/** Result of a run as sent by a child process. It lacks the history, which is large and already checked. */
export interface Outcome extends Omit<RunReport, 'history'> {
  /** CPU time of the run, in milliseconds. */
  readonly cpuMs: number;
}

export interface ToChild {
  readonly plan: SimPlan;
}

export type FromChild =
  | { readonly type: 'outcome'; readonly outcome: Outcome; readonly residentBytes: number }
  /** The simulator itself failed. */
  | { readonly type: 'broken'; readonly error: string };
