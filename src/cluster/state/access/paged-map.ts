import type { ByteReader, ByteWriter } from '../../../shared/base/bytes.js';
import type { Format } from '../encoding/format.js';
import { type Pages, PlainPage } from '../snapshot/page.js';
import { mixText } from '../tables/hash.js';

/** Number of pages over which the hashes of the keys spread the rows. Part of the snapshot format. */
const PAGES = 64;

/** How the rows of a `PagedMap` are stored. */
export interface RowFormat<Row> {
  /** The pages have the keys `KIND/NUMBER`. */
  readonly kind: string;
  keyOf(row: Row): string;
  readonly row: Format<Row>;
}

class RowPage<Row> extends PlainPage {
  readonly rows = new Map<string, Row>();
  readonly #format: RowFormat<Row>;

  constructor(format: RowFormat<Row>, number: number) {
    super(`${format.kind}/${number}`);
    this.#format = format;
  }

  override encode(writer: ByteWriter): void {
    writer.u32(this.rows.size);
    for (const row of this.rows.values()) this.#format.row.write(writer, row);
  }
}

/** A replicated map of immutable rows. Only pages with rows exist, so an empty map adds nothing to the state. */
export class PagedMap<Row> {
  readonly #pages: Pages;
  readonly #format: RowFormat<Row>;
  readonly #rows = new Map<string, Row>();
  readonly #rowPages = new Map<number, RowPage<Row>>();

  constructor(pages: Pages, format: RowFormat<Row>) {
    this.#pages = pages;
    this.#format = format;
  }

  get size(): number {
    return this.#rows.size;
  }

  get(key: string): Row | null {
    return this.#rows.get(key) ?? null;
  }

  /** Ascending by key. */
  all(): Row[] {
    return [...this.#rows.keys()].sort().map((key) => this.#rows.get(key)!);
  }

  /** Adds a row, or replaces the row with the same key. */
  put(row: Row): void {
    const number = pageNumber(this.#format.keyOf(row));
    const page = this.#rowPages.get(number) ?? this.#addPage(number, this.#pages.index);
    this.#pages.touch(page);
    this.#insert(page, row);
  }

  /** The row must exist. */
  delete(key: string): void {
    const number = pageNumber(key);
    const page = this.#rowPages.get(number)!;
    this.#pages.touch(page);
    page.rows.delete(key);
    this.#rows.delete(key);
    if (page.rows.size > 0) return;
    this.#rowPages.delete(number);
    this.#pages.drop(page);
  }

  /** Reads a page of a snapshot, and returns its rows. */
  restore(number: number, reader: ByteReader, version: number): Iterable<Row> {
    const page = this.#addPage(number, version);
    for (let left = reader.u32(); left > 0; left--) this.#insert(page, this.#format.row.read(reader));
    return page.rows.values();
  }

  #addPage(number: number, version: number): RowPage<Row> {
    const page = new RowPage(this.#format, number);
    this.#rowPages.set(number, page);
    this.#pages.restore(page, version);
    return page;
  }

  #insert(page: RowPage<Row>, row: Row): void {
    const key = this.#format.keyOf(row);
    page.rows.set(key, row);
    this.#rows.set(key, row);
  }
}

function pageNumber(key: string): number {
  return (mixText(key, 1) >>> 0) % PAGES;
}
