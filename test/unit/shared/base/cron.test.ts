/** Goal: cron expressions select the stated times, also when the clocks change, and errors point at the wrong character. */
import { describe, expect, it } from 'vitest';
import { parseCron } from '../../../../src/shared/base/time/cron-parser.js';
import {
  beforeNewest,
  countTimes,
  nextTime,
  type Times,
  type Timing,
  timingText,
} from '../../../../src/shared/base/time/cron-timing.js';
import { UTC } from '../../../../src/shared/base/time/zone.js';
import { ICU_ZONE_DATA, sampleZone } from '../../../../src/shared/base/time/zone-data.js';
import { timesBetween, timingOf } from '../../../support/timings.js';

const HOUR = 3_600_000;
/** A Thursday. */
const START = Date.UTC(2026, 0, 1);
const BERLIN = sampleZone(ICU_ZONE_DATA, 'Europe/Berlin', START)!;
/** The changes of the clocks in Berlin: from 02:00 to 03:00, and from 03:00 to 02:00. */
const SPRING = Date.parse('2025-03-30T01:00Z');
const AUTUMN = Date.parse('2025-10-26T01:00Z');

function times(expression: string, more: Partial<Timing> = {}, zone = UTC): Times {
  return { timing: timingOf(expression, more), zone, anchorWall: START };
}

describe('a cron expression', () => {
  it.each([
    ['5,35 1-2 * * *', '01-01T01:05 01-01T01:35 01-01T02:05 01-01T02:35 01-02T01:05'],
    ['10-40/15 * * * *', '01-01T00:10 01-01T00:25 01-01T00:40 01-01T01:10'],
    ['31/28 * * * *', '01-01T00:31 01-01T00:59 01-01T01:31'],
    ['*/20 * * * * *', '01-01T00:00:20 01-01T00:00:40 01-01T00:01:00'],
    ['0 0 ? feb,JULY Mon-wed', '02-02 02-03 02-04 02-09'],
    ['0 0 * * SAT-SUN', '01-03 01-04 01-10'],
    ['0 0 * * 7', '01-04 01-11'],
    ['0 0 * * MON/2', '01-02 01-05 01-07 01-09'],
    ['0 0 * * 7/2', '01-04 01-11'],
    ['0 15 10 ? * FRIL', '01-30T10:15 02-27T10:15'],
    ['0 15 10 ? * FRI#3', '01-16T10:15'],
    ['0 15 10 * * 6L', '01-31T10:15'],
    ['0 0 ? * 6', '01-03'],
    ['0 0 31 * *', '01-31 03-31 05-31'],
    ['0 0 15,L * *', '01-15 01-31 02-15 02-28'],
    ['0 0 L-3 * *', '01-28 02-25 03-28 04-27'],
    ['0 0 L-30 * *', '03-01 05-01'],
    ['0 0 LW * *', '01-30 02-27 03-31 04-30 05-29'],
    ['0 0 15W 1,2,8 *', '01-15 02-16 08-14'],
    ['0 0 1W 2,8 *', '02-02 08-03'],
    ['0 0 31W * *', '01-30 03-31 05-29'],
    ['0 0 * * 5#3', '01-16 02-20 03-20'],
    ['0 0 * * SUN#5', '03-29 05-31 08-30'],
    ['0 0 * * 5L', '01-30 02-27 03-27 04-24'],
    ['0 0 13 * FRI', '01-02 01-09 01-13 01-16'],
    ['0 0 */2 * FRI', '01-09 01-23 02-13'],
    ['@hourly', '01-01T01:00 01-01T02:00'],
    ['@daily', '01-02T00:00 01-03T00:00'],
    ['@weekly', '01-04T00:00 01-11T00:00'],
    [' @Monthly ', '02-01T00:00 03-01T00:00'],
    ['@every 1h30m', '01-01T01:30 01-01T03:00'],
  ])('%s selects %s', (expression, expected) => {
    let at = START;
    for (const text of expected.split(' ')) {
      at = nextTime(times(expression), at);
      expect(new Date(at).toISOString()).toContain(`2026-${text}`);
    }
  });

  it('finds rare dates', () => {
    expect(nextTime(times('0 0 29 2 *'), Date.UTC(2097, 0))).toBe(Date.UTC(2104, 1, 29));
    expect(nextTime(times('0 0 * 2 MON#5'), START)).toBe(Date.UTC(2044, 1, 29));
    expect(nextTime(times('@yearly'), Date.UTC(9999, 0))).toBe(0);
  });

  it('shows an interval in its longest whole unit', () => {
    expect(timingText(parseCron('@every 1.5h'))).toBe('@every 90m');
  });

  it.each([
    ['0 24 * * *', 'hour, character 3: expected a number from 0 to 23, found "24"'],
    ['60 * * * * *', 'second, character 1:'],
    ['  1,,2 * * * *', 'minute, character 5:'],
    ['1- * * * *', 'found the end of the field'],
    ['*/0 * * * *', 'minute, character 3: expected a step'],
    ['*/90 * * * *', 'a step from 1 to 60'],
    ['0 22-2 * * *', 'hour, character 6: expected an ascending range, such as 22-23,0-2'],
    ['0 L * * *', 'hour, character 3:'],
    ['0 0 1-5W * *', 'day of month, character 8: expected a comma'],
    ['0 0 * MAI *', 'month, character 7: expected a name such as FEB'],
    ['0 0 * * 5#6', 'day of week, character 11:'],
    ['0 0 30 2 *', 'day of month, character 5: no selected month has such a day'],
    ['0 0 L-30 4 *', 'would never run'],
    ['0 0 * *', 'found 4'],
    ['0 0 12 * * ? *', 'found 7: remove a year'],
    ['30 2 * * 1 /bin/backup', 'found "/" (the first of 6 fields is the second)'],
    ['0 15 10 ? * 6L', 'day of week, character 13: a number after "?" is ambiguous'],
    ['0 0 9 ? * MON-6', 'day of week, character 15: a number after "?" is ambiguous'],
    ['0 0 * * \u001b[2J', 'character 9: expected a printable ASCII character'],
    ['TZ=UTC 0 0 * * *', 'cannot contain a time zone'],
    ['@reboot', 'is not a known short form'],
    ['@every 1h5', 'interval, character 10:'],
    ['@every 999ms', 'from 1s to 3650d'],
    ['1,'.repeat(300), 'longer than 512'],
  ])('is refused with a reason (%#)', (expression, message) => {
    expect(() => parseCron(expression)).toThrow(message);
  });
});

describe('a change of the clocks', () => {
  // The numbers are minutes after the change.
  it.each<[string, string, Partial<Timing>, number, number[]]>([
    ['gap, fixed hour: one job right after the gap', '30 2 * * *', {}, SPRING, [0]],
    ['gap, fixed hour, skip: no job', '30 2 * * *', { gap: 'skip' }, SPRING, []],
    ['gap, several fixed times: one job together', '*/15 2 * * *', {}, SPRING, [0]],
    ['gap, and a time at its end: one job together', '0 2,3 * * *', {}, SPRING, [0]],
    ['gap, a time outside it: no additional job', '30 1,3 * * *', {}, SPRING, [-30, 30]],
    ['gap, any hour: no job for 02:30', '30 * * * *', {}, SPRING, [-90, -30, 30, 90]],
    ['gap, interval: no additional job', '@every 1h', { startWall: HOUR / 2 }, SPRING, [-90, -30, 30, 90]],
    ['fold, fixed hour: the first time only', '30 2 * * *', {}, AUTUMN, [-30]],
    ['fold, fixed hours at its bounds: once each', '0 2,3 * * *', {}, AUTUMN, [-60, 60]],
    ['fold, fixed hour, both: both times', '30 2 * * *', { fold: 'both' }, AUTUMN, [-30, 30]],
    ['fold, any hour: both times', '30 */2 * * *', {}, AUTUMN, [-30, 30]],
    ['fold, interval: both times', '@every 1h', { startWall: HOUR / 2 }, AUTUMN, [-90, -30, 30, 90]],
  ])('%s', (_, expression, more, change, expected) => {
    const found = timesBetween(times(expression, more, BERLIN), change - 2 * HOUR, change + 2 * HOUR);
    expect(found.map((at) => (at - change) / 60_000)).toEqual(expected);
  });

  it('can move a job to the next day, as in Greenland', () => {
    const nuuk = sampleZone(ICU_ZONE_DATA, 'America/Nuuk', START)!;
    expect(nextTime(times('15 23 * * SAT', {}, nuuk), SPRING - HOUR)).toBe(
      Date.parse('2025-03-30T00:00-01:00'),
    );
  });

  it('can skip a whole day, as in Samoa in 2011', () => {
    const apia = sampleZone(ICU_ZONE_DATA, 'Pacific/Apia', Date.UTC(2012, 0))!;
    expect(
      timesBetween(times('0 12 * * *', {}, apia), Date.UTC(2011, 11, 29), Date.UTC(2011, 11, 31)),
    ).toEqual(['2011-12-29T12:00-10:00', '2011-12-31T00:00+14:00', '2011-12-31T12:00+14:00'].map(Date.parse));
  });
});

it.each(['*/15 2 * * *', '7,40 31,32 2,3 * * SUN', '30 * L,26 * 5#2', '@every 77m'])(
  'counting and searching agree with listing the times of %s',
  (expression) => {
    for (const more of [{}, { gap: 'skip', fold: 'both' }, { startWall: SPRING, endWall: AUTUMN }] as const) {
      const subject = times(expression, more, BERLIN);
      const bounds = [SPRING, AUTUMN].flatMap((at) =>
        [-99 * HOUR, -HOUR / 2, -1, 0, HOUR / 2, 23 * HOUR].map((ms) => at + ms),
      );
      const all = timesBetween(subject, bounds[0]!, bounds.at(-1)!);
      for (const [i, after] of bounds.entries()) {
        for (const upTo of bounds.slice(i)) {
          const listed = all.filter((at) => at > after && at <= upTo);
          expect(countTimes(subject, after, upTo)).toBe(listed.length);
          expect(timesBetween(subject, beforeNewest(subject, after, upTo, 3), upTo)).toEqual(
            listed.slice(-3),
          );
        }
      }
    }
  },
);
