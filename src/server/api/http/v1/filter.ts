/** The options with which lists and bulk changes select jobs. */
import { JobState } from '../../../../../proto/gen/gearmesh/v1/common.js';
import type { JobFilter } from '../../../../../proto/gen/gearmesh/v1/job.js';
import type { Complete } from '../../../../shared/common/fields.js';
import type { Call } from './call.js';

export const FILTER_OPTIONS = [
  'function',
  'state',
  'key',
  'unique',
  'schedule',
  'group',
  'error',
  'signature',
  'meta.NAME',
  'since',
  'until',
  'unacknowledged',
];

export const JOB_STATES = {
  scheduled: JobState.SCHEDULED,
  queued: JobState.QUEUED,
  running: JobState.RUNNING,
  succeeded: JobState.SUCCEEDED,
  failed: JobState.FAILED,
  cancelled: JobState.CANCELLED,
  expired: JobState.EXPIRED,
};

interface Selection {
  readonly filter: Complete<JobFilter>;
  /** Page token of the gRPC edge; '' for the first call. */
  readonly pageToken: string;
  /** Returns the value of `next` for a page token; null at the end. */
  next(pageToken: string): string | null;
}

/** The option `page` contains the time of the first call, so that `since=2h` means the same time on every page. */
export function readSelection({ options, api }: Call): Selection {
  const page = options.read('page');
  const [, time, pageToken = ''] = /^([0-9a-z]{1,9})\.(.+)$/.exec(page ?? '') ?? [];
  if (page !== undefined && time === undefined) options.add('page', 'is not a next of this query');
  const nowMs = time === undefined ? Math.floor(api.wallMs()) : Number.parseInt(time, 36);
  return {
    filter: {
      function: options.read('function'),
      states: options.readChoices('state', JOB_STATES),
      key: options.read('key'),
      withDescendants: false,
      uniqueKey: options.read('unique'),
      scheduleId: options.read('schedule'),
      groupId: options.read('group'),
      errorCode: options.read('error'),
      errorSignature: options.read('signature'),
      metadata: options.readMetadata(),
      since: options.readPastTime('since', nowMs),
      until: options.readPastTime('until', nowMs),
      // `false` would select all jobs, not the acknowledged ones.
      unacknowledged: options.readChoice('unacknowledged', { true: true }) ?? false,
    },
    pageToken,
    next: (token) => (token === '' ? null : `${nowMs.toString(36)}.${token}`),
  };
}
