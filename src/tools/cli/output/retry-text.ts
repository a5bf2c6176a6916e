/** The description of a retry policy for people. */

import type { RetryPolicy } from '../../../sdk/client/index.js';
import { roughly } from '../../../shared/base/text/phrases.js';
import { retriedForMs, SPANNING_ATTEMPTS_MAX } from '../../../shared/base/time/backoffs.js';
import { showMs } from '../../../shared/base/time/durations.js';
import { toPermille } from '../../../shared/base/time/retry-values.js';
import { counted } from './plural.js';

export const ATTEMPTS_MAX = 10_000;

/** For example "5 attempts within about 15 s; backoff 1s to 5m, multiplier 2, jitter 0.2". */
export function retryText(policy: RetryPolicy): string {
  const { maxAttempts = 1, initialBackoffMs = 0, maxBackoffMs = 0, multiplier = 1, jitter = 0 } = policy;
  if (maxAttempts === 1) return policy.atMostOnce ? 'none; starts at most once' : 'none';
  const isEndless = maxAttempts > SPANNING_ATTEMPTS_MAX;
  const attempts = isEndless ? 'any number of attempts' : counted(maxAttempts, 'attempt');
  if (maxBackoffMs === 0) return `${attempts} without backoff`;
  const values = {
    maxAttempts,
    initialBackoffMs,
    maxBackoffMs,
    multiplierPermille: toPermille(multiplier),
  };
  const span = isEndless ? '' : ` within about ${roughly(retriedForMs(values)!)}`;
  const range = `${showMs(initialBackoffMs)} to ${showMs(maxBackoffMs)}`;
  return `${attempts}${span}; backoff ${range}, multiplier ${multiplier}, jitter ${jitter}`;
}
