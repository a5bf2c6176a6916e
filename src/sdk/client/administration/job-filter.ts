import type { JobFilter as WireFilter } from '../../../../proto/gen/gearmesh/v1/job.js';
import type { Complete } from '../../../shared/common/fields.js';
import { toState, toTimestamp } from '../../../shared/model/jobs/convert.js';
import { functionName } from '../../../shared/model/jobs/definition.js';
import { requiredText } from '../../../shared/model/jobs/job-rules.js';
import type { Known } from '../../../shared/model/known-options.js';
import type { JobState } from '../../../shared/model/types.js';

/** Selects the jobs that meet all conditions. A condition without a value, such as `undefined`, `''` or `[]`, is rejected: omit it. */
export interface JobFilter {
  readonly function?: string;
  /** The job has one of these states. */
  readonly states?: readonly JobState[];
  readonly uniqueKey?: string;
  readonly key?: string;
  /** `key` also selects the children of its durable jobs, the jobs that fan out from its results, and their descendants. */
  readonly withDescendants?: boolean;
  /** This schedule submitted the job. */
  readonly scheduleId?: string;
  /** This group contains the job, directly or through nested groups. */
  readonly groupId?: string;
  /** Code of the job's `error`. */
  readonly errorCode?: string;
  /** The job's `errorSignature`. `CODE: message` of an error selects all errors with its signature. */
  readonly errorSignature?: string;
  /** Pairs that the metadata of the job must contain. */
  readonly metadata?: Readonly<Record<string, string>>;
  /** The job has ended at or after this time. For an unfinished job, the time of its acceptance counts. */
  readonly since?: Date;
  /** As `since`: before this time. */
  readonly until?: Date;
  /** The job has failed and needs attention. */
  readonly unacknowledged?: true;
}

export const JOB_FILTER: Known<JobFilter> = {
  function: 'condition',
  states: 'condition',
  uniqueKey: 'condition',
  key: 'condition',
  withDescendants: true,
  scheduleId: 'condition',
  groupId: 'condition',
  errorCode: 'condition',
  errorSignature: 'condition',
  metadata: 'condition',
  since: 'condition',
  until: 'condition',
  unacknowledged: 'condition',
};

/** Throws TypeError or RangeError. */
export function toFilter(filter: JobFilter): Complete<WireFilter> {
  const { metadata = {} } = filter;
  const isRecord = Object.prototype.toString.call(metadata) === '[object Object]';
  if (!isRecord || Object.values(metadata).some((value) => typeof value !== 'string'))
    throw new TypeError('metadata: expected an object whose values are strings');
  if (!Array.isArray(filter.states ?? [])) throw new TypeError('states: expected an array');
  // It would select all jobs, not the acknowledged ones.
  if ((filter.unacknowledged ?? true) !== true)
    throw new TypeError('unacknowledged: expected true, or omit it');
  return {
    function: filter.function && functionName(filter.function),
    states: (filter.states ?? []).map(toState),
    uniqueKey: filter.uniqueKey,
    key: filter.key,
    withDescendants: filter.withDescendants === true,
    scheduleId: filter.scheduleId,
    groupId: filter.groupId === undefined ? undefined : requiredText('groupId', filter.groupId),
    errorCode: filter.errorCode,
    errorSignature: filter.errorSignature,
    metadata: { ...metadata },
    since: toTimestamp('since', filter.since),
    until: toTimestamp('until', filter.until),
    unacknowledged: filter.unacknowledged === true,
  };
}
