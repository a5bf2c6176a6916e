import type { Clock } from '../../../shared/base/time/clock.js';
import type { Core } from '../../state/interface.js';
import type { BlobStore, Wal } from '../../storage/index.js';
import type { Blobs } from '../blobs/blobs.js';
import type { KnownCluster } from '../known/known-cluster.js';
import type { Snapshots } from '../snapshots/snapshots.js';

/** Time for which a hold outlasts its last call, so that the reader can make the next one. */
export const BETWEEN_CALLS_MS = 60_000;
/** Time in which a reader of the log must read a blob, after it has received the entry that released the blob. */
export const BLOB_LAG_MS = 600_000;
/** A reader that is further behind holds no log. */
const LOG_BYTES_MAX = 4 * 1024 ** 3;

/** What one reader still needs. */
export class Hold {
  /** The blobs of its snapshot. Reading one of them continues the hold. */
  readonly blobs = new Set<string>();
  calls = 1;
  /** Monotonic ms at which the last call ended. */
  endedMs = 0;

  /** `from`: index of the first entry that the reader lacks. It also needs the blobs that entries from there on release. */
  constructor(public from: number) {}
}

export interface HoldsParts {
  readonly core: Pick<Core, 'appliedIndex' | 'settings' | 'counts'>;
  readonly wal: Pick<Wal, 'bytesBetween'>;
  readonly blobStore: Pick<BlobStore, 'bytes'>;
  readonly clock: Clock;
  readonly cluster: Pick<KnownCluster, 'isDiskLow'>;
  readonly engine: { readonly blobs: Pick<Blobs, 'deleteKept'>; readonly snapshots: Pick<Snapshots, 'take'> };
}

/**
 * Delays the deletion of log entries and blobs that the readers of backups still need. The node comes first: nothing is kept
 * beyond fixed limits, or while the disk is nearly full.
 */
export class Holds {
  readonly #parts: HoldsParts;
  readonly #holds = new Set<Hold>();
  /** Kept blobs in the order of the entries that released them. `passedMs`: since when all readers have that entry. */
  readonly #blobs = new Map<string, { readonly index: number; passedMs?: number }>();
  #keepsLog = false;

  constructor(parts: HoldsParts) {
    this.#parts = parts;
  }

  /** Starts a hold with one running call. */
  begin(from: number): Hold {
    const hold = new Hold(from);
    this.#holds.add(hold);
    return hold;
  }

  /** Adds a running call to the holds whose snapshots have this blob, and returns them. */
  resume(blobId: string): Hold[] {
    const holds = [...this.#holds].filter(({ blobs }) => blobs.has(blobId));
    for (const hold of holds) hold.calls++;
    return holds;
  }

  callEnded(hold: Hold): void {
    hold.calls--;
    hold.endedMs = this.#parts.clock.monotonicMs();
  }

  /** Returns the first log entry to keep after a snapshot, given the first one that the node itself needs. */
  keepLogFrom(needed: number): number {
    const { wal, core, cluster } = this.#parts;
    let first = needed;
    for (const { from } of cluster.isDiskLow ? [] : this.#holds) {
      if (from < first && wal.bytesBetween(from, core.appliedIndex) <= LOG_BYTES_MAX) first = from;
    }
    this.#keepsLog = first < needed;
    return first;
  }

  /** Called when the entry being applied releases a blob. Returns false if the blob can be deleted at once. */
  keepsBlob(id: string): boolean {
    if (this.#holds.size === 0) return false;
    this.#blobs.delete(id);
    this.#blobs.set(id, { index: this.#parts.core.appliedIndex });
    return true;
  }

  /** Must be called about once a second. */
  check(): void {
    const { clock, cluster, engine } = this.#parts;
    const now = clock.monotonicMs();
    let from = Number.POSITIVE_INFINITY;
    for (const hold of this.#holds) {
      if (hold.calls === 0 && now - hold.endedMs >= BETWEEN_CALLS_MS) this.#holds.delete(hold);
      else from = Math.min(from, hold.from);
    }
    // A cluster without disk space accepts no jobs, so its log might never grow enough for the snapshot that releases it.
    if (this.#keepsLog && cluster.isDiskLow) void engine.snapshots.take();
    if (this.#blobs.size === 0) return;
    const deletesAll = this.#holds.size === 0 || this.#lacksRoomForBlobs();
    for (const [id, kept] of this.#blobs) {
      if (!deletesAll) {
        if (kept.index >= from) return;
        kept.passedMs ??= now;
        if (now - kept.passedMs < BLOB_LAG_MS) continue;
      }
      this.#blobs.delete(id);
      engine.blobs.deleteKept(id);
    }
  }

  /** Blobs without a job may take as much space as the blobs of all jobs. */
  #lacksRoomForBlobs(): boolean {
    const { core, blobStore, cluster } = this.#parts;
    return cluster.isDiskLow || blobStore.bytes - core.counts().blobBytes > core.settings.blobsTotalBytesMax;
  }
}
