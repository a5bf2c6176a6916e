import { SPEC_FLAG } from '../encoding/codec.js';
import type { FunctionState } from '../functions.js';
import { SINCE } from '../levels.js';
import { BY_FAILURES } from '../limits.js';
import type { State } from '../state.js';
import type { PriorityRank } from '../types.js';
import type { SubmittedSpec } from './spec.js';
import { QUEUE_LIMIT, refuseByLimit, type Verdict } from './verdict.js';

/*
 * An unacknowledged failure may be the only record of work that was not done, so no limit deletes it. It takes room from its own
 * function instead, whose submissions are rejected before the failures can displace the jobs of other functions.
 */

/**
 * Refuses a new job for which the failures of its function leave no room. `jobs` and `blobBytes` are what the same command has accepted
 * already. Refuses nothing after damage, for the reason given at `countedJobs`.
 */
export function checkFailures(
  state: State,
  fn: FunctionState | null,
  { flags, payloadBlob }: SubmittedSpec,
  into: Verdict,
  jobs = 0,
  blobBytes = 0,
): void {
  if (fn === null || fn.unacknowledged === 0 || state.level < SINCE.failuresStay || state.lostData !== null)
    return;
  const { settings, retained, blobs } = state;
  const { jobsPerFunctionMax, retainedBytesMax, blobsTotalBytesMax } = settings;
  const held = fn.live + fn.unacknowledged + jobs;
  const queueMax = fn.jobsMax[(flags & SPEC_FLAG.priority) as PriorityRank];
  if (held >= jobsPerFunctionMax) {
    refuseByLimit(into, `jobsPerFunctionMax${BY_FAILURES}`, jobsPerFunctionMax);
  } else if (queueMax !== 0 && held >= queueMax) {
    refuseByLimit(into, `${QUEUE_LIMIT}${BY_FAILURES}`, queueMax);
  } else if (retainedBytesMax !== 0 && retained.attentionBytes(fn, 'inline') >= retainedBytesMax) {
    refuseByLimit(into, `retainedBytesMax${BY_FAILURES}`, retainedBytesMax);
  } else if (payloadBlob !== null) {
    // The failures may have only as much as stays free, so room remains however many functions fail.
    const freeBytes = blobsTotalBytesMax - blobs.bytes - blobBytes - payloadBlob.size;
    if (retained.attentionBytes(fn, 'blobs') > freeBytes)
      refuseByLimit(into, `blobsTotalBytesMax${BY_FAILURES}`, blobsTotalBytesMax);
  }
}
