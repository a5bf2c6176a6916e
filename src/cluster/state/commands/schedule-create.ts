import { nextFiring } from '../../../shared/base/time/calendar.js';
import { nextKnownTime, type Timing } from '../../../shared/base/time/cron-timing.js';
import type { Exhaustive } from '../../../shared/common/fields.js';
import { SPEC_FLAG } from '../encoding/codec.js';
import { type ReadOf, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { CALENDAR } from '../encoding/shared-formats.js';
import { retryToStore } from '../jobs/retry-policy.js';
import { SINCE } from '../levels.js';
import { exceededQuota, submittedBytes } from '../quotas/use.js';
import { ALIAS } from '../repeats/dedupe.js';
import { digestWithTrace, untracedDigest } from '../repeats/repetition.js';
import { exceeds } from '../reserves.js';
import { digestOf } from '../schedules/format.js';
import { plan } from '../schedules/plan.js';
import { digestWith, type Schedule, type ScheduleContent } from '../schedules/table.js';
import { newTiming, PROBLEM } from '../schedules/types.js';
import { scheduleView } from '../schedules/views.js';
import type { State } from '../state.js';
import type { JobId } from '../tables/hash.js';
import { declare } from './declare.js';
import { answer, refuse, refuseLimit } from './result.js';
import { type InDigest, type NoOption, type SingleJobOption, type SubmittedSpec, TEMPLATE } from './spec.js';
import { idRefusal } from './submit.js';

export const CREATION = record({ namespace: text, fn: text, calendar: CALENDAR, job: TEMPLATE });

/** Results, as in `CommandResult.value`. */
const CREATED = 0;
const SAME_ID = 1;
const COALESCED = 2;

type Creation = ReadOf<typeof CREATION>;

/** The fields that `scheduleSet` adds to a creation. */
interface Options {
  readonly timing: Timing | null;
  readonly paused: boolean;
}

/**
 * Creates a schedule, unless one with the same id exists, or one of the same function with the same unique key. So a client that
 * sends the command at each start creates only one schedule. Only a creation is audited, so that such a client does not displace
 * other audit records. Answer: `seq` is the schedule, `value` the position in `DISPOSITIONS`.
 */
export const scheduleCreate = declare({
  number: 23,
  level: 1,
  fields: CREATION,
  answers: 1,
  apply: (state, creation) => createOnce(state, creation, null),
});

export function createOnce(state: State, creation: Creation, options: Options | null): void {
  const { namespace, fn: name, calendar, job: spec } = creation;
  const { auditedCall } = state;
  state.auditedCall = null;
  const timing = options?.timing ? newTiming(state.level, options.timing) : null;
  const digests = digestsOf(state, creation, options);
  const digest = digests[0]!;
  if (answerKnownId(state, spec, digests)) return;
  const { settings } = state;
  const refusal = state.schedules.bySameTail(spec) === null ? idRefusal(state, spec) : 'ID_REUSED';
  const neverFires = timing === null && nextFiring(calendar, state.wall) === 0;
  // A blob belongs to one job, but a schedule creates many jobs.
  if (refusal !== null || neverFires || spec.payloadBlob !== null) {
    refuse(state, refusal ?? 'INVALID_FIELD');
    return;
  }
  if (!state.dedupe.makeRoom(state.wall, settings, 1)) {
    refuseLimit(state, 'dedupeEntriesMax');
    return;
  }
  const holder = state.schedules.holder(namespace, name, spec.uniqueKey);
  const problem = timing === null ? 0 : timingProblem(state, timing, state.wall);
  const quota = exceededQuota(state, namespace, 0, submittedBytes(spec));
  if (holder !== null) {
    rememberId(state, spec, holder.seq, digest);
    answer(state, { value: COALESCED, seq: holder.seq });
  } else if (problem !== 0) {
    answer(state, { refusal: 'INVALID_FIELD', value: problem });
  } else if (spec.payloadBytes > settings.payloadBytesMax) {
    refuseLimit(state, 'payloadBytesMax');
  } else if (exceeds(state, 'schedulesMax', namespace, state.schedules.size)) {
    refuseLimit(state, 'schedulesMax');
  } else if (quota !== null) {
    refuseLimit(state, quota);
  } else {
    const schedule = create(state, creation);
    if (options !== null || state.level >= SINCE.repetitionComparesOptions)
      Object.assign(schedule.ensureExtras(), options, {
        timing,
        key: spec.key,
        createDigest: digest,
        anchorWall: state.wall,
      });
    plan(state, schedule);
    state.auditedCall = auditedCall;
    answer(state, { value: CREATED, seq: schedule.seq });
  }
}

/**
 * Returns the digest of a creation, followed by the digests that it can have got at a lower feature level. Of the retry policy,
 * only the number of attempts counts: the other fields can hold defaults of the cluster, which change while a schedule exists.
 */
function digestsOf(
  state: State,
  { namespace, fn: name, calendar, job }: Creation,
  options: Options | null,
): number[] {
  const { timing = null, paused = false } = options ?? {};
  const withTimes = (digest: number): number =>
    timing === null ? digestWith(digest, calendar) : digestOf(timing, [digest]);
  if (state.level < SINCE.repetitionComparesOptions) return [withTimes(job.digest)];
  job satisfies Exhaustive<
    SubmittedSpec,
    InDigest | 'retry' | 'runTimeoutMs' | 'retentionMs',
    NoOption | SingleJobOption
  >;
  const fn = { namespace, name };
  const untraced = withTimes(untracedDigest(fn, job));
  const known = state.schedules.byId(job);
  const firstTrace = known === null ? '' : scheduleView(state, known).traceparent;
  return [
    digestOf(null, [
      untraced,
      Number(paused),
      job.retry?.maxAttempts ?? -1,
      job.runTimeoutMs,
      job.retentionMs,
    ]),
    withTimes(job.digest),
    withTimes(digestWithTrace(fn, job, firstTrace)),
  ];
}

/** Answers a command whose id is known. Returns false for a new id. */
function answerKnownId(state: State, spec: SubmittedSpec, digests: readonly number[]): boolean {
  const schedule = state.schedules.byId(spec);
  if (schedule !== null) {
    if (digests.includes(schedule.createDigest)) answer(state, { value: SAME_ID, seq: schedule.seq });
    else refuse(state, 'ID_REUSED');
    return true;
  }
  // The id has a tombstone if its schedule was coalesced with another one or has been deleted.
  const tomb = state.dedupe.findId(spec.a, spec.b, spec.c, spec.d);
  if (tomb === null) return false;
  const joined = state.schedules.get(tomb.seq) !== null;
  if (!digests.includes(tomb.digest)) refuse(state, 'ID_REUSED');
  else answer(state, { value: joined ? COALESCED : SAME_ID, seq: tomb.seq });
  return true;
}

/** Returns the `PROBLEM` of a new timing, or 0. */
export function timingProblem(state: State, timing: Timing, anchorWall: number): number {
  const zone = state.schedules.shared.zone(timing.timeZone);
  if (zone === null) return PROBLEM.unknownZone;
  return nextKnownTime({ timing, zone, anchorWall }, state.wall) === 0 ? PROBLEM.noTime : 0;
}

type Template = Pick<ScheduleContent, 'digest' | 'priority' | 'retry' | 'runTimeoutMs' | 'retentionMs'>;

/** The job of a schedule. The callers of `templateOf` store its keys. */
type TemplateSpec = Exhaustive<
  SubmittedSpec,
  keyof Template,
  NoOption | SingleJobOption | 'uniqueKey' | 'key'
>;

/** The fields of the content that an update of the job replaces. */
export function templateOf(
  state: State,
  { digest, flags, retry, runTimeoutMs, retentionMs }: TemplateSpec,
): Template {
  return {
    digest,
    priority: flags & SPEC_FLAG.priority,
    retry: retryToStore(state, retry),
    runTimeoutMs,
    retentionMs,
  };
}

export function create(state: State, { namespace, fn: name, calendar, job: spec }: Creation): Schedule {
  const { a, b, c, d, seed, uniqueKey, body } = spec;
  const schedule = state.schedules.create(
    {
      seq: ++state.lastJob,
      a,
      b,
      c,
      d,
      namespace,
      function: name,
      calendar,
      seed,
      uniqueKey,
      createdWall: state.wall,
      ...templateOf(state, spec),
    },
    body,
  );
  schedule.revision = state.index;
  return schedule;
}

/** Remembers the id of a schedule that joined another schedule or was deleted. */
export function rememberId(state: State, id: JobId, seq: number, digest: number): void {
  const { a, b, c, d } = id;
  state.dedupe.add(state.wall, state.settings, a, b, c, d, seq, ALIAS, 0, state.index, digest, 0);
}
