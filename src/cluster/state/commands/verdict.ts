import type { FailureLimit } from '../limits.js';
import type { State } from '../state.js';
import type { Disposition, Objection, Refusal } from '../types.js';
import type { Joining } from '../unique/holders.js';
import type { StateLimit } from './result.js';

/** In the tombstone of a submission that replaced the content of a job, this stands in place of the digest of an outcome. */
export const REPLACED = 1;

/** Name of the limit that is set for a single queue. The other limits are settings of the cluster. */
export const QUEUE_LIMIT = 'queueJobsMax';

/** Decision about a submission. `seq` is the existing or newly created job; 0: none. */
export interface Verdict extends Joining {
  refusal: Refusal | null;
  limit: StateLimit | typeof QUEUE_LIMIT | FailureLimit | 'sharedCostMax' | Objection | '';
  limitValue: number;
}

export function newVerdict(): Verdict {
  return {
    disposition: 'created',
    refusal: null,
    limit: '',
    limitValue: 0,
    seq: 0,
    follows: [],
    supersedes: 0,
  };
}

export function setVerdict(
  into: Verdict,
  disposition: Disposition,
  seq: number,
  refusal: Refusal | null,
): true {
  into.disposition = disposition;
  into.seq = seq;
  into.refusal = refusal;
  into.limit = '';
  into.limitValue = 0;
  return true;
}

/** Refuses the submission because of this limit. */
export function refuseByLimit(into: Verdict, limit: Verdict['limit'], value: number): void {
  setVerdict(into, 'created', 0, 'LIMIT_REACHED');
  into.limit = limit;
  into.limitValue = value;
}

/** Refuses a member whose unique key belongs to a job outside its group. */
export function refuseOutsider(into: Verdict): void {
  setVerdict(into, 'created', 0, 'WRONG_STATE');
  into.limit = 'outsider';
}

/** Reports the verdict as the next answer of the current batch. */
export function answerSubmission(state: State, answer: Verdict): void {
  const position = state.position++;
  if (!state.wantsAnswers) return;
  const { disposition, seq, refusal, limit, limitValue } = answer;
  state.effects.submitted(position, disposition, refusal === null ? seq : 0, refusal, limit, limitValue);
}
