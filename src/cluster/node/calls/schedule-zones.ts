import { type Clock, nextTurn } from '../../../shared/base/time/clock.js';
import { nextKnownTime } from '../../../shared/base/time/cron-timing.js';
import { offsetAt, type Zone, type ZoneData } from '../../../shared/base/time/zone.js';
import { coveredUntil, sampleZone } from '../../../shared/base/time/zone-data.js';
import type { Core } from '../../state/interface.js';
import { newTiming } from '../../state/schedules/types.js';
import type { Preview, PreviewQuery } from '../contract/schedules.js';
import { invalidField } from '../operations/schedule-errors.js';

/** Reads the time zones that the state does not contain from the data of this node, and caches them. */
export class OwnZones {
  readonly #cache = new Map<string, Promise<Zone>>();
  /** Version and period of the cached zones. */
  #cached = '';
  #latest: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly data: ZoneData,
    private readonly clock: Clock,
  ) {}

  /** Returns the next times of a timing. */
  async preview(core: Core, query: PreviewQuery): Promise<Preview> {
    const { anchorWall, afterWall, count } = query;
    const timing = query.isStored === true ? query.timing : newTiming(core.level, query.timing);
    const zone = core.scheduleSummary.zone(timing.timeZone) ?? (await this.read(timing.timeZone, core.wall));
    const times: Preview['times'][number][] = [];
    while (times.length < count) {
      const wall = nextKnownTime({ timing, zone, anchorWall }, times.at(-1)?.wall ?? afterWall);
      if (wall === 0) break;
      times.push({ wall, offsetMs: offsetAt(zone, wall) });
    }
    return { times, zoneDataVersion: zone.version };
  }

  /** Throws INVALID_FIELD for an unknown zone. */
  read(timeZone: string, clusterWall: number): Promise<Zone> {
    const { data, clock } = this;
    const name = timeZone.toLowerCase();
    // The clock of this node may be wrong by years. The time of the cluster is 0 only before its first entry.
    const wall = clusterWall || clock.wallMs();
    const current = `${data.version} ${coveredUntil(wall)}`;
    if (current !== this.#cached) this.#cache.clear();
    this.#cached = current;
    const cached = this.#cache.get(name);
    if (cached !== undefined) return cached;
    if (data.offsetsOf(name) === null) {
      throw invalidField(
        'timing.time_zone',
        `${JSON.stringify(timeZone)} is not a known time zone: expected an IANA name such as Europe/Berlin`,
      );
    }
    // Each zone gets its own turn of the event loop. Hundreds of them in one turn would cause an election.
    const turn = this.#latest.then(() => nextTurn(clock));
    const zone = turn.then(() => sampleZone(data, name, wall)!);
    this.#latest = turn;
    this.#cache.set(name, zone);
    return zone;
  }
}
