import { type Salvaged, salvage } from '../../cluster/node/cluster/salvage.js';
import type { BlobRef } from '../../cluster/state/types.js';
import { readIdentity } from '../../cluster/storage/identity.js';
import {
  type BlobStore,
  openBlobs,
  readOnlyDisk,
  realDisk,
  StorageError,
} from '../../cluster/storage/index.js';
import { systemClock } from '../../shared/base/time/system-clock.js';
import { Archive, type Place } from './archive.js';
import { BaseWriter, type WrittenBase } from './base-writer.js';
import { readCatalog } from './catalog.js';
import { BackupError } from './errors.js';
import { checkStoppedHistory } from './history.js';
import type { ReplayOptions } from './replay.js';

export interface StoppedNodeOptions extends Place, ReplayOptions {
  readonly dataDir: string;
}

/** Writes a base from the data directory of a stopped node, which stays unchanged. */
export async function backUpStoppedNode(options: StoppedNodeOptions): Promise<WrittenBase> {
  const { dataDir, jobsMemoryBytes, spillFolder } = options;
  const disk = realDisk();
  const cluster = (await readIdentity(disk, dataDir))?.identity.cluster ?? null;
  if (cluster === null) throw new BackupError('NOT_FOUND', `${dataDir} contains no data of a cluster`);
  const lock = await disk.lock(`${dataDir}/lock`).catch((error: unknown) => {
    if (!(error instanceof StorageError && error.code === 'LOCKED')) throw error;
    throw new BackupError(
      'CONFLICT',
      `${dataDir} is in use`,
      'stop its node, or omit --data-dir to read from the running cluster',
    );
  });
  let salvaged: Salvaged | null = null;
  try {
    const archive = await Archive.claim(options, cluster);
    const blobs = `${dataDir}/blobs`;
    salvaged = await salvage(
      { disk, clock: systemClock, jobsMemoryBytes, clusterName: cluster.name },
      { wal: `${dataDir}/wal`, snapshots: `${dataDir}/snapshots`, blobs, spill: spillFolder },
    );
    if (salvaged.isDamaged) {
      throw new BackupError(
        'DAMAGED',
        `${dataDir} is damaged: ${salvaged.remains.losses.join('; ')}`,
        'read another node, or use "gearmesh cluster recover"',
      );
    }
    await checkStoppedHistory(salvaged, archive, await readCatalog(archive));
    return await writeBase(archive, salvaged, await openBlobs(readOnlyDisk(disk), blobs), options.signal);
  } finally {
    await salvaged?.close();
    await lock.release();
  }
}

async function writeBase(
  archive: Archive,
  { core }: Salvaged,
  blobs: BlobStore,
  signal: AbortSignal,
): Promise<WrittenBase> {
  const writer = new BaseWriter(archive, {
    index: core.appliedIndex,
    time: core.wall,
    level: core.level,
    stateHash: core.stateHash(),
    jobs: core.counts().jobs,
    isOffline: true,
  });
  try {
    const cursor = core.beginSnapshot();
    for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
      signal.throwIfAborted();
      await writer.page({ key: page.key, data: Buffer.from(page.bytes!) });
    }
    for (const ref of core.blobs()) {
      signal.throwIfAborted();
      if (blobs.has(ref.id)) await writer.blob(ref, contentOf(blobs, ref));
      else writer.lostBlob(ref.id);
    }
    return await writer.finish();
  } catch (error) {
    await writer.discard();
    throw error;
  }
}

async function* contentOf(blobs: BlobStore, ref: BlobRef): AsyncGenerator<Uint8Array> {
  const blob = (await blobs.open(ref))!;
  try {
    for (let number = 0; number < blob.chunks; number++) yield await blob.read(number);
  } finally {
    await blob.close();
  }
}
