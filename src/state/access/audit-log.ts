import type { ByteReader, ByteWriter } from '../../base/bytes.js';
import { type Pages, PlainPage } from '../snapshot/page.js';
import { auditHash } from './audit-hash.js';
import type { AuditedCall } from './audited-call.js';
import type { AuditRecord } from './types.js';

export const RECORDS_PER_PAGE = 256;
const PAGES_KEPT = 40;

/** Maximum lengths of the texts in a record, UTF-16 units. Valid names are shorter. */
const TARGET_LENGTH_MAX = 2_560;
const TEXT_LENGTH_MAX = 512;

class AuditPage extends PlainPage {
  /** Ascending by number. */
  readonly records: AuditRecord[] = [];

  constructor(readonly number: number) {
    super(`audit/${number}`);
  }

  override encode(writer: ByteWriter): void {
    writer.u32(this.records.length);
    for (const record of this.records) {
      writer.f64(record.number);
      writer.f64(record.wall);
      const { principal, credential, address, action, target, outcome, previous, hash } = record;
      for (const text of [principal, credential, address, action, target, outcome, previous, hash]) {
        writer.string(text);
      }
    }
  }
}

/** Number and hash of the newest record. If the page of that record is damaged, the chain continues after a visible gap. */
class EndPage extends PlainPage {
  lastNumber = 0;
  lastHash = '';

  constructor() {
    super('audit-end');
  }

  override encode(writer: ByteWriter): void {
    writer.f64(this.lastNumber);
    writer.string(this.lastHash);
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
      for (const record of page.records) {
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
    const number = Math.floor((record.number - 1) / RECORDS_PER_PAGE);
    const newest = this.#kept.at(-1);
    const page = newest?.number === number ? newest : this.#addPage(number, this.#pages.index);
    this.#pages.touch(page);
    page.records.push(record);
    if (this.#kept.length > PAGES_KEPT) this.#pages.drop(this.#kept.shift()!);
    this.#moveEnd(record);
    return record;
  }

  /** Reads the page `audit-end` of a snapshot. Call it before `restore`. */
  restoreEnd(reader: ByteReader, version: number): void {
    this.#end.lastNumber = reader.f64();
    this.#end.lastHash = reader.string();
    this.#pages.restore(this.#end, version);
  }

  /** Reads a page of records. Pages must come in ascending order. */
  restore(number: number, reader: ByteReader, version: number): void {
    const { records } = this.#addPage(number, version);
    for (let left = reader.u32(); left > 0; left--) {
      const record: AuditRecord = {
        number: reader.f64(),
        wall: reader.f64(),
        principal: reader.string(),
        credential: reader.string(),
        address: reader.string(),
        action: reader.string(),
        target: reader.string(),
        outcome: reader.string(),
        previous: reader.string(),
        hash: reader.string(),
      };
      records.push(record);
      // The end is behind only if its page was damaged.
      if (record.number > this.#end.lastNumber) this.#moveEnd(record);
    }
  }

  #addPage(number: number, version: number): AuditPage {
    const page = new AuditPage(number);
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
