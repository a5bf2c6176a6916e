import {
  fewestAttemptsOf,
  maxAttemptsOf,
  mayBeAbandoned,
  mayBeAtMostOnce,
  mayBeGone,
  mayHaveBecomeOnce,
} from '../ending.js';
import type { Guarantees, HistoryEvent, SeenJob, Violation } from '../history.js';
import {
  endOf,
  isFinalState,
  isSameEnd,
  type JobHistories,
  type JobHistory,
  mayHaveApplied,
} from '../job-history.js';
import { describeEvent, violation } from '../text.js';
import type { TokenOrder } from '../tokens.js';
import { type JobCall, JobModel, type JobState } from './job-model.js';
import { linearize } from './linearize.js';

/** A call of the model with the event from which it was derived. */
interface Evidence extends JobCall {
  readonly event: HistoryEvent;
}

/** Checks the events of one job. Returns null if the search reached `maxSteps`. */
export function notLinearizable(
  history: JobHistory,
  histories: JobHistories,
  maxSteps: number,
): Violation[] | null {
  const { guarantees } = histories;
  const maxAttempts = maxAttemptsOf(history, guarantees);
  const model = new JobModel({
    maxAttempts,
    atMostOnce: mayBeAtMostOnce(history),
    mayHaveBecomeOnce: mayHaveBecomeOnce(history),
    fewestAttempts: fewestAttemptsOf(history, guarantees),
    mayExpire: history.creators.some((one) => one.startDeadline !== 0),
    mayBeAbandoned: mayBeAbandoned(history),
    scheduled: history.madeBy !== '',
  });
  const evidence = evidenceOf(history, histories);
  const verdict = linearize<JobState, Evidence>(model, evidence, maxSteps);
  if (verdict.kind === 'undecided') return null;
  if (verdict.kind === 'linearizable') return [];
  const { at } = verdict;
  const before = evidence
    .filter((one) => one !== at && one.begin <= at.end)
    .sort((a, b) => a.end - b.end)
    .map((one) => one.event);
  const states = verdict.states.slice(0, 3).join('; or ');
  const text = `no order of the events of ${history.job} explains ${describeEvent(at.event)}. After all calls that had returned, the job could only be in the state [${states}] or in one that follows without a call`;
  return [violation('not-linearizable', text, ...new Set([...before, at.event]))];
}

function evidenceOf(history: JobHistory, { jobs, guarantees, tokens }: JobHistories): Evidence[] {
  return [
    ...submissions(history, jobs),
    ...reads(history, guarantees),
    ...leases(history, tokens),
    ...settles(history),
    ...changes(history),
    ...updates(history),
    ...ends(history),
  ];
}

function submissions(history: JobHistory, jobs: JobHistories['jobs']): Evidence[] {
  const list: Evidence[] = [];
  for (const event of history.creators) {
    const answer = event.answer?.disposition;
    const delayed = event.due !== 0;
    list.push({
      begin: event.begin,
      end: event.fate === 'done' ? endOf(event) : Number.POSITIVE_INFINITY,
      twin: `submit ${delayed}`,
      call: {
        kind: 'submit',
        delayed,
        answer: answer === 'created' || answer === 'same-id' ? answer : 'none',
      },
      event,
    });
  }
  for (const event of history.coalesced) {
    // A repeated submission gets the reply of the first one, even if the job that it joined has ended. Only a submission that was
    // not repeated proves that the job was live.
    const once = jobs.get(event.job)!.submits.filter(mayHaveApplied).length === 1;
    if (!once || event.fate !== 'done' || event.answer!.disposition !== 'coalesced') continue;
    list.push({ begin: event.begin, end: endOf(event), call: { kind: 'joined' }, event });
  }
  return list;
}

function reads(history: JobHistory, guarantees: Guarantees): Evidence[] {
  const list: Evidence[] = [];
  for (const event of history.reads) {
    const { answer } = event;
    if (event.fate !== 'done' || answer === null || event.consistency !== 'linearizable') continue;
    const isGone = answer === 'absent' && mayBeGone(history, guarantees, endOf(event));
    list.push({
      begin: event.begin,
      end: endOf(event),
      call: { kind: 'seen', seen: answer, mayBeGone: isGone },
      event,
    });
  }
  return list;
}

/** Returns a call for the grant of each lease. A lease was granted at some time before it was observed. */
function leases(history: JobHistory, tokens: TokenOrder): Evidence[] {
  const list: Evidence[] = [];
  let before = 0;
  for (const event of history.leases) {
    const { token, attempt, isAhead = false } = event;
    if (token === 0 || attempt === 0 || token === before) continue;
    before = token;
    const begin = Math.max(history.createdAfter, tokens.grantedAfter(token));
    const end = Math.max(begin, tokens.grantedBefore(token));
    list.push({ begin, end, call: { kind: 'granted', token, attempt, isAhead }, event });
  }
  return list;
}

function settles(history: JobHistory): Evidence[] {
  return history.settles.filter(mayHaveApplied).map((event) => {
    const { token, outcome, result, retryable } = event;
    return {
      begin: event.begin,
      end: event.fate === 'done' ? endOf(event) : Number.POSITIVE_INFINITY,
      twin: `${token} ${outcome} ${result} ${retryable}`,
      call: { kind: 'settle', token, outcome, result, retryable },
      event,
    };
  });
}

function changes(history: JobHistory): Evidence[] {
  return history.changes.filter(mayHaveApplied).map((event) => ({
    begin: event.begin,
    end: event.fate === 'done' ? endOf(event) : Number.POSITIVE_INFINITY,
    twin: event.type,
    call: { kind: event.type },
    event,
  }));
}

function updates(history: JobHistory): Evidence[] {
  return history.updates.filter(mayHaveApplied).map((event) => ({
    begin: event.begin,
    end: event.fate === 'done' ? endOf(event) : Number.POSITIVE_INFINITY,
    twin: `update ${event.due !== undefined}`,
    call: { kind: 'update', setsTime: event.due !== undefined },
    event,
  }));
}

/**
 * Returns a call for each end of the job that a watch, a local read or a final state shows. Such an observation can be stale, so
 * it proves only that the job had this state at some time up to the observation.
 */
function ends(history: JobHistory): Evidence[] {
  const kept: SeenJob[] = [];
  const list: Evidence[] = [];
  for (const { event, seen, at } of history.observations) {
    const isLinearizable = event.type === 'read' && event.consistency === 'linearizable';
    if (
      isLinearizable ||
      seen === null ||
      !isFinalState(seen.state) ||
      kept.some((one) => isSameEnd(one, seen))
    )
      continue;
    kept.push(seen);
    list.push({
      begin: Math.min(history.createdAfter, at),
      end: at,
      call: { kind: 'seen', seen, mayBeGone: false },
      event,
    });
  }
  return list;
}
