import type { CallOptions } from '../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../cluster/state/errors.js';
import { type Judge, USE_INTERVAL_MS } from './judge.js';
import type { Rechecked } from './rechecks.js';
import { type Check, errorOf, type Refusal } from './refusals.js';

/** Time before the expiry of a credential at which workers are asked to reconnect. */
export const RENEW_MS = 30_000;

/** Something of a caller that outlasts its access check: a session, a watch, a waiting call, a transfer or a connection. */
export interface Activity {
  /** Ends the activity if it is no longer permitted. */
  recheck(): void;
}

/** The open activities of one caller. */
export class Activities implements Rechecked {
  readonly #judge: Judge;
  /** The sets are created on first use, because most connections need only one of them. */
  #sessions: Set<Activity> | null = null;
  #others: Set<Activity> | null = null;
  #count = 0;
  /** `Policy.revision` at the last pass over the activities. */
  #revision = -1;

  constructor(judge: Judge) {
    this.#judge = judge;
  }

  get dueInMs(): number {
    const { remainingMs, isApiToken, problem, mode } = this.#judge;
    // The credential may have expired during the pass.
    if (problem?.code === 'UNAUTHENTICATED' && mode === 'enforce') return 0;
    // Within `RENEW_MS` of the expiry, each session has its own time for the redirect.
    const dueInMs = remainingMs > RENEW_MS ? remainingMs - RENEW_MS : remainingMs / 4;
    return isApiToken ? Math.min(dueInMs, USE_INTERVAL_MS) : dueInMs;
  }

  add(activity: Activity): void {
    this.#others ??= new Set();
    this.#insert(this.#others, activity);
  }

  addSession(session: Activity): void {
    this.#sessions ??= new Set();
    this.#insert(this.#sessions, session);
  }

  delete(activity: Activity): void {
    const wasOpen = this.#others?.delete(activity) || this.#sessions?.delete(activity);
    if (wasOpen && --this.#count === 0) this.#judge.parts.rechecks.delete(this);
  }

  *recheck(): Iterable<void> {
    const judge = this.#judge;
    const { revision } = judge.parts.policy;
    const isUnchanged = judge.remainingMs > RENEW_MS && judge.problem === null && revision === this.#revision;
    judge.noteUse();
    if (isUnchanged) return;
    this.#revision = revision;
    for (const open of [this.#sessions, this.#others]) {
      for (const activity of [...(open ?? [])]) {
        if (open!.has(activity)) activity.recheck();
        yield;
      }
    }
  }

  /** True if the result of a check ends an activity. A replica without its state proves no revocation. */
  isWithdrawn(refusal: Refusal | null): refusal is Refusal {
    return refusal !== null && refusal.code !== 'NO_LEADER' && this.#judge.rejects(refusal);
  }

  /** Calls `end` once, when `check` no longer passes, but never during this call. Returns the function that cancels this. */
  hold(check: Check, end: (error: GearmeshError) => void): () => void {
    const activity: Activity = {
      recheck: () => {
        const refusal = check();
        if (!this.isWithdrawn(refusal)) return;
        // The end of a connection would only detach its sessions.
        for (const session of this.#sessions ?? []) session.recheck();
        if (!this.#others!.has(activity)) return;
        this.delete(activity);
        this.#judge.record(refusal);
        end(errorOf(refusal));
      },
    };
    this.add(activity);
    if (this.isWithdrawn(check())) this.#judge.parts.clock.defer(activity.recheck);
    return () => this.delete(activity);
  }

  /** Returns a signal that aborts with that of `call`, and when a recheck finds `isOver` true. It needs `release` in any case. */
  signal(call: CallOptions, isOver: () => boolean): { readonly signal: AbortSignal; release(): void } {
    const controller = new AbortController();
    const release = (): void => {
      this.delete(activity);
      call.signal?.removeEventListener('abort', abort);
    };
    const abort = (): void => {
      release();
      controller.abort();
    };
    const activity: Activity = {
      recheck: () => {
        if (isOver()) abort();
      },
    };
    this.add(activity);
    call.signal?.addEventListener('abort', abort);
    if (call.signal?.aborted) abort();
    return { signal: controller.signal, release };
  }

  /** Runs a waiting call. When `check` no longer passes, it aborts the call and rejects with the refusal and the call's outcome. */
  async during<T>(check: Check, call: CallOptions, wait: (call: CallOptions) => Promise<T>): Promise<T> {
    const { signal, release } = this.signal(call, () => this.isWithdrawn(check()));
    try {
      return await wait({ ...call, signal });
    } catch (error) {
      const refusal = check();
      if (!this.isWithdrawn(refusal)) throw error;
      this.#judge.record(refusal);
      throw errorOf(refusal, error instanceof GearmeshError ? error.outcome : undefined);
    } finally {
      release();
    }
  }

  #insert(open: Set<Activity>, activity: Activity): void {
    open.add(activity);
    if (this.#count++ === 0) this.#judge.parts.rechecks.add(this);
  }
}
