import type { Violation } from '../history.js';
import { endOf, isFinalState, type JobHistories, type JobHistory } from '../job-history.js';
import { ms, violation } from '../text.js';
import type { TokenOrder } from '../tokens.js';

/** A job with a unique key. If `from` is less than `to`, the job was certainly live from `from` to `to`. */
interface KeyHolder {
  readonly history: JobHistory;
  readonly from: number;
  readonly to: number;
}

/** At most one job per namespace, function and unique key is live at a time. */
export function uniqueKey({ jobs, tokens }: JobHistories): Violation[] {
  const byKey = new Map<string, KeyHolder[]>();
  for (const history of jobs.values()) {
    const [first] = history.creators;
    if (first === undefined || first.uniqueKey === '' || history.knownBy === Number.POSITIVE_INFINITY)
      continue;
    const key = JSON.stringify([first.namespace, first.function, first.uniqueKey]);
    const same = (one: typeof first): boolean =>
      JSON.stringify([one.namespace, one.function, one.uniqueKey]) === key;
    if (!history.creators.every(same)) continue;
    const holders = byKey.get(key) ?? [];
    holders.push({ history, from: history.knownBy, to: liveUntil(history, tokens) });
    byKey.set(key, holders);
  }
  return [...byKey.values()].flatMap((holders) =>
    holders.length < 2 ? [] : [...overlapping(holders), ...createdBeside(holders)],
  );
}

/** Latest time at which the history proves that the job was live; -Infinity without such a proof. */
function liveUntil(history: JobHistory, tokens: TokenOrder): number {
  /** Periods within which the job was live at some moment. */
  const livePeriods: { readonly after: number; readonly before: number }[] = [];
  for (const read of history.reads) {
    const { answer } = read;
    if (read.consistency !== 'linearizable' || answer === null || answer === 'absent') continue;
    if (!isFinalState(answer.state)) livePeriods.push({ after: read.begin, before: endOf(read) });
  }
  for (const { seen, at } of history.finalStates) {
    if (seen !== 'absent' && !isFinalState(seen.state)) livePeriods.push({ after: at, before: at });
  }
  for (const { token } of history.leases) {
    if (token > 0)
      livePeriods.push({ after: tokens.grantedAfter(token), before: tokens.grantedBefore(token) });
  }
  for (const settle of history.settles) {
    const again = (one: typeof settle): boolean =>
      one !== settle && one.token === settle.token && one.outcome === settle.outcome;
    if (settle.fate !== 'done' || history.settles.some(again)) continue;
    livePeriods.push({ after: settle.begin, before: endOf(settle) });
  }
  // Observations that may follow a retry are ignored, because the job was not live between its end and the retry.
  return Math.max(...livePeriods.filter((one) => !history.retriedBefore(one.before)).map((one) => one.after));
}

/** Finds jobs that were certainly live at the same time. */
function overlapping(holders: readonly KeyHolder[]): Violation[] {
  const certain = holders.filter((one) => one.from < one.to).sort((a, b) => a.from - b.from);
  const found: Violation[] = [];
  let longest = certain[0];
  for (const next of certain.slice(1)) {
    if (next.from < longest!.to) found.push(violationOf(longest!, next, 'both were live at the same time'));
    if (next.to > longest!.to) longest = next;
  }
  return found;
}

/** Finds jobs that were created while another job with the same key was certainly live. The new job may have ended at once. */
function createdBeside(holders: readonly KeyHolder[]): Violation[] {
  const certain = holders.filter((one) => one.from < one.to).sort((a, b) => a.from - b.from);
  // All holders are checked, even a job whose start deadline had passed at its creation. The cluster must coalesce that job too.
  const made = [...holders].sort((a, b) => a.history.createdAfter - b.history.createdAfter);
  const found: Violation[] = [];
  let longest: KeyHolder | undefined;
  let next = 0;
  for (const one of made) {
    while (next < certain.length && certain[next]!.from < one.history.createdAfter) {
      if (longest === undefined || certain[next]!.to > longest.to) longest = certain[next];
      next++;
    }
    // `overlapping` reports the case that both were certainly live.
    if (longest === undefined || longest.to <= one.from || one.from < one.to) continue;
    found.push(violationOf(longest, one, `the second was created while the first was live`));
  }
  return found;
}

function violationOf(a: KeyHolder, b: KeyHolder, reason: string): Violation {
  const creator = a.history.creators[0]!;
  const text = `${a.history.job} and ${b.history.job} of the function ${creator.function} have the same unique key "${creator.uniqueKey}", and ${reason}: ${a.history.job} was live at least from ${ms(a.from)} to ${ms(a.to)}, ${b.history.job} existed by ${ms(b.from)}`;
  return violation('unique-key', text, creator, b.history.creators[0]!);
}
