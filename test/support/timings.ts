import { parseCron } from '../../src/shared/base/time/cron-parser.js';
import { DEFAULT_TIMING, nextTime, type Times, type Timing } from '../../src/shared/base/time/cron-timing.js';

export function timingOf(expression: string, more: Partial<Timing> = {}): Timing {
  return { ...DEFAULT_TIMING, ...parseCron(expression), ...more };
}

/** Lists the nominal times after `afterWall`, up to and including `upToWall`. */
export function timesBetween(times: Times, afterWall: number, upToWall: number): number[] {
  const found: number[] = [];
  for (let at = nextTime(times, afterWall); at !== 0 && at <= upToWall; at = nextTime(times, at))
    found.push(at);
  return found;
}
