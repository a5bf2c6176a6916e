/** Compares the history in a store with that of a running cluster. */
import type { ReadLogResponse } from '../../../proto/gen/gearmesh/v1/backup.js';
import type { Salvaged } from '../../cluster/node/cluster/salvage.js';
import { GearmeshError } from '../../shared/model/errors.js';
import type { Archive } from './archive.js';
import type { Base, Catalog } from './catalog.js';
import { positionOf, readEntries } from './chain.js';
import { type ClusterSource, isGone } from './cluster-source.js';
import { BackupError, Damage, orDamage } from './errors.js';
import { matches, type Position, type Stamp, stampAt, stampOfEntry } from './stamps.js';

/** Number of files in which the end of a damaged log is searched. */
const END_FILES_MAX = 100;

/** Returns the last position of the log that can be read; null if there is none. */
export async function endOfLog(archive: Archive, { runs }: Catalog): Promise<Position | null> {
  const files = runs.flatMap((run) => run.files).filter(({ first, last }) => first <= last);
  for (const file of files.sort((a, b) => b.last - a.last).slice(0, END_FILES_MAX)) {
    const entries = await orDamage(readEntries(archive, file));
    const stamp = entries instanceof Damage ? null : stampAt(entries, file.last);
    if (stamp !== null) return { index: file.last, until: file.until, stamp };
  }
  return null;
}

/** Returns the position of the first of these bases that is after the entry `index` and that a log can continue. */
export async function firstBaseAfter(
  archive: Archive,
  bases: readonly Base[],
  index: number,
): Promise<Position | null> {
  for (const base of bases.filter((one) => !one.isOffline && one.index > index)) {
    const position = await orDamage(positionOf(archive, base));
    if (!(position instanceof Damage)) return position;
  }
  return null;
}

async function endOfStore(archive: Archive, catalog: Catalog): Promise<Position | null> {
  const log = await endOfLog(archive, catalog);
  return (await firstBaseAfter(archive, catalog.bases.toReversed(), log?.index ?? 0)) ?? log;
}

/**
 * Throws BackupError if the store ends with changes that the cluster does not have. If the node has deleted that part of its log,
 * the histories cannot be compared. No log can join them then either.
 */
export async function checkHistory(source: ClusterSource, archive: Archive, catalog: Catalog): Promise<void> {
  const end = await endOfStore(archive, catalog);
  if (end === null) return;
  try {
    for await (const _ of logAfter(source, archive, end)) return;
  } catch (error) {
    if (!isGone(error)) throw error;
  }
}

/** As `checkHistory`, for a stopped node. One that is merely behind is accepted, because its base does not become the newest. */
export async function checkStoppedHistory(
  { core, entryAt }: Salvaged,
  archive: Archive,
  catalog: Catalog,
): Promise<void> {
  const end = await endOfStore(archive, catalog);
  if (end === null || core.wall <= end.stamp.wall) return;
  if (core.appliedIndex <= end.index) throw otherHistory(archive);
  for (let entry = entryAt(end.index); entry !== undefined; entry = entryAt(entry.index - 1)) {
    const stamp = stampOfEntry({ membership: entry.kind === 'membership', data: entry.data });
    if (stamp === null) continue;
    if (matches(end.stamp, stamp)) return;
    throw otherHistory(archive);
  }
}

/** Follows the log of the cluster after a position. Yields nothing before the same stream has shown the stamp of the position. */
export async function* logAfter(
  source: ClusterSource,
  archive: Archive,
  { index, stamp }: Position,
): AsyncGenerator<ReadLogResponse> {
  try {
    let isProven = false;
    // After an entry without a stamp, the call is repeated from the entry before.
    for (let from = index; !isProven; from--) {
      let found: Stamp | null = null;
      for await (const { entries, completeAt } of source.log(archive.cluster.id, from, index)) {
        if (!isProven) {
          if (entries.length === 0) throw otherHistory(archive);
          found = stampAt(entries, index) ?? found;
          if (entries.at(-1)!.index < index) continue;
          if (found === null) break;
          if (!matches(stamp, found)) throw otherHistory(archive);
          isProven = true;
        }
        yield { entries: entries.filter((entry) => entry.index > index), completeAt };
      }
    }
  } catch (error) {
    const isShorter = error instanceof GearmeshError && error.reason === 'WRONG_STATE';
    if (!isShorter && !(error instanceof BackupError && error.code === 'CONFLICT')) throw error;
    // The recorded backup no longer protects this cluster.
    await source.note(0);
    throw isShorter ? otherHistory(archive) : error;
  }
}

export function otherHistory({ store }: Archive): BackupError {
  return new BackupError(
    'CONFLICT',
    `${store.location} contains changes that the cluster does not have`,
    'the disks of the cluster may be old copies: restore the backup, or use a new folder or prefix',
  );
}
