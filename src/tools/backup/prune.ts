import { type Archive, noBackup } from './archive.js';
import { type Base, type Catalog, readCatalog } from './catalog.js';
import { Chain } from './chain.js';
import { Damage, lostBlobsOf, orDamage } from './errors.js';
import { baseOfFile, indexOfLogBlob, LOG, LOG_BLOBS, manifestName, UNFINISHED } from './names.js';
import type { StoredFile } from './store.js';

/** An incomplete base or file counts as abandoned when it has not been written to for this time. */
const ABANDONED_MS = 86_400_000;

export interface Pruned {
  readonly bases: number;
  readonly files: number;
  readonly bytes: number;
  readonly kept: readonly Base[];
  /** Damage of bases that stay. */
  readonly damage: readonly Damage[];
}

/**
 * Deletes what no restore to a time from `since` (wall ms) on needs. The newest intact base always stays. A base replaces
 * older ones only after all its files were read.
 *
 * Other processes can write meanwhile: a base shares no file with another one, and only the log before a complete base is deleted.
 */
export async function prune(archive: Archive, since: number, isDryRun: boolean): Promise<Pruned> {
  const { store } = archive;
  const catalog = await readCatalog(archive);
  const { bases, runs, losses, baseFiles } = catalog;
  // Each checked base stays: it is needed, or no newer base can replace it.
  const checked = new Map<Base, boolean | Damage>();
  const damage = (): Damage[] => [...checked.values()].filter((found) => found instanceof Damage);
  const newestIntact = async (among: readonly Base[], needsLog = false): Promise<Base | undefined> => {
    for (const base of among.toReversed()) {
      const found = checked.get(base) ?? (await orDamage(check(archive, catalog, base)));
      checked.set(base, found);
      if (found === true || (found === false && !needsLog)) return base;
    }
    return undefined;
  };
  const newest = await newestIntact(bases);
  if (newest === undefined) throw damage()[0] ?? losses[0]?.error ?? noBackup(store);
  // An older base may have the last copy of a payload.
  for (const id of newest.lostBlobs)
    await newestIntact(bases.filter(({ lostBlobs }) => !lostBlobs.includes(id)));
  // A running `follow` continues the newest base that was read from the cluster.
  await newestIntact(
    bases.filter((base) => !base.isOffline),
    true,
  );
  await newestIntact(
    bases.filter(({ time, until }) => time <= since && until >= since),
    true,
  );
  const kept = bases.filter((base) => base.time > since || checked.has(base));

  // A manifest may become readable again, so its base and log stay until a later base before `since` is intact.
  const unknown = losses.flatMap(({ from: time, error }) => {
    const name = baseOfFile(error.part);
    return name === null ? [] : [{ name, time, error }];
  });
  const replacing =
    unknown.length === 0 ? undefined : await newestIntact(bases.filter(({ time }) => time <= since));
  const keptUnknown = unknown.filter(({ time }) => time >= (replacing?.time ?? 0));
  const keptNames = new Set([...kept, ...keptUnknown].map(({ name }) => name));
  const old = [...bases, ...unknown].filter(({ name }) => !keptNames.has(name));
  const log = runs.flatMap((run) => run.files);
  const indexes = [
    ...kept.filter((base) => !base.isOffline).map((base) => base.index),
    ...keptUnknown.map(({ time }) => (log.findLast(({ until }) => until < time)?.first ?? 0) - 1),
    // The base of this log may be missing only for a while.
    ...(bases.some(({ time }) => time <= since) || !log.some(({ until }) => until > since) ? [] : [-1]),
  ];
  const keptIndex = indexes.length === 0 ? -1 : Math.min(...indexes);

  const isAbandoned = (file: StoredFile): boolean => file.modified < Date.now() - ABANDONED_MS;
  const complete = new Set([...bases, ...unknown].map((base) => base.name));
  const manifests = new Set(old.map((base) => manifestName(base.name)));
  const logBlobs = await store.list(LOG_BLOBS);
  const files = [
    ...old.flatMap((base) => baseFiles.get(base.name)!),
    ...[...baseFiles].flatMap(([name, all]) => (!complete.has(name) && all.every(isAbandoned) ? all : [])),
    // A file that ends at a base extends the time of that base.
    ...runs.flatMap((run) => run.files.filter(({ last }) => last < keptIndex)),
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
    kept: kept.filter((base) => !(checked.get(base) instanceof Damage)),
    damage: [
      ...damage(),
      ...lostBlobsOf(newest, newest.lostBlobs.length),
      ...keptUnknown.map(({ error }) => error),
    ],
  };
}

/** Throws Damage unless the files of the base are intact. Returns false unless the log is proven to continue the base. */
async function check(archive: Archive, catalog: Catalog, base: Base): Promise<boolean> {
  const chain = await Chain.open(archive, catalog, base);
  const { stamp } = chain;
  for await (const _ of chain.entries()) if (chain.stamp !== stamp) return chain.doubt === null;
  return chain.damage.length === 0;
}
