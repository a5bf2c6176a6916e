import type { Archive } from './archive.js';
import { Damage, orDamage } from './errors.js';
import { inOrder } from './in-order.js';
import {
  BASES,
  baseOfFile,
  LOG,
  type LogRange,
  logStart,
  manifestName,
  rangeOfLog,
  timeOfBase,
} from './names.js';
import type { StoredFile } from './store.js';
import { merged, type Window } from './windows.js';

/** Description of a *base*, which is a copy of the whole state. It is stored as JSON, after all other files of the base. */
export interface Manifest {
  /** Last log entry that the state includes. */
  readonly index: number;
  /** Wall ms. The state contains all changes that were acknowledged before this time. */
  readonly time: number;
  readonly level: number;
  readonly stateHash: string;
  readonly jobs: number;
  /** Number of files with pages. */
  readonly parts: number;
  /** Number of files with pages or blobs. */
  readonly files: number;
  /** Ids of blobs that jobs refer to, but that the cluster had lost. */
  readonly lostBlobs: readonly string[];
  /** True for the data of a stopped node. It may include entries that were never committed, so no log continues it. */
  readonly isOffline: boolean;
}

export interface Base extends Manifest {
  readonly name: string;
  /** Size in the store. */
  readonly bytes: number;
  /** The log whose indexes continue this base; null if there is none. */
  readonly run: Run | null;
  /** Last log entry, and latest wall ms, of the base with that log. Only a `Chain` shows whether they can be restored. */
  readonly last: number;
  readonly until: number;
}

export type LogFile = StoredFile & LogRange;

/** Log files without a gap, sorted by their first index. They can overlap. */
export interface Run extends LogRange {
  readonly files: readonly LogFile[];
}

/** A damaged manifest or missing log, with the times that it may cost. */
interface Loss extends Window {
  readonly error: Damage;
}

export interface Catalog {
  /** The bases with a readable manifest, oldest first. */
  readonly bases: readonly Base[];
  /** Oldest first. */
  readonly runs: readonly Run[];
  readonly losses: readonly Loss[];
  /** The files of each base, including those of incomplete bases. */
  readonly baseFiles: ReadonlyMap<string, readonly StoredFile[]>;
}

/** Lists a store, with its log from the entry `logFrom` on, and reads its manifests. Other processes may write or prune meanwhile. */
export async function readCatalog(archive: Archive, logFrom = 0): Promise<Catalog> {
  // A base is written before its log. With this order of the listings, each listed log file therefore has its base.
  const runs = runsOf(await archive.store.list(LOG, logFrom === 0 ? '' : logStart(logFrom)));
  const baseFiles = new Map<string, StoredFile[]>();
  for (const file of await archive.store.list(BASES)) {
    const base = baseOfFile(file.name);
    if (base === null) continue;
    if (!baseFiles.has(base)) baseFiles.set(base, []);
    baseFiles.get(base)!.push(file);
  }
  const bases: Base[] = [];
  const losses: Loss[] = [];
  for await (const found of inOrder(baseFiles.keys(), 8, (name) =>
    readBase(archive, name, baseFiles, runs),
  )) {
    if (found === null) continue;
    if ('error' in found) losses.push(found);
    else bases.push(found);
  }
  bases.sort((a, b) => a.time - b.time || a.index - b.index);
  return { bases, runs, losses: [...losses, ...gapsOf(archive, bases, runs)], baseFiles };
}

function runsOf(stored: readonly StoredFile[]): Run[] {
  const files = stored.flatMap((file) => {
    const range = rangeOfLog(file.name);
    return range === null ? [] : [{ ...file, ...range }];
  });
  const runs: { first: number; last: number; until: number; files: LogFile[] }[] = [];
  for (const file of files.sort((a, b) => a.first - b.first || a.last - b.last || a.until - b.until)) {
    const { first, last, until } = file;
    if (first > (runs.at(-1)?.last ?? -2) + 1) runs.push({ first, last, until, files: [] });
    const run = runs.at(-1)!;
    if (last >= run.last) Object.assign(run, { last, until: Math.max(run.until, until) });
    run.files.push(file);
  }
  return runs;
}

/** Returns null for a base without a manifest. May renew the entry of the base in `baseFiles`. */
async function readBase(
  archive: Archive,
  name: string,
  baseFiles: Map<string, StoredFile[]>,
  runs: readonly Run[],
): Promise<Base | Loss | null> {
  const hasManifest = (): boolean => baseFiles.get(name)!.some((file) => file.name === manifestName(name));
  if (!hasManifest()) return null;
  const manifest = await orDamage(
    archive.read(manifestName(name)).then((text) => JSON.parse(text.toString()) as Manifest),
  );
  if (manifest instanceof Damage || baseFiles.get(name)!.length <= manifest.files) {
    // The second listing tells damage from a base that was completed or deleted during the first one.
    baseFiles.set(name, await archive.store.list(`${name}.`));
    if (!hasManifest()) return null;
  }
  if (manifest instanceof Damage) return { from: timeOfBase(name), until: timeOfBase(name), error: manifest };
  const { index, time, isOffline } = manifest;
  const run = (!isOffline && runs.find(({ first, last }) => first <= index + 1 && index <= last)) || null;
  const bytes = baseFiles.get(name)!.reduce((sum, file) => sum + file.bytes, 0);
  return { ...manifest, name, bytes, run, last: run?.last ?? index, until: Math.max(time, run?.until ?? 0) };
}

/** Returns a loss for each run of the log that begins after missing entries. A complete run begins at a base. */
function gapsOf(archive: Archive, all: readonly Base[], runs: readonly Run[]): Loss[] {
  const bases = all.filter((base) => !base.isOffline);
  return runs.flatMap(({ first, until, files }) => {
    const before = bases.findLast(({ index }) => index < first);
    // The start of the oldest run may have been pruned.
    if (before === undefined ? bases.length > 0 : before.index + 1 === first) return [];
    const error = archive.damaged(LOG, `lacks a base or the entries before ${first}`);
    const next = bases.find(({ index }) => index >= first);
    return [
      { from: (before ?? files[0]!).until, until: Math.min(until, (next?.time ?? until + 1) - 1), error },
    ];
  });
}

/** Returns the times of the bases and their log, according to the names of the files. */
export function windowsOf(bases: readonly Base[]): Window[] {
  return merged(bases.map(({ time, until }) => ({ from: time, until })));
}
