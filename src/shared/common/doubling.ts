/**
 * Exponential backoff: returns `ms` after `times` doublings, but at most `maxMs`. A caller that counts its failures passes the first
 * delay and that count. A caller that stores its latest delay passes that delay and 1. The caller adds any jitter.
 */
export function doubledMs(ms: number, times: number, maxMs = Number.POSITIVE_INFINITY): number {
  return Math.min(ms * 2 ** times, maxMs);
}
