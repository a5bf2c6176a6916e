import type { HistoryEvent, Interrupted, Lease, Violation } from '../history.js';
import { endOf, guaranteesFor, type JobHistories, type JobHistory, mayHaveApplied } from '../job-history.js';
import { describeEvent, ms, violation } from '../text.js';
import { firstReport } from './leases.js';

/** One stay of a job in a queue, from the moment at which it joins the queue until it is leased. */
interface QueueStay {
  readonly history: JobHistory;
  readonly lease: Lease;
  /** The job joined the queue between `from` and `joined`. `joined` is Infinity if there is no upper limit. */
  readonly from: number;
  readonly joined: number;
  /** The previous lease, after which the job returned to the queue; null for its first stay. */
  readonly before: Lease | null;
}

/**
 * Jobs of one function and priority are assigned in the order in which they joined the queue: when they were accepted, became
 * due, or returned. Tokens show the order of assignment. If a lease never reaches its worker, the job returns to the end of the
 * queue without an event in the history. A job therefore counts as overtaken only if it cannot have had such a lease.
 */
export function order(histories: JobHistories): Violation[] {
  const unseenLeaseMs = histories.guarantees.unseenLeaseMs ?? 0;
  if (unseenLeaseMs <= 0) return [];
  const withoutTokens = new Set<string>();
  for (const history of histories.jobs.values()) {
    for (const lease of history.leases) if (lease.token === 0) withoutTokens.add(lease.function);
  }
  const queues = new Map<string, QueueStay[]>();
  for (const history of histories.jobs.values()) {
    // Functions with Gearman workers are skipped. A job that was reserved for such a worker can return to the front of its queue,
    // and the history does not show the reservation.
    const stays = staysOf(history, histories).filter(({ lease }) => !withoutTokens.has(lease.function));
    if (stays.length === 0) continue;
    const { namespace, function: name, priority } = history.creators[0]!;
    const key = JSON.stringify([namespace, name, priority]);
    const queue = queues.get(key) ?? [];
    queue.push(...stays);
    queues.set(key, queue);
  }
  const isInterrupted = interruptions(histories.interrupted);
  /** True if the job cannot have had an unobserved lease during this stay. */
  const isCertain = (one: QueueStay): boolean =>
    one.lease.attempt === (one.before?.attempt ?? 1) &&
    one.lease.at - one.from < unseenLeaseMs &&
    !isInterrupted(one.from, one.lease.at) &&
    (histories.guarantees.hasUnseenReturns !== true ||
      histories.tokens.areAllSeen(histories.tokens.largestBefore(one.from)?.token ?? 0, one.lease.token));
  return [...queues.values()].flatMap((queue) => [
    ...overtaken(byTime(queue), isCertain),
    ...byStream(queue).flatMap((one) => overtaken(one, isCertain)),
  ]);
}

/** Returns the stays of a job in its queue. Empty if its position in the queue is not known or the job was never assigned. */
function staysOf(history: JobHistory, histories: JobHistories): QueueStay[] {
  const { creators, leases } = history;
  const [creator] = creators;
  const [first] = leases;
  if (creator === undefined || first === undefined || first.token === 0) return [];
  // The rules `key-order` and `turns` check jobs with keys.
  if ((creator.key ?? '') !== '') return [];
  if (creators.some((one) => one.priority !== creator.priority || one.function !== creator.function))
    return [];
  if (history.changes.some((one) => one.type === 'retry' && mayHaveApplied(one))) return [];
  // Only the journal of a simulated run checks the order of a job whose time or priority was updated.
  if (history.updates.some((one) => (one.due ?? one.priority) !== undefined && mayHaveApplied(one)))
    return [];
  const accepted = Math.min(...creators.filter((one) => one.fate === 'done').map(endOf));
  const due =
    Math.min(...creators.map((one) => one.due)) - guaranteesFor(history, histories.guarantees).skewMs;
  const isImmediate = creators.every((one) => one.due === 0);
  const from = Math.max(history.createdAfter, due);
  const stays: QueueStay[] = [
    {
      history,
      lease: first,
      from,
      joined: isImmediate ? accepted : Number.POSITIVE_INFINITY,
      before: null,
    },
  ];
  for (let i = 1; i < leases.length; i++) {
    const [before, lease] = [leases[i - 1]!, leases[i]!];
    if (before.token < lease.token) stays.push(stayAfter(history, before, lease, histories));
  }
  return stays;
}

/** Returns the stay between two observed leases of a job. */
function stayAfter(history: JobHistory, before: Lease, lease: Lease, { tokens }: JobHistories): QueueStay {
  const ends = history.settles.filter((one) => one.token === before.token && one.fate === 'done');
  // After a failure or a snooze the job joins the queue at the end of a delay, which the history does not show.
  const handedBack = ends.filter((one) => one.outcome === 'release');
  const keepsPlace = history.settles.some(
    (one) => one.token === before.token && one.keepsPlace && mayHaveApplied(one),
  );
  return {
    history,
    lease,
    from: keepsPlace
      ? history.createdAfter
      : Math.max(tokens.grantedAfter(before.token), ...ends.map((one) => firstReport(history, one))),
    joined: Math.min(...handedBack.map(endOf)),
    before,
  };
}

/** A step in the order in which jobs join a queue. */
interface Step {
  readonly one: QueueStay;
  /** `waits`: from this step on, the job is certainly in the queue. `comes`: the job joins the queue at this step or later. */
  readonly what: 'waits' | 'comes';
}

/**
 * Returns the steps of all stays, sorted by time. A stay has the step `comes` at the earliest time at which its job can have
 * joined the queue, and the step `waits` at the latest such time.
 */
function byTime(queue: readonly QueueStay[]): Step[] {
  const steps: { at: number; rank: number; step: Step }[] = [];
  for (const one of queue) {
    steps.push({ at: one.from, rank: 0, step: { one, what: 'comes' } });
    if (one.joined < Number.POSITIVE_INFINITY) {
      steps.push({ at: one.joined, rank: 1, step: { one, what: 'waits' } });
    }
  }
  steps.sort((a, b) => a.at - b.at || a.rank - b.rank);
  return steps.map(({ step }) => step);
}

/** Returns the order of acceptance within each stream, for jobs that were submitted only once. */
function byStream(queue: readonly QueueStay[]): Step[][] {
  const streams = new Map<string, QueueStay[]>();
  for (const one of queue) {
    const { creators } = one.history;
    const [creator] = creators;
    if (one.before !== null || creators.length !== 1 || creator!.fate !== 'done' || creator!.due !== 0)
      continue;
    const list = streams.get(creator!.stream) ?? [];
    list.push(one);
    streams.set(creator!.stream, list);
  }
  return [...streams.values()].map((list) =>
    list
      .sort((a, b) => a.history.creators[0]!.position - b.history.creators[0]!.position)
      .flatMap((one): Step[] => [
        { one, what: 'comes' },
        { one, what: 'waits' },
      ]),
  );
}

/** Returns a violation for each job that was assigned after one that joined the queue later. */
function overtaken(steps: readonly Step[], isCertain: (one: QueueStay) => boolean): Violation[] {
  const found: Violation[] = [];
  let last: QueueStay | null = null;
  for (const { one, what } of steps) {
    if (what === 'waits') {
      if (isCertain(one) && (last === null || one.lease.token > last.lease.token)) last = one;
    } else if (last !== null && one.lease.token < last.lease.token) {
      const text = `${last.history.job} ${describeJoin(last)} before ${one.history.job} ${describeJoin(one)}, which has the same function and priority (${describePlace(last)}, ${describePlace(one)}), but was assigned after it: ${describeEvent(one.lease)}, ${describeEvent(last.lease)}`;
      found.push(violation('order', text, reason(last), reason(one), one.lease, last.lease));
    }
  }
  return found;
}

function describeJoin({ before }: QueueStay): string {
  return before === null ? 'was accepted' : 'returned to the queue';
}

function describePlace({ history, from, before }: QueueStay): string {
  if (before !== null) return `returned after ${ms(from)} from lease ${before.token}`;
  const creator = history.creators[0]!;
  return `position ${creator.position} of ${creator.stream} from ${ms(creator.begin)} to ${ms(endOf(creator))}`;
}

function reason({ history, before }: QueueStay): HistoryEvent {
  return before ?? history.creators[0]!;
}

/** Returns a function that checks whether any interruption overlaps a period. `list` must be sorted by `at`. */
function interruptions(list: readonly Interrupted[]): (from: number, to: number) => boolean {
  let latest = Number.NEGATIVE_INFINITY;
  // For each item: the latest end of all interruptions up to it.
  const until = list.map((one) => {
    latest = Math.max(latest, one.until ?? one.at);
    return latest;
  });
  return (from, to) => {
    let low = 0;
    let high = list.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (list[middle]!.at <= to) low = middle + 1;
      else high = middle;
    }
    return low > 0 && until[low - 1]! >= from;
  };
}
