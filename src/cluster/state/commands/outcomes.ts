import type { ByteReader } from '../../../shared/base/bytes.js';
import { MalformedBytesError } from '../../../shared/base/bytes.js';
import { blobLimit, blobRefusal, takeBlob } from '../blobs/blob-claims.js';
import { BLOB_CLAIM, type BlobClaim } from '../blobs/blob-refs.js';
import { isSet } from '../defaults.js';
import { bodyLength, hasContent } from '../encoding/bodies.js';
import { OUTCOME, RETRYABLE } from '../encoding/codec.js';
import { bytes, list, readCount, text } from '../encoding/format.js';
import { IN_PLACE_REASON } from '../failure-types.js';
import { LIMIT_USE } from '../flow/format.js';
import { pauseKeyOf } from '../flow/job-steps.js';
import { CACHED_KEYS, PREFETCHED, prefetchOutcomes } from '../flow/prefetch.js';
import { reportUse } from '../flow/shared.js';
import type { LimitUse } from '../flow/types.js';
import {
  endBetweenAttempts,
  endCancelled,
  failAttempt,
  requeueReleased,
  returnUnstarted,
  snooze,
  suspend,
} from '../jobs/attempts.js';
import { end } from '../jobs/ended.js';
import { RESULT, SUCCEEDED } from '../jobs/fields.js';
import { isUndelivered, start, unassign } from '../jobs/leases.js';
import { findRecord, recordOf } from '../jobs/record.js';
import { removeCheckpoint } from '../jobs/reports.js';
import { SINCE } from '../levels.js';
import { matchLater } from '../matching/availability.js';
import { removeIfDone } from '../matching/classes.js';
import { exceededByOutput } from '../quotas/use.js';
import { ALIAS } from '../repeats/dedupe.js';
import type { State } from '../state.js';
import { CLEANED_UP, type JobError, type Refusal, UNSTARTED_REASON } from '../types.js';
import { noteOutcome } from '../workers/rests.js';
import { grant } from './sessions.js';

/** The outcome being applied; reused for the next one. */
const reported = {
  kind: 0,
  digest: 0,
  token: 0,
  limitUse: null as LimitUse | null,
  dataCount: 0,
  body: new Uint8Array(0) as Uint8Array,
  resultBlob: null as BlobClaim | null,
  retryable: false as boolean | 'by-defaults',
  /** Also the delay of a snooze. */
  retryAfterMs: 0,
  pauseKeyMs: 0,
  awaited: [] as string[],
  /** Of a release. */
  reason: '',
  error: null as JobError | null,
};

/**
 * Applies all outcomes, then the credit that came with them, then assigns new jobs to the session. If the session id is 0, the
 * lease tokens alone identify the jobs.
 */
export function outcomes(state: State, reader: ByteReader): void {
  const session = state.sessions.get(readCount(reader));
  const epoch = readCount(reader);
  const credit = readCount(reader);
  const begins = reader.u8() === 1;
  // A repeated long poll keeps its leases, and a node that lags may not know its epoch.
  const current = session === null || session.epoch === epoch || (session.isPoll && session.epoch > 1);
  const hasManyKeys = state.keys.rows.size > CACHED_KEYS;
  for (let left = reader.u32(); left > 0; left--) {
    let kind = reader.u8();
    reported.limitUse = kind === OUTCOME.usesLimit ? LIMIT_USE.read(reader) : null;
    if (reported.limitUse !== null) kind = reader.u8();
    reported.pauseKeyMs = 0;
    if (kind === OUTCOME.pausesKey) {
      reported.pauseKeyMs = readCount(reader);
      kind = reader.u8();
    }
    let stack: Uint8Array | undefined;
    if (kind === OUTCOME.hasStack) {
      stack = reader.bytes();
      kind = reader.u8();
    }
    reported.kind = kind === OUTCOME.completeBlob ? OUTCOME.complete : kind;
    reported.digest = reader.u32();
    const seq = readCount(reader);
    reported.token = readCount(reader);
    reported.resultBlob = kind === OUTCOME.completeBlob ? BLOB_CLAIM.read(reader) : null;
    if (reported.kind === OUTCOME.complete) {
      reported.dataCount = reader.u32();
      reported.body = reader.bytes();
    } else if (kind === OUTCOME.fail) {
      reported.dataCount = reader.u32();
      reported.retryable = RETRYABLE[reader.u8()] ?? false;
      reported.retryAfterMs = readCount(reader);
      const code = reader.string();
      const message = reader.string();
      reported.error = { code, message, details: bytes.read(reader), stack };
    } else if (kind === OUTCOME.snooze) {
      reported.retryAfterMs = readCount(reader);
    } else if (kind === OUTCOME.suspend) {
      reported.awaited = list(text).read(reader);
    } else if (kind === OUTCOME.release) {
      reported.reason = reader.string();
    } else {
      throw new MalformedBytesError(`unknown outcome kind ${kind}`);
    }
    if (hasManyKeys && reported.token % PREFETCHED === 0) prefetchOutcomes(state, reported.token);
    settle(state, seq, current);
  }
  if (session !== null && !session.removed && session.epoch === epoch) {
    if (!session.isPoll) grant(state, session, credit);
    session.startsAtOnce = begins;
    matchLater(state, session);
  }
}

/**
 * Applies the outcome in `reported`. `named` is the seq of the job that the outcome names, or 0 if it names none. `current` is
 * false if the outcome was reported in another epoch than the current one of its session.
 */
function settle(state: State, named: number, current: boolean): void {
  const { token } = reported;
  const running = state.tokens.get(token);
  if (running !== 0 && (named === 0 || named === running)) {
    if (reported.kind === OUTCOME.release && !current) answerOutcome(state, 'LEASE_LOST', 0);
    else applyOutcome(state, running);
  } else {
    answerRepeated(state, named);
  }
}

function answerOutcome(state: State, refusal: Refusal | null, revision: number): void {
  const position = state.position++;
  if (state.wantsAnswers) state.effects.outcome(position, reported.token, refusal, revision);
}

/** Answers an outcome whose lease has ended. A repeated outcome gets the same answer as the first time. */
function answerRepeated(state: State, seq: number): void {
  const job = seq === 0 ? null : findRecord(state, seq);
  if (job !== null) {
    const same = job.lastToken === reported.token && job.outcomeDigest === reported.digest;
    if (same) answerOutcome(state, null, job.lastRevision);
    else answerOutcome(state, 'LEASE_LOST', 0);
    return;
  }
  const tomb = seq === 0 ? null : state.dedupe.findSeq(seq);
  if (
    tomb !== null &&
    tomb.state !== ALIAS &&
    tomb.token === reported.token &&
    tomb.outcome === reported.digest
  ) {
    answerOutcome(state, null, tomb.revision);
  } else {
    answerOutcome(state, 'LEASE_LOST', 0);
  }
}

function applyOutcome(state: State, seq: number): void {
  const job = recordOf(state, seq);
  const { resultBlob } = reported;
  const refusal =
    reported.kind === OUTCOME.complete ? resultRefusal(state, job.fn.namespace, resultBlob) : null;
  if (refusal !== null) {
    answerOutcome(state, refusal, 0);
    return;
  }
  state.pages.touch(job.page);
  const { isReserved: reserved, isAhead } = job;
  // The outcome arrived before the start of the job was logged.
  if (reserved && reported.kind !== OUTCOME.release) start(state, job);
  job.outcomeDigest = reported.digest;
  job.lastToken = job.token;
  job.lastRevision = state.index;
  if (reported.pauseKeyMs > 0) pauseKeyOf(state, job, reported.pauseKeyMs);
  const isInPlace = reported.kind === OUTCOME.release && reported.reason === IN_PLACE_REASON;
  if (reported.limitUse !== null && job.fn.flow?.shared) {
    // `refundStart` takes back the whole estimate.
    const cost = isInPlace && state.level >= SINCE.returnedStartsFree ? undefined : reported.limitUse.cost;
    reportUse(state, job.fn.flow.shared, job, { ...reported.limitUse, cost });
  }
  const session = unassign(state, job);
  if (reported.kind === OUTCOME.complete || (reported.kind === OUTCOME.fail && !job.isCancelRequested))
    noteOutcome(state, session, reported.kind === OUTCOME.complete);
  answerOutcome(state, null, state.index);
  const isDone =
    reported.kind === OUTCOME.complete ||
    (reported.kind === OUTCOME.suspend && reported.awaited[0] === CLEANED_UP);
  if (isDone && job.hasBegunCleanUp) {
    endBetweenAttempts(state, job, 'CANCELLED', job.extras!.cancelReason);
  } else if (reported.kind === OUTCOME.complete) {
    job.dataCount = reported.dataCount;
    if (hasContent(reported.body)) {
      state.jobs.setBody(job, RESULT, state.payloads.put(reported.body), reported.body.length);
    }
    if (resultBlob !== null) job.ensureExtras().resultBlob = takeBlob(state, resultBlob, job.fn, 'output');
    const { extras } = job;
    if (extras !== null) {
      extras.error = null;
      removeCheckpoint(job);
    }
    end(state, job, SUCCEEDED);
  } else if (job.isCancelRequested) {
    endCancelled(state, job);
  } else if (reported.kind === OUTCOME.release) {
    const keepsPlace =
      isUndelivered(state, session, job) || (state.level >= SINCE.releaseInPlace && isInPlace);
    if (reserved) returnUnstarted(state, job, isAhead);
    else requeueReleased(state, job, keepsPlace, reported.reason === UNSTARTED_REASON);
  } else if (reported.kind === OUTCOME.suspend) {
    suspend(state, job, reported.awaited);
  } else if (reported.kind === OUTCOME.snooze) {
    snooze(state, job, reported.retryAfterMs);
  } else {
    job.dataCount = reported.dataCount;
    const { retryable } = reported;
    const { defaults, declaredDefaults } = job.fn;
    const mayRetry =
      retryable === 'by-defaults' ? isSet(defaults, 'maxAttempts') || declaredDefaults !== null : retryable;
    failAttempt(state, job, reported.error!, mayRetry, reported.retryAfterMs);
  }
  removeIfDone(state, session);
}

/** Reason for which the result is refused; null: it is accepted. After a refusal the lease continues. */
function resultRefusal(state: State, namespace: string, resultBlob: BlobClaim | null): Refusal | null {
  if (bodyLength(reported.body) > state.settings.payloadBytesMax) return 'LIMIT_REACHED';
  if (resultBlob === null) return null;
  if (exceededByOutput(state, namespace, resultBlob.size) !== null) return 'RESULT_OVER_QUOTA';
  return blobLimit(state, resultBlob) === null ? blobRefusal(state, resultBlob) : 'LIMIT_REACHED';
}
