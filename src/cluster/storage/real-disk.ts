import { constants, fdatasync, readSync, writev } from 'node:fs';
import * as fs from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { lengthOf } from '../../shared/common/parts.js';
import type { Disk, DiskFile } from './disk.js';
import { systemCode } from './errors.js';
import { lockPath } from './real-lock.js';
import { sharedSyncs } from './shared-syncs.js';
import { SyncThread } from './sync-thread.js';

const syncThread = new SyncThread();

class RealFile implements DiskFile {
  readonly path: string;
  readonly #handle: fs.FileHandle;

  constructor(path: string, handle: fs.FileHandle) {
    this.path = path;
    this.#handle = handle;
  }

  /** Even a small write runs on another thread, because it can hang with the disk. */
  async write(parts: readonly Uint8Array[], position: number): Promise<void> {
    let left = parts;
    let at = position;
    let total = lengthOf(parts);
    while (total > 0) {
      const written = await writeParts(this.#handle.fd, left, at);
      total -= written;
      if (total === 0) return;
      // A short write means that the device reported a problem. Writing the rest then fails with the actual error.
      at += written;
      left = skipBytes(left, written);
    }
  }

  async read(position: number, length: number): Promise<Uint8Array> {
    const buffer = Buffer.allocUnsafeSlow(length);
    let read = 0;
    while (read < length) {
      const { bytesRead } = await this.#handle.read(buffer, read, length - read, position + read);
      if (bytesRead === 0) break;
      read += bytesRead;
    }
    return read === length ? buffer : buffer.subarray(0, read);
  }

  readSync(position: number, target: Uint8Array): number {
    let read = 0;
    while (read < target.length) {
      const bytes = readSync(this.#handle.fd, target, read, target.length - read, position + read);
      if (bytes === 0) break;
      read += bytes;
    }
    return read;
  }

  sync(): Promise<void> {
    const { fd } = this.#handle;
    return new Promise((resolve, reject) => {
      fdatasync(fd, (error) => (error === null ? resolve() : reject(error)));
    });
  }

  writeAndSync(parts: readonly Uint8Array[], position: number): Promise<void> | null {
    return syncThread.write(this.#handle.fd, parts, position);
  }

  truncate(length: number): Promise<void> {
    return this.#handle.truncate(length);
  }

  async size(): Promise<number> {
    return (await this.#handle.stat()).size;
  }

  close(): Promise<void> {
    return this.#handle.close();
  }
}

/** Uses the callback API of `fs`. A write and sync with it takes a third less CPU time than with a `FileHandle`. */
function writeParts(fd: number, parts: readonly Uint8Array[], position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    writev(fd, parts, position, (error, written) => (error === null ? resolve(written) : reject(error)));
  });
}

function skipBytes(parts: readonly Uint8Array[], skip: number): Uint8Array[] {
  const out: Uint8Array[] = [];
  let left = skip;
  for (const part of parts) {
    if (left >= part.length) {
      left -= part.length;
    } else {
      out.push(part.subarray(left));
      left = 0;
    }
  }
  return out;
}

async function syncDirectory(path: string): Promise<void> {
  const handle = await fs.open(path, constants.O_RDONLY);
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/**
 * Creates a directory and its missing parents, and syncs the parent, because losing a directory in a power failure would lose all
 * synced files in it. The parent is synced even if the directory exists, because the process that created it may have been killed
 * before the sync. Directories further up need no sync, because each was made durable before its child was created.
 */
async function makeDirectory(path: string): Promise<void> {
  const parent = dirname(path);
  try {
    await fs.mkdir(path, { mode: 0o700 });
  } catch (error) {
    const code = systemCode(error);
    if (code === 'ENOENT' && parent !== path) {
      await makeDirectory(parent);
      return makeDirectory(path);
    }
    if (!(await isDirectory(path))) throw error;
    // The parent of a mount point may be read-only or not accessible to this user. It does not need a sync.
    return syncDirectory(parent).catch((refused) => {
      if (!UNSYNCABLE.has(systemCode(refused))) throw refused;
    });
  }
  await syncDirectory(parent);
}

const UNSYNCABLE: ReadonlySet<string> = new Set(['EACCES', 'EPERM', 'EROFS', 'EINVAL']);

async function isDirectory(path: string): Promise<boolean> {
  try {
    return (await fs.stat(path)).isDirectory();
  } catch {
    return false;
  }
}

/** Returns the machine's disk, accessed through Node's file API. */
export function realDisk(): Disk {
  return {
    async open(path, { create }) {
      const flags = constants.O_RDWR | (create ? constants.O_CREAT : 0);
      return new RealFile(path, await fs.open(path, flags, 0o600));
    },
    async exists(path) {
      try {
        await fs.stat(path);
        return true;
      } catch (error) {
        if (systemCode(error) === 'ENOENT') return false;
        throw error;
      }
    },
    async list(path) {
      return (await fs.readdir(path)).sort();
    },
    makeDirectory: (path) => makeDirectory(resolve(path)),
    rename: (from, to) => fs.rename(from, to),
    link: (from, to) => fs.link(from, to),
    remove: (path) => fs.unlink(path),
    syncDirectory: sharedSyncs(syncDirectory),
    lock: lockPath,
    async freeBytes(path) {
      const { bavail, bsize } = await fs.statfs(path);
      return bavail * bsize;
    },
  };
}
