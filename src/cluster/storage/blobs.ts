import { invariant } from '../../shared/base/invariant.js';
import {
  BLOB_CHUNK_BYTES,
  type BlobHeader,
  blobName,
  chunkAt,
  chunkContent,
  chunkCount,
  chunkLength,
  decodeHeader,
  encodeChecksum,
  encodeHeader,
  fileBytes,
  HEADER_BYTES,
  parseBlobName,
  storedLength,
} from './blob-format.js';
import { type Disk, type DiskFile, SYNC_BYTES } from './disk.js';
import { TEMPORARY } from './durable-file.js';
import { diskError, StorageError, systemCode } from './errors.js';

/** Number of files whose size a start checks at the same time. */
const CHECKS_AT_ONCE = 8;

/** Reads a complete or partially written blob in chunks of `BLOB_CHUNK_BYTES`. */
export interface BlobReader {
  readonly id: string;
  /** Number of readable chunks. */
  readonly chunks: number;
  /** Returns the content of a chunk. Rejects with `DAMAGED` if the checksum does not match. */
  read(number: number): Promise<Uint8Array>;
  close(): Promise<void>;
}

/** Complete blob. */
export interface StoredBlob extends BlobReader {
  /** Size of the content in bytes. */
  readonly size: number;
  /** SHA-256 digest of the content. */
  readonly digest: Uint8Array;
  /** Joins up to `count` chunks. Default: one. */
  read(number: number, count?: number): Promise<Uint8Array>;
}

/** Blob that is being written. Calls must not overlap. After a rejected call the caller must call `discard`. */
export interface BlobDraft extends BlobReader {
  /** Size of the content written so far, in bytes. */
  readonly size: number;
  /**
   * Appends chunks of `BLOB_CHUNK_BYTES` with one write. Only the last chunk of the blob may be shorter, and it must not be empty.
   * The chunks must not change until the promise resolves.
   */
  append(...chunks: Uint8Array[]): Promise<void>;
  /** Completes the blob. It is durable under its final name when the promise resolves, and stays readable until `close`. */
  seal(digest: Uint8Array): Promise<void>;
  /** Deletes the blob, sealed or not. */
  discard(): Promise<void>;
}

/** Blobs on disk. Complete blobs are found by their id. */
export interface BlobStore {
  /** Number of complete blobs. */
  readonly count: number;
  /** Total size of the content of complete blobs, in bytes. */
  readonly bytes: number;
  /** Blobs whose files were too short when the store was opened. Their first chunks may be intact. */
  readonly shortened: ReadonlySet<string>;
  ids(): Iterable<string>;
  /** As `ids`, with the blobs whose removal has failed. All earlier removals are then durable. */
  idsOnDisk(): Promise<string[]>;
  has(id: string): boolean;
  /** True if a blob with this id is being written. */
  writes(id: string): boolean;
  /**
   * Starts a blob. `id` has 32 lower-case hex digits. No other draft may have this id, and a stored blob may have it only if
   * `replaces` is true. A replaced blob stays until the new one is sealed.
   */
  begin(id: string, replaces?: boolean): Promise<BlobDraft>;
  /**
   * Returns null if the blob is not found. Rejects with `MISMATCH` if the stored blob has another size or digest, and with
   * `DAMAGED` if its header is not readable.
   */
  open(header: BlobHeader): Promise<StoredBlob | null>;
  /** Deletes a blob. Readers that have opened it can continue. */
  remove(id: string): Promise<void>;
}

class OpenBlob implements StoredBlob {
  readonly id: string;
  readonly size: number;
  readonly digest: Uint8Array;
  readonly #file: DiskFile;

  constructor(file: DiskFile, header: BlobHeader) {
    this.#file = file;
    this.id = header.id;
    this.size = header.size;
    this.digest = header.digest;
  }

  get chunks(): number {
    return chunkCount(this.size);
  }

  read(number: number, count = 1): Promise<Uint8Array> {
    return readChunk(this.#file, this.id, number, chunkLength(this.size, number, count));
  }

  close(): Promise<void> {
    return closeFile(this.#file);
  }
}

async function readChunk(file: DiskFile, id: string, number: number, length: number): Promise<Uint8Array> {
  let stored: Uint8Array;
  try {
    stored = await file.read(chunkAt(number), storedLength(length));
  } catch (error) {
    throw diskError(`reading ${file.path}`, error);
  }
  const content = chunkContent(id, number, stored, length);
  if (content !== null) return content;
  throw new StorageError('DAMAGED', `${file.path} is damaged in chunk ${number}`);
}

async function closeFile(file: DiskFile): Promise<void> {
  try {
    await file.close();
  } catch (error) {
    throw diskError(`closing ${file.path}`, error);
  }
}

class Draft implements BlobDraft {
  readonly id: string;
  readonly #host: DraftHost;
  readonly #file: DiskFile;
  #path: string;
  #size = 0;
  #unsynced = 0;
  #sealed = false;
  #sealing: Promise<void> = Promise.resolve();
  #discarded = false;
  #closed = false;

  constructor(host: DraftHost, id: string, file: DiskFile) {
    this.#host = host;
    this.id = id;
    this.#file = file;
    this.#path = file.path;
  }

  get size(): number {
    return this.#size;
  }

  get chunks(): number {
    return chunkCount(this.#size);
  }

  async append(...chunks: Uint8Array[]): Promise<void> {
    const parts: Uint8Array[] = [];
    let size = this.#size;
    for (const chunk of chunks) {
      const fits = size % BLOB_CHUNK_BYTES === 0 && chunk.length > 0;
      invariant(fits, 'only the last chunk may be shorter, and none is empty', { size, chunk: chunk.length });
      parts.push(encodeChecksum(this.id, size / BLOB_CHUNK_BYTES, chunk), chunk);
      size += chunk.length;
    }
    try {
      await this.#file.write(parts, chunkAt(this.chunks));
      this.#unsynced += size - this.#size;
      this.#size = size;
      if (this.#unsynced < SYNC_BYTES) return;
      this.#unsynced = 0;
      await this.#file.sync();
    } catch (error) {
      throw diskError(`writing ${this.#file.path}`, error);
    }
  }

  read(number: number): Promise<Uint8Array> {
    return readChunk(this.#file, this.id, number, chunkLength(this.#size, number));
  }

  seal(digest: Uint8Array): Promise<void> {
    const sealing = this.#seal(digest);
    this.#sealing = sealing.catch(() => {});
    return sealing;
  }

  async #seal(digest: Uint8Array): Promise<void> {
    const { disk, directory } = this.#host;
    const name = blobName(this.id, this.#size);
    try {
      await this.#file.write([encodeHeader({ id: this.id, size: this.#size, digest })], 0);
      await this.#file.sync();
      await this.#host.removal(this.id);
      await disk.rename(this.#file.path, `${directory}/${name}`);
      this.#path = `${directory}/${name}`;
      await disk.syncDirectory(directory);
    } catch (error) {
      throw diskError(`sealing ${this.#file.path}`, error);
    }
    this.#sealed = true;
    this.#host.sealed(this.id, this.#size);
  }

  async discard(): Promise<void> {
    if (this.#discarded) return;
    this.#discarded = true;
    await this.#sealing;
    await this.close();
    if (this.#sealed) {
      await this.#host.remove(this.id);
      return;
    }
    try {
      await this.#host.disk.remove(this.#path);
    } catch (error) {
      throw diskError(`removing ${this.#path}`, error);
    } finally {
      this.#host.ended(this.id);
    }
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    await closeFile(this.#file);
  }
}

interface DraftHost {
  readonly disk: Disk;
  readonly directory: string;
  /** Resolves when a pending removal of an earlier blob with this id has ended. */
  removal(id: string): Promise<void>;
  sealed(id: string, size: number): void;
  /** Called when the draft was discarded before it was sealed. */
  ended(id: string): void;
  remove(id: string): Promise<void>;
}

class BlobFiles implements BlobStore {
  readonly shortened: ReadonlySet<string>;
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #sizes: Map<string, number>;
  #bytes = 0;
  readonly #drafts = new Set<string>();
  /** Pending removals by blob id. A new blob with the same id waits for them. */
  readonly #removals = new Map<string, Promise<void>>();

  constructor(disk: Disk, directory: string, sizes: Map<string, number>, shortened: ReadonlySet<string>) {
    this.shortened = shortened;
    this.#disk = disk;
    this.#directory = directory;
    this.#sizes = sizes;
    for (const size of sizes.values()) this.#bytes += size;
  }

  get count(): number {
    return this.#sizes.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  ids(): Iterable<string> {
    return this.#sizes.keys();
  }

  async idsOnDisk(): Promise<string[]> {
    await Promise.all(this.#removals.values());
    const names = await this.#disk.list(this.#directory);
    await this.#disk.syncDirectory(this.#directory);
    return names.flatMap((name) => parseBlobName(name)?.id ?? []);
  }

  has(id: string): boolean {
    return this.#sizes.has(id);
  }

  writes(id: string): boolean {
    return this.#drafts.has(id);
  }

  async begin(id: string, replaces = false): Promise<BlobDraft> {
    const free = !this.#drafts.has(id) && (replaces || !this.#sizes.has(id));
    invariant(free, 'the id of a new blob is not in use, except by a stored blob that it replaces', { id });
    this.#drafts.add(id);
    const path = `${this.#directory}/${id}${TEMPORARY}`;
    try {
      await this.#removals.get(id);
      const file = await this.#disk.open(path, { create: true });
      await file.truncate(0);
      const host: DraftHost = {
        disk: this.#disk,
        directory: this.#directory,
        removal: (removed) => this.#removals.get(removed) ?? Promise.resolve(),
        sealed: (sealed, size) => {
          this.#drafts.delete(sealed);
          this.#removeReplaced(sealed, size);
          this.#sizes.set(sealed, size);
          this.#bytes += size;
        },
        ended: (ended) => this.#drafts.delete(ended),
        remove: (removed) => this.remove(removed),
      };
      return new Draft(host, id, file);
    } catch (error) {
      this.#drafts.delete(id);
      throw diskError(`writing ${path}`, error);
    }
  }

  async open(header: BlobHeader): Promise<StoredBlob | null> {
    const { id, size, digest } = header;
    const stored = this.#sizes.get(id);
    if (stored === undefined) return null;
    const path = `${this.#directory}/${blobName(id, stored)}`;
    let file: DiskFile | null = null;
    try {
      file = await this.#disk.open(path, { create: false });
      const found = decodeHeader(await file.read(0, HEADER_BYTES));
      if (found?.id !== id || found.size !== stored) {
        throw new StorageError('DAMAGED', `the header of ${path} is damaged`);
      }
      if (found.size !== size || Buffer.compare(found.digest, digest) !== 0) {
        throw new StorageError('MISMATCH', `${path} has a different size or digest than requested`);
      }
      return new OpenBlob(file, header);
    } catch (error) {
      await file?.close().catch(() => {});
      // The blob was removed while it was being opened.
      if (!this.#sizes.has(id)) return null;
      if (systemCode(error) === 'ENOENT') throw new StorageError('DAMAGED', `${path} is missing`);
      throw diskError(`reading ${path}`, error);
    }
  }

  remove(id: string): Promise<void> {
    const size = this.#sizes.get(id);
    if (size === undefined) return Promise.resolve();
    this.#forget(id);
    const path = `${this.#directory}/${blobName(id, size)}`;
    // The directory is not synced. If the file reappears after a crash, the next start finds it, and it is removed again.
    const removal = this.#disk.remove(path).catch((error: unknown) => {
      throw diskError(`removing ${path}`, error);
    });
    const settled = removal.catch(() => {});
    this.#removals.set(id, settled);
    void settled.then(() => {
      if (this.#removals.get(id) === settled) this.#removals.delete(id);
    });
    return removal;
  }

  /** Removes the file of the replaced blob if it has another size and therefore another name. */
  #removeReplaced(id: string, size: number): void {
    const before = this.#sizes.get(id);
    if (before === undefined) return;
    this.#forget(id);
    // A crash may leave both files. If the next start selects the old one, `open` rejects it.
    if (before !== size) this.#disk.remove(`${this.#directory}/${blobName(id, before)}`).catch(() => {});
  }

  #forget(id: string): void {
    const size = this.#sizes.get(id);
    if (size !== undefined && this.#sizes.delete(id)) this.#bytes -= size;
  }
}

/** Opens the blobs in `directory`, which is created if it is missing. Removes partially written blobs. */
export async function openBlobs(disk: Disk, directory: string): Promise<BlobStore> {
  try {
    await disk.makeDirectory(directory);
    const sizes = new Map<string, number>();
    for (const name of await disk.list(directory)) {
      const blob = parseBlobName(name);
      if (blob !== null) sizes.set(blob.id, blob.size);
      else if (name.endsWith(TEMPORARY)) await disk.remove(`${directory}/${name}`);
    }
    // If the previous process was killed, its last renames may not be durable yet. After this sync the blobs count as sealed.
    await disk.syncDirectory(directory);
    return new BlobFiles(disk, directory, sizes, await findShortened(disk, directory, sizes));
  } catch (error) {
    throw diskError(`opening the blobs in ${directory}`, error);
  }
}

/** Without this check, such a file would count as a copy until its blob is read. */
async function findShortened(
  disk: Disk,
  directory: string,
  sizes: ReadonlyMap<string, number>,
): Promise<Set<string>> {
  const shortened = new Set<string>();
  const left = sizes.entries();
  const check = async (): Promise<void> => {
    for (const [id, size] of left) {
      const found = await disk
        .open(`${directory}/${blobName(id, size)}`, { create: false })
        .then((file) => file.size().finally(() => file.close()))
        // One unreadable file must not prevent the start. A read of the blob reports it.
        .catch(() => Infinity);
      if (found < fileBytes(size)) shortened.add(id);
    }
  };
  await Promise.all(Array.from({ length: CHECKS_AT_ONCE }, check));
  return shortened;
}
