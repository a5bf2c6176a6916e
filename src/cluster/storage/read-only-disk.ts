import type { Disk, DiskFile } from './disk.js';

/**
 * Wraps a disk so that writes, syncs, renames and removals do nothing and no file is created. With this wrapper, code that
 * normally repairs data while reading it leaves the disk unchanged.
 */
export function readOnlyDisk(disk: Disk): Disk {
  const nothing = (): Promise<void> => Promise.resolve();
  const readOnly = (file: DiskFile): DiskFile => ({
    path: file.path,
    write: nothing,
    read: (position, length) => file.read(position, length),
    readSync: (position, target) => file.readSync(position, target),
    sync: nothing,
    truncate: nothing,
    size: () => file.size(),
    close: () => file.close(),
  });
  return {
    open: async (path) => readOnly(await disk.open(path, { create: false })),
    exists: (path) => disk.exists(path),
    list: async (path) => ((await disk.exists(path)) ? disk.list(path) : []),
    makeDirectory: nothing,
    rename: nothing,
    link: nothing,
    remove: nothing,
    syncDirectory: nothing,
    lock: (path) => disk.lock(path),
    freeBytes: (path) => disk.freeBytes(path),
  };
}
