import {
  JobServiceService,
  JobSpec,
  type SubmitFrame,
  type SubmitFrameResult,
} from '../../../../proto/gen/gearmesh/v1/job.js';
import { payloadField } from '../../../shared/common/payload-field.js';
import type { Method } from '../connection/stream.js';

/** Parts pay off if the payloads of a frame have this size for each job after the first, and `FIRST_BYTES` more. */
const JOB_BYTES = 4_096;
const FIRST_BYTES = 256;
const { submitStream } = JobServiceService;
const jobParts = payloadField(JobSpec, { field: 3, payloadField: 3 });

function requestParts(frame: SubmitFrame): Uint8Array[] {
  const { jobs } = frame;
  const bytes = jobs.reduce((sum, { payload }) => sum + payload.length, 0);
  if (bytes < FIRST_BYTES + (jobs.length - 1) * JOB_BYTES) return [submitStream.requestSerialize(frame)];
  const parts: Uint8Array[] = [submitStream.requestSerialize({ ...frame, jobs: [] })];
  for (const job of jobs) parts.push(...jobParts(job));
  return parts;
}

/** SubmitStream with fewer copies of large payloads. */
export const SUBMIT_STREAM: Method<SubmitFrame, SubmitFrameResult> = {
  ...submitStream,
  requestParts,
  requestSerialize(frame) {
    const parts = requestParts(frame);
    return parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts);
  },
};
