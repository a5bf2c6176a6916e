import { NO_BYTES } from '../../../shared/base/bytes.js';
import type { Complete } from '../../../shared/common/fields.js';
import { readSubmission } from '../encoding/bodies.js';
import type { SchedulePage, ScheduleQuery } from '../interface.js';
import type { State } from '../state.js';
import type { PriorityRank, ScheduleView } from '../types.js';
import { ScheduleExtras } from './extras.js';
import { idText } from './ids.js';
import { jitterDelayMs } from './plan.js';
import type { Schedule } from './table.js';

const NO_EXTRAS = new ScheduleExtras();

export function scheduleView(state: State, schedule: Schedule): Complete<ScheduleView> {
  const { content, payload } = schedule;
  const submission = readSubmission(payload === null ? NO_BYTES : state.payloads.get(payload.handle));
  const extras = schedule.extras ?? NO_EXTRAS;
  return {
    seq: content.seq,
    id: schedule.id,
    namespace: content.namespace,
    calendar: content.calendar,
    function: content.function,
    priority: content.priority as PriorityRank,
    payload: submission.payload,
    contentType: submission.contentType,
    metadata: submission.metadata,
    traceparent: submission.traceparent,
    uniqueKey: content.uniqueKey,
    retry: content.retry,
    runTimeoutMs: content.runTimeoutMs,
    retentionMs: content.retentionMs,
    createdWall: content.createdWall,
    nextWall: schedule.nextWall,
    lastWall: schedule.lastWall,
    fired: schedule.fired,
    coalesced: schedule.coalesced,
    skipped: schedule.skipped,
    skippedBy: schedule.skippedBy,
    revision: schedule.revision,
    timing: extras.timing,
    anchorWall: extras.anchorWall,
    key: extras.key,
    paused: extras.paused,
    missed: extras.missed,
    overlapped: extras.overlapped,
    version: extras.version,
    set: schedule.membership?.set ?? '',
    name: schedule.membership?.name ?? '',
    lastJobId: extras.lastJob === null ? '' : idText(extras.lastJob),
    jitterDelayMs: jitterDelayMs(schedule),
    backfillPending: extras.backfills.reduce((sum, { left }) => sum + left, 0),
  };
}

export function listSchedules(state: State, query: ScheduleQuery): SchedulePage {
  const schedules: ScheduleView[] = [];
  const { namespace, set, pageSize } = query;
  let { budget } = query;
  for (const schedule of candidates(state, query)) {
    if (
      (namespace === null || schedule.content.namespace === namespace) &&
      (set === undefined || schedule.membership?.set === set)
    ) {
      schedules.push(scheduleView(state, schedule));
    }
    if (--budget <= 0 || schedules.length >= pageSize) return { schedules, next: schedule.seq };
  }
  return { schedules, next: 0 };
}

/** Ascending by seq. */
function* candidates({ schedules }: State, { namespace, set, after }: ScheduleQuery): Iterable<Schedule> {
  if (namespace !== null && set !== undefined) {
    const members = [...schedules.ofSet(namespace, set).values()];
    yield* members.filter(({ seq }) => seq > after).sort((left, right) => left.seq - right.seq);
    return;
  }
  for (let next = schedules.after(after); next !== null; next = schedules.after(next.seq)) yield next;
}
