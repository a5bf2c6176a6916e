/** Goal: for one year and in all time zones, the times equal those of the library croner. */
import { Cron } from 'croner';
import { expect, it } from 'vitest';
import { offsetAt, UTC, type Zone } from '../../../../src/shared/base/time/zone.js';
import { ICU_ZONE_DATA, sampleZone } from '../../../../src/shared/base/time/zone-data.js';
import { timesBetween, timingOf } from '../../../support/timings.js';

const START = Date.UTC(2025, 0);
const END = Date.UTC(2026, 0);

function changesOf(zone: Zone): number[] {
  return zone.changes.filter((at) => at > START && at <= END);
}

/** One zone for each distinct list of offsets in the year. */
function distinctZones(): Zone[] {
  const zones = new Map<string, Zone>();
  for (const name of Intl.supportedValuesOf('timeZone')) {
    const zone = sampleZone(ICU_ZONE_DATA, name, START)!;
    zones.set([START, ...changesOf(zone)].map((at) => [at, offsetAt(zone, at)]).join(), zone);
  }
  return [...zones.values()];
}

function expectSameTimes(expression: string, zone: Zone, after = START, upTo = END): void {
  const reference = new Cron(expression, zone === UTC ? { utcOffset: 0 } : { timezone: zone.name });
  const expected: Date[] = [];
  for (let at = reference.nextRun(new Date(after)); at !== null && +at <= upTo; at = reference.nextRun(at)) {
    // croner moves a time in a gap by the length of the gap. Gearmesh runs it at the end of the gap.
    const gapEnd = changesOf(zone).find(
      (change) => +at! >= change && +at! < change + offsetAt(zone, change) - offsetAt(zone, change - 1),
    );
    expected.push(gapEnd === undefined || reference.match(at) ? at : new Date(gapEnd));
  }
  const found = timesBetween({ timing: timingOf(expression), zone, anchorWall: 0 }, after, upTo);
  expect(expected.length).toBeGreaterThan(0);
  expect
    .soft(
      found.map((at) => new Date(at)),
      `${expression} in ${zone.name}`,
    )
    .toEqual(expected);
}

it.each([
  '5-50/9 3,22 */3 * *',
  '*/25 0 12 * JAN-MAR,DEC MON-FRI',
  '0 0 L * *',
  '0 9 LW * *',
  '0 9 15W * *',
  '0 9 1W * *',
  '0 0 * * 5#3',
  '0 0 * * 1#5',
  '0 0 * * 5L',
  '0 0 1,15 * WED',
  '@weekly',
])('%s has the times of croner', (expression) => expectSameTimes(expression, UTC));

it('one year in all time zones has the times of croner', () => {
  const zones = distinctZones();
  expect(zones.length).toBeGreaterThan(50);
  for (const zone of zones) {
    expectSameTimes('30 2 * * SUN', zone);
    for (const change of changesOf(zone)) {
      for (const hour of [23, 0, 1, 2, 3]) {
        // In Greenland, the gap is the last hour of a day. croner then skips that day.
        if (hour === 23 && new Date(change + offsetAt(zone, change - 1)).getUTCHours() === 23) continue;
        expectSameTimes(`15 ${hour} * * *`, zone, change - 86_400_000, change + 2 * 86_400_000);
      }
    }
  }
});
