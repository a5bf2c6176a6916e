import { IMPORT_KEY_PREFIX } from '../../../shared/base/text/import-key.js';
import type { SubmittedSpec } from '../commands/spec.js';
import { ulidOf } from '../encoding/ulid-words.js';
import type { FunctionState } from '../functions.js';
import { jobId } from '../inspect/by-id.js';
import { findRecord, recordOf } from '../jobs/record.js';
import { SINCE } from '../levels.js';
import { Dedupe } from '../repeats/dedupe.js';
import { exceeds } from '../reserves.js';
import type { State } from '../state.js';
import type { FunctionName } from '../tables/function-order.js';
import { mixId } from '../tables/hash.js';
import type { Refusal, Settings } from '../types.js';
import { ancestorKeysOf } from './ancestors.js';
import { type Condition, FROM_ACCEPTANCE, type Ties } from './format.js';
import { groupOf } from './members.js';
import { rolesOf } from './roles.js';
import { type Group, reaches } from './table.js';
import { type After, GROUP_FUNCTIONS_MAX, type Objection, type Reach, type Relations } from './types.js';

/* Checks the group and the conditions of a submission, and turns them into the ties of its cohort. */

/** Stands for the seq of a job that is not created yet. */
const NEW = Number.POSITIVE_INFINITY;

export interface Denial {
  readonly refusal: Refusal;
  readonly limit: Objection | keyof Settings;
  readonly limitValue: number;
}

/** The earlier new jobs of an all-or-nothing command, by id, with the groups that they will join. */
export type Pending = ReadonlyMap<string, Group | null>;

interface Found {
  readonly condition: Condition;
  /** The group that contains the predecessor. Undefined: it has no record, and so can never wait again. */
  readonly within: Group | null | undefined;
}

function findPredecessor(state: State, namespace: string, after: After, reach: Reach): Found | null {
  if (after.isGroup) {
    const group = state.groups.find(namespace, after.id, reach);
    return group && { condition: { ...after, seq: group.seq }, within: group.parent };
  }
  const id = jobId(after.id);
  // The tombstone can also be that of a submission which joined the job.
  const seq =
    state.ids.find(mixId(id.a, id.b, id.c, id.d), id, state.idMatches) ||
    (state.dedupe.findId(id.a, id.b, id.c, id.d)?.seq ?? 0);
  const job = findRecord(state, seq);
  if (job === null) {
    const tomb = state.dedupe.findSeq(seq);
    if (tomb === null || !tomb.mayBelongTo(namespace)) return null;
    return { condition: { ...after, id: ulidOf((word) => tomb.id(word)), seq }, within: undefined };
  }
  if (job.fn.namespace !== namespace || !reaches(reach, job.fn.name)) return null;
  return { condition: { ...after, id: job.id, seq }, within: groupOf(state, job) };
}

/**
 * A job waits only for older jobs, but a group waits for younger ones. No cycle can form if, at the first difference between the
 * two paths of groups, the predecessor has the older element.
 */
export function mayWait(member: Group | null, within: Group | null, seq: number): boolean {
  const own = (member?.path ?? []).map((group) => group.seq);
  const other = [...(within?.path ?? []).map((group) => group.seq), seq];
  const at = other.findIndex((element, i) => element !== own[i]);
  return at >= 0 && (at === own.length || other[at]! < own[at]!);
}

/** Returns null if the group and the predecessors allow the submission. */
export function relationsDenial(
  state: State,
  { namespace, name }: FunctionName,
  { groupId, after, readable, writable }: Relations,
  pending?: Pending,
): Denial | null {
  const deny = (refusal: Refusal, limit: Objection, limitValue = 0): Denial => ({
    refusal,
    limit,
    limitValue,
  });
  const group = groupId === '' ? null : state.groups.find(namespace, groupId, writable);
  if (group === null && groupId !== '') return deny('NOT_FOUND', 'group');
  if (group !== null) {
    if (group.hasEnded || group.isCancelled) return deny('WRONG_STATE', 'group');
    const { functions } = group.path[0]!;
    if (functions.length >= GROUP_FUNCTIONS_MAX && !functions.includes(name))
      return deny('INVALID_FIELD', 'functions');
  }
  for (const [at, one] of after.entries()) {
    if (one.id === '') continue;
    const found = findPredecessor(state, namespace, one, readable);
    if (found !== null && findRecord(state, found.condition.seq)?.ties?.isTemplate)
      return deny('INVALID_FIELD', 'template', at);
    const within = found !== null ? found.within : one.isGroup ? undefined : pending?.get(one.id);
    if (within === undefined && found === null) return deny('NOT_FOUND', 'after', at);
    if (within !== undefined && !mayWait(group, within, found?.condition.seq ?? NEW))
      return deny('INVALID_FIELD', 'cycle', at);
  }
  return null;
}

/** Returns the limit that a new job with these relations would exceed. None after damage, for the reason given at `countedJobs`. */
export function relationsLimit(
  state: State,
  namespace: string,
  fn: FunctionState | null,
  spec: SubmittedSpec,
  follows: readonly number[],
): keyof Settings | null {
  const { groups, cohorts } = state;
  const { groupId, unique } = spec.relations!;
  if (state.lostData !== null) return null;
  if (exceeds(state, 'keptJobsMax', namespace, groups.keptJobs) && groups.find(namespace, groupId)?.keep)
    return 'keptJobsMax';
  const { size, ofImports } = state.windows;
  if (
    unique?.windowMs &&
    exceeds(state, 'windowsMax', namespace, isOfImport(state, spec) ? ofImports : size - ofImports)
  )
    return 'windowsMax';
  const ties = exceeds(state, 'cohortsMax', namespace, cohorts.liveWeight)
    ? tiesOf(state, namespace, spec, follows)
    : null;
  if (ties === null) return null;
  const keyId = spec.key === '' ? 0 : fn && state.keys.find(fn.id, spec.key)?.id;
  const shared = fn === null || typeof keyId !== 'number' ? undefined : cohorts.find(fn.id, keyId, '', ties);
  return (shared?.live ?? 0) > 0 ? null : 'cohortsMax';
}

/** True if the window of this submission counts among those of imports. A large import then leaves room for idempotency keys. */
export function isOfImport(state: State, { uniqueKey }: Pick<SubmittedSpec, 'uniqueKey'>): boolean {
  return state.level >= SINCE.importWindows && uniqueKey.startsWith(IMPORT_KEY_PREFIX);
}

/** Null if the job needs none. `follows`: the jobs with the same unique key for which the new one waits. */
export function tiesOf(
  state: State,
  namespace: string,
  spec: SubmittedSpec,
  follows: readonly number[],
): Ties | null {
  const { groupId, after, unique, readable } = spec.relations!;
  const windowMs = !unique?.windowMs ? 0 : unique.fromEnd ? unique.windowMs : FROM_ACCEPTANCE;
  if (groupId === '' && after.length + follows.length === 0 && windowMs === 0) return null;
  // A predecessor that is missing now was lost since the check. The seq 0 makes it count as failed.
  const conditions = after
    .filter(({ id }) => id !== '')
    .map((one) => findPredecessor(state, namespace, one, null)?.condition ?? { ...one, seq: 0 });
  const group = state.groups.find(namespace, groupId);
  const { cleanUpDepth, isStep } = rolesOf(state, group, conditions);
  for (const seq of follows)
    conditions.push({ isGroup: false, id: recordOf(state, seq).id, on: 'ended', seq });
  const ties: Ties = {
    groupSeq: group?.seq ?? 0,
    groupId,
    after: conditions,
    delayMs: after.length === 0 ? 0 : spec.delayMs,
    windowMs,
    readable: conditions.length === 0 ? null : readable,
    cleanUpDepth,
    isStep,
    isTemplate: after.some(({ on }) => on === 'each'),
    isChild: state.level >= SINCE.protectedChildren && Boolean(group?.ownerSeq),
    ancestorKeys: null,
  };
  const hasParent = state.level >= SINCE.ancestorKeys && (ties.isChild || ties.isTemplate);
  return hasParent ? { ...ties, ancestorKeys: ancestorKeysOf(state, ties) } : ties;
}

/** True if an open group with `keep` would know the id of this job, had it been accepted before. */
export function isYoungerThanGroup(state: State, namespace: string, spec: SubmittedSpec): boolean {
  const group = spec.relations === null ? null : state.groups.find(namespace, spec.relations.groupId);
  if (group === null || !group.isOpen || !group.keep) return false;
  const { lostResults, lostOthers, coalesced } = group.counts;
  if (lostResults + lostOthers + coalesced > 0) return false;
  return Dedupe.time(spec.a, spec.b) >= group.path[0]!.createdWall;
}
