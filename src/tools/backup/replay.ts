import { type LogEntry, ReadStateResponse } from '../../../proto/gen/gearmesh/v1/backup.js';
import { OfflineState } from '../../cluster/node/cluster/offline-state.js';
import type { Core } from '../../cluster/state/interface.js';
import type { BlobRef } from '../../cluster/state/types.js';
import { realDisk } from '../../cluster/storage/index.js';
import { systemClock } from '../../shared/base/time/system-clock.js';
import type { Archive } from './archive.js';
import { readBlob } from './blobs.js';
import type { Base, Catalog } from './catalog.js';
import { Chain, checkLevel } from './chain.js';
import { knownError } from './errors.js';
import { inOrder } from './in-order.js';
import { baseBlobName, logBlobName, partName } from './names.js';

/** Number of entries after which deleted blobs are forgotten. */
const FORGET_ENTRIES = 4_096;

export interface ReplayOptions {
  /** Folder for the jobs that exceed `jobsMemoryBytes`. */
  readonly spillFolder: string;
  readonly jobsMemoryBytes: number;
  readonly signal: AbortSignal;
}

/** A state machine that is loaded from a base and advanced by the stored log. Each stored state hash is compared. */
export class Replay {
  readonly base: Base;
  readonly chain: Chain;
  readonly #archive: Archive;
  readonly #catalog: Catalog;
  readonly #state: OfflineState;
  readonly #signal: AbortSignal;
  /** For each blob that the log has added: the index of its entry. */
  readonly #blobIndexes = new Map<string, number>();

  private constructor(
    archive: Archive,
    catalog: Catalog,
    base: Base,
    state: OfflineState,
    signal: AbortSignal,
  ) {
    this.#archive = archive;
    this.#catalog = catalog;
    this.base = base;
    this.chain = new Chain(archive, catalog, base, state.core);
    this.#state = state;
    this.#signal = signal;
  }

  /** Loads the base and runs `use`. Afterwards the state machine cannot be used. */
  static async of<T>(
    archive: Archive,
    catalog: Catalog,
    base: Base,
    options: ReplayOptions,
    use: (replay: Replay) => Promise<T>,
  ): Promise<T> {
    const { spillFolder, jobsMemoryBytes, signal } = options;
    checkLevel(archive, base);
    const clusterName = archive.cluster.name;
    const state = await OfflineState.open(
      { disk: realDisk(), clock: systemClock, jobsMemoryBytes, clusterName },
      spillFolder,
    );
    try {
      await state.load({
        newest: { mark: { index: base.index } },
        pages: () => pagesOf(archive, base, signal),
      });
      const replay = new Replay(archive, catalog, base, state, signal);
      replay.checkHash(base.stateHash);
      return await use(replay);
    } finally {
      await state.close();
    }
  }

  get core(): Core {
    return this.#state.core;
  }

  get spill(): OfflineState['spill'] {
    return this.#state.spill;
  }

  /** Applies the entries of the chain up to `time` (wall ms), and yields each one afterwards. */
  async *entries(time?: number): AsyncGenerator<LogEntry> {
    const { core, chain } = this;
    for await (const entry of chain.entries(time)) {
      this.#signal.throwIfAborted();
      try {
        await this.#state.apply({ ...entry, kind: entry.membership ? 'membership' : 'command' });
        if (entry.stateHash !== '') this.checkHash(entry.stateHash);
      } catch (error) {
        // An entry of another history can violate any invariant.
        throw knownError(error)?.code === 'STORE_FAILED' ? error : (chain.doubt ?? error);
      }
      if (chain.doubt !== null && (entry.stateHash !== '' || this.#equalsBase())) chain.confirm();
      for (const { id } of entry.blobs) this.#blobIndexes.set(id, entry.index);
      yield entry;
      if (entry.index % FORGET_ENTRIES !== 0) continue;
      for (const id of this.#blobIndexes.keys()) if (core.blob(id) === null) this.#blobIndexes.delete(id);
    }
  }

  /** Returns the content of a blob that a job refers to; null if the cluster had lost it. */
  blob(ref: BlobRef): AsyncIterable<Buffer> | null {
    this.#signal.throwIfAborted();
    const index = this.#blobIndexes.get(ref.id);
    if (index !== undefined) return readBlob(this.#archive, logBlobName(index, ref.id), ref);
    const { name, lostBlobs } = this.base;
    return lostBlobs.includes(ref.id) ? null : readBlob(this.#archive, baseBlobName(name, ref.id), ref);
  }

  /** Throws Damage unless the state has the hash that the cluster had at the same index. */
  checkHash(expected: string): void {
    if (this.core.stateHash() === expected) return;
    throw this.#archive.damaged(
      this.base.name,
      `leads to another state than the cluster had at entry ${this.core.appliedIndex}`,
    );
  }

  #equalsBase(): boolean {
    const { core } = this;
    return this.#catalog.bases.some(
      ({ index, stateHash }) => index === core.appliedIndex && stateHash === core.stateHash(),
    );
  }
}

async function* pagesOf(archive: Archive, { name, parts }: Base, signal: AbortSignal) {
  const names = Array.from({ length: parts }, (_, at) => partName(name, at + 1));
  for await (const content of inOrder(names, 2, (part) => archive.read(part))) {
    signal.throwIfAborted();
    for (const { key, data } of ReadStateResponse.decode(content).pages) yield { key, bytes: data };
  }
}
