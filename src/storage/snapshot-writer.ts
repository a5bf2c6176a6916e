import { crc32 } from 'node:zlib';
import { invariant } from '../base/invariant.js';
import type { SnapshotMark } from '../consensus/types.js';
import { type Disk, type DiskFile, SYNC_BYTES } from './disk.js';
import { replaceFile, TEMPORARY } from './durable-file.js';
import { diskError, StorageError } from './errors.js';
import { encodeManifest, type Manifest, manifestName, type PageRef, packName } from './snapshot-format.js';
import type { SharedFile, SharedPage, SnapshotPage, SnapshotWriter } from './types.js';

/** Small pages are buffered until this many bytes can be written at once. */
const BUFFER_BYTES = 256 * 1024;
/** Limit on the bytes that one snapshot copies out of mostly unused packs. The last copied page may exceed it. */
const COPY_BYTES_MAX = 32 * 1024 * 1024;

/** Functions and data that a writer gets from its store. */
export interface WriterHost {
  readonly disk: Disk;
  readonly directory: string;
  /** Snapshot from which unchanged pages are reused. */
  readonly base: Manifest | null;
  /** Keys of damaged pages in `base`. */
  readonly damaged: ReadonlySet<string>;
  /** Pack numbers of the spill files that earlier snapshots have used. */
  readonly sharedPacks: WeakMap<SharedFile, number>;
  mayShare(): boolean;
  newPackNumber(): number;
  readPage(page: PageRef): Promise<Buffer>;
  finished(manifest: Manifest): Promise<void>;
  /** Called when the writer has finished or was aborted. */
  ended(): void;
}

/** A spill file that becomes a pack when the snapshot is finished. */
interface NewLink {
  readonly pack: number;
  readonly pages: PageRef[];
  readonly release: () => void;
}

export class PackWriter implements SnapshotWriter {
  readonly #host: WriterHost;
  readonly #number: number;
  readonly #mark: SnapshotMark;
  readonly #pages = new Map<string, PageRef>();
  readonly #links = new Map<SharedFile, NewLink>();
  /** Sizes of the packs that these files have become. */
  readonly #linkedBytes = new Map<number, number>();
  #file: DiskFile | null = null;
  #buffer: Buffer | null = null;
  #bufferedBytes = 0;
  /** Offset of the buffered bytes in the pack. */
  #bufferOffset = 0;
  #writing = false;
  #unsynced = 0;
  /** Size of the pack in bytes, including buffered bytes. */
  #end = 0;
  #state: 'open' | 'finishing' | 'ended' = 'open';

  constructor(host: WriterHost, number: number, mark: SnapshotMark) {
    this.#host = host;
    this.#number = number;
    this.#mark = mark;
  }

  has(key: string, version: number): boolean {
    return this.#host.base?.pages.get(key)?.version === version && !this.#host.damaged.has(key);
  }

  reuse(key: string, version: number): void {
    invariant(this.#state === 'open', 'the snapshot is still being written', { state: this.#state });
    const page = this.#host.base?.pages.get(key);
    invariant(page !== undefined, 'a reused page is in the newest snapshot', { key });
    invariant(page.version === version, 'a reused page is unchanged', { key, version, is: page.version });
    this.#add(page);
  }

  /** Writes one page. Calls must not overlap, and `bytes` must not change until the promise resolves. */
  async write(page: SnapshotPage): Promise<void> {
    invariant(this.#state === 'open', 'the snapshot is still being written', { state: this.#state });
    invariant(!this.#writing, 'pages are written one at a time', { key: page.key });
    this.#writing = true;
    try {
      this.#add(await this.#put(page.key, page.version, page.bytes));
    } catch (error) {
      throw diskError('writing a snapshot', error);
    } finally {
      this.#writing = false;
    }
  }

  get mayShare(): boolean {
    return this.#host.mayShare();
  }

  share(key: string, version: number, { file, offset, length, crc }: SharedPage): void {
    invariant(this.#state === 'open', 'the snapshot is still being written', { state: this.#state });
    const { sharedPacks, base } = this.#host;
    let pack = sharedPacks.get(file) ?? 0;
    if (base?.packs.has(pack) !== true && !this.#links.has(file)) {
      pack = this.#host.newPackNumber();
      sharedPacks.set(file, pack);
      this.#links.set(file, { pack, pages: [], release: file.hold() });
    }
    const page = { key, version, pack, offset, length, crc };
    this.#add(page);
    this.#links.get(file)?.pages.push(page);
  }

  async finish(): Promise<void> {
    invariant(this.#state === 'open', 'the snapshot is still being written', { state: this.#state });
    this.#state = 'finishing';
    const { disk, directory } = this.#host;
    try {
      await this.#linkFiles();
      await this.#copyFromSparsePacks();
      await this.#flush();
      if (this.#file !== null) {
        await this.#file.sync();
        await this.#file.close();
        await disk.rename(this.#packPath() + TEMPORARY, this.#packPath());
        this.#file = null;
      }
      // A pack must be durable before the manifest that refers to it.
      if (this.#end > 0 || this.#linkedBytes.size > 0) await disk.syncDirectory(directory);
      this.#checkNotAborted();
      const manifest = this.#manifest();
      await replaceFile(disk, directory, manifestName(this.#number), [encodeManifest(manifest)]);
      this.#state = 'ended';
      await this.#host.finished(manifest);
    } catch (error) {
      await this.abort();
      throw diskError('writing a snapshot', error);
    } finally {
      this.#host.ended();
    }
  }

  async abort(): Promise<void> {
    if (this.#state === 'ended') return;
    this.#state = 'ended';
    this.#host.ended();
    this.#releaseFiles();
    const file = this.#file;
    this.#file = null;
    try {
      await file?.close().catch(() => {});
      await this.#discard();
    } catch {
      // Remaining files are deleted with the next snapshot or at the next start, because no manifest refers to them.
    }
  }

  /** Deletes the written files at once, to free space on a full disk. */
  async #discard(): Promise<void> {
    const { disk, directory } = this.#host;
    const manifest = `${directory}/${manifestName(this.#number)}`;
    const pack = this.#packPath();
    if (await disk.exists(manifest)) {
      await disk.remove(manifest);
      // The manifest must be deleted first. A manifest without its pack would count as damage after a crash.
      await disk.syncDirectory(directory);
    }
    const links = [...this.#linkedBytes.keys()].map((number) => this.#packPath(number));
    for (const path of [manifest + TEMPORARY, pack + TEMPORARY, pack, ...links]) {
      if (await disk.exists(path)) await disk.remove(path);
    }
  }

  #packPath(number = this.#number): string {
    return `${this.#host.directory}/${packName(number)}`;
  }

  /** If a file cannot be linked, for example on a file system without hard links, its pages are copied. */
  async #linkFiles(): Promise<void> {
    for (const [file, { pack, pages }] of this.#links) {
      const bytes = await file.linkAs(this.#packPath(pack)).catch(() => null);
      if (bytes !== null) this.#linkedBytes.set(pack, bytes);
      for (const { key, version, offset, length } of bytes === null ? pages : []) {
        this.#checkNotAborted();
        this.#pages.set(key, await this.#put(key, version, file.read(offset, length)));
      }
      this.#checkNotAborted();
    }
    this.#releaseFiles();
  }

  /** An abort releases the spill files and deletes their links. */
  #checkNotAborted(): void {
    if (this.#state === 'ended') throw new StorageError('CLOSED', 'the snapshot was aborted');
  }

  #releaseFiles(): void {
    for (const { release } of this.#links.values()) release();
    this.#links.clear();
  }

  #add(page: PageRef): void {
    invariant(!this.#pages.has(page.key), 'a snapshot has at most one page for a key', { key: page.key });
    this.#pages.set(page.key, page);
  }

  async #put(key: string, version: number, bytes: Uint8Array): Promise<PageRef> {
    const { length } = bytes;
    const page = { key, version, pack: this.#number, offset: this.#end, length, crc: crc32(bytes) };
    this.#end += length;
    if (this.#bufferedBytes + length > BUFFER_BYTES) await this.#flush();
    if (length >= BUFFER_BYTES) {
      await this.#write(bytes, page.offset);
    } else {
      this.#buffer ??= Buffer.allocUnsafeSlow(BUFFER_BYTES);
      if (this.#bufferedBytes === 0) this.#bufferOffset = page.offset;
      this.#buffer.set(bytes, this.#bufferedBytes);
      this.#bufferedBytes += length;
    }
    return page;
  }

  async #flush(): Promise<void> {
    if (this.#bufferedBytes === 0) return;
    const bytes = this.#buffer!.subarray(0, this.#bufferedBytes);
    await this.#write(bytes, this.#bufferOffset);
    this.#bufferedBytes = 0;
  }

  async #write(bytes: Uint8Array, position: number): Promise<void> {
    const file = await this.#pack();
    await file.write([bytes], position);
    this.#unsynced += bytes.length;
    // After an abort the file is closed.
    if (this.#unsynced < SYNC_BYTES || this.#state === 'ended') return;
    this.#unsynced = 0;
    await file.sync();
  }

  async #pack(): Promise<DiskFile> {
    this.#file ??= await this.#host.disk.open(this.#packPath() + TEMPORARY, { create: true });
    return this.#file;
  }

  /** Copies the used pages out of packs that are less than half used, so that the packs can be deleted. */
  async #copyFromSparsePacks(): Promise<void> {
    const live = new Map<number, PageRef[]>();
    for (const page of this.#pages.values()) {
      if (page.pack >= this.#number || page.length === 0) continue;
      const pages = live.get(page.pack);
      if (pages === undefined) live.set(page.pack, [page]);
      else pages.push(page);
    }
    const sparse: { pages: PageRef[]; bytes: number }[] = [];
    for (const [pack, pages] of live) {
      const bytes = pages.reduce((sum, page) => sum + page.length, 0);
      if (bytes * 2 < this.#host.base!.packs.get(pack)!) sparse.push({ pages, bytes });
    }
    sparse.sort((a, b) => a.bytes - b.bytes);
    let left = COPY_BYTES_MAX;
    for (const { pages } of sparse) {
      pages.sort((a, b) => a.offset - b.offset);
      for (const page of pages) {
        if (left <= 0) return;
        left -= page.length;
        const content = await this.#host.readPage(page);
        this.#pages.set(page.key, await this.#put(page.key, page.version, content));
      }
    }
  }

  #manifest(): Manifest {
    const packs = new Map<number, number>();
    let bytes = 0;
    for (const page of this.#pages.values()) {
      // An empty page needs no pack, and its pack may not exist.
      if (page.length === 0) continue;
      const sizes = page.pack < this.#number ? this.#host.base!.packs : this.#linkedBytes;
      packs.set(page.pack, page.pack === this.#number ? this.#end : sizes.get(page.pack)!);
      bytes += page.length;
    }
    return { number: this.#number, mark: this.#mark, pages: this.#pages, packs, bytes };
  }
}
