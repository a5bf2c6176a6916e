import { rm, rmdir } from 'node:fs/promises';
import { RESTORING } from '../../cluster/storage/data-directory.js';
import { readJson } from '../../cluster/storage/durable-file.js';
import { realDisk } from '../../cluster/storage/index.js';
import { BackupError } from './errors.js';

/** What a restore moves into the data directory before the file `identity`. */
const FOLDERS = ['blobs', 'notes', 'snapshots', 'wal'];
/** What an empty data directory may contain. */
const IGNORED = ['lock', 'lost+found'];

/** Name of the note with `RestoreOptions.origin`. */
export const ORIGIN_NOTE = 'restored';

const disk = realDisk();
const remove = (path: string): Promise<void> => rm(path, { recursive: true, force: true });

/** Deletes the data of a node from a folder. */
export async function removeNode(folder: string): Promise<void> {
  for (const name of ['identity', ...FOLDERS]) await remove(`${folder}/${name}`);
}

/** True if the restore `origin` has created the directory. False if no node has used it. Otherwise throws BackupError. */
export async function isRestored(dataDir: string, origin: string): Promise<boolean> {
  if (!(await disk.exists(`${dataDir}/identity`))) return false;
  const found = await readJson(disk, `${dataDir}/notes/${ORIGIN_NOTE}`);
  if (found === origin) return true;
  throw new BackupError(
    'CONFLICT',
    `${dataDir} has the data of a node, which ${found === null ? 'no restore has created' : `was restored from ${found}`}`,
    'nothing was restored; move the directory away, or start the node without a restore',
  );
}

/** Throws BackupError unless the directory is missing, is empty, or contains only the remains of an interrupted restore. */
export async function checkEmpty(dataDir: string): Promise<void> {
  const names = (await disk.exists(dataDir)) ? await disk.list(dataDir) : [];
  const allowed = names.includes(RESTORING) ? [...IGNORED, ...FOLDERS, RESTORING] : IGNORED;
  const other = names.find((name) => !allowed.includes(name));
  if (other === undefined) return;
  throw new BackupError(
    'CONFLICT',
    `${dataDir} is not empty: it contains "${other}"`,
    'nothing was changed; move the directory away, or name another one',
  );
}

/**
 * Lets `write` create a data directory in a folder inside `dataDir`, and then moves the result into `dataDir`, with its
 * identity last. A node does not start while that folder exists without an identity. After an error, `dataDir` is as before.
 */
export async function createDirectory<T>(dataDir: string, write: (folder: string) => Promise<T>): Promise<T> {
  const existed = await disk.exists(dataDir);
  const folder = `${dataDir}/${RESTORING}`;
  await disk.makeDirectory(dataDir);
  const lock = await disk.lock(`${dataDir}/lock`);
  try {
    await checkEmpty(dataDir);
    await disk.makeDirectory(folder);
    try {
      for (const name of FOLDERS) await remove(`${dataDir}/${name}`);
      for (const name of await disk.list(folder)) await remove(`${folder}/${name}`);
      const result = await write(folder);
      for (const name of [...FOLDERS, 'identity']) {
        await disk.rename(`${folder}/${name}`, `${dataDir}/${name}`);
        await disk.syncDirectory(dataDir);
      }
      return result;
    } catch (error) {
      await removeNode(dataDir);
      throw error;
    } finally {
      await remove(folder);
    }
  } finally {
    await lock.release();
    // Succeeds only for the empty directory of a failed restore.
    if (!existed) await rmdir(dataDir).catch(() => {});
  }
}
