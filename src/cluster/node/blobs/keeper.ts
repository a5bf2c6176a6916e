import { sleep } from '../../../shared/base/time/clock.js';
import { doubledMs } from '../../../shared/common/doubling.js';
import { COPY_COUNT_VALID_MS, sameBlob } from '../../state/index.js';
import type { BlobRef } from '../../state/types.js';
import { BlobReceiver, type ReceiverHost } from './blob-receiver.js';
import { DISK_LOW, isBroken, NOT_HERE } from './errors.js';
import { type Fetches, SILENCE_MS } from './fetches.js';
import { type BlobsParts, connectedPeers } from './parts.js';
import type { BlobTransfers } from './transfers.js';

/**
 * Minimum time for which an unreferenced blob is kept, ms, by the wall clock and by the monotonic clock. The proof that a
 * majority stores a blob is valid for `COPY_COUNT_VALID_MS`. Blobs are kept three times as long, so that a command with a valid
 * proof always finds its blob.
 */
export const UNREFERENCED_MS = 3 * COPY_COUNT_VALID_MS;
/** Maximum number of concurrent fetches. */
const FETCHES_MAX = 2;
/** Delay after a failed fetch, before the blob is requested again. It doubles with each attempt, up to `BACKOFF_MAX_MS`. */
const FIRST_BACKOFF_MS = 500;
const BACKOFF_MAX_MS = 10_000;
/** Maximum number of missing blobs checked in one round. */
const CHECKS_MAX = 1_000;

/** Maximum time for which a call waits until another stream has written the same blob here, milliseconds. */
const WRITER_WAIT_MS = 10_000;
/** Interval of the checks during that time, milliseconds. */
const CHECK_MS = 10;

/** A blob that a job refers to and that this node lacks. */
interface Missing {
  readonly ref: BlobRef;
  /** Number of fetches started so far. */
  attempts: number;
  /** Names of the peers that lack the blob too. */
  readonly lacking: Set<string>;
  /** Monotonic ms before which the blob is not requested again. */
  retryAtMs: number;
}

/** One moment, as read from the monotonic clock (`ms`) and from the wall clock (`wall`), in milliseconds. */
interface TimeByClocks {
  readonly ms: number;
  readonly wall: number;
}

export interface KeeperParts extends BlobsParts {
  readonly transfers: BlobTransfers;
  readonly fetches: Fetches;
  /** True if a caller of this node may still refer to the blob. */
  readonly isClaimed: (id: string) => boolean;
}

/**
 * Keeps the blobs of this node complete: fetches missing ones that jobs refer to, and deletes unreferenced ones after 15 minutes.
 */
export class BlobKeeper {
  readonly #parts: KeeperParts;
  readonly #missing = new Map<string, Missing>();
  /** Complete blobs that no job refers to, with the time at which they were last needed. */
  readonly #unreferenced = new Map<string, TimeByClocks>();
  /** Released blobs that only a backup needs. */
  readonly #kept = new Set<string>();
  /** Damaged blobs. Their files are kept until a new copy is complete, because some of their chunks may be intact. */
  readonly #damaged = new Set<string>();
  /** Maps the id of each blob that is being fetched to a function that stops the fetch. */
  readonly #fetching = new Map<string, (reason: string) => void>();
  readonly #receiverHost: ReceiverHost;
  /** See `completeIndex`. */
  #completeIndex = 0;
  #fetched = 0;
  #failedFetches = 0;
  #stopped = false;

  constructor(parts: KeeperParts) {
    this.#parts = parts;
    this.#receiverHost = {
      cluster: parts.cluster,
      fatal: parts.fatal,
      sealed: (id) => this.sealed(id),
      stopped: (id) => {
        if (parts.core.blob(id) === null) this.remove(id);
      },
    };
    for (const blob of parts.store.shortened) {
      parts.log.error('blob.damaged', { blob, reason: 'the file was shortened' });
      this.#damaged.add(blob);
    }
    this.resync();
  }

  get missing(): number {
    return this.#missing.size;
  }

  /** Number of missing blobs that another node may have. Blobs that all other nodes lack are not counted. */
  get wanted(): number {
    const peers = this.#parts.cluster.peerNames;
    let wanted = 0;
    for (const { lacking } of this.#missing.values())
      if (!peers.every((peer) => lacking.has(peer))) wanted += 1;
    return wanted;
  }

  /** Newest applied index at which no blob was wanted. Under a steady load of blobs, that holds only for moments. */
  get completeIndex(): number {
    return this.wanted === 0 ? this.#parts.core.appliedIndex : this.#completeIndex;
  }

  /** Since the start of the node: number of blobs fetched from other nodes, and of failed attempts. */
  get fetches(): { readonly done: number; readonly failed: number } {
    return { done: this.#fetched, failed: this.#failedFetches };
  }

  get receiverHost(): ReceiverHost {
    return this.#receiverHost;
  }

  /**
   * Compares the blobs that jobs refer to with those on this disk. Called at the start, and after a snapshot replaced the
   * state.
   */
  resync(): void {
    const { core, store } = this.#parts;
    this.#missing.clear();
    this.#kept.clear();
    for (const ref of core.blobs()) {
      this.#unreferenced.delete(ref.id);
      if (!this.#isIntact(ref.id)) this.#addMissing(ref);
    }
    for (const id of store.ids())
      if (core.blob(id) === null && !this.#unreferenced.has(id)) this.#startRetention(id);
    for (const [id, stop] of this.#fetching) if (core.blob(id) === null) stop('no job needs it any more');
  }

  /** A job refers to the blob from now on. */
  taken(ref: BlobRef): void {
    this.#kept.delete(ref.id);
    this.#unreferenced.delete(ref.id);
    if (!this.#isIntact(ref.id)) this.#addMissing(ref);
  }

  /** No job refers to the blob any more. */
  released(id: string): void {
    this.#missing.delete(id);
    this.#fetching.get(id)?.('no job needs it any more');
    if (this.#parts.backupKeeps(id)) this.#kept.add(id);
    else this.remove(id);
  }

  /** The blob stays if it has been counted or given to a job again since its release. */
  deleteKept(id: string): void {
    if (this.#kept.delete(id)) this.remove(id);
  }

  /** The blob is complete and durable on this disk. */
  sealed(id: string): void {
    this.#missing.delete(id);
    if (this.#missing.size === 0) this.#completeIndex = this.#parts.core.appliedIndex;
    this.#damaged.delete(id);
    if (this.#parts.core.blob(id) === null) this.#startRetention(id);
  }

  /** Restarts the time for which an unreferenced blob is kept. Called when a node has counted this copy towards a majority. */
  renewRetention(id: string): void {
    if (this.#kept.delete(id) || this.#unreferenced.has(id)) this.#startRetention(id);
  }

  /** True if the copy on this disk is known to be damaged. */
  isDamaged(id: string): boolean {
    return this.#damaged.has(id);
  }

  /** Records that the copy on this disk is damaged. */
  damaged(ref: BlobRef, reason: string): void {
    if (!this.#isIntact(ref.id)) return;
    const referenced = this.#parts.core.blob(ref.id);
    // The caller used a wrong size or digest, so the error does not prove that the copy is damaged.
    if (referenced !== null && !sameBlob(referenced, ref)) return;
    if (this.#parts.cluster.peerNames.length === 0) {
      // Keep the damaged copy: its intact chunks may be all that is left.
      this.#parts.log.error('blob.damaged', { blob: ref.id, reason }, 'no other node has a copy');
      if (referenced !== null) this.#addMissing(referenced);
      return;
    }
    this.#parts.log.error('blob.damaged', { blob: ref.id, reason }, 'fetching it from another node');
    this.#damaged.add(ref.id);
    if (referenced !== null) this.#addMissing(referenced);
  }

  remove(id: string): void {
    this.#unreferenced.delete(id);
    this.#damaged.delete(id);
    this.#parts.store.remove(id).catch((error: unknown) => {
      this.#parts.log.warn('blob.removal_failed', { blob: id, reason: (error as Error).message });
    });
  }

  /** Must be called about once a second, and when a peer has connected. */
  check(): void {
    this.#deleteExpired();
    this.#fetchMore();
  }

  stop(): void {
    this.#stopped = true;
    for (const stop of [...this.#fetching.values()]) stop('the node is stopping');
  }

  #isIntact(id: string): boolean {
    return this.#parts.store.has(id) && !this.#damaged.has(id);
  }

  #addMissing(ref: BlobRef): void {
    this.#missing.set(ref.id, { ref, attempts: 0, lacking: new Set(), retryAtMs: 0 });
  }

  #startRetention(id: string): void {
    const { clock, core } = this.#parts;
    this.#unreferenced.set(id, { ms: clock.monotonicMs(), wall: Math.max(core.wall, clock.wallMs()) });
  }

  /**
   * Deletes old unreferenced blobs. Both clocks must agree on the age, so that setting the wall clock deletes nothing.
   * Nothing is deleted while unapplied entries may contain a job that refers to the blob.
   */
  #deleteExpired(): void {
    const { clock, core, store, isClaimed, upToDate } = this.#parts;
    if (this.#unreferenced.size === 0 || !upToDate()) return;
    const now = clock.monotonicMs();
    const wallNow = Math.max(core.wall, clock.wallMs());
    for (const [id, { ms, wall }] of this.#unreferenced) {
      if (now - ms < UNREFERENCED_MS || wallNow - wall < UNREFERENCED_MS || isClaimed(id)) continue;
      if (store.has(id)) this.remove(id);
      else this.#unreferenced.delete(id);
    }
  }

  #fetchMore(): void {
    const { clock, transfers, cluster } = this.#parts;
    if (this.#stopped || (cluster.isDiskLow && cluster.spareDiskBytes <= 0)) return;
    const fetchesMax = cluster.isDiskLow ? 1 : FETCHES_MAX;
    const now = clock.monotonicMs();
    let checks = CHECKS_MAX;
    for (const missing of this.#missing.values()) {
      if (this.#stopped || this.#fetching.size >= fetchesMax || checks-- === 0) return;
      const { id, size } = missing.ref;
      if (missing.retryAtMs > now || this.#fetching.has(id)) continue;
      if (cluster.isDiskLow && size > cluster.spareDiskBytes) continue;
      if (transfers.receives(id)) this.#stopSilentSender(id);
      else this.#fetch(missing);
    }
  }

  /** Stops an upload of a complete blob whose sender has stalled, so that the blob can be fetched from another node. */
  #stopSilentSender(id: string): void {
    this.#parts.transfers.stopReceiving(id, 'the sender made no progress', 2 * SILENCE_MS);
  }

  #fetch(missing: Missing): void {
    const { ref } = missing;
    const peers = connectedPeers(this.#parts);
    const peer = peers[missing.attempts % Math.max(1, peers.length)];
    // Without a connected peer, no attempt is counted and no delay begins, so that the next peer to connect is asked at once.
    if (peer === undefined) return;
    const backoffMs = doubledMs(FIRST_BACKOFF_MS, missing.attempts, BACKOFF_MAX_MS);
    missing.attempts += 1;
    missing.retryAtMs = this.#parts.clock.monotonicMs() + backoffMs;
    const { cluster } = this.#parts;
    cluster.spareDiskBytes -= ref.size;
    void this.#fetchFrom(peer, ref, cluster.isDiskLow).then((reason) => {
      if (reason !== null && this.#missing.get(ref.id) === missing) this.#failed(missing, peer, reason);
      this.#fetchMore();
    });
  }

  /**
   * Fetches a blob that no job refers to yet. Asks the connected nodes one by one. Resolves with null once the blob is here, and
   * otherwise with a map from node name to the reason why the fetch from that node failed.
   */
  async obtain(ref: BlobRef): Promise<ReadonlyMap<string, string> | null> {
    const reasons = new Map<string, string>();
    for (const peer of connectedPeers(this.#parts)) {
      await this.#waitForWriter(ref.id);
      if (this.#stopped || this.#isIntact(ref.id)) break;
      const reason = await this.#fetchFrom(peer, ref);
      if (reason !== null) reasons.set(peer, reason);
    }
    await this.#waitForWriter(ref.id);
    return this.#isIntact(ref.id) ? null : reasons;
  }

  /** Resolves once no stream is writing this blob here, after `WRITER_WAIT_MS` at the latest. */
  async #waitForWriter(id: string): Promise<void> {
    const { clock, store } = this.#parts;
    const until = clock.monotonicMs() + WRITER_WAIT_MS;
    while (!this.#stopped && (this.#fetching.has(id) || store.writes(id)) && clock.monotonicMs() < until) {
      this.#stopSilentSender(id);
      await sleep(clock, CHECK_MS);
    }
  }

  /** Fetches a blob. Resolves with null when the blob is here, otherwise with the reason of the failure. */
  async #fetchFrom(peer: string, ref: BlobRef, usesReserve = false): Promise<string | null> {
    const { fetches, store, cluster, fatal } = this.#parts;
    if (cluster.isDiskLow && !usesReserve) return DISK_LOW;
    const host = usesReserve ? { ...this.#receiverHost, cluster: { isDiskLow: false } } : this.#receiverHost;
    if (this.#isIntact(ref.id)) return null;
    if (this.#stopped || this.#fetching.has(ref.id) || store.writes(ref.id))
      return 'the blob is already being written';
    let stopReason: string | null = null;
    let stop: ((reason: string) => void) | null = null;
    this.#fetching.set(ref.id, (reason) => {
      stopReason = reason;
      stop?.(reason);
    });
    try {
      const draft = await store.begin(ref.id, this.#damaged.has(ref.id));
      const reason = await new Promise<string | null>((onEnd) => {
        const sink = new BlobReceiver(host, draft, ref, onEnd);
        stop = stopReason === null ? fetches.get(peer, ref, 0, sink) : null;
        if (stop === null) sink.stopped(stopReason ?? 'the peer is not connected or its queue is full');
      });
      if (reason === null) this.#fetched += 1;
      return reason;
    } catch (error) {
      if (isBroken(error) && !this.#stopped) fatal(error);
      return (error as Error).message;
    } finally {
      this.#fetching.delete(ref.id);
    }
  }

  #failed(missing: Missing, peer: string, reason: string): void {
    this.#failedFetches += 1;
    if (reason === NOT_HERE) missing.lacking.add(peer);
    else missing.lacking.delete(peer);
    const fields = { blob: missing.ref.id, peer, attempts: missing.attempts, reason };
    const allAsked = missing.attempts === this.#parts.cluster.peerNames.length;
    // The warning is logged only once, after as many attempts as there are peers. The metrics count the further attempts.
    if (allAsked) this.#parts.log.warn('blob.missing', fields);
    else this.#parts.log.debug('blob.fetch_failed', fields);
  }
}
