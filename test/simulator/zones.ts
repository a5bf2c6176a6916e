import type { ZoneData } from '../../src/shared/base/time/zone.js';
import type { ZoneRules } from '../checker/journal/schedule-events.js';
import { localTime } from '../checker/journal/schedule-times.js';
import { EPOCH_WALL_MS } from './world.js';

/*
 * Simulated time zones. Their clocks change by seconds, so that a whole gap or fold fits into a run. `sim/spring` has a gap and
 * `sim/autumn` a fold. The offset of `sim/decree` differs between the versions of the data.
 */

export const ZONE_NAMES = ['sim/spring', 'sim/autumn', 'sim/decree'];
/** Oldest first. */
export const ZONE_VERSIONS = ['2026a', '2026b', '2026c', '2026d'];
/** Offset of `sim/decree` from the full hour in each version, in milliseconds. */
const DECREES_MS = [9_000, 3_000, 5_000, 0];
const HOUR_MS = 3_600_000;
const CHANGE_WALL = EPOCH_WALL_MS + 15_000;
const CHANGE_MS = 11_000;

export function zoneRules(name: string, version: string): ZoneRules {
  const before = HOUR_MS + (name === 'sim/decree' ? DECREES_MS[ZONE_VERSIONS.indexOf(version)]! : 0);
  const after = before + (name === 'sim/spring' ? CHANGE_MS : name === 'sim/autumn' ? -CHANGE_MS : 0);
  return { type: 'zone', name, version, changeWall: CHANGE_WALL, before, after };
}

/** The time zone data of one machine. */
export class SimZoneData implements ZoneData {
  version = ZONE_VERSIONS[0]!;

  offsetsOf(name: string): ((wall: number) => number) | null {
    if (!ZONE_NAMES.includes(name)) return null;
    const rules = zoneRules(name, this.version);
    return (wall) => localTime(rules, wall) - wall;
  }
}
