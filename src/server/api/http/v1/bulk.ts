import { type ChangeJobsRequest, JobAction } from '../../../../../proto/gen/gearmesh/v1/job.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { WHY_NOT_RETRIED } from '../../../../cluster/state/types.js';
import { counted } from '../../../../shared/base/text/phrases.js';
import { changeJobs } from '../../common/calls/change-jobs.js';
import { admitSteps, type Handler } from './call.js';
import { FILTER_OPTIONS, readSelection } from './filter.js';
import { errorBody, json } from './responses.js';

export const BULK_OPTIONS = [...FILTER_OPTIONS, 'dry-run', 'as-of', 'page', 'wait'];

/** The token of a cancellation lists deferred jobs. A call does not stop at a token that may not fit into a URL. */
const TOKEN_LENGTH_MAX = 2_048;

/** Returns the handler that takes the steps of a bulk change until its end. Only a caller that sets `wait` gets a part of it. */
export function bulk(action: JobAction): Handler {
  return async (call) => {
    const { exchange, api, options, namespace } = call;
    const { filter, pageToken: firstToken, next } = readSelection(call);
    const request: Omit<ChangeJobsRequest, 'pageToken'> = {
      namespace,
      action,
      filter,
      reason: options.read('reason') ?? '',
      grace: options.readDuration('grace'),
      dryRun: options.readFlag('dry-run') ?? false,
      asOf: options.read('as-of') ?? '',
    };
    const hasTime = admitSteps(call);
    let changedSoFar = 0;
    for (let pageToken = firstToken; ; ) {
      const { changed, skipped, asOf, revision, nextPageToken } = await exchange
        .step((step) => changeJobs(api, options, { ...request, pageToken }, step))
        .catch((error: unknown) => {
          if (changedSoFar === 0 || !(error instanceof GearmeshError)) throw error;
          // NOT_APPLIED promises that the whole call has changed nothing.
          const message = `${error.message}; at least ${changedSoFar} jobs were changed`;
          throw new GearmeshError(error.code, { message, outcome: 'UNKNOWN' });
        });
      pageToken = nextPageToken;
      if (!request.dryRun) changedSoFar = changed;
      if (pageToken !== '' && (!options.has('wait') || hasTime() || pageToken.length > TOKEN_LENGTH_MAX))
        continue;
      const totals = { changed, skipped, as_of: asOf, revision, next: next(pageToken) };
      if (action === JobAction.RETRY && pageToken === '' && skipped > 0 && !request.dryRun) {
        const message = `${counted(changed, 'job')} queued again, and ${skipped} skipped: ${WHY_NOT_RETRIED}`;
        const error = new GearmeshError('WRONG_STATE', {
          message,
          outcome: changed > 0 ? 'UNKNOWN' : 'NOT_APPLIED',
        });
        return json(409, { ...errorBody(error), ...totals });
      }
      return json(pageToken === '' ? 200 : 202, totals);
    }
  };
}
