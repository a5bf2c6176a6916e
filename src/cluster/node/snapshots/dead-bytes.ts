import type { Clock } from '../../../shared/base/time/clock.js';
import type { Core } from '../../state/interface.js';
import type { OpenSpill } from '../../storage/index.js';
import type { SnapshotStore } from '../../storage/types.js';

/** Estimate of the bytes of a job without its bodies. */
const RECORD_BYTES = 64;
/** After a snapshot, the next one for dead bytes waits this many times its duration, and at least `PAUSE_MS`. */
const PAUSE_FACTOR = 4;
const PAUSE_MS = 1_000;

export interface DeadBytesParts {
  readonly core: Pick<Core, 'counts'>;
  readonly store: Pick<SnapshotStore, 'newest'>;
  readonly spill: Pick<OpenSpill, 'liveBytes' | 'unsharedBytes'>;
  readonly clock: Clock;
  /** Fewer dead bytes are worth no snapshot while the disk has room. A quarter of them is worth one on a tight disk. */
  readonly worthBytes: number;
  readonly reserveBytes: number;
}

/** Sizes at the start of a snapshot. */
export interface Sizes {
  readonly heldBytes: number;
  readonly unsharedBytes: number;
  readonly monotonicMs: number;
}

/**
 * Estimates the bytes that only the newest snapshot keeps on the disk, and decides when they are worth the next one. The growth of
 * the log cannot decide that: a purge adds one entry, and a cluster with full disks accepts no jobs.
 */
export class DeadBytes {
  readonly #parts: DeadBytesParts;
  #atSnapshot: Sizes;
  #pausedUntilMs = 0;

  constructor(parts: DeadBytesParts) {
    this.#parts = parts;
    this.#atSnapshot = this.measure();
  }

  measure(): Sizes {
    const { core, spill, clock } = this.#parts;
    const { payloadBytes, jobs, spilledJobs } = core.counts();
    return {
      heldBytes: payloadBytes + (jobs - spilledJobs) * RECORD_BYTES + spill.liveBytes,
      unsharedBytes: spill.unsharedBytes,
      monotonicMs: clock.monotonicMs(),
    };
  }

  /** The snapshot that began at these sizes is now the newest. */
  replaced(sizes: Sizes): void {
    const now = this.#parts.clock.monotonicMs();
    this.#atSnapshot = sizes;
    this.#pausedUntilMs = now + Math.max(PAUSE_MS, (now - sizes.monotonicMs) * PAUSE_FACTOR);
  }

  /** True if the spill store has deleted files that the newest snapshot still has. */
  get hasUnshared(): boolean {
    return this.#parts.spill.unsharedBytes > this.#atSnapshot.unsharedBytes;
  }

  get bytes(): number {
    const [before, now] = [this.#atSnapshot, this.measure()];
    const gone = Math.max(before.heldBytes - now.heldBytes, now.unsharedBytes - before.unsharedBytes);
    return gone + (this.#parts.store.newest?.sparseBytes ?? 0);
  }

  /** Returns how soon a snapshot is needed. `logBytes`: growth of the log since the newest one. */
  need(freeBytes: number, logBytes: number): 'now' | 'in-turn' | null {
    const { worthBytes, reserveBytes } = this.#parts;
    const { heldBytes, monotonicMs } = this.measure();
    if (monotonicMs < this.#pausedUntilMs) return null;
    const dead = this.bytes;
    const isLow = freeBytes < reserveBytes;
    if (isLow && this.hasUnshared) return 'now';
    // A start needs room to spill the deleted jobs of the snapshot, and the next snapshot may be as large as the log.
    const atStake = dead + logBytes;
    if (freeBytes - atStake < reserveBytes && atStake >= worthBytes / 4) return isLow ? 'now' : 'in-turn';
    return dead >= Math.max(worthBytes, heldBytes) ? 'in-turn' : null;
  }
}
