import { type LogEntry, ReadLogResponse, ReadStateResponse } from '../../../proto/gen/gearmesh/v1/backup.js';
import { SUPPORTED_LEVEL } from '../../cluster/state/index.js';
import type { Archive } from './archive.js';
import type { Base, Catalog, LogFile } from './catalog.js';
import { BackupError, Damage, orDamage } from './errors.js';
import { inOrder } from './in-order.js';
import { LOG, partName } from './names.js';
import {
  matches,
  type Position,
  ranThrough,
  type Stamp,
  stampAt,
  stampOfEntry,
  stampOfState,
} from './stamps.js';

export async function readEntries(archive: Archive, { name }: LogFile): Promise<LogEntry[]> {
  return ReadLogResponse.decode(await archive.read(name)).entries;
}

export async function positionOf(
  archive: Archive,
  base: Pick<Base, 'name' | 'index' | 'time'>,
): Promise<Position> {
  const { pages } = ReadStateResponse.decode(await archive.read(partName(base.name, 1)));
  return { index: base.index, until: base.time, stamp: stampOfState(pages[0]!.data) };
}

/** Reads all files of a base. Throws Damage for the first one that cannot be used. */
async function checkFiles(archive: Archive, catalog: Catalog, base: Base): Promise<void> {
  const files = catalog.baseFiles.get(base.name)!;
  const missing = base.files + 1 - files.length;
  if (missing > 0) throw archive.damaged(base.name, `lacks ${missing} of its ${base.files + 1} files`);
  for await (const _ of inOrder(files, 2, ({ name }) => archive.read(name)));
}

export function checkLevel({ store }: Archive, { name, level }: Base): void {
  if (level <= SUPPORTED_LEVEL) return;
  throw new BackupError(
    'NEWER',
    `${store.location}/${name} has feature level ${level}, and this version supports up to ${SUPPORTED_LEVEL}`,
    'use a newer version of gearmesh',
  );
}

/**
 * Reads the log that continues a base, and only log of the same history. All commands use this class, so they agree on the times
 * that can be restored. docs/internals/backup-format.md has the rules.
 */
export class Chain implements Position {
  index: number;
  stamp: Stamp;
  /** The files that were passed over. An overlapping file may have replaced them. */
  readonly damage: Damage[] = [];
  readonly #archive: Archive;
  readonly #base: Base;
  readonly #baseIndexes: ReadonlySet<number>;
  #until: number;
  /** Set while the entries from a file without a link on may belong to another history. */
  #doubt: { readonly until: number; readonly error: Damage } | null = null;
  /** The last file that was used had no link, and ended with a stamp. Its writer compared that entry before it continued. */
  #wasCompared = false;
  /** A file without a link was entered, and its first stamp has not been judged. */
  #isUnjudged = false;

  constructor(archive: Archive, catalog: Catalog, base: Base, { elapsedUs, wall }: Stamp) {
    this.#archive = archive;
    this.#base = base;
    this.#baseIndexes = new Set(catalog.bases.map(({ index }) => index));
    this.index = base.index;
    this.stamp = { elapsedUs, wall };
    this.#until = base.time;
  }

  /** Checks all files of the base, without loading its state. Throws Damage. */
  static async open(archive: Archive, catalog: Catalog, base: Base): Promise<Chain> {
    await checkFiles(archive, catalog, base);
    // No log continues the base of a stopped node.
    const stamp = base.isOffline ? { elapsedUs: 0, wall: 0 } : (await positionOf(archive, base)).stamp;
    return new Chain(archive, catalog, base, stamp);
  }

  /** Wall ms up to which the history is proven. */
  get until(): number {
    return this.#doubt?.until ?? this.#until;
  }

  /** Not null while only a state hash can prove that the entries continue the base. */
  get doubt(): Damage | null {
    return this.#doubt?.error ?? null;
  }

  /** The reason why the chain ends where it does. */
  get end(): Damage {
    return (
      this.doubt ?? this.damage.at(-1) ?? this.#archive.damaged(LOG, `lacks the entries after ${this.index}`)
    );
  }

  /** Call it when the replayed state has a hash that the cluster had. */
  confirm(): void {
    this.#doubt = null;
  }

  /** Yields the next entries up to `time` (wall ms), or as far as `files` continue the chain. A later call goes on from there. */
  async *entries(
    time = Number.POSITIVE_INFINITY,
    files = this.#base.run?.files ?? [],
  ): AsyncGenerator<LogEntry> {
    if (this.#until >= time) return;
    const ahead = files.filter(({ last }) => last >= this.index);
    const read = async (file: LogFile) => ({
      file,
      entries: await orDamage(readEntries(this.#archive, file)),
    });
    for await (const { file, entries } of inOrder(ahead, 4, read)) {
      if (file.first > this.index + 1) return;
      if (entries instanceof Damage) {
        this.damage.push(entries);
        continue;
      }
      if (file.last < this.index || !this.#enter(file, entries)) continue;
      for (const entry of entries) {
        if (entry.index <= this.index) continue;
        if (entry.index !== this.index + 1 || !this.#step(file, entry, time)) return;
        yield entry;
      }
      if (entries.length > 0)
        this.#wasCompared = entries[0]!.index === file.first && stampOfEntry(entries.at(-1)!) !== null;
      this.#until = Math.max(this.#until, file.until);
      if (this.#until >= time) return;
    }
  }

  /** Returns false for a file of another history. */
  #enter({ name }: LogFile, entries: readonly LogEntry[]): boolean {
    const link = stampAt(entries, this.index);
    if (link !== null && !matches(this.stamp, link)) {
      this.damage.push(
        this.#archive.damaged(name, `belongs to another history of the cluster than ${this.#base.name}`),
      );
      return false;
    }
    this.#isUnjudged = link === null && (!this.#wasCompared || this.#baseIndexes.has(this.index));
    return true;
  }

  /** Moves to the entry. Returns false instead if it is later than `time`. */
  #step({ name }: LogFile, entry: LogEntry, time: number): boolean {
    const stamp = stampOfEntry(entry);
    if (stamp !== null) {
      if (this.#isUnjudged && !ranThrough(this.stamp, stamp)) {
        const problem = `may belong to another history of the cluster than ${this.#base.name}: no state hash confirms it`;
        this.#doubt ??= { until: this.#until, error: this.#archive.damaged(name, problem) };
      }
      this.#isUnjudged = false;
      // The next entry can have the same time.
      this.#until = Math.max(this.#until, stamp.wall - 1);
      if (stamp.wall > time) return false;
      this.stamp = { elapsedUs: stamp.elapsedUs, wall: Math.max(this.stamp.wall, stamp.wall) };
    }
    this.index = entry.index;
    return true;
  }
}
