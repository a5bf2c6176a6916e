import { ByteReader, type ByteWriter, MalformedBytesError } from '../../../shared/base/bytes.js';
import { f64, list, u32 } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { type FrozenPage, type Pages, PlainPage, StatePage } from '../snapshot/page.js';
import { type Hash64, mixId, mixSeq, mixText } from '../tables/hash.js';
import { TombIndex } from '../tables/tomb-index.js';
import type { Settings } from '../types.js';

/**
 * 32-bit words of a tombstone: id (4), seq with state (2), token (2), revision (2), digest of the submission, digest of the
 * outcome. Token and revision have 53 bits each. The 11 bits above each hold one half of `namespaceDigest`, or 0.
 */
const WORDS = 12;
const ENTRIES_PER_PAGE = 4096;
/** The tombstones of one dedupe window are divided into about this many generations. Each generation is removed as a whole. */
const GENERATIONS = 8;
const GENERATION_ENTRIES_MAX = 2 ** 22 - 1;
const TWO_32 = 4294967296;
/** Bits that a safe integer uses in its second word. */
const HIGH_BITS = 21;
const HIGH_MASK = 2 ** HIGH_BITS - 1;
const SPARE_BITS = 32 - HIGH_BITS;
/**
 * Stored in a tombstone instead of a job state if the id does not belong to a job. The id is then that of a coalesced submission,
 * a coalesced schedule or a deleted schedule. The seq in the tombstone identifies the job or schedule that was joined or deleted.
 */
export const ALIAS = 7;

/** Has 22 bits, and is never 0. */
function namespaceDigest(namespace: string): number {
  return mixText(namespace, 1) >>> (32 - 2 * SPARE_BITS) || 1;
}

/** Tombstones of one generation in the order of their creation. Entries are only appended. */
class TombPage extends StatePage {
  words: Uint32Array;
  count = 0;

  constructor(generation: number, number: number, capacity = 64) {
    super(`ended/${generation}/${number}`);
    this.words = new Uint32Array(capacity * WORDS);
  }

  /** Adds an entry and returns the index of its first word. */
  grow(): number {
    const at = this.count * WORDS;
    if (at === this.words.length) {
      const words = new Uint32Array(this.words.length * 2);
      words.set(this.words);
      this.words = words;
    }
    this.count++;
    return at;
  }

  override hash(into: Hash64): void {
    into.u32(this.count);
    into.words(this.words, 0, this.count * WORDS);
  }

  override freeze(): FrozenPage {
    // Entries never change, so the number of entries is enough to freeze the page.
    const { key, version, words, count } = this;
    return {
      parts: [
        {
          key,
          version,
          encode(writer: ByteWriter): void {
            writer.f64(version);
            writer.u32(count);
            writer.raw(new Uint8Array(words.buffer, 0, count * WORDS * 4));
          },
        },
      ],
    };
  }

  override freezeInPlace(): FrozenPage {
    return this.freeze();
  }
}

const GENERATION_HEADS = list(
  record({ number: f64, startWall: f64, endWall: f64, minTime: f64, maxTime: f64, count: u32 }),
);

class Generation {
  readonly pages: TombPage[] = [];
  count = 0;
  /** Wall ms from which the generation accepts no more tombstones; 0: it still accepts them. */
  endWall = 0;
  /** Earliest and latest timestamp of the ids in this generation, ms. */
  minTime = Number.MAX_SAFE_INTEGER;
  maxTime = 0;
  readonly byId: TombIndex;
  readonly bySeq: TombIndex;

  constructor(
    readonly number: number,
    readonly startWall: number,
    before: Generation | null,
  ) {
    this.byId = new TombIndex((entry) => this.idHash(entry), before === null ? null : before.byId);
    this.bySeq = new TombIndex((entry) => mixSeq(this.seq(entry)), before === null ? null : before.bySeq);
  }

  word(entry: number, word: number): number {
    const page = this.pages[Math.floor(entry / ENTRIES_PER_PAGE)]!;
    return page.words[(entry % ENTRIES_PER_PAGE) * WORDS + word]!;
  }

  idHash(entry: number): number {
    return mixId(this.word(entry, 0), this.word(entry, 1), this.word(entry, 2), this.word(entry, 3));
  }

  seq(entry: number): number {
    return this.word(entry, 4) + (this.word(entry, 5) & HIGH_MASK) * TWO_32;
  }

  state(entry: number): number {
    return this.word(entry, 5) >>> 29;
  }
}

/** Position of a tombstone that was found. Reused by the next search. */
class Tombstone {
  generation: Generation | null = null;
  entry = 0;

  get seq(): number {
    return this.generation!.seq(this.entry);
  }
  /** State in which the job ended (a number from `jobs/fields.ts`), or `ALIAS`. */
  get state(): number {
    return this.generation!.state(this.entry);
  }
  get token(): number {
    return this.generation!.word(this.entry, 6) + (this.generation!.word(this.entry, 7) & HIGH_MASK) * TWO_32;
  }
  get revision(): number {
    return this.generation!.word(this.entry, 8) + (this.generation!.word(this.entry, 9) & HIGH_MASK) * TWO_32;
  }
  get digest(): number {
    return this.generation!.word(this.entry, 10);
  }
  get outcome(): number {
    return this.generation!.word(this.entry, 11);
  }
  /** True also if the tombstone has no digest of a namespace. */
  mayBelongTo(namespace: string): boolean {
    const half = (word: number): number => this.generation!.word(this.entry, word) >>> HIGH_BITS;
    const stored = half(7) | (half(9) << SPARE_BITS);
    return stored === 0 || stored === namespaceDigest(namespace);
  }
  id(word: number): number {
    return this.generation!.word(this.entry, word);
  }
}

/**
 * Remembers jobs whose records are gone, and submissions that were coalesced, so that a repeated submission or outcome gets the
 * same answer as the first one. The tombstones are grouped into generations by the time of their creation. A generation is
 * removed once its ids are older than `dedupeWindowMs`. If the table is full, `dedupeWindowMinMs` applies instead. An unknown id
 * with a timestamp before `horizon` is refused, because its job may have been forgotten and would run again.
 */
export class Dedupe extends PlainPage {
  readonly #pages: Pages;
  #generations: Generation[] = [];
  #nextGeneration = 1;
  #count = 0;
  /** Wall ms: tombstones of ids with an earlier timestamp may have been removed. */
  #forgottenBefore = 0;
  readonly #found = new Tombstone();

  constructor(pages: Pages) {
    super('dedupe');
    this.#pages = pages;
  }

  get count(): number {
    return this.#count;
  }

  /** Wall ms: submissions with an unknown id and an earlier timestamp are refused. */
  horizon(wall: number, settings: Settings): number {
    return Math.max(this.#forgottenBefore, wall - settings.dedupeWindowMs);
  }

  /**
   * Timestamp of an id in ms. `a` and `b` are the first 8 bytes of the id, read as little-endian words. The timestamp is the
   * first 6 of these bytes, read as a big-endian number.
   */
  static time(a: number, b: number): number {
    const high = ((a << 24) | ((a & 0xff00) << 8) | ((a >>> 8) & 0xff00) | (a >>> 24)) >>> 0;
    return high * 65536 + (((b & 0xff) << 8) | ((b >>> 8) & 0xff));
  }

  findId(a: number, b: number, c: number, d: number): Tombstone | null {
    const time = Dedupe.time(a, b);
    const hash = mixId(a, b, c, d);
    for (let i = this.#generations.length - 1; i >= 0; i--) {
      const generation = this.#generations[i]!;
      if (time < generation.minTime || time > generation.maxTime) continue;
      const { byId } = generation;
      for (let entry = byId.first(hash); entry >= 0; entry = byId.next()) {
        if (
          generation.word(entry, 3) === d &&
          generation.word(entry, 2) === c &&
          generation.word(entry, 1) === b &&
          generation.word(entry, 0) === a
        ) {
          return this.#result(generation, entry);
        }
      }
    }
    return null;
  }

  findSeq(seq: number): Tombstone | null {
    const hash = mixSeq(seq);
    for (let i = this.#generations.length - 1; i >= 0; i--) {
      const generation = this.#generations[i]!;
      const { bySeq } = generation;
      for (let entry = bySeq.first(hash); entry >= 0; entry = bySeq.next()) {
        if (generation.seq(entry) === seq) return this.#result(generation, entry);
      }
    }
    return null;
  }

  /** Makes room for more tombstones. Returns false if the table is full and nothing may be removed yet. */
  makeRoom(wall: number, settings: Settings, more: number): boolean {
    while (this.#count + more > settings.dedupeEntriesMax) {
      const oldest = this.#generations[0];
      if (oldest === undefined || oldest.endWall === 0) return false;
      if (oldest.maxTime >= wall - settings.dedupeWindowMinMs) return false;
      this.#pages.touch(this);
      this.#forget(oldest);
    }
    return true;
  }

  add(
    wall: number,
    settings: Settings,
    a: number,
    b: number,
    c: number,
    d: number,
    seq: number,
    state: number,
    token: number,
    revision: number,
    digest: number,
    outcome: number,
    namespace: string | null = null,
  ): void {
    this.#pages.touch(this);
    const generation = this.#current(wall, settings);
    let page = generation.pages[generation.pages.length - 1];
    if (page === undefined || page.count === ENTRIES_PER_PAGE) {
      page = new TombPage(generation.number, generation.pages.length);
      generation.pages.push(page);
      this.#pages.add(page);
    } else {
      this.#pages.touch(page);
    }
    const at = page.grow();
    const { words } = page;
    const scope = namespace === null ? 0 : namespaceDigest(namespace);
    words[at] = a;
    words[at + 1] = b;
    words[at + 2] = c;
    words[at + 3] = d;
    words[at + 4] = seq >>> 0;
    words[at + 5] = Math.floor(seq / TWO_32) | (state << 29);
    words[at + 6] = token >>> 0;
    words[at + 7] = Math.floor(token / TWO_32) | (scope << HIGH_BITS);
    words[at + 8] = revision >>> 0;
    words[at + 9] = Math.floor(revision / TWO_32) | ((scope >>> SPARE_BITS) << HIGH_BITS);
    words[at + 10] = digest;
    words[at + 11] = outcome;
    const time = Dedupe.time(a, b);
    if (time < generation.minTime) generation.minTime = time;
    if (time > generation.maxTime) generation.maxTime = time;
    const entry = generation.count++;
    generation.byId.add(mixId(a, b, c, d), entry);
    if (state !== ALIAS) generation.bySeq.add(mixSeq(seq), entry);
    this.#count++;
  }

  /** Reads the slots that the tombstone of a job will need: see `flow/prefetch.ts`. `idHash` is the result of `mixId`. */
  prefetch(idHash: number, seq: number): number {
    const newest = this.#generations.at(-1);
    return newest === undefined ? 0 : newest.byId.prefetch(idHash) + newest.bySeq.prefetch(mixSeq(seq));
  }

  /** Removes the generations that are completely older than the dedupe window. */
  expire(wall: number, settings: Settings): void {
    for (;;) {
      const oldest = this.#generations[0];
      if (oldest === undefined) return;
      const end = wall - settings.dedupeWindowMs;
      if (oldest.endWall === 0) {
        // Usually `add` closes a generation. An idle cluster adds nothing, so its last generation must be closed here.
        if (oldest.startWall + settings.dedupeWindowMs / GENERATIONS > wall) return;
        this.#pages.touch(this);
        oldest.endWall = wall;
      }
      if (oldest.endWall >= end || oldest.maxTime >= end) return;
      this.#pages.touch(this);
      this.#forget(oldest);
    }
  }

  /** Wall ms at which `expire` has work to do next; Infinity: never. */
  dueWall(settings: Settings): number {
    const oldest = this.#generations[0];
    if (oldest === undefined) return Number.POSITIVE_INFINITY;
    if (oldest.endWall === 0) return Math.ceil(oldest.startWall + settings.dedupeWindowMs / GENERATIONS);
    return Math.max(oldest.endWall, oldest.maxTime) + settings.dedupeWindowMs + 1;
  }

  /** Refuses unknown ids with a timestamp before `wall` (ms) from now on, because their tombstones were lost. */
  refuseBefore(wall: number): void {
    this.#pages.touch(this);
    this.#forgottenBefore = Math.max(this.#forgottenBefore, wall);
  }

  override encode(writer: ByteWriter): void {
    writer.f64(this.#nextGeneration);
    writer.f64(this.#forgottenBefore);
    GENERATION_HEADS.write(writer, this.#generations);
  }

  /** Restores the table from a snapshot. `tombs` contains the pages of tombstones, whose keys begin with `ended/`. */
  restore(reader: ByteReader, tombs: ReadonlyMap<string, Uint8Array>): void {
    this.#nextGeneration = reader.f64();
    this.#forgottenBefore = reader.f64();
    for (const { count, ...stored } of GENERATION_HEADS.read(reader)) {
      const generation = Object.assign(new Generation(stored.number, stored.startWall, null), stored);
      for (let number = 0; generation.count < count; number++) this.#readPage(generation, number, tombs);
      if (generation.count !== count)
        throw new MalformedBytesError('the number of tombstones does not match their pages');
      this.#generations.push(generation);
      this.#count += count;
    }
  }

  #readPage(generation: Generation, number: number, tombs: ReadonlyMap<string, Uint8Array>): void {
    const key = `ended/${generation.number}/${number}`;
    const bytes = tombs.get(key);
    if (bytes === undefined) throw new MalformedBytesError(`page ${key} is missing`);
    const reader = new ByteReader(bytes);
    const version = reader.f64();
    const count = reader.u32();
    if (count === 0 || count > ENTRIES_PER_PAGE)
      throw new MalformedBytesError(`page ${key} has ${count} entries, not 1 to ${ENTRIES_PER_PAGE}`);
    const page = new TombPage(generation.number, number, Math.max(64, 2 ** Math.ceil(Math.log2(count))));
    new Uint8Array(page.words.buffer).set(reader.raw(count * WORDS * 4));
    page.count = count;
    generation.pages.push(page);
    this.#pages.restore(page, version);
    for (let i = 0; i < count; i++) {
      const entry = generation.count++;
      generation.byId.add(generation.idHash(entry), entry);
      if (generation.state(entry) !== ALIAS) generation.bySeq.add(mixSeq(generation.seq(entry)), entry);
    }
  }

  #result(generation: Generation, entry: number): Tombstone {
    this.#found.generation = generation;
    this.#found.entry = entry;
    return this.#found;
  }

  #current(wall: number, settings: Settings): Generation {
    const newest = this.#generations[this.#generations.length - 1];
    if (newest !== undefined && newest.endWall === 0) {
      const most = Math.min(GENERATION_ENTRIES_MAX, Math.ceil(settings.dedupeEntriesMax / GENERATIONS));
      const late = wall - newest.startWall >= settings.dedupeWindowMs / GENERATIONS;
      if (!late && newest.count < most) return newest;
      newest.endWall = wall;
    }
    const next = new Generation(this.#nextGeneration++, wall, newest ?? null);
    this.#generations.push(next);
    return next;
  }

  #forget(generation: Generation): void {
    this.#generations.shift();
    this.#count -= generation.count;
    this.#forgottenBefore = Math.max(this.#forgottenBefore, generation.maxTime + 1);
    for (const page of generation.pages) this.#pages.drop(page);
  }
}
