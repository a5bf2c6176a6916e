import { ByteWriter } from '../../../shared/base/bytes.js';
import { crc32 } from '../../../shared/base/crc32.js';
import type { Exhaustive } from '../../../shared/common/fields.js';
import { BLOB_CONTENT } from '../blobs/blob-refs.js';
import type { InDigest, NoOption, SubmittedSpec } from '../commands/spec.js';
import { keyDigest, namesCrc } from '../encoding/batch-spec.js';
import { readSubmission, writeMeta } from '../encoding/bodies.js';
import { SUBMITTED_RETRY } from '../encoding/shared-formats.js';
import { CHOSEN_RELATIONS } from '../groups/format.js';
import { OPTIONS_DIGEST_MAX, PAYLOAD } from '../jobs/fields.js';
import type { JobRecord } from '../jobs/record.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import type { FunctionName } from '../tables/function-order.js';
import { FOLLOWED_RETENTION_MS_MIN } from '../types.js';
import { traceShareOf, withoutTrace } from './trace-share.js';

/*
 * A submission with a known id is accepted as a repetition only if it describes the same job. Otherwise it is rejected with ID_REUSED.
 *
 * Example: a client gets no answer, and submits the job again in a new trace. That is a repetition, and returns the existing job. The
 * same id with another payload or another delay is a mistake of the caller.
 *
 * The first submission may be gone, so only digests are compared. `SubmittedSpec.digest` is the checksum of the names, the keys, the
 * priority and the stored body. It covers the traceparent, which must not count, and omits the other options, which must. So
 * `repetitionDigest` removes the former (`trace-share.ts`) and adds `optionsDigest`. Below `SINCE.repetitionComparesOptions`, the
 * plain digest decides alone.
 *
 * Digests can collide. That of the options has 18 bits, so one in about 260,000 differences in the options alone goes unnoticed.
 */

type Content = Pick<SubmittedSpec, 'body' | InDigest> & {
  readonly payloadBlob: Parameters<typeof BLOB_CONTENT.write>[1] | null;
};

const scratch = new ByteWriter(1024);

/** CRC-32 of what precedes the body in the digest of a submission. */
export function crcBeforeBody(
  fn: FunctionName,
  { uniqueKey = '', payloadBlob = null }: Partial<Content>,
): number {
  scratch.reset();
  if (uniqueKey !== '') scratch.string(uniqueKey);
  if (payloadBlob !== null) BLOB_CONTENT.write(scratch, payloadBlob);
  const names = namesCrc(fn.namespace, fn.name);
  return scratch.length === 0 ? names : crc32(scratch.view(), names);
}

/** The digest that a submission would have with this traceparent. */
export function digestWithTrace(fn: FunctionName, content: Content, traceparent: string): number {
  const submission = readSubmission(content.body);
  const { payload } = submission;
  const before = crcBeforeBody(fn, content);
  scratch.reset();
  scratch.u32(0);
  writeMeta(scratch, { ...submission, traceparent });
  scratch.u32At(0, scratch.length - 4 + payload.length);
  const head = crc32(scratch.view(), before);
  const crc = payload.length === 0 ? head : crc32(payload, head);
  return (crc ^ content.priority ^ keyDigest(content.key)) >>> 0;
}

export function untracedDigest(fn: FunctionName, spec: SubmittedSpec): number {
  const share = traceShareOf(spec.body);
  return share === null
    ? spec.digest
    : withoutTrace(spec.digest, crcBeforeBody(fn, spec), spec.body.length, share);
}

function untracedDigestOfJob({ payloads }: State, job: JobRecord): number {
  const handle = job.body(PAYLOAD);
  const share = handle === 0 ? null : payloads.traceShare(handle);
  if (share === null) return job.digest;
  return withoutTrace(job.digest, crcBeforeBody(job.fn, job.extras ?? {}), payloads.length(handle), share);
}

/** The options that `optionsDigest` covers. */
type InOptionsDigest =
  | 'runAtWall'
  | 'delayMs'
  | 'runTimeoutMs'
  | 'startDeadlineWall'
  | 'retentionMs'
  | 'retry'
  | 'relations';
type ComparedSpec = Exhaustive<SubmittedSpec, InDigest | InOptionsDigest, NoOption>;

/** Digest of the times, the retry policy, the retention and the relations, from 1 (no such option) to `OPTIONS_DIGEST_MAX`. */
export function optionsDigest(spec: ComparedSpec): number {
  const { runAtWall, delayMs, runTimeoutMs, startDeadlineWall, retentionMs, retry, relations } = spec;
  if (
    retry === null &&
    relations === null &&
    retentionMs < 0 &&
    runAtWall + delayMs + runTimeoutMs + startDeadlineWall === 0
  )
    return 1;
  scratch.reset();
  // A node raises the retention of a followed job, and a submission may repeat such a job.
  const keptMs = retentionMs < 0 ? retentionMs : Math.max(retentionMs, FOLLOWED_RETENTION_MS_MIN);
  for (const value of [runAtWall, delayMs, runTimeoutMs, startDeadlineWall, keptMs]) scratch.f64(value);
  if (retry !== null) SUBMITTED_RETRY.write(scratch, retry);
  if (relations !== null) CHOSEN_RELATIONS.write(scratch, relations);
  return 2 + (crc32(scratch.view()) % (OPTIONS_DIGEST_MAX - 1));
}

/** Unknown options (0) leave the digest as it is. */
function withOptions(digest: number, options: number): number {
  return (digest ^ Math.imul(options, 0x9e3779b1)) >>> 0;
}

/** The digest that a submission and its repetitions share. */
export function repetitionDigest(state: State, fn: FunctionName, spec: SubmittedSpec): number {
  return state.level < SINCE.repetitionComparesOptions
    ? spec.digest
    : withOptions(untracedDigest(fn, spec), optionsDigest(spec));
}

/** As `repetitionDigest`, for the submission that created a job. */
export function repetitionDigestOfJob(state: State, job: JobRecord): number {
  if (state.level < SINCE.repetitionComparesOptions) return job.digest;
  return job.extras?.submissionDigest ?? withOptions(untracedDigestOfJob(state, job), job.optionsDigest);
}

/** True if the submission repeats the one with the digest `known`, which can date from a lower feature level. */
export function repeats(state: State, fn: FunctionName, spec: SubmittedSpec, known: number): boolean {
  if (known === spec.digest) return true;
  if (state.level < SINCE.repetitionComparesOptions) return false;
  const untraced = untracedDigest(fn, spec);
  return known === untraced || known === withOptions(untraced, optionsDigest(spec));
}
