import type { Core } from '../../state/interface.js';
import type { Outcome } from '../../state/types.js';
import type { Assignment, OutcomeResult } from '../contract/interface.js';
import type { NodeObserver } from '../contract/options.js';
import { hasEnded } from '../serving/session-parts.js';

/**
 * Maximum number of lease tokens that are remembered in order to count each start once. If a request is repeated after more than
 * this many other leases, its leases are counted twice.
 */
const COUNTED_MAX = 10_000;

/**
 * Reports to the observer how long jobs took until their start and until their end, for workers without a stream. The times are
 * taken when `leaseJobs` and `settle` return. `Sessions` reports them for workers with a stream.
 */
export class CallTimes {
  readonly #observer: NodeObserver;
  /** Lease tokens that were counted, in the order of their answers. */
  readonly #counted = new Set<number>();
  /** A new iterator would first skip all tokens that were deleted since the set last grew. */
  readonly #oldest = this.#counted.values();

  constructor(observer: NodeObserver) {
    this.#observer = observer;
  }

  /** Counts the start of each lease once. A repeated request returns the same leases. */
  leased(core: Core, jobs: readonly Assignment[]): void {
    for (const { token, job } of jobs) {
      if (this.#counted.has(token) || core.seqOfToken(token) === 0) continue;
      this.#counted.add(token);
      this.#observer.started(core.waitedUs(token), job);
    }
    while (this.#counted.size > COUNTED_MAX) this.#counted.delete(this.#oldest.next().value!);
  }

  /** Counts the attempt of an outcome, and the job if it ends. A repeated outcome finds no lease, and is not counted again. */
  async settled(core: Core, outcome: Outcome, answer: Promise<OutcomeResult>): Promise<OutcomeResult> {
    const lease = core.lease(outcome.token);
    const result = await answer;
    if (lease === null || result.error !== null) return result;
    if (outcome.kind !== 'release') this.#observer.ran(Math.max(0, core.wall - lease.startedWall), lease);
    if (hasEnded(core, { ...outcome, seq: lease.seq })) {
      this.#observer.ended(Math.max(0, core.elapsedUs - lease.createdUs));
    }
    return result;
  }
}
