import type { Scope } from '../access/types.js';
import type { JobError } from '../types.js';

/** Limit between two calls of `take`. Further failures are not recorded. */
const FAILURES_MAX = 2_000;

export interface FailedAttempt {
  readonly seq: number;
  readonly scope: Scope;
  readonly code: string;
  readonly message: string;
  readonly wall: number;
}

/** The errors of recent attempts, for the dashboard. Node-local. Records nothing before the first `take`. */
export class RecentFailures {
  #recorded: FailedAttempt[] | null = null;

  add(
    { seq, fn }: { readonly seq: number; readonly fn: { readonly scope: Scope } },
    { code, message }: JobError,
    wall: number,
  ): void {
    if (this.#recorded === null || this.#recorded.length >= FAILURES_MAX) return;
    this.#recorded.push({ seq, scope: fn.scope, code, message, wall });
  }

  /** Returns the failures since the last call. */
  take(): readonly FailedAttempt[] {
    const taken = this.#recorded ?? [];
    this.#recorded = [];
    return taken;
  }
}
