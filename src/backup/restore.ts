import { isoTime } from '../base/date-time.js';
import { SILENT_LOG } from '../base/log.js';
import { systemRandom } from '../base/random.js';
import { systemClock } from '../base/system-clock.js';
import { raftIdFromDiskId } from '../consensus/index.js';
import { writeFirstState } from '../node/cluster/recovered-disk.js';
import { encodeMembers } from '../node/contract/members.js';
import type { Core, Restore } from '../state/interface.js';
import { BLOB_CHUNK_BYTES, openBlobs, openDataDirectory, realDisk } from '../storage/index.js';
import { type Archive, noBackup } from './archive.js';
import { type Base, gapsOf, latestOf, readCatalog, windowsOf, windowText } from './catalog.js';
import { lostBlobsText } from './create.js';
import { BackupError } from './errors.js';
import { Replay } from './replay.js';
import { createDirectory } from './restore-directory.js';

export interface RestoreOptions {
  readonly dataDir: string;
  /** Name of the node, and its address for other nodes. The node corrects the address when it starts. */
  readonly node: { readonly name: string; readonly peer: string };
  /** Wall ms; undefined for the latest state. */
  readonly time: number | undefined;
  /** What happens to API tokens. Required if the store cannot show which of them were revoked. */
  readonly tokens: 'keep' | 'drop' | undefined;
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
}

/** Creates the data directory of a new cluster with one node. Access is taken from the end of the store, never from `time`. */
export async function restore(archive: Archive, options: RestoreOptions): Promise<Restored> {
  const { dataDir, tokens, jobsMemoryBytes, signal, log } = options;
  const catalog = await readCatalog(archive);
  if (catalog.damage.length > 0) throw catalog.damage[0];
  const latest = latestOf(catalog.bases);
  if (latest === undefined) throw noBackup(archive.store);
  const gap = gapsOf(archive, catalog).find(({ run }) => run.until > latest.until)?.error;
  if (gap !== undefined && options.time === undefined) {
    throw new BackupError(
      'DAMAGED',
      gap.message,
      `to restore the state before the gap, add --to-time ${isoTime(latest.until)}`,
    );
  }
  if (Date.now() <= latest.until) {
    throw new BackupError(
      'CONFLICT',
      `the clock of this machine is behind the backup, which reaches ${isoTime(latest.until)}`,
      'set the clock: the new lease tokens are derived from it',
    );
  }
  const time = options.time ?? latest.until;
  const base = options.time === undefined ? latest : baseAt(catalog.bases, time);

  return createDirectory(dataDir, async (folder) => {
    const replaying = { spillFolder: `${folder}/spill`, jobsMemoryBytes, signal };
    /** The reason why revocations may be unknown; null if the log shows them. */
    let doubt = gap?.message ?? (latest.run === null ? 'the store ends with a base, without a log' : null);
    let later: Access | null = null;
    if (base !== latest || time < latest.until) {
      try {
        later = await Replay.of(archive, latest, replaying, async (replay) => {
          await replay.advance();
          const { core } = replay;
          const isInUse = hasAccessRules(core);
          // Only a restore deletes the tokens of a state.
          if (tokens === 'drop')
            core.startRestoredCluster({ wall: Date.now(), members: core.members, access: tokens });
          return { source: core.exportAccess(), isInUse, time: latest.until };
        });
      } catch (error) {
        if (!(error instanceof BackupError && error.code === 'DAMAGED')) throw error;
        doubt = error.message;
        log(`warning: ${doubt}, so tokens and grants are restored as of ${isoTime(time)}`);
      }
    }
    return Replay.of(archive, base, replaying, async (replay) => {
      await replay.advance({ time: options.time ?? Number.POSITIVE_INFINITY });
      const access = later ?? { source: tokens ?? 'keep', isInUse: hasAccessRules(replay.core), time };
      if (doubt !== null && access.isInUse && tokens === undefined) {
        throw new BackupError(
          'CONFLICT',
          `tokens and grants that were revoked after ${isoTime(access.time)} would be valid again: ${doubt}`,
          'add --keep-tokens and repeat those revocations, or add --drop-tokens to delete all API tokens',
        );
      }
      const jobs = replay.core.counts().jobs;
      const clusterId = await writeNode(folder, archive.cluster.name, replay, access.source, options);
      return { clusterId, time, jobs, accessTime: access.time };
    });
  });
}

/** Returns the newest base from which the state at `time` can be reached. */
function baseAt(bases: readonly Base[], time: number): Base {
  const base = bases.findLast((one) => one.time <= time && time <= one.until);
  if (base !== undefined) return base;
  const windows = windowsOf(bases);
  const nearest = [windows.findLast(({ until }) => until < time), windows.find(({ from }) => from > time)];
  throw new BackupError(
    'NOT_FOUND',
    `the store has no state of ${new Date(time).toISOString()}`,
    `the nearest values for --to-time: ${nearest.flatMap((window) => (window ? [windowText(window)] : [])).join(', and ')}`,
  );
}

interface Access {
  readonly source: Restore['access'];
  /** True if there are tokens or grants. */
  readonly isInUse: boolean;
  /** Wall ms. */
  readonly time: number;
}

const hasAccessRules = ({ access }: Core): boolean => access.hasTokens || access.grants.size > 0;

/** Writes the replayed state as a data directory. Returns the id of the new cluster. */
async function writeNode(
  folder: string,
  clusterName: string,
  replay: Replay,
  access: Restore['access'],
  { node, segmentBytes, signal, log }: RestoreOptions,
): Promise<string> {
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
    if (lost > 0) log(lostBlobsText(lost));
    await writeFirstState(
      { disk, random, segmentBytes, clock: systemClock, log: SILENT_LOG },
      directory,
      core,
      1,
    );
    signal.throwIfAborted();
    const clusterId = Buffer.from(random.bytes(16)).toString('hex');
    await directory.join({ id: clusterId, name: clusterName }, core.level);
    return clusterId;
  } finally {
    await directory.close();
  }
}
