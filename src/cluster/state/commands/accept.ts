import type { Exhaustive } from '../../../shared/common/fields.js';
import { takeBlob } from '../blobs/blob-claims.js';
import { hasContent } from '../encoding/bodies.js';
import { SPEC_FLAG } from '../encoding/codec.js';
import { takeOwner } from '../flow/job-steps.js';
import { type FunctionState, TOTAL } from '../functions.js';
import { isOfImport, tiesOf } from '../groups/admission.js';
import { SUPERSEDED } from '../groups/conditions.js';
import { FROM_ACCEPTANCE, type Ties } from '../groups/format.js';
import { addMember } from '../groups/members.js';
import { setTimer } from '../jobs/due.js';
import {
  CANCELLED,
  EXPIRED,
  FLAG_ENDLESS,
  FLAG_FOREGROUND,
  FLAG_PRIORITY_SHIFT,
  OPTIONS_DIGEST_SHIFT,
  PAYLOAD,
  QUEUED,
} from '../jobs/fields.js';
import { addToTotal } from '../jobs/lifecycle.js';
import { block, endWaiting, queue, schedule } from '../jobs/queueing.js';
import { addRecord, type JobRecord, recordOf } from '../jobs/record.js';
import { isEndless, retryToStore } from '../jobs/retry-policy.js';
import { changeWaiting } from '../jobs/update.js';
import { changeCount as countWaiters, recordSubmitter } from '../jobs/waiters.js';
import { SINCE } from '../levels.js';
import { countUse } from '../quotas/use.js';
import { ALIAS } from '../repeats/dedupe.js';
import { optionsDigest, repetitionDigest } from '../repeats/repetition.js';
import type { State } from '../state.js';
import { mixId, mixText } from '../tables/hash.js';
import { joinForGroup, supersededBy } from '../unique/holders.js';
import { overtake } from '../unique/rivals.js';
import type { NoOption, SubmittedSpec } from './spec.js';
import { answerSubmission, REPLACED, type Verdict } from './verdict.js';

/** Carries out an accepted submission: creates the job, or records that the submission joined another one. */
export function acceptSubmission(
  state: State,
  fn: FunctionState,
  spec: SubmittedSpec,
  answer: Verdict,
): void {
  if (answer.disposition === 'created') {
    createJob(state, fn, spec, spec.relations && tiesOf(state, fn.namespace, spec, answer.follows), answer);
    return;
  }
  const { a, b, c, d, relations } = spec;
  const digest = repetitionDigest(state, fn, spec);
  const outcome = answer.disposition === 'replaced' ? REPLACED : 0;
  state.dedupe.add(
    state.wall,
    state.settings,
    a,
    b,
    c,
    d,
    answer.seq,
    ALIAS,
    0,
    state.index,
    digest,
    outcome,
  );
  addToTotal(state, fn, TOTAL.coalesced);
  recordSubmitter(state, answer.seq, submitterWaits(spec));
  if (outcome === REPLACED) replace(state, recordOf(state, answer.seq), spec);
  const group = relations && state.groups.find(fn.namespace, relations.groupId);
  if (group !== null) joinForGroup(state, group, fn, spec.uniqueKey, answer.seq);
  answerSubmission(state, answer);
}

function dueWallOf(state: State, { delayMs, runAtWall }: SubmittedSpec): number {
  return delayMs > 0 ? state.wall + delayMs : runAtWall;
}

function replace(state: State, job: JobRecord, spec: SubmittedSpec): void {
  const { maxDelayMs } = spec.relations!.unique!;
  const dueWall = Math.min(
    dueWallOf(state, spec),
    job.createdWall + (maxDelayMs || Number.POSITIVE_INFINITY),
  );
  const blob = spec.payloadBlob && takeBlob(state, spec.payloadBlob, job.fn, 'payload');
  state.jobsReplaced++;
  if (state.level >= SINCE.replacementTakesOptions) takeOptions(state, job, spec);
  changeWaiting(state, job, job.priority, dueWall, { body: spec.body, blob });
}

/** All options, by the effect of a replacement: the job keeps them, gets a new start time from them, or takes them. */
type Kept = 'priority' | 'uniqueKey' | 'key' | 'relations' | 'retentionMs';
type Start = 'runAtWall' | 'delayMs';
type Ending = 'retry' | 'runTimeoutMs' | 'startDeadlineWall';

/** The options that can end a job without a result belong to its content. */
function takeOptions(
  state: State,
  job: JobRecord,
  spec: Exhaustive<SubmittedSpec, Ending, NoOption | Kept | Start>,
): void {
  const endless = isEndless(spec.retry);
  state.pages.touch(job.page);
  const extras = job.ensureExtras();
  job.flags = endless ? job.flags | FLAG_ENDLESS : job.flags & ~FLAG_ENDLESS;
  extras.retry = endless ? null : retryToStore(state, spec.retry);
  job.runTimeoutMs = spec.runTimeoutMs;
  if (!isLate(state, spec)) extras.startDeadlineWall = spec.startDeadlineWall;
  setTimer(state, job);
}

/** `answer` is null for the jobs of a fan-out, which have no submitter. */
export function createJob(
  state: State,
  fn: FunctionState,
  spec: Exhaustive<SubmittedSpec, Kept | Start | Ending, NoOption>,
  ties: Ties | null,
  answer: Verdict | null,
): void {
  const seq = ++state.lastJob;
  const { key, scheduleId } = spec;
  const supersedes = answer?.supersedes ?? 0;
  const job = addRecord(
    state,
    seq,
    key === '' && scheduleId === '' && ties === null
      ? fn.id
      : takeOwner(state, seq, fn, key, scheduleId, ties),
  );
  job.setId(spec.a, spec.b, spec.c, spec.d);
  job.digest = spec.digest;
  job.seed = spec.seed;
  const endless = isEndless(spec.retry);
  job.flags =
    ((spec.flags & SPEC_FLAG.priority) << FLAG_PRIORITY_SHIFT) |
    ((spec.flags & SPEC_FLAG.foreground) !== 0 ? FLAG_FOREGROUND : 0) |
    (endless ? FLAG_ENDLESS : 0) |
    (state.level < SINCE.repetitionComparesOptions ? 0 : optionsDigest(spec) << OPTIONS_DIGEST_SHIFT) |
    QUEUED;
  job.createdWall = state.wall;
  job.createdUs = state.elapsedUs;
  job.runTimeoutMs = spec.runTimeoutMs;
  if (spec.retentionMs >= 0) job.setOwnRetention(spec.retentionMs);
  if (hasContent(spec.body)) {
    state.jobs.setBody(job, PAYLOAD, state.payloads.put(spec.body), spec.body.length);
  }
  const { payloadBlob } = spec;
  if (
    spec.uniqueKey !== '' ||
    (spec.retry !== null && !endless) ||
    spec.startDeadlineWall !== 0 ||
    payloadBlob !== null ||
    submitterWaits(spec)
  ) {
    const extras = job.ensureExtras();
    if (submitterWaits(spec)) {
      extras.droppable = true;
      countWaiters(state, extras, 1);
    }
    extras.uniqueKey = spec.uniqueKey;
    extras.retry = endless ? null : retryToStore(state, spec.retry);
    extras.startDeadlineWall = spec.startDeadlineWall;
    if (payloadBlob !== null) extras.payloadBlob = takeBlob(state, payloadBlob, fn, 'payload');
    if (spec.uniqueKey !== '') {
      state.uniqueKeys.add(mixText(spec.uniqueKey, fn.id), seq);
      overtake(state, fn, spec.uniqueKey, seq);
    }
  }
  state.ids.add(mixId(spec.a, spec.b, spec.c, spec.d), seq);
  fn.counts[QUEUED] = fn.counts[QUEUED]! + 1;
  state.byState[QUEUED] = state.byState[QUEUED]! + 1;
  countUse(state, job, 1);
  addToTotal(state, fn, TOTAL.submitted);
  job.revision = state.index;
  if (ties !== null) {
    addMember(state, job);
    const { windowMs } = ties;
    const fixedUs = state.elapsedUs + (spec.relations?.unique?.windowMs ?? 0) * 1000;
    if (windowMs !== 0)
      state.windows.open(
        job,
        windowMs === FROM_ACCEPTANCE ? fixedUs : Number.POSITIVE_INFINITY,
        isOfImport(state, spec),
      );
  }
  const due = ties !== null && ties.delayMs > 0 ? 0 : dueWallOf(state, spec);
  const late = isLate(state, spec);
  const isBlocked =
    ties !== null && (ties.after.length > 0 || ties.isTemplate || job.cohort!.decision !== 'met');
  const waits = due > state.wall || late || isBlocked;
  if (waits) {
    job.runAtWall = due;
    if (isBlocked) block(state, job);
    else schedule(state, job);
  }
  if (answer !== null) {
    answer.seq = seq;
    answerSubmission(state, answer);
  }
  state.effects.job(seq, 'accepted');
  if (late) {
    endWaiting(state, seq, EXPIRED, '');
    return;
  }
  if (!waits) queue(state, job);
  if (supersedes === 0) return;
  state.jobsSuperseded++;
  endWaiting(state, supersedes, CANCELLED, supersededBy(job), SUPERSEDED);
}

/** True if the submitter waits for the end of the job. */
export function submitterWaits(spec: SubmittedSpec): boolean {
  return (spec.flags & SPEC_FLAG.waits) !== 0;
}

/** True if the start deadline has passed already: the job expires as soon as it is created. */
export function isLate(state: State, { startDeadlineWall }: SubmittedSpec): boolean {
  return startDeadlineWall !== 0 && startDeadlineWall <= state.wall;
}
