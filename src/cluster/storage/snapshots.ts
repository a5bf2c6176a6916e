import { crc32 } from '../../shared/base/crc32.js';
import { invariant } from '../../shared/base/invariant.js';
import type { Log } from '../../shared/base/log.js';
import type { SnapshotMark } from '../consensus/types.js';
import { type Disk, type DiskFile, FILE_BYTES } from './disk.js';
import { readFile, TEMPORARY } from './durable-file.js';
import { diskError, StorageError } from './errors.js';
import {
  decodeManifest,
  type Manifest,
  manifestName,
  numberOf,
  type PageRef,
  packName,
  sparsePacks,
} from './snapshot-format.js';
import { type Finished, PackWriter } from './snapshot-writer.js';
import type {
  Damage,
  PackedPage,
  SnapshotInfo,
  SnapshotPage,
  SnapshotStore,
  SnapshotWriter,
} from './types.js';
import { WindowReader } from './window-reader.js';

export interface SnapshotOptions {
  readonly log: Log;
  /** Opens the newest snapshot with a readable manifest, even if some of its packs are missing or too short. */
  readonly salvage?: boolean;
  /** See `fileLimit`. Default: 64 MiB. */
  readonly fileBytes?: number;
}

const ADVICE =
  'the state cannot be restored from this snapshot, and the log entries before it were deleted: replace this node with ' +
  '"gearmesh cluster replace NODE"';

const WINDOWS_MAX = 16;

interface OpenPack {
  readonly file: DiskFile;
  readonly reader: WindowReader;
}

async function openPack(disk: Disk, path: string): Promise<OpenPack> {
  const file = await disk.open(path, { create: false });
  return { file, reader: new WindowReader(file, await file.size()) };
}

class PackedSnapshots implements SnapshotStore {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #log: SnapshotOptions['log'];
  #newest: Manifest | null;
  #damage: Damage | null;
  readonly #damagedKeys = new Set<string>();
  #hasSeenDamage = false;
  readonly #fileBytes: number;
  #finished: Finished;
  #lastNumber: number;
  /** See `WriterHost`. */
  #expiredUpTo = 0;
  #writer: SnapshotWriter | null = null;
  /** Open packs, by number. They are read by `pages`, and by a writer that copies pages out of them. */
  readonly #files = new Map<number, Promise<OpenPack>>();
  /** Packs that keep what they have read ahead, in the order of their last use. */
  readonly #recent = new Set<WindowReader>();
  #readers = 0;
  /** Removal of old files that the last reader has started; null: none. */
  #removing: Promise<void> | null = null;
  #closed = false;

  constructor(disk: Disk, directory: string, options: SnapshotOptions, found: FoundSnapshots) {
    this.#disk = disk;
    this.#directory = directory;
    this.#log = options.log;
    this.#fileBytes = options.fileBytes ?? FILE_BYTES;
    const { newest } = found;
    this.#newest = newest;
    const sparse = newest === null ? [] : sparsePacks(newest.pages.values(), newest.packs);
    this.#finished = {
      written: newest?.packs.get(newest.number) ?? 0,
      sparseBytes: sparse.reduce((sum, { unused }) => sum + unused, 0),
    };
    this.#damage = found.damage;
    this.#lastNumber = found.lastNumber;
  }

  get newest(): SnapshotInfo | null {
    if (this.#newest === null) return null;
    const { number, mark, bytes, pages } = this.#newest;
    const { written, sparseBytes } = this.#finished;
    return { number, mark, bytes, written, sparseBytes, pages: pages.size };
  }

  get damage(): Damage | null {
    return this.#damage;
  }

  async begin(mark: SnapshotMark): Promise<SnapshotWriter> {
    // The removal would also delete the pack of the new snapshot.
    while (this.#removing !== null) await this.#removing;
    this.#checkOpen();
    invariant(this.#writer === null, 'snapshots are written one at a time', {});
    this.#lastNumber++;
    const host = {
      disk: this.#disk,
      directory: this.#directory,
      base: this.#newest,
      damaged: this.#damagedKeys,
      fileBytes: this.#fileBytes,
      expiredUpTo: this.#expiredUpTo,
      mayShare: () => !this.#hasSeenDamage,
      newPackNumber: () => ++this.#lastNumber,
      readPage: (page: PageRef) => this.#readPage(page),
      finished: (manifest: Manifest, finished: Finished) => {
        if (host.expiredUpTo === this.#expiredUpTo && !finished.usesExpired) this.#expiredUpTo = 0;
        return this.#adopt(manifest, finished);
      },
      ended: () => {
        if (this.#writer === writer) this.#writer = null;
      },
    };
    const writer = new PackWriter(host, this.#lastNumber, mark);
    this.#writer = writer;
    return writer;
  }

  expire(): void {
    // A running snapshot can give further numbers to its packs, but has no deleted data to write into them.
    this.#expiredUpTo = ++this.#lastNumber;
  }

  get hasExpired(): boolean {
    return this.#expiredUpTo > 0;
  }

  async hasOldFiles(): Promise<boolean> {
    // A removal may have failed, or have been left to a writer that was then aborted.
    if (this.#readers === 0 && this.#writer === null && this.#removing === null) {
      this.#removing = this.#removeOld();
      await this.#removing;
      this.#removing = null;
    }
    const newest = this.#newest;
    const packs = (await this.#disk.list(this.#directory)).map((name) => numberOf('pack', name) ?? Infinity);
    await this.#disk.syncDirectory(this.#directory);
    return packs.some((pack) => pack < (newest?.number ?? 0) && !newest!.packs.has(pack));
  }

  async *pages(
    first = '',
    damaged?: (key: string) => void,
  ): AsyncIterable<SnapshotPage & { readonly place: PackedPage }> {
    this.#checkOpen();
    const manifest = this.#newest;
    if (manifest === null) return;
    this.#readers++;
    const head = manifest.pages.get(first);
    const all = new Set(head === undefined ? [] : [head]);
    for (const page of manifest.pages.values()) all.add(page);
    try {
      for (const page of all) {
        let bytes: Buffer;
        try {
          bytes = await this.#readPage(page);
        } catch (error) {
          if (damaged === undefined || !(await this.#isDamage(error, page))) throw error;
          damaged(page.key);
          continue;
        }
        const { key, version, pack, offset, length, crc } = page;
        yield {
          key,
          version,
          bytes,
          place: { pack, path: `${this.#directory}/${packName(pack)}`, offset, length, crc },
        };
      }
    } finally {
      this.#readers--;
      // If a newer snapshot was finished meanwhile, the old files were kept for this reader. The last reader removes them. If a
      // writer is active, the writer removes them when it finishes its snapshot.
      const idle = this.#readers === 0 && this.#writer === null && !this.#closed;
      if (idle && manifest !== this.#newest) {
        this.#removing = this.#removeOld();
        await this.#removing;
        this.#removing = null;
      }
    }
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    await this.#writer?.abort();
    this.#closed = true;
    try {
      await this.#closeFiles();
    } catch (error) {
      throw diskError('closing the snapshots', error);
    }
  }

  #checkOpen(): void {
    if (this.#closed) throw new StorageError('CLOSED', 'the snapshot store is closed');
  }

  async #readPage(page: PageRef): Promise<Buffer> {
    this.#checkOpen();
    if (page.length === 0) return Buffer.alloc(0);
    const path = `${this.#directory}/${packName(page.pack)}`;
    const reader = (await this.#open(page.pack, path)).reader;
    this.#recent.delete(reader);
    for (const oldest of this.#recent.add(reader)) {
      if (this.#recent.size <= WINDOWS_MAX) break;
      this.#recent.delete(oldest);
      oldest.release();
    }
    let bytes: Buffer;
    try {
      bytes = await reader.view(page.offset, page.length);
    } catch (error) {
      throw diskError(`reading ${path}`, error);
    }
    if (bytes.length === page.length && crc32(bytes) === page.crc) return bytes;
    this.#damagedKeys.add(page.key);
    this.#hasSeenDamage = true;
    this.#damage = {
      file: path,
      offset: page.offset,
      message: `the newest snapshot is damaged at ${path}, byte ${page.offset}: ${ADVICE}`,
    };
    this.#log.error('snapshot.damaged', {}, this.#damage.message);
    throw new StorageError('DAMAGED', this.#damage.message);
  }

  /** True for a damaged page or a missing pack. Any other error comes from the disk. */
  async #isDamage(error: unknown, { pack }: PageRef): Promise<boolean> {
    if (error instanceof StorageError && error.code === 'DAMAGED') return true;
    return !(await this.#disk.exists(`${this.#directory}/${packName(pack)}`));
  }

  #open(pack: number, path: string): Promise<OpenPack> {
    let opened = this.#files.get(pack);
    if (opened === undefined) {
      opened = openPack(this.#disk, path).catch((error) => {
        this.#files.delete(pack);
        throw diskError(`reading ${path}`, error);
      });
      this.#files.set(pack, opened);
    }
    return opened;
  }

  async #adopt(manifest: Manifest, finished: Finished): Promise<void> {
    this.#finished = finished;
    this.#newest = manifest;
    this.#damage = null;
    this.#damagedKeys.clear();
    if (this.#readers === 0) await this.#removeOld();
  }

  /** Deletes files that the newest snapshot does not need. If this fails, unused files remain on the disk. */
  async #removeOld(): Promise<void> {
    try {
      await this.#closeFiles();
      await removeOthers(this.#disk, this.#directory, this.#newest);
    } catch (error) {
      this.#log.warn('snapshot.removal_failed', {}, diskError('removing old snapshots', error).message);
    }
  }

  async #closeFiles(): Promise<void> {
    const opened = [...this.#files.values()];
    this.#files.clear();
    this.#recent.clear();
    for (const one of await Promise.allSettled(opened)) {
      if (one.status === 'fulfilled') await one.value.file.close();
    }
  }
}

/** Deletes all manifests and packs except those of `keep`, manifests first. */
async function removeOthers(disk: Disk, directory: string, keep: Manifest | null): Promise<void> {
  for (const name of await disk.list(directory)) {
    const manifest = numberOf('manifest', name);
    const pack = numberOf('pack', name);
    const old =
      (manifest !== null && manifest !== keep?.number) || (pack !== null && keep?.packs.has(pack) !== true);
    if (old) await disk.remove(`${directory}/${name}`);
  }
  await disk.syncDirectory(directory);
}

interface FoundSnapshots {
  readonly newest: Manifest | null;
  readonly damage: Damage | null;
  /** Highest number in any file name. */
  readonly lastNumber: number;
}

async function findSnapshots(disk: Disk, directory: string, salvage: boolean): Promise<FoundSnapshots> {
  const names = await disk.list(directory);
  const numbers = names
    .map((name) => numberOf('manifest', name) ?? numberOf('pack', name) ?? 0)
    .sort((a, b) => a - b);
  const lastNumber = numbers.at(-1) ?? 0;
  const manifests = names.map((name) => numberOf('manifest', name)).filter((number) => number !== null);
  let damage: Damage | null = null;
  for (const number of manifests.sort((a, b) => b - a)) {
    const path = `${directory}/${manifestName(number)}`;
    const manifest = decodeManifest((await readFile(disk, path)) ?? Buffer.alloc(0), number);
    if (manifest === null) {
      damage ??= { file: path, offset: 0, message: `the snapshot manifest ${path} is damaged: ${ADVICE}` };
      continue;
    }
    const shortPack = salvage ? null : await firstShortPack(disk, directory, manifest);
    if (shortPack === null) return { newest: manifest, damage, lastNumber };
    damage ??= {
      file: shortPack,
      offset: 0,
      message: `${shortPack}, which belongs to the newest snapshot, is missing or too short: ${ADVICE}`,
    };
  }
  return { newest: null, damage, lastNumber };
}

async function firstShortPack(disk: Disk, directory: string, manifest: Manifest): Promise<string | null> {
  for (const [number, bytes] of manifest.packs) {
    const path = `${directory}/${packName(number)}`;
    if (!(await disk.exists(path))) return path;
    const file = await disk.open(path, { create: false });
    const size = await file.size();
    await file.close();
    if (size < bytes) return path;
  }
  return null;
}

/**
 * Opens the snapshots in `directory`, which is created if it is missing. Deletes the files that the newest snapshot does not
 * need. If there is damage, it deletes only temporary files. `newest` is then the newest readable snapshot or null, and `damage`
 * describes the problem.
 */
export async function openSnapshots(
  disk: Disk,
  directory: string,
  options: SnapshotOptions,
): Promise<SnapshotStore> {
  try {
    await disk.makeDirectory(directory);
    for (const name of await disk.list(directory)) {
      if (name.endsWith(TEMPORARY)) await disk.remove(`${directory}/${name}`);
    }
    const found = await findSnapshots(disk, directory, options.salvage === true);
    // A killed process may have left the name of the newest snapshot unsynced. It must be durable before other files are
    // deleted.
    await disk.syncDirectory(directory);
    if (found.damage !== null) options.log.error('snapshot.damaged', {}, found.damage.message);
    else await removeOthers(disk, directory, found.newest);
    return new PackedSnapshots(disk, directory, options, found);
  } catch (error) {
    throw diskError(`opening the snapshots in ${directory}`, error);
  }
}
