import { type ListJobsRequest, JobFilter as WireFilter } from '../../../../../proto/gen/gearmesh/v1/job.js';
import type { JobFilter } from '../../../../cluster/state/inspect/job-filter.js';
import type { JobState } from '../../../../cluster/state/types.js';
import { isSignatureFilter } from '../../../../shared/base/text/other-errors.js';
import type { Exhaustive } from '../../../../shared/common/fields.js';
import { fromState } from '../convert/convert.js';
import { METADATA_BYTES_MAX, NAME_BYTES_MAX, TEXT_BYTES_MAX, UNIQUE_KEY_BYTES_MAX } from '../limits.js';
import { type Checker, utf8Length } from './validate.js';

/** Checks and converts a filter by states, without duplicates. Adds a violation for each unknown state. */
export function checkStates(checker: Checker, states: readonly number[]): JobState[] {
  const out = new Set<JobState>();
  states.forEach((state, i) => {
    const jobState = fromState(state);
    if (jobState === undefined) checker.add(`states[${i}]`, 'is not a state of a job');
    else out.add(jobState);
  });
  return [...out];
}

/** True if the filter has no condition. */
export function isEmpty(filter: WireFilter | undefined): boolean {
  return filter === undefined || WireFilter.encode(filter).finish().length === 0;
}

/** Returns the conditions that are fields of the request itself. There, an empty text means any. */
export function ownConditions(request: ListJobsRequest): WireFilter {
  return WireFilter.create({
    function: request.function || undefined,
    states: request.states,
    uniqueKey: request.uniqueKey || undefined,
    key: request.key || undefined,
    scheduleId: request.scheduleId || undefined,
  });
}

/** Checks and converts a filter. `path`: that of its message in the request. */
export function checkFilter(
  checker: Checker,
  namespace: string,
  path: string,
  filter: Exhaustive<WireFilter, keyof JobFilter, 'since' | 'until'>,
): JobFilter {
  const given = (field: string, value: string | undefined): string => {
    if (value === '') checker.add(field, 'must not be empty: omit it to select any value');
    return value ?? '';
  };
  checker.within(path);
  const checked: JobFilter = {
    namespace,
    function: checker.optionalName('function', given('function', filter.function)),
    groupId: checker.optionalName('group_id', given('group_id', filter.groupId)) || undefined,
    states: checkStates(checker, filter.states).sort(),
    uniqueKey: checker.text('unique_key', given('unique_key', filter.uniqueKey), UNIQUE_KEY_BYTES_MAX),
    key: checker.optionalName('key', given('key', filter.key)) || undefined,
    withDescendants: filter.withDescendants,
    scheduleId:
      filter.scheduleId === undefined
        ? undefined
        : checker.jobId('schedule_id', filter.scheduleId).toUpperCase(),
    errorCode: checker.text('error_code', given('error_code', filter.errorCode), NAME_BYTES_MAX),
    errorSignature: checker.text(
      'error_signature',
      given('error_signature', filter.errorSignature),
      2 * TEXT_BYTES_MAX,
    ),
    unacknowledged: filter.unacknowledged,
    metadata: Object.entries(filter.metadata).sort(([a], [b]) => (a < b ? -1 : 1)),
    sinceWall: checker.timestamp('since', filter.since),
    untilWall: checker.timestamp('until', filter.until),
  };
  const { errorSignature, metadata = [], sinceWall = 0, untilWall = 0 } = checked;
  if (errorSignature && !isSignatureFilter(errorSignature))
    checker.add('error_signature', 'must begin with the code of the error and a colon');
  if (utf8Length(metadata.flat().join('')) > METADATA_BYTES_MAX)
    checker.add('metadata', `is larger than ${METADATA_BYTES_MAX} bytes`);
  if (filter.withDescendants && filter.key === undefined) checker.add('with_descendants', 'needs a key');
  if (untilWall !== 0 && untilWall <= sinceWall) checker.add('until', 'must be later than since');
  checker.within('');
  return checked;
}
