/** Finds the times that a store can restore, and the damage that prevents others, by reading its bases and their log. */
import type { BlobRef } from '../../cluster/state/types.js';
import { type Archive, noBackup } from './archive.js';
import { checkLogBlobs, drain, refOf } from './blobs.js';
import { type Base, type Catalog, readCatalog, windowsOf } from './catalog.js';
import { Chain, checkLevel } from './chain.js';
import { Damage, lostBlobsOf, orDamage } from './errors.js';
import { Replay, type ReplayOptions } from './replay.js';
import { matches, type Stamp } from './stamps.js';
import { merged, type Window, without } from './windows.js';

export interface SurveyOptions {
  /** Wall ms. Bases that only earlier times need are not read. */
  readonly since: number;
  /** If false, a base is loaded and replayed only if its files alone do not show which times it can restore. */
  readonly replaysAll: boolean;
  /** Provides the folder of a replay, so that a survey without one needs no disk. */
  readonly withSpill: <T>(use: (options: ReplayOptions) => Promise<T>) => Promise<T>;
}

interface Findings {
  /** The times that can be restored. */
  windows: Window[];
  damage: Damage[];
  /** Number of log entries that were replayed, and of blobs that were read meanwhile. */
  entries: number;
  blobs: number;
}

export interface Survey extends Readonly<Findings> {
  /** The intact bases, oldest first. */
  readonly bases: readonly Base[];
  /** The times that cannot be restored because of the damage. */
  readonly lost: readonly Window[];
}

/** An intact base. The log after it need not be read again for an older base of the same history. */
type Intact = Base & { readonly stamp: Stamp };

interface Inspected extends Findings {
  intact: Intact | null;
}

/** Reads the files of a store, and returns the times that they can restore. */
export async function survey(archive: Archive, options: SurveyOptions): Promise<Survey> {
  const catalog = await readCatalog(archive);
  if (catalog.bases.length + catalog.losses.length === 0) throw noBackup(archive.store);
  const bases: Intact[] = [];
  const all: Inspected[] = [];
  let from = 0;
  for (const base of catalog.bases.toReversed()) {
    checkLevel(archive, base);
    const later = bases.filter(({ run }) => run !== null && run === base.run);
    const read = options.replaysAll ? null : await orDamage(readOnly(archive, catalog, base, later));
    const found =
      read === null || read instanceof Damage
        ? await options.withSpill((spill) => replayed(archive, catalog, base, later, spill))
        : read;
    all.unshift(found);
    if (found.intact === null) continue;
    bases.unshift(found.intact);
    if (base.time > options.since || base.isOffline) continue;
    from = base.time;
    break;
  }
  const losses = catalog.losses.filter(({ until }) => until >= from);
  const damage = [...losses.map(({ error }) => error), ...all.flatMap((one) => one.damage)];
  if (damage.length > 0 && (await wasPruned(archive, catalog))) return survey(archive, options);
  damage.push(...bases.flatMap((base) => lostBlobsOf(base, base.lostBlobs.length)));
  const windows = merged(all.flatMap((one) => one.windows));
  return {
    bases,
    windows,
    lost: without([...windowsOf(catalog.bases.filter(({ time }) => time >= from)), ...losses], windows),
    damage: [...new Map(damage.map((error) => [error.message, error])).values()],
    entries: all.reduce((sum, one) => sum + one.entries, 0),
    blobs: all.reduce((sum, one) => sum + one.blobs, 0),
  };
}

async function wasPruned(archive: Archive, before: Catalog): Promise<boolean> {
  const names = new Set((await readCatalog(archive)).bases.map(({ name }) => name));
  return before.bases.some(({ name }) => !names.has(name));
}

/** Returns the later base that the chain has just reached. */
function reached(chain: Chain, later: readonly Intact[]): Intact | undefined {
  return later.find(({ index, stamp }) => index === chain.index && matches(stamp, chain.stamp));
}

/** Throws Damage if only a replay can show the times that the base can restore. */
async function readOnly(
  archive: Archive,
  catalog: Catalog,
  base: Base,
  later: readonly Intact[],
): Promise<Inspected> {
  const chain = await Chain.open(archive, catalog, base);
  const intact = { ...base, stamp: chain.stamp };
  let next = reached(chain, later);
  for await (const entry of chain.entries()) {
    if (chain.doubt !== null) throw chain.doubt;
    if (next !== undefined && chain.until >= next.time) break;
    await checkLogBlobs(archive, entry);
    next ??= reached(chain, later);
  }
  const windows = [{ from: base.time, until: Math.min(chain.until, next?.time ?? chain.until) }];
  return { intact, windows, damage: chain.damage, entries: 0, blobs: 0 };
}

async function replayed(
  archive: Archive,
  catalog: Catalog,
  base: Base,
  later: readonly Intact[],
  options: ReplayOptions,
): Promise<Inspected> {
  const found: Inspected = { intact: null, windows: [], damage: [], entries: 0, blobs: 0 };
  const error = await orDamage(
    Replay.of(archive, catalog, base, options, (replay) => inspect(replay, later, found)),
  );
  if (error instanceof Damage) found.damage.push(error);
  return found;
}

/** Completes `found`, also if it throws. A damaged blob prevents a restore only while a job refers to it. */
async function inspect(replay: Replay, later: readonly Intact[], found: Inspected): Promise<void> {
  const { base, chain, core } = replay;
  /** For each damaged blob that a job refers to: the wall ms since which it does. */
  const needed = new Map<string, number>();
  const blocked: Window[] = [];
  let next: Intact | undefined;
  const readBlobs = async (refs: Iterable<BlobRef>): Promise<void> => {
    for (const ref of refs) {
      const content = replay.blob(ref);
      if (content === null) continue;
      if (next === undefined) found.blobs++;
      const error = await orDamage(drain(content));
      if (!(error instanceof Damage)) continue;
      found.damage.push(error);
      needed.set(ref.id, chain.stamp.wall);
    }
  };
  const compareWithLater = (): void => {
    next ??= reached(chain, later);
    if (next?.index === chain.index) replay.checkHash(next.stateHash);
  };
  await readBlobs(core.blobs());
  if (needed.size === 0) found.intact = { ...base, stamp: chain.stamp };
  try {
    compareWithLater();
    for await (const entry of replay.entries()) {
      if (next === undefined) found.entries++;
      else if (chain.until >= next.time) break;
      await readBlobs(entry.blobs.map(refOf));
      for (const [id, from] of needed) {
        if (core.blob(id) !== null) continue;
        blocked.push({ from, until: Math.max(chain.until, chain.stamp.wall - 1) });
        needed.delete(id);
      }
      compareWithLater();
    }
    if (chain.doubt !== null) throw chain.doubt;
  } finally {
    const until = Math.min(chain.until, next?.time ?? chain.until);
    for (const from of needed.values()) blocked.push({ from, until });
    found.windows = without([{ from: base.time, until }], blocked);
    found.damage.push(...chain.damage);
  }
}
