import { endedBy, mayBeGone } from '../ending.js';
import type { Violation } from '../history.js';
import { endOf, isFinalState, type JobHistories, type JobHistory } from '../job-history.js';
import { describeEvent, ms, span, violation } from '../text.js';

/** At the end every node has all accepted jobs, except those that may have been deleted or whose retention may have passed. */
export function lost(history: JobHistory, { guarantees }: JobHistories): Violation[] {
  const { job, finalStates, knownBy } = history;
  return finalStates
    .filter(
      (last) => last.seen === 'absent' && knownBy <= last.at && !mayBeGone(history, guarantees, last.at),
    )
    .map((last) =>
      violation(
        'lost',
        `${job} was accepted by ${ms(knownBy)}, was not deleted and cannot have expired, but ${last.node} does not have it at the end, ${ms(last.at)}`,
        ...accepted(history),
        last,
      ),
    );
}

/** Returns the event that shows that the job was accepted. */
function accepted(history: JobHistory) {
  const answered = [...history.creators, ...history.coalesced].find(
    (one) => one.fate === 'done' && endOf(one) === history.knownBy,
  );
  const event = answered ?? history.observations[0]?.event;
  return event === undefined ? [] : [event];
}

/** A job exists only after its submission, or if a schedule created it. */
export function invented(history: JobHistory): Violation[] {
  const { job, submits, creators, coalesced, observations, createdAfter } = history;
  if (history.madeBy !== '') return [];
  const seen = observations.find((one) => one.at < createdAfter);
  const answered = coalesced.find((one) => endOf(one) < createdAfter);
  const event = seen?.event ?? answered;
  if (event === undefined) return [];
  // If all submissions were refused or coalesced, the rule `not-applied` or `same-id` reports the violation.
  if (creators.length === 0 && submits.length > 0) return [];
  const reason =
    creators.length === 0
      ? 'there was no submission, and no schedule is known to have created it'
      : `its first submission began at ${ms(createdAfter)}`;
  return [violation('invented', `${job} was observed although ${reason}: ${describeEvent(event)}`, event)];
}

/** A refused submission has no effect: if all submissions of a job were refused, the job must not exist. */
export function refusedSubmission(history: JobHistory): Violation[] {
  const { job, submits, creators, coalesced, observations } = history;
  if (history.madeBy !== '' || creators.length > 0 || submits.length === 0) return [];
  if (submits.some((one) => one.fate !== 'not-applied')) return [];
  const event = observations[0]?.event ?? coalesced[0];
  if (event === undefined) return [];
  const text = `${job} exists although all its submissions were refused: ${describeEvent(event)}`;
  return [violation('not-applied', text, submits[0]!, event)];
}

/** Every linearizable read finds an ended job during its retention period. */
export function retention(history: JobHistory, { guarantees }: JobHistories): Violation[] {
  const { job } = history;
  const ended = endedBy(history);
  return history.reads
    .filter(
      (read) =>
        read.answer === 'absent' &&
        read.fate === 'done' &&
        read.consistency === 'linearizable' &&
        ended < read.begin &&
        !mayBeGone(history, guarantees, endOf(read)),
    )
    .map((read) =>
      violation(
        'retention',
        `${job} had ended by ${ms(ended)}, was not deleted and cannot have expired, but a read by ${read.by} ${span(read)} did not find it`,
        read,
      ),
    );
}

/** All accepted jobs have ended once the faults are over and the cluster is at rest, except jobs that may not be due yet. */
export function unfinished(history: JobHistory, { guarantees }: JobHistories): Violation[] {
  if (history.hasUnknownSpec) return [];
  const due = Math.max(...history.creators.map((one) => one.due));
  for (const last of history.finalStates) {
    if (last.seen === 'absent' || isFinalState(last.seen.state)) continue;
    if (due + guarantees.skewMs >= last.at && due > 0) continue;
    const text = `${history.job} was accepted but is still ${last.seen.state} on ${last.node} at the end, ${ms(last.at)}`;
    return [violation('unfinished', text, last)];
  }
  return [];
}
