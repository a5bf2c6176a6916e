import { type Archive, noBackup } from './archive.js';
import { type Base, readCatalog } from './catalog.js';
import { UNFINISHED } from './folder-store.js';
import { indexOfLogBlob, LOG, LOG_BLOBS, manifestName } from './names.js';
import type { StoredFile } from './store.js';

/** An incomplete base or file counts as abandoned when it has not been written to for this time. */
const ABANDONED_MS = 86_400_000;

export interface Pruned {
  readonly bases: number;
  readonly files: number;
  readonly bytes: number;
  readonly kept: readonly Base[];
}

/**
 * Deletes what no restore to a time from `since` (wall ms) on needs. The newest base always stays. Refuses a store with a
 * damaged base, because an older base may have to replace it.
 *
 * Other processes can write meanwhile: a base shares no file with another one, and only the log before a complete base is deleted.
 */
export async function prune(archive: Archive, since: number, isDryRun: boolean): Promise<Pruned> {
  const { store } = archive;
  const { bases, runs, damage, baseFiles } = await readCatalog(archive);
  if (damage.length > 0) throw damage[0];
  if (bases.length === 0) throw noBackup(store);
  const online = bases.filter((base) => !base.isOffline);
  const covering = bases.findLast(({ time, until }) => time <= since && until >= since);
  // A running `follow` continues the newest base that was read from the cluster.
  const needed = [covering, bases.at(-1), online.at(-1)];
  const kept = bases.filter((base) => base.time > since || needed.includes(base));
  const old = bases.filter((base) => !kept.includes(base));
  const indexes = kept.filter((base) => !base.isOffline).map((base) => base.index);
  const keptIndex = indexes.length === 0 ? -1 : Math.min(...indexes);

  const isAbandoned = (file: StoredFile): boolean => file.modified < Date.now() - ABANDONED_MS;
  const complete = new Set(bases.map((base) => base.name));
  const manifests = new Set(old.map((base) => manifestName(base.name)));
  const logBlobs = await store.list(LOG_BLOBS);
  const files = [
    ...old.flatMap((base) => baseFiles.get(base.name)!),
    ...[...baseFiles].flatMap(([name, all]) => (!complete.has(name) && all.every(isAbandoned) ? all : [])),
    // A file without entries, right after a base, extends the time of that base.
    ...runs.flatMap((run) => run.files.filter(({ first, last }) => first <= keptIndex && last <= keptIndex)),
    ...logBlobs.filter(({ name }) => (indexOfLogBlob(name) ?? Number.POSITIVE_INFINITY) <= keptIndex),
    ...[...logBlobs, ...(await store.list(LOG))].filter(
      (file) => UNFINISHED.test(file.name) && isAbandoned(file),
    ),
  ];
  if (!isDryRun) {
    // After an interruption, the rest of a base without its manifest is not mistaken for a backup.
    await store.remove([...manifests]);
    await store.remove(files.map((file) => file.name).filter((name) => !manifests.has(name)));
  }
  return {
    bases: old.length,
    files: files.length,
    bytes: files.reduce((sum, file) => sum + file.bytes, 0),
    kept,
  };
}
