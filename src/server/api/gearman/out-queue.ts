import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { BlobRef } from '../../../cluster/state/types.js';
import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import { withRoom } from '../../../shared/base/transit/chunks.js';
import { FREE_BYTES } from '../../../shared/base/transit/holder.js';
import type { Outflow } from '../../../shared/base/transit/outflow.js';
import { bufferOf } from '../../../shared/common/buffer-of.js';
import type { TurnWrites } from './turn-writes.js';

/** A packet whose last argument is read from a blob while the packet is being sent. */
export interface LargePacket {
  /** Header and the arguments before the blob. The length in the header includes the blob. */
  readonly head: Buffer;
  readonly blob: BlobRef;
}

export type Outgoing = Buffer | LargePacket;

export interface OutQueueOptions {
  readonly clock: Clock;
  readonly writes: TurnWrites;
  /** Counts all that is sent. */
  readonly flow: Outflow;
  /** Time after which the connection fails if the peer reads nothing of a large packet, milliseconds. */
  readonly slowReaderMs: number;
  read(blob: BlobRef, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** A large packet cannot be completed. A part of it may already have been sent, so the connection must be destroyed. */
  failed(reason: string): void;
  /** The socket has taken bytes. */
  written(): void;
}

/** Size of the pieces in which a chunk of a blob is written, bytes. Each completed write shows that the peer is still reading. */
const PIECE_BYTES = 64 << 10;
/** The next chunk of a blob is written only when at most this many bytes wait in the socket. */
const SOCKET_BYTES_MAX = 256 << 10;
/** The packets of one turn are joined into one buffer of up to this size, because one write is cheaper than several. */
const JOINED_BYTES = 16 << 10;

/**
 * Sends the packets of one connection in order. Small packets go to the socket at the end of the turn; behind a large
 * packet they wait until it is sent. A large packet is never held in memory: its blob is read as fast as the peer
 * reads.
 */
export class OutQueue {
  readonly #socket: Socket;
  readonly #options: OutQueueOptions;
  /** Packets that wait behind a large packet. */
  #queue: Outgoing[] = [];
  #queuedBytes = 0;
  /** Packets of this turn that were not passed to the socket yet. */
  #turnPackets: Buffer[] = [];
  #turnBytes = 0;
  /** Aborts the large packet that is being sent. Null if there is none. */
  #large: AbortController | null = null;
  /** Ends the wait of that packet for room. */
  #waiting: AbortController | null = null;
  #whenEmpty: (() => void) | null = null;
  /** Pieces that the socket has passed to the kernel. */
  #piecesWritten = 0;
  #onRoom: (() => void) | null = null;
  /**
   * True while each packet gets a TLS record of its own. The Perl client reads one packet whenever its TCP socket is readable, so
   * it never sees a second packet in the same record.
   */
  #separatesPackets: boolean;
  readonly #writev: Socket['_writev'];
  #isEnded = false;

  constructor(socket: Socket, options: OutQueueOptions) {
    this.#socket = socket;
    this.#options = options;
    this.#separatesPackets = socket instanceof TLSSocket;
    this.#writev = socket._writev;
    // A stream without `_writev` does not join its buffered writes.
    if (this.#separatesPackets) socket._writev = undefined;
  }

  /** Lets packets share a TLS record from now on, which is much faster for many small packets. */
  joinPackets(): void {
    if (!this.#separatesPackets) return;
    this.#separatesPackets = false;
    this.#socket._writev = this.#writev;
  }

  send(out: Outgoing): void {
    if (this.#isEnded) return;
    this.#options.flow.add(out instanceof Uint8Array ? out.length : out.head.length);
    if (this.#large !== null) {
      this.#queue.push(out);
      this.#queuedBytes += out instanceof Uint8Array ? out.length : out.head.length;
      if (this.#queuedBytes > FREE_BYTES) this.#waiting?.abort();
    } else if (out instanceof Uint8Array) {
      this.#write(out);
    } else {
      void this.#sendLarge(out);
    }
  }

  /** Calls `fn` once all packets have been passed to the socket. From then on, `send` drops its packets. */
  end(fn: () => void): void {
    if (this.#isEnded || this.#whenEmpty !== null) return;
    if (this.#large === null) {
      this.#flush();
      this.#isEnded = true;
      fn();
    } else {
      this.#whenEmpty = fn;
    }
  }

  /** Drops all packets after the connection has ended. */
  stop(): void {
    this.#isEnded = true;
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#turnPackets = [];
    this.#turnBytes = 0;
    this.#large?.abort();
  }

  /** Collects the packets of one turn, so that they are written together. */
  #write(bytes: Buffer): void {
    if (this.#turnPackets.push(bytes) === 1) this.#options.writes.add(this.#flush);
    this.#turnBytes += bytes.length;
  }

  readonly #flush = (): void => {
    const written = this.#turnPackets;
    if (written.length === 0) return;
    this.#turnPackets = [];
    const bytes = this.#turnBytes;
    this.#turnBytes = 0;
    const release = (): void => this.#release(bytes);
    if (written.length === 1) {
      this.#socket.write(written[0]!, release);
    } else if (bytes <= JOINED_BYTES && !this.#separatesPackets) {
      this.#socket.write(Buffer.concat(written, bytes), release);
    } else {
      this.#socket.cork();
      for (const one of written) this.#socket.write(one, () => this.#release(one.length));
      this.#socket.uncork();
    }
  };

  #release(bytes: number): void {
    this.#options.flow.release(bytes);
    this.#options.written();
  }

  /** The packets behind a large one keep their room until it is sent, so it must not wait for them. */
  readonly #room: Pick<Outflow, 'reserve'> = {
    reserve: (bytes) => {
      if (this.#queuedBytes > FREE_BYTES) return null;
      this.#waiting ??= new AbortController();
      const turn = this.#options.flow.reserve(bytes, this.#waiting.signal);
      return turn?.then(() => !this.#isEnded) ?? null;
    },
  };

  async #sendLarge({ head, blob }: LargePacket): Promise<void> {
    const controller = new AbortController();
    this.#large = controller;
    try {
      this.#write(head);
      let left = blob.size;
      for await (const chunk of withRoom(this.#options.read(blob, controller.signal), this.#room, left)) {
        if (this.#isEnded) return;
        left -= chunk.length;
        if (left < 0) break;
        await this.#writeChunk(chunk);
        if (this.#isEnded) return;
      }
      if (this.#isEnded) return;
      if (left !== 0)
        throw new Error(`the blob has ${Math.abs(left)} bytes too ${left < 0 ? 'many' : 'few'}`);
    } catch (error) {
      if (this.#isEnded) return;
      this.stop();
      this.#options.failed(error instanceof Error ? error.message : String(error));
      return;
    }
    this.#large = null;
    this.#waiting = null;
    this.#sendQueued();
  }

  /** Writes a chunk to the socket and resolves once there is room for another one. */
  async #writeChunk(chunk: Uint8Array): Promise<void> {
    const bytes = bufferOf(chunk);
    this.#flush();
    this.#options.flow.add(bytes.length);
    for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
      const piece = bytes.subarray(at, at + PIECE_BYTES);
      this.#socket.write(piece, () => this.#pieceWritten(piece.length));
    }
    if (this.#socket.writableLength > SOCKET_BYTES_MAX) await this.#untilRoom();
  }

  #pieceWritten(bytes: number): void {
    this.#piecesWritten++;
    this.#release(bytes);
    if (this.#socket.writableLength <= SOCKET_BYTES_MAX) this.#onRoom?.();
  }

  #untilRoom(): Promise<void> {
    return new Promise((resolve, reject) => {
      const { clock, slowReaderMs } = this.#options;
      let timer: Timer;
      let before = this.#piecesWritten;
      const done = (): void => {
        timer.cancel();
        this.#onRoom = null;
        this.#large?.signal.removeEventListener('abort', done);
        resolve();
      };
      const check = (): void => {
        timer = clock.setTimer(slowReaderMs, () => {
          if (this.#piecesWritten === before) reject(new Error('the client does not read'));
          else {
            before = this.#piecesWritten;
            check();
          }
        });
      };
      check();
      this.#onRoom = done;
      this.#large?.signal.addEventListener('abort', done, { once: true });
    });
  }

  /** Sends the packets that waited behind a large packet, up to the next large one. */
  #sendQueued(): void {
    const queue = this.#queue;
    let done = 0;
    for (; done < queue.length && this.#large === null; done++) {
      const out = queue[done]!;
      this.#queuedBytes -= out instanceof Uint8Array ? out.length : out.head.length;
      if (out instanceof Uint8Array) this.#write(out);
      else void this.#sendLarge(out);
    }
    this.#queue = queue.slice(done);
    if (this.#large !== null || this.#whenEmpty === null) return;
    this.#flush();
    this.#isEnded = true;
    this.#whenEmpty();
  }
}
