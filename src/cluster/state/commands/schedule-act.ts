import { countTimes } from '../../../shared/base/time/cron-timing.js';
import { variants } from '../encoding/codec.js';
import { count, type ReadOf } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { digestOf } from '../schedules/format.js';
import { requestedIdAt } from '../schedules/ids.js';
import { setPaused, timesOf, touchSchedule } from '../schedules/plan.js';
import { checkJob, submitChecked, wouldOverlap } from '../schedules/submission.js';
import type { Schedule } from '../schedules/table.js';
import { BACKFILL_TIMES_MAX, BACKFILLS_MAX, DISPOSITIONS, PROBLEM } from '../schedules/types.js';
import type { State } from '../state.js';
import type { JobId } from '../tables/hash.js';
import { declare } from './declare.js';
import { ACTION, applyOnce, REQUEST, type Result } from './schedule-request.js';

export const ACT = variants('schedule action', ACTION.pause, {
  pause: REQUEST,
  resume: REQUEST,
  trigger: REQUEST,
  backfill: record(REQUEST, { startWall: count, endWall: count }),
});

/**
 * Pauses, resumes, triggers or backfills a schedule. The bounds of a backfill are inclusive; `endWall` 0: now. Answer to a
 * trigger: `seq` is the job, `value` its nominal time, `epoch` the index of the disposition. Answer to a backfill: `value` is the
 * number of times. The `value` of a refusal is a `PROBLEM`, or 0.
 */
export const scheduleAct = declare({
  number: 50,
  fields: ACT,
  answers: 1,
  apply: act,
});

export function act(state: State, request: ReadOf<typeof ACT>): void {
  const { kind, requestId } = request;
  const { startWall, endWall } = kind === 'backfill' ? request : { startWall: 0, endWall: 0 };
  applyOnce(state, request, [digestOf(null, [ACTION[kind], startWall, endWall])], (schedule) => {
    if (kind === 'trigger') return trigger(state, schedule, requestId);
    if (kind === 'backfill') return backfill(state, schedule, requestId, startWall, endWall);
    touchSchedule(state, schedule);
    setPaused(state, schedule, kind === 'pause');
    return {};
  });
}

function trigger(state: State, schedule: Schedule, requestId: JobId): Result {
  if (wouldOverlap(state, schedule)) {
    const skips = schedule.extras?.timing?.overlap === 'skip';
    return { refusal: 'WRONG_STATE', value: skips ? PROBLEM.overlaps : PROBLEM.tooManyToReplace };
  }
  const nominal = Math.floor(state.wall);
  const verdict = checkJob(state, schedule, requestedIdAt(requestId, nominal));
  const { refusal, limit, limitValue } = verdict;
  if (refusal !== null) return { refusal, limit, limitValue };
  touchSchedule(state, schedule);
  submitChecked(state, schedule, verdict);
  return { seq: verdict.seq, value: nominal, epoch: DISPOSITIONS.indexOf(verdict.disposition) };
}

/** Records the backfill. The timer of the schedule then creates its jobs. */
function backfill(
  state: State,
  schedule: Schedule,
  requestId: JobId,
  startWall: number,
  requestedEnd: number,
): Result {
  if (schedule.extras?.backfills.length === BACKFILLS_MAX)
    return { refusal: 'WRONG_STATE', value: PROBLEM.tooManyBackfills };
  const times = timesOf(state, schedule);
  const doneWall = Math.max(0, startWall - 1);
  const endWall = Math.min(requestedEnd || state.wall, state.wall);
  const left = countTimes(times, doneWall, endWall);
  if (left > BACKFILL_TIMES_MAX) return { refusal: 'INVALID_FIELD', value: PROBLEM.tooManyTimes };
  touchSchedule(state, schedule);
  const extras = schedule.ensureExtras();
  const { timing, anchorWall } = times;
  if (left > 0) extras.backfills.push({ requestId, timing, anchorWall, endWall, doneWall, left });
  extras.backfillWall = state.wall;
  return { value: left };
}
