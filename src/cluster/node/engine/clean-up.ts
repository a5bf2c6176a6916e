import type { Clock } from '../../../shared/base/time/clock.js';
import type { Command } from '../../state/commands/declare.js';
import { requestErasure } from '../../state/commands/erasure.js';
import { evictFiles, makeRoom } from '../../state/commands/make-room.js';
import { dropUnused } from '../../state/commands/queues.js';
import type { Core } from '../../state/interface.js';
import { MEMORY_CROWDED_SHARE } from '../contract/options.js';
import type { MemoryRoom } from '../known/memory-room.js';

/** Unused functions are removed above this share of `functionsMax`. */
const FULL_SHARE = 0.8;
/** See `makeRoom`. */
const SPARED = 5_000;
/** Largest number of functions that one command removes. */
const DROP_MAX = 1_000;
/** Time between two checks: a check may read all functions. */
const CHECK_INTERVAL_MS = 1_000;
/** Time for which room is made after memory was crowded. Snapshots cause short peaks, and the next one must not reject calls. */
const PEAK_MS = 30_000;
/** Size of the spare files that one check evicts. */
const EVICTED_BYTES = 64 << 20;

export interface CleanUpParts {
  readonly core: Pick<Core, 'settings' | 'counts' | 'unusedFunctions' | 'erasure' | 'wall'>;
  readonly clock: Clock;
  readonly memory: Pick<MemoryRoom, 'ownShare'>;
  /** True if the disk of a node has little room. */
  readonly isDiskShort: () => boolean;
  readonly propose: (command: Command) => void;
}

/**
 * Removes functions that are no longer used, so that they do not exhaust `functionsMax`, frees memory and disks when they run short, and
 * requests the erasures for `erasureDeadlineMs`.
 */
export class CleanUp {
  readonly #parts: CleanUpParts;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #requestedMs = Number.NEGATIVE_INFINITY;
  #crowdedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: CleanUpParts) {
    this.#parts = parts;
  }

  /** Called a few times per second at the leader. */
  check(): void {
    const { core, clock, memory, isDiskShort, propose } = this.#parts;
    const now = clock.monotonicMs();
    const isCrowded = memory.ownShare >= MEMORY_CROWDED_SHARE;
    if (isCrowded) this.#crowdedMs = now;
    if (now - this.#checkedMs < CHECK_INTERVAL_MS) return;
    this.#checkedMs = now;
    this.#checkErasure(now);
    if (isDiskShort() && core.counts().spareBlobBytes > 0) propose(evictFiles({ bytes: EVICTED_BYTES }));
    if (now - this.#crowdedMs < PEAK_MS) propose(makeRoom({ spared: SPARED }));
    const kept = Math.min(core.settings.functionsMax * FULL_SHARE, isCrowded ? DROP_MAX : Infinity);
    const excess = Math.ceil(core.counts().functions - kept);
    if (excess <= 0) return;
    const count = core.unusedFunctions(Math.min(excess, DROP_MAX));
    if (count > 0) propose(dropUnused({ most: count }));
  }

  /** Requests an erasure after half of the deadline, which leaves the other half to the nodes. */
  #checkErasure(now: number): void {
    const { core, clock, propose } = this.#parts;
    const halfMs = core.settings.erasureDeadlineMs / 2;
    if (halfMs === 0) return;
    // The time of an idle state stands still, and a wrong clock must not cause request after request.
    const ageMs = Math.max(core.wall, clock.wallMs()) - core.erasure.wall;
    if (ageMs < halfMs || now - this.#requestedMs < halfMs / 4) return;
    this.#requestedMs = now;
    propose(requestErasure({}));
  }
}
