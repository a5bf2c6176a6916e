import {
  type ChangeJobsRequest,
  type ChangeJobsResponse,
  JobAction,
  JobServiceService,
} from '../../../../proto/gen/gearmesh/v1/job.js';
import type { GearmeshError } from '../../../shared/model/errors.js';
import { converted, toDuration } from '../../../shared/model/jobs/convert.js';
import {
  CALL_OPTIONS,
  CANCEL_OPTIONS,
  type Known,
  rejectUnknown,
} from '../../../shared/model/known-options.js';
import type { CallOptions, CancelOptions } from '../../../shared/model/types.js';
import { type Calls, unary } from '../connection/calls.js';
import { JOB_FILTER, type JobFilter, toFilter } from './job-filter.js';

/** `timeoutMs` applies to each step of up to 250 jobs. `signal` stops the change; changed jobs stay changed. */
export interface BulkOptions extends CallOptions {
  /** True: the jobs are only counted. Default false. */
  readonly dryRun?: boolean;
  /**
   * `asOf` of a dry run, or of a change that was interrupted. Jobs that were accepted or have ended later are not selected.
   * Default: the start of this call.
   */
  readonly asOf?: string;
  /** Receives the totals after each step. */
  readonly onProgress?: (totals: BulkResult) => void;
}

export interface BulkResult {
  /** Number of changed jobs. In a dry run: of selected jobs. */
  readonly changed: number;
  /** Number of selected jobs that no longer matched, or to which the change does not apply. */
  readonly skipped: number;
  /** False if the answer of a step was lost, for example with its node. `changed` may then be too low. */
  readonly isExact: boolean;
  /** Moment at which the jobs were selected. Opaque. */
  readonly asOf: string;
  /** Log position of the latest change; '' if no job was changed. */
  readonly revision: string;
}

const BULK_OPTIONS: Known<BulkOptions> = { ...CALL_OPTIONS, dryRun: true, asOf: true, onProgress: true };
const BULK_CANCEL_OPTIONS = { ...BULK_OPTIONS, ...CANCEL_OPTIONS };

/** Takes the steps of a bulk change, each at any node that answers. */
export async function changeMany(
  calls: Calls,
  namespace: string,
  action: JobAction,
  filter: JobFilter,
  options: BulkOptions & CancelOptions,
  toFunction?: string,
): Promise<BulkResult> {
  const request = converted(() => toRequest(namespace, action, filter, options));
  let isExact = true;
  let hasChanged = false;
  const step = async (pageToken: string): Promise<ChangeJobsResponse> => {
    const send = (safety: 'read' | 'once' | 'repeatable'): Promise<ChangeJobsResponse> =>
      unary(calls, JobServiceService.changeJobs, { ...request, toFunction, pageToken }, options, safety);
    try {
      return await send(request.dryRun ? 'read' : 'once');
    } catch (error) {
      if ((error as GearmeshError).outcome !== 'UNKNOWN' || options.signal?.aborted) throw error;
      isExact = false;
      return send('repeatable');
    }
  };
  for (let pageToken = ''; ; ) {
    const { nextPageToken, ...answer } = await step(pageToken).catch((error: GearmeshError) => {
      // NOT_APPLIED promises that the whole call has changed nothing.
      throw hasChanged || !isExact ? error.inDoubt() : error;
    });
    const totals = { ...answer, isExact };
    hasChanged = answer.revision !== '';
    options.onProgress?.(totals);
    if (nextPageToken === '') return totals;
    pageToken = nextPageToken;
  }
}

function toRequest(
  namespace: string,
  action: JobAction,
  filter: JobFilter,
  options: BulkOptions & CancelOptions,
): Omit<ChangeJobsRequest, 'pageToken'> {
  rejectUnknown('filter', filter, JOB_FILTER);
  rejectUnknown<BulkOptions>(
    'options',
    options,
    action === JobAction.CANCEL ? BULK_CANCEL_OPTIONS : BULK_OPTIONS,
  );
  const { dryRun = false, asOf = '', reason = '', graceMs } = options;
  if (typeof dryRun !== 'boolean') throw new TypeError('options.dryRun: expected true or false');
  return { namespace, action, filter: toFilter(filter), reason, grace: toDuration(graceMs), dryRun, asOf };
}
