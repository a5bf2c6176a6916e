import type { Mutant } from '../mutant.js';

const CRON = { plan: { loads: ['cron'] }, foundBy: 'schedule' } as const;
const SETS = { plan: { loads: ['sets'] }, foundBy: 'set', faults: [] } as const;

/** Bugs in schedules with cron expressions and time zones, and in sets of schedules. */
export const SCHEDULES: readonly Mutant[] = [
  {
    ...CRON,
    name: 'moved local time fires again',
    rule: 'a local time identifies a run, even if new time zone data moves it',
    faults: [],
    edits: [{ text: 'firstWallAt(times.zone, lastWall + extras.lastOffsetMs)', replacement: '0' }],
  },
  {
    ...CRON,
    name: 'each leader installs its time zone data',
    rule: 'the newest time zone data wins',
    faults: ['transfer'],
    edits: [{ text: 'next.version > known.version', replacement: 'true' }],
  },
  {
    ...CRON,
    name: 'late time counted as missed',
    rule: 'each time that is at most 10 s late gets its job',
    faults: ['power-loss-all', 'pause'],
    edits: [{ text: 'const LATE_MS_MAX = 10_000;', replacement: 'const LATE_MS_MAX = 500;' }],
  },
  {
    ...CRON,
    name: 'all missed times get a job',
    rule: 'a schedule catches up on at most `catchUpMax` missed times',
    faults: ['partition'],
    edits: [{ text: 'missedUpTo, catchUpMax)', replacement: 'missedUpTo, 1_000)' }],
  },
  {
    ...CRON,
    name: 'repeated local time fires twice',
    rule: 'by default, a fixed time gets one job when the clocks go back',
    faults: [],
    edits: [{ text: 'Math.max(from, change + previous - offset)', replacement: 'from' }],
  },
  {
    ...CRON,
    name: 'replacing job starts at once',
    rule: 'a job starts only after the end of the jobs that it replaces',
    faults: [],
    edits: [{ text: 'if (verdict.follows.length > 0) job.relations = ONLY_FOLLOWS;', replacement: '' }],
  },
  {
    ...SETS,
    name: 'change of a set drops a due time',
    rule: 'a changed schedule of a set keeps the times that are due',
    edits: [{ text: 'keepDueTimes(state, schedule);', replacement: '' }],
  },
  {
    ...SETS,
    name: 'late copy applies an old set',
    rule: 'a repeated application of a set has no effect',
    edits: [{ text: 'rememberId(state, requestId, 0, digestOfRequest(request));', replacement: '' }],
  },
];
