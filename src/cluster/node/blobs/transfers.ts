import { invariant } from '../../../shared/base/invariant.js';
import { type Clock, sleep } from '../../../shared/base/time/clock.js';
import type { PeerFrame, Transport } from '../../peer/types.js';
import type { BlobRef } from '../../state/types.js';
import { BLOB_CHUNK_BYTES } from '../../storage/index.js';

/** Maximum number of chunks of one stream that were sent and not yet written by the receiver. */
export const WINDOW_CHUNKS = 16;
/** Maximum number of waiting chunks that are written together. Each write costs a change of threads and a confirmation. */
export const WRITE_CHUNKS = WINDOW_CHUNKS / 2;
/** Time without progress after which a stream is stopped, if there is data to send or to confirm, milliseconds. */
const STREAM_STALL_MS = 10_000;
/**
 * Time without progress after which an upload from a peer is stopped, milliseconds. It is longer than `STREAM_STALL_MS` because
 * the peer may be waiting for data from its client. A cancelled upload does not depend on this limit, because the peer reports
 * the cancellation.
 */
const PUT_STALL_MS = 300_000;
/**
 * Maximum interval between two confirmations while chunks are being written, milliseconds. Without regular confirmations, the
 * sender would take a slow receiver for a dead one.
 */
const CONFIRM_MS = 1_000;
/** Interval at which a full queue to a peer is checked again, milliseconds. */
const RETRY_MS = 5;
/** Maximum number of concurrent streams per direction, for all peers together. At the limit, requests of peers are refused. */
const STREAMS_MAX = 256;

type Frame<T extends PeerFrame['type']> = Extract<PeerFrame, { type: T }>;

/** Size and digest of a complete blob. */
export interface BlobEnd {
  readonly size: number;
  readonly digest: Uint8Array;
}

/** Source of a stream's chunks. Its owner calls `Outgoing.resume` when more chunks are available. */
export interface BlobSource {
  readonly id: string;
  /** Expected size in bytes; 0 if unknown. */
  readonly announced: number;
  /** Number of chunks that can be read so far. */
  readonly chunks: number;
  /** Null while more chunks may follow. */
  readonly end: BlobEnd | null;
  /** Returns the chunk with this number, counted from 0. */
  read(number: number): Promise<Uint8Array>;
}

/** Receives the chunks of a stream, one call after the other, and owns them. A rejection ends the stream. */
export interface BlobSink {
  piece(bytes: Uint8Array): Promise<void>;
  /** Takes several chunks instead, if the sink is faster with them. */
  pieces?(chunks: Uint8Array[]): Promise<void>;
  /** The stream is complete. Resolves when the data is durable. */
  end(end: BlobEnd): Promise<void>;
  /** The stream ended early. */
  stopped(reason: string): void;
}

/** Receives the progress of an outgoing stream. Never called before `put` has returned the stream. */
export interface StreamListener {
  /** The peer has written more chunks. */
  progressed(): void;
  /** Called once: with null when the blob is sealed at the peer, otherwise with the reason of the failure. */
  ended(reason: string | null): void;
}

export interface TransfersParts {
  readonly ownName: string;
  readonly transport: Pick<Transport, 'send' | 'isConnected'>;
  readonly clock: Clock;
  /** A peer offers a blob. Resolves with null if this node already has it, and rejects if it must not be stored. */
  readonly accept: (peer: string, put: Frame<'blob-put'>) => Promise<BlobSink | null>;
  /** A peer requests a blob. Rejects if this node lacks it. */
  readonly serve: (ref: BlobRef) => Promise<{ readonly source: BlobSource; close(): void }>;
}

/** A stream to a peer: an upload that this node started, or a fetch that the peer requested. */
export class Outgoing {
  readonly peer: string;
  readonly source: BlobSource;
  /** Number of chunks that the peer has written. */
  written: number;
  readonly #parts: TransfersParts;
  readonly #transfer: number;
  readonly #fetch: boolean;
  readonly #listener: StreamListener;
  #next: number;
  #isEndSent = false;
  #isClosed = false;
  #progressMs: number;
  #resume: (() => void) | null = null;

  constructor(
    parts: TransfersParts,
    o: { peer: string; transfer: number; fetch: boolean; source: BlobSource; from: number },
    listener: StreamListener,
  ) {
    this.#parts = parts;
    this.peer = o.peer;
    this.source = o.source;
    this.#transfer = o.transfer;
    this.#fetch = o.fetch;
    this.#next = o.from;
    this.written = o.from;
    this.#listener = listener;
    this.#progressMs = parts.clock.monotonicMs();
    this.#run().catch((error: unknown) => this.stop((error as Error).message));
  }

  /** Continues the stream: more data may be available. */
  resume(): void {
    this.#resume?.();
  }

  confirmed(frame: Frame<'blob-taken'>): void {
    if (this.#isClosed) return;
    this.written = Math.max(this.written, Math.min(frame.count, this.#next));
    this.#progressMs = this.#parts.clock.monotonicMs();
    if (frame.sealed) {
      this.#finish(null);
      return;
    }
    this.resume();
    this.#listener.progressed();
  }

  /** Stops the stream. `notify`: send the reason to the peer. */
  stop(reason: string, notify = true): void {
    if (this.#isClosed) return;
    if (notify) {
      const frame = { type: 'blob-stop', transfer: this.#transfer, fetch: this.#fetch, reason } as const;
      // Sent on the same channel as the data, so that it cannot overtake the start of the stream.
      this.#parts.transport.send(this.peer, 'bulk', frame);
    }
    this.#finish(reason);
  }

  /** Checks the time limit. Must be called regularly. */
  checkTimeout(): void {
    const waits = this.#next > this.written || this.#isEndSent;
    const idleMs = this.#parts.clock.monotonicMs() - this.#progressMs;
    if (waits && idleMs > STREAM_STALL_MS) this.stop('the receiver made no progress');
  }

  async #run(): Promise<void> {
    const { source } = this;
    const transfer = this.#transfer;
    const fetch = this.#fetch;
    while (!this.#isClosed) {
      const { end } = source;
      if (this.#next < source.chunks) {
        if (this.#next - this.written < WINDOW_CHUNKS) {
          const number = this.#next;
          const bytes = await source.read(number);
          if (await this.#push({ type: 'blob-piece', transfer, fetch, number, bytes })) this.#next += 1;
          continue;
        }
      } else if (end !== null && !this.#isEndSent) {
        this.#isEndSent = await this.#push({ type: 'blob-end', transfer, fetch, ...end });
        continue;
      }
      await new Promise<void>((resolve) => {
        this.#resume = resolve;
      });
      this.#resume = null;
    }
  }

  async #push(frame: PeerFrame): Promise<boolean> {
    const { transport, clock } = this.#parts;
    while (!this.#isClosed) {
      if (transport.send(this.peer, 'bulk', frame)) {
        this.#progressMs = clock.monotonicMs();
        return true;
      }
      if (!transport.isConnected(this.peer)) throw new Error('the connection was lost');
      await sleep(clock, RETRY_MS);
    }
    return false;
  }

  #finish(reason: string | null): void {
    this.#isClosed = true;
    this.resume();
    this.#listener.ended(reason);
  }
}

/** A stream from a peer: an upload that the peer started, or a fetch that this node requested. */
class Incoming {
  readonly peer: string;
  readonly id: string;
  readonly fetch: boolean;
  readonly #parts: TransfersParts;
  readonly #transfer: number;
  readonly #sink: Promise<BlobSink | null>;
  readonly #onEnd: (idle: Promise<void>) => void;
  /** Chunks that the sink has not got yet. A stop frees them, even if the sink hangs. */
  #chunks: Uint8Array[] = [];
  #next: number;
  #written: number;
  #confirmed: number;
  #confirmedMs: number;
  #work: Promise<void>;
  #isClosed = false;
  #ended = false;
  #progressMs: number;

  /** `onEnd` gets a promise that resolves when the current call of the sink has ended. */
  constructor(
    parts: TransfersParts,
    o: { peer: string; id: string; transfer: number; fetch: boolean; from: number },
    sink: Promise<BlobSink | null>,
    onEnd: (idle: Promise<void>) => void,
  ) {
    this.#parts = parts;
    this.peer = o.peer;
    this.id = o.id;
    this.fetch = o.fetch;
    this.#transfer = o.transfer;
    this.#next = o.from;
    this.#written = o.from;
    this.#confirmed = o.from;
    this.#onEnd = onEnd;
    this.#progressMs = parts.clock.monotonicMs();
    this.#confirmedMs = this.#progressMs;
    this.#sink = sink;
    this.#work = Promise.resolve();
    this.#then(async () => {
      if ((await sink) === null) this.#seal();
    });
  }

  piece(frame: Frame<'blob-piece'>): void {
    if (this.#isClosed) return;
    const { length } = frame.bytes;
    if (frame.number !== this.#next || this.#ended || length === 0 || length > BLOB_CHUNK_BYTES) {
      this.stop(`expected chunk ${this.#next}, received chunk ${frame.number} with ${length} bytes`);
      return;
    }
    if (this.#next - this.#written >= WINDOW_CHUNKS) {
      this.stop(`received more than ${WINDOW_CHUNKS} chunks that are not written yet`);
      return;
    }
    this.#next += 1;
    this.#progressMs = this.#parts.clock.monotonicMs();
    this.#chunks.push(frame.bytes);
    this.#then(async () => {
      const sink = await this.#sink;
      const chunks = this.#chunks.splice(0, sink?.pieces === undefined ? 1 : WRITE_CHUNKS);
      if (chunks.length === 0) return;
      await (sink?.pieces?.(chunks) ?? sink?.piece(chunks[0]!));
      this.#written += chunks.length;
      this.#progressMs = this.#parts.clock.monotonicMs();
      const many = this.#written - this.#confirmed >= WINDOW_CHUNKS / 4;
      if (many || this.#written === this.#next || this.#progressMs - this.#confirmedMs >= CONFIRM_MS)
        this.#confirm(false);
    });
  }

  end(frame: Frame<'blob-end'>): void {
    if (this.#isClosed || this.#ended) return;
    this.#ended = true;
    this.#then(async () => {
      await (await this.#sink)?.end({ size: frame.size, digest: Buffer.from(frame.digest) });
      this.#seal();
    });
  }

  /** Stops the stream. `notify`: send the reason to the peer; false if the peer stopped it. */
  stop(reason: string, notify = true): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (notify) {
      const frame = { type: 'blob-stop', transfer: this.#transfer, fetch: this.fetch, reason } as const;
      this.#parts.transport.send(this.peer, 'control', frame);
    }
    this.#chunks = [];
    this.#onEnd(this.#work);
    // The sink is stopped after its current write has finished.
    void this.#work.then(async () => (await this.#sink.catch(() => null))?.stopped(reason));
  }

  /** Time for which the stream has been waiting for its sender, milliseconds; 0 while it waits for its sink. */
  get silentMs(): number {
    if (this.#ended || this.#written < this.#next) return 0;
    return this.#parts.clock.monotonicMs() - this.#progressMs;
  }

  /** Checks the time limit. Must be called regularly. */
  checkTimeout(): void {
    if (this.silentMs > (this.fetch ? STREAM_STALL_MS : PUT_STALL_MS))
      this.stop('the sender made no progress');
  }

  #then(step: () => Promise<void>): void {
    this.#work = this.#work
      .then(() => (this.#isClosed ? undefined : step()))
      .catch((error: unknown) => this.stop((error as Error).message));
  }

  #seal(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#confirm(true);
    this.#onEnd(this.#work);
  }

  #confirm(sealed: boolean): void {
    this.#confirmed = this.#written;
    this.#confirmedMs = this.#parts.clock.monotonicMs();
    this.#parts.transport.send(this.peer, 'control', {
      type: 'blob-taken',
      transfer: this.#transfer,
      fetch: this.fetch,
      count: this.#written,
      sealed,
    });
  }
}

const keyOf = (peer: string, frame: { readonly transfer: number; readonly fetch: boolean }): string =>
  `${frame.fetch ? 'fetch' : 'put'} ${frame.transfer} ${peer}`;

/** The streams of blobs between this node and its peers. */
export class BlobTransfers {
  readonly #parts: TransfersParts;
  readonly #outgoing = new Map<string, Outgoing>();
  readonly #incoming = new Map<string, Incoming>();
  /** Requests whose file is being opened. The value is false once the peer has stopped the request. */
  readonly #opening = new Map<string, boolean>();
  /** Number of incoming streams, including stopped ones that still wait for the disk. */
  #receiving = 0;
  #started = 0;

  constructor(parts: TransfersParts) {
    this.#parts = parts;
  }

  /** True while a peer is sending this blob to this node. */
  receives(id: string): boolean {
    for (const incoming of this.#incoming.values()) if (incoming.id === id && !incoming.fetch) return true;
    return false;
  }

  /** Sends a blob. Null if the peer's queue is full or it is not connected. */
  put(peer: string, source: BlobSource, listener: StreamListener): Outgoing | null {
    const transfer = this.#nextTransfer(peer);
    const { end } = source;
    const sent = this.#parts.transport.send(peer, 'bulk', {
      type: 'blob-put',
      transfer,
      id: source.id,
      size: end?.size ?? source.announced,
      digest: end?.digest ?? new Uint8Array(0),
    });
    return sent ? this.#send({ peer, transfer, fetch: false, source, from: 0 }, listener) : null;
  }

  /** Requests a blob from chunk `from` on. Returns a function that stops the stream; null if the peer cannot be asked now. */
  get(peer: string, ref: BlobRef, from: number, sink: BlobSink): ((reason: string) => void) | null {
    const transfer = this.#nextTransfer(peer);
    const { id, size, digest } = ref;
    const frame = { type: 'blob-get', transfer, id, size, digest, from } as const;
    if (!this.#parts.transport.send(peer, 'control', frame)) return null;
    const incoming = this.#receive({ peer, id, transfer, fetch: true, from }, Promise.resolve(sink));
    return (reason) => incoming.stop(reason);
  }

  /** Stops streams in which peers send this blob to this node, if they have been silent for at least `silentMs`. */
  stopReceiving(id: string, reason: string, silentMs = 0): void {
    for (const incoming of [...this.#incoming.values()]) {
      if (incoming.id === id && !incoming.fetch && incoming.silentMs >= silentMs) incoming.stop(reason);
    }
  }

  frame(from: string, frame: PeerFrame): void {
    switch (frame.type) {
      case 'blob-put': {
        const { id, transfer } = frame;
        const full = this.#receiving >= STREAMS_MAX;
        const sink = full
          ? Promise.reject(new Error('too many blobs are being received'))
          : this.#parts.accept(from, frame);
        this.#receive({ peer: from, id, transfer, fetch: false, from: 0 }, sink);
        return;
      }
      case 'blob-get':
        this.#serve(from, frame);
        return;
      case 'blob-piece':
        this.#incoming.get(keyOf(from, frame))?.piece(frame);
        return;
      case 'blob-end':
        this.#incoming.get(keyOf(from, frame))?.end(frame);
        return;
      case 'blob-taken':
        this.#outgoing.get(keyOf(from, frame))?.confirmed(frame);
        return;
      case 'blob-stop': {
        const key = keyOf(from, frame);
        if (this.#opening.has(key)) this.#opening.set(key, false);
        this.#outgoing.get(key)?.stop(frame.reason, false);
        this.#incoming.get(key)?.stop(frame.reason, false);
        return;
      }
      default:
        return;
    }
  }

  peerLost(peer: string): void {
    for (const one of [...this.#outgoing.values(), ...this.#incoming.values()]) {
      if (one.peer === peer) one.stop('the connection was lost', false);
    }
  }

  /** Must be called about once a second. */
  checkTimeouts(): void {
    for (const one of [...this.#outgoing.values(), ...this.#incoming.values()]) one.checkTimeout();
  }

  stop(): void {
    for (const one of [...this.#outgoing.values(), ...this.#incoming.values()]) {
      one.stop('the node is stopping');
    }
  }

  /**
   * Returns the number of a new stream. Of two nodes, one uses odd numbers and the other even ones, because a `blob-stop` frame
   * does not state which of them started the stream.
   */
  #nextTransfer(peer: string): number {
    return 2 * ++this.#started - (this.#parts.ownName < peer ? 1 : 0);
  }

  #serve(peer: string, { transfer, id, size, digest, from }: Frame<'blob-get'>): void {
    const refuse = (error: unknown): void => {
      const reason = (error as Error).message;
      this.#parts.transport.send(peer, 'control', { type: 'blob-stop', transfer, fetch: true, reason });
    };
    if (this.#outgoing.size + this.#opening.size >= STREAMS_MAX) {
      refuse(new Error('too many blobs are being sent'));
      return;
    }
    const key = keyOf(peer, { transfer, fetch: true });
    this.#opening.set(key, true);
    const served = this.#parts.serve({ id, size, digest: Buffer.from(digest) }).then(({ source, close }) => {
      if (this.#opening.get(key) === false) close();
      else if (from <= source.chunks)
        this.#send({ peer, transfer, fetch: true, source, from }, { progressed: () => {}, ended: close });
      else {
        close();
        refuse(new Error(`chunk ${from} was requested, and the blob has ${source.chunks} chunks`));
      }
    }, refuse);
    void served.finally(() => this.#opening.delete(key));
  }

  #send(
    o: { peer: string; transfer: number; fetch: boolean; source: BlobSource; from: number },
    listener: StreamListener,
  ): Outgoing {
    const key = keyOf(o.peer, o);
    const outgoing = new Outgoing(this.#parts, o, {
      progressed: () => listener.progressed(),
      ended: (reason) => {
        this.#outgoing.delete(key);
        listener.ended(reason);
      },
    });
    this.#outgoing.set(key, outgoing);
    return outgoing;
  }

  #receive(
    o: { peer: string; id: string; transfer: number; fetch: boolean; from: number },
    sink: Promise<BlobSink | null>,
  ): Incoming {
    const key = keyOf(o.peer, o);
    invariant(!this.#incoming.has(key) || !o.fetch, 'each fetch of this node has a unique transfer number', {
      key,
    });
    // A stream with this key exists if the peer was restarted and reuses its transfer numbers.
    this.#incoming.get(key)?.stop('the sender started another stream with its number', false);
    this.#receiving += 1;
    const incoming = new Incoming(this.#parts, o, sink, (idle) => {
      void idle.then(() => this.#receiving--);
      if (this.#incoming.get(key) === incoming) this.#incoming.delete(key);
    });
    this.#incoming.set(key, incoming);
    return incoming;
  }
}
