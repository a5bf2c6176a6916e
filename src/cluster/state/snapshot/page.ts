import { ByteWriter } from '../../../shared/base/bytes.js';
import { invariant } from '../../../shared/base/invariant.js';
import { Hash64, hex64, mixText } from '../tables/hash.js';

const scratch = new ByteWriter(16 * 1024);
/** Number of changed pages that `hashAhead` leaves to `stateHash`. They take a few milliseconds. */
const HASHED_AT_ONCE = 64;

/** A page as it was when a snapshot began. Each part is encoded when the cursor reaches it. */
export interface FrozenPage {
  readonly parts: readonly PagePart[];
}

/** Key and version of a part of a page. */
export interface PartName {
  readonly key: string;
  readonly version: number;
  /** Set if the part is the page of one large body. */
  readonly body?: { readonly name: number; readonly handle: number } | undefined;
}

export interface PagePart extends PartName {
  encode(writer: ByteWriter): void;
}

/** Returns true for a part that is already written, so that only a reference to it is needed. */
export type Skip = (key: string, version: number) => boolean;

/**
 * A part of the replicated state that is hashed, copied and restored as a whole. Call `Pages.touch` before changing anything in
 * it.
 */
export abstract class StatePage {
  /** Log index of the last change. */
  version = 0;
  /** True if the page is in the list of pages whose hash is out of date. */
  isHashStale = false;
  isRemoved = false;
  hashHigh = 0;
  hashLow = 0;
  /**
   * Number of the latest snapshot that needs no further copy of this page. Either the page was already written or copied for that
   * snapshot, or it was created after that snapshot began.
   */
  snapshot = 0;
  frozen: FrozenPage | null = null;

  constructor(readonly key: string) {}

  /** Hashes all replicated content, in an order that a restored replica reproduces. */
  abstract hash(into: Hash64): void;
  /** Copies the current content. */
  abstract freeze(): FrozenPage;
  /**
   * Like `freeze`, but avoids the copy if possible. The result is valid until the next change.
   *
   * @param skip returns true for parts that are needed as references only
   */
  abstract freezeInPlace(skip: Skip): FrozenPage;
}

/** A page that is small enough to be encoded as a whole when it is frozen. */
export abstract class PlainPage extends StatePage {
  /** Writes all replicated content. In a snapshot the version of the page precedes it as a f64. */
  abstract encode(writer: ByteWriter): void;

  override hash(into: Hash64): void {
    const writer = scratch;
    writer.reset();
    this.encode(writer);
    into.bytes(writer.view());
    writer.reset();
  }

  override freeze(): FrozenPage {
    scratch.reset();
    scratch.f64(this.version);
    this.encode(scratch);
    const bytes = scratch.take();
    const { key, version } = this;
    return { parts: [{ key, version, encode: (writer) => writer.raw(bytes) }] };
  }

  override freezeInPlace(): FrozenPage {
    return this.freeze();
  }
}

/** All pages of a state, with the sum of their hashes and the copies for a running snapshot. */
export class Pages {
  /** Log index being applied. */
  index = 0;
  readonly #all = new Set<StatePage>();
  readonly #hash = new Hash64();
  #dirty: StatePage[] = [];
  #sumHigh = 0;
  #sumLow = 0;
  #snapshot = 0;
  #snapshotRuns = false;
  /** Page that the running snapshot is writing. */
  beingWritten: StatePage | null = null;

  /** Pages that were frozen for the running snapshot and are not written yet. */
  readonly frozen = new Set<StatePage>();

  /** Number of the latest snapshot. */
  get snapshot(): number {
    return this.#snapshot;
  }

  get snapshotRuns(): boolean {
    return this.#snapshotRuns;
  }

  /**
   * Advances to an entry of the log. The page `meta` contains the index, so it is copied for a running snapshot before the index
   * changes.
   */
  begin(index: number, meta: StatePage): void {
    this.#copyForSnapshot(meta);
    this.index = index;
    this.touch(meta);
  }

  /** Prepares a page for a change. Call it before changing anything in the page. */
  touch(page: StatePage): void {
    if (page.version === this.index && page.isHashStale && page.snapshot === this.#snapshot) return;
    this.#copyForSnapshot(page);
    page.version = this.index;
    if (!page.isHashStale) {
      page.isHashStale = true;
      this.#dirty.push(page);
    }
  }

  /** Adds a page that the current entry creates. */
  add(page: StatePage): void {
    page.snapshot = this.#snapshot;
    this.#all.add(page);
    page.version = this.index;
    page.isHashStale = true;
    this.#dirty.push(page);
  }

  /** Adds a page of a snapshot with its version. */
  restore(page: StatePage, version: number): void {
    this.add(page);
    page.version = version;
  }

  drop(page: StatePage): void {
    this.#copyForSnapshot(page);
    this.#all.delete(page);
    page.isRemoved = true;
    this.#sumHigh = (this.#sumHigh - page.hashHigh) >>> 0;
    this.#sumLow = (this.#sumLow - page.hashLow) >>> 0;
  }

  stateHash(): string {
    this.#rehash();
    return hex64(this.#sumHigh, this.#sumLow);
  }

  /** See `Core.hashAhead`. */
  hashAhead(share: number): boolean {
    const count = Math.floor((this.#dirty.length - HASHED_AT_ONCE) * share);
    if (count > 0) for (const page of this.#dirty.splice(0, count)) this.updateHash(page);
    return count > 0;
  }

  pageHashes(): ReadonlyMap<string, string> {
    this.#rehash();
    const out = new Map<string, string>();
    for (const page of this.#all) out.set(page.key, hex64(page.hashHigh, page.hashLow));
    return out;
  }

  /** Starts a snapshot and returns all pages. Until `endSnapshot`, each page is frozen before its first change. */
  beginSnapshot(): StatePage[] {
    invariant(!this.#snapshotRuns, 'only one snapshot runs at a time');
    this.#snapshot++;
    this.#snapshotRuns = true;
    return Array.from(this.#all);
  }

  endSnapshot(): void {
    this.#snapshotRuns = false;
    this.beingWritten = null;
    for (const page of this.frozen) page.frozen = null;
    this.frozen.clear();
  }

  /** Updates the hash of a page now, so that `stateHash` does not have to load or hash it. A further change needs a new `touch`. */
  updateHash(page: StatePage): void {
    if (page.isHashStale) this.#rehashPage(page);
  }

  #copyForSnapshot(page: StatePage): void {
    if (page.snapshot === this.#snapshot) return;
    page.snapshot = this.#snapshot;
    if (!this.#snapshotRuns) return;
    page.frozen = page.freeze();
    this.frozen.add(page);
  }

  #rehash(): void {
    for (const page of this.#dirty) {
      if (page.isHashStale) this.#rehashPage(page);
    }
    this.#dirty = [];
  }

  #rehashPage(page: StatePage): void {
    page.isHashStale = false;
    if (page.isRemoved) return;
    const hash = this.#hash;
    hash.reset();
    hash.u32(mixText(page.key, 1));
    page.hash(hash);
    const { high, low } = hash;
    this.#sumHigh = (this.#sumHigh - page.hashHigh + high) >>> 0;
    this.#sumLow = (this.#sumLow - page.hashLow + low) >>> 0;
    page.hashHigh = high;
    page.hashLow = low;
  }
}
