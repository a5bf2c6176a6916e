import type { ByteReader } from '../../../shared/base/bytes.js';
import { f64, list, text, u32 } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import type { Pages } from '../snapshot/page.js';
import type { Hash64 } from '../tables/hash.js';
import { hashEncoded, RowTable } from '../tables/row-table.js';
import { GATE, Gate } from './gate.js';
import { type FlowLimit, NO_SHARED_LIMIT, type SharedSettings } from './types.js';

/** Added to the id of a shared limit for its key in `State.gateTimers`. It exceeds the id of every key. */
export const SHARED_TIMERS = 2 ** 32;

const SHARED = record(
  {
    namespace: text,
    name: text,
    settings: record({ runningMax: u32, startsMax: u32, costMax: u32, perMs: u32, defaultCost: u32 }),
    members: list(u32),
    costs: GATE,
    neededCost: u32,
    lastCost: u32,
    pausedUntilUs: f64,
    changedAtToken: f64,
  },
  GATE,
);

/** A gate that the jobs of several functions pass, besides the gates of their function and key. */
export class SharedLimit extends Gate {
  settings: SharedSettings = NO_SHARED_LIMIT;
  /** Ids of the functions, never none. The one that has waited longest for its turn is first. */
  members: number[] = [];
  /** Counts each start as often as its cost. Only its window is used. */
  readonly costs = new Gate();
  /** Cost of the job for which the window had no room; 0: none. All members wait for that room, so a large job cannot starve. */
  neededCost = 0;
  /** Cost of the latest start. It is a part of the released format. */
  lastCost = 0;
  /** Elapsed µs; 0: not paused. */
  pausedUntilUs = 0;
  /** `State.lastToken` at the latest change. It is unknown what leases up to this token were charged. */
  changedAtToken = 0;

  constructor(
    readonly id: number,
    readonly namespace: string,
    readonly name: string,
  ) {
    super();
  }

  /** The limit of `costs`. */
  get budget(): FlowLimit {
    const { costMax, perMs } = this.settings;
    return { runningMax: 0, startsMax: costMax, perMs };
  }

  override hash(into: Hash64): void {
    hashEncoded(into, SHARED, this);
  }
}

/** A function has at most one shared limit, so `functionsMax` bounds their number. */
export class SharedTable {
  readonly rows: RowTable<SharedLimit>;

  constructor(pages: Pages) {
    this.rows = new RowTable<SharedLimit>(pages, 'limits', SHARED);
  }

  find(namespace: string, name: string): SharedLimit | null {
    for (const limit of this.rows.after(0))
      if (limit.name === name && limit.namespace === namespace) return limit;
    return null;
  }

  restore(number: number, reader: ByteReader, version: number): void {
    this.rows.restore(number, reader, version, (id) => {
      const { namespace, name, costs, ...fields } = SHARED.read(reader);
      const limit = Object.assign(new SharedLimit(id, namespace, name), fields);
      Object.assign(limit.costs, costs);
      return limit;
    });
  }
}
