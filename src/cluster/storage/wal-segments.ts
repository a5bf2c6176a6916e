import type { Log } from '../../shared/base/log.js';
import type { Random } from '../../shared/common/random.js';
import type { Disk, DiskFile } from './disk.js';
import { diskError, StorageError } from './errors.js';
import type { LogSpace } from './types.js';
import {
  BLOCK,
  encodeSegmentHeader,
  LINK_AT,
  newNonce,
  type SegmentHeader,
  segmentName,
} from './wal-format.js';

/** Open segment file. */
export interface Segment extends SegmentHeader {
  readonly file: DiskFile;
  /** Position of the next write batch. */
  end: number;
  /** Highest index of all entries in the segment; 0 if there is none. */
  maxIndex: number;
}

const SPARE = 'spare-';
/** Prefix of the spare files that were segments. The others are new files that `#prepare` has not finished. */
const USED = `${SPARE}used-`;
/**
 * Maximum number of released segment files kept for recycling, besides the prepared one. With the default settings, one snapshot
 * releases up to this many segments. So a log that has run for a while reuses files instead of filling new ones with zeroes.
 */
const SPARES_MAX: Record<LogSpace, number> = { enough: 6, low: 1, none: 0 };
/** Number of zero bytes written and synced at once. A small number keeps the log's own syncs from waiting long. */
const FILL_BYTES = 1024 * 1024;

export function isSpareName(name: string): boolean {
  return name.startsWith(SPARE);
}

/** Records durably that the next segment has a synced write batch. */
export async function writeLink({ file, nonce }: Segment): Promise<void> {
  await file.write([nonce], LINK_AT);
  await file.sync();
}

/**
 * Prepares segments before they are needed and recycles old ones. A prepared segment has its size, its header and its final
 * name, all durable, so that using it changes no file metadata.
 */
export class SegmentPool {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #segmentBytes: number;
  readonly #firstSegmentBytes: number;
  readonly #random: Random;
  readonly #log: Log;
  /** See `WalOptions.owner`. */
  readonly owner: () => number;
  #nextNumber: number;
  /** Names of files with the right size and obsolete content. */
  readonly #spares: string[] = [];
  #prepared: Promise<Segment | StorageError> | null = null;
  #retiring: Promise<void> = Promise.resolve();
  #space: LogSpace = 'enough';
  /** Segments with a lower number are never recycled. */
  recyclesFrom = 0;
  #closed = false;

  constructor(
    disk: Disk,
    directory: string,
    options: {
      segmentBytes: number;
      firstSegmentBytes: number;
      random: Random;
      log: Log;
      owner: () => number;
    },
    nextNumber: number,
    prepared: Segment | null,
  ) {
    this.#disk = disk;
    this.#directory = directory;
    this.#segmentBytes = options.segmentBytes;
    this.#firstSegmentBytes = options.firstSegmentBytes;
    this.#random = options.random;
    this.#log = options.log;
    this.owner = options.owner;
    this.#nextNumber = nextNumber;
    if (prepared !== null) this.#prepared = Promise.resolve(prepared);
  }

  /**
   * Starts to prepare the next segment unless one is ready or in preparation. With `gently`, a new file is synced after every
   * `FILL_BYTES`.
   */
  prepareAhead({ gently }: { gently: boolean }): void {
    if (this.#prepared !== null || this.#closed || this.#space === 'none') return;
    this.#prepared = this.#prepare(gently).catch((error) => diskError('preparing a log segment', error));
  }

  /** Returns the next segment. Creates it now if none was prepared. */
  async take(): Promise<Segment> {
    const prepared = await this.#prepared;
    this.#prepared = null;
    if (prepared !== null && !(prepared instanceof StorageError)) return prepared;
    if (prepared !== null) this.#log.warn('log.segment_retry', {}, prepared.message);
    return this.#prepare(false);
  }

  /** Recycles or deletes the files of these segments. Their removal is durable when the promise resolves. */
  retire(segments: readonly Segment[]): Promise<void> {
    return this.#inTurn(() => this.#retire(segments));
  }

  /** See `Wal.setSpace`. */
  keepSpares(space: LogSpace): Promise<void> {
    this.#space = space;
    return this.#inTurn(() => this.#removeSpares(SPARES_MAX[this.#space]));
  }

  /** Durably deletes all files for recycling. */
  dropSpares(): Promise<void> {
    return this.#inTurn(async () => {
      await this.#removeSpares(0);
      await this.#disk.syncDirectory(this.#directory);
    });
  }

  whenRetired(): Promise<void> {
    return this.#retiring;
  }

  /**
   * Overwrites what a recycled file has left in the prepared segment, which needs no free space. `take` waits for that. Resolves with
   * the segment; null if none could be prepared. Must not overlap with `take`.
   */
  async wipePrepared(): Promise<Segment | null> {
    this.prepareAhead({ gently: true });
    const before = this.#prepared;
    if (before === null) return null;
    const wiped = before.then(async (segment) => {
      if (segment instanceof StorageError) return null;
      await this.#fill(segment.file, BLOCK, await segment.file.size(), true);
      return segment;
    });
    // A segment that could not be overwritten is still usable.
    const after = wiped.then(
      () => before,
      () => before,
    );
    this.#prepared = after;
    const segment = await wiped;
    if (segment === null && this.#prepared === after) this.#prepared = null;
    return segment;
  }

  /** True if `take` would return this segment. */
  async isNext(segment: Segment): Promise<boolean> {
    return (await this.#prepared) === segment;
  }

  /** Deletes the prepared segment. The next one gets its number. Must not overlap with `take`. */
  async dropPrepared(): Promise<void> {
    const prepared = await this.#prepared;
    if (prepared !== null && !(prepared instanceof StorageError)) {
      await prepared.file.close();
      await this.#disk.remove(prepared.file.path);
      await this.#disk.syncDirectory(this.#directory);
      this.#nextNumber = prepared.number;
    }
    this.#prepared = null;
  }

  /**
   * Keeps a spare file found at the start if it was a segment of the right size, otherwise deletes it. After a failed sync, an
   * unfinished file can have a size that the next power failure reduces.
   */
  async adopt(name: string): Promise<void> {
    const path = `${this.#directory}/${name}`;
    const file = await this.#disk.open(path, { create: false });
    const size = await file.size();
    await file.close();
    const fits = name.startsWith(USED) && size === this.#segmentBytes;
    if (fits && this.#spares.length < SPARES_MAX.enough) this.#spares.push(name);
    else await this.#disk.remove(path);
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#retiring;
    const prepared = await this.#prepared;
    if (prepared !== null && !(prepared instanceof StorageError)) await prepared.file.close();
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#retiring.then(work);
    this.#retiring = done.catch(() => {});
    return done;
  }

  async #removeSpares(kept: number): Promise<void> {
    while (this.#spares.length > kept && !this.#closed)
      await this.#disk.remove(`${this.#directory}/${this.#spares.pop()}`);
  }

  async #prepare(gently: boolean): Promise<Segment> {
    const number = this.#nextNumber;
    const spare = this.#spares.shift();
    // Only files of the full size are recycled.
    const grown = spare === undefined ? this.#firstSegmentBytes * 2 ** (number - 1) : Infinity;
    const capacity = Math.min(grown, this.#segmentBytes);
    const from = `${this.#directory}/${spare ?? `${SPARE}${number}`}`;
    const path = `${this.#directory}/${segmentName(number)}`;
    try {
      const newFile = await this.#disk.open(from, { create: spare === undefined });
      const header = { number, capacity, nonce: newNonce(this.#random.bytes(8)), owner: this.owner() };
      try {
        if (spare === undefined) await this.#fill(newFile, 0, capacity, gently);
        await newFile.write([encodeSegmentHeader(header)], 0);
        await newFile.sync();
      } finally {
        await newFile.close();
      }
      await this.#disk.rename(from, path);
      await this.#disk.syncDirectory(this.#directory);
      const file = await this.#disk.open(path, { create: false });
      this.#nextNumber = number + 1;
      return { ...header, file, end: BLOCK, maxIndex: 0 };
    } catch (error) {
      // The unfinished file is useless, and a full disk needs its space.
      await this.#disk.remove(from).catch(() => {});
      throw diskError('preparing a log segment', error);
    }
  }

  async #fill(file: DiskFile, from: number, bytes: number, gently: boolean): Promise<void> {
    const zeroes = Buffer.alloc(Math.min(FILL_BYTES, bytes));
    for (let at = from; at < bytes; at += zeroes.length) {
      if (this.#closed) throw new StorageError('CLOSED', 'the log is closed');
      await file.write([zeroes.subarray(0, Math.min(zeroes.length, bytes - at))], at);
      if (gently) await file.sync();
    }
  }

  async #retire(segments: readonly Segment[]): Promise<void> {
    if (segments.length === 0) return;
    const kept: string[] = [];
    for (const { file, capacity, end, number } of segments) {
      await file.close();
      const fits = capacity === this.#segmentBytes && end <= capacity && number >= this.recyclesFrom;
      if (fits && this.#spares.length + kept.length < SPARES_MAX[this.#space]) {
        const name = `${USED}${number}`;
        await this.#disk.rename(file.path, `${this.#directory}/${name}`);
        kept.push(name);
      } else {
        await this.#disk.remove(file.path);
      }
    }
    await this.#disk.syncDirectory(this.#directory);
    // The file is reused only after the sync. Otherwise it could still have its old name after a crash.
    this.#spares.push(...kept);
  }
}
