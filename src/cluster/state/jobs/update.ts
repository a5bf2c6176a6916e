import { NO_BYTES } from '../../../shared/base/bytes.js';
import { releaseBlobs } from '../blobs/blob-claims.js';
import { hasContent, readSubmission } from '../encoding/bodies.js';
import { countUse } from '../quotas/use.js';
import { digestWithTrace, repetitionDigestOfJob } from '../repeats/repetition.js';
import type { State } from '../state.js';
import type { BlobRef, PriorityRank } from '../types.js';
import { PAYLOAD, QUEUED } from './fields.js';
import { unqueue } from './lifecycle.js';
import { queue, queueAt } from './queueing.js';
import type { JobRecord } from './record.js';
import { removeCheckpoint } from './reports.js';

/** The body of a submission (see `bodies.ts`), and its blob, which must have been taken. */
export interface Content {
  readonly body: Uint8Array;
  readonly blob: BlobRef | null;
}

export function payloadBody(state: State, job: JobRecord): Uint8Array {
  const handle = job.body(PAYLOAD);
  return handle === 0 ? NO_BYTES : state.payloads.get(handle);
}

/** Changes a scheduled job, or a queued one that no session has reserved. What is undefined stays as it is. */
export function changeWaiting(
  state: State,
  job: JobRecord,
  priority: PriorityRank,
  dueWall: number | undefined,
  content: Content | undefined,
): void {
  const isLater = dueWall !== undefined && dueWall > state.wall;
  const wasQueued = job.state === QUEUED;
  const moves = wasQueued ? isLater || priority !== job.priority : dueWall !== undefined && !job.isBlocked;
  state.pages.touch(job.page);
  job.revision = state.index;
  if (moves) unqueue(state, job);
  if (content !== undefined || priority !== job.priority) changeContent(state, job, priority, content);
  // A blocked job keeps its conditions. Any time but 0 replaces its delay.
  if (job.isBlocked && dueWall !== undefined) job.runAtWall = Math.max(1, dueWall);
  if (!moves) return;
  if (isLater || !wasQueued) {
    queueAt(state, job, dueWall!);
    return;
  }
  job.dueUs = 0;
  job.runAtWall = 0;
  queue(state, job);
}

/** The digest of a job is the checksum of its priority and its body, so repetitions need the digest of the submission apart. */
export function changeContent(
  state: State,
  job: JobRecord,
  priority: PriorityRank,
  content: Content | undefined,
): void {
  const extras = job.ensureExtras();
  extras.submissionDigest = repetitionDigestOfJob(state, job);
  const body = content?.body ?? payloadBody(state, job);
  if (content !== undefined) {
    countUse(state, job, -1);
    state.jobs.setBody(job, PAYLOAD, hasContent(body) ? state.payloads.put(body) : 0, body.length);
    countUse(state, job, 1);
    releaseBlobs(state, extras);
    extras.payloadBlob = content.blob;
    removeCheckpoint(job);
  }
  job.priority = priority;
  refreshDigest(state, job, body);
}

/** Computes the digest of a job that has extras again. */
export function refreshDigest(state: State, job: JobRecord, body = payloadBody(state, job)): void {
  const { uniqueKey, payloadBlob } = job.extras!;
  const all = { body, uniqueKey, payloadBlob, priority: job.priority, key: job.key?.text ?? '' };
  job.digest = digestWithTrace(job.fn, all, readSubmission(body).traceparent);
}
