import { type LogEntry, ReadLogResponse, ReadStateResponse } from '../../proto/gen/gearmesh/v1/backup.js';
import { isoTime } from '../base/date-time.js';
import { systemClock } from '../base/system-clock.js';
import { OfflineState } from '../node/cluster/offline-state.js';
import { entryWall, SUPPORTED_LEVEL } from '../state/index.js';
import type { Core } from '../state/interface.js';
import type { BlobRef } from '../state/types.js';
import { realDisk } from '../storage/index.js';
import type { Archive } from './archive.js';
import { readBlob, refOf } from './blobs.js';
import { type Base, withoutBase } from './catalog.js';
import { BackupError } from './errors.js';
import { inOrder } from './in-order.js';
import { baseBlobName, LOG, logBlobName, partName } from './names.js';

export interface ReplayOptions {
  /** Folder for the jobs that exceed `jobsMemoryBytes`. */
  readonly spillFolder: string;
  readonly jobsMemoryBytes: number;
  readonly signal: AbortSignal;
}

/** Wall ms at which the leader created the entry; null for an entry without a time. */
export function timeOfEntry({ membership, data }: LogEntry): number | null {
  return membership ? null : entryWall(data);
}

/** A state machine that is loaded from a base and advanced by the stored log. Each stored state hash is compared. */
export class Replay {
  readonly #archive: Archive;
  readonly #base: Base;
  readonly #state: OfflineState;
  readonly #signal: AbortSignal;
  /** For each blob that the log has added: the index of its entry. */
  readonly #blobIndexes = new Map<string, number>();

  private constructor(archive: Archive, base: Base, state: OfflineState, signal: AbortSignal) {
    this.#archive = archive;
    this.#base = base;
    this.#state = state;
    this.#signal = signal;
  }

  /** Loads the base and runs `use`. Afterwards the state machine cannot be used. */
  static async of<T>(
    archive: Archive,
    base: Base,
    options: ReplayOptions,
    use: (replay: Replay) => Promise<T>,
  ): Promise<T> {
    const { spillFolder, jobsMemoryBytes, signal } = options;
    if (base.level > SUPPORTED_LEVEL) {
      throw new BackupError(
        'NEWER',
        `${archive.store.location}/${base.name} has feature level ${base.level}, and this version supports up to ${SUPPORTED_LEVEL}`,
        'use a newer version of gearmesh',
      );
    }
    const clusterName = archive.cluster.name;
    const state = await OfflineState.open(
      { disk: realDisk(), clock: systemClock, jobsMemoryBytes, clusterName },
      spillFolder,
    );
    try {
      const replay = new Replay(archive, base, state, signal);
      await replay.#load();
      return await use(replay);
    } finally {
      await state.close();
    }
  }

  get core(): Core {
    return this.#state.core;
  }

  /**
   * Applies the stored log up to the entry `index`, and stops before the first entry that is later than `time` (wall ms).
   * `onBlob` is called with the content of each blob that an entry adds.
   */
  async advance({
    index = this.#base.last,
    time = Number.POSITIVE_INFINITY,
    onBlob = async (_content: AsyncIterable<Buffer>): Promise<void> => {},
  } = {}): Promise<void> {
    const { core } = this;
    const files: string[] = [];
    let reached = core.appliedIndex;
    for (const { name, first, last, until } of this.#base.run?.files ?? []) {
      if (first > index + 1) break;
      // A file without entries is read too, because that checks the time in its name.
      if (first > last ? last !== reached : last <= reached || reached >= index) continue;
      files.push(name);
      reached = last;
      // Later files cannot change the result, so their damage does not matter.
      if (until >= time) break;
    }
    for await (const content of inOrder(files, 4, (name) => this.#readLog(name))) {
      this.#signal.throwIfAborted();
      for (const entry of ReadLogResponse.decode(content).entries) {
        if (entry.index <= core.appliedIndex) continue;
        if (entry.index > index || (timeOfEntry(entry) ?? 0) > time) return;
        if (entry.index !== core.appliedIndex + 1)
          throw this.#archive.damaged(LOG, `lacks the entries before ${entry.index}`);
        await this.#state.apply({ ...entry, kind: entry.membership ? 'membership' : 'command' });
        if (entry.stateHash !== '') this.checkHash(entry.stateHash);
        for (const ref of entry.blobs.map(refOf)) {
          this.#blobIndexes.set(ref.id, entry.index);
          await onBlob(this.blob(ref)!);
        }
      }
      for (const id of this.#blobIndexes.keys()) if (core.blob(id) === null) this.#blobIndexes.delete(id);
    }
  }

  /** Returns the content of a blob that a job refers to; null if the cluster had lost it. */
  blob(ref: BlobRef): AsyncIterable<Buffer> | null {
    this.#signal.throwIfAborted();
    const index = this.#blobIndexes.get(ref.id);
    if (index !== undefined) return readBlob(this.#archive, logBlobName(index, ref.id), ref);
    const { name, lostBlobs } = this.#base;
    return lostBlobs.includes(ref.id) ? null : readBlob(this.#archive, baseBlobName(name, ref.id), ref);
  }

  /** Throws BackupError unless the state has the hash that the cluster had at the same index. */
  checkHash(expected: string): void {
    if (this.core.stateHash() === expected) return;
    throw this.#archive.damaged(
      this.#base.name,
      `leads to another state than the cluster had at entry ${this.core.appliedIndex}`,
    );
  }

  async #readLog(name: string): Promise<Buffer> {
    try {
      return await this.#archive.read(name);
    } catch (error) {
      if (!(error instanceof BackupError && error.code === 'DAMAGED')) throw error;
      const files = this.#base.run!.files;
      const until = Math.max(
        this.#base.time,
        files[files.findIndex((file) => file.name === name) - 1]?.until ?? 0,
      );
      throw new BackupError(
        'DAMAGED',
        error.message,
        `to restore the state before this file, add --to-time ${isoTime(until)}`,
      );
    }
  }

  async #load(): Promise<void> {
    const { name, parts, index, stateHash } = this.#base;
    const [archive, signal] = [this.#archive, this.#signal];
    const names = Array.from({ length: parts }, (_, at) => partName(name, at + 1));
    async function* pages() {
      for await (const content of inOrder(names, 2, (part) => archive.read(part))) {
        signal.throwIfAborted();
        for (const { key, data } of ReadStateResponse.decode(content).pages) yield { key, bytes: data };
      }
    }
    try {
      await this.#state.load({ newest: { mark: { index } }, pages });
      this.checkHash(stateHash);
    } catch (error) {
      throw error instanceof BackupError && error.code === 'DAMAGED' ? withoutBase(error, name) : error;
    }
  }
}
