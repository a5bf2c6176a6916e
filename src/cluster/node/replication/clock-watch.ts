import type { Log } from '../../../shared/base/log.js';
import type { Clock } from '../../../shared/base/time/clock.js';
import type { Clocks } from '../known/clocks.js';

/**
 * Time for which a leader's clock must be off before the leader hands over. If all clocks jump together, as on nodes that share a
 * machine, the leader's clock seems to be off until it has read the other clocks again.
 */
const CONFIRM_MS = 1_000;
/** Time for a successor to take over the leadership. After this time the leader tries the next successor. */
const RETRY_MS = 3_000;

export interface ClockWatchParts {
  readonly clock: Clock;
  readonly clocks: Clocks;
  readonly log: Log;
  /** Maximum distance between the leader's wall clock and the median of the voters' clocks. */
  readonly limitMs: number;
  readonly canLead: (name: string) => boolean;
  readonly transferTo: (name: string) => void;
}

/**
 * Compares the wall clock of this node with the other voters' clocks. If the clock is off, the node logs a warning, and a leader
 * also transfers its leadership.
 */
export class ClockWatch {
  readonly #parts: ClockWatchParts;
  #isOffLogged = false;
  /** Monotonic ms since which this node has been the leader with a clock that is off; null while that is not the case. */
  #offSinceMs: number | null = null;
  /** Monotonic ms before which the leadership is not transferred again. */
  #nextAttemptMs = 0;
  /** Number of transfers started since the clock was found to be off. */
  #attempts = 0;
  #isNoSuccessorLogged = false;

  constructor(parts: ClockWatchParts) {
    this.#parts = parts;
  }

  /** Called a few times per second. */
  check(isLeader: boolean): void {
    const { clock, clocks, log, limitMs } = this.#parts;
    const judgement = clocks.judge();
    if (judgement === null) {
      this.#offSinceMs = null;
      return;
    }
    const { isOff, successors } = judgement;
    const offMs = Math.round(judgement.ownMs);
    if (isOff !== this.#isOffLogged) {
      this.#isOffLogged = isOff;
      if (isOff) log.warn('clock.off', { offMs, limitMs });
      else log.info('clock.near', { offMs });
    }
    if (!isLeader || !isOff) {
      this.#offSinceMs = null;
      this.#attempts = 0;
      this.#isNoSuccessorLogged = false;
      return;
    }
    const now = clock.monotonicMs();
    this.#offSinceMs ??= now;
    if (now - this.#offSinceMs < CONFIRM_MS || now < this.#nextAttemptMs) return;
    const candidates = successors.filter((name) => this.#parts.canLead(name));
    if (candidates.length === 0) {
      if (!this.#isNoSuccessorLogged) log.error('clock.no_successor', { offMs, limitMs });
      this.#isNoSuccessorLogged = true;
      return;
    }
    const to = candidates[this.#attempts % candidates.length]!;
    this.#attempts += 1;
    this.#nextAttemptMs = now + RETRY_MS;
    log.warn('clock.handover', { to, offMs, limitMs });
    this.#parts.transferTo(to);
  }
}
