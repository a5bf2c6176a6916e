import { crc32 } from 'node:zlib';
import { NO_BYTES } from '../base/bytes.js';
import type { Clock, Timer } from '../base/clock.js';
import { invariant } from '../base/invariant.js';
import type { Log } from '../base/log.js';
import { firstAtLeast } from '../base/search.js';
import type { OWN_PAGE_BYTES, SpillRecord, SpillStore } from '../state/stores.js';
import type { Disk, DiskFile } from './disk.js';
import { diskError, StorageError } from './errors.js';
import type { SharedFile, SharedPage } from './types.js';

/** Size in bytes at which a new file is started. */
const FILE_BYTES = 64 * 1024 * 1024;
/** Default number of bytes that are collected for one write. */
const WRITE_BYTES = 1024 * 1024;
/** Maximum number of unwritten bytes. Above it the disk is too slow, and the store accepts nothing more. */
const UNWRITTEN_MAX = 16 * 1024 * 1024;
/** Bytes between two syncs. Left to itself, the kernel writes hundreds of megabytes at once, and the syncs of the log wait behind them. */
const SYNC_BYTES = 4 * 1024 * 1024;
/** Delay before the retry of a failed write, in milliseconds. */
const RETRY_MS = 1_000;
/**
 * The files may take `WASTE_FACTOR` times the size of the data in use, plus the size of `WASTE_FILES` full files. Beyond that,
 * the file with the smallest share of data in use is emptied.
 */
const WASTE_FACTOR = 2;
const WASTE_FILES = 4;
/** Maximum number of write buffers that are kept for reuse. */
const SPARE_MAX = 4;
/** Maximum size of a read that uses the shared buffer, in bytes. */
const READ_MAX = 1024 * 1024;
/** A read that starts at most `GAP_MAX` bytes after the previous one is part of a series, and fetches `READ_AHEAD` bytes. */
const GAP_MAX = 4 * 1024;
const READ_AHEAD = 64 * 1024;
/** A larger record can be a page of a snapshot. The type ties it to the size that the state uses. */
const PAGE_BYTES_MIN: typeof OWN_PAGE_BYTES = 8_192;
const PREFIX = 'spill-';
const CRC_BYTES = 4;

/** A handle is file number · 2^32 + offset. */
const FILE_FACTOR = 2 ** 32;

interface SpillFile extends SharedFile {
  readonly number: number;
  readonly path: string;
  /** Null until the first write. */
  file: DiskFile | null;
  /** Bytes allocated in the file, and how many of them are still in use. */
  length: number;
  live: number;
  /** Bytes whose write has ended. */
  written: number;
  /** Offsets and checksums of the records that can be pages of a snapshot. */
  readonly offsets: number[];
  readonly crcs: number[];
  /** Number of snapshots that are about to use the file. */
  holds: number;
  /** After a failed write or sync, no later sync proves that the file is durable. */
  failure: Error | null;
}

/** Bytes that are not written to their file yet. Reads of this range are served from here. */
interface Chunk {
  readonly to: SpillFile;
  readonly offset: number;
  readonly bytes: Buffer;
  used: number;
}

export interface SpillFileOptions {
  readonly clock: Clock;
  readonly log: Log;
  /** Size of one file in bytes. Default: 64 MiB. */
  readonly fileBytes?: number;
  /** Number of bytes that are collected for one write. Default: 1 MiB. */
  readonly writeBytes?: number;
}

export interface OpenSpill extends SpillStore {
  /** Total size of all files in bytes. */
  readonly fileBytes: number;
  /** Called at each `get`. */
  onRead: (() => void) | null;
  /** While `low` is true, the store accepts nothing more, because the disk space is needed for other data. */
  setLow(low: boolean): void;
  /** Resolves when few bytes wait for the disk, or when waiting is useless because no background write is running. */
  whenAccepting(): Promise<void>;
  /** Returns the place of a record above `PAGE_BYTES_MIN`. */
  pageOf(record: SpillRecord): SharedPage;
  /** Waits for the running write and closes the files. Unwritten data is discarded. */
  close(): Promise<void>;
}

/**
 * Files for data that does not fit into memory. Data is appended, and a file is deleted as a whole when none of its data is
 * in use. After the process has ended, a snapshot and the log restore the data: a snapshot has its own names for the files that it shares.
 * Writes are collected and run in the background. Reads are synchronous.
 */
class SpillFiles implements OpenSpill {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #options: SpillFileOptions;
  readonly #fileMax: number;
  readonly #writeBytes: number;
  readonly #files = new Map<number, SpillFile>();
  #current: SpillFile | null = null;
  /** Unwritten chunks, oldest first. The last one is being filled. */
  #chunks: Chunk[] = [];
  #unwritten = 0;
  #length = 0;
  #live = 0;
  /** Buffers for reuse. */
  readonly #spare: Buffer[] = [];
  /** Files to be deleted. */
  readonly #deletable: SpillFile[] = [];
  #work: Promise<void> | null = null;
  readonly #waiters: (() => void)[] = [];
  /** Timer for the retry of a failed write. */
  #retry: Timer | null = null;
  #low = false;
  #closed: Promise<void> | null = null;
  onRead: (() => void) | null = null;
  /** True after the directory was created. */
  #isCreated = false;
  #readBuffer = Buffer.alloc(0);
  /** Handles of the first byte in `#readBuffer`, and of the byte after its content. */
  #readFrom = 0;
  #readTo = 0;
  /** Number of the file to be emptied; 0 if there is none. */
  #scattered = 0;
  #lastNumber = 0;

  constructor(disk: Disk, directory: string, options: SpillFileOptions) {
    this.#disk = disk;
    this.#directory = directory;
    this.#options = options;
    this.#fileMax = options.fileBytes ?? FILE_BYTES;
    this.#writeBytes = options.writeBytes ?? WRITE_BYTES;
  }

  get accepts(): boolean {
    return this.#retry === null && !this.#low && this.#closed === null && this.#unwritten < UNWRITTEN_MAX;
  }

  get fileBytes(): number {
    return this.#length;
  }

  setLow(low: boolean): void {
    this.#low = low;
  }

  put(bytes: Uint8Array, head: Uint8Array = NO_BYTES): number {
    const need = CRC_BYTES + head.length + bytes.length;
    const file = this.#fileFor();
    const chunk = this.#chunkFor(file, need);
    const at = chunk.used;
    chunk.bytes.set(head, at + CRC_BYTES);
    chunk.bytes.set(bytes, at + CRC_BYTES + head.length);
    const crc = crc32(chunk.bytes.subarray(at + CRC_BYTES, at + need));
    chunk.bytes.writeUInt32LE(crc, at);
    chunk.used += need;
    const offset = chunk.offset + at;
    if (need > PAGE_BYTES_MIN) {
      file.offsets.push(offset);
      file.crcs.push(crc);
    }
    file.length = offset + need;
    file.live += need;
    this.#length += need;
    this.#live += need;
    this.#unwritten += need;
    if (chunk.used === chunk.bytes.length) this.#startWork();
    return file.number * FILE_FACTOR + offset;
  }

  get(handle: number, length: number): Uint8Array {
    this.onRead?.();
    const file = this.#fileOf(handle);
    const offset = handle % FILE_FACTOR;
    const need = CRC_BYTES + length;
    const bytes = this.#unwrittenBytes(file, offset, need) ?? this.#writtenBytes(file, handle, need);
    const content = bytes.subarray(CRC_BYTES);
    if (crc32(content) !== bytes.readUInt32LE(0)) {
      // Not reported as `DAMAGED`: the next start checks whether the snapshot has the same bytes.
      throw new StorageError(
        'FAILED',
        `${file.path} returned wrong data at byte ${offset}: check the disk and its controller. ` +
          'After a restart the node restores it from its snapshot and log, or reports that the snapshot is damaged too',
      );
    }
    return content;
  }

  release(handle: number, length: number): void {
    const file = this.#fileOf(handle);
    const need = CRC_BYTES + length;
    file.live -= need;
    this.#live -= need;
    invariant(file.live >= 0, 'only stored bytes are released', { file: file.number });
    this.#discardIfUnused(file);
  }

  pageOf({ handle, length }: SpillRecord): SharedPage {
    const file = this.#fileOf(handle);
    const offset = handle % FILE_FACTOR;
    const at = firstAtLeast(file.offsets, offset);
    invariant(file.offsets[at] === offset, 'only large records are pages', { length });
    return { file, offset: offset + CRC_BYTES, length, crc: file.crcs[at]! };
  }

  get isWasteful(): boolean {
    return this.#scattered !== 0 && this.#closed === null;
  }

  isScattered(handle: number): boolean {
    return this.#scattered !== 0 && Math.floor(handle / FILE_FACTOR) === this.#scattered;
  }

  async whenAccepting(): Promise<void> {
    while (this.#unwritten > SYNC_BYTES && this.#work !== null) await this.#progress();
  }

  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<void> {
    this.#retry?.cancel();
    await this.#work;
    for (const { file } of [...this.#files.values(), ...this.#deletable]) await file?.close();
  }

  #fileOf(handle: number): SpillFile {
    const file = this.#files.get(Math.floor(handle / FILE_FACTOR));
    invariant(file !== undefined, 'the handle belongs to an existing file', { handle });
    return file;
  }

  #fileFor(): SpillFile {
    const current = this.#current;
    if (current !== null && current.length < this.#fileMax) return current;
    const number = ++this.#lastNumber;
    const path = `${this.#directory}/${PREFIX}${String(number).padStart(8, '0')}`;
    const next: SpillFile = {
      number,
      path,
      file: null,
      length: 0,
      live: 0,
      written: 0,
      offsets: [],
      crcs: [],
      holds: 0,
      failure: null,
      linkAs: (to) => this.#link(next, to),
      read: (offset, length) => Buffer.from(this.get(number * FILE_FACTOR + offset - CRC_BYTES, length)),
      hold: () => {
        next.holds++;
        return () => {
          next.holds--;
          this.#discardIfUnused(next);
        };
      },
    };
    this.#files.set(number, next);
    this.#current = next;
    if (current !== null) this.#discardIfUnused(current);
    this.#selectScattered();
    return next;
  }

  async #link(file: SpillFile, path: string): Promise<number> {
    // A later write could tear the last sector.
    if (this.#current === file) this.#current = null;
    this.#startWork();
    while (this.#work !== null && this.#chunks.some(({ to }) => to === file)) await this.#progress();
    if (file.written < file.length) throw new StorageError('FAILED', `${file.path} cannot be written`);
    await file.file!.sync().catch((error: Error) => {
      file.failure = error;
    });
    if (file.failure !== null) throw file.failure;
    await this.#disk.link(file.path, path);
    return file.length;
  }

  /** Resolves when the background task has written a chunk, or has ended. Under load, it may never end. */
  #progress(): Promise<void> {
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  #wake(): void {
    for (const resolve of this.#waiters.splice(0)) resolve();
  }

  #chunkFor(file: SpillFile, need: number): Chunk {
    const last = this.#chunks[this.#chunks.length - 1];
    if (last !== undefined && last.to === file && last.used + need <= last.bytes.length) return last;
    const bytes =
      need > this.#writeBytes
        ? Buffer.allocUnsafeSlow(need)
        : (this.#spare.pop() ?? Buffer.allocUnsafeSlow(this.#writeBytes));
    const chunk = { to: file, offset: file.length, bytes, used: 0 };
    this.#chunks.push(chunk);
    if (last !== undefined) this.#startWork();
    return chunk;
  }

  /** Returns the requested bytes if they are not written yet, otherwise null. */
  #unwrittenBytes(file: SpillFile, offset: number, need: number): Buffer | null {
    for (const chunk of this.#chunks) {
      const at = offset - chunk.offset;
      if (chunk.to === file && at >= 0 && at < chunk.used) return chunk.bytes.subarray(at, at + need);
    }
    return null;
  }

  #writtenBytes(file: SpillFile, handle: number, need: number): Buffer {
    const offset = handle % FILE_FACTOR;
    if (need > READ_MAX) {
      const bytes = Buffer.allocUnsafeSlow(need);
      this.#readFile(file, offset, bytes);
      return bytes;
    }
    if (handle < this.#readFrom || handle + need > this.#readTo) {
      const isSeries = handle > this.#readFrom && handle <= this.#readTo + GAP_MAX && need < READ_AHEAD / 8;
      const length = isSeries ? Math.min(READ_AHEAD, file.written - offset) : need;
      if (this.#readBuffer.length < length) this.#readBuffer = Buffer.allocUnsafeSlow(length);
      // A failed read leaves no valid content.
      this.#readTo = 0;
      this.#readFile(file, offset, this.#readBuffer.subarray(0, length));
      this.#readFrom = handle;
      this.#readTo = handle + length;
    }
    return this.#readBuffer.subarray(handle - this.#readFrom, handle - this.#readFrom + need);
  }

  #readFile(file: SpillFile, offset: number, target: Buffer): void {
    let got: number;
    try {
      got = file.file?.readSync(offset, target) ?? 0;
    } catch (error) {
      throw diskError(`reading ${file.path}`, error);
    }
    if (got < target.length)
      throw new StorageError(
        'FAILED',
        `${file.path} is shorter than expected: check the disk and its controller`,
      );
  }

  /**
   * Selects the file to be emptied. `isScattered` returns true for the handles in that file. The user of the store then stores
   * their data again and releases them, after which the file can be deleted.
   */
  #selectScattered(): void {
    this.#scattered = 0;
    if (this.#length < this.#live * WASTE_FACTOR + WASTE_FILES * this.#fileMax) return;
    let emptiest: SpillFile | null = null;
    for (const file of this.#files.values()) {
      if (file === this.#current) continue;
      if (emptiest === null || file.live / file.length < emptiest.live / emptiest.length) emptiest = file;
    }
    this.#scattered = emptiest?.number ?? 0;
  }

  #discardIfUnused(file: SpillFile): void {
    if (file.live > 0 || file.holds > 0 || file === this.#current) return;
    this.#files.delete(file.number);
    this.#deletable.push(file);
    this.#length -= file.length;
    if (this.#scattered === file.number) this.#selectScattered();
    this.#startWork();
  }

  /** Starts a background task that writes full chunks and deletes unused files, unless one is running. */
  #startWork(): void {
    if (this.#work !== null || this.#retry !== null || this.#closed !== null) return;
    this.#work = this.#runWork()
      .catch((error: unknown) => {
        const { clock, log } = this.#options;
        log.warn('spill.write_failed', {}, (error as Error).message);
        this.#retry = clock.setTimer(RETRY_MS, () => {
          this.#retry = null;
          this.#startWork();
        });
      })
      .finally(() => {
        this.#work = null;
        // New data may have arrived just before the task ended.
        if (this.#nextChunk() !== null || this.#deletable.length > 0) this.#startWork();
        this.#wake();
      });
  }

  /** Returns the oldest chunk that is ready to be written. */
  #nextChunk(): Chunk | null {
    const chunk = this.#chunks[0];
    if (chunk === undefined) return null;
    const canGrow =
      this.#chunks.length === 1 && chunk.to === this.#current && chunk.used < chunk.bytes.length;
    return canGrow ? null : chunk;
  }

  async #runWork(): Promise<void> {
    while (this.#closed === null) {
      const unused = this.#deletable.pop();
      if (unused !== undefined) {
        await this.#delete(unused);
        continue;
      }
      const chunk = this.#nextChunk();
      if (chunk === null) return;
      if (this.#files.has(chunk.to.number)) await this.#store(chunk);
      this.#chunks.shift();
      this.#unwritten -= chunk.used;
      this.#wake();
      if (chunk.bytes.length === this.#writeBytes && this.#spare.length < SPARE_MAX)
        this.#spare.push(chunk.bytes);
    }
  }

  async #store({ to, offset, bytes, used }: Chunk): Promise<void> {
    try {
      if (!this.#isCreated) await this.#disk.makeDirectory(this.#directory);
      this.#isCreated = true;
      to.file ??= await this.#disk.open(to.path, { create: true });
      await to.file.write([bytes.subarray(0, used)], offset);
      to.written = offset + used;
      if ((offset % SYNC_BYTES) + used >= SYNC_BYTES) await to.file.sync();
    } catch (error) {
      to.failure = diskError(`writing ${to.path}`, error);
      throw to.failure;
    }
  }

  async #delete({ file, path }: SpillFile): Promise<void> {
    if (file === null) return;
    try {
      await file.close();
      await this.#disk.remove(path);
    } catch (error) {
      this.#options.log.warn('spill.removal_failed', { path }, (error as Error).message);
    }
  }
}

/** Opens an empty store in `directory`. Deletes files that another process left there. */
export async function openSpill(
  disk: Disk,
  directory: string,
  options: SpillFileOptions,
): Promise<OpenSpill> {
  try {
    if (await disk.exists(directory)) {
      for (const name of await disk.list(directory)) {
        if (name.startsWith(PREFIX)) await disk.remove(`${directory}/${name}`);
      }
    }
  } catch (error) {
    throw diskError(`clearing ${directory}`, error);
  }
  return new SpillFiles(disk, directory, options);
}
