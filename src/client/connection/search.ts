import { TICK_MS } from './monitor.js';

/** Interval between two new connections of a round, milliseconds. A frozen node therefore does not block the search. */
const STAGGER_MS = 80;
/** Connections per round to a single address. A balancer may pass several of them to the node that is to be left. */
const BALANCED_TRIES = 6;
/** The same after a round without a move, which suggests that no node is fit. */
const LATER_TRIES = 2;
/** Time after which a round closes its connections, milliseconds. */
const ROUND_MS = 2_000;
/** Pause after a round without a move, milliseconds. It doubles with each such round, and is shortened at random, by up to half. */
const PAUSE_MS_MIN = 500;
const PAUSE_MS_MAX = 30_000;
/** Time after the end of a pause without a new round, after which the pauses are short again, milliseconds. */
const CALM_MS = 5_000;

/** A new connection that reads the reports of its node. */
interface Candidate {
  readonly isFit: boolean;
  close(): void;
}

/** Looks for a fit node on new connections, for one track. It opens connections only while a caller polls it. */
export class Search<C extends Candidate> {
  readonly #endpoints: number;
  readonly #connect: (endpoint: number) => C;
  /** Connections of the current round. All times are by `performance.now()`. */
  #round: { readonly endpoint: number; readonly candidate: C; fitSince?: number }[] = [];
  #timer: NodeJS.Timeout | undefined;
  /** Earliest time of the next connection. */
  #nextAt = 0;
  #pauseMs = PAUSE_MS_MIN;

  constructor(endpoints: number, connect: (endpoint: number) => C) {
    this.#endpoints = endpoints;
    this.#connect = connect;
  }

  /**
   * Advances the search for a replacement of the node at `from`. The caller owns a returned connection. That connection was fit
   * at an earlier poll too, so the caller's own node had time to report a recovery of the whole cluster.
   */
  poll(from: number): { readonly endpoint: number; readonly candidate: C } | null {
    const now = performance.now();
    for (const entry of this.#round) {
      const isOther = entry.endpoint !== from || this.#endpoints === 1;
      entry.fitSince = isOther && entry.candidate.isFit ? (entry.fitSince ?? now) : undefined;
    }
    const found = this.#round.find(({ fitSince }) => fitSince !== undefined);
    if (found === undefined && now >= this.#nextAt) this.#extend(from, now);
    if (found === undefined || now - found.fitSince! < TICK_MS / 2) return null;
    this.#round.splice(this.#round.indexOf(found), 1);
    this.close();
    this.#pauseMs = PAUSE_MS_MIN;
    return found;
  }

  /** Ends the current round. */
  close(): void {
    clearTimeout(this.#timer);
    for (const { candidate } of this.#round.splice(0)) candidate.close();
  }

  #extend(from: number, now: number): void {
    const { length } = this.#round;
    const tries = this.#pauseMs > PAUSE_MS_MIN ? LATER_TRIES : BALANCED_TRIES;
    if (length === (this.#endpoints - 1 || tries)) return;
    if (length === 0) {
      if (now > this.#nextAt + CALM_MS) this.#pauseMs = PAUSE_MS_MIN;
      this.#timer = setTimeout(() => this.#pause(), ROUND_MS).unref();
    }
    const endpoint = (from + 1 + length) % this.#endpoints;
    this.#round.push({ endpoint, candidate: this.#connect(endpoint) });
    this.#nextAt = now + STAGGER_MS;
  }

  #pause(): void {
    this.close();
    this.#nextAt = performance.now() + this.#pauseMs * (1 - Math.random() / 2);
    this.#pauseMs = Math.min(PAUSE_MS_MAX, 2 * this.#pauseMs);
  }
}
