import { raftIdFromDiskId } from '../../consensus/index.js';
import type { SnapshotMark } from '../../consensus/types.js';
import { type DataDirectory, type Disk, openSnapshots, openWal } from '../../storage/index.js';
import type { NodeOptions } from '../contract/options.js';
import { NO_MEMBERS, writeState } from '../engine/boot.js';
import { encodeMembers, type Member } from '../known/members.js';
import type { Salvaged } from './salvage.js';

/**
 * Number of log indexes that the new cluster skips. Its indexes are then higher than all indexes of the old cluster, even those
 * of lost entries. So a read with a `min_revision` of the old cluster need not wait. The jumps cannot exhaust the indexes: log,
 * consensus and revisions support up to 2^53, and the format of seqs and lease tokens allows only 255 recoveries.
 */
const INDEX_JUMP = 2 ** 32;
/** Name of the note in the data directory while a recovery writes log and snapshot. */
const NOTE = 'recovering';

/**
 * Writes the state as a new cluster with this disk as its only voter. The other members keep their names and addresses, so that
 * their disks can be replaced. The identity is written last, after `check`: until then the disk belongs to no cluster.
 */
export async function writeRecovered(
  options: NodeOptions,
  directory: DataDirectory,
  salvaged: Salvaged,
  { clusterId, areTokensDropped }: { readonly clusterId: string; readonly areTokensDropped: boolean },
  check: () => Promise<void>,
): Promise<void> {
  const { name, disk, advertised } = options;
  const { diskId } = directory.identity;
  const raftId = raftIdFromDiskId(diskId);
  await undoRecovery(disk, directory);
  await directory.writeNote(NOTE, { clusterId });
  const own: Member = { name, diskId, raftId, peer: advertised.peer };
  const members = [...salvaged.members.filter((member) => member.name !== name), own];
  members.sort((a, b) => (a.name < b.name ? -1 : 1));
  const index = salvaged.nextIndex + INDEX_JUMP;
  salvaged.core.startNewCluster(index, encodeMembers(members), options.clock.wallMs(), areTokensDropped);
  await writeFirstState(options, directory, salvaged, salvaged.nextTerm);
  await check();
  await directory.join({ id: clusterId, name: options.clusterName }, salvaged.core.level);
  await directory.writeNote(NOTE, null);
}

/** Writes the state as the first snapshot of a cluster whose only voter is this disk, and an empty log after it. */
export async function writeFirstState(
  {
    disk,
    random,
    segmentBytes,
    clock,
    log,
  }: Pick<NodeOptions, 'disk' | 'random' | 'segmentBytes' | 'clock' | 'log'>,
  directory: DataDirectory,
  { core, spill }: Pick<Salvaged, 'core' | 'spill'>,
  term: number,
): Promise<void> {
  const index = core.appliedIndex;
  const voters = [raftIdFromDiskId(directory.identity.diskId)];
  const mark: SnapshotMark = { index, term, membership: { ...NO_MEMBERS, voters } };
  const store = await openSnapshots(disk, directory.snapshotsPath, { log });
  await writeState(core, store, mark, clock, spill);
  await store.close();
  const { wal } = await openWal(disk, directory.walPath, { segmentBytes, random, log });
  await wal.reset(mark, { term, vote: 0, commit: index });
  await wal.close();
}

/** Deletes what an interrupted recovery wrote. If the disk already belongs to a cluster, only the note is deleted. */
export async function undoRecovery(disk: Disk, directory: DataDirectory): Promise<void> {
  if ((await directory.readNote(NOTE)) === null) return;
  for (const folder of directory.identity.cluster === null
    ? [directory.snapshotsPath, directory.walPath]
    : []) {
    if (!(await disk.exists(folder))) continue;
    for (const name of await disk.list(folder)) await disk.remove(`${folder}/${name}`);
    await disk.syncDirectory(folder);
  }
  await directory.writeNote(NOTE, null);
}
