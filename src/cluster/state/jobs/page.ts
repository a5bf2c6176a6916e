import { ByteReader, ByteWriter, NO_BYTES } from '../../../shared/base/bytes.js';
import { invariant } from '../../../shared/base/invariant.js';
import { type FrozenPage, type PagePart, type PartName, type Skip, StatePage } from '../snapshot/page.js';
import type { BodyStore } from '../stores.js';
import type { Hash64 } from '../tables/hash.js';
import { Attachments } from './attachments.js';
import { BODY_GROUPS, type BodySource, freezeBodies, INLINE_BODY_BYTES } from './body-pages.js';
import { attachmentsOf, type Extras, extrasBytes } from './extras.js';
import {
  F_FIELDS,
  F_ORDER,
  F_REPLICATED,
  FLAG_STATE,
  JOBS_PER_PAGE,
  L_PAYLOAD,
  M_FIELDS,
  M_REPLICATED,
  M_RESULT,
  U_FIELDS,
  U_FLAGS,
  U_REPLICATED,
} from './fields.js';
import type { History } from './history.js';
import { packRows, unpackRows } from './packed-rows.js';
import { PageExtras } from './page-extras.js';
import { type Numbers, RowPool } from './row-pool.js';

/** Flags that follow the numbers of a job in the encoded page. */
export const HAS_EXTRAS = 1;
export const HAS_PAYLOAD = 2;
export const HAS_RESULT = 4;
export const HAS_MORE = 8;

/** Number of rows in a new page. A page gets more rows when it has more jobs. */
const FIRST_ROWS = 32;
const LEAST_ROWS = 4;

/** Maximum number of released arrays of one size that each of the two pools keeps for reuse. */
const SPARE_MAX = 256;
const spare = new RowPool(F_FIELDS, [FIRST_ROWS, JOBS_PER_PAGE], SPARE_MAX);
const spareMore = new RowPool(M_FIELDS, [FIRST_ROWS, JOBS_PER_PAGE], SPARE_MAX);

/** Shared zeros that serve as `more` of every page whose rows have no second part (see fields.ts). Never written. */
export const NO_MORE: Numbers = new Float64Array(JOBS_PER_PAGE * M_FIELDS);

/** `bodyVersions` of pages whose bodies are all stored inline. */
const ALL_INLINE: Numbers = new Float64Array(BODY_GROUPS);
const NO_NAMES: readonly PartName[] = [];

/** Arrays of a page whose jobs are on disk. */
const NO_ROWS = new Int16Array(0);
const NO_NUMBERS = new Float64Array(0);

/** Memory used by the arrays, extras and attachments of all pages of a table. */
export interface MemoryUse {
  bytes: number;
}

/** Loads pages from disk. */
export interface PageLoader {
  load(page: JobPage): void;
}

/** The page's own array of second parts; null: it has none. */
function ownOrNull(more: Numbers): Float64Array | null {
  return more === NO_MORE ? null : (more as Float64Array);
}

const scratch = new ByteWriter(4096);

/**
 * The records of up to 256 jobs with consecutive seqs. The numbers are in typed arrays, one row for each job; `rows` maps the
 * place of a job in the page to its row, so that a page with few jobs left can shrink. Adding or removing a job may replace the
 * arrays: references to them are invalid afterwards.
 */
export class JobPage extends StatePage implements BodySource {
  /** Seq that belongs to the first place of the page. */
  readonly first: number;
  count = 0;
  /** First part of all rows, as words and as numbers. */
  u: Uint32Array;
  f: Float64Array;
  /** Second part of all rows, read-only; zeros if the page has none. */
  more: Numbers = NO_MORE;
  extras: PageExtras | null = null;
  readonly attachments: Attachments;
  /** For each group of 16 jobs: log index of the last change of a body that is not stored inline. */
  bodyVersions: Numbers = ALL_INLINE;
  rows = new Int16Array(JOBS_PER_PAGE).fill(-1);
  /** Copy of the page on disk: handle (0: none), size in bytes, and version of the page. */
  image = 0;
  imageBytes = 0;
  imageVersion = -1;
  /** Set while the jobs are only on disk. */
  spilledTo: PageLoader | null = null;
  /** While the page is on disk: bit n is set if one of its jobs is in state n. */
  statesOnDisk = 0;
  /** Version of the page when the spill policy last examined it. */
  seenVersion = -1;
  /**
   * F_ORDER of the first and the last job, set by a restore if the page is already in queue order: all its jobs are queued,
   * F_ORDER ascends with the seq, and there are no second parts. NaN for all other pages.
   */
  firstOrder = Number.NaN;
  lastOrder = Number.NaN;
  readonly #memoryUse: MemoryUse;
  #capacity: number;
  #used = 0;
  /** While the page is on disk: names of the snapshot parts that contain its large bodies, which are on disk too. */
  #partNames: readonly PartName[] = NO_NAMES;
  /** True if `#partNames` is out of date. */
  #hasNewBodies = false;
  #hasWaitersOnDisk = false;

  constructor(
    readonly number: number,
    readonly payloads: BodyStore,
    capacity = spare.has(JOBS_PER_PAGE) ? JOBS_PER_PAGE : FIRST_ROWS,
    memoryUse: MemoryUse = { bytes: 0 },
  ) {
    super(`jobs/${number}`);
    this.first = number * JOBS_PER_PAGE;
    this.#memoryUse = memoryUse;
    this.attachments = new Attachments(memoryUse);
    this.#capacity = capacity;
    this.f = NO_NUMBERS;
    this.u = new Uint32Array(this.f.buffer);
    this.#setArrays(spare.take(capacity), NO_MORE);
  }

  /** True if clients may wait for jobs of this page, in memory or on disk. */
  get mayHaveWaiters(): boolean {
    return this.extras !== null || this.#hasWaitersOnDisk;
  }

  /** Row of the job, -1 if it is not in this page. */
  row(seq: number): number {
    return this.rows[seq - this.first]!;
  }

  /** Adds a job and returns its row, filled with zeros. */
  add(seq: number): number {
    if (this.#used === this.#capacity) {
      this.#repack(
        this.count * 2 <= this.#used ? this.#capacity : Math.min(JOBS_PER_PAGE, this.#capacity * 8),
      );
    }
    const row = this.#used++;
    this.rows[seq - this.first] = row;
    this.count++;
    return row;
  }

  /** Removes a job. Its row is invalid afterwards, and rows of other jobs may have moved. */
  remove(seq: number): void {
    const row = this.row(seq);
    invariant(row >= 0, 'only existing jobs are removed from a page', { seq });
    this.rows[seq - this.first] = -1;
    if (this.extrasOf(row) !== null) {
      for (const id of this.attachmentIds(row)) this.attachments.release(id);
      this.setExtras(row, null);
    }
    this.count--;
    // The page shrinks to 1/8 of its rows when at most 1/16 are used. Such large steps keep the number of copies low.
    if (this.#capacity > LEAST_ROWS && this.count > 0 && this.count <= this.#capacity / 16) {
      this.#repack(Math.max(LEAST_ROWS, this.#capacity / 8));
    }
  }

  extrasOf(row: number): Extras | null {
    return this.extras === null ? null : this.extras.get(row);
  }

  setExtras(row: number, extras: Extras | null): void {
    this.ownExtras().set(row, extras);
  }

  ownExtras(): PageExtras {
    this.extras ??= new PageExtras(this.#capacity, this.#memoryUse);
    return this.extras;
  }

  /** `extras`: those of a job of this page. */
  setHistory(extras: Extras, history: History): void {
    this.#memoryUse.bytes -= extrasBytes(extras);
    extras.history = history;
    this.#memoryUse.bytes += extrasBytes(extras);
  }

  /** See `attachmentsOf`. */
  attachmentIds(row: number): readonly number[] {
    const extras = this.extrasOf(row);
    return extras === null || this.attachments.isEmpty ? [] : attachmentsOf(extras);
  }

  /** Returns the second parts of all rows as a writable array. Creates the array if the page has none. */
  ownMore(): Float64Array {
    return this.more === NO_MORE ? this.#addMore() : (this.more as Float64Array);
  }

  /** Sets a number of the second part. Writing a zero does not create second parts. */
  setMore(row: number, field: number, value: number): void {
    // The shared zeros are not even read: they are a large array that would displace other data from the CPU cache.
    if (value === 0 && this.more === NO_MORE) return;
    this.ownMore()[row * M_FIELDS + field] = value;
  }

  /** Handle of a body, 0: none. Column: 0 payload, 1 result. */
  body(row: number, column: number): number {
    return column === 0 ? this.f[row * F_FIELDS + L_PAYLOAD]! : this.more[row * M_FIELDS + M_RESULT]!;
  }

  setBody(row: number, column: number, handle: number): void {
    if (column === 0) this.f[row * F_FIELDS + L_PAYLOAD] = handle;
    else this.setMore(row, M_RESULT, handle);
  }

  /** Releases the payloads and results that are in memory. Their handles are invalid afterwards. */
  releaseBodies(): void {
    for (const row of this.rows) {
      if (row < 0) continue;
      for (let column = 0; column < 2; column++) {
        const handle = this.body(row, column);
        if (handle > 0) this.payloads.release(handle);
      }
    }
  }

  override hash(into: Hash64): void {
    const more = this.#moreWords();
    for (let place = 0; place < JOBS_PER_PAGE; place++) {
      const row = this.rows[place]!;
      if (row < 0) continue;
      into.u32(place);
      into.words(this.u, row * U_FIELDS, row * U_FIELDS + F_REPLICATED * 2);
      const set = setFieldsOf(more, row);
      if (more !== null && set !== 0) {
        into.u32(set);
        into.words(more, row * M_FIELDS * 2, (row * M_FIELDS + M_REPLICATED) * 2);
      }
      if (this.extras?.has(row)) into.bytes(this.extras.encoded(row));
    }
    this.attachments.hash(into);
  }

  /** The rows stay packed until the snapshot reaches them, because jobs in random order freeze all pages within seconds. */
  override freeze(): FrozenPage {
    const copy = new JobPage(this.number, this.payloads, 0);
    copy.version = this.version;
    copy.count = this.count;
    scratch.reset();
    this.writeRows(scratch);
    const rows = scratch.take();
    if (this.bodyVersions !== ALL_INLINE) copy.bodyVersions = (this.bodyVersions as Float64Array).slice();
    copy.extras = this.extras?.copy(this.#usedRows()) ?? null;
    copy.attachments.copyFrom(this.attachments);
    return {
      get parts() {
        copy.readRows(new ByteReader(rows));
        return copy.freezeInPlace().parts;
      },
    };
  }

  override freezeInPlace(skip: Skip = () => false): FrozenPage {
    const { key, version } = this;
    const load = (): void => this.spilledTo?.load(this);
    const first: PagePart = {
      key,
      version,
      encode: (writer) => {
        load();
        this.encode(writer);
      },
    };
    if (this.spilledTo === null) return { parts: [first, ...freezeBodies(this)] };
    const isWanted = (part: PartName): boolean => !skip(part.key, part.version);
    if (isWanted(first) || this.#partNames.some(isWanted)) {
      load();
      return { parts: [first, ...freezeBodies(this)] };
    }
    // A skipped part may still be requested later, if the file that contained it turns out to be damaged.
    const later = this.#partNames.map((name) => ({
      ...name,
      encode: (writer: ByteWriter): void => {
        load();
        freezeBodies(this)
          .find((part) => part.key === name.key)!
          .encode(writer);
      },
    }));
    return { parts: [first, ...later] };
  }

  setBodyVersion(group: number, version: number): void {
    if (this.bodyVersions === ALL_INLINE) {
      if (version === 0) return;
      this.bodyVersions = new Float64Array(BODY_GROUPS);
    }
    (this.bodyVersions as Float64Array)[group] = version;
    this.#hasNewBodies = true;
  }

  /** Removes the jobs from memory. Their image on disk must be up to date. */
  unload(loader: PageLoader): void {
    invariant(this.spilledTo === null, 'a page is in memory when it is unloaded', { page: this.number });
    let states = 0;
    for (const row of this.rows) {
      if (row >= 0) states |= 1 << (this.u[row * U_FIELDS + U_FLAGS]! & FLAG_STATE);
    }
    this.statesOnDisk = states;
    if (this.#hasNewBodies)
      this.#partNames = freezeBodies(this).map(({ key, version, body }) => ({ key, version, body }));
    this.#hasNewBodies = false;
    this.releaseBodies();
    this.retire();
    this.rows = NO_ROWS;
    this.#hasWaitersOnDisk = this.extras?.hasWaiters === true;
    this.extras?.clear();
    this.attachments.clear();
    this.extras = null;
    this.spilledTo = loader;
  }

  /** Writes the numbers of all jobs, including the node-local ones. */
  writeRows(writer: ByteWriter): void {
    for (let place = 0; place < JOBS_PER_PAGE; place++) if (this.rows[place]! >= 0) writer.u8(place);
    writer.bytes(packRows(this.f, F_FIELDS, this.rows));
    const more = ownOrNull(this.more);
    writer.bytes(more === null ? NO_BYTES : packRows(more, M_FIELDS, this.rows));
  }

  /** Reads the bytes of `writeRows` into a page without rows. The jobs get the rows from 0 on, in the order of their seqs. */
  readRows(reader: ByteReader): void {
    this.#capacity = this.count > FIRST_ROWS ? JOBS_PER_PAGE : FIRST_ROWS;
    this.#used = this.count;
    this.#setArrays(spare.take(this.#capacity), NO_MORE);
    this.rows = new Int16Array(JOBS_PER_PAGE).fill(-1);
    for (let row = 0; row < this.count; row++) this.rows[reader.u8()] = row;
    unpackRows(reader.bytes(), this.f, F_FIELDS);
    const more = reader.bytes();
    if (more.length > 0) unpackRows(more, this.ownMore(), M_FIELDS);
    this.statesOnDisk = 0;
    this.#hasWaitersOnDisk = false;
    this.spilledTo = null;
  }

  encode(writer: ByteWriter): void {
    writer.f64(this.version);
    writer.u32(this.count);
    for (let group = 0; group < BODY_GROUPS; group++) writer.f64(this.bodyVersions[group]!);
    const more = this.#moreWords();
    for (let place = 0; place < JOBS_PER_PAGE; place++) {
      const row = this.rows[place]!;
      if (row < 0) continue;
      writer.u8(place);
      for (let i = 0; i < U_REPLICATED; i++) writer.u32(this.u[row * U_FIELDS + i]!);
      for (let i = F_ORDER; i < F_REPLICATED; i++) writer.f64(this.f[row * F_FIELDS + i]!);
      const set = setFieldsOf(more, row);
      const extras = this.extras?.has(row) ? this.extras.encoded(row) : null;
      const payload = this.body(row, 0);
      const result = this.body(row, 1);
      writer.u8(
        (set === 0 ? 0 : HAS_MORE) |
          (extras === null ? 0 : HAS_EXTRAS) |
          (payload === 0 ? 0 : HAS_PAYLOAD) |
          (result === 0 ? 0 : HAS_RESULT),
      );
      if (set !== 0) {
        writer.u32(set);
        for (let i = 0; i < M_REPLICATED; i++) {
          if ((set & (1 << i)) !== 0) writer.f64(this.more[row * M_FIELDS + i]!);
        }
      }
      if (extras !== null) writer.raw(extras);
      if (payload !== 0) this.#inline(writer, payload);
      if (result !== 0) this.#inline(writer, result);
    }
    this.attachments.write(writer);
  }

  /** Writes a small body as its length + 1, then its bytes. Writes only 0 for a body that is stored in another page. */
  #inline(writer: ByteWriter, handle: number): void {
    const length = this.payloads.length(handle);
    if (length > INLINE_BODY_BYTES) {
      writer.u32(0);
    } else {
      writer.u32(length + 1);
      writer.raw(this.payloads.get(handle));
    }
  }

  /** Releases the arrays for reuse. The page must have no jobs in memory. */
  retire(): void {
    spare.release(this.f);
    const more = ownOrNull(this.more);
    if (more !== null) spareMore.release(more);
    this.#setArrays(NO_NUMBERS, NO_MORE);
  }

  #usedRows(): Int16Array {
    return this.rows.filter((row) => row >= 0);
  }

  #addMore(): Float64Array {
    const more = spareMore.take(this.#capacity);
    this.#setArrays(this.f, more);
    return more;
  }

  /** The second parts as words, to compare and hash their bits. */
  #moreWords(): Uint32Array | null {
    const more = ownOrNull(this.more);
    return more === null ? null : new Uint32Array(more.buffer);
  }

  #setArrays(f: Float64Array, more: Numbers): void {
    const before = this.f.byteLength + (ownOrNull(this.more)?.byteLength ?? 0);
    this.#memoryUse.bytes += f.byteLength + (ownOrNull(more)?.byteLength ?? 0) - before;
    if (f !== this.f) this.u = new Uint32Array(f.buffer);
    this.f = f;
    this.more = more;
  }

  #repack(capacity: number): void {
    const f = spare.take(capacity);
    const more = ownOrNull(this.more)?.some((number) => number !== 0) ? spareMore.take(capacity) : null;
    this.extras?.repack(this.#usedRows(), capacity);
    let used = 0;
    for (let place = 0; place < JOBS_PER_PAGE; place++) {
      const row = this.rows[place]!;
      if (row < 0) continue;
      for (let i = 0; i < F_FIELDS; i++) f[used * F_FIELDS + i] = this.f[row * F_FIELDS + i]!;
      if (more !== null)
        for (let i = 0; i < M_FIELDS; i++) more[used * M_FIELDS + i] = this.more[row * M_FIELDS + i]!;
      this.rows[place] = used++;
    }
    this.retire();
    this.#setArrays(f, more ?? NO_MORE);
    this.#capacity = capacity;
    this.#used = used;
  }
}

/**
 * Returns a mask with one bit for each replicated number in the second part of a row. The bit is set unless the number is +0.
 * Returns 0 if `words` is null.
 */
function setFieldsOf(words: Uint32Array | null, row: number): number {
  if (words === null) return 0;
  let set = 0;
  const first = row * M_FIELDS * 2;
  for (let i = 0; i < M_REPLICATED; i++) {
    if ((words[first + i * 2]! | words[first + i * 2 + 1]!) !== 0) set |= 1 << i;
  }
  return set;
}
