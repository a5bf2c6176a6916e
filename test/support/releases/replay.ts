import { SILENT_LOG } from '../../../src/base/log.js';
import { systemClock } from '../../../src/base/system-clock.js';
import { DEFAULT_TIMINGS, type NodeOptions } from '../../../src/node/contract/options.js';
import { boot } from '../../../src/node/engine/boot.js';
import { applyEntry } from '../../../src/node/replication/apply-entry.js';
import { NO_EFFECTS } from '../../../src/state/index.js';
import { openDataDirectory, realDisk } from '../../../src/storage/index.js';
import { seeded } from '../../unit/storage/support.js';
import type { StateHash } from './recorded.js';

const READ_BYTES = 1_048_576;

/**
 * Restores the newest snapshot of a data directory and applies the log entries after it, as a node does at its start. Returns the
 * state hash at each index of `indexes`, which must ascend. Throws if the directory is damaged or lacks an entry.
 */
export async function replay(
  path: string,
  nodeName: string,
  indexes: readonly number[],
): Promise<StateHash[]> {
  const random = seeded(1);
  const disk = realDisk();
  const options = {
    name: nodeName,
    clusterName: 'test',
    disk,
    random,
    log: SILENT_LOG,
    timings: DEFAULT_TIMINGS,
    segmentBytes: 4 * 1024 * 1024,
    logMemoryBytes: 0,
    clock: systemClock,
    jobsMemoryBytes: 2 ** 28,
  } as unknown as NodeOptions;
  const directory = await openDataDirectory(disk, path, {
    nodeName,
    clusterName: options.clusterName,
    random,
  });
  const { core, wal, store, spill } = await boot(options, directory);
  try {
    const hashes: StateHash[] = [];
    for (const index of indexes) {
      if (core.appliedIndex > index)
        throw new Error(
          `cannot compute the state hash at index ${index}: the snapshot has index ${core.appliedIndex}`,
        );
      while (core.appliedIndex < index) {
        for (const entry of wal.read(core.appliedIndex + 1, index, READ_BYTES))
          applyEntry(core, entry, NO_EFFECTS);
      }
      hashes.push({ index, hash: core.stateHash() });
    }
    return hashes;
  } finally {
    await wal.close();
    await store.close();
    await spill.close();
    await directory.close();
  }
}
