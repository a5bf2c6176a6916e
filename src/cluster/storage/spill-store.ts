import { NO_BYTES } from '../../shared/base/bytes.js';
import { crc32 } from '../../shared/base/crc32.js';
import { invariant } from '../../shared/base/invariant.js';
import type { Log } from '../../shared/base/log.js';
import type { Clock, Timer } from '../../shared/base/time/clock.js';
import { lengthOf } from '../../shared/common/parts.js';
import type { SpillKind, SpillRecord } from '../state/stores.js';
import { type Disk, FILE_BYTES, fileLimit } from './disk.js';
import { diskError, StorageError } from './errors.js';
import { type Chunk, SpillChunks } from './spill-chunks.js';
import { ExpiredFiles } from './spill-expiry.js';
import { FILE_FACTOR, type SpillFile, SpillReader } from './spill-file.js';
import type { OpenSpill, PackedPage, SharedPage } from './types.js';

/** Default number of bytes that are collected before a write. */
const WRITE_BYTES = 1024 * 1024;
/** Maximum number of unwritten bytes. Above it the disk is too slow, and the store accepts nothing more. */
const UNWRITTEN_MAX = 16 * 1024 * 1024;
/**
 * A write that passes a multiple of this offset is synced. Left to itself, the kernel writes hundreds of megabytes at once, and the
 * syncs of the log wait behind them.
 */
const SYNC_BYTES = 4 * 1024 * 1024;
/** Delay before the retry of a failed write, in milliseconds. */
const RETRY_MS = 1_000;
/**
 * The files may take `WASTE_FACTOR` times the size of the data in use, plus the size of `WASTE_FILES` full files. Beyond that,
 * the file with the smallest share of data in use is emptied.
 */
const WASTE_FACTOR = 2;
const WASTE_FILES = 4;
const PREFIX = 'spill-';
const CRC_BYTES = 4;

const prefixBytes = (kind: SpillKind): number => (kind === 'page' ? 0 : CRC_BYTES);

export interface SpillFileOptions {
  readonly clock: Clock;
  readonly log: Log;
  /** See `fileLimit`. Default: 64 MiB. */
  readonly fileBytes?: number;
  /** Number of bytes that are collected before a write. Default: 1 MiB. */
  readonly writeBytes?: number;
}

/**
 * Files for data that does not fit into memory. Data is appended, and a file is deleted as a whole when none of its data is
 * in use. After the process has ended, a snapshot and the log restore the data: a snapshot has its own names for the files that it shares.
 * Writes are collected and run in the background. Reads are synchronous.
 *
 * A file has records of one kind. Otherwise a snapshot would keep the small records in its files, although a start writes them
 * again, and bodies would keep the outdated images between them.
 */
class SpillFiles implements OpenSpill {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #options: SpillFileOptions;
  readonly #fileBytes: number;
  readonly #files = new Map<number, SpillFile>();
  /** The files that are being filled. */
  readonly #current = new Map<SpillKind, SpillFile>();
  /** Files that are links to packs, by the paths of these packs; null: the link has failed. */
  readonly #adopted = new Map<string, SpillFile | null>();
  readonly #chunks: SpillChunks;
  #unwritten = 0;
  #length = 0;
  liveBytes = 0;
  unsharedBytes = 0;
  /** Files to be deleted. */
  readonly #deletable: SpillFile[] = [];
  #work: Promise<void> | null = null;
  readonly #waiters: (() => void)[] = [];
  /** Timer for the retry of a failed write. */
  #retry: Timer | null = null;
  /** Value of `#length` from which the store accepts nothing more. Shared files take no space of their own, and move it. */
  #lengthMax = Number.POSITIVE_INFINITY;
  #closed: Promise<void> | null = null;
  onRead: (() => void) | null = null;
  /** True after the directory was created. */
  #isCreated = false;
  readonly #reader = new SpillReader();
  /** Numbers of the files to be emptied. */
  readonly #scattered = new Set<number>();
  readonly #expired = new ExpiredFiles();
  #hasRoom = false;
  #lastNumber = 0;

  constructor(disk: Disk, directory: string, options: SpillFileOptions) {
    this.#disk = disk;
    this.#directory = directory;
    this.#options = options;
    this.#fileBytes = options.fileBytes ?? FILE_BYTES;
    this.#chunks = new SpillChunks(options.writeBytes ?? WRITE_BYTES);
  }

  get accepts(): boolean {
    return this.#length < this.#lengthMax && this.#canWrite;
  }

  get #canWrite(): boolean {
    return this.#retry === null && this.#closed === null && this.#unwritten < UNWRITTEN_MAX;
  }

  get fileBytes(): number {
    return this.#length;
  }

  setRoom(bytes: number): void {
    this.#lengthMax = this.#length - this.#unwritten + bytes;
  }

  put(bytes: Uint8Array, kind: SpillKind, head: Uint8Array = NO_BYTES): number {
    const prefix = prefixBytes(kind);
    const need = prefix + head.length + bytes.length;
    const file = this.#fileFor(kind);
    const chunk = this.#chunkFor(file, need);
    const at = chunk.used;
    chunk.bytes.set(head, at + prefix);
    chunk.bytes.set(bytes, at + prefix + head.length);
    const crc = crc32(chunk.bytes.subarray(at + prefix, at + need));
    const offset = chunk.offset + at;
    if (prefix === 0) file.crcs.set(offset, crc | 0);
    else chunk.bytes.writeUInt32LE(crc, at);
    chunk.used += need;
    file.length = offset + need;
    file.live += need;
    this.#length += need;
    this.liveBytes += need;
    this.#unwritten += need;
    if (chunk.used === chunk.bytes.length) this.#startWork();
    return file.number * FILE_FACTOR + offset;
  }

  async adopt({ pack, path, offset, length, crc }: PackedPage): Promise<SpillRecord | null> {
    // Only older releases wrote packs of this size.
    if (offset + length >= FILE_FACTOR) return null;
    let file = this.#adopted.get(path);
    if (file === undefined) {
      file = await this.#linkPack(pack, path);
      this.#adopted.set(path, file);
    }
    if (file === null) return null;
    // The file seems mostly unused until its pages are adopted.
    this.#scattered.delete(file.number);
    file.crcs.set(offset, crc | 0);
    file.live += length;
    this.liveBytes += length;
    return { handle: file.number * FILE_FACTOR + offset, length };
  }

  get(handle: number, length: number): Uint8Array {
    this.onRead?.();
    const file = this.#fileOf(handle);
    const offset = handle % FILE_FACTOR;
    const prefix = prefixBytes(file.kind);
    const need = prefix + length;
    const bytes = this.#chunks.read(file, offset, need) ?? this.#reader.read(file, handle, need);
    const content = bytes.subarray(prefix);
    if ((crc32(content) | 0) !== (prefix === 0 ? file.crcs.get(offset) : bytes.readInt32LE(0))) {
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
    const need = prefixBytes(file.kind) + length;
    file.live -= need;
    this.liveBytes -= need;
    invariant(file.live >= 0, 'only stored bytes are released', { file: file.number });
    this.#discardIfUnused(file);
  }

  pageOf({ handle, length }: SpillRecord): SharedPage {
    const file = this.#fileOf(handle);
    const offset = handle % FILE_FACTOR;
    const crc = file.crcs.get(offset);
    invariant(crc !== undefined, 'the record was stored as a page', { length });
    return { file, offset, length, crc: crc >>> 0 };
  }

  get isWasteful(): boolean {
    return (this.#scattered.size > 0 || this.#expired.isEmptying) && this.#canWrite;
  }

  isScattered(handle: number): boolean {
    const number = Math.floor(handle / FILE_FACTOR);
    return this.isWasteful && (this.#scattered.has(number) || this.#expired.isSelected(number));
  }

  expire(): void {
    this.#expired.mark([...this.#files.values()], this.#deletable);
    for (const file of [...this.#current.values()]) this.#endWrites(file);
  }

  async emptyExpired(roomBytes: number): Promise<'gone' | 'moving' | 'no-room'> {
    if (this.#expired.hasUsed) {
      const isMoving = this.#expired.select(roomBytes) && this.#retry === null;
      return isMoving ? 'moving' : 'no-room';
    }
    await this.whenDeleted();
    if (this.#deletable.length > 0 && this.#retry !== null) return 'no-room';
    if (this.#isCreated) await this.#expired.confirmDeleted(this.#disk, this.#directory);
    return 'gone';
  }

  review(roomBytes?: number, includesShared = true): void {
    this.#hasRoom = roomBytes === undefined;
    if (roomBytes === undefined) {
      this.#selectScattered();
      return;
    }
    this.#scattered.clear();
    const sparse = [...this.#files.values()].filter(
      ({ live, length, pack }) => live * 2 < length && (includesShared || pack === 0),
    );
    let left = roomBytes;
    for (const file of sparse.sort((a, b) => a.live - b.live)) {
      left -= file.live;
      if (left < 0) return;
      if (file.live > 0) this.#scattered.add(file.number);
      this.#endWrites(file);
    }
  }

  retry(): void {
    if (this.#retry === null) return;
    this.#retry.cancel();
    this.#retry = null;
    this.#startWork();
  }

  async whenDeleted(): Promise<void> {
    while (this.#deletable.length > 0 && this.#work !== null) await this.#progress();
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
    try {
      for (const { file } of [...this.#files.values(), ...this.#deletable]) await file?.close();
    } catch (error) {
      throw diskError('closing the spill files', error);
    }
  }

  #fileOf(handle: number): SpillFile {
    const file = this.#files.get(Math.floor(handle / FILE_FACTOR));
    invariant(file !== undefined, 'the handle belongs to an existing file', { handle });
    return file;
  }

  #fileFor(kind: SpillKind): SpillFile {
    const current = this.#current.get(kind);
    if (current !== undefined && current.length < fileLimit(this.#fileBytes, this.liveBytes)) return current;
    if (current !== undefined) this.#endWrites(current);
    const next = this.#newFile(kind);
    this.#files.set(next.number, next);
    this.#current.set(kind, next);
    this.#selectScattered();
    return next;
  }

  #newFile(kind: SpillKind): SpillFile {
    const number = ++this.#lastNumber;
    const file: SpillFile = {
      number,
      path: `${this.#directory}/${PREFIX}${String(number).padStart(8, '0')}`,
      kind,
      file: null,
      pack: 0,
      source: '',
      length: 0,
      live: 0,
      written: 0,
      crcs: new Map(),
      holds: 0,
      failure: null,
      linkAs: (to) => this.#link(file, to),
      read: (offset, length) => Buffer.from(this.get(number * FILE_FACTOR + offset, length)),
      hold: () => {
        file.holds++;
        return () => {
          file.holds--;
          this.#discardIfUnused(file);
        };
      },
    };
    return file;
  }

  async #linkPack(pack: number, path: string): Promise<SpillFile | null> {
    const file = this.#newFile('page');
    try {
      await this.#createDirectory();
      await this.#disk.link(path, file.path);
      file.file = await this.#disk.open(file.path, { create: false });
      file.length = await file.file.size();
    } catch {
      await file.file?.close().catch(() => {});
      await this.#disk.remove(file.path).catch(() => {});
      return null;
    }
    file.pack = pack;
    file.source = path;
    file.written = file.length;
    this.#length += file.length;
    this.#lengthMax += file.length;
    this.#files.set(file.number, file);
    return file;
  }

  #endWrites(file: SpillFile): void {
    if (this.#current.get(file.kind) === file) this.#current.delete(file.kind);
    this.#discardIfUnused(file);
    this.#startWork();
  }

  async #link(file: SpillFile, path: string): Promise<number> {
    // A later write could tear the last sector.
    this.#endWrites(file);
    while (this.#work !== null && this.#chunks.lastOf(file) !== undefined) await this.#progress();
    if (file.written < file.length) throw new StorageError('FAILED', `${file.path} cannot be written`);
    await file.file!.sync().catch((error: Error) => {
      file.failure = error;
    });
    if (file.failure !== null) throw file.failure;
    await this.#disk.link(file.path, path);
    return file.length;
  }

  /** Resolves when the background task has written a chunk or deleted a file, or has ended. Under load, it may never end. */
  #progress(): Promise<void> {
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  #wake(): void {
    for (const resolve of this.#waiters.splice(0)) resolve();
  }

  #chunkFor(file: SpillFile, need: number): Chunk {
    const last = this.#chunks.lastOf(file);
    if (last !== undefined && last.used + need <= last.bytes.length) return last;
    const chunk = this.#chunks.add(file, need);
    if (last !== undefined) this.#startWork();
    return chunk;
  }

  /**
   * Selects the file to be emptied. `isScattered` returns true for the handles in that file. The user of the store then stores
   * their data again and releases them, after which the file can be deleted.
   */
  #selectScattered(): void {
    if (!this.#hasRoom || this.#scattered.size > 0) return;
    if (this.#length < this.liveBytes * WASTE_FACTOR + WASTE_FILES * this.#fileBytes) return;
    let emptiest: SpillFile | null = null;
    for (const file of this.#files.values()) {
      if (file === this.#current.get(file.kind) || file.live * WASTE_FACTOR >= file.length) continue;
      if (emptiest === null || file.live / file.length < emptiest.live / emptiest.length) emptiest = file;
    }
    // A shared file frees its space only with the next snapshot. Without this limit, one file after the other could be moved into
    // the reserve, and that snapshot would have no room.
    if (emptiest !== null && this.#length + emptiest.live <= this.#lengthMax)
      this.#scattered.add(emptiest.number);
  }

  #discardIfUnused(file: SpillFile): void {
    if (file.live > 0 || file.holds > 0 || file === this.#current.get(file.kind)) return;
    this.#files.delete(file.number);
    this.#expired.discarded(file);
    this.#adopted.delete(file.source);
    this.#deletable.push(file);
    this.#length -= file.length;
    if (file.pack !== 0) {
      this.unsharedBytes += file.length;
      this.#lengthMax -= file.length;
    }
    if (this.#scattered.delete(file.number)) this.#selectScattered();
    this.#startWork();
  }

  /** Starts a background task that writes full chunks and deletes unused files, unless one is running. */
  #startWork(): void {
    if (this.#work !== null || this.#retry !== null || this.#closed !== null) return;
    this.#work = this.#runWork()
      .catch((error: unknown) => {
        const { clock, log } = this.#options;
        log.warn('spill.write_failed', {}, (error as Error).message);
        this.#retry = clock.setTimer(RETRY_MS, () => this.retry());
      })
      .finally(() => {
        this.#work = null;
        // New data may have arrived just before the task ended.
        if (this.#chunks.next(this.#current).length > 0 || this.#deletable.length > 0) this.#startWork();
        this.#wake();
      });
  }

  async #runWork(): Promise<void> {
    while (this.#closed === null) {
      const unused = this.#deletable[0];
      if (unused !== undefined) {
        await this.#delete(unused);
        this.#deletable.shift();
        this.#wake();
        continue;
      }
      const chunks = this.#chunks.next(this.#current);
      if (chunks.length === 0) return;
      if (this.#files.has(chunks[0]!.to.number)) await this.#store(chunks);
      for (const chunk of chunks) {
        this.#chunks.remove(chunk);
        this.#unwritten -= chunk.used;
      }
      this.#wake();
    }
  }

  async #createDirectory(): Promise<void> {
    if (!this.#isCreated) await this.#disk.makeDirectory(this.#directory);
    this.#isCreated = true;
  }

  async #store(chunks: readonly Chunk[]): Promise<void> {
    const { to, offset } = chunks[0]!;
    const parts = chunks.map(({ bytes, used }) => bytes.subarray(0, used));
    const length = lengthOf(parts);
    try {
      await this.#createDirectory();
      to.file ??= await this.#disk.open(to.path, { create: true });
      await to.file.write(parts, offset);
      to.written = offset + length;
      if ((offset % SYNC_BYTES) + length >= SYNC_BYTES) await to.file.sync();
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
      this.#expired.undeleted.add(path);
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
  await clearSpill(disk, directory);
  return new SpillFiles(disk, directory, options);
}

/** Durably deletes the files of a store that is not open. */
export async function clearSpill(disk: Disk, directory: string): Promise<void> {
  try {
    if (await disk.exists(directory)) {
      for (const name of await disk.list(directory)) {
        if (name.startsWith(PREFIX)) await disk.remove(`${directory}/${name}`);
      }
      // Otherwise the files could return after an erasure.
      await disk.syncDirectory(directory);
    }
  } catch (error) {
    throw diskError(`clearing ${directory}`, error);
  }
}
