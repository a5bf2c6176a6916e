import { JobServiceService } from '../../../proto/gen/gearmesh/v1/job.js';
import { CALL_OPTIONS, rejectUnknown } from '../common/known-options.js';
import type { SignalResult } from '../common/step-types.js';
import type { CallOptions } from '../common/types.js';
import type { Calls } from '../connection/calls.js';
import { unaryOfLevel6 } from '../connection/feature-level.js';
import { converted } from '../jobs/convert.js';
import { functionName, type JobDefinition } from '../jobs/definition.js';
import { requiredText } from '../jobs/job-rules.js';
import { writeJson } from '../jobs/schema.js';

/** The id of a job, or the function and unique key of an unfinished one. */
export type SignalTarget = string | { readonly function: string | JobDefinition; readonly uniqueKey: string };

export async function sendSignal(
  calls: Calls,
  namespace: string,
  { job, name, value }: { job: SignalTarget; name: string; value: unknown },
  options: CallOptions,
  isStrict: boolean,
): Promise<SignalResult> {
  const request = converted(() => {
    rejectUnknown('options', options, CALL_OPTIONS);
    const isById = typeof job !== 'object' || job === null;
    return {
      namespace,
      jobId: isById ? requiredText('job', job) : '',
      function: isById ? '' : requiredText('job.function', functionName(job.function)),
      uniqueKey: isById ? '' : requiredText('job.uniqueKey', job.uniqueKey),
      name: requiredText('name', name),
      value: Buffer.from(writeJson(`signal "${name}"`, 'input', value, isStrict) ?? ''),
    };
  });
  return unaryOfLevel6(calls, JobServiceService.signalJob, request, options, 'repeatable');
}
