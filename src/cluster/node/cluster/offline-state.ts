import { SILENT_LOG } from '../../../shared/base/log.js';
import { nextTurn } from '../../../shared/base/time/clock.js';
import type { LogEntry } from '../../consensus/types.js';
import { createCore, NO_EFFECTS } from '../../state/index.js';
import type { Core } from '../../state/interface.js';
import { clearSpill, createBodyStore, type OpenSpill, openSpill } from '../../storage/index.js';
import type { NodeOptions } from '../contract/options.js';
import { applyEntry } from '../replication/apply-entry.js';
import { type RestoreParts, restoreNewest, SLICE_MS } from '../replication/restore-snapshot.js';

export type OfflineOptions = Pick<NodeOptions, 'disk' | 'clock' | 'jobsMemoryBytes' | 'clusterName'>;

/**
 * A state machine outside a running cluster, for a recovery or a backup. It lets other work run every 20 ms, and moves jobs to
 * disk if they do not fit into memory.
 */
export class OfflineState {
  readonly core: Core;
  readonly #options: OfflineOptions;
  readonly spill: OpenSpill;
  readonly #spillFolder: string;
  /** Monotonic ms. */
  #sliceEnd = 0;

  private constructor(options: OfflineOptions, spill: OpenSpill, spillFolder: string) {
    this.#options = options;
    this.spill = spill;
    this.#spillFolder = spillFolder;
    this.core = createCore({
      payloads: createBodyStore(),
      spill: { store: spill, memoryBytes: options.jobsMemoryBytes },
      clusterName: options.clusterName,
    });
  }

  /** The present content of `spillFolder` is not used. */
  static async open(options: OfflineOptions, spillFolder: string): Promise<OfflineState> {
    const { disk, clock } = options;
    return new OfflineState(
      options,
      await openSpill(disk, spillFolder, { clock, log: SILENT_LOG }),
      spillFolder,
    );
  }

  /** See `restoreNewest`. */
  async load(store: RestoreParts['store'], skipDamaged = false): Promise<void> {
    const { clock } = this.#options;
    await restoreNewest({ core: this.core, store, spill: this.spill, clock, skipDamaged });
    this.spill.review();
    this.#sliceEnd = clock.monotonicMs() + SLICE_MS;
  }

  async apply(entry: LogEntry): Promise<void> {
    const { core } = this;
    const { clock } = this.#options;
    applyEntry(core, entry, NO_EFFECTS);
    while (core.needsSpilling && core.spillPages());
    if (!this.spill.accepts) await this.spill.whenAccepting();
    if (clock.monotonicMs() < this.#sliceEnd) return;
    await nextTurn(clock);
    this.#sliceEnd = clock.monotonicMs() + SLICE_MS;
  }

  /** Deletes the spilled jobs. */
  async close(): Promise<void> {
    await this.spill.close();
    await clearSpill(this.#options.disk, this.#spillFolder);
  }
}
