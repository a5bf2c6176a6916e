/**
 * Kinds of sweeps. A sweep is work that may be too much for one entry. Each entry does a limited part of it, the same on all
 * replicas. The comment of each kind gives the meaning of the fields of `Sweep`: `subject`, `detail`, `cursor` and `tokens`.
 */
export const SWEEP = {
  /** Detaches the sessions of an ended incarnation. subject: incarnation; cursor: id of the last session that is done. */
  detach: 1,
  /** Releases the jobs of a closing session, then removes it. subject: session; detail: 1 if the attempts count. */
  release: 2,
  /**
   * Removes jobs of a queue. subject: function; detail: bits of states, `CLOSES` and `PACED`; cursor: `State.lastOrder` at the time of
   * the request. Jobs with a higher `order` are not removed.
   */
  purge: 3,
  /** Continues the assignment of jobs to a session with credit. subject: session. */
  matchSession: 4,
  /** Continues the assignment of jobs from a queue that was closed. subject: function. */
  matchFunction: 5,
  /**
   * Updates the sessions of a node that became stalled or recovered. subject: incarnation; cursor: id of the last
   * session that is done.
   */
  stall: 6,
  /** Removes the ended jobs and the keys of a dropped function, then frees its id. Fields as for `reviewKeys`. */
  drop: 7,
  /** Removes the waiting clients of an ended incarnation from all jobs. subject: incarnation; cursor: last examined seq. */
  waiters: 8,
  /**
   * Releases the leases that a session did not claim when it attached. subject: session; detail: its epoch; cursor: token of the
   * last lease that was checked; tokens: the newest lease at the time of the attach, then the claimed ones, ascending. Newer
   * leases are not affected.
   */
  unclaimed: 9,
  /** Reviews the keys of a function after a change of its limits. subject: function; cursor: id of the last examined key. */
  reviewKeys: 10,
  /** Lets the kept jobs of deleted groups and resumed functions expire. subject: seq of the last such job; cursor: last examined seq. */
  releaseKept: 11,
} as const;

/** Bit in the detail of a purge: the queue of the function is closed until the purge has finished. */
export const CLOSES = 1 << 16;
/** Bit in the detail of a long purge: each entry removes only a few jobs, because all other calls wait for that entry. */
export const PACED = 1 << 17;

export interface Sweep {
  readonly kind: (typeof SWEEP)[keyof typeof SWEEP];
  readonly subject: number;
  readonly detail: number;
  cursor: number;
  readonly tokens: readonly number[];
}

export function addSweep(
  { sweeps }: { readonly sweeps: Sweep[] },
  kind: Sweep['kind'],
  subject: number,
  detail: number,
  cursor = 0,
  tokens: readonly number[] = [],
): void {
  sweeps.push({ kind, subject, detail, cursor, tokens });
}

/** True if the sweep is a purge that selects this job of the function. */
export function purges(
  { kind, subject, detail, cursor }: Sweep,
  functionId: number,
  job: { readonly state: number; readonly order: number },
): boolean {
  return (
    kind === SWEEP.purge && subject === functionId && (detail & (1 << job.state)) !== 0 && job.order <= cursor
  );
}
