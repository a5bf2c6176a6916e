import { invariant } from '../../../shared/base/invariant.js';
import { firstAtLeast } from '../../../shared/base/search.js';
import type { Pages } from '../snapshot/page.js';
import type { SpillStore } from '../stores.js';
import { INLINE_BODY_BYTES } from './body-pages.js';
import { F_FIELDS, JOBS_PER_PAGE, L_PREV, M_FIELDS, M_FN_PREV } from './fields.js';
import { JobPage, type MemoryUse } from './page.js';
import { Spill } from './spill.js';
import type { SpilledBodies } from './spilled-bodies.js';

/** Number of recently used pages that are found without a look-up in the map. */
const CACHED_PAGES = 1024;

/** Location of the record of a job. */
export interface JobPlace {
  readonly seq: number;
  readonly page: JobPage;
  readonly row: number;
}

/** A doubly linked list of jobs. The links are columns of the records. */
export class JobList {
  /** Seqs of the first and the last job; 0 if the list is empty. */
  head = 0;
  tail = 0;
  size = 0;
  /**
   * For a list of ended jobs: wall ms at which its first job ended; 0 if that time has not been read yet. The time is cached,
   * because the record of that job may be on disk.
   */
  firstEndedWall = 0;
  /** For the failed jobs of a function: the last job with `FLAG_SPARED`; 0: none. These jobs form the start of the list. */
  lastSpared = 0;

  /** Column that links to the previous job. The next column links to the next job. */
  readonly column: number;
  /** Length of a row in the array that contains the links. */
  readonly stride: number;

  /**
   * With `inMore`, the links are stored in the second part of each row (see fields.ts). Used for ended jobs, which have that part
   * anyway.
   */
  constructor(readonly inMore = false) {
    this.column = inMore ? M_FN_PREV : L_PREV;
    this.stride = inMore ? M_FIELDS : F_FIELDS;
  }
}

/** The array of a page that contains the links of the list. */
function linksOf({ inMore }: JobList, page: JobPage): Float64Array {
  return inMore ? page.ownMore() : page.f;
}

/** All job records, by seq. */
export class JobTable {
  readonly #pages = new Map<number, JobPage>();
  readonly #cache: (JobPage | null)[] = new Array<JobPage | null>(CACHED_PAGES).fill(null);
  /** Numbers of the pages, ascending. Numbers of removed pages stay until they outnumber those of existing pages. */
  #pageNumbers: number[] = [];
  /** Released handles whose bodies a running snapshot still has to write. */
  readonly #snapshotBodies: number[] = [];
  #size = 0;
  readonly spill: Spill;
  readonly memoryUse: MemoryUse = { bytes: 0 };

  constructor(
    readonly pages: Pages,
    readonly payloads: SpilledBodies,
    store: SpillStore | null = null,
  ) {
    this.spill = new Spill(pages, store, payloads, (handle) => this.#release(handle));
  }

  get size(): number {
    return this.#size;
  }

  get pageCount(): number {
    return this.#pages.size;
  }

  /** Numbers of the pages, ascending. May contain removed pages. */
  get pageNumbers(): readonly number[] {
    return this.#pageNumbers;
  }

  /** Approximate memory used by the records and payloads of jobs. */
  get memoryBytes(): number {
    return this.memoryUse.bytes + this.payloads.bytes;
  }

  /** Index in `pageNumbers` of the first number that is not below `number`. */
  indexFrom(number: number): number {
    return firstAtLeast(this.#pageNumbers, number);
  }

  /** The page with this number, null if there is none. Its jobs may be on disk. */
  peek(number: number): JobPage | null {
    return this.#pages.get(number) ?? null;
  }

  /** The first page whose number is not below `number`, null at the end. Its jobs may be on disk. */
  peekFrom(number: number): JobPage | null {
    const numbers = this.#pageNumbers;
    for (let at = this.indexFrom(number); at < numbers.length; at++) {
      const page = this.#pages.get(numbers[at]!);
      if (page !== undefined) return page;
    }
    return null;
  }

  /** Returns the page after loading its jobs into memory. */
  ensureLoaded(page: JobPage): JobPage {
    if (page.spilledTo !== null) this.spill.load(page);
    return page;
  }

  /** Moves a page to disk. Returns false if that is not possible now. */
  unload(page: JobPage): boolean {
    if (!this.spill.unload(page)) return false;
    const slot = page.number & (CACHED_PAGES - 1);
    if (this.#cache[slot] === page) this.#cache[slot] = null;
    return true;
  }

  /** Returns the page that covers this seq, loaded into memory; null if no job of that page is left. */
  page(seq: number): JobPage | null {
    const number = Math.floor(seq / JOBS_PER_PAGE);
    const slot = number & (CACHED_PAGES - 1);
    const cached = this.#cache[slot]!;
    if (cached !== null && cached.number === number) return cached;
    const page = this.#pages.get(number);
    if (page === undefined) return null;
    this.#cache[slot] = this.ensureLoaded(page);
    return page;
  }

  /** Returns the page that covers this seq if it was used recently, else null. Never loads a page from disk. */
  cachedPage(seq: number): JobPage | null {
    const number = Math.floor(seq / JOBS_PER_PAGE);
    const cached = this.#cache[number & (CACHED_PAGES - 1)]!;
    return cached !== null && cached.number === number ? cached : null;
  }

  /** The page of a job that must exist. */
  pageOf(seq: number): JobPage {
    const page = this.page(seq);
    invariant(page !== null, 'the page of a job exists while something refers to the job', { seq });
    return page;
  }

  has(seq: number): boolean {
    const page = this.page(seq);
    return page !== null && page.row(seq) >= 0;
  }

  /** Adds a row for the job and returns its page. The caller need not call `Pages.touch` for that page. */
  add(seq: number): JobPage {
    let page = this.page(seq);
    if (page === null) {
      page = new JobPage(Math.floor(seq / JOBS_PER_PAGE), this.payloads, undefined, this.memoryUse);
      this.#pages.set(page.number, page);
      if (this.#pageNumbers.length === 0 || this.#pageNumbers[this.#pageNumbers.length - 1]! < page.number) {
        this.#pageNumbers.push(page.number);
      }
      this.pages.add(page);
    } else {
      this.pages.touch(page);
    }
    page.add(seq);
    this.#size++;
    return page;
  }

  /** Removes a record and its bodies. */
  remove(job: JobPlace): void {
    const { seq, page, row } = job;
    this.pages.touch(page);
    for (let column = 0; column < 2; column++) {
      if (page.body(row, column) !== 0) this.setBody(job, column, 0, 0);
    }
    page.remove(seq);
    this.#size--;
    if (page.count > 0) return;
    this.#pages.delete(page.number);
    this.#cache[page.number & (CACHED_PAGES - 1)] = null;
    this.pages.drop(page);
    this.spill.removePage(page);
    page.retire();
    if (this.#pageNumbers.length > this.#pages.size * 2 + 64) {
      this.#pageNumbers = this.#pageNumbers.filter((number) => this.#pages.has(number));
    }
  }

  /** Replaces the payload (`column` 0) or the result (1) of the job by a body of `length` bytes. Handle 0 removes it. */
  setBody({ seq, page, row }: JobPlace, column: number, handle: number, length: number): void {
    const before = page.body(row, column);
    let large = length > INLINE_BODY_BYTES;
    if (before !== 0) {
      large ||= this.payloads.length(before) > INLINE_BODY_BYTES;
      this.#release(before);
    }
    page.setBody(row, column, handle);
    if (large) page.setBodyVersion((seq - page.first) >>> 4, this.pages.index);
  }

  /** Adds a page of a snapshot. Call `restored` after the last one. */
  restore(page: JobPage, version: number): void {
    this.#pages.set(page.number, page);
    this.pages.restore(page, version);
    this.#size += page.count;
  }

  restored(): void {
    this.#pageNumbers = Array.from(this.#pages.keys()).sort((a, b) => a - b);
  }

  /** Releases the bodies that were kept for a snapshot. Call it when the snapshot has ended. */
  releaseSnapshotBodies(): void {
    for (const handle of this.#snapshotBodies) this.payloads.release(handle);
    this.#snapshotBodies.length = 0;
  }

  releaseAll(): void {
    this.releaseSnapshotBodies();
    for (const page of this.#pages.values()) {
      this.spill.removePage(page);
      page.releaseBodies();
    }
    this.payloads.releaseAllOnDisk();
  }

  push(list: JobList, { seq, page, row }: JobPlace): void {
    const { tail, column, stride } = list;
    const links = linksOf(list, page);
    const at = row * stride + column;
    page.imageVersion = -1;
    links[at] = tail;
    links[at + 1] = 0;
    if (tail === 0) {
      list.head = seq;
    } else {
      const before = this.pageOf(tail);
      before.imageVersion = -1;
      linksOf(list, before)[before.row(tail) * stride + column + 1] = seq;
    }
    list.tail = seq;
    list.size++;
  }

  unlink(list: JobList, { page, row }: JobPlace): void {
    const { column, stride } = list;
    const links = linksOf(list, page);
    const at = row * stride + column;
    const prev = links[at]!;
    const next = links[at + 1]!;
    if (prev === 0) {
      list.head = next;
      list.firstEndedWall = 0;
    } else {
      const before = this.pageOf(prev);
      before.imageVersion = -1;
      linksOf(list, before)[before.row(prev) * stride + column + 1] = next;
    }
    if (next === 0) {
      list.tail = prev;
    } else {
      const behind = this.pageOf(next);
      behind.imageVersion = -1;
      linksOf(list, behind)[behind.row(next) * stride + column] = prev;
    }
    list.size--;
  }

  /** The next job in the list, 0 at the end. */
  next(list: JobList, seq: number): number {
    const page = this.pageOf(seq);
    return linksOf(list, page)[page.row(seq) * list.stride + list.column + 1]!;
  }

  /** The previous job in the list, 0 at the start. */
  previous(list: JobList, seq: number): number {
    const page = this.pageOf(seq);
    return linksOf(list, page)[page.row(seq) * list.stride + list.column]!;
  }

  #release(handle: number): void {
    if (this.pages.snapshotRuns) this.#snapshotBodies.push(handle);
    else this.payloads.release(handle);
  }
}
