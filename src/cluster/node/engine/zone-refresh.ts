import type { Clock } from '../../../shared/base/time/clock.js';
import { supersedes, type Zone, type ZoneData } from '../../../shared/base/time/zone.js';
import { coveredUntil, sampleZone } from '../../../shared/base/time/zone-data.js';
import type { Core } from '../../state/interface.js';

/** Time between two comparisons of all zones. */
const CHECK_INTERVAL_MS = 1_000;

export interface ZoneRefreshParts {
  readonly core: Pick<Core, 'scheduleSummary' | 'wall'>;
  readonly clock: Clock;
  readonly data: ZoneData;
  /** Proposes the command `zone`. */
  readonly propose: (zone: Zone) => void;
}

/** Replaces the time zones in the state if the leader has newer data, and extends them once a year. */
export class ZoneRefresh {
  readonly #parts: ZoneRefreshParts;
  #outdated: Zone[] = [];
  #checkedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: ZoneRefreshParts) {
    this.#parts = parts;
  }

  /** Called a few times per second at the leader. Reads at most one zone, because that takes some milliseconds. */
  check(): void {
    const { core, clock, data, propose } = this.#parts;
    const now = clock.monotonicMs();
    if (this.#outdated.length === 0) {
      if (now - this.#checkedMs < CHECK_INTERVAL_MS) return;
      const own = { version: data.version, untilWall: coveredUntil(core.wall) };
      this.#outdated = core.scheduleSummary.zones().filter((zone) => supersedes(own, zone));
    }
    this.#checkedMs = now;
    const next = this.#outdated.pop();
    const zone = next === undefined ? null : sampleZone(data, next.name, core.wall);
    if (zone !== null) propose(zone);
  }
}
