import { MalformedBytesError } from '../../../shared/base/bytes.js';
import type { Clock } from '../../../shared/base/time/clock.js';
import type { Core } from '../../state/interface.js';
import { OWN_PAGE_PREFIX } from '../../state/stores.js';
import { type OpenSpill, StorageError } from '../../storage/index.js';
import type { PackedPage } from '../../storage/types.js';

/** Time after which reading or writing a whole state yields to the event loop. With millions of jobs that work takes seconds. */
export const SLICE_MS = 20;

/** Data that was once synced is missing or damaged. This disk must never vote again under its identity. */
export class DamagedDiskError extends Error {
  constructor(message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = 'DamagedDiskError';
  }
}

export interface RestoreParts {
  readonly core: Core;
  /** A `SnapshotStore`, or a base of a backup. */
  readonly store: {
    readonly newest: { readonly mark: { readonly index: number } } | null;
    pages(
      first: string,
      damaged?: (key: string) => void,
    ): AsyncIterable<{ key: string; bytes: Uint8Array; place?: PackedPage }>;
  };
  readonly spill: OpenSpill;
  readonly clock: Clock;
  /** Skips damaged pages where possible: see `Core.lostData`. Only for the recovery of a cluster, never for a running member. */
  readonly skipDamaged?: boolean;
}

/**
 * Replaces the state of the core by the newest snapshot. Throws DamagedDiskError, or NewerStateError if a newer version wrote
 * the snapshot. After an error the core must not be used.
 */
export async function restoreNewest({ core, store, spill, clock, skipDamaged }: RestoreParts): Promise<void> {
  const restorer = core.beginRestore();
  let sliceEnd = clock.monotonicMs() + SLICE_MS;
  /** Lets other work run, and waits until jobs that do not fit into memory are written to disk. */
  const yieldAndSpill = async (): Promise<void> => {
    if (clock.monotonicMs() >= sliceEnd) {
      await new Promise<void>((resolve) => clock.defer(resolve));
      sliceEnd = clock.monotonicMs() + SLICE_MS;
    }
    if (!spill.accepts) await spill.whenAccepting();
  };
  try {
    // The page `meta` is read first, because it contains the feature level. Without the level, pages in the format of a newer
    // version would be mistaken for damaged ones.
    const onDamagedPage =
      skipDamaged === true ? (key: string): void => restorer.skipDamagedPage(key) : undefined;
    for await (const { key, bytes, place } of store.pages('meta', onDamagedPage)) {
      // Large bodies stay in the files of the snapshot, because the disk may have no room for a copy.
      restorer.page(key, bytes, place && key.startsWith(OWN_PAGE_PREFIX) ? await spill.adopt(place) : null);
      await yieldAndSpill();
    }
    for (const _ of restorer.steps()) await yieldAndSpill();
  } catch (error) {
    restorer.cancel();
    if (error instanceof StorageError && error.code === 'DAMAGED') {
      throw new DamagedDiskError(error.message, error);
    }
    if (error instanceof MalformedBytesError) {
      throw new DamagedDiskError(`the newest snapshot cannot be restored: ${error.message}`, error);
    }
    throw error;
  }
  const index = store.newest?.mark.index;
  if (core.appliedIndex !== index) {
    throw new DamagedDiskError(
      `the newest snapshot cannot be restored: it has index ${index}, but its pages have ${core.appliedIndex}`,
    );
  }
}
