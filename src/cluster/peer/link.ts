import type { Timer } from '../../shared/base/time/clock.js';
import { lengthOf } from '../../shared/common/parts.js';
import { type ChannelEnd, type ChannelSocket, CLOSE } from './channel-socket.js';
import { encodeParts, type WireFrame } from './codec.js';
import type { PeerContext } from './context.js';
import { CHANNELS, type Channel, type Hello, type LostReason, type PeerFrame } from './types.js';

/** Bytes and frames of one channel. For a configured peer, the counters continue after a reconnect. */
export interface Tally {
  sentBytes: number;
  receivedBytes: number;
  sentFrames: number;
  receivedFrames: number;
}

export type Sockets = Readonly<Record<Channel, ChannelSocket>>;

/** Receives the events of a link. `down` is called once, and no event follows it. */
export interface LinkOwner {
  frame(link: Link, frame: PeerFrame): void;
  down(link: Link, reason: LostReason, text: string): void;
}

/** Established link to one peer. It consists of three connections that end together. */
export class Link {
  readonly name: string;
  readonly hello: Hello;
  readonly sinceMs: number;
  readonly #context: PeerContext;
  readonly #sockets: Sockets;
  readonly #tallies: Readonly<Record<Channel, Tally>>;
  readonly #owner: LinkOwner;
  readonly #pongs = new Map<number, (alive: boolean) => void>();
  #timer: Timer;
  #timerDueMs = 0;
  #lastReceivedMs: number;
  #pings = 0;
  #isEnded = false;

  constructor(
    context: PeerContext,
    hello: Hello,
    sockets: Sockets,
    tallies: Readonly<Record<Channel, Tally>>,
    owner: LinkOwner,
  ) {
    this.name = hello.name;
    this.hello = hello;
    this.#context = context;
    this.#sockets = sockets;
    this.#tallies = tallies;
    this.#owner = owner;
    this.sinceMs = context.clock.monotonicMs();
    this.#lastReceivedMs = this.sinceMs;
    for (const channel of CHANNELS) {
      const socket = sockets[channel];
      socket.onFrame = (frame, length) => this.#onFrame(channel, frame, length);
      socket.onEnd = (end) => this.#onEnd(channel, end);
    }
    this.#timer = this.#setTimer();
  }

  get up(): boolean {
    return !this.#isEnded;
  }

  /** The three connections are all encrypted or all in plain text. */
  get isEncrypted(): boolean {
    return this.#sockets.control.isEncrypted;
  }

  queued(channel: Channel): number {
    return this.#sockets[channel].queued;
  }

  /** Returns false if the link has ended, the queue is full, or the frame is longer than `frameBytesMax`. */
  send(channel: Channel, frame: PeerFrame): boolean {
    if (this.#isEnded) return false;
    const { frameBytesMax, queueBytesMax } = this.#context.limits;
    const socket = this.#sockets[channel];
    const queued = socket.queued;
    if (queued >= queueBytesMax[channel]) return false;
    const parts = encodeParts(frame);
    const bytes = lengthOf(parts);
    if (bytes > frameBytesMax[channel]) {
      this.#context.log.error('peer.frame_too_long', {
        peer: this.name,
        channel,
        frame: frame.type,
        bytes,
        limit: frameBytesMax[channel],
      });
      return false;
    }
    if (queued + bytes > queueBytesMax[channel]) return false;
    this.#transmit(channel, parts);
    return true;
  }

  flush(): void {
    for (const channel of CHANNELS) this.#sockets[channel].flush();
  }

  /** Resolves to true if the peer responds in time, and to false if it does not or the link ends. */
  ping(timeoutMs: number): Promise<boolean> {
    if (this.#isEnded) return Promise.resolve(false);
    const id = ++this.#pings;
    return new Promise((resolve) => {
      const timer = this.#context.clock.setTimer(timeoutMs, () => settle(false));
      const settle = (alive: boolean) => {
        timer.cancel();
        this.#pongs.delete(id);
        resolve(alive);
      };
      this.#pongs.set(id, settle);
      this.#transmit('control', encodeParts({ type: 'ping', id }));
    });
  }

  /** Ends the link from this side. The owner's `down` is called. */
  end(code: number, reason: LostReason, text: string): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#timer.cancel();
    for (const channel of CHANNELS) this.#sockets[channel].close(code, text);
    for (const settle of [...this.#pongs.values()]) settle(false);
    this.#owner.down(this, reason, text);
  }

  #transmit(channel: Channel, parts: readonly Uint8Array[]): void {
    const tally = this.#tallies[channel];
    tally.sentFrames++;
    tally.sentBytes += lengthOf(parts);
    this.#sockets[channel].send(...parts);
  }

  #onFrame(channel: Channel, frame: WireFrame, length: number): void {
    if (this.#isEnded) return;
    const tally = this.#tallies[channel];
    tally.receivedFrames++;
    tally.receivedBytes += length;
    if (channel === 'control') this.#lastReceivedMs = this.#context.clock.monotonicMs();
    switch (frame.type) {
      case 'ping':
        this.#transmit('control', encodeParts({ type: 'pong', id: frame.id }));
        return;
      case 'pong':
        this.#pongs.get(frame.id)?.(true);
        return;
      case 'ready': // The listener sends it on each channel. The first one has already established the link.
        return;
      case 'hello':
      case 'join':
        this.#onEnd(channel, {
          code: CLOSE.malformed,
          text: `unexpected ${frame.type} on an established link`,
        });
        return;
      default:
        this.#owner.frame(this, frame);
    }
  }

  #onEnd(channel: Channel, end: ChannelEnd): void {
    const reason = end.code === CLOSE.refused ? 'rejected' : 'closed';
    if (end.code === CLOSE.malformed) this.#context.reportDropped(this.name, `${channel}: ${end.text}`);
    const code = end.code === CLOSE.malformed ? CLOSE.malformed : CLOSE.goingAway;
    this.end(code, reason, `${channel}: ${end.text || `closed with code ${end.code}`}`);
  }

  #setTimer(): Timer {
    const { clock, limits } = this.#context;
    this.#timerDueMs = clock.monotonicMs() + limits.pingIntervalMs;
    return clock.setTimer(limits.pingIntervalMs, () => this.#checkSilence());
  }

  #checkSilence(): void {
    const { clock, limits } = this.#context;
    const now = clock.monotonicMs();
    // After this process was blocked, frames from the peer may still be unread, so the peer does not count as silent yet.
    const late = now - this.#timerDueMs;
    if (late > limits.pingIntervalMs)
      this.#lastReceivedMs = Math.max(this.#lastReceivedMs, now - limits.pingIntervalMs);
    if (now - this.#lastReceivedMs >= limits.silenceMaxMs) {
      this.end(CLOSE.timeout, 'timeout', `no frame for ${Math.round(now - this.#lastReceivedMs)} ms`);
      return;
    }
    this.#transmit('control', encodeParts({ type: 'ping', id: 0 }));
    this.#timer = this.#setTimer();
  }
}
