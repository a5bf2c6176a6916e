/** Submits the jobs of schedules, with the same checks as for the submission of a client. */

import type { Complete } from '../../../shared/common/fields.js';
import { acceptSubmission } from '../commands/accept.js';
import { type NoOption, type SingleJobOption, SubmittedSpec } from '../commands/spec.js';
import { checkRoom, isKnownId } from '../commands/submit.js';
import { newVerdict, type Verdict } from '../commands/verdict.js';
import { bodyLength } from '../encoding/bodies.js';
import { SINCE } from '../levels.js';
import { Dedupe } from '../repeats/dedupe.js';
import type { State } from '../state.js';
import { type JobId, mix32, mixNumber } from '../tables/hash.js';
import type { Schedule } from './table.js';

/** Body of a submission without content: an empty meta and no payload. */
const EMPTY_BODY = Buffer.alloc(4);

const job = new SubmittedSpec();

/** True if the overlap policy forbids a new job now. */
export function wouldOverlap(state: State, schedule: Schedule): boolean {
  return schedule.extras?.timing?.overlap === 'skip' && liveJobsOf(state, schedule) > 0;
}

/** Returns 0 after a restore with damaged pages, where jobs that had ended can seem live: see `countedJobs`. */
export function liveJobsOf(state: State, schedule: Schedule): number {
  return state.lostData === null ? state.cohorts.liveOfSchedule(schedule.id) : 0;
}

/** Decides about the job with this id, whose timestamp is the nominal time. */
export function checkJob(state: State, schedule: Schedule, id: JobId): Verdict {
  const { namespace, function: name } = schedule.content;
  fill(state, schedule, id);
  const verdict = newVerdict();
  // The id is already known only if a client has chosen it for a job of its own.
  if (isKnownId(state, { namespace, name }, job, verdict)) verdict.refusal = 'ID_REUSED';
  else checkRoom(state, { namespace, name }, state.functions.find(namespace, name), job, verdict);
  return verdict;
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
