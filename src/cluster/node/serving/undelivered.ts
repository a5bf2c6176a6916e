import type { Clock } from '../../../shared/base/time/clock.js';
import { postponeLeases } from '../../state/commands/leases.js';
import type { Core } from '../../state/interface.js';
import type { ProposalQueue } from '../proposals/proposal-queue.js';
import { proposeCommand } from '../proposals/propose.js';

/** Most waits are shorter than this, and write nothing to the log. Milliseconds. */
const CHECK_MS = 50;
/** Interval between two postponements of a lease, and the time that each adds. The difference covers a slow commit. */
const RENEW_MS = 500;
const LEAD_MS = 1_500;
/** The time that a postponement adds for an outcome. It is longer, because the log is full of the results before that one. */
const OUTCOME_LEAD_MS = 5_000;
/** A time limit that is further away needs no such postponement. The margin covers clocks that differ. */
const SOON_MS = 2 * OUTCOME_LEAD_MS;
const TOKENS_MAX = 256;

interface Wait {
  /** The run timeout before any postponement. */
  readonly runTimeoutMs: number;
  /** Monotonic ms of the next postponement. 0: there has been none. */
  dueMs: number;
}

/** Keeps run timeouts and leases from passing while their jobs or outcomes wait in this node for room. */
export class Undelivered {
  readonly #core: Core;
  readonly #clock: Clock;
  readonly #proposals: ProposalQueue;
  /** The key is the lease token. Jobs without a time limit are left out. */
  readonly #waits = new Map<number, Wait>();
  /** Tokens of `keep` that need no further postponement yet. */
  readonly #kept = new Set<number>();
  #isCheckDue = false;

  constructor(core: Core, clock: Clock, proposals: ProposalQueue) {
    this.#core = core;
    this.#clock = clock;
    this.#proposals = proposals;
  }

  add(token: number): void {
    const lease = this.#waits.has(token) ? null : this.#core.lease(token);
    if (lease === null || lease.dueUs === 0) return;
    this.#waits.set(token, { runTimeoutMs: lease.runTimeoutMs, dueMs: 0 });
    this.#checkSoon();
  }

  /** Ends the wait. Returns the run timeout that the job had before it, or null if that was never postponed. */
  delete(token: number): number | null {
    const wait = this.#waits.size === 0 ? undefined : this.#waits.get(token);
    this.#waits.delete(token);
    return wait === undefined || wait.dueMs === 0 ? null : wait.runTimeoutMs;
  }

  /** For a worker whose messages wait: keeps the time limits of its leases from passing. Must be called a few times per second. */
  keep(tokens: readonly number[]): void {
    const core = this.#core;
    // The time of the state stands still between two entries.
    const soonUs = core.elapsedUs + (Math.max(0, this.#clock.wallMs() - core.wall) + SOON_MS) * 1_000;
    const isDue = (token: number): boolean => (core.lease(token)?.dueUs || Infinity) < soonUs;
    const due = tokens.filter((token) => !this.#kept.has(token) && isDue(token));
    for (const token of due) this.#kept.add(token);
    this.#propose(due, true, (batch) =>
      this.#clock.setTimer(RENEW_MS, () => {
        for (const token of batch) this.#kept.delete(token);
      }),
    );
  }

  #checkSoon(): void {
    if (this.#isCheckDue || this.#waits.size === 0) return;
    this.#isCheckDue = true;
    this.#clock.setTimer(CHECK_MS, () => {
      this.#isCheckDue = false;
      this.#postpone();
      this.#checkSoon();
    });
  }

  #postpone(): void {
    const nowMs = this.#clock.monotonicMs();
    const due: number[] = [];
    for (const [token, wait] of this.#waits) {
      if (wait.dueMs > nowMs) continue;
      wait.dueMs = Infinity;
      due.push(token);
    }
    this.#propose(due, false, (batch) => {
      for (const token of batch) {
        const wait = this.#waits.get(token);
        if (wait) wait.dueMs = nowMs + RENEW_MS;
      }
    });
  }

  /** The next postponement of a lease waits for `done`, so that they do not pile up while there is no leader. */
  #propose(due: number[], isDelivered: boolean, done: (batch: readonly number[]) => void): void {
    while (due.length > 0) {
      const tokens = due.splice(0, TOKENS_MAX);
      const command = postponeLeases({
        leadMs: isDelivered ? OUTCOME_LEAD_MS : LEAD_MS,
        isDelivered,
        tokens,
      });
      const options = { repeatable: true, hasCaller: false, isAlwaysAccepted: true } as const;
      void proposeCommand(this.#proposals, command, options).then(() => done(tokens));
    }
  }
}
