import type { ByteReader } from '../../../shared/base/bytes.js';
import { blobLimit, blobRefusal } from '../blobs/blob-claims.js';
import { SPEC_FLAG } from '../encoding/codec.js';
import { isKeyInUse, keysFull } from '../flow/job-steps.js';
import { CACHED_KEYS, PREFETCHED, prefetchSubmissions } from '../flow/prefetch.js';
import { costIn } from '../flow/shared.js';
import type { FunctionState } from '../functions.js';
import { isYoungerThanGroup, type Pending, relationsDenial, relationsLimit } from '../groups/admission.js';
import { recordOf } from '../jobs/record.js';
import { recordSubmitter } from '../jobs/waiters.js';
import { exceededQuota, payloadBytes, submittedBytes } from '../quotas/use.js';
import { ALIAS, Dedupe } from '../repeats/dedupe.js';
import { repeats, repetitionDigestOfJob } from '../repeats/repetition.js';
import { exceeds, functionsLimit } from '../reserves.js';
import type { State } from '../state.js';
import { isLockedByOwner } from '../steps/suspension.js';
import type { FunctionName } from '../tables/function-order.js';
import { type JobId, mixId } from '../tables/hash.js';
import type { PriorityRank, Refusal } from '../types.js';
import { decideJoining, needsOutsider } from '../unique/holders.js';
import { acceptSubmission, submitterWaits } from './accept.js';
import { checkFailures } from './failure-room.js';
import { type StateLimit, valueOfLimit } from './result.js';
import { SubmittedSpec } from './spec.js';
import { checkTurn, takeTurn } from './turns.js';
import {
  answerSubmission,
  newVerdict,
  QUEUE_LIMIT,
  REPLACED,
  refuseByLimit,
  refuseOutsider,
  setVerdict,
  type Verdict,
} from './verdict.js';

/** Maximum time by which the timestamp in an id may be ahead of the cluster's wall clock, ms. */
const FUTURE_MS = 60_000;

const specs = Array.from({ length: PREFETCHED }, () => new SubmittedSpec());
const verdict = newVerdict();

/** Submits jobs of one function, each independent of the others. */
export function submit(state: State, reader: ByteReader): void {
  const namespace = reader.string();
  const name = reader.string();
  const names = { namespace, name };
  let fn = state.functions.find(namespace, name);
  const group = (fn?.flow?.keys ?? 0) > CACHED_KEYS ? PREFETCHED : 1;
  for (let left = reader.u32(); left > 0; left -= group) {
    const count = Math.min(left, group);
    for (let i = 0; i < count; i++) specs[i]!.read(reader);
    if (count > 1) prefetchSubmissions(state, fn!.id, specs, count);
    for (let i = 0; i < count; i++) {
      const spec = specs[i]!;
      const answer = verdict;
      if (!isKnownId(state, names, spec, answer)) {
        checkSubmission(state, names, fn, spec, answer);
        if (spec.turn !== null) checkTurn(state, namespace, spec.turn, answer);
        if (answer.refusal === null) {
          if (spec.turn !== null) takeTurn(state, namespace, spec.turn);
          fn ??= state.functions.create(namespace, name);
          acceptSubmission(state, fn, spec, answer);
          continue;
        }
      } else if (answer.refusal === null) {
        recordSubmitter(state, answer.seq, submitterWaits(spec));
      }
      answerSubmission(state, answer);
    }
  }
}

/**
 * Returns true if an earlier submission had the same id, and then sets the verdict. The verdict is the existing job for a
 * repetition, otherwise the refusal ID_REUSED.
 */
export function isKnownId(state: State, fn: FunctionName, spec: SubmittedSpec, into: Verdict): boolean {
  const seq = state.ids.find(mixId(spec.a, spec.b, spec.c, spec.d), spec, state.idMatches);
  if (seq !== 0) {
    const same = repeats(state, fn, spec, repetitionDigestOfJob(state, recordOf(state, seq)));
    return setVerdict(into, 'same-id', seq, same ? null : 'ID_REUSED');
  }
  const tomb = state.dedupe.findId(spec.a, spec.b, spec.c, spec.d);
  if (tomb === null) return false;
  const disposition = tomb.state !== ALIAS ? 'same-id' : tomb.outcome === REPLACED ? 'replaced' : 'coalesced';
  return setVerdict(into, disposition, tomb.seq, repeats(state, fn, spec, tomb.digest) ? null : 'ID_REUSED');
}

/** Checks a submission with an unknown id. Sets the verdict: create a job, join one, or refuse. */
export function checkSubmission(
  state: State,
  names: FunctionName,
  fn: FunctionState | null,
  spec: SubmittedSpec,
  into: Verdict,
  pending?: Pending,
): void {
  const refusal = idRefusal(state, spec);
  if (refusal !== null && !(refusal === 'ID_TOO_OLD' && isYoungerThanGroup(state, names.namespace, spec))) {
    setVerdict(into, 'created', 0, refusal);
    return;
  }
  const denial = spec.relations && relationsDenial(state, names, spec.relations, pending);
  if (denial === null) checkRoom(state, names, fn, spec, into);
  else Object.assign(into, denial, { disposition: 'created', seq: 0 });
}

/**
 * Checks the timestamp of an unknown id. An id from before the dedupe window is refused, because it may have been accepted and
 * forgotten since. Null: the id is accepted.
 */
export function idRefusal(state: State, id: JobId): Refusal | null {
  const time = Dedupe.time(id.a, id.b);
  if (time > state.wall + FUTURE_MS) return 'ID_IN_FUTURE';
  return time < state.dedupe.horizon(state.wall, state.settings) ? 'ID_TOO_OLD' : null;
}

/** Checks the limits, the unique key and the blob of a submission. Sets the verdict: create a job, join one, or refuse. */
export function checkRoom(
  state: State,
  names: FunctionName,
  fn: FunctionState | null,
  spec: SubmittedSpec,
  into: Verdict,
): void {
  const { settings } = state;
  const { namespace } = names;
  const shared = fn?.flow?.shared;
  setVerdict(into, 'created', 0, null);
  if (spec.payloadBytes > settings.payloadBytesMax) {
    refuseByLimit(into, 'payloadBytesMax', settings.payloadBytesMax);
  } else if (shared?.settings.costMax && costIn(shared, spec.body) > shared.settings.costMax) {
    refuseByLimit(into, 'sharedCostMax', shared.settings.costMax);
  } else if (
    fn !== null &&
    spec.relations !== null &&
    isLockedByOwner(state, fn, spec.key, spec.relations.groupId)
  ) {
    Object.assign(into, { refusal: 'INVALID_FIELD', limit: 'locked' });
  } else if (!state.dedupe.makeRoom(state.wall, settings, 1)) {
    refuseByLimit(into, 'dedupeEntriesMax', settings.dedupeEntriesMax);
  } else {
    decideJoining(state, names, fn, spec, into);
    const ownLimit = namespaceLimit(state, names, fn, spec, into);
    if (spec.uniqueKey !== '' && needsOutsider(state, namespace, spec, into)) {
      refuseOutsider(into);
    } else if (ownLimit !== null) {
      refuseByLimit(into, ownLimit, valueOfLimit(state, ownLimit));
    } else if (into.seq !== 0) {
      // Within an all-or-nothing command, the rules for the unique key can still lead to a new job.
      if (spec.relations?.unique) checkBlob(state, spec, into);
    } else if (exceeds(state, 'jobsMax', namespace, countedJobs(state, null))) {
      refuseByLimit(into, 'jobsMax', settings.jobsMax);
    } else if (fn !== null && countedJobs(state, fn) >= settings.jobsPerFunctionMax) {
      refuseByLimit(into, 'jobsPerFunctionMax', settings.jobsPerFunctionMax);
    } else if (fn !== null && queueFull(state, fn, spec, 0)) {
      refuseByLimit(into, QUEUE_LIMIT, jobsMaxFor(fn, spec));
    } else if (spec.key !== '' && keysFull(state, namespace) && !isKeyInUse(state, fn, spec.key)) {
      refuseByLimit(into, 'keysMax', settings.keysMax);
    } else {
      const limit = spec.relations && relationsLimit(state, namespace, fn, spec, into.follows);
      if (limit !== null) refuseByLimit(into, limit, settings[limit]);
      else checkBlob(state, spec, into);
      if (into.refusal === null) checkFailures(state, fn, spec, into);
    }
  }
}

/** Returns the quota, or the limit on functions, that has no room for what the verdict adds; null: none. */
function namespaceLimit(
  state: State,
  { namespace, name }: FunctionName,
  fn: FunctionState | null,
  spec: SubmittedSpec,
  { seq, disposition }: Verdict,
): StateLimit | null {
  if (disposition === 'replaced')
    return exceededQuota(
      state,
      namespace,
      0,
      submittedBytes(spec) - payloadBytes(state, recordOf(state, seq)),
    );
  if (seq !== 0) return null;
  const isNew = fn === null && state.functions.find(namespace, name) === null;
  return (
    (isNew ? functionsLimit(state, namespace) : null) ??
    exceededQuota(state, namespace, 1, submittedBytes(spec))
  );
}

function checkBlob(state: State, { payloadBlob }: SubmittedSpec, into: Verdict): void {
  if (payloadBlob === null) return;
  const limit = blobLimit(state, payloadBlob);
  if (limit !== null) refuseByLimit(into, limit, state.settings[limit]);
  else into.refusal = blobRefusal(state, payloadBlob);
}

/** Maximum number of live jobs in the queue for a submission of this priority; 0: no limit. */
export function jobsMaxFor(fn: FunctionState, spec: SubmittedSpec): number {
  return fn.jobsMax[(spec.flags & SPEC_FLAG.priority) as PriorityRank];
}

/**
 * True if the queue has reached its limit for the priority of this submission. Live jobs of all priorities count towards that
 * limit, and so do the `more` jobs that the same command has accepted already.
 */
export function queueFull(state: State, fn: FunctionState, spec: SubmittedSpec, more: number): boolean {
  const limit = jobsMaxFor(fn, spec);
  return limit !== 0 && countedJobs(state, fn) + more >= limit;
}

export function liveJobs(state: State): number {
  return state.byState[0]! + state.byState[1]! + state.byState[2]!;
}

/**
 * Number of live jobs of the function, or of the cluster (null), that count towards limits. Returns 0 after a restore with
 * damaged pages. The rest of the log is then applied without assigning jobs, so jobs that had ended in the cluster stay live. If
 * they counted, a limit could refuse jobs that the cluster had accepted.
 */
export function countedJobs(state: State, fn: FunctionState | null): number {
  if (state.lostData !== null) return 0;
  return fn === null ? liveJobs(state) : fn.live;
}
