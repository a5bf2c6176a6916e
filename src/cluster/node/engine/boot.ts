import { crc32 } from 'node:zlib';
import type { Clock } from '../../../shared/base/time/clock.js';
import { createConsensus, raftIdFromDiskId } from '../../consensus/index.js';
import type { Consensus, HardState, InitialState, Membership, SnapshotMark } from '../../consensus/types.js';
import { createCore } from '../../state/index.js';
import type { Core } from '../../state/interface.js';
import { SINCE } from '../../state/levels.js';
import {
  type BlobStore,
  createBodyStore,
  type DataDirectory,
  formatOfLevel,
  type OpenSpill,
  openBlobs,
  openSnapshots,
  openSpill,
  openWal,
  type SnapshotStore,
  StorageError,
  type Wal,
} from '../../storage/index.js';
import { STORED_NOTES, type StoredNotes } from '../archive/entry-notes.js';
import type { NodeOptions } from '../contract/options.js';
import {
  decodeMembers,
  encodeMembers,
  type Formation,
  type Member,
  readFormation,
} from '../known/members.js';
import { LogHistory, readHistory } from '../replication/log-history.js';
import { DamagedDiskError, restoreNewest, SLICE_MS } from '../replication/restore-snapshot.js';
import { type Erased, readErased } from '../snapshots/erasure.js';

/** Log index and term of the first state of a cluster. */
const FIRST_STATE = { index: 1, term: 1 };
/** A membership without members. */
export const NO_MEMBERS: Membership = {
  voters: [],
  outgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

/** Bounds of the write buffer for jobs that are moved to disk. Its size is 1/64 of the memory for jobs. */
const SPILL_BUFFER_MIN_BYTES = 4 * 1024;
const SPILL_BUFFER_MAX_BYTES = 1024 * 1024;

/** Name of the note (a small file in the data directory) that holds the cluster's formation until a snapshot exists. */
export const FORMATION_NOTE = 'formation';

/** Everything that an engine starts from, as restored from the disk. */
export interface Booted {
  readonly core: Core;
  readonly consensus: Consensus;
  readonly wal: Wal;
  readonly store: SnapshotStore;
  readonly blobStore: BlobStore;
  readonly spill: OpenSpill;
  readonly history: LogHistory;
  readonly directory: DataDirectory;
  readonly erased: Erased;
  readonly storedNotes: StoredNotes | null;
  readonly raftId: number;
  /** Voters and learners. Like members and term, they are those of the last applied entry. */
  readonly membership: Membership;
  /** Members from the state. A node that was just added has no state yet, so it gets them from its formation note. */
  readonly members: readonly Member[];
  /** See `MemberList`. */
  readonly configuration: number;
  readonly appliedTerm: number;
  /** Log index that the node must apply before it serves calls: the stored commit index, or the first state on a new disk. */
  readonly servesFrom: number;
}

/** Restores state and log of a node that belongs to a cluster. Throws DamagedDiskError only if data is damaged or missing. */
export async function boot(options: NodeOptions, directory: DataDirectory): Promise<Booted> {
  const note = await readFormationNote(directory);
  const formation = readFormation(note?.formation);
  const { log, segmentBytes: fileBytes } = options;
  const store = await openSnapshots(options.disk, directory.snapshotsPath, { log, fileBytes });
  const spill = await openSpill(options.disk, directory.spillPath, {
    clock: options.clock,
    log,
    fileBytes,
    writeBytes: Math.min(
      SPILL_BUFFER_MAX_BYTES,
      Math.max(SPILL_BUFFER_MIN_BYTES, options.jobsMemoryBytes / 64),
    ),
  });
  // The stored jobs may have been on disk before the start, and may not fit into memory. So they can use most of the reserve.
  const freeBytes = await options.disk.freeBytes(options.directory).catch(() => Infinity);
  spill.setRoom(freeBytes - Math.min(options.diskReserveBytes / 4, options.segmentBytes));
  const core = createCore({
    payloads: createBodyStore(),
    spill: { store: spill, memoryBytes: options.jobsMemoryBytes, bodyShare: options.memory?.bodyShare },
    settings: formation?.settings ?? {},
    clusterName: options.clusterName,
    level: formation?.level,
    enforced: formation?.enforced,
  });
  // The snapshot is restored before the log is opened, because opening the log changes its files. If a newer version wrote the
  // snapshot, restoring fails, and the log stays unchanged.
  if (store.newest !== null && store.damage === null) {
    try {
      await restoreNewest({ core, store, spill, clock: options.clock });
    } catch (error) {
      await store.close();
      await spill.close();
      throw error;
    }
  }
  const { wal, recovery } = await openWal(options.disk, directory.walPath, {
    segmentBytes: options.segmentBytes,
    firstSegmentBytes: options.firstSegmentBytes,
    keepBytes: options.logMemoryBytes,
    owner: () => ownerOf(directory),
    random: options.random,
    log,
  });
  /** Ends all writes, because the caller may move the data to another folder. */
  const close = async (): Promise<void> => {
    await wal.close();
    await store.close();
    await spill.close();
  };
  const damage = recovery.damage ?? store.damage;
  if (damage !== null) {
    await close();
    throw new DamagedDiskError(damage.message);
  }
  if (store.newest !== null && recovery.hardState === null && note === null) {
    await close();
    throw new DamagedDiskError(
      'the log is missing, but its snapshot exists: the votes of this node are unknown',
    );
  }
  if (recovery.tornBytes > 0) {
    options.log.warn('log.torn_tail', { bytes: recovery.tornBytes });
  }
  let hardState: HardState = recovery.hardState ?? { term: 0, vote: 0, commit: 0 };
  let mark: SnapshotMark = { index: 0, term: 0, membership: NO_MEMBERS };
  if (store.newest !== null) {
    mark = store.newest.mark;
  } else if (note?.adopted !== true) {
    if (formation === null) {
      await close();
      throw new DamagedDiskError('the note of the cluster formation is missing or damaged');
    }
    mark = await beginCluster(core, store, formation, options.clock);
    hardState = { term: FIRST_STATE.term, vote: 0, commit: FIRST_STATE.index };
    await wal.reset(mark, hardState);
  }
  // The node may have stopped after a snapshot arrived and before the log was reset. A log that conflicts with the snapshot
  // is discarded (Raft paper, figure 13, step 7).
  const { outline } = recovery;
  const termAtMark = outline.termAt(mark.index);
  const isLogVoid = termAtMark !== null && termAtMark !== mark.term;
  const logContinues = !isLogVoid && outline.last > mark.index;
  if (logContinues && outline.first > mark.index + 1) {
    await close();
    throw new DamagedDiskError(
      `the log begins at index ${outline.first}, the snapshot ends at ${mark.index}: entries between them are missing`,
    );
  }
  const entries = logContinues ? recovery.entries.filter((entry) => entry.index > mark.index) : [];
  const lastIndex = logContinues ? outline.last : mark.index;
  const older = outline.part(mark.index + 1, lastIndex - entries.length);
  if (!logContinues && recovery.mark.index < mark.index) {
    // A snapshot was installed, and the node stopped before its log was reset. If the snapshot has a later term, the stored vote
    // is cleared, because it was cast in an earlier term.
    if (hardState.term < mark.term) hardState = { ...hardState, term: mark.term, vote: 0 };
    await wal.reset(mark, hardState);
  }
  // Deletes the formation note once a snapshot and the log exist. Otherwise a node that later loses its log would start from the
  // note, and could vote twice in one term. The note must not be deleted before the log exists: after a crash, the next start
  // would find only the snapshot and conclude that the log was lost.
  if (store.newest !== null && note !== null) await directory.writeNote(FORMATION_NOTE, null);
  // The commit index in the hard state may be outside the log. Clamp it to the range from the snapshot to the last entry.
  const commit = Math.min(Math.max(hardState.commit, mark.index), lastIndex);
  const initial: InitialState = { hardState: { ...hardState, commit }, mark, entries, older };
  const raftId = raftIdFromDiskId(directory.identity.diskId);
  const { heartbeatMs, electionTimeoutMs } = options.timings;
  const consensus = createConsensus({
    id: raftId,
    initial,
    archive: { source: wal, keepBytes: options.logMemoryBytes },
    electionTicks: Math.max(2, Math.round(electionTimeoutMs / heartbeatMs)),
    heartbeatTicks: 1,
    maxMessageBytes: 1024 * 1024,
    maxInflight: 256,
    maxUncommittedBytes: 64 * 1024 * 1024,
    random: (below) => options.random.below(below),
    log: options.log,
  });
  const known = decodeMembers(core.members) ?? [];
  const members = known.length > 0 ? known : (formation?.members ?? []);
  return {
    core,
    consensus,
    wal,
    store,
    blobStore: await openBlobs(options.disk, directory.blobsPath),
    spill,
    raftId,
    history: new LogHistory(await readHistory(directory), { directory, clock: options.clock, core }),
    directory,
    erased: await readErased(directory),
    storedNotes: (await directory.readNote(STORED_NOTES).catch(() => null)) as StoredNotes | null,
    membership: mark.membership,
    members,
    configuration: Math.max(core.configuration, formation?.configuration ?? 0),
    appliedTerm: mark.term,
    servesFrom: Math.max(commit, FIRST_STATE.index),
  };
}

/** Returns the number by which the segments of the log name this disk; 0 below the format that has such numbers. */
function ownerOf({ identity }: DataDirectory): number {
  return identity.formatVersion < formatOfLevel(SINCE.markedSegments) ? 0 : crc32(identity.diskId) || 1;
}

async function readFormationNote(
  directory: DataDirectory,
): Promise<{ adopted?: boolean; formation?: unknown } | null> {
  try {
    return (await directory.readNote(FORMATION_NOTE)) as { adopted?: boolean; formation?: unknown } | null;
  } catch (error) {
    if (!(error instanceof StorageError && error.code === 'DAMAGED')) throw error;
    throw new DamagedDiskError(error.message);
  }
}

/** Writes the first state of a cluster, which is equal on all members, as the first snapshot. The log begins after that state. */
async function beginCluster(
  core: Core,
  store: SnapshotStore,
  formation: Formation,
  clock: Clock,
): Promise<SnapshotMark> {
  core.setMembers(FIRST_STATE.index, encodeMembers(formation.members));
  const mark: SnapshotMark = {
    ...FIRST_STATE,
    membership: {
      ...NO_MEMBERS,
      voters: formation.members.map((member) => member.raftId).sort((a, b) => a - b),
    },
  };
  await writeState(core, store, mark, clock);
  return mark;
}

/** Writes the whole state as a snapshot that reuses no pages, but shares the files of `spill`. No entry may be applied meanwhile. */
export async function writeState(
  core: Core,
  store: SnapshotStore,
  mark: SnapshotMark,
  clock: Clock,
  spill?: OpenSpill,
): Promise<void> {
  const writer = await store.begin(mark);
  const cursor = core.beginSnapshot();
  let sliceEnd = clock.monotonicMs() + SLICE_MS;
  const next = () => cursor.next(() => false, spill !== undefined && core.level >= SINCE.spillFilesAsPacks);
  for (let page = next(); page !== null; page = next()) {
    const { key, version, bytes, spilled } = page;
    if (spilled !== undefined) {
      writer.share(key, version, spill!.pageOf(spilled));
      await spill!.whenAccepting();
    } else if (bytes === null) throw new StorageError('CLOSED', 'a first snapshot cannot reuse pages');
    else await writer.write({ key, version, bytes });
    if (clock.monotonicMs() < sliceEnd) continue;
    await new Promise<void>((resolve) => clock.defer(resolve));
    sliceEnd = clock.monotonicMs() + SLICE_MS;
  }
  await writer.finish();
}
