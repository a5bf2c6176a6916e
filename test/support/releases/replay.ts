import { DEFAULT_TIMINGS, type NodeOptions } from '../../../src/cluster/node/contract/options.js';
import { type Booted, boot } from '../../../src/cluster/node/engine/boot.js';
import { applyEntry } from '../../../src/cluster/node/replication/apply-entry.js';
import { NO_EFFECTS } from '../../../src/cluster/state/index.js';
import { openDataDirectory, realDisk } from '../../../src/cluster/storage/index.js';
import { SILENT_LOG } from '../../../src/shared/base/log.js';
import { systemClock } from '../../../src/shared/base/time/system-clock.js';
import { seeded } from '../../unit/cluster/storage/support.js';
import type { StateHash } from './recorded.js';

const READ_BYTES = 1_048_576;

/** Restores the newest snapshot of a data directory as a node does at its start, and calls `use`. Throws if data is damaged. */
async function withBooted<T>(
  path: string,
  nodeName: string,
  use: (booted: Booted) => Promise<T> | T,
): Promise<T> {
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
  const booted = await boot(options, directory);
  try {
    return await use(booted);
  } finally {
    await booted.wal.close();
    await booted.store.close();
    await booted.spill.close();
    await directory.close();
  }
}

/**
 * Applies the log entries after the newest snapshot of a data directory. Returns the state hash at each index of `indexes`, which
 * must ascend. Throws if the log lacks an entry.
 */
export function replay(path: string, nodeName: string, indexes: readonly number[]): Promise<StateHash[]> {
  return withBooted(path, nodeName, ({ core, wal }) =>
    indexes.map((index) => {
      if (core.appliedIndex > index)
        throw new Error(
          `cannot compute the state hash at index ${index}: the snapshot has index ${core.appliedIndex}`,
        );
      while (core.appliedIndex < index) {
        for (const entry of wal.read(core.appliedIndex + 1, index, READ_BYTES))
          applyEntry(core, entry, NO_EFFECTS);
      }
      return { index, hash: core.stateHash() };
    }),
  );
}

/** Returns the index of the last entry in the log of a data directory. */
export function lastIndexOf(path: string, nodeName: string): Promise<number> {
  return withBooted(path, nodeName, ({ consensus }) => consensus.status().lastIndex);
}

/** The bytes of each page of a snapshot in hexadecimal, by key. */
type Pages = Record<string, string>;

/** Returns the pages of the newest snapshot as they are stored, and as the present code writes them after restoring them. */
export function rewriteSnapshot(
  path: string,
  nodeName: string,
): Promise<{ stored: Pages; rewritten: Pages }> {
  return withBooted(path, nodeName, async ({ core, store }) => {
    const stored: Pages = {};
    for await (const { key, bytes } of store.pages()) stored[key] = Buffer.from(bytes).toString('hex');
    const rewritten: Pages = {};
    const cursor = core.beginSnapshot();
    for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false))
      rewritten[page.key] = Buffer.from(page.bytes!).toString('hex');
    return { stored, rewritten };
  });
}
