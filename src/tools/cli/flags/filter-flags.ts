/** The flags with which `jobs list` and the bulk changes select jobs. */
import { InvalidArgumentError } from 'commander';
import type { JobFilter, JobState } from '../../../sdk/client/index.js';
import { parseTime } from '../../../shared/base/time/date-time.js';
import { parseMs } from '../../../shared/base/time/durations.js';
import type { Complete } from '../../../shared/common/fields.js';
import type { CliCommand } from '../command.js';
import { dateTime } from './local-time.js';
import { metadataEntry, someOf } from './values.js';

export interface FilterFlags {
  readonly function?: string;
  readonly state?: readonly JobState[];
  readonly unique?: string;
  readonly key?: string;
  readonly schedule?: string;
  readonly group?: string;
  readonly error?: string;
  readonly signature?: string;
  readonly meta?: Record<string, string>;
  readonly since?: Date;
  readonly until?: Date;
  readonly unacknowledged?: true;
}

/** `states`: those that the command can select. `usual`: those that it selects without the flag. */
export function addFilterFlags(command: CliCommand, states: readonly JobState[], usual = states): CliCommand {
  command
    .option('--function <NAME>', 'Select jobs of this function.')
    .option(
      '--state <STATE>',
      `Select jobs in this state. Separate several states by commas. Default: ${usual.join(', ')}.`,
      someOf(...states),
    )
    .option('--key <KEY>', 'Select jobs with this key.')
    .option('--schedule <ID>', 'Select jobs that this schedule submitted.')
    .option('--group <ID>', 'Select the members of this group and of its nested groups.')
    .option('--unique <KEY>', 'Select jobs with this unique key.')
    .option('--error <CODE>', 'Select jobs whose latest error has exactly this code.')
    .option(
      '--signature <TEXT>',
      'Select jobs whose latest error is like "CODE: message", except for numbers, ids and addresses.',
    )
    .option(
      '-m, --meta <KEY=VALUE>',
      'Select jobs with this metadata. Repeat the flag for several entries.',
      metadataEntry,
    )
    .option(
      '--since <TIME>',
      'Select jobs that ended at or after this time, e.g. 2030-01-31T12:00, 2h for two hours ago, or today or yesterday for their local midnight. For an unfinished job, the time of its acceptance counts.',
      pastTime,
    )
    .option('--until <TIME>', 'As --since: before this time.', pastTime);
  return states.includes('failed')
    ? command.option('--unacknowledged', 'Select failed jobs that are not acknowledged.')
    : command;
}

export function pastTime(text: string): Date {
  const daysAgo = ['today', 'yesterday'].indexOf(text);
  if (daysAgo >= 0) {
    const now = new Date();
    return new Date(now.getFullYear(), now.getMonth(), now.getDate() - daysAgo);
  }
  const agoMs = /\D$/.test(text) ? parseMs(text) : undefined;
  if (agoMs !== undefined) return new Date(Math.max(0, Date.now() - agoMs));
  if (parseTime(text) !== undefined) return dateTime(text);
  throw new InvalidArgumentError(
    'Expected a day or a time, e.g. 2030-01-31 or 2030-01-31T12:00Z, a duration with a unit, e.g. 2h, or today or yesterday.',
  );
}

/** Returns a filter with only the conditions that were given. */
export function filterOf(flags: FilterFlags): JobFilter {
  const filter: Complete<JobFilter, 'withDescendants'> = {
    function: flags.function,
    states: flags.state,
    uniqueKey: flags.unique,
    key: flags.key,
    scheduleId: flags.schedule,
    groupId: flags.group,
    errorCode: flags.error,
    errorSignature: flags.signature,
    metadata: flags.meta,
    since: flags.since,
    until: flags.until,
    unacknowledged: flags.unacknowledged,
  };
  return givenOf(filter);
}

/** Omits the conditions whose flags are absent, because the SDK rejects a condition without a value. */
export function givenOf<Conditions extends object>(conditions: Conditions): Partial<Conditions> {
  const given = Object.entries(conditions).filter(([, value]) => value !== undefined);
  return Object.fromEntries(given) as Partial<Conditions>;
}
