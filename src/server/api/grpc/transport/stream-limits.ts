import type { ServerHttp2Session } from 'node:http2';
import type { Socket } from 'node:net';
import { Lane } from '../../../../shared/base/intake/lane.js';
import type { Clock, Timer } from '../../../../shared/base/time/clock.js';
import { systemRandom } from '../../../../shared/common/random.js';
import { FEW_CALLS, LONG_TURN_MS, StreamLimit, type StreamLimitParts } from './stream-limit.js';

/** Interval at which held connections are considered, milliseconds. */
const CHECK_MS = 10;
/** Held connections are released while fewer calls wait or are on their way than the node has begun in this time, milliseconds. */
const SUPPLY_MS = 200;
const SUPPLY_MIN = 32;
/** Time after which a call counts 1/e as much for the rate of the node. It spans several commits of a throttled node. Milliseconds. */
const RATE_MS = 1_000;
/** Time after a late or lost call in which that rate counts as the capacity, milliseconds. Clients return from the other nodes within it. */
const SATURATED_MS = 10_000;
/** Longest time without a release, milliseconds. */
const RELEASE_MS = 3_000;
/** From this number of held connections on, a second waiting call holds another one. */
const MANY_HELD = 32;

/**
 * Keeps the surplus of an overload in the queues of the gRPC libraries. A call that expires at the node costs half as much as one that is
 * served, and one that expires in its client costs nothing. So a connection whose calls are late is *held*: it may open no streams. Held
 * connections take turns whenever the node has served what it has read.
 */
export class StreamLimits {
  /** Calls of all connections that wait in the `Intake`. */
  waiting = 0;
  /** Those of them that could cause a hold. Other calls do not count, because a steady flow of them would keep all connections held. */
  #holdable = 0;
  /** Connections with at least `FEW_CALLS` of those. The `Intake` divides the rate of the node among them. */
  #longQueues = 0;
  readonly #clock: Clock;
  readonly #usual: number;
  /** Holdable calls that have begun per millisecond, as of the monotonic time `atMs`. */
  readonly #rate = { perMs: 0, atMs: 0 };
  readonly #all = new WeakMap<Socket, StreamLimit>();
  /** Each entry releases a connection. */
  readonly #held = new Lane(systemRandom);
  /** Released connections whose calls are on their way. */
  readonly #opening = new Set<StreamLimit>();
  #timer: Timer | null = null;
  /** Monotonic times of the last hold that was not early, of the last release and of the last check. */
  #heldMs = Number.NEGATIVE_INFINITY;
  #releasedMs = 0;
  #checkedMs = 0;
  /** After a long turn, Raft, the probes and the workers get the same time without a release. It ends at this monotonic time. */
  #restUntilMs = 0;
  /** During a check: the calls that wait, and those that are on their way. */
  #expected = 0;

  constructor(clock: Clock, usual: number) {
    this.#clock = clock;
    this.#usual = usual;
  }

  watch(
    session: ServerHttp2Session,
    socket: Socket,
    own: Pick<StreamLimitParts, 'flow' | 'turnMs'>,
  ): StreamLimit {
    let leave = (): unknown => null;
    const onHeld = (client: string, isEarly: boolean): void => {
      if (session.destroyed) return;
      const nowMs = this.#clock.monotonicMs();
      if (!isEarly) this.#heldMs = nowMs;
      if (this.#timer === null) this.#releasedMs = this.#checkedMs = nowMs;
      this.#opening.delete(limit);
      leave = this.#held.add({ client, connection: limit }, () => {
        this.#opening.add(limit);
        this.#expected += limit.heldCalls;
        limit.release();
      });
      this.#timer ??= this.#clock.setTimer(CHECK_MS, this.#check);
    };
    const areManyHeld = (): boolean => this.#held.size >= MANY_HELD;
    const limit = new StreamLimit({
      clock: this.#clock,
      session,
      ...own,
      usual: this.#usual,
      areManyHeld,
      queueMs: this.#queueMs,
      onHeld,
    });
    this.#all.set(socket, limit);
    session.once('close', () => {
      leave();
      this.#opening.delete(limit);
    });
    return limit;
  }

  /** Undefined for a WebSocket. */
  of(socket: Socket): StreamLimit | undefined {
    return this.#all.get(socket);
  }

  /** A call that could cause a hold begins (1) or ends (-1) its wait. */
  countHoldable(limit: StreamLimit, change: number): void {
    const wasLong = limit.holdable >= FEW_CALLS;
    limit.holdable += change;
    this.#holdable += change;
    this.#longQueues += Number(limit.holdable >= FEW_CALLS) - Number(wasLong);
  }

  /** A holdable call has begun after its wait. */
  began(): void {
    this.#rate.perMs = this.#perMs() + 1 / RATE_MS;
  }

  #perMs(): number {
    const [rate, nowMs] = [this.#rate, this.#clock.monotonicMs()];
    rate.perMs *= Math.exp((rate.atMs - nowMs) / RATE_MS);
    rate.atMs = nowMs;
    return rate.perMs;
  }

  /** Time that the node will need for these calls of one connection. 0 for few, and if a low rate may only mean a low demand. */
  readonly #queueMs = (calls: number): number =>
    calls >= FEW_CALLS && this.#clock.monotonicMs() - this.#heldMs < SATURATED_MS
      ? (calls * this.#longQueues) / this.#perMs()
      : 0;

  readonly #check = (): void => {
    const nowMs = this.#clock.monotonicMs();
    const gapMs = nowMs - this.#checkedMs;
    if (gapMs > LONG_TURN_MS) this.#restUntilMs = nowMs + Math.min(gapMs, RELEASE_MS);
    this.#checkedMs = nowMs;
    // Neither a busy client nor one that confirms no SETTINGS may keep the others held.
    const isOverdue = nowMs - this.#releasedMs >= RELEASE_MS;
    this.#expected = isOverdue ? 0 : this.#holdable;
    for (const limit of this.#opening) {
      if (limit.state === 'opening' && !isOverdue) this.#expected += limit.heldCalls;
      else this.#opening.delete(limit);
    }
    const supply = SUPPLY_MIN + SUPPLY_MS * this.#perMs();
    while (this.#held.size > 0 && nowMs >= this.#restUntilMs && this.#expected < supply) {
      this.#releasedMs = nowMs;
      // Each release draws its client anew.
      this.#held.take(Infinity)();
    }
    this.#timer = this.#held.size === 0 ? null : this.#clock.setTimer(CHECK_MS, this.#check);
  };
}
