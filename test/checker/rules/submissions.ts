import { mayBeGone } from '../ending.js';
import type { FinalState, Read, Submit, Violation } from '../history.js';
import { endOf, type JobHistories, type JobHistory } from '../job-history.js';
import { describeEvent, ms, violation } from '../text.js';

/** An id stands for one job. The job is created once, and repeated submissions get the same job. */
export function sameId(history: JobHistory, { jobs }: JobHistories): Violation[] {
  const { job } = history;
  const answered = history.submits.filter((one) => one.fate === 'done' && one.answer !== null);
  const found: Violation[] = [];
  const add = (text: string, ...events: Violation['events']): void => {
    found.push(violation('same-id', text, ...events));
  };
  const created = answered.filter((one) => one.answer!.disposition === 'created');
  const [first, second] = created;
  if (first !== undefined && second !== undefined) {
    add(`${job} was created twice: ${describeEvent(first)}, and ${describeEvent(second)}`, first, second);
  }
  const refused = history.submits.find((one) => one.error === 'ID_REUSED');
  if (
    refused !== undefined &&
    history.submits.every((one) => sameKey(one, refused) && one.payload === refused.payload)
  )
    add(`a repetition was rejected: ${describeEvent(refused)}`, refused);
  const joined = answered.filter((one) => one.answer!.disposition === 'coalesced');
  for (const one of answered) {
    const { disposition, job: other } = one.answer!;
    if ((disposition === 'coalesced') === (other === job)) {
      add(`the job in the reply contradicts its disposition "${disposition}": ${describeEvent(one)}`, one);
    }
  }
  const join = joined[0];
  if (join !== undefined) {
    const own = answered.find((one) => one.answer!.disposition !== 'coalesced');
    const elsewhere = joined.find((one) => one.answer!.job !== join.answer!.job);
    const [observation] = history.observations;
    if (own !== undefined)
      add(
        `${job} was coalesced with another job, but also exists itself: ${describeEvent(join)}, and ${describeEvent(own)}`,
        join,
        own,
      );
    if (elsewhere !== undefined)
      add(
        `${job} was coalesced with two jobs: ${describeEvent(join)}, and ${describeEvent(elsewhere)}`,
        join,
        elsewhere,
      );
    if (observation !== undefined && own === undefined) {
      add(
        `${job} was coalesced with another job, but also exists itself: ${describeEvent(join)}, and ${describeEvent(observation.event)}`,
        join,
        observation.event,
      );
    }
    const holder = jobs.get(join.answer!.job);
    if (join.uniqueKey === '') add(`a job without a unique key was coalesced: ${describeEvent(join)}`, join);
    else if (
      holder !== undefined &&
      holder.creators.length > 0 &&
      !holder.creators.some((one) => sameKey(one, join))
    ) {
      add(
        `${job} was coalesced with a job of another function or unique key: ${describeEvent(join)}`,
        join,
        holder.creators[0]!,
      );
    }
  }
  if (first !== undefined && second === undefined) {
    const before = answered.find(
      (one) => one !== first && one.answer!.job === job && endOf(one) < first.begin,
    );
    const observation = history.observations[0];
    if (before !== undefined)
      add(
        `${job} existed already but was created again: ${describeEvent(before)}, then ${describeEvent(first)}`,
        before,
        first,
      );
    else if (
      observation !== undefined &&
      observation.at < first.begin &&
      history.createdAfter <= observation.at
    ) {
      add(
        `${job} existed already but was created again: ${describeEvent(observation.event)}, then ${describeEvent(first)}`,
        observation.event,
        first,
      );
    }
  }
  return found;
}

function sameKey(a: Submit, b: Submit): boolean {
  return a.namespace === b.namespace && a.function === b.function && a.uniqueKey === b.uniqueKey;
}

/** Jobs of an all-or-nothing submission are accepted together or not at all. */
export function allOrNothing(histories: JobHistories): Violation[] {
  const calls = new Map<string, Submit[]>();
  for (const history of histories.jobs.values()) {
    for (const submit of history.submits) {
      if (!submit.allOrNothing) continue;
      const key = JSON.stringify([submit.by, submit.call, submit.begin]);
      const list = calls.get(key) ?? [];
      list.push(submit);
      calls.set(key, list);
    }
  }
  return [...calls.values()].flatMap((call) => (call.length < 2 ? [] : checkCall(call, histories)));
}

function checkCall(call: readonly Submit[], { jobs, guarantees }: JobHistories): Violation[] {
  const refused = call.find((one) => one.fate === 'not-applied');
  const done = call.find((one) => one.fate === 'done');
  if (refused !== undefined && done !== undefined) {
    const text = `an all-or-nothing submission was accepted only in part: ${describeEvent(done)}, and ${describeEvent(refused)}`;
    return [violation('all-or-nothing', text, done, refused)];
  }
  let since = Number.POSITIVE_INFINITY;
  let existing: Submit | null = null;
  for (const one of call) {
    const history = jobs.get(one.job)!;
    const alone = history.creators.length === 1 && history.creators[0] === one && history.madeBy === '';
    const known = one.fate === 'done' ? endOf(one) : alone ? history.knownBy : Number.POSITIVE_INFINITY;
    if (known >= since) continue;
    since = known;
    existing = one;
  }
  if (existing === null) return [];
  for (const one of call) {
    // A job with a unique key may have been coalesced and then has no record. Acknowledged jobs are covered by the rule `lost`.
    if (one.uniqueKey !== '' || one.fate !== 'unknown') continue;
    const history = jobs.get(one.job)!;
    if (history.knownBy < Number.POSITIVE_INFINITY) continue;
    const absent = firstAbsence(history, since, (time) => mayBeGone(history, guarantees, time));
    if (absent === null) continue;
    const text = `an all-or-nothing submission was accepted only in part: ${existing.job} was accepted by ${ms(since)}, but ${one.job} does not exist: ${describeEvent(absent)}`;
    return [violation('all-or-nothing', text, existing, one, absent)];
  }
  return [];
}

/**
 * Returns the first observation after `since` that shows the job as absent. Ignores observations at times when the job may
 * already have been removed.
 */
function firstAbsence(
  history: JobHistory,
  since: number,
  mayBeGone: (time: number) => boolean,
): Read | FinalState | null {
  for (const read of history.reads) {
    const isLinearizable = read.consistency === 'linearizable' && read.fate === 'done';
    if (isLinearizable && read.answer === 'absent' && read.begin > since && !mayBeGone(endOf(read)))
      return read;
  }
  for (const last of history.finalStates) {
    if (last.seen === 'absent' && last.at > since && !mayBeGone(last.at)) return last;
  }
  return null;
}
