import { parseCron } from '../../../src/shared/base/time/cron-parser.js';
import { DEFAULT_TIMING, type Timing } from '../../../src/shared/base/time/cron-timing.js';
import type { ScheduleSettings } from '../../checker/journal/schedule-events.js';
import type { SeededRandom } from '../random.js';
import { ZONE_NAMES } from '../zones.js';

/** Fields for the second, each with its meaning. The checker uses the meaning, not the parser of the product. */
const SECONDS: Readonly<Record<string, (second: number) => boolean>> = {
  '*': () => true,
  '*/2': (second) => second % 2 === 0,
  '1-59/3': (second) => second % 3 === 1,
  '*/5': (second) => second % 5 === 0,
  '3,10-12,41': (second) => [3, 10, 11, 12, 41].includes(second),
};
const FIXED_HOURS = '0-23';

/** Draws a timing that fires every few seconds. `wall`: the current time. */
export function drawTiming(random: SeededRandom, wall: number): Timing {
  const share = random.below(1_000);
  const minutesAndHours = `${share < 500 ? '0-59' : '*'} ${share < 700 ? FIXED_HOURS : '*'}`;
  const text = random.chance(150)
    ? `@every ${random.pick([2, 7])}s`
    : `${random.pick(Object.keys(SECONDS))} ${minutesAndHours} * * *`;
  return {
    ...DEFAULT_TIMING,
    ...parseCron(text),
    timeZone: random.chance(100) ? 'UTC' : random.pick(ZONE_NAMES),
    gap: random.pick(['run-after', 'skip'] as const),
    fold: random.pick(['first', 'both'] as const),
    overlap: random.pick(['allow', 'allow', 'skip', 'replace'] as const),
    jitterMs: random.pick([0, 0, 2_500]),
    endWall: random.chance(100) ? wall + 30_000 : 0,
    catchUpMax: random.pick([0, 1, 2, 1_000]),
    catchUpWindowMs: random.pick([0, 0, 13_000]),
  };
}

/** Returns the meaning of an expression from `drawTiming`. */
export function meaningOf(expression: string): Pick<ScheduleSettings, 'seconds' | 'hasFixedHours'> {
  const [second = '', minutes, hours] = expression.split(' ');
  const seconds = Array.from({ length: 60 }, (_, i) => i).filter((i) => SECONDS[second]?.(i));
  return { seconds, hasFixedHours: hours === FIXED_HOURS && minutes !== '*' };
}
