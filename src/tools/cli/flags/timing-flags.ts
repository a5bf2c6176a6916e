import { Option } from 'commander';
import type { ChangesOf, Timing } from '../../../sdk/client/index.js';
import type { GivenTime } from '../../../shared/base/time/date-time.js';
import type { CliCommand } from '../command.js';
import { givenTime, momentOf } from './local-time.js';
import { duration, oneOf, orNone, wholeNumber } from './values.js';

/** Flags for the times and policies of a schedule. Durations are milliseconds. */
export interface TimingFlags extends Pick<Timing, 'cron' | 'gap' | 'fold' | 'overlap'> {
  readonly every?: number;
  readonly zone?: string;
  readonly start?: GivenTime | 'none';
  readonly end?: GivenTime | 'none';
  readonly jitter?: number;
  readonly catchUp?: number;
  readonly catchUpWindow?: number | 'none';
}

export const TIME_NOTE = `A TIME is a day (2030-01-31), a local time (2030-01-31T12:00) or a time with an offset (2030-01-31T12:00Z). Days and
local times are read in the time zone of the schedule. If a day ends a period, the whole day is included.`;

/** Adds the flags that determine the nominal times. */
export function addTimeFlags(command: CliCommand): CliCommand {
  const every = new Option('--every <DURATION>', 'Fixed interval instead of --cron, at least 1s.');
  return command
    .option(
      '--cron <EXPRESSION>',
      "Cron expression in quotes, e.g. '30 2 * * MON-FRI' (docs/reference/cron.md).",
    )
    .addOption(every.argParser(duration).conflicts('cron'))
    .option('--zone <NAME>', 'IANA time zone, e.g. Europe/Berlin. Default for a new schedule: UTC.')
    .option(
      '--gap <POLICY>',
      'Policy for a time that does not exist because the clocks go forward: run-after or skip. Default for a new schedule: run-after.',
      oneOf('run-after', 'skip'),
    )
    .option(
      '--fold <POLICY>',
      'Policy for a time that occurs twice because the clocks go back: first or both. Default for a new schedule: first.',
      oneOf('first', 'both'),
    )
    .option('--start <TIME>', 'Earliest time, or "none".', orNone(givenTime))
    .option('--end <TIME>', 'Latest time, or "none".', orNone(givenTime));
}

/** Adds the flags that determine whether and when a nominal time gets its job. */
export function addPolicyFlags(command: CliCommand): CliCommand {
  return command
    .option(
      '--overlap <POLICY>',
      'Policy for a time at which an earlier job of the schedule is unfinished: allow, skip, or replace, which cancels that job and starts the new one after its end. Default for a new schedule: allow.',
      oneOf('allow', 'skip', 'replace'),
    )
    .option(
      '--jitter <DURATION>',
      'Upper bound of a delay that is chosen once for the schedule and applies to all its jobs.',
      duration,
    )
    .option(
      '--catch-up <N>',
      'Number of overdue times that still get a job after an outage; the newest are chosen. Default for a new schedule: 1.',
      wholeNumber(0, 1_000),
    )
    .option(
      '--catch-up-window <DURATION>',
      'Maximum age of an overdue time that still gets a job, or "none".',
      orNone(duration),
    );
}

/** `zone` applies to --start and --end if there is no --zone. */
export function timingOf(flags: TimingFlags, zone = 'UTC'): Timing {
  const moment = (bound: 'start' | 'end'): Date | undefined => {
    const given = flags[bound];
    return given === undefined || given === 'none' ? undefined : momentOf(given, flags.zone ?? zone, bound);
  };
  return {
    cron: flags.cron,
    everyMs: flags.every,
    timeZone: flags.zone,
    gap: flags.gap,
    fold: flags.fold,
    startAt: moment('start'),
    endAt: moment('end'),
    overlap: flags.overlap,
    jitterMs: flags.jitter,
    catchUpMax: flags.catchUp,
    catchUpWindowMs: flags.catchUpWindow === 'none' ? undefined : flags.catchUpWindow,
  };
}

/** As `timingOf`, but "none" removes a bound. */
export function timingChangesOf(flags: TimingFlags, zone: string): ChangesOf<Timing> {
  return {
    ...timingOf(flags, zone),
    ...(flags.start === 'none' && { startAt: null }),
    ...(flags.end === 'none' && { endAt: null }),
    ...(flags.catchUpWindow === 'none' && { catchUpWindowMs: null }),
  };
}
