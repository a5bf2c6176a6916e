import { describe, expect, it } from 'vitest';
import type { JournalEntry } from '../../checker/journal/journal.js';
import type { JobRequest, ScheduleEvent, ScheduleSettings } from '../../checker/journal/schedule-events.js';
import { checkJobRequests } from '../../checker/journal/schedule-requests.js';
import { checkSchedules } from '../../checker/journal/schedules.js';

/** The events of entries by their wall time in seconds. A number stands for a regular job with this nominal second. */
type Script = Readonly<Record<number, readonly (ScheduleEvent | number)[]>>;

function fired(second: number, isRegular: boolean): ScheduleEvent {
  return { type: 'fired', schedule: 's', job: `j${second}`, nominalWall: second * 1_000, isRegular };
}

function entriesOf(script: Script): JournalEntry<ScheduleEvent>[] {
  return Object.entries(script).map(([second, items], i) => ({
    index: i + 1,
    at: 0,
    elapsedUs: 0,
    wall: Number(second) * 1_000,
    hasWorkLeft: false,
    events: items.map((item) => (typeof item === 'number' ? fired(item, true) : item)),
  }));
}

function set(changes: Partial<ScheduleSettings> = {}): ScheduleSettings {
  return {
    type: 'schedule',
    schedule: 's',
    seconds: [5, 10, 15],
    hasFixedHours: true,
    everyMs: 0,
    anchorWall: 0,
    zone: 'z',
    gap: 'run-after',
    fold: 'first',
    overlap: 'allow',
    delayMs: 0,
    endWall: 0,
    catchUpMax: 1,
    catchUpWindowMs: 0,
    paused: false,
    ...changes,
  };
}

/** A zone whose offset changes at second 7. The offsets are in seconds. */
function zone(before: number, after: number, version = 'a'): ScheduleEvent {
  return {
    type: 'zone',
    name: 'z',
    version,
    changeWall: 7_000,
    before: before * 1_000,
    after: after * 1_000,
  };
}

function of(type: 'started' | 'cancelling' | 'ended', second: number): ScheduleEvent {
  return { type, schedule: 's', job: `j${second}` };
}

const REPLACE = set({ overlap: 'replace' });
const GAP = zone(0, 10);
const FOLD = zone(0, -4);

describe('the rule schedule in a journal', () => {
  it.each<[string, Script, string]>([
    ['a late time without a job', { 0: [set()], 12: [10] }, 'no job for 5000;'],
    ['two jobs for a time', { 0: [set()], 5: [5], 6: [5] }, 'were over'],
    ['a job at another time', { 0: [set()], 4: [4] }, 'none of its times'],
    ['a job before its jitter', { 0: [set({ delayMs: 900 })], 5: [5] }, 'had not come'],
    ['a job after the end', { 0: [set({ endWall: 4_000 })], 5: [5] }, 'none of its times'],
    ['a job during a pause', { 0: [set({ paused: true })], 5: [5] }, 'paused'],
    ['a job for a time of the pause', { 0: [set({ paused: true })], 6: [set(), 5] }, 'were over'],
    ['an overlap', { 0: [set({ overlap: 'skip' })], 5: [5], 10: [10] }, 'j5 had not ended'],
    ['a skip without an overlap', { 0: [set({ overlap: 'skip' })], 5: [] }, 'no job'],
    ['a job that is not replaced', { 0: [REPLACE], 5: [5], 10: [10] }, 'had not cancelled j5'],
    [
      'an early start',
      { 0: [REPLACE], 5: [5], 10: [of('cancelling', 5), 10, of('started', 10)] },
      'before the end of j5',
    ],
    ['a time that replaces nothing', { 0: [REPLACE], 5: [5], 10: [] }, 'no job for 10000;'],
    ['too much catch-up', { 0: [set()], 30: [10, 15] }, 'too many missed times: 10000;'],
    ['catch-up beyond its window', { 0: [set({ catchUpWindowMs: 12_000 })], 30: [15] }, 'too many'],
    ['no catch-up', { 0: [set()], 30: [] }, 'no job for 15000;'],
    ['no job after a gap', { 0: [GAP, set()], 8: [5] }, 'no job for 7000;'],
    ['a job for a skipped gap', { 0: [GAP, set({ gap: 'skip' })], 8: [5, 7] }, 'none of its times'],
    ['a second job in a fold', { 0: [FOLD, set()], 9: [5, 9] }, 'none of its times'],
    ['a moved local time', { 0: [zone(2, 2), set()], 3: [3], 4: [zone(0, 0, 'b')], 5: [5] }, 'local time'],
    ['older zone data', { 0: [zone(0, 0, 'b')], 1: [zone(0, 0, 'a')] }, 'replaced the newer'],
  ])('reports %s', (_, script, text) => {
    expect(checkSchedules(entriesOf(script))).toEqual([
      { rule: 'schedule', text: expect.stringContaining(text) },
    ]);
  });

  it.each<[string, Script]>([
    ['late and missed times', { 0: [set()], 25: [10, 15] }],
    ['an interval', { 1: [set({ everyMs: 3_000, anchorWall: 1_400 })], 8: [4, 7] }],
    ['a rejected job', { 0: [set()], 5: [{ type: 'rejected', schedule: 's' }] }],
    [
      'a skipped overlap',
      { 0: [set({ overlap: 'skip' })], 5: [5], 10: [{ type: 'ended', schedule: 's', job: 'j5' }], 15: [15] },
    ],
    [
      'a replacement',
      { 0: [REPLACE], 5: [5], 15: [of('cancelling', 5), 15, of('ended', 5), of('started', 15)] },
    ],
    ['one job for a gap', { 0: [GAP, set()], 14: [5, 7] }],
    ['both times of a fold', { 0: [FOLD, set({ fold: 'both' })], 9: [5, 9] }],
    ['new zone data', { 0: [zone(2, 2), set()], 3: [3], 4: [zone(0, 0, 'b')], 10: [10] }],
  ])('accepts %s', (_, script) => {
    expect(checkSchedules(entriesOf(script))).toEqual([]);
  });

  const backfill: JobRequest = {
    type: 'backfill',
    schedule: 's',
    startWall: 5_000,
    endWall: 10_000,
    count: 2,
  };
  const trigger: JobRequest = { type: 'trigger', schedule: 's', job: 'j70' };

  it.each<[string, JobRequest[], number[], number]>([
    ['requests with their jobs', [{ ...trigger, job: null }, backfill, trigger], [5, 70, 10, 71], 0],
    ['an unfinished backfill', [{ ...backfill, count: null }], [5], 0],
    ['a trigger that was applied twice', [trigger], [70, 71], 1],
    ['a trigger without a job', [trigger], [], 1],
    ['a backfill that was applied twice', [{ ...backfill, count: null }], [5, 10, 5], 1],
    ['a backfill that omits a time', [backfill], [5], 1],
    ['a backfill with a wrong time', [backfill], [5, 9], 1],
  ])('judges %s', (_, requests, seconds, violations) => {
    const entries = entriesOf({ 70: [set(), ...seconds.map((second) => fired(second, false))] });
    expect(checkJobRequests(entries, requests)).toHaveLength(violations);
  });
});
