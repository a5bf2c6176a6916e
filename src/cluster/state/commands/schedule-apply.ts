import { crc32 } from 'node:zlib';
import { NO_CALENDAR } from '../../../shared/base/time/calendar.js';
import type { Timing } from '../../../shared/base/time/cron-timing.js';
import type { Exhaustive } from '../../../shared/common/fields.js';
import { bool, type Format, list, optional, type ReadOf, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { ID } from '../encoding/shared-formats.js';
import { exceededQuota, submittedBytes } from '../quotas/use.js';
import { ALIAS } from '../repeats/dedupe.js';
import { exceeds } from '../reserves.js';
import { chosenText, type Declared, hasTiming, matches, redeclare } from '../schedules/declared.js';
import { digestOf, TIMING } from '../schedules/format.js';
import { plan } from '../schedules/plan.js';
import type { SetReport } from '../schedules/sets.js';
import { type Schedule, tailKey } from '../schedules/table.js';
import { newTiming, PROBLEM } from '../schedules/types.js';
import type { State } from '../state.js';
import { declare } from './declare.js';
import { answer, limitRefusal } from './result.js';
import { create, rememberId, timingProblem } from './schedule-create.js';
import { removeSchedule } from './schedule-delete.js';
import { type Result, refusalOfId } from './schedule-request.js';
import type { InDigest, NoOption, SingleJobOption, SubmittedSpec } from './spec.js';
import { TEMPLATE } from './spec.js';

const APPLICATION = record({
  namespace: text,
  set: text,
  requestId: ID,
  dryRun: bool,
  /** The functions, besides the declared ones, whose schedules the caller may change and remove. Null: all. */
  permitted: optional(list(text), null),
  schedules: list(
    record({ name: text, fn: text, timing: TIMING as Format<Timing>, paused: bool, job: TEMPLATE }),
  ),
});

type Application = ReadOf<typeof APPLICATION>;

/** A declaration and its existing schedule. */
interface Step {
  readonly declared: Declared;
  readonly schedule: Schedule | null;
  readonly kind: 'created' | 'changed' | 'unchanged';
}

/**
 * Makes the schedules of a set equal to the declared ones, or changes nothing. The state must contain the time zones. Answer:
 * `setReport`. In a refusal, `value` is a `PROBLEM` or 0, `epoch` the position of the declaration, and `seq` the other schedule
 * of a conflict. Only an application that changes a schedule is audited.
 *
 * A repeated request has no effect, because a delayed copy could undo a later request. It reports the changes of its first copy.
 */
export const scheduleApply = declare({
  number: 62,
  fields: APPLICATION,
  answers: 1,
  apply(state, request) {
    const { auditedCall } = state;
    state.auditedCall = null;
    const repetition = answerToRepetition(state, request);
    const result = repetition ?? applySet(state, request);
    const report = repetition !== null || request.dryRun ? undefined : result.setReport;
    const changes = report === undefined ? '' : changesText(report);
    if (changes !== '') {
      state.schedules.reports.add(request.requestId, report!);
      if (auditedCall !== null) state.auditedCall = { ...auditedCall, target: auditedCall.target + changes };
    }
    answer(state, result);
  },
});

/** Returns null for a new request. */
function answerToRepetition(state: State, request: Application): Result | null {
  const { requestId, schedules } = request;
  const tomb = state.dedupe.findId(requestId.a, requestId.b, requestId.c, requestId.d);
  if (tomb === null) return null;
  if (tomb.state !== ALIAS || tomb.digest !== digestOfRequest(request)) return { refusal: 'ID_REUSED' };
  const noChange = { created: [], changed: [], removed: [], unchanged: schedules.map(({ name }) => name) };
  return {
    setReport: { ...(state.schedules.reports.get(requestId) ?? noChange), ids: idsOf(state, request) },
  };
}

function applySet(state: State, request: Application): Result {
  const { namespace, set, requestId, dryRun, schedules } = request;
  const members = state.schedules.ofSet(namespace, set);
  const steps = schedules.map((declared) => stepOf(state, namespace, members, declared));
  const names = new Set(schedules.map(({ name }) => name));
  // The order of `members` differs after a restore.
  const removed = [...members.values()]
    .filter(({ membership }) => !names.has(membership!.name))
    .sort((left, right) => left.seq - right.seq);
  const refusal =
    refusalOfFunctions(request, members) ??
    refusalOfSteps(state, request, steps, removed) ??
    (dryRun ? null : refusalOfId(state, requestId));
  if (refusal !== null) return refusal;
  const named = (kind: Step['kind']): string[] =>
    steps.filter((step) => step.kind === kind).map(({ declared }) => declared.name);
  const report = {
    created: named('created'),
    changed: named('changed'),
    removed: removed.map(({ membership }) => membership!.name),
    unchanged: named('unchanged'),
  };
  if (!dryRun) {
    rememberId(state, requestId, 0, digestOfRequest(request));
    for (const schedule of removed) removeSchedule(state, schedule);
    for (const { kind, schedule, declared } of steps) {
      if (kind === 'created') createMember(state, request, declared);
      else if (kind === 'changed') redeclare(state, schedule!, set, declared);
    }
  }
  return { setReport: { ...report, ids: idsOf(state, request) } };
}

type DigestedSpec = Exhaustive<
  SubmittedSpec,
  InDigest | 'retry' | 'runTimeoutMs' | 'retentionMs',
  NoOption | SingleJobOption
>;

/** Covers no value that the node chooses, so that a repetition at another node has the same digest. */
function digestOfRequest({ namespace, set, schedules }: Application): number {
  const digests = schedules.map(({ name, timing, paused, job }) =>
    digestOf(timing, [
      crc32(`${name}\u0000${chosenText(job.retry)}`),
      Number(paused),
      (job satisfies DigestedSpec).digest,
      job.runTimeoutMs,
      job.retentionMs,
    ]),
  );
  return digestOf(null, [crc32(`${namespace}\u0000${set}`), ...digests]);
}

/** A new name takes over the schedule without a set that has its function and unique key. */
function stepOf(
  state: State,
  namespace: string,
  members: ReadonlyMap<string, Schedule>,
  declared: Declared,
): Step {
  const holder = state.schedules.holder(namespace, declared.fn, declared.job.uniqueKey);
  const schedule = members.get(declared.name) ?? (holder?.membership === null ? holder : null);
  if (schedule === null) return { declared, schedule, kind: 'created' };
  return { declared, schedule, kind: matches(state, schedule, declared) ? 'unchanged' : 'changed' };
}

function refusalOfFunctions(
  { permitted, schedules }: Application,
  members: ReadonlyMap<string, Schedule>,
): Result | null {
  if (permitted === null) return null;
  const known = new Set([...permitted, ...schedules.map(({ fn }) => fn)]);
  if ([...members.values()].every(({ content }) => known.has(content.function))) return null;
  return { refusal: 'WRONG_STATE', value: PROBLEM.uncheckedFunction };
}

function refusalOfSteps(
  state: State,
  request: Application,
  steps: readonly Step[],
  removed: readonly Schedule[],
): Result | null {
  const taken = new Set<string>();
  let growth = -removed.length;
  let bytes = removed.reduce((sum, schedule) => sum - state.schedules.bytesOf(schedule), 0);
  for (const [position, step] of steps.entries()) {
    const { name, fn, job } = step.declared;
    // The edges reject duplicates with a message. Here they would damage the indexes of the table.
    const keys = [`name ${name}`, `id ${tailKey(job)}`];
    if (job.uniqueKey !== '') keys.push(`unique ${fn}\u0000${job.uniqueKey}`);
    const refusal: Result | null = keys.some((key) => taken.has(key))
      ? { refusal: 'INVALID_FIELD' }
      : refusalOfStep(state, request, step);
    if (refusal !== null) return { ...refusal, epoch: position };
    for (const key of keys) taken.add(key);
    if (step.kind === 'created') growth++;
    if (step.kind !== 'unchanged') bytes += submittedBytes(job) - state.schedules.bytesOf(step.schedule);
  }
  const isTooMany =
    growth > 0 && exceeds(state, 'schedulesMax', request.namespace, state.schedules.size, growth);
  const limit = isTooMany ? 'schedulesMax' : exceededQuota(state, request.namespace, 0, bytes);
  return limit && limitRefusal(state, limit);
}

function refusalOfStep(
  state: State,
  { namespace, set }: Application,
  { kind, schedule, declared }: Step,
): Result | null {
  if (kind === 'unchanged') return null;
  const { fn, timing, job } = declared;
  if (job.payloadBlob !== null) return { refusal: 'INVALID_FIELD' };
  if (job.payloadBytes > state.settings.payloadBytesMax) return limitRefusal(state, 'payloadBytesMax');
  if (schedule === null && state.schedules.bySameTail(job) !== null) return { refusal: 'ID_REUSED' };
  // Another holder in the same set is removed, or gets another key.
  const holder = state.schedules.holder(namespace, fn, job.uniqueKey);
  if (holder !== null && holder !== schedule && holder.membership?.set !== set)
    return { refusal: 'ID_REUSED', value: PROBLEM.uniqueKeyTaken, seq: holder.seq };
  if (schedule !== null && hasTiming(schedule, timing)) return null;
  const problem = timingProblem(state, newTiming(state.level, timing), state.wall);
  // A declaration must stay valid after its last time, for example for a new cluster.
  const hasEnded = problem === PROBLEM.noTime && timing.endWall !== 0;
  return problem === 0 || hasEnded ? null : { refusal: 'INVALID_FIELD', value: problem };
}

function createMember(state: State, { namespace, set }: Application, declared: Declared): void {
  const { name, fn, timing, paused, job } = declared;
  const schedule = create(state, { namespace, fn, calendar: NO_CALENDAR, job });
  Object.assign(schedule.ensureExtras(), {
    timing: newTiming(state.level, timing),
    key: job.key,
    paused,
    anchorWall: state.wall,
  });
  state.schedules.setNames(schedule, fn, job.uniqueKey, { set, name, paused });
  plan(state, schedule);
}

function idsOf(state: State, { namespace, set, schedules }: Application): SetReport['ids'] {
  const members = state.schedules.ofSet(namespace, set);
  return schedules.flatMap(({ name }) => (members.has(name) ? [[name, members.get(name)!.id] as const] : []));
}

/** The end of the target in the audit record; '' if nothing was changed. */
function changesText(report: SetReport): string {
  return (['removed', 'changed', 'created'] as const)
    .filter((kind) => report[kind].length > 0)
    .map((kind) => ` ${kind}=${JSON.stringify(report[kind].join(', '))}`)
    .join('');
}
