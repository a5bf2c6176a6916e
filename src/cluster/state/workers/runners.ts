import type { ByteReader } from '../../../shared/base/bytes.js';
import { type Format, f64, list, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import type { Pages } from '../snapshot/page.js';
import { ListPage, ListPages } from '../tables/list-pages.js';

const RUNNERS_PER_PAGE = 256;

/** Worker and node that ran an attempt. */
export interface Runner {
  readonly id: number;
  readonly worker: string;
  readonly node: string;
}

interface CountedRunner extends Runner {
  readonly page: ListPage<CountedRunner>;
  /** Number of sessions and job records that refer to the runner. */
  references: number;
}

const RUNNER: Format<Runner> = record({ id: f64, worker: text, node: text });

/** Names of workers and their nodes. Each pair is stored once, as long as a session or a record refers to it. */
export class RunnerTable {
  readonly #byId = new Map<number, CountedRunner>();
  readonly #byText = new Map<string, CountedRunner>();
  readonly #pages: ListPages<CountedRunner>;

  constructor(pages: Pages) {
    this.#pages = new ListPages(pages, (number) => new ListPage<CountedRunner>('labels', number, RUNNER));
  }

  get(id: number): Runner | null {
    return this.#byId.get(id) ?? null;
  }

  /** Returns the id of a runner and adds a reference to it. Calls `nextId` for a new one. */
  intern(worker: string, node: string, nextId: () => number): number {
    const names = `${worker}\u0000${node}`;
    const known = this.#byText.get(names);
    if (known !== undefined) {
      known.references++;
      return known.id;
    }
    const id = nextId();
    const page = this.#pages.touch(Math.floor(id / RUNNERS_PER_PAGE));
    this.#insert({ id, worker, node, page, references: 1 });
    return id;
  }

  /** Adds a reference. Id 0 is no runner. */
  hold(id: number): void {
    if (id !== 0) this.#byId.get(id)!.references++;
  }

  release(id: number): void {
    if (id === 0) return;
    const runner = this.#byId.get(id)!;
    if (--runner.references > 0) return;
    this.#pages.remove(runner.page, runner);
    this.#byId.delete(id);
    this.#byText.delete(`${runner.worker}\u0000${runner.node}`);
  }

  /** Reads a page of a snapshot. The references must be added again with `hold`. */
  restore(number: number, reader: ByteReader, version: number): void {
    const page = this.#pages.restore(number, version);
    for (const runner of list(RUNNER).read(reader)) this.#insert({ ...runner, page, references: 0 });
  }

  #insert(runner: CountedRunner): void {
    runner.page.rows.push(runner);
    this.#byId.set(runner.id, runner);
    this.#byText.set(`${runner.worker}\u0000${runner.node}`, runner);
  }
}
