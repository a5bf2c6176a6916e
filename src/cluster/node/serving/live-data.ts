import { ByteReader, ByteWriter } from '../../../shared/base/bytes.js';
import type { Clock } from '../../../shared/base/time/clock.js';
import type { Poller } from '../../state/workers/pollers.js';

/** Cost of a chunk in addition to its bytes, so that empty chunks are limited as well. */
const CHUNK_COST_BYTES = 64;
/** Bytes kept for each lease, including the cost of the chunks. They are replayed to watchers that join late or reconnect. */
const REPLAY_BYTES_MAX = 256 * 1024;
/** Time for which the data and progress of a lease are kept after its end, milliseconds. */
export const REPLAY_AFTER_END_MS = 2_000;
/** Progress reports up to this age are replayed in their place among the chunks. The newest report is replayed at any age. */
const REPLAY_PROGRESS_MS = 2_000;
/** Limits for the progress kept for each lease: number of reports, and UTF-16 units of their messages. */
const PROGRESS_MAX = 256;
const PROGRESS_CHARS_MAX = 64 * 1024;

/**
 * Delay of the messages that few watchers need, milliseconds: the subscriptions at nodes without the job's worker, and the end of
 * a subscription. Most jobs have ended by then, and the messages of many jobs share one write.
 */
const SUBSCRIPTIONS_MS = 20;

/** Types of the messages between nodes: the first byte. Nodes ignore types that they do not know. */
const SUBSCRIBE = 1;
const UNSUBSCRIBE = 2;
const DATA = 3;
const PROGRESS = 4;
const WAKE = 5;
const POLLER = 6;
const POLLER_WITH_HOST = 7;

/** Receives data and progress of the jobs that clients of this node watch. */
export interface LiveSink {
  data(seq: number, token: number, first: number, chunks: readonly Uint8Array[]): void;
  progress(seq: number, token: number, numerator: number, denominator: number, message: string): void;
}

export interface LiveDataParts {
  readonly clock: Clock;
  /** Limit for the kept chunks and reports of all leases together. */
  readonly replayBytesMax?: number | undefined;
  readonly peers: () => readonly string[];
  /** Returns false if the peer is not connected or its queue is full. Lost messages appear as a gap at the watcher. */
  readonly send: (peer: string, bytes: Uint8Array) => boolean;
}

interface Progress {
  /** Number of the first chunk after this report. */
  readonly nextChunk: number;
  /** Monotonic ms at which the report arrived. */
  readonly reportedMs: number;
  readonly numerator: number;
  readonly denominator: number;
  readonly message: string;
}

/** A job that this node watches. */
interface Subscription {
  readonly seq: number;
  /** Returns the position from which a peer must continue. */
  readonly at: () => { token: number; next: number };
  /** Nodes that have got the subscription. */
  readonly peers: Set<string>;
}

/** Data and progress of the newest lease of a job. */
interface Stream {
  token: number;
  /** Number of the first chunk that is kept. */
  first: number;
  /** Number of the next chunk that the worker will send. */
  next: number;
  chunks: Uint8Array[];
  /** Size of `chunks`, with `CHUNK_COST_BYTES` for each. */
  bytes: number;
  /** Reports that are kept, oldest first. */
  readonly progress: Progress[];
  /** Sum of the message lengths, UTF-16 units. */
  progressChars: number;
}

/**
 * Data and progress of running jobs. They are not stored: nodes send them to each other outside the log. A node that
 * watches a job subscribes at all other nodes. The node of the worker sends new messages, and replays those that it still
 * has. Chunks are numbered from 0 within each lease.
 */
export class LiveData {
  readonly #parts: LiveDataParts;
  /** Data and progress from workers of this node. The key is the seq of the job. */
  readonly #streams = new Map<number, Stream>();
  /** The streams with kept messages, each with its size. The one that has been silent for the longest time is first. */
  readonly #sizes = new Map<Stream, number>();
  #replayBytes = 0;
  /** Maps the seq of a job to the names of the nodes that watch it. */
  readonly #subscribers = new Map<number, Set<string>>();
  readonly #watched = new Map<number, Subscription>();
  /** Subscriptions that have begun or ended since the last run of `#updateSubscriptions`. */
  readonly #changed: Subscription[] = [];
  readonly #writer = new ByteWriter(1024);
  #sink: LiveSink | null = null;
  /** Called with the function name when a node has a reserved job that its worker does not start. */
  onWakeWorkers: (fn: string) => void = () => {};
  /** Called when another node reports the call of a worker without a stream. */
  onPoller: (poller: Poller) => void = () => {};

  constructor(parts: LiveDataParts) {
    this.#parts = parts;
  }

  setSink(sink: LiveSink): void {
    this.#sink = sink;
  }

  get streams(): number {
    return this.#streams.size;
  }

  /** Takes chunks `first`, `first` + 1, … from a worker of this node that holds the lease `token`. */
  data(seq: number, token: number, first: number, chunks: readonly Uint8Array[]): void {
    const stream = this.#stream(seq, token);
    if (stream === null) return;
    const known = stream.next - first;
    const fresh = known > 0 ? chunks.slice(known) : chunks;
    if (fresh.length === 0) return;
    const from = known > 0 ? stream.next : first;
    if (from > stream.next) {
      stream.chunks = [];
      stream.bytes = 0;
      stream.first = from;
    }
    for (const chunk of fresh) {
      // Copied, because the chunk may be a small view that would keep a whole frame in memory.
      stream.chunks.push(Buffer.from(chunk));
      stream.bytes += chunk.length + CHUNK_COST_BYTES;
    }
    stream.next = from + fresh.length;
    while (stream.bytes > REPLAY_BYTES_MAX && stream.chunks.length > 0) {
      stream.bytes -= stream.chunks.shift()!.length + CHUNK_COST_BYTES;
      stream.first += 1;
    }
    this.#account(stream);
    if (this.#watched.has(seq)) this.#sink?.data(seq, token, from, fresh);
    const remote = this.#subscribers.get(seq);
    if (remote !== undefined) {
      const bytes = this.#encodeData(seq, token, from, fresh);
      for (const peer of remote) this.#parts.send(peer, bytes);
    }
  }

  progress(seq: number, token: number, numerator: number, denominator: number, message: string): void {
    const stream = this.#stream(seq, token);
    if (stream === null) return;
    const now = this.#parts.clock.monotonicMs();
    const progress = { nextChunk: stream.next, reportedMs: now, numerator, denominator, message };
    stream.progress.push(progress);
    stream.progressChars += message.length;
    while (
      stream.progress.length > 1 &&
      (stream.progress[0]!.reportedMs < now - REPLAY_PROGRESS_MS ||
        stream.progress.length > PROGRESS_MAX ||
        stream.progressChars > PROGRESS_CHARS_MAX)
    ) {
      stream.progressChars -= stream.progress.shift()!.message.length;
    }
    this.#account(stream);
    if (this.#watched.has(seq)) this.#sink?.progress(seq, token, numerator, denominator, message);
    const remote = this.#subscribers.get(seq);
    if (remote !== undefined) {
      const bytes = this.#encodeProgress(seq, token, progress);
      for (const peer of remote) this.#parts.send(peer, bytes);
    }
  }

  /** Subscribes to a job. `workerNode` gets the subscription first; '': the job has no worker, and all nodes get it at once. */
  watch(seq: number, at: Subscription['at'], workerNode = ''): void {
    const subscription = { seq, at, peers: new Set<string>() };
    this.#watched.set(seq, subscription);
    for (const peer of this.#parts.peers()) {
      if (workerNode === '' || peer === workerNode) this.#subscribe(peer, subscription);
    }
    if (workerNode !== '') this.#updateLater(subscription);
    const own = this.#streams.get(seq);
    if (own === undefined) return;
    this.#replay(own, 0, 0, {
      data: (first, chunks) => this.#sink?.data(seq, own.token, first, chunks),
      progress: (one) => this.#sink?.progress(seq, own.token, one.numerator, one.denominator, one.message),
    });
  }

  unwatch(seq: number): void {
    const subscription = this.#watched.get(seq);
    this.#watched.delete(seq);
    if (subscription !== undefined && subscription.peers.size > 0) this.#updateLater(subscription);
  }

  #updateLater(subscription: Subscription): void {
    if (this.#changed.push(subscription) === 1)
      this.#parts.clock.setTimer(SUBSCRIPTIONS_MS, this.#updateSubscriptions);
  }

  readonly #updateSubscriptions = (): void => {
    const peers = this.#parts.peers();
    for (const subscription of this.#changed.splice(0)) {
      const current = this.#watched.get(subscription.seq);
      if (current !== undefined) {
        for (const peer of peers) if (!current.peers.has(peer)) this.#subscribe(peer, current);
        continue;
      }
      this.#writer.u8(UNSUBSCRIBE);
      this.#writer.f64(subscription.seq);
      const bytes = this.#writer.take();
      for (const peer of subscription.peers) this.#parts.send(peer, bytes);
      subscription.peers.clear();
    }
  };

  /** Notifies all nodes, including this one, that a reserved job of the function is available to any idle worker. */
  wakeWorkers(fn: string): void {
    this.#sendToAll(WAKE, [fn]);
    this.onWakeWorkers(fn);
  }

  reportPoller({ namespace, name, host, functions }: Poller): void {
    if (host === '') this.#sendToAll(POLLER, [namespace, name, ...functions]);
    else this.#sendToAll(POLLER_WITH_HOST, [namespace, name, host, ...functions]);
  }

  #sendToAll(kind: number, texts: readonly string[]): void {
    this.#writer.u8(kind);
    // Every message has the seq of a job at this position. This one concerns no job.
    this.#writer.f64(0);
    for (const text of texts) this.#writer.string(text);
    const bytes = this.#writer.take();
    for (const peer of this.#parts.peers()) this.#parts.send(peer, bytes);
  }

  peerConnected(peer: string): void {
    for (const subscription of this.#watched.values()) this.#subscribe(peer, subscription);
  }

  peerLost(peer: string): void {
    for (const [seq, peers] of this.#subscribers) {
      peers.delete(peer);
      if (peers.size === 0) this.#subscribers.delete(seq);
    }
  }

  /** The job has ended. Its data is kept for 2 s. The log, not this class, informs watchers of the end. */
  jobEnded(seq: number): void {
    this.leaseEnded(seq);
    const peers = this.#subscribers.get(seq);
    if (peers === undefined) return;
    this.#parts.clock.setTimer(REPLAY_AFTER_END_MS, () => {
      if (this.#subscribers.get(seq) === peers) this.#subscribers.delete(seq);
    });
  }

  /** Removes the data of jobs that have ended. Called after the node has installed a snapshot. */
  removeEnded(isEnded: (seq: number) => boolean): void {
    for (const seq of [...this.#streams.keys(), ...this.#subscribers.keys()])
      if (isEnded(seq)) this.jobEnded(seq);
  }

  /** The current lease of the job has ended. Its data is kept for 2 s, for watchers that are about to subscribe. */
  leaseEnded(seq: number): void {
    const stream = this.#streams.get(seq);
    if (stream === undefined) return;
    this.#parts.clock.setTimer(REPLAY_AFTER_END_MS, () => {
      if (this.#streams.get(seq) === stream) this.#streams.delete(seq);
      this.#uncount(stream);
    });
  }

  /** Handles a message from another node. Throws MalformedBytesError. */
  frame(from: string, bytes: Uint8Array): void {
    const reader = new ByteReader(bytes);
    const kind = reader.u8();
    const seq = reader.f64();
    if (kind === SUBSCRIBE) {
      const token = reader.f64();
      const next = reader.u32();
      let peers = this.#subscribers.get(seq);
      if (peers === undefined) {
        peers = new Set();
        this.#subscribers.set(seq, peers);
      }
      peers.add(from);
      const stream = this.#streams.get(seq);
      if (stream === undefined) return;
      this.#replay(stream, token, next, {
        data: (first, chunks) => this.#parts.send(from, this.#encodeData(seq, stream.token, first, chunks)),
        progress: (one) => this.#parts.send(from, this.#encodeProgress(seq, stream.token, one)),
      });
    } else if (kind === UNSUBSCRIBE) {
      const peers = this.#subscribers.get(seq);
      peers?.delete(from);
      if (peers?.size === 0) this.#subscribers.delete(seq);
    } else if (kind === DATA) {
      const token = reader.f64();
      const first = reader.u32();
      const chunks: Uint8Array[] = [];
      for (let count = reader.u32(); count > 0; count--) chunks.push(reader.bytes());
      if (this.#watched.has(seq)) this.#sink?.data(seq, token, first, chunks);
    } else if (kind === WAKE) {
      this.onWakeWorkers(reader.string());
    } else if (kind === POLLER || kind === POLLER_WITH_HOST) {
      const poller = {
        namespace: reader.string(),
        name: reader.string(),
        host: kind === POLLER ? '' : reader.string(),
        node: from,
        functions: [] as string[],
      };
      while (reader.left > 0) poller.functions.push(reader.string());
      this.onPoller(poller);
    } else if (kind === PROGRESS) {
      const token = reader.f64();
      const numerator = reader.f64();
      const denominator = reader.f64();
      const message = reader.string();
      if (this.#watched.has(seq)) this.#sink?.progress(seq, token, numerator, denominator, message);
    }
  }

  /** Replays the kept messages in the order in which the worker sent them, from chunk `next` of the lease `token` on. */
  #replay(
    stream: Stream,
    token: number,
    next: number,
    to: {
      data(first: number, chunks: readonly Uint8Array[]): void;
      progress(progress: Progress): void;
    },
  ): void {
    const seen = token === stream.token ? next : 0;
    const recentAfterMs = this.#parts.clock.monotonicMs() - REPLAY_PROGRESS_MS;
    // Iterate over copies, because the receiver of a replayed message may change the stream.
    const { first, next: end } = stream;
    const chunks = stream.chunks.slice();
    const progress = stream.progress.slice();
    let from = Math.max(seen, first);
    const dataUpTo = (at: number): void => {
      if (at <= from) return;
      const start = from;
      from = at;
      to.data(start, chunks.slice(start - first, at - first));
    };
    progress.forEach((one, i) => {
      const isLast = i === progress.length - 1;
      if (!isLast && (one.reportedMs < recentAfterMs || one.nextChunk < seen)) return;
      dataUpTo(one.nextChunk);
      to.progress(one);
    });
    dataUpTo(end);
  }

  #subscribe(peer: string, { seq, at, peers }: Subscription): void {
    const { token, next } = at();
    peers.add(peer);
    this.#writer.u8(SUBSCRIBE);
    this.#writer.f64(seq);
    this.#writer.f64(token);
    this.#writer.u32(next);
    this.#parts.send(peer, this.#writer.take());
  }

  #encodeData(seq: number, token: number, first: number, chunks: readonly Uint8Array[]): Uint8Array {
    this.#writer.u8(DATA);
    this.#writer.f64(seq);
    this.#writer.f64(token);
    this.#writer.u32(first);
    this.#writer.u32(chunks.length);
    for (const chunk of chunks) this.#writer.bytes(chunk);
    return this.#writer.take();
  }

  #encodeProgress(seq: number, token: number, p: Progress): Uint8Array {
    this.#writer.u8(PROGRESS);
    this.#writer.f64(seq);
    this.#writer.f64(token);
    this.#writer.f64(p.numerator);
    this.#writer.f64(p.denominator);
    this.#writer.string(p.message);
    return this.#writer.take();
  }

  /** Counts a stream that has grown. Above the limit, other streams keep only their newest report. */
  #account(stream: Stream): void {
    const bytes = stream.bytes + 2 * stream.progressChars + stream.progress.length * CHUNK_COST_BYTES;
    this.#uncount(stream);
    this.#sizes.set(stream, bytes);
    this.#replayBytes += bytes;
    while (this.#replayBytes > (this.#parts.replayBytesMax ?? Infinity)) {
      const oldest = this.#sizes.keys().next().value!;
      this.#uncount(oldest);
      oldest.progress.splice(0, oldest.progress.length - 1);
      const progressChars = oldest.progress[0]?.message.length ?? 0;
      Object.assign(oldest, { chunks: [], bytes: 0, first: oldest.next, progressChars });
    }
  }

  #uncount(stream: Stream): void {
    this.#replayBytes -= this.#sizes.get(stream) ?? 0;
    this.#sizes.delete(stream);
  }

  /** Returns the stream of this lease, and creates it if necessary. Null if a newer lease of the job has a stream. */
  #stream(seq: number, token: number): Stream | null {
    let stream = this.#streams.get(seq);
    if (stream === undefined || stream.token < token) {
      if (stream !== undefined) this.#uncount(stream);
      stream = { token, first: 0, next: 0, chunks: [], bytes: 0, progress: [], progressChars: 0 };
      this.#streams.set(seq, stream);
    }
    return stream.token === token ? stream : null;
  }
}
