import { JobServiceService, ListEndsRequest } from '../../../proto/gen/gearmesh/v1/job.js';
import { converted, fromJob, toDuration } from '../../shared/model/jobs/convert.js';
import { CALL_OPTIONS, checkOptions, type Known } from '../../shared/model/known-options.js';
import type { CallOptions, JobInfo } from '../../shared/model/types.js';
import { toFilter } from './administration/job-filter.js';
import { LIST_OPTIONS, type ListOptions } from './client-options.js';
import { type Calls, unary } from './connection/calls.js';
import { toView } from './connection/reads.js';

export interface EndsOptions extends CallOptions, Pick<ListOptions, 'function' | 'states' | 'view'> {
  /** The cursor of the last end that was handled, with the same `function` and `states`; or `now`. Default: from the oldest stored end. */
  readonly after?: string | undefined;
  /** False: the iteration stops when it has reached the present. Default true. */
  readonly follow?: boolean;
  /** Gets the number of ends whose jobs were deleted or retried before they were read. Default: the iteration fails with WRONG_STATE. */
  readonly onMissed?: ((count: number) => void) | undefined;
}

/** One end of a job. A job that is retried by hand ends again. */
export interface EndedJob {
  readonly job: JobInfo;
  /** Store it with the effect of this end, and pass it as `after` to continue. */
  readonly cursor: string;
}

const OPTIONS: Known<EndsOptions> = {
  ...CALL_OPTIONS,
  function: LIST_OPTIONS.function,
  states: LIST_OPTIONS.states,
  view: LIST_OPTIONS.view,
  after: true,
  follow: true,
  onMissed: true,
};
/** Longest wait of one call for an end, milliseconds. */
const WAIT_MS = 5_000;

/** See `Client.ends`. */
export async function* listEnds(
  calls: Calls,
  namespace: string,
  options: EndsOptions,
): AsyncGenerator<EndedJob, void, undefined> {
  checkOptions(options, OPTIONS);
  const { follow = true, onMissed } = options;
  const { function: fn, states } = converted(() => toFilter(options));
  const waitMs = follow ? WAIT_MS : 0;
  const timeoutMs = (options.timeoutMs ?? calls.timeoutMs) + waitMs;
  const request = ListEndsRequest.create({
    namespace,
    function: fn ?? '',
    states,
    view: toView(options),
    pageSize: 1_000,
    skipMissed: onMissed !== undefined,
  });
  // The first call does not wait, so that no repetition after a lost node moves `now`.
  let next = { after: options.after ?? '', wait: toDuration(0) };
  for (;;) {
    const page = await unary(
      calls,
      JobServiceService.listEnds,
      { ...request, ...next },
      { ...options, timeoutMs },
      'read',
    );
    if (page.missed > 0) onMissed?.(page.missed);
    for (const { job, cursor } of page.ends) yield { job: fromJob(job!), cursor };
    if (!follow && !page.more) return;
    next = { after: page.cursor, wait: toDuration(waitMs) };
  }
}
