import { hash } from 'node:crypto';
import { type ByteReader, type ByteWriter, MalformedBytesError } from '../../../shared/base/bytes.js';
import { ulidOf } from '../encoding/ulid-words.js';
import { FROM_ACCEPTANCE } from '../groups/format.js';
import { RUNNING, SUCCEEDED } from '../jobs/fields.js';
import { type Pages, PlainPage } from '../snapshot/page.js';
import type { FunctionName } from '../tables/function-order.js';
import { HashIndex } from '../tables/hash-index.js';
import { TimerHeap } from '../tables/timer-heap.js';

/* The layout is part of the snapshot format. */
const ROWS = 256;
/**
 * Words of a row: 4 of the SHA-256 of namespace, function and unique key, 4 of the job's id, and 2 of its seq with its state in the
 * top 3 bits and `IMPORT_BIT` below them. The last 2 are the f64 at which the window ends: elapsed µs, Infinity until a job ends, or 0 in a free row.
 */
const WORDS = 12;
const [ID, SEQ, END] = [4, 8, 10];
const STATE_SHIFT = 29;
const IMPORT_BIT = 2 ** 28;
/** Ended windows are removed at multiples of this time, so that a page is searched at most once a second. */
const SWEEP_US = 1_000_000;

/** The fields of a `JobRecord` that its window needs. That class depends on `State`, which contains this table. */
interface WindowOwner {
  readonly seq: number;
  readonly state: number;
  readonly fn: FunctionName;
  readonly extras: { readonly uniqueKey: string } | null;
  readonly ties: { readonly windowMs: number } | null;
  idWord(word: number): number;
}

type RowContent = Pick<WindowOwner, 'seq' | 'state' | 'idWord'>;

const noId = (): number => 0;

class WindowPage extends PlainPage {
  readonly words = new Uint32Array(ROWS * WORDS);
  readonly #numbers = new Float64Array(this.words.buffer);
  count = 0;
  timer = 0;
  /** The earliest end of a window, as of the latest review. */
  firstUs = Number.POSITIVE_INFINITY;

  constructor(readonly number: number) {
    super(`windows/${number}`);
  }

  endUs(row: number): number {
    return this.#numbers[(row * WORDS + END) / 2]!;
  }

  setEndUs(row: number, us: number): void {
    this.#numbers[(row * WORDS + END) / 2] = us;
  }

  seq(row: number): number {
    const at = row * WORDS + SEQ;
    return this.words[at]! + (this.words[at + 1]! % IMPORT_BIT) * 2 ** 32;
  }

  state(row: number): number {
    return this.words[row * WORDS + SEQ + 1]! >>> STATE_SHIFT;
  }

  isOfImport(row: number): boolean {
    return (this.words[row * WORDS + SEQ + 1]! & IMPORT_BIT) !== 0;
  }

  setJob(row: number, job: RowContent, isOfImport: boolean): void {
    const at = row * WORDS;
    for (let word = 0; word < 4; word++) this.words[at + ID + word] = job.idWord(word);
    this.words[at + SEQ] = job.seq >>> 0;
    this.words[at + SEQ + 1] =
      Math.floor(job.seq / 2 ** 32) | (job.state << STATE_SHIFT) | (isOfImport ? IMPORT_BIT : 0);
  }

  rowBytes(row: number): Uint8Array {
    return new Uint8Array(this.words.buffer, row * WORDS * 4, WORDS * 4);
  }

  override encode(writer: ByteWriter): void {
    for (let row = 0; row < ROWS; row++) {
      if (this.endUs(row) === 0) continue;
      writer.u8(row);
      writer.raw(this.rowBytes(row));
    }
  }
}

/** The job that opened a window. `state` is current once the job has ended. */
export interface WindowJob {
  readonly seq: number;
  readonly id: string;
  readonly state: number;
}

/**
 * Windows of unique keys, which outlast their jobs. A window takes 48 bytes whatever the length of its key. A shorter hash could
 * collide, which would drop a job in silence. A new window takes the first free row, so a snapshot needs no list of free rows.
 */
export class WindowTable {
  size = 0;
  /** The part of `size` that imports have opened. */
  ofImports = 0;
  /** The key of a timer is the number of a page. */
  readonly timers = new TimerHeap();
  readonly #pages: Pages;
  readonly #byNumber: (WindowPage | null)[] = [];
  /** Numbers of the pages in `#byNumber` that are missing or not full. */
  readonly #withRoom = new TimerHeap();
  /** A slot is 1 + the position of a row among the rows of all pages. */
  readonly #slots = new HashIndex(10);
  /** The latest name and its hash. */
  #name = '';
  readonly #digest = new Uint32Array(4);

  constructor(pages: Pages) {
    this.#pages = pages;
  }

  /** Null if no window is open. */
  find(fn: FunctionName, uniqueKey: string, nowUs: number): WindowJob | null {
    const slot = this.#slotOf(fn, uniqueKey);
    if (slot === 0) return null;
    const [page, row] = this.#place(slot);
    if (page.endUs(row) <= nowUs) return null;
    const id = ulidOf((word) => page.words[row * WORDS + ID + word]!);
    return { seq: page.seq(row), id, state: page.state(row) };
  }

  /** Opens the window of a new job. An ended window with the same key is replaced. */
  open(job: WindowOwner, endUs: number, isOfImport: boolean): void {
    this.#write(this.#slotOf(job.fn, job.extras!.uniqueKey), job, endUs, isOfImport);
  }

  /** Number of the jobs that an import has created. It stands in place of the seq, in a window of the function '', which no job has. */
  progress(namespace: string, importId: string, nowUs: number): number {
    const slot = this.#slotOf({ namespace, name: '' }, importId);
    if (slot === 0) return 0;
    const [page, row] = this.#place(slot);
    return page.endUs(row) <= nowUs ? 0 : page.seq(row);
  }

  setProgress(namespace: string, importId: string, jobs: number, endUs: number): void {
    const slot = this.#slotOf({ namespace, name: '' }, importId);
    this.#write(slot, { seq: jobs, state: SUCCEEDED, idWord: noId }, endUs, true);
  }

  /** `slot` is the latest result of `#slotOf`. */
  #write(slot: number, content: RowContent, endUs: number, isOfImport: boolean): void {
    const [page, row] = this.#place(slot || this.#add());
    this.#pages.touch(page);
    const before = page.endUs(row);
    this.ofImports += Number(isOfImport) - Number(before !== 0 && page.isOfImport(row));
    page.setJob(row, content, isOfImport);
    page.setEndUs(row, endUs);
    if (before === 0 ? page.timer === 0 || endUs < page.firstUs : endUs !== before) this.#review(page);
  }

  jobEnded(job: WindowOwner, nowUs: number): void {
    const slot = this.#slotOf(job.fn, job.extras!.uniqueKey);
    if (slot === 0) return;
    const [page, row] = this.#place(slot);
    if (page.seq(row) !== job.seq) return;
    const { windowMs } = job.ties!;
    this.open(
      job,
      windowMs === FROM_ACCEPTANCE ? page.endUs(row) : nowUs + windowMs * 1000,
      page.isOfImport(row),
    );
  }

  /** Removes the ended windows of the page whose timer is first. */
  expire(nowUs: number): void {
    const page = this.#byNumber[this.timers.key]!;
    this.#removeIf(page, (row) => page.endUs(row) <= nowUs);
  }

  /** Removes the windows of live jobs that damage has removed, so that a repeated submission creates them again. */
  forgetLost(isLost: (seq: number) => boolean): void {
    for (const page of this.#byNumber)
      if (page !== null) this.#removeIf(page, (row) => page.state(row) <= RUNNING && isLost(page.seq(row)));
  }

  /** Reads a page of a snapshot. Pages must come in ascending order. */
  restore(number: number, reader: ByteReader, version: number): void {
    const page = new WindowPage(number);
    while (this.#byNumber.length < number) this.#extend();
    this.#byNumber.push(page);
    this.#pages.restore(page, version);
    while (reader.left > 0) {
      const row = reader.u8();
      if (page.endUs(row) !== 0) throw new MalformedBytesError(`page ${page.key} has the row ${row} twice`);
      page.rowBytes(row).set(reader.raw(WORDS * 4));
      this.#index(page, row);
      if (page.isOfImport(row)) this.ofImports++;
    }
    if (page.count < ROWS) this.#withRoom.add(number, number);
    this.#review(page);
  }

  #place(slot: number): [WindowPage, number] {
    return [this.#byNumber[Math.floor((slot - 1) / ROWS)]!, (slot - 1) % ROWS];
  }

  /** 0: none. Leaves the hash in `#digest`. */
  #slotOf({ namespace, name }: FunctionName, uniqueKey: string): number {
    const full = `${namespace}\u0000${name}\u0000${uniqueKey}`;
    const digest = this.#digest;
    if (full !== this.#name) {
      const bytes = hash('sha256', full, 'buffer');
      for (let word = 0; word < 4; word++) digest[word] = bytes.readUInt32LE(word * 4);
      this.#name = full;
    }
    return this.#slots.find(digest[0]!, digest, (_, slot) => {
      const [{ words }, row] = this.#place(slot);
      return digest.every((word, at) => words[row * WORDS + at] === word);
    });
  }

  #extend(): void {
    const number = this.#byNumber.push(null) - 1;
    this.#withRoom.add(number, number);
  }

  /** Takes a row for `#digest`, and returns its slot. */
  #add(): number {
    if (this.#withRoom.size === 0) this.#extend();
    const number = this.#withRoom.key;
    let page = this.#byNumber[number] ?? null;
    if (page === null) {
      page = new WindowPage(number);
      this.#byNumber[number] = page;
      this.#pages.add(page);
    }
    this.#pages.touch(page);
    let row = 0;
    while (page.endUs(row) !== 0) row++;
    page.words.set(this.#digest, row * WORDS);
    if (page.count === ROWS - 1) this.#withRoom.removeFirst();
    return this.#index(page, row);
  }

  #index(page: WindowPage, row: number): number {
    const slot = page.number * ROWS + row + 1;
    this.#slots.add(page.words[row * WORDS]!, slot);
    page.count++;
    this.size++;
    return slot;
  }

  #removeIf(page: WindowPage, isOver: (row: number) => boolean): void {
    const { number } = page;
    for (let row = 0; row < ROWS; row++) {
      if (page.endUs(row) === 0 || !isOver(row)) continue;
      this.#pages.touch(page);
      this.#slots.remove(page.words[row * WORDS]!, number * ROWS + row + 1);
      page.setEndUs(row, 0);
      if (page.count-- === ROWS) this.#withRoom.add(number, number);
      this.size--;
      if (page.isOfImport(row)) this.ofImports--;
    }
    this.#review(page);
    if (page.count > 0) return;
    this.#byNumber[number] = null;
    this.#pages.drop(page);
  }

  #review(page: WindowPage): void {
    let firstUs = Number.POSITIVE_INFINITY;
    for (let row = 0; row < ROWS; row++) firstUs = Math.min(firstUs, page.endUs(row) || firstUs);
    page.firstUs = firstUs;
    if (page.timer !== 0) this.timers.remove(page.timer);
    page.timer =
      page.count === 0 ? 0 : this.timers.add(Math.ceil(firstUs / SWEEP_US) * SWEEP_US, page.number);
  }
}
