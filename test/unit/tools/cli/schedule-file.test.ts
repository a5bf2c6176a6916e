/** Goal: the file of `schedules apply` is read as it was typed, and each mistake has its line. */
import { expect, it } from 'vitest';
import { ScheduleFile } from '../../../../src/server/schedule-file/yaml-file.js';

const HEAD = 'set: shop\nschedules:\n  - name: a\n    function: f\n';
const fileWith = (...lines: string[]): string => HEAD + lines.map((line) => `    ${line}\n`).join('');

it('reads every key', () => {
  const text = fileWith(
    ...`cron: 0 9 * * FRI#3|zone: Europe/Berlin|start: 2030-01-01|end: 2030-06-30|gap: skip|fold: both|overlap: skip
jitter: 30s|catch-up: 0|catch-up-window: 1h|paused: True|key: 007|unique: 1.10|priority: high|attempts: 3.0|backoff: 1s
backoff-max: 1m|backoff-multiplier: 1.5|backoff-jitter: 0|run-timeout: 5m|keep: 2d|content-type: application/x+json
meta: { v: 1.0, payload: 01 }|payload: { n: 1.5, on: true, zip: '01234' }`.split(/[|\n]/),
  );
  expect(new ScheduleFile('f', text).declaration!.schedules).toEqual([
    {
      name: 'a',
      function: 'f',
      cron: '0 9 * * FRI#3',
      timeZone: 'Europe/Berlin',
      startAt: new Date('2029-12-31T23:00Z'),
      endAt: new Date('2030-06-30T21:59:59.999Z'),
      gap: 'skip',
      fold: 'both',
      overlap: 'skip',
      jitterMs: 30_000,
      catchUpMax: 0,
      catchUpWindowMs: 3_600_000,
      paused: true,
      key: '007',
      uniqueKey: '1.10',
      priority: 'high',
      retry: { maxAttempts: 3, initialBackoffMs: 1_000, maxBackoffMs: 60_000, multiplier: 1.5, jitter: 0 },
      runTimeoutMs: 300_000,
      resultRetentionMs: 172_800_000,
      contentType: 'application/x+json',
      metadata: { v: '1.0', payload: '01' },
      payload: { n: 1.5, on: true, zip: '01234' },
    },
  ]);
});

it('reads merged mappings, and JSON with tabs', () => {
  const json = { set: 's', schedules: ['a', 'b'].map((name) => ({ name, function: 'f', every: '5s' })) };
  const yaml = 'set: s\nschedules:\n- &all {name: a, function: f, every: 5s}\n- <<: *all\n  name: b\n';
  for (const text of [JSON.stringify(json, null, '\t'), yaml])
    expect(new ScheduleFile('f', text).declaration).toMatchObject({
      schedules: ['a', 'b'].map((name) => ({ name, function: 'f', everyMs: 5_000 })),
    });
});

it.each([
  ['# nothing\n', 'f:1: the file is empty'],
  [`// shop\n${HEAD}`, 'a comment begins with #'],
  ['set: shop\n', 'f:1: schedules: is required'],
  ['set: shop\nschedules:\n', 'f:2: schedules: expected a list'],
  ['{"set": "shop", "schedules": [', 'f:1: invalid syntax'],
  [`${HEAD}---\n${HEAD}`, 'f:5: invalid syntax: expected one document'],
  [`${HEAD}  - name: b\n`, 'f:5: schedules[1].function: is required'],
  [`${HEAD}\tevery: 5s\n`, 'f:5: column 1: YAML does not allow tabs'],
  [fileWith('Every: 5s'), 'f:5: schedules[0].Every: unknown key: did you mean every?'],
  [fileWith('every: 90'), 'f:5: schedules[0].every: expected a positive whole number with the unit'],
  [fileWith('zone:'), 'f:5: schedules[0].zone: has no value'],
  [fileWith('function: g'), 'f:5: function: is defined twice'],
  [fileWith('paused: no'), 'f:5: schedules[0].paused: expected true or false'],
  [fileWith('cron: */5 * * * *'), /^f:5: .* in quotes/],
  [fileWith('cron: @daily'), /^f:5: .* in quotes/],
  [fileWith('payload: { zip: 01234 }'), 'f:5: payload: 01234 would become the number 1234'],
  [
    fileWith('payload: [12345678901234567890]'),
    'f:5: schedules[0].payload: has a number that JSON cannot keep',
  ],
  [fileWith('payload: &self [*self]'), 'f:1: with its aliases, the file is larger than 4 MiB'],
  [fileWith(`payload: ${'['.repeat(70)}${']'.repeat(70)}`), 'f:5: schedules[0].payload: is nested'],
  [fileWith('payload: !!binary AAAA'), 'f:5: invalid syntax'],
])('rejects %j', (text, problem) => {
  const file = new ScheduleFile('f', text);
  expect(file.declaration).toBeNull();
  expect(file.problems[0]).toMatch(problem);
});
