import type { GivenTime } from './date-time.js';
import { ICU_ZONE_DATA } from './zone-data.js';

const DAY_MS = 86_400_000;
/** The known zones that were used. Preparing a zone is slow, and a set of schedules can have 2,000 times. */
const offsetsByZone = new Map<string, (wall: number) => number>();

/**
 * Returns the moment of a time in a zone. For a day, `bound` selects its first or last millisecond. A local time that occurs
 * twice is its first occurrence. Returns null for an unknown zone.
 */
export function momentIn({ ms, kind }: GivenTime, zone: string, bound: 'start' | 'end'): Date | null {
  if (kind === 'absolute') return new Date(ms);
  const name = zone.toLowerCase();
  const offsetAt = offsetsByZone.get(name) ?? ICU_ZONE_DATA.offsetsOf(name);
  if (offsetAt === null) return null;
  offsetsByZone.set(name, offsetAt);
  const toUtc = (local: number): number => {
    const candidates = [local - offsetAt(local - DAY_MS), local - offsetAt(local + DAY_MS)];
    return candidates.find((utc) => utc + offsetAt(utc) === local) ?? candidates[0]!;
  };
  return new Date(kind === 'day' && bound === 'end' ? toUtc(ms + DAY_MS) - 1 : toUtc(ms));
}
