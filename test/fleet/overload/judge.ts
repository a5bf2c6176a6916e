import type { Counts, Span } from './load.js';
import type { Plan } from './plan.js';

/** Least share of the capacity that completes during a burst. */
const GOODPUT_MIN = 0.5;
const RECOVERY_SECONDS_MAX = 30;
/** Least share of the calls of the bystander that succeed during a burst. */
const BYSTANDER_MIN = 0.5;
/** Seconds in a row in which calls must succeed. */
const STEADY_SECONDS = 3;

export interface Trial {
  readonly plan: Plan;
  /** Completed jobs per second before the trigger. */
  readonly capacity: number;
  /** Null for other triggers. */
  readonly burst: Span | null;
  /** Each second after the end of the trigger. */
  readonly after: readonly Span[];
  readonly total: Counts;
  readonly failedProbes: readonly string[];
  /** Lines of the logs in which a node declares itself sick. */
  readonly sick: readonly string[];
  /** Number of elections since the trigger began. */
  readonly elections: number;
}

export interface Judged {
  readonly trial: Trial;
  /** The violated rules, for people. */
  readonly problems: readonly string[];
}

/** Returns the number of seconds until nearly all calls succeeded and few waited; null if that did not happen. */
export function recoverySeconds({ capacity, after }: Pick<Trial, 'capacity' | 'after'>): number | null {
  const isWell = ({ accepted, failed, waiting, speed }: Span): boolean =>
    failed < accepted / 20 && waiting < capacity * speed;
  const at = after.findIndex(
    (_, i) => after.slice(i, i + STEADY_SECONDS).filter(isWell).length === STEADY_SECONDS,
  );
  return at < 0 ? null : at;
}

export function needsMoreSeconds(trial: Pick<Trial, 'capacity' | 'after'>): boolean {
  return trial.after.length < RECOVERY_SECONDS_MAX + STEADY_SECONDS && recoverySeconds(trial) === null;
}

export function goodput({ capacity }: Pick<Trial, 'capacity'>, { done, seconds, speed }: Span): number {
  return done / seconds / (capacity * speed);
}

/** Returns the violated rules, for people. */
export function judge(trial: Trial): string[] {
  const { plan, burst, total } = trial;
  const problems = [...trial.failedProbes];
  const check = (isViolated: boolean, what: string): void => void (isViolated && problems.push(what));
  if (burst !== null) {
    const { bystanderServed: served, bystanderFailed: failed } = burst;
    const share = goodput(trial, burst);
    check(share < GOODPUT_MIN, `only ${share.toFixed(2)} of the capacity completed during the burst`);
    check(
      served < BYSTANDER_MIN * (served + failed),
      `${failed} of ${served + failed} calls of the bystander failed`,
    );
    check(trial.elections > 0, `the load caused ${trial.elections} elections`);
  }
  const seconds = recoverySeconds(trial) ?? Infinity;
  check(seconds > RECOVERY_SECONDS_MAX, `calls did not succeed again within ${RECOVERY_SECONDS_MAX} s`);
  check(total.tooLarge > 0, `${total.tooLarge} valid calls were rejected as too large`);
  // The workers are not connected while no node runs.
  if (plan.trigger !== 'restart') {
    check(total.aborted > 0, `${total.aborted} running jobs were aborted`);
    // Gearman has no ids, so a repeated submission can create a second job.
    check(total.repeated > 0 && plan.edge !== 'gearman', `${total.repeated} jobs started again`);
  }
  // All nodes have the same quota, so none is better off.
  if (plan.trigger === 'burst' || plan.trigger === 'quota')
    check(trial.sick.length > 0, `${trial.sick.length} times a node was sick: ${trial.sick[0]}`);
  return problems;
}
