/**
 * Lock for one process per path. The kernel releases it when the process ends, whatever the cause. Node has no flock, so:
 *
 * - macOS and the BSDs take the lock when the file is opened (O_EXLOCK).
 * - Linux uses two listening sockets. The first has an abstract name made from the device and inode of the directory. The
 *   kernel gives a name to one process only and frees it with the process, without races or leftovers, but only within one
 *   network namespace. The second is a socket file next to the data, which also detects a second container with the same
 *   volume: a connection to it succeeds while its process exists, even if stopped. If the connection is refused, the
 *   process is gone and the file is replaced.
 */
import { constants } from 'node:fs';
import * as fs from 'node:fs/promises';
import { connect, createServer, type Server } from 'node:net';
import { basename, dirname } from 'node:path';
import type { DiskLock } from './disk.js';
import { diskError, StorageError, systemCode } from './errors.js';

/** From <fcntl.h> of macOS and the BSDs. Node does not export it. */
const O_EXLOCK = 0x20;

/** Open directories of held locks. The references prevent the garbage collector from closing them. */
const openDirectories = new Set<fs.FileHandle>();

export function lockPath(path: string): Promise<DiskLock> {
  return process.platform === 'linux' ? lockBySockets(path) : lockByOpening(path);
}

function lockedError(path: string): StorageError {
  return new StorageError(
    'LOCKED',
    `${dirname(path)} is in use by another process: stop that process, or start this node with another data directory`,
  );
}

async function lockByOpening(path: string): Promise<DiskLock> {
  try {
    const flags = constants.O_RDWR | constants.O_CREAT | constants.O_NONBLOCK | O_EXLOCK;
    const handle = await fs.open(path, flags, 0o600);
    return { release: () => handle.close() };
  } catch (error) {
    if (systemCode(error) === 'EAGAIN' || systemCode(error) === 'EWOULDBLOCK') throw lockedError(path);
    throw diskError(`locking ${path}`, error);
  }
}

async function lockBySockets(path: string): Promise<DiskLock> {
  const folder = dirname(path);
  // A socket address has at most 107 bytes. The path through the open directory is short, however long the real path is.
  const directory = await fs.open(folder, constants.O_RDONLY | constants.O_DIRECTORY).catch((error) => {
    throw diskError(`opening ${folder}`, error);
  });
  let abstract: Server | null = null;
  try {
    const { dev, ino } = await directory.stat({ bigint: true });
    try {
      abstract = await listen(`\0gearmesh-lock-${dev}-${ino}-${basename(path).slice(0, 32)}`);
    } catch (error) {
      if (systemCode(error) === 'EADDRINUSE') throw lockedError(path);
      throw diskError(`locking ${path}`, error);
    }
    const socketFile = await listenOnFile(path, `/proc/self/fd/${directory.fd}/${basename(path)}`);
    const guard = abstract;
    openDirectories.add(directory);
    return {
      async release() {
        if (socketFile !== null) await close(socketFile);
        await close(guard);
        // The directory is closed last. Closing the socket removes the socket file, and the path of that file contains the
        // directory's descriptor.
        openDirectories.delete(directory);
        await directory.close();
      },
    };
  } catch (error) {
    if (abstract !== null) await close(abstract);
    await directory.close();
    throw error;
  }
}

/** Returns null if the file system does not support sockets. Then only the abstract name protects the directory. */
async function listenOnFile(path: string, address: string): Promise<Server | null> {
  if (await isListening(address)) throw lockedError(path);
  await fs.rm(path, { force: true });
  try {
    return await listen(address);
  } catch (error) {
    if (systemCode(error) === 'EADDRINUSE') throw lockedError(path);
    return null;
  }
}

function isListening(address: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(address);
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', (error) => {
      // EAGAIN means that the process exists and its queue of connections is full.
      resolve(systemCode(error) === 'EAGAIN');
    });
  });
}

function listen(address: string): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', reject);
    // `exclusive` prevents a Node cluster from sharing the handle between its workers.
    server.listen({ path: address, exclusive: true }, () => {
      server.off('error', reject);
      server.on('error', () => {}); // a failed accept does not release the lock
      server.unref();
      resolve(server);
    });
  });
}

function close(server: Server): Promise<void> {
  return new Promise((resolve) => server.close(() => resolve()));
}
