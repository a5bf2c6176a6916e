import type {
  FinalState,
  History,
  HistoryEvent,
  Lease,
  Read,
  SeenJob,
  Settle,
  Submit,
  Watched,
} from '../../checker/index.js';
import type { Dice } from './dice.js';

/**
 * Changes one or a few events of a correct history, as a cluster that violates a guarantee would have produced them.
 * Returns null if the history has no event that can be changed in this way.
 */
type Mutation = (events: readonly HistoryEvent[], dice: Dice) => HistoryEvent[] | null;

type Of<T extends HistoryEvent['type']> = Extract<HistoryEvent, { type: T }>;

function of<T extends HistoryEvent['type']>(events: readonly HistoryEvent[], type: T): Of<T>[] {
  return events.filter((one): one is Of<T> => one.type === type);
}

/** Replaces the first event of each pair by the second one, or removes it if the second one is null. */
function replace(
  events: readonly HistoryEvent[],
  ...changed: [HistoryEvent, HistoryEvent | null][]
): HistoryEvent[] {
  const by = new Map(changed);
  return events.flatMap((one) => {
    const other = by.get(one);
    return other === undefined ? [one] : other === null ? [] : [other];
  });
}

function pickOrNull<T>(dice: Dice, list: readonly T[]): T | null {
  return list.length === 0 ? null : dice.pick(list);
}

/** Returns the ids of all jobs that were acknowledged. */
function acknowledged(events: readonly HistoryEvent[]): Set<string> {
  return new Set(of(events, 'submit').flatMap((each) => (each.answer === null ? [] : [each.answer.job])));
}

/** All mutations by name. `minPercent`: smallest share of the changed histories that the checker must reject, in percent. */
export const MUTATIONS: Readonly<Record<string, { readonly mutate: Mutation; readonly minPercent: number }>> =
  {
    'a job is missing on all nodes at the end': {
      minPercent: 90,
      mutate: (events, dice) => {
        const known = acknowledged(events);
        const job = pickOrNull(
          dice,
          of(events, 'last').filter((each) => each.seen !== 'absent' && known.has(each.job)),
        )?.job;
        if (job === undefined) return null;
        return events.map((each) =>
          each.type === 'last' && each.job === job ? { ...each, seen: 'absent' } : each,
        );
      },
    },
    'a job is missing on one node at the end': {
      minPercent: 80,
      mutate: (events, dice) => {
        const last = pickOrNull(
          dice,
          of(events, 'last').filter((each) => each.seen !== 'absent'),
        );
        return last === null ? null : replace(events, [last, { ...last, seen: 'absent' }]);
      },
    },
    'a node has another result': {
      minPercent: 100,
      mutate: (events, dice) => {
        const last = pickOrNull(dice, finalStatesOf(of(events, 'last'), 'succeeded'));
        return last === null
          ? null
          : replace(events, [last, { ...last, seen: { ...last.seen, result: 'other' } }]);
      },
    },
    'a reader gets the results of two jobs swapped': {
      minPercent: 100,
      mutate: (events, dice) => {
        const reads = readsOf(events, 'succeeded');
        const first = pickOrNull(dice, reads);
        const second = pickOrNull(
          dice,
          reads.filter((each) => each.job !== first?.job),
        );
        if (first === null || second === null) return null;
        return replace(
          events,
          [first, { ...first, answer: { ...first.answer, result: second.answer.result } }],
          [second, { ...second, answer: { ...second.answer, result: first.answer.result } }],
        );
      },
    },
    'one lease goes to two workers': {
      minPercent: 100,
      mutate: (events, dice) => {
        const lease = pickOrNull(dice, leasesWithToken(events));
        return lease === null ? null : [...events, { ...lease, worker: 'another', at: lease.at + 1 }];
      },
    },
    'two leases have the same token': {
      minPercent: 100,
      mutate: (events, dice) => {
        const lease = pickOrNull(dice, leasesWithToken(events));
        const other = pickOrNull(
          dice,
          leasesWithToken(events).filter((each) => each.job !== lease?.job),
        );
        return lease === null || other === null
          ? null
          : replace(events, [lease, { ...lease, token: other.token }]);
      },
    },
    'a job is assigned again after its end': {
      minPercent: 100,
      mutate: (events, dice) => {
        const settle = pickOrNull(dice, acceptedCompletions(events));
        const lease = of(events, 'lease').find((each) => each.token === settle?.token);
        if (settle === null || lease === undefined) return null;
        const token = 1 + Math.max(...of(events, 'lease').map((each) => each.token));
        return [...events, { ...lease, token, at: settle.end! + 100, attempt: lease.attempt + 1 }];
      },
    },
    'a late outcome is accepted': {
      minPercent: 75,
      mutate: (events, dice) => {
        const late = pickOrNull(
          dice,
          of(events, 'settle').filter((each) => each.fate === 'not-applied' && each.token > 0),
        );
        return late === null ? null : replace(events, [late, { ...late, fate: 'done', error: '' }]);
      },
    },
    'an outcome takes effect although it was refused': {
      minPercent: 90,
      mutate: (events, dice) => {
        const settle = pickOrNull(dice, acceptedCompletions(events));
        const seen = isSeenSucceeded(events, settle?.job);
        if (settle === null || !seen) return null;
        return events.map((each) =>
          each.type === 'settle' && each.job === settle.job
            ? { ...each, fate: 'not-applied', error: 'LEASE_LOST' }
            : each,
        );
      },
    },
    'a worker gets another payload': {
      minPercent: 95,
      mutate: (events, dice) => {
        const known = acknowledged(events);
        const lease = pickOrNull(
          dice,
          of(events, 'lease').filter((each) => known.has(each.job)),
        );
        return lease === null ? null : replace(events, [lease, { ...lease, payload: 'other' }]);
      },
    },
    'a reader sees two states in the wrong order': {
      minPercent: 85,
      mutate: (events, dice) => {
        const reads = of(events, 'read').filter(
          (each) => each.consistency === 'linearizable' && each.answer !== null,
        );
        const later = (first: Read): Read[] =>
          reads.filter(
            (each) => each.job === first.job && each.begin > first.end! && rank(each) > rank(first),
          );
        const first = pickOrNull(
          dice,
          reads.filter((each) => later(each).length > 0),
        );
        if (first === null) return null;
        const second = dice.pick(later(first));
        return replace(
          events,
          [first, { ...first, answer: second.answer }],
          [second, { ...second, answer: first.answer }],
        );
      },
    },
    'a reader does not find an accepted job': {
      minPercent: 85,
      mutate: (events, dice) => {
        const submits = of(events, 'submit').filter((each) => each.answer?.disposition === 'created');
        const read = pickOrNull(
          dice,
          of(events, 'read').filter(
            (each) =>
              each.consistency === 'linearizable' &&
              each.answer !== null &&
              each.answer !== 'absent' &&
              submits.some((submit) => submit.job === each.job && submit.end! < each.begin),
          ),
        );
        return read === null ? null : replace(events, [read, { ...read, answer: 'absent' }]);
      },
    },
    'two jobs are created with one id': {
      minPercent: 100,
      mutate: (events, dice) => {
        const submits = of(events, 'submit');
        const again = pickOrNull(
          dice,
          submits.filter(
            (each) =>
              each.answer?.disposition === 'same-id' &&
              submits.some((other) => other.job === each.job && other.answer?.disposition === 'created'),
          ),
        );
        if (again === null) return null;
        return replace(events, [again, { ...again, answer: { job: again.job, disposition: 'created' } }]);
      },
    },
    'a job exists although its submissions were refused': {
      minPercent: 100,
      mutate: (events, dice) => {
        const known = new Set(of(events, 'lease').map((each) => each.job));
        const submits = of(events, 'submit');
        const submit = pickOrNull(
          dice,
          submits.filter((each) => known.has(each.job)),
        );
        if (submit === null) return null;
        return events.map((each) =>
          each.type === 'submit' && each.job === submit.job ? withRefusal(each) : each,
        );
      },
    },
    'a job exists without a submission': {
      minPercent: 100,
      mutate: (events, dice) => {
        const known = new Set(of(events, 'lease').map((each) => each.job));
        const submit = pickOrNull(
          dice,
          of(events, 'submit').filter((each) => known.has(each.job)),
        );
        if (submit === null) return null;
        return events.filter((each) => each.type !== 'submit' || each.job !== submit.job);
      },
    },
    'a watch lacks its "accepted" event or has two "ended" events': {
      minPercent: 100,
      mutate: (events, dice) => {
        const watched = of(events, 'watched');
        const accepting = pickOrNull(
          dice,
          watched.filter((each) => each.event === 'accepted' && hasProgress(watched, each)),
        );
        const ended = pickOrNull(
          dice,
          watched.filter((each) => each.event === 'ended'),
        );
        if (accepting === null || ended === null) return null;
        return dice.chance(500)
          ? replace(events, [accepting, null])
          : [...events, { ...ended, at: ended.at + 1 }];
      },
    },
    'a watch hangs': {
      minPercent: 90,
      mutate: (events, dice) => {
        const ended = pickOrNull(
          dice,
          of(events, 'watched').filter((each) => each.event === 'ended'),
        );
        return ended === null ? null : replace(events, [ended, null]);
      },
    },
    'a delayed job starts early': {
      minPercent: 95,
      mutate: (events, dice) => {
        const due = new Map(of(events, 'submit').map((each) => [each.job, each.due]));
        const lease = pickOrNull(
          dice,
          of(events, 'lease').filter((each) => (due.get(each.job) ?? 0) > 1_000),
        );
        return lease === null ? null : replace(events, [lease, { ...lease, at: due.get(lease.job)! - 200 }]);
      },
    },
    'a job has more attempts than its limit': {
      minPercent: 100,
      mutate: (events, dice) => {
        const submitted = new Set(of(events, 'submit').map((each) => each.job));
        const lease = pickOrNull(
          dice,
          leasesWithToken(events).filter((each) => submitted.has(each.job)),
        );
        return lease === null ? null : replace(events, [lease, { ...lease, attempt: 9 }]);
      },
    },
    'a job does not end': {
      minPercent: 95,
      mutate: (events, dice) => {
        const submitted = new Set(of(events, 'submit').map((each) => each.job));
        const last = pickOrNull(
          dice,
          of(events, 'last').filter((each) => each.seen !== 'absent' && submitted.has(each.job)),
        );
        if (last === null || last.seen === 'absent') return null;
        const seen = { ...last.seen, state: 'queued' as const, result: '' };
        return events.map((each) =>
          each.type === 'last' && each.job === last.job ? { ...each, seen } : each,
        );
      },
    },
    'jobs of one queue are assigned in the wrong order': {
      minPercent: 80,
      mutate: (events, dice) => {
        const made = new Map(of(events, 'submit').map((each) => [each.job, each]));
        const leases = leasesWithToken(events).filter(
          (each) => each.attempt === 1 && made.get(each.job)?.fate === 'done',
        );
        const first = pickOrNull(dice, leases);
        const second = leases.find(
          (each) => first !== null && isBehindInQueue(made, first, each) && each.token > first.token,
        );
        if (first === null || second === undefined) return null;
        return swapTokens(events, first.token, second.token);
      },
    },
  };

function withRefusal(submit: Submit): Submit {
  return { ...submit, fate: 'not-applied', end: submit.end ?? submit.begin + 10, answer: null };
}

function leasesWithToken(events: readonly HistoryEvent[]): Lease[] {
  return of(events, 'lease').filter((each) => each.token > 0);
}

function acceptedCompletions(events: readonly HistoryEvent[]): Settle[] {
  return of(events, 'settle').filter(
    (each) => each.fate === 'done' && each.outcome === 'complete' && each.token > 0,
  );
}

type SeenRead = Omit<Read, 'answer'> & { readonly answer: SeenJob };

function readsOf(events: readonly HistoryEvent[], state: string): SeenRead[] {
  return of(events, 'read').filter(
    (each): each is SeenRead =>
      each.answer !== null && each.answer !== 'absent' && each.answer.state === state,
  );
}

type PresentLast = Omit<FinalState, 'seen'> & { readonly seen: SeenJob };

function finalStatesOf(lasts: readonly FinalState[], state: string): PresentLast[] {
  return lasts.filter((each): each is PresentLast => each.seen !== 'absent' && each.seen.state === state);
}

/** True if a reader or a node showed that the job succeeded. */
function isSeenSucceeded(events: readonly HistoryEvent[], job: string | undefined): boolean {
  return (
    readsOf(events, 'succeeded').some((each) => each.job === job) ||
    finalStatesOf(of(events, 'last'), 'succeeded').some((each) => each.job === job)
  );
}

/** True if the watch reported a change of its job after its first event. */
function hasProgress(watched: readonly Watched[], { watch }: Watched): boolean {
  return watched.some((each) => each.watch === watch && each.event !== 'accepted' && each.event !== 'broken');
}

/** Progress of a job: a larger number means a later state. */
function rank({ answer }: Read): number {
  if (answer === null || answer === 'absent') return 0;
  return ['scheduled', 'queued', 'running'].indexOf(answer.state) < 0 ? 10 : 1 + answer.attempt;
}

/** True if the job of lease `b` was submitted to the same queue after the job of lease `a` had been accepted. */
function isBehindInQueue(made: ReadonlyMap<string, Submit>, a: Lease, b: Lease): boolean {
  const [one, other] = [made.get(a.job)!, made.get(b.job)!];
  return (
    one.function === other.function && one.priority === other.priority && other.begin > (one.end ?? Infinity)
  );
}

function swapTokens(events: readonly HistoryEvent[], a: number, b: number): HistoryEvent[] {
  const other = (token: number): number => (token === a ? b : token === b ? a : token);
  return events.map((each) => ('token' in each ? { ...each, token: other(each.token) } : each));
}

/** Applies a mutation to a history. Returns null if the history has no event that the mutation can change. */
export function mutateHistory(history: History, mutation: Mutation, dice: Dice): History | null {
  const events = mutation(history.events, dice);
  return events === null ? null : { ...history, events };
}
