import { isAtMostOnce, maxAttemptsOf } from '../ending.js';
import type { Lease, Violation } from '../history.js';
import { type JobHistories, type JobHistory, mayHaveApplied } from '../job-history.js';
import { describeEvent, violation } from '../text.js';

/**
 * Each lease raises the attempt number by at most one, and the number never exceeds the job's limit. A lease that was released,
 * or never reached its worker, does not count, so the same number may occur again.
 */
export function attempts(history: JobHistory, { guarantees }: JobHistories): Violation[] {
  return [
    ...tooMany(history, maxAttemptsOf(history, guarantees)),
    ...wrongSteps(history),
    ...secondStarts(history),
  ];
}

/** A job that must never start twice gets a further lease only after a retry, a snooze, or a release before its work. */
function secondStarts(history: JobHistory): Violation[] {
  if (!isAtMostOnce(history)) return [];
  const known = history.leases.filter((one) => one.token > 0);
  return known.slice(1).flatMap((next, i) => {
    const before = known[i]!;
    const isReturned = history.settles.some(
      (one) =>
        one.token === before.token && mayHaveApplied(one) && (one.outcome === 'snooze' || one.isUnstarted),
    );
    if (isReturned || before.token === next.token || history.retriedBefore(next.at)) return [];
    const text = `${history.job} must start at most once: ${describeEvent(before)}, then ${describeEvent(next)}`;
    return [violation('started-twice', text, before, next)];
  });
}

function tooMany(history: JobHistory, limit: number): Violation[] {
  const found = history.observations.find(({ event, seen }) => attemptOf(event, seen?.attempt) > limit);
  if (found === undefined) return [];
  const text = `${history.job} is limited to ${limit} attempts, but ${describeEvent(found.event)} shows attempt ${attemptOf(found.event, found.seen?.attempt)}`;
  return [violation('attempts', text, found.event)];
}

function attemptOf(event: { readonly type: string }, seen: number | undefined): number {
  return event.type === 'lease' ? (event as Lease).attempt : (seen ?? 0);
}

function wrongSteps(history: JobHistory): Violation[] {
  const known = history.leases.filter((one) => one.token > 0 && one.attempt > 0);
  const found: Violation[] = [];
  for (let i = 1; i < known.length; i++) {
    const [before, next] = [known[i - 1]!, known[i]!];
    if (before.token === next.token) {
      if (before.attempt !== next.attempt) {
        const text = `one lease of ${history.job} has two attempt numbers: ${describeEvent(before)}, and ${describeEvent(next)}`;
        found.push(violation('attempts', text, before, next));
      }
      continue;
    }
    if (history.retriedBefore(next.at)) continue;
    const step = next.attempt - before.attempt;
    const failed = history.settles.find(
      (one) => one.token === before.token && one.outcome === 'fail' && one.fate === 'done',
    );
    if (step > next.token - before.token) {
      const text = `${history.job} went from attempt ${before.attempt} to ${next.attempt}, but fewer leases were granted in between: ${describeEvent(before)}, then ${describeEvent(next)}`;
      found.push(violation('attempts', text, before, next));
    } else if (step < 0) {
      const text = `the attempt number of ${history.job} decreased without a retry: ${describeEvent(before)}, then ${describeEvent(next)}`;
      found.push(violation('attempts', text, before, next));
    } else if (step === 0 && failed !== undefined) {
      const text = `attempt ${before.attempt} of ${history.job} failed, but the next lease has the same attempt number: ${describeEvent(failed)}, then ${describeEvent(next)}`;
      found.push(violation('attempts', text, before, failed, next));
    }
  }
  return found;
}
