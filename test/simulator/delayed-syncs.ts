import type { Disk, DiskFile } from '../../src/cluster/storage/index.js';
import type { World } from './world.js';

/** Delay of the real sync with the planted bug, in virtual milliseconds. */
const SYNC_DELAY_MS = 30;

/**
 * A disk whose writes and syncs of log files return at once and take effect later, in order. A power loss thus removes only
 * the end of the log, so the log looks intact afterwards.
 */
export function withDelayedSyncs(disk: Disk, world: World): Disk {
  let lastOperation: Promise<unknown> = Promise.resolve();
  const defer = (work: () => Promise<unknown>): Promise<void> => {
    // Errors are ignored, because the call has already returned.
    lastOperation = lastOperation.then(work).catch(() => {});
    return Promise.resolve();
  };
  const after = <T>(work: () => Promise<T>): Promise<T> => lastOperation.then(work);
  const wrap = (file: DiskFile, waiting: { at: number; bytes: Buffer }[] = []): DiskFile => ({
    path: file.path,
    write: (parts, position) => {
      const bytes = Buffer.concat(parts as Uint8Array[]);
      waiting.push({ at: position, bytes });
      return defer(() => file.write([bytes], position).finally(() => waiting.shift()));
    },
    read: (position, length) => after(() => file.read(position, length)),
    readSync: (position, target) => {
      let end = file.readSync(position, target);
      // A reader sees pending writes, as from a page cache.
      for (const { at, bytes } of waiting) {
        const from = Math.max(position, at);
        const to = Math.min(position + target.length, at + bytes.length);
        if (from >= to) continue;
        target.set(bytes.subarray(from - at, to - at), from - position);
        end = Math.max(end, to - position);
      }
      return end;
    },
    sync: () => defer(() => world.sleep(SYNC_DELAY_MS).then(() => file.sync())),
    truncate: (length) => after(() => file.truncate(length)),
    size: () => after(() => file.size()),
    close: () => defer(() => file.close()),
  });
  return {
    open: (path, options) =>
      disk.open(path, options).then((file) => (path.includes('/wal/') ? wrap(file) : file)),
    exists: (path) => disk.exists(path),
    list: (path) => disk.list(path),
    makeDirectory: (path) => disk.makeDirectory(path),
    link: (from, to) => disk.link(from, to),
    rename: (from, to) => after(() => disk.rename(from, to)),
    remove: (path) => after(() => disk.remove(path)),
    syncDirectory: (path) => after(() => disk.syncDirectory(path)),
    lock: (path) => disk.lock(path),
    freeBytes: (path) => disk.freeBytes(path),
  };
}
