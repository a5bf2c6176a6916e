import type { FlowLimit, QueueView } from '../../../cluster/state/types.js';
import { capitalized, counted, roughly, whole } from '../../../shared/base/text/phrases.js';
import { longestUnit } from '../../../shared/base/time/durations.js';
import type { Wording } from '../waiting.js';

function rate(amount: string, perMs: number): string {
  const [unit, size] = longestUnit((size) => perMs % size === 0, { d: 'day', m: 'min' });
  return `${amount}${perMs === size ? '/' : ` in ${perMs / size} `}${unit}`;
}

function phrasesOf({
  runningMax,
  startsMax,
  perMs,
  costMax = 0,
}: FlowLimit & { costMax?: number }): string[] {
  return [
    ...(runningMax > 0 ? [`${whole(runningMax)} running`] : []),
    ...(startsMax > 0 ? [rate(counted(startsMax, 'start'), perMs)] : []),
    ...(costMax > 0 ? [rate(`a cost of ${whole(costMax)}`, perMs)] : []),
  ];
}

/** One phrase for each limit of a function. */
export function limitPhrases({ flow, jobsMax }: QueueView): string[] {
  const phrases: string[] = [];
  if (flow !== undefined) {
    phrases.push(...phrasesOf(flow.all), ...phrasesOf(flow.perKey).map((phrase) => `${phrase} per key`));
    const { shared } = flow;
    if (shared) phrases.push(...phrasesOf(shared).map((phrase) => `${phrase} shared as ${shared.name}`));
    if (flow.ordered) phrases.push('in order per key');
    if (flow.stopAfterFailure) phrases.push('a failure stops its key');
  }
  const isUniform = jobsMax.every((max) => max === jobsMax[0]);
  for (const [i, priority] of (isUniform ? [''] : [' (high)', ' (normal)', ' (low)']).entries()) {
    if (jobsMax[i] !== 0) phrases.push(`${counted(jobsMax[i]!, 'unfinished job')}${priority}`);
  }
  return phrases;
}

/** Times are relative to `now`, because the node does not know the time zone of the browser. */
export function wordingAt(now: number): Wording {
  const when: Wording['when'] = (preposition, wall) =>
    `${preposition === 'at' ? 'in' : 'for another'} ${roughly(wall - now)}`;
  return { counted, when };
}

export function sentence(text: string): string {
  return `${capitalized(text)}.`;
}
