import { raftIdFromDiskId } from '../../cluster/consensus/index.js';
import { writeFirstState } from '../../cluster/node/cluster/recovered-disk.js';
import { encodeMembers } from '../../cluster/node/known/members.js';
import type { Core, Restore } from '../../cluster/state/interface.js';
import { BLOB_CHUNK_BYTES, openBlobs, openDataDirectory, realDisk } from '../../cluster/storage/index.js';
import { SILENT_LOG } from '../../shared/base/log.js';
import { isoTime } from '../../shared/base/time/date-time.js';
import { systemClock } from '../../shared/base/time/system-clock.js';
import { systemRandom } from '../../shared/common/random.js';
import { type Archive, noBackup } from './archive.js';
import { readCatalog } from './catalog.js';
import { BackupError, Damage, lostBlobsOf, orDamage } from './errors.js';
import type { Replay } from './replay.js';
import { createDirectory, ORIGIN_NOTE, removeNode } from './restore-directory.js';
import { basesAt, endOf, withStateAt } from './state-at.js';

export interface RestoreOptions {
  readonly dataDir: string;
  /** Name of the node, and its address for other nodes. The node corrects the address when it starts. */
  readonly node: { readonly name: string; readonly peer: string };
  /** Wall ms; undefined for the latest state. */
  readonly time: number | undefined;
  /** What happens to API tokens. Required if the store cannot show which of them were revoked. */
  readonly tokens: 'keep' | 'drop' | undefined;
  /** Describes the request, so that `isRestored` recognises its repetition. */
  readonly origin: string;
  readonly jobsMemoryBytes: number;
  readonly segmentBytes: number;
  readonly signal: AbortSignal;
  readonly log: (line: string) => void;
}

export interface Restored {
  readonly clusterId: string;
  /** Wall ms of the jobs. */
  readonly time: number;
  readonly jobs: number;
  /** Wall ms of the tokens, grants and audit records. */
  readonly accessTime: number;
  /** What the restored jobs lack. */
  readonly damage: readonly Damage[];
}

/** Creates the data directory of a new cluster with one node. Access is taken from the end of the store, never from `time`. */
export async function restore(archive: Archive, options: RestoreOptions): Promise<Restored> {
  const { dataDir, tokens, jobsMemoryBytes, signal, log } = options;
  const catalog = await readCatalog(archive);
  const end = endOf(catalog);
  if (end === 0) throw noBackup(archive.store);
  if (Date.now() <= end) {
    throw new BackupError(
      'CONFLICT',
      `the clock of this machine is behind the backup, which reaches ${isoTime(end)}`,
      'set the clock: the new lease tokens are derived from it',
    );
  }
  const time = options.time ?? end;
  basesAt(catalog, time); // fails before any replay

  return createDirectory(dataDir, async (folder) => {
    const replaying = { spillFolder: `${folder}/spill`, jobsMemoryBytes, signal, log };
    const endsWithLog = catalog.bases.some(({ run, until }) => run !== null && until === end);
    /** The reason why revocations may be unknown; null if the log shows them. */
    let doubt = endsWithLog ? null : 'the store ends with a base, without a log';
    let later: Access | null = null;
    // After damage, the newest state that can be reached has the most revocations.
    const ends = [...new Set(catalog.bases.map(({ until }) => until))].filter((at) => time < at && at < end);
    for (const at of options.time === undefined ? [] : [undefined, ...ends.sort((a, b) => b - a)]) {
      const found = await orDamage(
        withStateAt(archive, catalog, at, replaying, async ({ core }) => accessOf(core, tokens, at ?? end)),
      );
      if (!(found instanceof Damage)) {
        later = found;
        break;
      }
      doubt = found.message;
    }
    return withStateAt(archive, catalog, options.time, replaying, async (replay) => {
      const access = later ?? { source: tokens ?? 'keep', isInUse: hasAccessRules(replay.core), time };
      if (doubt !== null && access.isInUse && tokens === undefined) {
        throw new BackupError(
          'CONFLICT',
          `tokens and grants that were revoked after ${isoTime(access.time)} would be valid again: ${doubt}`,
          'add --keep-tokens and repeat those revocations, or add --drop-tokens to delete all API tokens',
        );
      }
      const jobs = replay.core.counts().jobs;
      await removeNode(folder); // of an attempt with a damaged base
      const written = await writeNode(folder, archive.cluster.name, replay, access.source, options);
      if (access.time < end)
        log(`warning: ${doubt}, so tokens and grants are restored as of ${isoTime(access.time)}`);
      return { ...written, time, jobs, accessTime: access.time };
    });
  });
}

interface Access {
  readonly source: Restore['access'];
  /** True if there are tokens or grants. */
  readonly isInUse: boolean;
  /** Wall ms. */
  readonly time: number;
}

const hasAccessRules = ({ access }: Core): boolean => access.hasTokens || access.grants.size > 0;

function accessOf(core: Core, tokens: RestoreOptions['tokens'], time: number): Access {
  const isInUse = hasAccessRules(core);
  // Only a restore deletes the tokens of a state.
  if (tokens === 'drop')
    core.startRestoredCluster({ wall: Date.now(), members: core.members, access: tokens });
  return { source: core.exportAccess(), isInUse, time };
}

/** Writes the replayed state as a data directory. */
async function writeNode(
  folder: string,
  clusterName: string,
  replay: Replay,
  access: Restore['access'],
  { node, segmentBytes, signal, origin }: RestoreOptions,
): Promise<Pick<Restored, 'clusterId' | 'damage'>> {
  const { core } = replay;
  const [disk, random] = [realDisk(), systemRandom];
  const directory = await openDataDirectory(disk, folder, { nodeName: node.name, clusterName, random });
  try {
    const { diskId } = directory.identity;
    const members = encodeMembers([
      { name: node.name, diskId, raftId: raftIdFromDiskId(diskId), peer: node.peer },
    ]);
    core.startRestoredCluster({ wall: Date.now(), members, access });
    const blobs = await openBlobs(disk, directory.blobsPath);
    let lost = 0;
    for (const ref of core.blobs()) {
      const content = replay.blob(ref);
      if (content === null) {
        lost++;
        continue;
      }
      const draft = await blobs.begin(ref.id);
      try {
        for await (const piece of content) {
          signal.throwIfAborted();
          for (let at = 0; at < piece.length; at += BLOB_CHUNK_BYTES)
            await draft.append(piece.subarray(at, at + BLOB_CHUNK_BYTES));
        }
        await draft.seal(ref.digest);
      } finally {
        await draft.close();
      }
    }
    await writeFirstState(
      { disk, random, segmentBytes, clock: systemClock, log: SILENT_LOG },
      directory,
      replay,
      1,
    );
    signal.throwIfAborted();
    const clusterId = Buffer.from(random.bytes(16)).toString('hex');
    await directory.writeNote(ORIGIN_NOTE, origin);
    await directory.join({ id: clusterId, name: clusterName }, core.level);
    return { clusterId, damage: lostBlobsOf(replay.base, lost) };
  } finally {
    await directory.close();
  }
}
