import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import { doubledMs } from '../../../shared/common/doubling.js';
import type { BlobRef } from '../../state/types.js';
import type { BlobEnd, BlobSink, BlobTransfers } from './transfers.js';

/**
 * Time without a chunk after which another peer is asked, milliseconds. It doubles in each round through the peers, so that a
 * fetch also succeeds if all peers are slow.
 */
export const SILENCE_MS = 250;
/** Number of those rounds. Afterwards, the fetch stays with one peer until the time limit of its stream. */
const ROUNDS = 4;
/** Time for which a peer that was silent is asked last, milliseconds. */
const AVOID_MS = 10_000;

export interface FetchesParts {
  readonly clock: Clock;
  readonly transfers: Pick<BlobTransfers, 'get'>;
  /** Names of the connected peers. */
  readonly peers: () => readonly string[];
}

/** Fetches blobs without waiting for a slow peer: another peer continues at the next chunk. */
export class Fetches {
  readonly #parts: FetchesParts;
  /** Monotonic ms until which each peer is asked last. */
  readonly #avoided = new Map<string, number>();

  constructor(parts: FetchesParts) {
    this.#parts = parts;
  }

  /** As `BlobTransfers.get`. Other peers may deliver the chunks, but their refusals never reach `sink`. */
  get(peer: string, ref: BlobRef, from: number, sink: BlobSink): ((reason: string) => void) | null {
    const { clock, peers } = this.#parts;
    for (const [name, untilMs] of this.#avoided)
      if (untilMs < clock.monotonicMs()) this.#avoided.delete(name);
    const rank = (name: string): number => this.#avoided.get(name) ?? 0;
    const order = [...new Set([peer, ...peers()])].sort((a, b) => rank(a) - rank(b));
    const onSilent = (name: string): void => void this.#avoided.set(name, clock.monotonicMs() + AVOID_MS);
    const fetch = new Fetch({ ...this.#parts, peer, ref, sink, onSilent }, order, from);
    return fetch.ask() ? (reason) => fetch.cancel(reason) : null;
  }
}

interface FetchParts extends FetchesParts {
  /** The peer that the caller has named. Its failure ends the fetch. */
  readonly peer: string;
  readonly ref: BlobRef;
  readonly sink: BlobSink;
  readonly onSilent: (peer: string) => void;
}

/** One fetch. It has one stream at a time. */
class Fetch implements BlobSink {
  readonly #parts: FetchParts;
  /** Peers that can still be asked, in order. It does not include the peer of the current stream. */
  #waiting: string[];
  #current = '';
  /** Number of the next chunk. */
  #next: number;
  /** Number of streams that were stopped for their silence. */
  #silences = 0;
  /** True if no stream may follow the current one. */
  #isLast = false;
  #stop: ((reason: string) => void) | null = null;
  #timer: Timer | null = null;

  constructor(parts: FetchParts, order: string[], from: number) {
    this.#parts = parts;
    this.#waiting = order;
    this.#next = from;
  }

  /** Starts the next stream. Returns false if the named peer has failed or cannot be asked. */
  ask(): boolean {
    const { peer, ref, transfers } = this.#parts;
    while (this.#waiting.includes(peer)) {
      if (this.#silences >= ROUNDS * this.#waiting.length) this.#waiting = [peer];
      this.#current = this.#waiting.shift()!;
      this.#stop = transfers.get(this.#current, ref, this.#next, this);
      if (this.#stop === null) continue;
      this.#watch();
      return true;
    }
    return false;
  }

  cancel(reason: string): void {
    this.#isLast = true;
    this.#stop?.(reason);
  }

  async piece(bytes: Uint8Array): Promise<void> {
    this.#timer?.cancel();
    try {
      await this.#parts.sink.piece(bytes);
    } catch (error) {
      this.#isLast = true;
      throw error;
    }
    this.#next += 1;
    this.#watch();
  }

  end(end: BlobEnd): Promise<void> {
    this.#timer?.cancel();
    this.#isLast = true;
    return this.#parts.sink.end(end);
  }

  stopped(reason: string): void {
    this.#timer?.cancel();
    const { peer, sink } = this.#parts;
    const isNamed = this.#current === peer;
    if (this.#isLast) sink.stopped(reason);
    else if (!this.ask()) sink.stopped(isNamed ? reason : 'the peer is not connected or its queue is full');
  }

  /** Limits the wait for the next chunk, if another peer can be asked. */
  #watch(): void {
    if (this.#waiting.length === 0) return;
    const round = Math.floor(this.#silences / (this.#waiting.length + 1));
    this.#timer = this.#parts.clock.setTimer(doubledMs(SILENCE_MS, round), () => {
      this.#silences += 1;
      this.#parts.onSilent(this.#current);
      this.#waiting.push(this.#current);
      this.#stop?.('the sender made no progress');
    });
  }
}
