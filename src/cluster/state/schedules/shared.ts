import type { ByteReader, ByteWriter } from '../../../shared/base/bytes.js';
import { UTC, type Zone } from '../../../shared/base/time/zone.js';
import { PagedMap } from '../access/paged-map.js';
import { f64 } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { type Pages, PlainPage } from '../snapshot/page.js';
import { ZONE } from './format.js';
import type { ScheduleSummary } from './types.js';

const TOTALS = record({ missed: f64, overlapped: f64, replanFrom: f64 });

/** The state that all schedules share: time zones and totals. The page exists from its first change on. */
export class SharedByAll extends PlainPage implements ScheduleSummary {
  /** Zones are never removed. The time zone data limits their number to about 600. */
  readonly zoneRows: PagedMap<Zone>;
  missed = 0;
  overlapped = 0;
  /** After new time zone data: the schedules from this seq on still need a new next time. 0: none. */
  replanFrom = 0;

  /** Node-local: handle of the timer that is due while `replanFrom` is set; 0: none. */
  timer = 0;
  lateMs = 0;

  readonly #pages: Pages;
  #exists = false;

  constructor(pages: Pages) {
    super('schedule-totals');
    this.#pages = pages;
    this.zoneRows = new PagedMap(pages, {
      kind: 'zones',
      keyOf: (zone) => zone.name,
      row: ZONE,
    });
  }

  zone(name: string): Zone | null {
    const key = name.toLowerCase();
    return key === UTC.name ? UTC : this.zoneRows.get(key);
  }

  zones(): readonly Zone[] {
    return this.zoneRows.all();
  }

  /** Prepares the page for a change. */
  touch(): this {
    if (this.#exists) this.#pages.touch(this);
    else this.#pages.add(this);
    this.#exists = true;
    return this;
  }

  override encode(writer: ByteWriter): void {
    TOTALS.write(writer, this);
  }

  restore(reader: ByteReader, version: number): void {
    TOTALS.readInto(reader, this);
    this.#exists = true;
    this.#pages.restore(this, version);
  }
}
