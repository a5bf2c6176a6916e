import type { Log } from '../../../shared/base/log.js';
import type { LogEvent } from '../../../shared/base/log-events.js';
import type { Clock } from '../../../shared/base/time/clock.js';

const REPEAT_MS = 60_000;

/**
 * Returns a function that takes the problem of a periodic task, or null after a success. It logs a new problem at once, and a
 * lasting one once a minute.
 */
export function problemLog(clock: Clock, log: Log, event: LogEvent): (problem: string | null) => void {
  let last: string | null = null;
  let loggedMs = 0;
  return (problem) => {
    const now = clock.monotonicMs();
    if (problem === last && now - loggedMs < REPEAT_MS) return;
    last = problem;
    loggedMs = now;
    if (problem !== null) log.warn(event, {}, problem);
  };
}
