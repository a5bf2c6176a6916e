import type { ServerHttp2Session } from 'node:http2';
import type { CallKind } from '../../../../shared/base/intake/intake.js';
import type { Clock } from '../../../../shared/base/time/clock.js';

/** A call is late when it has waited for this share of its time limit. */
const LATE_SHARE = 1 / 4;
/** A connection with a worker is held only when its lost calls outnumber its served ones by this much, because its outcomes wait too. */
const WASTE_MAX = 256;
/** A turn of this length endangers the heartbeats, milliseconds. It exceeds two periods of a CPU limit in Kubernetes. */
export const LONG_TURN_MS = 250;
/** The limit of a connection with a worker grows up to this factor. */
const GROWTH_MAX = 16;
/** Calls that a released connection may add at a time, and the time for them to arrive, milliseconds. */
const STEP = 192;
const STEP_MS = 10;
/** A connection without a worker is held after this many lost calls. With fewer waiting ones, it opens in a single step. */
export const FEW_CALLS = 16;
/** Node.js ends a connection with more than ten unconfirmed SETTINGS, and windows and pings use them too. */
const UNCONFIRMED_MAX = 4;

export interface StreamLimitParts {
  readonly clock: Clock;
  readonly session: ServerHttp2Session;
  /** `calls` is the number of open streams. */
  readonly flow: { readonly calls: number };
  readonly usual: number;
  readonly areManyHeld: () => boolean;
  /** See `StreamLimits.#queueMs`. */
  readonly queueMs: (calls: number) => number;
  /** See `Intake.turnMs`. */
  readonly turnMs: () => number;
  /** Called when a hold begins. It lasts until `release`. `isEarly`: no call was late or lost yet. */
  readonly onHeld: (client: string, isEarly: boolean) => void;
}

/**
 * The setting `MAX_CONCURRENT_STREAMS` of one connection.
 *
 *     open ──(a call is lost, or is or will be late)──▶ held ──(release)──▶ opening ──▶ open
 *                                                        ▲──(a call is late)───┘
 */
export class StreamLimit {
  /** Calls that waited when the last hold began. About as many are expected after the release. */
  heldCalls = 0;
  /** Waiting calls that could cause a hold. `StreamLimits` counts them. */
  holdable = 0;
  state: 'open' | 'held' | 'opening' = 'open';
  /** True from the first call of a worker on. */
  hasWorker = false;
  /**
   * True for the C core of gRPC, whose limit is never lowered. It would fail queued calls with RESOURCE_EXHAUSTED, which means that they
   * are too large, or open a stream after it has confirmed the new limit, which ends its connection.
   */
  isCCore = false;
  /** True until the first call other than WatchFitness. */
  isNew = true;
  readonly #parts: StreamLimitParts;
  /** The limit that the connection should have, the one that was last sent, and the one that the client has last confirmed. */
  #wanted: number;
  #sent: number;
  #confirmed: number;
  #unconfirmed = 0;
  /** Streams that were reset in this turn. `#isFull`: with them, the connection has reached its limit. */
  #resets = 0;
  #isFull = false;
  /** Calls of the connection that wait in the `Intake`. */
  #waiting = 0;
  /** Monotonic time at which one of the waiting calls is late. It stands for all, so that they need no timers. */
  #sample: { readonly lateAtMs: number } | null = null;
  /** Lost calls minus served ones, since the last moment at which that was 0. */
  #waste = 0;

  constructor(parts: StreamLimitParts) {
    this.#parts = parts;
    this.#wanted = this.#sent = this.#confirmed = parts.usual;
  }

  /** False for a connection with a worker, until it was held. */
  get mayCauseHold(): boolean {
    return !this.isCCore && (!this.hasWorker || this.heldCalls > 0);
  }

  began(kind: CallKind): void {
    const { usual, flow } = this.#parts;
    this.hasWorker ||= kind === 'finishing';
    this.isNew = false;
    if (this.#waste > 0) this.#waste--;
    if (this.#wanted > usual && flow.calls < usual / 4) this.#set(usual);
  }

  /** A call with this time until its deadline begins to wait. Returns the function to call at the end of that wait. */
  wait(kind: CallKind, client: string, leftMs: number): (isLost: boolean) => void {
    const { usual, clock } = this.#parts;
    const nowMs = clock.monotonicMs();
    // Thousands of connections would together keep the queue as long as each of them tolerates.
    const isOneOfMany = this.state === 'open' && this.#parts.areManyHeld();
    const own = { lateAtMs: nowMs + (isOneOfMany ? 0 : leftMs * LATE_SHARE) };
    this.hasWorker ||= kind === 'finishing';
    this.#waiting++;
    if (leftMs < Infinity) this.#sample ??= own;
    const isLate = !this.hasWorker && nowMs > (this.#sample?.lateAtMs ?? nowMs);
    // By the time the first call is late, a flood has brought more calls than the node can serve before their deadlines.
    const willBeLate =
      !this.hasWorker && this.#parts.queueMs(this.holdable) > Math.max(leftMs, 0) * LATE_SHARE;
    // The rest of this read is then refused by Node.js, which costs much less.
    const isSwamping =
      this.#waiting >= FEW_CALLS && this.#parts.turnMs() > Math.max(LONG_TURN_MS, (leftMs * LATE_SHARE) / 2);
    if (isLate || isSwamping) this.#hold(client);
    else if (willBeLate) this.#hold(client, true);
    // A library sends its calls in order, so waiting submissions must not take the streams that the outcomes need.
    // Without a hold, calls must not use up their time in that queue either.
    const grows = this.hasWorker || (this.isCCore && leftMs < Infinity);
    if (grows && this.state === 'open' && this.#waiting + usual / 2 > this.#wanted)
      this.#set(Math.min(2 * this.#wanted, usual * GROWTH_MAX));
    return (isLost) => {
      this.#waiting--;
      if (this.#sample === own) this.#sample = null;
      // The first calls after a hold have used up their time in the queue of the client.
      if (!isLost || this.state !== 'open') return;
      if (++this.#waste >= (this.hasWorker ? WASTE_MAX : FEW_CALLS)) this.#hold(client);
    };
  }

  release(): void {
    const { usual, flow } = this.#parts;
    this.state = 'opening';
    this.#waste = 0;
    this.#sample = null;
    this.#set(this.heldCalls < FEW_CALLS ? usual : Math.min(usual, flow.calls + STEP));
  }

  /**
   * Newer versions of Node.js count a stream after its reset, until they have decoded all that they have read. They reset the call that
   * takes its place with ENHANCE_YOUR_CALM, which clients report as a request that is too large. A lower limit makes that REFUSED_STREAM,
   * after which clients repeat the call.
   */
  streamsChanged(isReset: boolean): void {
    if (isReset && this.#resets++ === 0) this.#parts.clock.defer(() => this.#endTurn());
    if (this.#resets === 0 || this.isCCore || this.#parts.flow.calls + this.#resets < this.#confirmed) return;
    this.#isFull = true;
    this.#send();
  }

  #endTurn(): void {
    this.#resets = 0;
    this.#isFull = false;
    this.#send();
  }

  #hold(client: string, isEarly = false): void {
    if (this.state === 'held' || this.isCCore) return;
    this.state = 'held';
    this.heldCalls = this.#waiting + 1;
    this.#set(0);
    this.#parts.onHeld(client, isEarly);
  }

  /** The queue of the client could take a long turn to read. So the limit grows in steps, for as long as they are used. */
  #step(wanted: number): void {
    const { usual, flow } = this.#parts;
    if (this.state !== 'opening' || wanted !== this.#wanted) return;
    const isUsed = flow.calls >= wanted - STEP / 2 && wanted + STEP < usual;
    if (!isUsed) this.state = 'open';
    this.#set(isUsed ? wanted + STEP : usual);
  }

  #set(wanted: number): void {
    this.#wanted = wanted;
    this.#send();
  }

  #send(): void {
    const { session, clock } = this.#parts;
    const limit = this.#isFull ? 0 : this.#wanted;
    if (limit === this.#sent || this.#unconfirmed >= UNCONFIRMED_MAX || session.destroyed) return;
    this.#sent = limit;
    this.#unconfirmed++;
    session.settings({ maxConcurrentStreams: limit }, () => {
      this.#unconfirmed--;
      this.#confirmed = limit;
      if (this.state === 'opening') clock.setTimer(STEP_MS, () => this.#step(limit));
      this.streamsChanged(false);
      this.#send();
    });
  }
}
