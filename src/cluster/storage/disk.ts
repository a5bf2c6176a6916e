/**
 * Disk interface of storage, implemented by the machine's disk, by an in-memory disk that simulates crashes, and by the
 * simulator.
 */

/**
 * Number of written bytes after which a large file is synced while it is still being written. A single large sync at the end
 * would delay the syncs of the log.
 */
export const SYNC_BYTES = 8 * 1024 * 1024;

/** Size at which a new spill file or pack is started. A file is freed as a whole, so it must be small compared with the disk. */
export const FILE_BYTES = 64 * 1024 * 1024;

/** Returns the size of a file, given the configured one. Small files grow with their total size, because each is kept open. */
export function fileLimit(fileBytes: number, totalBytes: number): number {
  return Math.min(FILE_BYTES, Math.max(fileBytes, totalBytes / 64));
}

export interface DiskFile {
  readonly path: string;
  /**
   * Writes all parts one after the other at `position`. Resolves when the operating system has the data, before it is
   * durable.
   */
  write(parts: readonly Uint8Array[], position: number): Promise<void>;
  /** Reads up to `length` bytes into a new buffer; fewer at the end of the file. */
  read(position: number, length: number): Promise<Uint8Array>;
  /**
   * Reads synchronously into `target`, up to the end of the file, and returns the number of bytes read. For callers that
   * cannot await.
   */
  readSync(position: number, target: Uint8Array): number;
  /** Makes written data durable (fdatasync). After a rejection it is unknown which data is on disk. */
  sync(): Promise<void>;
  /** A quicker way to `write` and then `sync`. Returns null and does nothing if it is not available now. */
  writeAndSync?(parts: readonly Uint8Array[], position: number): Promise<void> | null;
  truncate(length: number): Promise<void>;
  size(): Promise<number>;
  close(): Promise<void>;
}

export interface DiskLock {
  release(): Promise<void>;
}

export interface Disk {
  /** Opens a file for reading and writing. `create` creates it if it is missing. */
  open(path: string, options: { create: boolean }): Promise<DiskFile>;
  exists(path: string): Promise<boolean>;
  /** Returns the names in the directory, sorted. */
  list(path: string): Promise<string[]>;
  /** Creates the directory and missing parents, durably. */
  makeDirectory(path: string): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Gives a file the further name `to`, which must not exist. Some file systems reject this. */
  link(from: string, to: string): Promise<void>;
  remove(path: string): Promise<void>;
  /** Makes created, renamed and removed names in this directory durable. */
  syncDirectory(path: string): Promise<void>;
  /**
   * Locks a path for one process on this machine. The operating system releases the lock when the process ends. Rejects if
   * the path is locked.
   */
  lock(path: string): Promise<DiskLock>;
  /** Returns the free space for files below this directory, in bytes. */
  freeBytes(path: string): Promise<number>;
}
