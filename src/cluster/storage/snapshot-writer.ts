import { crc32 } from '../../shared/base/crc32.js';
import { invariant } from '../../shared/base/invariant.js';
import type { SnapshotMark } from '../consensus/types.js';
import type { OWN_PAGE_PREFIX } from '../state/stores.js';
import { type Disk, fileLimit } from './disk.js';
import { replaceFile, TEMPORARY } from './durable-file.js';
import { diskError, StorageError } from './errors.js';
import { NewPack } from './new-pack.js';
import {
  encodeManifest,
  type Manifest,
  manifestName,
  type PageRef,
  packName,
  sparsePacks,
} from './snapshot-format.js';
import type { SharedFile, SharedPage, SnapshotInfo, SnapshotPage, SnapshotWriter } from './types.js';

/** Pages of large bodies have packs of their own, which can become spill files. The type ties the prefix to that of the state. */
const BODY_PREFIX: typeof OWN_PAGE_PREFIX = 'blob/';
/** Limit on the bytes that one snapshot copies out of mostly unused packs. The last copied page may exceed it. */
const COPY_BYTES_MAX = 32 * 1024 * 1024;

export type Finished = Pick<SnapshotInfo, 'written' | 'sparseBytes'> & {
  /** True if the snapshot still uses an expired pack with unused bytes. */
  readonly usesExpired?: boolean;
};

/** Functions and data that a writer gets from its store. */
export interface WriterHost {
  readonly disk: Disk;
  readonly directory: string;
  /** Snapshot from which unchanged pages are reused. */
  readonly base: Manifest | null;
  /** Keys of damaged pages in `base`. */
  readonly damaged: ReadonlySet<string>;
  /** See `fileLimit`. */
  readonly fileBytes: number;
  /** Highest number of a pack that `SnapshotStore.expire` has marked; 0: none. */
  readonly expiredUpTo: number;
  mayShare(): boolean;
  newPackNumber(): number;
  readPage(page: PageRef): Promise<Buffer>;
  finished(manifest: Manifest, finished: Finished): Promise<void>;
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
  /** The files that have got their pack number from this snapshot. */
  readonly #numbered: SharedFile[] = [];
  /** Packs with shared pages. The spill store decides when these pages move. */
  readonly #shared = new Set<number>();
  /** Sizes of the packs that this snapshot writes or links. */
  readonly #newPacks = new Map<number, number>();
  /** The packs that are being filled: with other pages, and with large bodies. */
  readonly #filling: [NewPack | null, NewPack | null] = [null, null];
  #written = 0;
  #writing = false;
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

  async reuseOrWrite(page: SnapshotPage): Promise<void> {
    const { key, version, bytes } = page;
    const old = this.#host.base?.pages.get(key);
    if (old?.length === bytes.length && old.crc === crc32(bytes) && !this.#host.damaged.has(key)) {
      const stored = await this.#host.readPage(old).catch(() => null);
      if (stored?.equals(bytes) === true) return this.#add({ ...old, version });
    }
    return this.write(page);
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
    if (this.#host.base?.packs.has(file.pack) !== true && !this.#links.has(file)) {
      file.pack = this.#host.newPackNumber();
      this.#numbered.push(file);
      this.#links.set(file, { pack: file.pack, pages: [], release: file.hold() });
    }
    const page = { key, version, pack: file.pack, offset, length, crc };
    this.#shared.add(file.pack);
    this.#add(page);
    this.#links.get(file)?.pages.push(page);
  }

  async finish(): Promise<void> {
    invariant(this.#state === 'open', 'the snapshot is still being written', { state: this.#state });
    this.#state = 'finishing';
    const { disk, directory } = this.#host;
    try {
      await this.#linkFiles();
      const sparseBytes = await this.#copyFromSparsePacks();
      for (const pack of this.#filling) await pack?.finish();
      // A pack must be durable before the manifest that refers to it.
      if (this.#newPacks.size > 0) await disk.syncDirectory(directory);
      this.#checkNotAborted();
      const manifest = this.#manifest();
      const { expiredUpTo } = this.#host;
      const usesExpired = expiredUpTo > 0 && this.#sparsePacks().some(({ pack }) => pack <= expiredUpTo);
      await replaceFile(disk, directory, manifestName(this.#number), [encodeManifest(manifest)]);
      this.#state = 'ended';
      await this.#host.finished(manifest, { written: this.#written, sparseBytes, usesExpired });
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
    for (const file of this.#numbered) file.pack = 0;
    this.#releaseFiles();
    try {
      await Promise.all(this.#filling.map((pack) => pack?.abort()));
      await this.#discard();
    } catch {
      // Remaining files are deleted with the next snapshot or at the next start, because no manifest refers to them.
    }
  }

  /** Deletes the written files at once, to free space on a full disk. */
  async #discard(): Promise<void> {
    const { disk, directory } = this.#host;
    const manifest = `${directory}/${manifestName(this.#number)}`;
    if (await disk.exists(manifest)) {
      await disk.remove(manifest);
      // The manifest must be deleted first. A manifest without its pack would count as damage after a crash.
      await disk.syncDirectory(directory);
    }
    const packs = [...this.#newPacks.keys()].map((number) => this.#packPath(number));
    for (const path of [manifest + TEMPORARY, ...packs.flatMap((pack) => [pack + TEMPORARY, pack])]) {
      if (await disk.exists(path)) await disk.remove(path);
    }
  }

  #packPath(number: number): string {
    return `${this.#host.directory}/${packName(number)}`;
  }

  /** If a file cannot be linked, for example on a file system without hard links, its new pages are copied. */
  async #linkFiles(): Promise<void> {
    for (const [file, { pack, pages }] of this.#links) {
      const bytes = await file.linkAs(this.#packPath(pack)).catch(() => null);
      if (bytes === null) file.pack = 0;
      else this.#newPacks.set(pack, bytes);
      for (const { key, version, offset, length } of bytes === null ? pages : []) {
        this.#checkNotAborted();
        const kept = this.has(key, version) ? this.#host.base!.pages.get(key) : undefined;
        this.#pages.set(key, kept ?? (await this.#put(key, version, file.read(offset, length))));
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
    const { disk, fileBytes, newPackNumber } = this.#host;
    const kind = key.startsWith(BODY_PREFIX) ? 1 : 0;
    let pack = this.#filling[kind];
    if (pack === null || pack.bytes >= fileLimit(fileBytes, this.#written)) {
      const number = pack === null && kind === 0 ? this.#number : newPackNumber();
      await pack?.finish();
      this.#checkNotAborted();
      pack = new NewPack(disk, this.#packPath(number), number);
      this.#filling[kind] = pack;
    }
    const { length } = bytes;
    const page = { key, version, pack: pack.number, offset: pack.bytes, length, crc: crc32(bytes) };
    if (length > 0) this.#newPacks.set(pack.number, pack.bytes + length);
    this.#written += length;
    await pack.append(bytes);
    return page;
  }

  /**
   * Copies the used pages out of packs that are less than half used or expired, so that the packs can be deleted. The copies take at most half
   * of the free space. Returns the unused bytes of the packs that are left to the next snapshot.
   */
  async #copyFromSparsePacks(): Promise<number> {
    const { disk, directory, expiredUpTo } = this.#host;
    const sparse = this.#sparsePacks();
    if (sparse.length === 0) return 0;
    const buffered = this.#filling.reduce((sum, pack) => sum + (pack?.buffered ?? 0), 0);
    let room = ((await disk.freeBytes(directory)) - buffered) / 2;
    // Further snapshots would copy nothing either.
    if (sparse[0]!.used > room) return 0;
    let [copied, sparseBytes] = [0, 0];
    for (const { pack, pages, used, unused } of sparse) {
      room -= used;
      pages.sort((a, b) => b.offset - a.offset);
      while (room >= 0 && (copied < COPY_BYTES_MAX || pack <= expiredUpTo) && pages.length > 0) {
        const page = pages.pop()!;
        copied += page.length;
        this.#pages.set(page.key, await this.#put(page.key, page.version, await this.#host.readPage(page)));
      }
      if (pages.length > 0) sparseBytes += unused;
    }
    return sparseBytes;
  }

  #sparsePacks(): ReturnType<typeof sparsePacks> {
    const { base, expiredUpTo } = this.#host;
    const all = base === null ? [] : sparsePacks(this.#pages.values(), base.packs, expiredUpTo);
    return all.filter(({ pack }) => !this.#shared.has(pack));
  }

  #manifest(): Manifest {
    const packs = new Map<number, number>();
    let bytes = 0;
    for (const page of this.#pages.values()) {
      // An empty page needs no pack, and its pack may not exist.
      if (page.length === 0) continue;
      packs.set(page.pack, this.#newPacks.get(page.pack) ?? this.#host.base!.packs.get(page.pack)!);
      bytes += page.length;
    }
    return { number: this.#number, mark: this.#mark, pages: this.#pages, packs, bytes };
  }
}
