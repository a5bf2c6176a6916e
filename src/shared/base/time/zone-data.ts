import type { Zone, ZoneData } from './zone.js';

/** Whole years before the current one that a zone covers. They include `SPAN_MS_MAX`. */
const YEARS_BACK = 11;
/** Whole years after the current one that a zone covers. */
const YEARS_AHEAD = 12;
/** Time between two samples. An offset that lasts for a shorter time can go unnoticed. */
const SAMPLE_MS = 6 * 86_400_000;
/** The IANA names with three letters. ICU accepts more, with unexpected meanings: its `BST` is Bangladesh. */
const SHORT_NAMES = 'cet eet est gmt hst met mst prc roc rok uct utc wet'.split(' ');

/** The time zone data of Node.js. */
export const ICU_ZONE_DATA: ZoneData = {
  version: process.versions.tz ?? '',
  offsetsOf(name) {
    if (name.length === 3 && !SHORT_NAMES.includes(name)) return null;
    try {
      const format = new Intl.DateTimeFormat('en-US', {
        timeZone: name,
        timeZoneName: 'longOffset',
        year: 'numeric',
      });
      return (wall) => parseOffset(format.format(wall));
    } catch (error) {
      if (error instanceof RangeError) return null;
      throw error;
    }
  },
};

/** Reads the offset from a text such as `2027, GMT+05:45`. A text that ends with `GMT` has the offset 0. */
function parseOffset(text: string): number {
  const match = /GMT(.)(\d\d):(\d\d)(?::(\d\d))?/.exec(text);
  if (match === null) return 0;
  const ms = (Number(match[2]) * 3_600 + Number(match[3]) * 60 + Number(match[4] ?? 0)) * 1000;
  return match[1] === '+' ? ms : -ms;
}

/** `Zone.untilWall` of a zone that is read at this time. It advances once a year. */
export function coveredUntil(wall: number): number {
  return Date.UTC(new Date(wall).getUTCFullYear() + YEARS_AHEAD + 1, 0);
}

/** Lists the offsets of a zone for the years around `wall`, which takes some milliseconds. Returns null for an unknown zone. */
export function sampleZone(data: ZoneData, timeZone: string, wall: number): Zone | null {
  const name = timeZone.toLowerCase();
  const offsetAt = data.offsetsOf(name);
  if (offsetAt === null) return null;
  const untilWall = coveredUntil(wall);
  let at = Math.max(0, Date.UTC(new Date(wall).getUTCFullYear() - YEARS_BACK, 0));
  const changes: number[] = [];
  const offsets = [offsetAt(at)];
  while (at < untilWall) {
    const offset = offsets.at(-1)!;
    let before = at;
    at += SAMPLE_MS;
    if (offsetAt(at) === offset) continue;
    while (at - before > 1000) {
      const middle = Math.floor((before + at) / 2000) * 1000;
      if (offsetAt(middle) === offset) before = middle;
      else at = middle;
    }
    changes.push(at);
    offsets.push(offsetAt(at));
  }
  return { name, version: data.version, untilWall, changes, offsets };
}
