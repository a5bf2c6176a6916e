import { doubledMs } from '../../../shared/common/doubling.js';
import { type Fitness, TICK_MS } from './monitor.js';

/** Interval between two new connections of a round, milliseconds. A frozen node therefore does not block the search. */
const STAGGER_MS = 80;
/**
 * A connection without an answer may wait at a busy node, where more of them only lengthen the queue. After `URGENT_TRIES` such
 * connections with TLS, an urgent search therefore waits for up to `URGENT_GAP_MS`. Any other search waits for up to `CALM_GAP_MS`
 * after the first one. Both times double with each further one.
 */
const URGENT_TRIES = 3;
const URGENT_GAP_MS = 1_000;
const CALM_GAP_MS = 3_000;
/** Connections per round to a single address. A balancer may pass several of them to the node that is to be left. */
const BALANCED_TRIES = 6;
/** The same after a round without a move, which suggests that no node is fit. Also limits the open connections of a calm search. */
const LATER_TRIES = 2;
/** Duration of a round, and time for which a connection stays open after its first answer, milliseconds. */
const ROUND_MS = 2_000;
/**
 * Time for which a connection waits for its first answer, milliseconds. A busy node or proxy queues handshakes. If each attempt began
 * at the end of that queue, hardly any would succeed.
 */
export const HANDSHAKE_MS = 20_000;
/** Pause after a round without a move, milliseconds. It doubles with each such round, and is shortened at random, by up to half. */
const PAUSE_MS_MIN = 500;
const PAUSE_MS_MAX = 30_000;
/** Time after the end of a pause without a new round, after which the pauses are short again, milliseconds. */
const QUIET_MS = 5_000;

/** A new connection that reads the reports of its node. */
interface Candidate {
  readonly fitness: Fitness;
  close(): void;
}

/** The connection that a caller of the search needs. */
export interface Goal {
  /** True if jobs or calls wait for the connection. Otherwise the search is calm. */
  readonly isUrgent: boolean;
  /**
   * True: any node that is not unfit will do, also one without reports. Otherwise it must have been fit at an earlier poll too, so
   * that the caller's own node had time to report a recovery of the whole cluster.
   */
  readonly isDecided?: boolean;
  /** Endpoints to try first. They may include the caller's own, which otherwise counts only if it is the only one. */
  readonly proposed?: readonly number[];
}

export interface SearchHost<C> {
  readonly endpoints: number;
  /** True: the endpoints are tried in their order, and not at random. */
  readonly isListed: boolean;
  readonly isEncrypted: boolean;
  connect(endpoint: number): C;
}

/** All times are by `performance.now()`. */
interface Entry<C> {
  readonly endpoint: number;
  readonly candidate: C;
  closesAt: number;
  isPending: boolean;
  fitSince?: number | undefined;
}

const shortened = (ms: number): number => ms * (1 - Math.random() / 2);

/** Looks for a fit node on new connections, for one connection group. It opens connections only while a caller polls it. */
export class Search<C extends Candidate> {
  readonly #host: SearchHost<C>;
  /** Pending connections outlast their round, so that they keep their place in the queue of a busy node. */
  #open: Entry<C>[] = [];
  /** Endpoint of each connection of the round. */
  #tried: number[] = [];
  #timer: NodeJS.Timeout | undefined;
  #openedAt = -Infinity;
  /** Factor of the gap after the latest connection. */
  #spread = 1;
  #roundEndsAt = -Infinity;
  #pausedUntil = -Infinity;
  #pauseMs = PAUSE_MS_MIN;

  constructor(host: SearchHost<C>) {
    this.#host = host;
  }

  /** True if the round has tried each other endpoint, and none of its connections is left. */
  get isExhausted(): boolean {
    return this.#open.length === 0 && this.#tried.length >= this.#host.endpoints - 1;
  }

  /** True if the round may still reach another node through a single address. */
  get hasBalancedTry(): boolean {
    const tries = this.#pauseMs > PAUSE_MS_MIN ? LATER_TRIES : BALANCED_TRIES;
    return this.#host.endpoints === 1 && this.#tried.length < tries;
  }

  /** Lets the next poll begin a round, whatever earlier rounds have found. */
  restart(): void {
    this.#roundEndsAt = this.#pausedUntil = -Infinity;
    this.#tried = [];
  }

  /** Advances the search for a replacement of the node at `from`. The caller owns a returned connection. */
  poll(from: number, goal: Goal): { readonly endpoint: number; readonly candidate: C } | null {
    this.#sweep();
    const now = performance.now();
    for (const entry of this.#open) {
      const { fitness } = entry.candidate;
      const isGood = fitness === 'fit' || (fitness === 'not-offered' && goal.isDecided);
      entry.fitSince =
        isGood && this.#permits(from, goal, entry.endpoint) ? (entry.fitSince ?? now) : undefined;
    }
    const found = this.#open.find(({ fitSince }) => fitSince !== undefined);
    if (found === undefined && this.#isDue(goal, now)) this.#extend(from, goal, now);
    if (found === undefined || (!goal.isDecided && now - found.fitSince! < TICK_MS / 2)) return null;
    this.#open.splice(this.#open.indexOf(found), 1);
    this.close();
    this.restart();
    return found;
  }

  close(): void {
    for (const { candidate } of this.#open.splice(0)) candidate.close();
    this.#sweep();
  }

  #permits(from: number, { proposed }: Goal, endpoint: number): boolean {
    return endpoint !== from || this.#host.endpoints === 1 || proposed?.includes(from) === true;
  }

  /** Closes the connections that have ended or whose time has passed. */
  #sweep(): void {
    const now = performance.now();
    this.#open = this.#open.filter((entry) => {
      const { fitness } = entry.candidate;
      if (entry.isPending && fitness !== 'pending') entry.closesAt = now + ROUND_MS;
      entry.isPending &&= fitness === 'pending';
      if (fitness !== 'ended' && now < entry.closesAt) return true;
      entry.candidate.close();
      return false;
    });
    if (this.#open.length > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #isDue({ isUrgent }: Goal, now: number): boolean {
    const pending = this.#open.filter(({ isPending }) => isPending).length;
    if (!isUrgent && this.#open.length - pending >= LATER_TRIES) return false;
    let gapMs = STAGGER_MS;
    if (!isUrgent && pending > 0) gapMs = doubledMs(this.#spread * CALM_GAP_MS, pending - 1);
    else if (this.#host.isEncrypted && pending >= URGENT_TRIES)
      gapMs = doubledMs(this.#spread * URGENT_GAP_MS, pending - URGENT_TRIES);
    return now >= this.#openedAt + gapMs && (now <= this.#roundEndsAt || now >= this.#pausedUntil);
  }

  #extend(from: number, goal: Goal, now: number): void {
    if (now > this.#roundEndsAt) {
      const isAgain = now <= this.#pausedUntil + QUIET_MS;
      this.#pauseMs = isAgain ? doubledMs(this.#pauseMs, 1, PAUSE_MS_MAX) : PAUSE_MS_MIN;
      this.#roundEndsAt = now + ROUND_MS;
      this.#pausedUntil = this.#roundEndsAt + shortened(this.#pauseMs);
      this.#tried = [];
    }
    const endpoint = this.#choose(from, goal);
    if (endpoint === undefined) return;
    const candidate = this.#host.connect(endpoint);
    this.#open.push({ endpoint, candidate, closesAt: now + HANDSHAKE_MS, isPending: true });
    this.#tried.push(endpoint);
    this.#openedAt = now;
    this.#spread = shortened(1);
    this.#timer ??= setInterval(() => this.#sweep(), TICK_MS).unref();
  }

  /** The choice is random, so that the workers of one node spread over all others. */
  #choose(from: number, goal: Goal): number | undefined {
    const { endpoints, isListed } = this.#host;
    if (endpoints === 1) return this.hasBalancedTry ? from : undefined;
    const isFree = (at: number): boolean =>
      !this.#tried.includes(at) && !this.#open.some(({ endpoint }) => endpoint === at);
    const others = Array.from({ length: endpoints - 1 }, (_, i) => (from + 1 + i) % endpoints);
    const proposed = goal.proposed?.filter(isFree) ?? [];
    const choices = proposed.length > 0 ? proposed : others.filter(isFree);
    return choices[isListed ? 0 : Math.floor(Math.random() * choices.length)];
  }
}
