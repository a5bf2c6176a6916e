import type { Job, JournalEntry } from '../../../../proto/gen/gearmesh/v1/common.js';
import { type GetJobRequest, JobServiceService } from '../../../../proto/gen/gearmesh/v1/job.js';
import {
  PayloadServiceService,
  type ReadStepValuesResponse,
} from '../../../../proto/gen/gearmesh/v1/payloads.js';
import type { GearmeshError } from '../../../shared/model/errors.js';
import type { CallOptions } from '../../../shared/model/types.js';
import { type Calls, unary } from '../connection/calls.js';

/** Sets `value` of the entries that have only its id. */
export async function loadValues(
  entries: readonly JournalEntry[],
  read: (valueIds: string[]) => Promise<ReadStepValuesResponse>,
): Promise<void> {
  const missing = entries.filter(({ valueId }) => valueId !== undefined);
  while (missing.length > 0) {
    const { values } = await read(missing.map(({ valueId }) => valueId!));
    for (const value of values) missing.shift()!.value = value;
  }
}

/** Reads a job with the values of all its steps. */
export async function getJob(
  calls: Calls,
  request: GetJobRequest,
  options: CallOptions,
  tries = 3,
): Promise<Job> {
  const job = await unary(calls, JobServiceService.getJob, request, options, 'read');
  const read = (valueIds: string[]) =>
    unary(calls, PayloadServiceService.readStepValues, { ...request, valueIds }, options, 'read');
  return loadValues(job.journal?.entries ?? [], read).then(
    () => job,
    // A restart of the job has removed the values meanwhile.
    (error: GearmeshError) =>
      error.reason === 'NOT_FOUND' && tries > 1
        ? getJob(calls, request, options, tries - 1)
        : Promise.reject(error),
  );
}
