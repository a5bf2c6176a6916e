import { GearmeshError } from '../../state/errors.js';
import { BACKFILL_TIMES_MAX, BACKFILLS_MAX, PROBLEM, REPLACED_MAX } from '../../state/schedules/types.js';
import type { CommandResult } from '../../state/types.js';

export function invalidField(field: string, description: string): GearmeshError {
  return new GearmeshError('INVALID_FIELD', {
    message: `${field}: ${description}`,
    violations: [{ field, description }],
  });
}

/** Returns the `Plan.explain` for the schedule with this id. */
export function scheduleError(id: string): (general: GearmeshError, answer: CommandResult) => GearmeshError {
  return (general, answer) => explained(answer, id) ?? general;
}

function explained({ refusal, value }: CommandResult, id: string): GearmeshError | null {
  const wrongState = (what: string): GearmeshError =>
    new GearmeshError('WRONG_STATE', { message: `schedule ${id} ${what}` });
  if (refusal === 'NOT_FOUND') return new GearmeshError(refusal, { message: `schedule ${id} not found` });
  switch (value) {
    case PROBLEM.noTime:
      return invalidField(
        'timing',
        'has no future time (in a time zone: within 12 years); check start_at, end_at and gap',
      );
    case PROBLEM.unknownZone:
      return invalidField('timing.time_zone', 'is not known to the cluster');
    case PROBLEM.otherFunction:
      return invalidField('job.function', 'cannot be changed: create a new schedule');
    case PROBLEM.otherUniqueKey:
      return invalidField('job.unique_key', 'cannot be changed: create a new schedule');
    case PROBLEM.tooManyTimes:
      return invalidField(
        'start_at',
        `the period has more than ${BACKFILL_TIMES_MAX} times: choose a shorter one`,
      );
    case PROBLEM.otherVersion:
      return wrongState('does not have the expected version: read it again, then repeat the update');
    case PROBLEM.overlaps:
      return wrongState('skips overlaps, and one of its jobs has not ended: wait for that job, or cancel it');
    case PROBLEM.tooManyToReplace:
      return wrongState(
        `has more than ${REPLACED_MAX} unfinished jobs to replace: wait for them, or cancel them`,
      );
    case PROBLEM.tooManyBackfills:
      return wrongState(
        `has ${BACKFILLS_MAX} unfinished backfills: wait for them, or pause the schedule to end them`,
      );
    default:
      return null;
  }
}
