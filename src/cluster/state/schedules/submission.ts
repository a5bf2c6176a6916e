/** Submits the jobs of schedules, with the same checks as for the submission of a client. */

import type { Complete } from '../../../shared/common/fields.js';
import { acceptSubmission } from '../commands/accept.js';
import { type NoOption, type SingleJobOption, SubmittedSpec } from '../commands/spec.js';
import { checkRoom, isKnownId } from '../commands/submit.js';
import { newVerdict, refuseByLimit, type Verdict } from '../commands/verdict.js';
import { bodyLength } from '../encoding/bodies.js';
import { relationsLimit } from '../groups/admission.js';
import { SINCE } from '../levels.js';
import { Dedupe } from '../repeats/dedupe.js';
import type { State } from '../state.js';
import { type JobId, mix32, mixNumber } from '../tables/hash.js';
import type { Relations } from '../types.js';
import { jobToJoin } from '../unique/holders.js';
import { idText } from './ids.js';
import { cancelReplaced, jobsToReplace } from './replacement.js';
import type { Schedule } from './table.js';
import { REPLACED_MAX } from './types.js';

/** Body of a submission without content: an empty meta and no payload. */
const EMPTY_BODY = Buffer.alloc(4);

/** Relations of a job whose only conditions are those of `Verdict.follows`. */
const ONLY_FOLLOWS: Relations = { groupId: '', after: [], unique: null, readable: null, writable: null };

const job = new SubmittedSpec();

/** True if the overlap policy forbids a new job now. `mayReplace` is false for a backfill, whose jobs must all run. */
export function wouldOverlap(state: State, schedule: Schedule, mayReplace = true): boolean {
  const overlap = schedule.extras?.timing?.overlap ?? 'allow';
  const toleratedJobs = overlap === 'replace' && mayReplace ? REPLACED_MAX : 0;
  return overlap !== 'allow' && liveJobsOf(state, schedule) > toleratedJobs;
}

/** Returns 0 after a restore with damaged pages, where jobs that had ended can seem live: see `countedJobs`. */
export function liveJobsOf(state: State, schedule: Schedule): number {
  return state.lostData === null ? state.cohorts.liveOfSchedule(schedule.id).size : 0;
}

/** Decides about the job with this id, whose timestamp is the nominal time. */
export function checkJob(state: State, schedule: Schedule, id: JobId): Verdict {
  const { namespace, function: name } = schedule.content;
  fill(state, schedule, id);
  const verdict = newVerdict();
  // The id is already known only if a client has chosen it for a job of its own.
  if (isKnownId(state, { namespace, name }, job, verdict)) verdict.refusal = 'ID_REUSED';
  else if (schedule.extras?.timing?.overlap === 'replace') checkReplacing(state, schedule, verdict);
  else checkRoom(state, { namespace, name }, state.functions.find(namespace, name), job, verdict);
  return verdict;
}

/** Sets `follows` of a new job to the jobs that it replaces. They still count for the limits. */
function checkReplacing(state: State, schedule: Schedule, verdict: Verdict): void {
  const { namespace, function: name, uniqueKey } = schedule.content;
  const fn = state.functions.find(namespace, name);
  // The job joins the holder of its unique key only if it does not replace it.
  if (fn !== null && state.cohorts.liveOfSchedule(schedule.id).has(jobToJoin(state, fn, uniqueKey)))
    job.uniqueKey = '';
  checkRoom(state, { namespace, name }, fn, job, verdict);
  job.uniqueKey = uniqueKey;
  if (verdict.refusal !== null || verdict.disposition !== 'created') return;
  verdict.follows = jobsToReplace(state, schedule);
  job.relations = ONLY_FOLLOWS;
  const limit = relationsLimit(state, namespace, fn, job, verdict.follows);
  job.relations = null;
  if (limit !== null) refuseByLimit(verdict, limit, state.settings[limit]);
}

function replaceJobs(state: State, schedule: Schedule, verdict: Verdict): void {
  verdict.follows = cancelReplaced(state, verdict.follows, `its schedule replaced it by job ${idText(job)}`);
  // The end of a job can release bodies, which invalidates the view on the body of the schedule.
  fill(state, schedule, job);
  if (verdict.follows.length > 0) job.relations = ONLY_FOLLOWS;
}

/** Counts and carries out the verdict of the latest `checkJob`. The schedule must have been touched. */
export function submitChecked(state: State, schedule: Schedule, verdict: Verdict): void {
  if (verdict.refusal !== null) {
    schedule.skipped++;
    schedule.skippedBy = verdict.limit === '' ? verdict.refusal : verdict.limit;
    state.firingsSkipped++;
    return;
  }
  if (verdict.disposition === 'coalesced') {
    schedule.coalesced++;
    state.firingsCoalesced++;
  } else {
    schedule.fired++;
    state.firingsCreated++;
    if (state.level >= SINCE.scheduleTimings) {
      schedule.ensureExtras().lastJob = { a: job.a, b: job.b, c: job.c, d: job.d };
    }
  }
  if (verdict.follows.length > 0) replaceJobs(state, schedule, verdict);
  const { namespace, function: name } = schedule.content;
  const fn = state.functions.find(namespace, name) ?? state.functions.create(namespace, name);
  // No batch has a position for an answer to this submission.
  const { wantsAnswers, position } = state;
  state.wantsAnswers = false;
  acceptSubmission(state, fn, job, verdict);
  state.wantsAnswers = wantsAnswers;
  state.position = position;
}

function fill(state: State, schedule: Schedule, id: JobId): void {
  const { content, payload } = schedule;
  job.a = id.a;
  job.b = id.b;
  job.c = id.c;
  job.d = id.d;
  job.digest = content.digest;
  job.seed = mix32(content.seed ^ mixNumber(Dedupe.time(id.a, id.b)));
  job.flags = content.priority;
  job.relations = null;
  job.scheduleId = state.level >= SINCE.scheduleTimings ? schedule.id : '';
  const options: Complete<SubmittedSpec, NoOption | SingleJobOption | 'priority'> = {
    uniqueKey: content.uniqueKey,
    key: schedule.extras?.key ?? '',
    retry: content.retry,
    runTimeoutMs: content.runTimeoutMs,
    retentionMs: content.retentionMs,
  };
  Object.assign(job, options);
  job.body = payload === null ? EMPTY_BODY : state.payloads.get(payload.handle);
  job.payloadBytes = bodyLength(job.body);
}
