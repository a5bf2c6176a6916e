import { recordOf } from '../jobs/record.js';
import { ALIAS } from '../repeats/dedupe.js';
import type { State } from '../state.js';
import { type JobId, mixId } from '../tables/hash.js';

/** Returns the seq of the job, 0 if the namespace has no such job. */
export function findJob(state: State, namespace: string, id: JobId): number {
  const seq = state.ids.find(mixId(id.a, id.b, id.c, id.d), id, state.idMatches);
  if (seq === 0) return 0;
  const fn = recordOf(state, seq).fn;
  return fn.namespace === namespace && !fn.dropped ? seq : 0;
}

/** Seq of a job whose record is gone but whose id is still remembered; 0: none. Searches all namespaces. */
export function findTombstone(state: State, id: JobId): number {
  const tomb = state.dedupe.findId(id.a, id.b, id.c, id.d);
  return tomb === null || tomb.state === ALIAS ? 0 : tomb.seq;
}
