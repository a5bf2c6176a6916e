import {
  fewestAttemptsOf,
  isLossCode,
  maxAttemptsOf,
  mayBeAbandoned,
  mayBeAtMostOnce,
  mayHaveBecomeOnce,
} from '../ending.js';
import type { Guarantees, Rule, SeenJob, Violation } from '../history.js';
import {
  isFinalState,
  isSameEnd,
  type JobHistories,
  type JobHistory,
  mayHaveApplied,
  type Observation,
} from '../job-history.js';
import { describeEvent, describeJob, violation } from '../text.js';

interface SeenEnd extends Observation {
  readonly seen: SeenJob;
}

function endsSeen(history: JobHistory): SeenEnd[] {
  return history.observations.filter(
    (one): one is SeenEnd => one.seen !== null && isFinalState(one.seen.state),
  );
}

function distinct(ends: readonly SeenEnd[]): SeenEnd[] {
  const kept: SeenEnd[] = [];
  for (const one of ends) if (!kept.some((other) => isSameEnd(one.seen, other.seen))) kept.push(one);
  return kept;
}

/** A job ends once. All readers see the same end on every node, unless the job was retried. */
export function outcomeChanged(history: JobHistory): Violation[] {
  const ends = endsSeen(history);
  if (ends.length === 0) return [];
  const kept = distinct(ends);
  const retries = history.changes.filter((one) => one.type === 'retry' && mayHaveApplied(one)).length;
  const accepted = history.settles.find((one) => one.outcome === 'complete' && one.fate === 'done');
  // The rule `outcome-invented` covers results that no worker reported.
  const reported = (one: SeenEnd): boolean =>
    one.seen.state !== 'succeeded' ||
    history.settles.some((settle) => settle.outcome === 'complete' && settle.result === one.seen.result);
  if (accepted !== undefined) {
    const other = kept.find(
      (one) =>
        (one.seen.state === 'succeeded'
          ? one.seen.result !== accepted.result
          : retries === 0 || one.event.type === 'last') && reported(one),
    );
    if (other !== undefined) {
      const text = `${describeEvent(accepted)} was accepted as the final outcome of ${history.job}, but the job was observed as ${describeJob(other.seen)}: ${describeEvent(other.event)}`;
      return [violation('outcome-changed', text, accepted, other.event)];
    }
  }
  const successes = kept.filter((one) => one.seen.state === 'succeeded');
  const clash = successes.length > 1 ? successes : kept.length > retries + 1 ? kept : [];
  const [first, second] = [clash[0], clash[1]];
  if (first === undefined || second === undefined) return [];
  // If only the final states of the nodes differ, the rule `replicas-differ` reports it.
  if (ends.every((one) => one.event.type === 'last')) return [];
  const allowed = retries === 0 ? 'it was not retried' : `at most ${retries} retries were applied`;
  const text = `${history.job} was observed with ${clash.length} different ends, but ${allowed}: ${clash.map((one) => describeEvent(one.event)).join(', and ')}`;
  return [violation('outcome-changed', text, ...clash.map((one) => one.event))];
}

/** Every observed end of a job has a cause in the history. */
export function outcomeInvented(history: JobHistory, { guarantees }: JobHistories): Violation[] {
  return distinct(endsSeen(history)).flatMap((one) => {
    const missing = missingCauseOf(history, one, guarantees);
    if (missing === null) return [];
    return [
      violation(
        missing.rule,
        `${history.job} was observed as ${describeJob(one.seen)}, but ${missing.text}: ${describeEvent(one.event)}`,
        one.event,
      ),
    ];
  });
}

interface MissingCause {
  readonly rule: Rule;
  readonly text: string;
}

/** Checks that the history contains a cause for an observed end. Returns null if so, and otherwise describes what is missing. */
function missingCauseOf(
  history: JobHistory,
  { seen, at }: SeenEnd,
  guarantees: Guarantees,
): MissingCause | null {
  switch (seen.state) {
    case 'succeeded': {
      const reports = history.settles.filter(
        (one) => one.outcome === 'complete' && one.result === seen.result && one.begin <= at,
      );
      if (reports.some(mayHaveApplied)) return null;
      if (reports.length > 0)
        return { rule: 'not-applied', text: 'every report of that result was rejected' };
      return { rule: 'outcome-invented', text: 'no worker had reported that result by then' };
    }
    case 'failed':
      return missingCauseOfFailure(history, seen, at, guarantees);
    case 'cancelled': {
      if (mayBeAbandoned(history)) return null;
      const cancels = history.changes.filter((one) => one.type === 'cancel' && one.begin <= at);
      if (cancels.some(mayHaveApplied)) return null;
      if (cancels.length > 0) return { rule: 'not-applied', text: 'every request to cancel it was rejected' };
      return { rule: 'outcome-invented', text: 'there was no request to cancel it by then' };
    }
    default: {
      if (history.hasUnknownSpec && history.madeBy === '') return null;
      const deadlines = history.creators.map((one) => one.startDeadline).filter((one) => one > 0);
      if (deadlines.some((one) => one - guarantees.skewMs <= at)) return null;
      const text =
        deadlines.length === 0
          ? 'it had no start deadline'
          : `its start deadline is ${Math.min(...deadlines)} ms`;
      return { rule: 'outcome-invented', text };
    }
  }
}

function missingCauseOfFailure(
  history: JobHistory,
  seen: SeenJob,
  at: number,
  guarantees: Guarantees,
): MissingCause | null {
  const hasNoAttemptsLeft = mayBeAbandoned(history) || seen.attempt >= fewestAttemptsOf(history, guarantees);
  if (seen.errorCode === 'INTERRUPTED' && mayHaveBecomeOnce(history)) return null;
  if (isLossCode(seen.errorCode, mayBeAtMostOnce(history)) && hasNoAttemptsLeft) return null;
  const fails = history.settles.filter((one) => one.outcome === 'fail' && one.begin <= at);
  if (fails.some((one) => mayHaveApplied(one) && (hasNoAttemptsLeft || !one.retryable))) return null;
  if (fails.some(mayHaveApplied)) {
    return {
      rule: 'outcome-invented',
      text: `all reported failures allow another attempt, and the limit is ${maxAttemptsOf(history, guarantees)}`,
    };
  }
  if (fails.length > 0) return { rule: 'not-applied', text: 'every report of a failure was rejected' };
  return { rule: 'outcome-invented', text: 'no worker had reported a failure by then' };
}
