import type { ByteReader, ByteWriter } from '../../../shared/base/bytes.js';
import { type Format, f64, list, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { type Pages, PlainPage } from '../snapshot/page.js';
import { ListPage } from '../tables/list-pages.js';
import { auditHash } from './audit-hash.js';
import type { AuditedCall } from './audited-call.js';
import type { AuditRecord } from './types.js';

export const RECORDS_PER_PAGE = 256;
const PAGES_KEPT = 40;

/** Maximum lengths of the texts in a record, UTF-16 units. Valid names are shorter. */
const TARGET_LENGTH_MAX = 2_560;
const TEXT_LENGTH_MAX = 512;

const RECORD: Format<AuditRecord> = record({
  number: f64,
  wall: f64,
  principal: text,
  credential: text,
  address: text,
  action: text,
  target: text,
  outcome: text,
  previous: text,
  hash: text,
});
const END = record({ lastNumber: f64, lastHash: text });

/** Its rows are ascending by number. */
type AuditPage = ListPage<AuditRecord>;

/** Number and hash of the newest record. If the page of that record is damaged, the chain continues after a visible gap. */
class EndPage extends PlainPage {
  lastNumber = 0;
  lastHash = '';

  constructor() {
    super('audit-end');
  }

  override encode(writer: ByteWriter): void {
    END.write(writer, this);
  }
}

/** The newest audit records, as a hash chain. The log has no pages before its first record. */
export class AuditLog {
  readonly #pages: Pages;
  readonly #end = new EndPage();
  /** Ascending by number. */
  readonly #kept: AuditPage[] = [];

  constructor(pages: Pages) {
    this.#pages = pages;
  }

  /** The oldest `count` records whose numbers are above `after`. */
  list(after: number, count: number): AuditRecord[] {
    const records: AuditRecord[] = [];
    for (const page of this.#kept) {
      for (const record of page.rows) {
        if (records.length >= count) return records;
        if (record.number > after) records.push(record);
      }
    }
    return records;
  }

  append(wall: number, { actor, action, target }: AuditedCall, outcome: string): AuditRecord {
    const fields = {
      number: this.#end.lastNumber + 1,
      wall: Math.floor(wall),
      principal: shorten(actor.principal, TEXT_LENGTH_MAX),
      credential: shorten(actor.credential, TEXT_LENGTH_MAX),
      address: shorten(actor.address, TEXT_LENGTH_MAX),
      action: shorten(action, TEXT_LENGTH_MAX),
      target: shorten(target, TARGET_LENGTH_MAX),
      outcome,
      previous: this.#end.lastHash,
    };
    const record = { ...fields, hash: auditHash(fields) };
    this.#add(record);
    return record;
  }

  /** Appends the newer ones of these records, which come from a later state of the same cluster. */
  continueWith(records: readonly AuditRecord[]): void {
    for (const record of records) if (record.number > this.#end.lastNumber) this.#add(record);
  }

  #add(record: AuditRecord): void {
    const number = Math.floor((record.number - 1) / RECORDS_PER_PAGE);
    const newest = this.#kept.at(-1);
    const page = newest?.number === number ? newest : this.#addPage(number, this.#pages.index);
    this.#pages.touch(page);
    page.rows.push(record);
    if (this.#kept.length > PAGES_KEPT) this.#pages.drop(this.#kept.shift()!);
    this.#moveEnd(record);
  }

  /** Reads the page `audit-end` of a snapshot. Call it before `restore`. */
  restoreEnd(reader: ByteReader, version: number): void {
    END.readInto(reader, this.#end);
    this.#pages.restore(this.#end, version);
  }

  /** Reads a page of records. Pages must come in ascending order. */
  restore(number: number, reader: ByteReader, version: number): void {
    const { rows } = this.#addPage(number, version);
    for (const record of list(RECORD).read(reader)) {
      rows.push(record);
      // The end is behind only if its page was damaged.
      if (record.number > this.#end.lastNumber) this.#moveEnd(record);
    }
  }

  #addPage(number: number, version: number): AuditPage {
    const page = new ListPage('audit', number, RECORD);
    this.#kept.push(page);
    this.#pages.restore(page, version);
    return page;
  }

  #moveEnd({ number, hash }: AuditRecord): void {
    const end = this.#end;
    if (end.lastNumber === 0) this.#pages.add(end);
    else this.#pages.touch(end);
    end.lastNumber = number;
    end.lastHash = hash;
  }
}

/** The cut may split a surrogate pair. The result passes through UTF-8, so that a snapshot restores exactly the hashed text. */
function shorten(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : Buffer.from(`${text.slice(0, lengthMax - 1)}…`).toString();
}
