import { type ByteReader, ByteWriter, MalformedBytesError } from '../../../shared/base/bytes.js';
import type { Format } from '../encoding/format.js';
import { type Pages, PlainPage } from '../snapshot/page.js';
import type { Hash64 } from './hash.js';
import { TimerHeap } from './timer-heap.js';

/** Part of the snapshot format. */
const ROWS_PER_PAGE = 64;

interface Row {
  readonly id: number;
  /** Hashes the stored fields. A million rows may have changed between two hashes, and encoding them would take too long. */
  hash(into: Hash64): void;
}

const scratch = new ByteWriter(1024);

/** Implements `Row.hash` for rows of which few change. */
export function hashEncoded<T>(into: Hash64, format: Format<unknown, T>, value: T): void {
  scratch.reset();
  format.write(scratch, value);
  into.bytes(scratch.view());
}

class RowPage<R extends Row> extends PlainPage {
  count = 0;
  readonly #firstId: number;
  readonly #rows: readonly (R | null)[];
  readonly #format: Format<unknown, R>;

  /** `rows`: all rows of the table, by id. */
  constructor(kind: string, number: number, rows: readonly (R | null)[], format: Format<unknown, R>) {
    super(`${kind}/${number}`);
    this.#firstId = number * ROWS_PER_PAGE;
    this.#rows = rows;
    this.#format = format;
  }

  override encode(writer: ByteWriter): void {
    writer.u32(this.count);
    for (const row of this.#ownRows()) {
      writer.u8(row.id % ROWS_PER_PAGE);
      this.#format.write(writer, row);
    }
  }

  override hash(into: Hash64): void {
    for (const row of this.#ownRows()) {
      into.u32(row.id);
      row.hash(into);
    }
  }

  #ownRows(): R[] {
    return this.#rows.slice(this.#firstId, this.#firstId + ROWS_PER_PAGE).filter((row) => row !== null);
  }
}

function pageNumber(id: number): number {
  return (id / ROWS_PER_PAGE) | 0;
}

/**
 * Replicated rows with ids from 1, in the pages `KIND/N`. Only pages with rows exist. A new row gets the smallest free id, so a
 * snapshot need not store the free ids.
 */
export class RowTable<R extends Row> {
  readonly #pages: Pages;
  readonly #kind: string;
  readonly #format: Format<unknown, R>;
  readonly #rowPages: (RowPage<R> | null)[] = [];
  /** The free ids in `#rows`. Each entry has its id as due time. */
  readonly #free = new TimerHeap(4);
  /** Indexed by id. The length is node-local. */
  readonly #rows: (R | null)[] = [null];

  /** `format`: the replicated fields of a row, without its id. */
  constructor(pages: Pages, kind: string, format: Format<unknown, R>) {
    this.#pages = pages;
    this.#kind = kind;
    this.#format = format;
  }

  get size(): number {
    return this.#rows.length - 1 - this.#free.size;
  }

  /** Id that the next added row must have. */
  get nextId(): number {
    return this.#free.size === 0 ? this.#rows.length : this.#free.due | 0;
  }

  get(id: number): R | null {
    return this.#rows[id] ?? null;
  }

  /** The rows with an id above `id`, ascending. Rows may be removed meanwhile. */
  *after(id: number): Iterable<R> {
    for (let at = id + 1; at < this.#rows.length; at++) {
      const row = this.get(at);
      if (row !== null) yield row;
    }
  }

  /** Call it before changing a replicated field of the row. */
  touch(row: R): void {
    this.#pages.touch(this.#rowPages[pageNumber(row.id)]!);
  }

  add(row: R): void {
    if (this.#free.size > 0) this.#free.removeFirst();
    const number = pageNumber(row.id);
    const page = this.#rowPages[number] ?? this.#addPage(number, this.#pages.index);
    this.#pages.touch(page);
    this.#rows[row.id] = row;
    page.count++;
  }

  remove({ id }: R): void {
    const page = this.#rowPages[pageNumber(id)]!;
    this.#pages.touch(page);
    this.#rows[id] = null;
    this.#free.add(id, id);
    if (--page.count > 0) return;
    this.#rowPages[pageNumber(id)] = null;
    this.#pages.drop(page);
  }

  /** Reads a page of a snapshot. Pages must come in ascending order. `read` reads one row. */
  restore(number: number, reader: ByteReader, version: number, read: (id: number) => R): void {
    const page = this.#addPage(number, version);
    for (let left = reader.u32(); left > 0; left--) {
      const place = reader.u8();
      const id = number * ROWS_PER_PAGE + place;
      if (place >= ROWS_PER_PAGE || id < this.#rows.length)
        throw new MalformedBytesError(`page ${page.key} has the invalid id ${id}`);
      for (let free = this.#rows.length; free < id; free++) {
        this.#free.add(free, free);
        this.#rows.push(null);
      }
      this.#rows.push(read(id));
      page.count++;
    }
  }

  #addPage(number: number, version: number): RowPage<R> {
    const page = new RowPage(this.#kind, number, this.#rows, this.#format);
    while (this.#rowPages.length < number) this.#rowPages.push(null);
    this.#rowPages[number] = page;
    this.#pages.restore(page, version);
    return page;
  }
}
