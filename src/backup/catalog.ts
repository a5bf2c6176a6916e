import { isoTime } from '../base/date-time.js';
import type { Archive } from './archive.js';
import { BackupError } from './errors.js';
import { inOrder } from './in-order.js';
import { BASES, baseOfFile, LOG, type LogRange, manifestName, rangeOfLog } from './names.js';
import type { StoredFile } from './store.js';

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
  /** The log that continues this base; null if there is none. */
  readonly run: Run | null;
  /** Last log entry, and latest wall ms, to which this base can be restored. */
  readonly last: number;
  readonly until: number;
}

/** Log files without a gap, sorted by their first index. They can overlap. */
export interface Run extends LogRange {
  readonly files: readonly (StoredFile & LogRange)[];
}

export interface Catalog {
  /** Complete bases, oldest first. */
  readonly bases: readonly Base[];
  /** Oldest first. */
  readonly runs: readonly Run[];
  /** One error for each base whose manifest is damaged, or that lacks files. */
  readonly damage: readonly BackupError[];
  /** The files of each base, including those of incomplete bases. */
  readonly baseFiles: ReadonlyMap<string, readonly StoredFile[]>;
}

/** Lists a store and reads its manifests. Other processes may write or prune the store meanwhile. */
export async function readCatalog(archive: Archive): Promise<Catalog> {
  // A base is written before its log. With this order of the listings, each listed log file therefore has its base.
  const runs = runsOf(await archive.store.list(LOG));
  const baseFiles = new Map<string, StoredFile[]>();
  for (const file of await archive.store.list(BASES)) {
    const base = baseOfFile(file.name);
    if (base === null) continue;
    if (!baseFiles.has(base)) baseFiles.set(base, []);
    baseFiles.get(base)!.push(file);
  }
  const bases: Base[] = [];
  const damage: BackupError[] = [];
  for await (const found of inOrder(baseFiles, 8, ([name, files]) => readBase(archive, name, files, runs))) {
    if (found instanceof BackupError) damage.push(found);
    else if (found !== null) bases.push(found);
  }
  return { bases: bases.sort((a, b) => a.time - b.time || a.index - b.index), runs, damage, baseFiles };
}

function runsOf(stored: readonly StoredFile[]): Run[] {
  const files = stored.flatMap((file) => {
    const range = rangeOfLog(file.name);
    return range === null ? [] : [{ ...file, ...range }];
  });
  const runs: { first: number; last: number; until: number; files: (StoredFile & LogRange)[] }[] = [];
  for (const file of files.sort((a, b) => a.first - b.first || a.last - b.last || a.until - b.until)) {
    const { first, last, until } = file;
    if (first > (runs.at(-1)?.last ?? -2) + 1) runs.push({ first, last, until, files: [] });
    const run = runs.at(-1)!;
    run.last = Math.max(run.last, last);
    run.until = Math.max(run.until, until);
    run.files.push(file);
  }
  return runs;
}

/** Returns null for a base without a manifest, and the error for a damaged one. */
async function readBase(
  archive: Archive,
  name: string,
  listed: readonly StoredFile[],
  runs: readonly Run[],
): Promise<Base | BackupError | null> {
  // The second listing tells damage from a base that was completed or deleted during the first one.
  for (let files = listed; ; files = await archive.store.list(`${name}.`)) {
    if (!files.some((file) => file.name === manifestName(name))) return null;
    try {
      const manifest = JSON.parse((await archive.read(manifestName(name))).toString()) as Manifest;
      const missing = manifest.files + 1 - files.length;
      if (missing > 0) throw archive.damaged(name, `lacks ${missing} of its ${manifest.files + 1} files`);
      const { index, time, isOffline } = manifest;
      const run = (!isOffline && runs.find(({ first, last }) => first <= index + 1 && index <= last)) || null;
      const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
      return {
        ...manifest,
        name,
        bytes,
        run,
        last: run?.last ?? index,
        until: Math.max(time, run?.until ?? 0),
      };
    } catch (error) {
      if (!(error instanceof BackupError && error.code === 'DAMAGED')) throw error;
      if (files !== listed) return withoutBase(error, name);
    }
  }
}

/** Adds the way around a damaged base to its error. */
export function withoutBase({ message }: BackupError, base: string): BackupError {
  return new BackupError(
    'DAMAGED',
    message,
    `to use the other backups, move the files ${base}.* out of the store`,
  );
}

/** Returns the base from which the latest state can be restored with the least work. */
export function latestOf(bases: readonly Base[]): Base | undefined {
  return bases.toSorted((a, b) => a.until - b.until).at(-1);
}

/** Returns an error for each run of the log that begins after missing entries. A complete run begins at a base. */
export function gapsOf(archive: Archive, { bases, runs }: Catalog): { run: Run; error: BackupError }[] {
  const starts = new Set(bases.filter((base) => !base.isOffline).map((base) => base.index + 1));
  // The start of the oldest run may have been pruned.
  const oldest = starts.size === 0 ? 0 : Math.min(...starts);
  return runs
    .filter(({ first }) => first > oldest && !starts.has(first))
    .map((run) => ({ run, error: archive.damaged(LOG, `lacks the entries before ${run.first}`) }));
}

/** A period in which a restore is possible to any time, in wall ms. */
export interface Window {
  readonly from: number;
  readonly until: number;
}

export function windowsOf(bases: readonly Base[]): Window[] {
  const windows: Window[] = [];
  for (const { time, until } of bases) {
    const before = time <= (windows.at(-1)?.until ?? -1) ? windows.pop() : undefined;
    windows.push({ from: before?.from ?? time, until: Math.max(until, before?.until ?? 0) });
  }
  return windows;
}

export function windowText({ from, until }: Window): string {
  return from === until ? `${isoTime(from)}` : `any time from ${isoTime(from)} to ${isoTime(until)}`;
}
