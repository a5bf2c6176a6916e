import type { Clock } from '../../base/clock.js';
import type { Core } from '../../state/interface.js';
import type { MemoryRoom } from '../contract/memory-room.js';

/** First feature level with the command `dropUnused`. */
const LEVEL = 2;
/** Unused functions are removed above this share of `functionsMax`, and above this share of the memory. */
const FULL_SHARE = 0.8;
const MEMORY_SHARE = 0.7;
/** Largest number of functions that one command removes. */
const DROP_MAX = 1_000;
/** Time between two checks: a check may read all functions. */
const CHECK_INTERVAL_MS = 1_000;

export interface UnusedFunctionsParts {
  readonly core: Pick<Core, 'level' | 'settings' | 'counts' | 'unusedFunctions'>;
  readonly clock: Clock;
  readonly memory: Pick<MemoryRoom, 'ownShare'>;
  /** Proposes the command `dropUnused`. */
  readonly drop: (count: number) => void;
}

/** Removes functions that are no longer used, so that names that were used only once do not exhaust `functionsMax`. */
export class UnusedFunctions {
  readonly #parts: UnusedFunctionsParts;
  #checkedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: UnusedFunctionsParts) {
    this.#parts = parts;
  }

  /** Called a few times per second at the leader. */
  check(): void {
    const { core, clock, memory, drop } = this.#parts;
    const now = clock.monotonicMs();
    if (core.level < LEVEL || now - this.#checkedMs < CHECK_INTERVAL_MS) return;
    this.#checkedMs = now;
    const kept = Math.min(
      core.settings.functionsMax * FULL_SHARE,
      memory.ownShare > MEMORY_SHARE ? DROP_MAX : Infinity,
    );
    const excess = Math.ceil(core.counts().functions - kept);
    if (excess <= 0) return;
    const count = core.unusedFunctions(Math.min(excess, DROP_MAX));
    if (count > 0) drop(count);
  }
}
