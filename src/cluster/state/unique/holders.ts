import type { SubmittedSpec } from '../commands/spec.js';
import type { FunctionState } from '../functions.js';
import { decisionOf } from '../groups/conditions.js';
import type { Condition } from '../groups/format.js';
import { addGuest, mayAwait, takesGuests } from '../groups/guests.js';
import { recount } from '../groups/lifecycle.js';
import { groupOf } from '../groups/members.js';
import type { Group } from '../groups/table.js';
import { type After, endOf } from '../groups/types.js';
import { SUCCEEDED } from '../jobs/fields.js';
import { findRecord, type JobRecord, recordOf } from '../jobs/record.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import { purgeEarly } from '../sweeps/purge.js';
import type { FunctionName } from '../tables/function-order.js';
import { mixText } from '../tables/hash.js';
import type { Disposition } from '../types.js';

/** Keeps the conditions of a job within their format. */
const FOLLOWED_MAX = 100;
const NONE: readonly number[] = [];

/** What the unique key makes of a submission. */
export interface Joining {
  disposition: Disposition;
  /** The job that the submission joins or replaces; 0: none. */
  seq: number;
  /** For a new job: the jobs for whose end it waits, and the waiting job that it supersedes; 0: none. */
  follows: readonly number[];
  supersedes: number;
}

/**
 * Seq of the function's live job with this unique key, 0: none. There can be several: a running job and its follower, or after the
 * retry of a job that stopped its key. The newest is returned, because their order in the index differs between replicas.
 */
export function uniqueHolder(state: State, fn: FunctionState, uniqueKey: string): number {
  return uniqueKey === '' ? 0 : (holdersOf(state, fn, uniqueKey).at(-1) ?? 0);
}

/** Oldest first. */
function holdersOf(state: State, fn: FunctionState, uniqueKey: string): number[] {
  const seqs: number[] = [];
  state.uniqueKeys.find(mixText(uniqueKey, fn.id), uniqueKey, (key, seq) => {
    const job = recordOf(state, seq);
    if (job.fn === fn && job.extras?.uniqueKey === key) seqs.push(seq);
    return false;
  });
  return seqs.sort((a, b) => a - b);
}

/** As `uniqueHolder`, but first removes a job that a running purge selects. A later submission must not be lost with it. */
export function jobToJoin(state: State, fn: FunctionState, uniqueKey: string): number {
  const seq = uniqueHolder(state, fn, uniqueKey);
  const isPurged = seq !== 0 && state.level >= SINCE.purgeBeforeJoin && purgeEarly(state, fn, seq);
  return isPurged ? jobToJoin(state, fn, uniqueKey) : seq;
}

/** Decides whether a submission creates a job, joins one or replaces its content. */
export function decideJoining(
  state: State,
  names: FunctionName,
  fn: FunctionState | null,
  spec: SubmittedSpec,
  into: Joining,
): void {
  const holder = fn === null ? 0 : jobToJoin(state, fn, spec.uniqueKey);
  const unique = spec.relations?.unique ?? null;
  into.seq = holder;
  into.follows = NONE;
  into.supersedes = 0;
  let isReplaced = false;
  if (unique !== null && holder === 0) {
    if (unique.windowMs !== 0)
      into.seq = state.windows.find(names, spec.uniqueKey, state.elapsedUs)?.seq ?? 0;
  } else if (unique !== null) {
    const job = recordOf(state, holder);
    const { token, attempt, isAhead } = job;
    const holders =
      state.level < SINCE.joinsWithinGroup
        ? [holder]
        : holdersOf(state, fn!, spec.uniqueKey).slice(-FOLLOWED_MAX);
    const group = state.groups.find(names.namespace, spec.relations!.groupId);
    // The worker of a reserved job already has its payload. New content gets all its attempts, in a job of its own.
    if ((token !== 0 && unique.waiting) || (isAhead && unique.replace)) into.follows = holders;
    else if (token === 0 && unique.replace) {
      isReplaced =
        attempt === 0 && !job.hasSteps && hasSameFate(state, job, group, spec.relations!.after, holders);
      if (!isReplaced && maySupersede(state, job, group)) into.supersedes = holder;
      if (!isReplaced) into.follows = holders.filter((seq) => seq !== into.supersedes);
    }
    if (into.follows.length + into.supersedes !== 0) into.seq = 0;
  }
  into.disposition = into.seq === 0 ? 'created' : isReplaced ? 'replaced' : 'coalesced';
}

/** False if the job has another group than the new content, or waits for something that the new content does not wait for. */
function hasSameFate(
  state: State,
  job: JobRecord,
  group: Group | null,
  after: readonly After[],
  holders: readonly number[],
): boolean {
  if (state.level < SINCE.replacementTakesOptions) return true;
  const isHost = group !== null && takesGuests(state, group);
  const becomesGuest = isHost && !maySupersede(state, job, group);
  // A new member that followed these jobs could wait for its own group.
  if (isHost && holders.some((seq) => (becomesGuest || seq !== job.seq) && !mayAwait(state, group, seq)))
    return true;
  const isHarmless = (own: Condition): boolean =>
    after.some(({ id, on }) => id === own.id && on === own.on) ||
    (own.on === 'ended' && holders.includes(own.seq)) ||
    (endOf(own.on) !== 'failed' && decisionOf(state, own) === 'met');
  return (groupOf(state, job) === group || becomesGuest) && (job.ties?.after ?? []).every(isHarmless);
}

/** A member gives its place only to a job for which its group also waits, and a guest to none. */
function maySupersede(state: State, job: JobRecord, newGroup: Group | null): boolean {
  if (state.guests.has(job.seq)) return false;
  const group = groupOf(state, job);
  return state.level < SINCE.joinsWithinGroup || group === null || newGroup?.isWithin(group) === true;
}

/**
 * True if the submission of a member would join a job whose outcome its group would not see, or would wait behind a waiting job of
 * another group, which could form a cycle. A success needs no waiting, unless the group collects results.
 */
export function needsOutsider(
  state: State,
  namespace: string,
  { relations }: SubmittedSpec,
  { seq, follows }: Joining,
): boolean {
  const group =
    relations && state.level >= SINCE.joinsWithinGroup
      ? state.groups.find(namespace, relations.groupId)
      : null;
  if (group === null || takesGuests(state, group)) return false;
  const isMember = (job: JobRecord): boolean => groupOf(state, job)?.isWithin(group) === true;
  if (seq === 0)
    return follows.map((one) => recordOf(state, one)).some((job) => job.token === 0 && !isMember(job));
  const job = findRecord(state, seq);
  if (job !== null) return !isMember(job) && (group.keep || job.state !== SUCCEEDED);
  return (
    group.keep || (state.dedupe.findSeq(seq)?.state !== SUCCEEDED && !mayHaveBeenMember(state, group, seq))
  );
}

/** The group of a deleted job is unknown. Only a job from the time of the members can have been one of them. */
function mayHaveBeenMember(state: State, { seq: first, lastMember, counts }: Group, seq: number): boolean {
  return seq > first && seq <= lastMember && (state.dedupe.findSeq(seq) === null || counts.failed > 0);
}

/** Records that the submission of a member has joined the job `seq`, of which only its window may be left. */
export function joinForGroup(
  state: State,
  group: Group,
  fn: FunctionName,
  uniqueKey: string,
  seq: number,
): void {
  recount(state, group, null, 'coalesced');
  if (!takesGuests(state, group)) return;
  const job = findRecord(state, seq);
  if (job !== null) addGuest(state, group, job);
  else if (
    state.windows.find(fn, uniqueKey, state.elapsedUs)?.state !== SUCCEEDED &&
    !mayHaveBeenMember(state, group, seq)
  )
    recount(state, group, null, 'failed');
}

/** The job with the same unique key that waits for the end of this one, and can take its place. */
export function followerOf(state: State, job: JobRecord): JobRecord | null {
  if (state.predecessors.get(job.seq) === undefined) return null;
  const newest = uniqueHolder(state, job.fn, job.extras?.uniqueKey ?? '');
  const follower = newest > job.seq ? recordOf(state, newest) : null;
  if (!follower?.ties?.after.some(({ seq }) => seq === job.seq)) return null;
  return maySupersede(state, job, groupOf(state, follower)) ? follower : null;
}

export function supersededBy({ id }: JobRecord): string {
  return `job ${id} has the same unique key and is newer`;
}

/** See `Core.seqOfUnique`. */
export function seqOfUnique(
  state: State,
  namespace: string,
  uniqueKey: string,
  among?: (fn: string) => boolean,
): number {
  for (const fn of state.functions.all()) {
    if (fn.namespace !== namespace || fn.live === 0) continue;
    const seq = uniqueHolder(state, fn, uniqueKey);
    if (seq !== 0 && among?.(fn.name) !== false) return seq;
  }
  return 0;
}
