import { expect, onTestFinished, test, vi } from 'vitest';
import { dateTime, givenTime, momentOf } from '../../../../src/tools/cli/flags/local-time.js';
import { gearmesh } from './context.js';

test.each([
  ['2025-05-01', 'Europe/Berlin', 'start', '2025-04-30T22:00:00.000Z'],
  ['2025-10-26', 'Europe/Berlin', 'end', '2025-10-26T22:59:59.999Z'],
  ['2025-10-26 02:30', 'Europe/Berlin', 'end', '2025-10-26T00:30:00.000Z'],
  ['2025-05-01T12:00-04:00', 'Europe/Berlin', 'start', '2025-05-01T16:00:00.000Z'],
  // This day began at 01:00.
  ['2018-11-04', 'America/Sao_Paulo', 'start', '2018-11-04T03:00:00.000Z'],
] as const)('%s in %s as the %s of a period is %s', (text, zone, bound, expected) => {
  expect(momentOf(givenTime(text), zone, bound).toISOString()).toBe(expected);
});

test.each([
  ['2030-02-01', '23:00'],
  ['1 Feb 2030', '23:00'],
  ['2030-01-31T12:00:00.000000Z', '12:00'],
  ['2030-01-31t12:00z', '12:00'],
  ['2030-01-31T12:00', '11:00'],
  ['2030-01-30T24:00Z', '00:00'],
  ['2030-01-31T12:00+0530', '06:30'],
  ['2030-01-31 12:00:00-04', '16:00'],
  ['2030-01-31 12:00:00 UTC', '12:00'],
  ['2030/1/31 9:05', '08:05'],
  ['Thu, 31 Jan 2030 12:00:00 +0200', '10:00'],
  ['Thu Jan 31 12:00:00 EST 2030', '17:00'],
  ['Thu Jan 31 2030 12:00:00 GMT+0100 (Central European Standard Time)', '11:00'],
  ['January 31, 2030 3:00 PM', '14:00'],
  ['1/31/2030, 3:00:00 PM', '14:00'],
  ['12:00 31-Jan-30', '11:00'],
])('"%s" on a machine in Berlin is %s UTC', (text, time) => {
  vi.stubEnv('TZ', 'Europe/Berlin');
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(dateTime(text).toISOString()).toBe(`2030-01-31T${time}:00.000Z`);
});

test.each([
  '5',
  '1200',
  'May 1',
  'tomorrow 9',
  'junk 5 2030',
  '01.02.2030',
  '2025-13-01',
  '2025-04-31',
  '2031-02-29T12:00Z',
  '30 Feb 2030',
  '2025-05-01T25:00',
  '2025-05-01 12:60',
  '2025-05-01+01:00',
  '2025-05-01 12:00 +25:00',
])('"%s" is not a time', (text) => {
  expect(() => givenTime(text)).toThrow('Expected a day or a time');
});

test.each(['--at', '--start-before'])(
  'the error for a wrong date names %s and the expected form',
  async (flag) => {
    const { code, err } = await gearmesh(['submit', 'f', 'x', flag, 'tomorrow 9']);
    expect(code).toBe(2);
    expect(err).toMatch(new RegExp(`${flag} .*tomorrow 9.* Expected a day or a time, e.g. 2030-01-31`));
  },
);
