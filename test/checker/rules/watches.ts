import type { SeenJob, SeenState, Violation, Watched } from '../history.js';
import { isFinalState, type JobHistories, type JobHistory } from '../job-history.js';
import { describeEvent, describeJob, violation } from '../text.js';

const STATES: Readonly<Record<Exclude<Watched['event'], 'accepted' | 'broken'>, readonly SeenState[]>> = {
  queued: ['queued', 'scheduled'],
  started: ['running'],
  'attempt-failed': ['queued', 'scheduled'],
  cancelling: ['running'],
  ended: ['succeeded', 'failed', 'cancelled', 'expired'],
};

/** A watch begins with the current state of the job, reports only possible changes, ends once, and then sends nothing more. */
export function watch({ jobs }: JobHistories): Violation[] {
  const found: Violation[] = [];
  for (const history of jobs.values()) {
    const watches = new Map<string, Watched[]>();
    for (const event of history.watched) {
      const list = watches.get(event.watch) ?? [];
      list.push(event);
      watches.set(event.watch, list);
    }
    for (const events of watches.values()) {
      const violated = checkWatch(history, events);
      if (violated !== null) found.push(violated);
    }
  }
  return found;
}

function checkWatch(history: JobHistory, events: readonly Watched[]): Violation | null {
  const [first] = events;
  if (first!.event !== 'accepted' && first!.event !== 'broken') {
    return violation(
      'watch',
      `a watch must begin with the event "accepted", but its first event was ${describeEvent(first!)}`,
      first!,
    );
  }
  let started: Watched | null = null;
  for (let i = 0; i < events.length; i++) {
    const event = events[i]!;
    const before = events[i - 1];
    if (before !== undefined && (before.event === 'ended' || before.event === 'broken')) {
      return violation(
        'watch',
        `a watch sent an event after its end: ${describeEvent(event)} came after ${describeEvent(before)}`,
        before,
        event,
      );
    }
    if (event.event === 'accepted' && before !== undefined) {
      return violation(
        'watch',
        `a watch sent the event "accepted" twice: ${describeEvent(event)}`,
        first!,
        event,
      );
    }
    if (event.event !== 'accepted' && event.event !== 'broken' && !isPossible(event.event, event.seen)) {
      return violation(
        'watch',
        `a watch sent an event that does not match the state of the job: ${describeEvent(event)}`,
        event,
      );
    }
    if (event.event !== 'started') continue;
    if (started !== null && !history.retriedBefore(event.at) && event.seen!.attempt < started.seen!.attempt) {
      return violation(
        'watch',
        `a watch reported attempts out of order: ${describeEvent(started)}, then ${describeEvent(event)}`,
        started,
        event,
      );
    }
    started = event;
  }
  return checkEnd(history, events.at(-1)!);
}

function isPossible(event: keyof typeof STATES, seen: SeenJob | null): boolean {
  return seen !== null && STATES[event].includes(seen.state);
}

/** Once the cluster is at rest, every watch of an ended job must have ended or broken. */
function checkEnd(history: JobHistory, last: Watched): Violation | null {
  if (last.event === 'ended' || last.event === 'broken') return null;
  const [end] = history.finalStates;
  if (
    end === undefined ||
    history.finalStates.some((one) => one.seen !== 'absent' && !isFinalState(one.seen.state))
  )
    return null;
  const text = `the watch ${last.watch} of ${history.job} at ${last.node} did not end although the job has ended (${describeJob(end.seen)}); its last event was ${describeEvent(last)}`;
  return violation('watch', text, last, end);
}
