import { firstAtLeast } from '../search.js';

/** The UTC offsets of a time zone. Times are milliseconds since 1970-01-01 UTC. */
export interface Zone {
  /** IANA name in lower case. */
  readonly name: string;
  /** Version of the time zone data, for example `2025b`. Newer versions sort later. */
  readonly version: string;
  /** End of the period whose changes are listed. The last offset also applies afterwards. */
  readonly untilWall: number;
  /** Times at which the offset changes, ascending, in whole seconds. */
  readonly changes: readonly number[];
  /** Local time minus UTC, ms. `offsets[i]` applies before `changes[i]`, so this list is longer by one. */
  readonly offsets: readonly number[];
}

/** The time zone data of one node. The state machine never reads it. */
export interface ZoneData {
  readonly version: string;
  /** Returns the function from a time to the UTC offset in ms, or null for an unknown zone. `name` is in lower case. */
  offsetsOf(name: string): ((wall: number) => number) | null;
}

export const UTC: Zone = {
  name: 'utc',
  version: '',
  untilWall: Number.POSITIVE_INFINITY,
  changes: [],
  offsets: [0],
};

/** Index of the offset that applies at this time. */
export function periodAt(zone: Zone, wall: number): number {
  return firstAtLeast(zone.changes, Math.floor(wall) + 1);
}

export function offsetAt(zone: Zone, wall: number): number {
  return zone.offsets[periodAt(zone, wall)]!;
}

/** Returns the first time at which the clocks of the zone show `local` or a later time. */
export function firstWallAt({ changes, offsets }: Zone, local: number): number {
  let period = 0;
  while (period < changes.length && local - offsets[period]! >= changes[period]!) period++;
  return Math.max(local - offsets[period]!, period === 0 ? 0 : changes[period - 1]!);
}

/** True if `next` comes from newer data than `known`, or from the same data and reaches further. */
export function supersedes(next: Pick<Zone, 'version' | 'untilWall'>, known: Zone): boolean {
  return next.version === known.version ? next.untilWall > known.untilWall : next.version > known.version;
}
