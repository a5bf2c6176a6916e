/** The words that name the cause of evictions. They end a message, so that an error that replaces another one can repeat them. */
const EVICTED = 'evicted before the end of its retention, because of ';

export function evictedBecause(causes: string): string {
  return EVICTED + causes;
}

/** A sentence to append to an error that replaces one with this message; '' if that message names no eviction. */
export function evictionHint(message: string): string {
  const at = message.indexOf(EVICTED);
  return at < 0 ? '' : `. The job may have been ${message.slice(at)}`;
}
