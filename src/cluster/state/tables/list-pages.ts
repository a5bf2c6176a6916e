import type { ByteWriter } from '../../../shared/base/bytes.js';
import type { Format } from '../encoding/format.js';
import { type Pages, PlainPage } from '../snapshot/page.js';

/** The page `KIND/NUMBER`: the number of its rows as a u32, then the rows. */
export class ListPage<Row> extends PlainPage {
  readonly rows: Row[] = [];
  readonly #format: Format<unknown, Row>;

  constructor(
    kind: string,
    readonly number: number,
    format: Format<unknown, Row>,
  ) {
    super(`${kind}/${number}`);
    this.#format = format;
  }

  override encode(writer: ByteWriter): void {
    writer.u32(this.rows.length);
    for (const row of this.rows) this.#format.write(writer, row);
  }
}

/** The pages of one table. Only pages with rows exist. */
export class ListPages<Row> {
  readonly #pages: Pages;
  readonly #create: (number: number) => ListPage<Row>;
  readonly #byNumber = new Map<number, ListPage<Row>>();

  constructor(pages: Pages, create: (number: number) => ListPage<Row>) {
    this.#pages = pages;
    this.#create = create;
  }

  /** In the order of their creation. */
  all(): Iterable<ListPage<Row>> {
    return this.#byNumber.values();
  }

  /** Returns the touched page with this number, and creates it if necessary. The caller must add a row. */
  touch(number: number): ListPage<Row> {
    const page = this.#byNumber.get(number) ?? this.restore(number, this.#pages.index);
    this.#pages.touch(page);
    return page;
  }

  remove(page: ListPage<Row>, row: Row): void {
    this.#pages.touch(page);
    page.rows.splice(page.rows.indexOf(row), 1);
    if (page.rows.length > 0) return;
    this.#byNumber.delete(page.number);
    this.#pages.drop(page);
  }

  /** Adds an empty page with its version in a snapshot. */
  restore(number: number, version: number): ListPage<Row> {
    const page = this.#create(number);
    this.#byNumber.set(number, page);
    this.#pages.restore(page, version);
    return page;
  }
}
