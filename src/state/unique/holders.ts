import type { SubmittedSpec } from '../commands/spec.js';
import type { FunctionState } from '../functions.js';
import { type JobRecord, recordOf } from '../jobs/record.js';
import { CORRECTED_LEVEL } from '../levels.js';
import { purgeEarly } from '../purge.js';
import type { State } from '../state.js';
import type { FunctionName } from '../tables/function-order.js';
import { mixText } from '../tables/hash.js';
import type { Disposition } from '../types.js';

/** Code of a job whose place a newer job with the same unique key has taken. */
export const SUPERSEDED = 'SUPERSEDED';

/** What the unique key makes of a submission. */
export interface Joining {
  disposition: Disposition;
  /** The job that the submission joins or replaces; 0: none. */
  seq: number;
  /** For a new job: the job with a lease for whose end it waits, and the waiting job that it supersedes; 0: none. */
  follows: number;
  supersedes: number;
}

/**
 * Seq of the function's live job with this unique key, 0: none. There can be several: a running job and its follower, or after the
 * retry of a job that stopped its key. The newest is returned, because their order in the index differs between replicas.
 */
export function uniqueHolder(state: State, fn: FunctionState, uniqueKey: string): number {
  if (uniqueKey === '') return 0;
  let newest = 0;
  state.uniqueKeys.find(mixText(uniqueKey, fn.id), uniqueKey, (key, seq) => {
    const job = recordOf(state, seq);
    if (seq > newest && job.fn === fn && job.extras?.uniqueKey === key) newest = seq;
    return false;
  });
  return newest;
}

/** As `uniqueHolder`, but first removes a job that a running purge selects. A later submission must not be lost with it. */
function jobToJoin(state: State, fn: FunctionState, uniqueKey: string): number {
  const seq = uniqueHolder(state, fn, uniqueKey);
  const isPurged = seq !== 0 && state.level >= CORRECTED_LEVEL && purgeEarly(state, fn, seq);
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
  into.follows = 0;
  into.supersedes = 0;
  let isReplaced = false;
  if (unique !== null && holder === 0) {
    if (unique.windowMs !== 0)
      into.seq = state.windows.find(names, spec.uniqueKey, state.elapsedUs)?.seq ?? 0;
  } else if (unique !== null) {
    const { token, attempt, isAhead } = recordOf(state, holder);
    // The worker of a reserved job already has its payload. New content gets all its attempts, in a job of its own.
    if ((token !== 0 && unique.waiting) || (isAhead && unique.replace)) into.follows = holder;
    else if (token === 0 && unique.replace && attempt > 0) into.supersedes = holder;
    else isReplaced = token === 0 && unique.replace;
    if (into.follows + into.supersedes !== 0) into.seq = 0;
  }
  into.disposition = into.seq === 0 ? 'created' : isReplaced ? 'replaced' : 'coalesced';
}

/** The job with the same unique key that waits for the end of this one. */
export function followerOf(state: State, job: JobRecord): JobRecord | null {
  if (state.predecessors.get(job.seq) === undefined) return null;
  const newest = uniqueHolder(state, job.fn, job.extras?.uniqueKey ?? '');
  const follower = newest > job.seq ? recordOf(state, newest) : null;
  return follower?.ties?.after.some(({ seq }) => seq === job.seq) ? follower : null;
}

export function supersededBy({ id }: JobRecord): string {
  return `job ${id} has the same unique key and is newer`;
}
