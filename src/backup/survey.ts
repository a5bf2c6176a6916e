import { type Archive, noBackup } from './archive.js';
import { type Base, gapsOf, readCatalog } from './catalog.js';
import { BackupError } from './errors.js';
import { Replay, type ReplayOptions } from './replay.js';

export interface Verified {
  readonly bases: readonly Base[];
  /** Number of log entries that were replayed, and of blobs that were read. */
  readonly entries: number;
  readonly blobs: number;
  readonly damage: readonly BackupError[];
}

/**
 * Loads each base, replays the log up to the next base, and reads all blobs. Compares the states with the hashes that the
 * cluster had. Continues after damage with the next base.
 */
export async function verify(archive: Archive, options: ReplayOptions): Promise<Verified> {
  const catalog = await readCatalog(archive);
  const { bases } = catalog;
  const damage = [...catalog.damage, ...gapsOf(archive, catalog).map((gap) => gap.error)];
  if (bases.length + damage.length === 0) throw noBackup(archive.store);
  let entries = 0;
  let blobs = 0;
  const onBlob = async (content: AsyncIterable<Buffer> | null): Promise<void> => {
    if (content === null) return;
    for await (const _ of content) options.signal.throwIfAborted();
    blobs++;
  };
  for (const [at, base] of bases.entries()) {
    const next = bases
      .slice(at + 1)
      .find(({ run, index }) => run !== null && run === base.run && index >= base.index);
    try {
      await Replay.of(archive, base, options, async (replay) => {
        for (const ref of replay.core.blobs()) await onBlob(replay.blob(ref));
        await replay.advance({ index: next?.index ?? base.last, onBlob });
        if (next !== undefined) replay.checkHash(next.stateHash);
        entries += replay.core.appliedIndex - base.index;
      });
    } catch (error) {
      if (!(error instanceof BackupError && error.code === 'DAMAGED')) throw error;
      damage.push(error);
    }
  }
  return { bases, entries, blobs, damage };
}
