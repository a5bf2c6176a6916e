/** Rules for the feed of ends, for lists up to a time, and for handlers of failures. */
import type { JournalEntry } from './journal.js';

export interface End {
  readonly type: 'ended';
  readonly id: string;
  readonly namespace: string;
  readonly function: string;
  readonly state: string;
  readonly errorCode: string;
  /** True below the level of the feed, where the state does not keep the order of the ends of groups. */
  readonly isOld: boolean;
}

export interface Accepted {
  readonly type: 'accepted';
  readonly id: string;
  readonly function: string;
  readonly payload: string;
}

export type EndEvent = End | Accepted;

/** One reader of the feed, from the first end of its namespace on. */
export interface FeedReading {
  readonly namespace: string;
  /** '': all. */
  readonly function: string;
  /** '': all. */
  readonly state: string;
  readonly pages: FeedPageSeen[];
}

export interface FeedPageSeen {
  /** Log index of the node when it has answered. */
  readonly index: number;
  readonly ends: readonly { readonly id: string; readonly finishedWall: number }[];
  readonly missed: number | null;
  /** True if the page has reached the present. */
  readonly isLast: boolean;
  /** Of the ends that the journal has up to `index`, the positions of those that the node still stores. Only for a last page. */
  readonly stored?: readonly number[];
}

type Entries = readonly JournalEntry<EndEvent>[];
type Violation = { readonly rule: string; readonly text: string };

/** The ends that a reader selects, in their order. */
export function endsFor(entries: Entries, reading: Omit<FeedReading, 'pages'>) {
  const selects = (event: EndEvent): event is End =>
    event.type === 'ended' &&
    event.namespace === reading.namespace &&
    event.function === (reading.function || event.function) &&
    event.state === (reading.state || event.state);
  return entries.flatMap(({ index, wall, events }) =>
    events.filter(selects).map((end) => ({ ...end, index, wall })),
  );
}

export function checkFeed(entries: Entries, reading: FeedReading): Violation[] {
  const broken = (text: string) => [{ rule: 'feed', text: `a reader of ${reading.namespace} ${text}` }];
  const all = endsFor(entries, reading);
  const delivered = new Set<number>();
  const old = all.filter(({ isOld }) => isOld).length;
  let [next, missed] = [0, 0];
  for (const page of reading.pages) {
    if (page.missed === null) return broken('was not told how many ends it has missed');
    missed += page.missed;
    for (const { id, finishedWall } of page.ends) {
      const at = all.findIndex(
        (end, place) => place >= next && !delivered.has(place) && end.id === id && end.wall === finishedWall,
      );
      if (at < 0) return broken(`got the end of ${id} twice, or out of order`);
      if (at >= old) next = at + 1;
      if (next > delivered.add(at).size + missed)
        return broken(`has silently skipped an end before that of ${id}`);
    }
    if (!page.isLast) continue;
    const total = all.filter(({ index }) => index <= page.index).length;
    if (delivered.size + missed !== total)
      return broken(`got ${delivered.size} and missed ${missed} of ${total} ends`);
    const lost = page.stored?.find((at) => !delivered.has(at));
    if (lost !== undefined) return broken(`has missed ${all[lost]!.id}, which is stored`);
  }
  return [];
}

/** `lists`: for each list, the end of its period, and the log index of the node when it has answered. */
export function checkPeriods(
  entries: Entries,
  lists: readonly { untilWall: number; index: number }[],
): Violation[] {
  return lists.flatMap(({ untilWall, index }) => {
    const late = entries.find((entry) => entry.index > index && entry.wall < untilWall);
    return late === undefined
      ? []
      : { rule: 'period', text: `entry ${late.index} has a time that a list at entry ${index} has covered` };
  });
}

/** Each failure of a job in this namespace creates one job of `handler` in the same entry, unless it is such a job itself. */
export function checkHandlers(entries: Entries, namespace: string, handler: string): Violation[] {
  return entries.flatMap(({ index, events }) => {
    const expected = events.flatMap((end) =>
      end.type === 'ended' &&
      end.namespace === namespace &&
      end.state === 'failed' &&
      end.function !== handler
        ? `${handler} ${end.id} ${end.function} ${end.errorCode}`
        : [],
    );
    const found = events.flatMap((job) => {
      if (job.type !== 'accepted' || !job.payload.startsWith('{')) return [];
      const { id, function: fn, error } = JSON.parse(job.payload);
      return `${job.function} ${id} ${fn} ${error.code}`;
    });
    return String(found) === String(expected)
      ? []
      : { rule: 'handler', text: `entry ${index} has created [${found}] instead of [${expected}]` };
  });
}
