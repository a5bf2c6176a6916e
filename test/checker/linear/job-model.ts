import { isLossCode } from '../ending.js';
import type { SeenJob, SeenState, Settle } from '../history.js';
import { isFinalState } from '../job-history.js';
import type { Model, Operation } from './linearize.js';

/**
 * Model of a job for the linearizability check. The cluster also changes a job without a call: from scheduled to queued, from
 * queued to running, back when a lease is lost, and to its end when no attempts are left. Any of these changes may have happened
 * before a call. The model does not enumerate them: a state stands for all states that can follow from it without a call, and
 * each call selects the one that it observed.
 *
 * Attempts: a lease adds one. If the lease was released or snoozed, or never reached its worker, this attempt is subtracted again. An
 * attempt that failed or was lost with its worker stays counted.
 */
export type JobState =
  | { readonly phase: 'absent' }
  | {
      readonly phase: 'live';
      readonly kind: 'scheduled' | 'queued' | 'running';
      readonly attempt: number;
      /** Token of the current lease; 0: none, or one that was not observed. */
      readonly token: number;
      /** True if the lease `token` was reserved ahead, and no read has shown its start. */
      readonly isAhead?: boolean;
      /** Largest observed token. */
      readonly granted: number;
      readonly cancelling: boolean;
      /** The last outcome that was applied, which may be repeated; '' for none. */
      readonly settled: string;
    }
  | {
      readonly phase: 'ended';
      readonly state: SeenState;
      readonly result: string;
      /** Null: not known yet. */
      readonly errorCode: string | null;
      /** Null: not known yet. */
      readonly attempt: number | null;
      readonly granted: number;
      readonly settled: string;
    }
  /** The job was deleted, or its retention has passed. */
  | { readonly phase: 'gone'; readonly settled: string };

type Live = Extract<JobState, { phase: 'live' }>;

export interface JobCall extends Operation {
  readonly call:
    | { readonly kind: 'submit'; readonly delayed: boolean; readonly answer: 'created' | 'same-id' | 'none' }
    /** Another submission was coalesced with this job, so the job was live. */
    | { readonly kind: 'joined' }
    /** `mayBeGone`: the job may have been deleted, or its retention may have passed. */
    | { readonly kind: 'seen'; readonly seen: SeenJob | 'absent'; readonly mayBeGone: boolean }
    | {
        readonly kind: 'granted';
        readonly token: number;
        readonly attempt: number;
        readonly isAhead: boolean;
      }
    | {
        readonly kind: 'settle';
        readonly token: number;
        readonly outcome: Settle['outcome'];
        readonly result: string;
        readonly retryable: boolean;
      }
    | { readonly kind: 'update'; readonly setsTime: boolean }
    | { readonly kind: 'cancel' | 'retry' | 'delete' };
}

/** Properties of the submission that limit how the job can end. */
export interface JobTraits {
  /** Infinity: not known. */
  readonly maxAttempts: number;
  /** Smallest number of attempts after which the job may have failed. */
  readonly fewestAttempts: number;
  readonly atMostOnce?: boolean;
  readonly mayHaveBecomeOnce?: boolean;
  readonly mayExpire: boolean;
  readonly mayBeAbandoned: boolean;
  /** True if a schedule created the job, so it can exist without a submission. */
  readonly scheduled: boolean;
}

export class JobModel implements Model<JobState, JobCall> {
  readonly #traits: JobTraits;
  readonly initial: readonly JobState[];

  constructor(traits: JobTraits) {
    this.#traits = traits;
    this.initial = [traits.scheduled ? newJob('queued') : { phase: 'absent' }];
  }

  key(state: JobState): string {
    switch (state.phase) {
      case 'absent':
        return 'absent';
      case 'live': {
        const { kind, attempt, token, isAhead, granted, cancelling, settled } = state;
        return `${kind}${isAhead && token !== 0 ? ' ahead' : ''} ${attempt} ${token} ${granted}${cancelling ? ' cancelling' : ''} ${settled}`;
      }
      case 'ended':
        return `${state.state} ${state.result} ${state.errorCode} ${state.attempt} ${state.granted} ${state.settled}`;
      case 'gone':
        return `gone ${state.settled}`;
    }
  }

  step(state: JobState, { call, end }: JobCall): readonly JobState[] {
    switch (call.kind) {
      case 'submit':
        return submitted(state, call);
      case 'joined':
        return state.phase === 'live' ? [state] : [];
      case 'seen':
        return this.#observed(state, call.seen, call.mayBeGone);
      case 'granted':
        return this.#granted(state, call);
      case 'settle':
        return this.#settled(state, call);
      default: {
        const after =
          call.kind === 'update' ? updated(state, call.setsTime) : this.#changed(state, call.kind);
        // Without a reply, the call may also have been refused.
        return after.length === 0 && end === Number.POSITIVE_INFINITY ? [state] : after;
      }
    }
  }

  #observed(state: JobState, seen: SeenJob | 'absent', mayBeGone: boolean): readonly JobState[] {
    if (seen === 'absent') {
      if (state.phase === 'absent' || state.phase === 'gone') return [state];
      if (!mayBeGone) return [];
      return [{ phase: 'gone', settled: state.settled }];
    }
    if (state.phase === 'live')
      return isFinalState(seen.state) ? this.#endedWithoutCall(state, seen) : this.#reached(state, seen);
    if (state.phase !== 'ended' || state.state !== seen.state || state.result !== seen.result) return [];
    if (state.errorCode !== null && state.errorCode !== seen.errorCode) return [];
    if (state.attempt !== null && state.attempt !== seen.attempt) return [];
    return [{ ...state, errorCode: seen.errorCode, attempt: seen.attempt }];
  }

  /** Returns the observed live state if the cluster can have moved the job there without a call. */
  #reached(from: Live, { state, attempt }: SeenJob): readonly JobState[] {
    if (attempt > this.#traits.maxAttempts) return [];
    const { kind, attempt: before } = from;
    if (from.cancelling) {
      // A job that is being cancelled keeps running until its worker stops, and gets no new lease.
      const same = from.token === 0 ? attempt >= before : attempt === before;
      return state === 'running' && same ? [{ ...from, attempt }] : [];
    }
    if (from.isAhead && from.token !== 0 && state === 'queued' && attempt === before - 1) return [from];
    const elsewhere: Live = { ...from, kind: state as Live['kind'], attempt, token: 0 };
    if (state === kind && attempt === before) {
      return kind === 'running' && from.token !== 0 ? [{ ...from, isAhead: false }, elsewhere] : [from];
    }
    return attempt >= leastAttempts(from, elsewhere.kind) ? [elsewhere] : [];
  }

  /** Returns the observed end if it is possible without a call. */
  #endedWithoutCall(from: Live, { state, result, errorCode, attempt }: SeenJob): readonly JobState[] {
    const { maxAttempts, fewestAttempts, mayBeAbandoned, mayExpire } = this.#traits;
    const end = {
      phase: 'ended',
      state,
      result,
      errorCode,
      attempt,
      granted: from.granted,
      settled: from.settled,
    } as const;
    if (attempt > maxAttempts) return [];
    switch (state) {
      case 'failed': {
        if (errorCode === 'INTERRUPTED' && this.#traits.mayHaveBecomeOnce)
          return !from.cancelling && attempt >= leastAttempts(from, 'queued') ? [end] : [];
        const hasNoAttemptsLeft = mayBeAbandoned || attempt >= fewestAttempts;
        return !from.cancelling &&
          isLossCode(errorCode, this.#traits.atMostOnce) &&
          hasNoAttemptsLeft &&
          attempt >= leastAttempts(from, 'running')
          ? [end]
          : [];
      }
      case 'cancelled':
        return from.cancelling || mayBeAbandoned ? [end] : [];
      case 'expired':
        return !from.cancelling && mayExpire && leastAttempts(from, 'queued') === 0 ? [end] : [];
      default:
        return [];
    }
  }

  #granted(
    state: JobState,
    { token, attempt, isAhead }: Extract<JobCall['call'], { kind: 'granted' }>,
  ): readonly JobState[] {
    if (state.phase !== 'live' || state.cancelling || token <= state.granted) return [];
    if (attempt > this.#traits.maxAttempts || attempt - 1 < leastAttempts(state, 'queued')) return [];
    return [{ ...state, kind: 'running', attempt, token, isAhead, granted: token }];
  }

  #settled(state: JobState, call: Extract<JobCall['call'], { kind: 'settle' }>): readonly JobState[] {
    const { token, outcome, result } = call;
    const report = `${token} ${outcome} ${result}`;
    const repeated = token !== 0 && 'settled' in state && state.settled === report ? [state] : [];
    if (state.phase !== 'live') return repeated;
    if (token !== 0 && (state.kind !== 'running' || state.token !== token)) return repeated;
    // Without a token the lease is not known. The model assumes the smallest possible number of attempts, because every larger
    // number can follow from it.
    const attempt = token === 0 ? leastAttempts(state, 'running') : state.attempt;
    const { granted } = state;
    const end = (as: SeenState, results = ''): JobState => ({
      phase: 'ended',
      state: as,
      result: results,
      errorCode: as === 'succeeded' ? '' : null,
      attempt: null,
      granted,
      settled: report,
    });
    const waiting = (kind: 'queued' | 'scheduled', attempts: number): JobState => ({
      ...state,
      kind,
      attempt: attempts,
      token: 0,
      settled: report,
    });
    if (outcome === 'complete') return [end('succeeded', result)];
    if (state.cancelling) return [end('cancelled')];
    const { maxAttempts, fewestAttempts, mayBeAbandoned } = this.#traits;
    if (outcome === 'release' || outcome === 'snooze') {
      const back = waiting(outcome === 'snooze' ? 'scheduled' : 'queued', Math.max(0, attempt - 1));
      const interrupted = outcome === 'release' && this.#traits.atMostOnce ? [end('failed')] : [];
      return [back, ...interrupted, ...(mayBeAbandoned ? [end('cancelled')] : [])];
    }
    const after: JobState[] = [];
    if (call.retryable && attempt < maxAttempts) after.push(waiting('scheduled', attempt));
    const hasNoAttemptsLeft =
      mayBeAbandoned || token === 0 || attempt >= fewestAttempts || maxAttempts === Number.POSITIVE_INFINITY;
    if (!call.retryable || hasNoAttemptsLeft) after.push(end('failed'));
    return after;
  }

  #changed(state: JobState, kind: 'cancel' | 'retry' | 'delete'): readonly JobState[] {
    if (kind === 'cancel') return this.#cancelled(state);
    if (state.phase === 'live') {
      // Retry and delete need an ended job. The job may have ended without a call since it was last observed.
      const settled = { phase: 'gone', settled: state.settled } as const;
      return kind === 'delete' ? [settled] : [retried(state)];
    }
    if (state.phase !== 'ended') return [];
    if (kind === 'delete') return [{ phase: 'gone', settled: state.settled }];
    return state.state === 'succeeded' ? [] : [retried(state)];
  }

  #cancelled(state: JobState): readonly JobState[] {
    if (state.phase === 'ended') return state.state === 'cancelled' ? [state] : [];
    if (state.phase !== 'live') return [];
    const { granted, settled } = state;
    const ended = {
      phase: 'ended',
      state: 'cancelled',
      result: '',
      errorCode: null,
      attempt: null,
      granted,
      settled,
    } as const;
    if (state.cancelling) return [state, ended];
    const stopping: JobState = {
      ...state,
      kind: 'running',
      attempt: leastAttempts(state, 'running'),
      token: 0,
      cancelling: true,
    };
    const own: JobState[] =
      state.kind === 'running' && state.token !== 0 ? [{ ...state, cancelling: true }] : [];
    return [...own, stopping, ended];
  }
}

function newJob(kind: 'scheduled' | 'queued'): Live {
  return { phase: 'live', kind, attempt: 0, token: 0, granted: 0, cancelling: false, settled: '' };
}

function submitted(
  state: JobState,
  { delayed, answer }: Extract<JobCall['call'], { kind: 'submit' }>,
): readonly JobState[] {
  if (state.phase === 'absent') return [newJob(delayed ? 'scheduled' : 'queued')];
  return answer === 'created' ? [] : [state];
}

/** An update needs a waiting job, so an observed lease must have ended before. A new time can schedule a queued job. */
function updated(state: JobState, setsTime: boolean): readonly JobState[] {
  if (state.phase !== 'live' || state.cancelling) return [];
  return (['scheduled', 'queued'] as const).map((kind) => ({
    ...state,
    kind: setsTime ? 'scheduled' : kind,
    attempt: leastAttempts(state, kind),
    token: 0,
  }));
}

function retried({ granted, settled }: { readonly granted: number; readonly settled: string }): Live {
  return { ...newJob('queued'), granted, settled };
}

/** Returns the smallest number of attempts that the job can have if the cluster moves it to the state `kind` without a call. */
function leastAttempts({ kind: from, attempt }: Live, kind: Live['kind']): number {
  switch (from) {
    case 'running':
      return kind === 'queued' ? attempt - 1 : attempt;
    case 'queued':
      return kind === 'queued' ? attempt : attempt + 1;
    case 'scheduled':
      return kind === 'running' ? attempt + 1 : attempt;
  }
}
