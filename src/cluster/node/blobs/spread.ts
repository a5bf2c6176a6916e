import type { KnownCluster } from '../known/known-cluster.js';
import { nameOf } from '../known/members.js';
import { DISK_LOW, ENOUGH_COPIES } from './errors.js';
import type { BlobsParts } from './parts.js';
import { type BlobSource, type BlobTransfers, type Outgoing, WINDOW_CHUNKS } from './transfers.js';

/** Delay before a blob is sent again to a node that ended its stream, milliseconds. */
const RETRY_MS = 1_000;

export interface SpreadParts extends Pick<BlobsParts, 'clock' | 'membership' | 'raftId' | 'transport'> {
  readonly cluster: Pick<KnownCluster, 'members'>;
  readonly transfers: BlobTransfers;
}

/**
 * Sends one blob to the voters. Each voter has its own stream, so that a slow voter delays no other: chunks for a slow voter are
 * read from this node's disk. The blob is counted once a majority has it; during a change of the membership, once majorities of
 * the old and of the new voters have it.
 */
export class Spread {
  /** True if the blob is complete and durable on this disk. */
  sealedHere = false;
  readonly #parts: SpreadParts;
  readonly #source: BlobSource;
  readonly #onChange: () => void;
  /** Current stream to each voter. The key is the Raft id of the voter. */
  readonly #streams = new Map<number, Outgoing>();
  /** Raft ids of the other voters that have the complete blob. */
  readonly #sealed = new Set<number>();
  /** Earliest time of the next stream to each voter, monotonic ms. The key is the Raft id of the voter. */
  readonly #retryAtMs = new Map<number, number>();
  /** Raft ids of the voters whose last stream ended for lack of disk space. */
  readonly #full = new Set<number>();
  #closed = false;

  /** `changed` is called when a node has written a chunk and when a stream has ended. */
  constructor(parts: SpreadParts, source: BlobSource, changed: () => void) {
    this.#parts = parts;
    this.#source = source;
    this.#onChange = changed;
  }

  /** Starts missing streams. Must be called at the start, when a peer connects, and about once a second. */
  startStreams(): void {
    const { raftId, cluster, transport, clock, transfers } = this.#parts;
    if (this.#closed) return;
    for (const id of this.#voters()) {
      const name = nameOf(cluster.members, id);
      if (id === raftId || this.#sealed.has(id) || this.#streams.has(id) || name === null) continue;
      if (!transport.isConnected(name) || clock.monotonicMs() < (this.#retryAtMs.get(id) ?? 0)) continue;
      const stream = transfers.put(name, this.#source, {
        progressed: this.#onChange,
        ended: (reason) => {
          this.#streams.delete(id);
          if (reason === DISK_LOW) this.#full.add(id);
          if (reason === null) this.#sealed.add(id);
          else if (transport.isConnected(name)) this.#retryAtMs.set(id, clock.monotonicMs() + RETRY_MS);
          this.#onChange();
        },
      });
      if (stream === null) continue;
      this.#streams.set(id, stream);
      this.#full.delete(id);
    }
  }

  /** The source has more data to send. */
  resume(): void {
    for (const stream of this.#streams.values()) stream.resume();
  }

  /** True if a majority has the complete blob. */
  get isCounted(): boolean {
    return this.#majorities().every((group) => group.filter((id) => this.#has(id)).length * 2 > group.length);
  }

  /** True if too many voters have no disk space for the blob. */
  get lacksSpace(): boolean {
    return (
      this.#full.size > 0 &&
      this.#majorities().some((group) => group.filter((id) => this.#full.has(id)).length * 2 >= group.length)
    );
  }

  /** Number of chunks that a majority has written. */
  get majorityChunks(): number {
    let chunks = Number.POSITIVE_INFINITY;
    for (const group of this.#majorities()) {
      const written = group.map((id) => this.#written(id)).sort((a, b) => b - a);
      chunks = Math.min(chunks, written[Math.floor(group.length / 2)] ?? 0);
    }
    return chunks;
  }

  /**
   * Called when no more copies are needed, normally because a majority has the blob. Streams that are almost complete continue,
   * the others are stopped: their nodes fetch the blob later. Returns true while streams continue.
   */
  linger(): boolean {
    this.#closed = true;
    for (const stream of [...this.#streams.values()]) {
      if (this.#source.chunks - stream.written > 2 * WINDOW_CHUNKS) stop(stream, ENOUGH_COPIES);
    }
    return this.#streams.size > 0;
  }

  close(reason: string): void {
    this.#closed = true;
    for (const stream of [...this.#streams.values()]) stop(stream, reason);
  }

  #has(id: number): boolean {
    return id === this.#parts.raftId ? this.sealedHere : this.#sealed.has(id);
  }

  #written(id: number): number {
    const { chunks } = this.#source;
    if (id === this.#parts.raftId || this.#sealed.has(id)) return chunks;
    return this.#streams.get(id)?.written ?? 0;
  }

  /** Returns the sets of voters: two during a change of the membership, otherwise one. A majority of each must have the blob. */
  #majorities(): readonly (readonly number[])[] {
    const { voters, outgoing } = this.#parts.membership();
    return outgoing.length === 0 ? [voters] : [voters, outgoing];
  }

  #voters(): Set<number> {
    return new Set(this.#majorities().flat());
  }
}

function stop(stream: Outgoing, reason: string): void {
  stream.stop(reason);
}
