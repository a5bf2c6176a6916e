import type { IncomingHttpHeaders, ServerHttp2Session } from 'node:http2';
import type { CallKind } from '../../../../shared/base/intake/intake.js';
import type { Clock, Timer } from '../../../../shared/base/time/clock.js';
import { isForwarded } from '../../common/forwarded.js';

/** A call is late when it has waited for this share of its time limit. */
const LATE_SHARE = 1 / 8;
/** Calls that a released connection may add at a time. Its whole queue could take a long turn to read. */
const STEP = 64;
/** Time in which the queued calls of a client follow its confirmation of a limit, milliseconds. */
export const STEP_MS = 10;
/** Factor by which a limit grows if the calls beyond it would delay outcomes, open further connections, or fail. */
const GROWTH = 16;
/** Longest time for which a starved node, or a client that confirms no SETTINGS, is expected to delay a change of a limit. Milliseconds. */
export const CHANGE_MS = 3_000;

/**
 * What a client does with its further calls if the limit falls to 0. The C core of gRPC fails them as too large, or opens a stream after
 * it has confirmed the limit, which ends its connection. .NET and proxies open further connections.
 */
function behaviourOf(headers: IncomingHttpHeaders): 'queues' | 'fails' | 'dials' {
  const agent = headers['user-agent'] ?? '';
  if (isForwarded(headers) || agent.includes('grpc-dotnet/')) return 'dials';
  return agent.includes('grpc-c/') ? 'fails' : 'queues';
}

export interface StreamLimitParts {
  readonly clock: Clock;
  readonly session: Pick<ServerHttp2Session, 'destroyed' | 'settings'>;
  /** `calls` is the number of open streams. */
  readonly flow: { readonly calls: number };
  readonly usual: number;
  /** Called when a hold begins. It lasts until `release`. */
  readonly onHeld: (client: string) => void;
}

/**
 * The setting `MAX_CONCURRENT_STREAMS` of one connection.
 *
 *     open ──(a call is late)──▶ held ──(release)──▶ opening ──(a step is not used)──▶ open
 *                                  ▲──(a call is late)──┘
 */
export class StreamLimit {
  state: 'open' | 'held' | 'opening' = 'open';
  /** Null before the first call. */
  behaviour: ReturnType<typeof behaviourOf> | null = null;
  /** True from the first call of a worker on. */
  hasWorker = false;
  /** True until the first call other than WatchFitness. */
  isNew = true;
  readonly #parts: StreamLimitParts;
  /** See `Sender.client`. */
  #client = '';
  /** The limit that was last sent, and the one that the client has last confirmed. */
  #sent: number;
  #confirmed: number;
  #unconfirmed = 0;
  /** Calls that could cause a hold, and wait in the `Intake`. */
  #waiting = 0;
  /** Streams that were reset in this turn, and calls that have begun to wait in it. */
  #turn = { resets: 0, waits: 0 };
  /** Monotonic time at which one of the waiting calls is late. It stands for all, so that they need no timers. */
  #sample: { readonly lateAtMs: number } | null = null;
  /** The next check of `#growBefore`, with its monotonic time. */
  #growth: { readonly atMs: number; readonly timer: Timer } | null = null;

  constructor(parts: StreamLimitParts) {
    this.#parts = parts;
    this.#sent = this.#confirmed = parts.usual;
  }

  opened(headers: IncomingHttpHeaders): void {
    this.behaviour ??= behaviourOf(headers);
    this.streamsChanged(false);
  }

  /** A unary call for the `Intake` has arrived, with this time until its deadline. */
  called(kind: CallKind, leftMs: number): void {
    this.isNew = false;
    this.hasWorker ||= kind === 'finishing';
    // A library sends its calls in order, so outcomes would wait for submissions in its queue.
    if (this.behaviour === 'dials' || (this.hasWorker && this.#isHalfFull)) this.#grow();
    else if (this.behaviour === 'fails' && leftMs < Infinity) this.#growBefore(leftMs);
  }

  /** A call that could cause a hold begins to wait, beside `all` such calls of the node. Returns the function to call at the end of that wait. */
  wait(client: string, leftMs: number, all: number): () => void {
    const nowMs = this.#parts.clock.monotonicMs();
    const own = { lateAtMs: nowMs + leftMs * LATE_SHARE };
    this.#client = client;
    this.#sample ??= own;
    this.#countInTurn('waits');
    // A hold delays outcomes too. For a worker, it must therefore end a long read, and leave the node enough other work.
    const isWorthIt = !this.hasWorker || (this.#turn.waits > STEP && all > 2 * this.#waiting);
    if (nowMs > this.#sample.lateAtMs && isWorthIt) this.#hold();
    this.#waiting++;
    return () => {
      this.#waiting--;
      if (this.#sample === own) this.#sample = null;
    };
  }

  close(): void {
    this.state = 'open';
    this.#growth?.timer.cancel();
  }

  release(): void {
    this.state = 'opening';
    this.#sample = null;
    this.#step();
  }

  /**
   * Newer versions of Node.js count a stream after its reset, until they have decoded all that they have read. They reset the call that
   * takes its place with ENHANCE_YOUR_CALM, which clients report as a request that is too large. In a hold, that call gets
   * REFUSED_STREAM, after which clients repeat it.
   */
  streamsChanged(isReset: boolean): void {
    if (isReset) this.#countInTurn('resets');
    if (this.#turn.resets === 0) return;
    if (this.behaviour !== 'queues') this.#grow();
    else if (this.#confirmed > 0 && this.#counted >= this.#confirmed) this.#hold();
  }

  get #counted(): number {
    return this.#parts.flow.calls + this.#turn.resets;
  }

  get #isHalfFull(): boolean {
    return 2 * this.#counted > this.#parts.usual;
  }

  #countInTurn(what: 'resets' | 'waits'): void {
    if (this.#turn.resets + this.#turn.waits === 0)
      this.#parts.clock.defer(() => {
        this.#turn = { resets: 0, waits: 0 };
      });
    this.#turn[what]++;
  }

  #hold(): void {
    if (this.state === 'held') return;
    this.state = 'held';
    this.#send(0);
    this.#parts.onHeld(this.#client);
  }

  /** Each step waits for the confirmation of the last. Node.js ends a connection with more than ten unconfirmed SETTINGS. */
  readonly #step = (): void => {
    const { usual, flow } = this.#parts;
    if (this.state !== 'opening' || this.#unconfirmed > 0) return;
    const isUsed = flow.calls >= this.#sent - STEP / 2 && flow.calls + STEP < usual;
    if (!isUsed) this.state = 'open';
    this.#send(isUsed ? flow.calls + STEP : usual);
    if (this.hasWorker && this.#isHalfFull) this.#grow();
  };

  /** Raises the limit before a call can expire at it: see `streamsChanged`. Until then, a burst waits in its client, and is not rejected. */
  #growBefore(leftMs: number): void {
    const { clock } = this.#parts;
    const atMs = clock.monotonicMs() + leftMs - CHANGE_MS;
    if (leftMs <= CHANGE_MS) this.#grow();
    else if (atMs < (this.#growth?.atMs ?? Infinity)) {
      this.#growth?.timer.cancel();
      const timer = clock.setTimer(leftMs - CHANGE_MS, () => {
        this.#growth = null;
        if (this.#isHalfFull) this.#grow();
      });
      this.#growth = { atMs, timer };
    }
  }

  #grow(): void {
    if (this.state === 'open') this.#send(this.#parts.usual * GROWTH);
  }

  #send(limit: number): void {
    const { session, clock } = this.#parts;
    if (limit === this.#sent || session.destroyed) return;
    this.#sent = limit;
    this.#unconfirmed++;
    session.settings({ maxConcurrentStreams: limit }, () => {
      this.#confirmed = limit;
      this.#unconfirmed--;
      this.streamsChanged(false);
      if (this.state === 'opening') clock.setTimer(STEP_MS, this.#step);
    });
  }
}
