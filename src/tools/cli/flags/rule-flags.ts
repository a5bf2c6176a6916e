/** The flags of `submit` that relate a job to other jobs. */
import { InvalidArgumentError } from 'commander';
import type { After } from '../../../sdk/client/index.js';
import { AFTER_FORMS, parseAfter } from '../../../shared/model/jobs/rule-options.js';
import type { CliCommand } from '../command.js';
import { duration, oneOf, positiveDuration } from './values.js';

/** The values of the flags form `RuleOptions`. */
export function addRuleFlags(command: CliCommand): CliCommand {
  return command
    .option(
      '-u, --unique <KEY>',
      'If the function has an unfinished job with this unique key, return that job instead of creating one.',
    )
    .option(
      '--debounce <DURATION>',
      'With --unique: start the job this long after the last submission, with the newest payload.',
      duration,
    )
    .option(
      '--debounce-max <DURATION>',
      'With --debounce: start the job at most this long after the first submission.',
      positiveDuration,
    )
    .option(
      '--throttle <DURATION>',
      'With --unique: create no further job for this time, even if the first one has ended.',
      positiveDuration,
    )
    .option(
      '--idempotency-key <KEY>',
      'For 24 hours, return the first job with this key, and create no other.',
    )
    .option(
      '--unique-scope <SCOPE>',
      'Jobs that --unique returns: live (the default), or waiting. With waiting, a new job follows a running one.',
      oneOf('live', 'waiting'),
    )
    .option(
      '--unique-replace',
      'With --unique: replace the payload, metadata and start time of a waiting job.',
    )
    .option(
      '--unique-max-delay <DURATION>',
      'With --unique-replace: start the waiting job at most this long after its acceptance.',
      positiveDuration,
    )
    .option('--unique-window <DURATION>', 'As --throttle, but allows --unique-from-end.', positiveDuration)
    .option('--unique-from-end', 'Begin --unique-window at the end of the job.')
    .option('--group <ID>', 'Make the job a member of this group.')
    .option(
      '--after <CONDITION>',
      'Wait for the success of a job (its id) or of a group (group:ID). With the prefix ended: or failed:, wait for that end instead. undo: is a failure that cannot be retried once this job has started. each: adds one job to --group for each element of the result. Repeat the flag for several conditions.',
      condition,
    );
}

function condition(text: string, before: readonly After[] = []): readonly After[] {
  const after = parseAfter(text);
  if (after === undefined) throw new InvalidArgumentError(`Expected ${AFTER_FORMS}.`);
  return [...before, after];
}
