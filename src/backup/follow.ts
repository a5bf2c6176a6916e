import { setTimeout as sleep } from 'node:timers/promises';
import { type LogEntry, ReadLogResponse } from '../../proto/gen/gearmesh/v1/backup.js';
import { isoTime } from '../base/date-time.js';
import { GearmeshError } from '../client/common/errors.js';
import { fromTimestamp } from '../client/jobs/convert.js';
import { Archive } from './archive.js';
import type { WrittenBase } from './base-writer.js';
import { refOf, writeBlob } from './blobs.js';
import { latestOf, readCatalog } from './catalog.js';
import { ClusterSource, isGone } from './cluster-source.js';
import { type BackupOptions, createBackup, otherHistory, takeBase } from './create.js';
import { BackupError } from './errors.js';
import { logBlobName, logName } from './names.js';
import { timeOfEntry } from './replay.js';

/** A log file is written early when its entries have reached this size. */
const FILE_BYTES = 8 * 1024 * 1024;
/** While no entries arrive, a file that only records the time is written after this number of intervals. */
const IDLE_FLUSHES = 12;
/** Interval of the notes for the metric of the cluster. */
const NOTE_MS = 60_000;
const RETRY_MS_MIN = 250;
const RETRY_MS_MAX = 10_000;
/** Wait after a periodic base has failed. */
const BASE_RETRY_MS = 600_000;

export interface FollowOptions extends BackupOptions {
  readonly flushMs: number;
  readonly baseMs: number;
}

/** The end of what the store contains. */
interface Position {
  readonly index: number;
  /** Wall ms up to which a restore is possible. */
  readonly until: number;
  /** The entry at `index`; null if only a base contains it. */
  readonly entry: LogEntry | null;
}

/**
 * Copies the log of a cluster to a store until the signal is aborted. Continues where the store ends, or else begins with a
 * base. Once it has begun, it survives failures of nodes and of the store.
 */
export class Follower {
  readonly #options: FollowOptions;
  readonly #source: ClusterSource;
  /** Null if the log needs a new base. */
  #position: Position | null = null;
  /** The newest base that this process has written. */
  #base: WrittenBase | null = null;
  /** Wall ms. */
  #baseDue = 0;
  #periodicBase: Promise<void> | null = null;
  /** Ends a periodic base together with `run`. */
  readonly #ended = new AbortController();
  #notedMs = Number.NEGATIVE_INFINITY;
  #retryMs = RETRY_MS_MIN;
  /** Number of attempts in a row that did not get the next entry or its blobs. */
  #misses = 0;
  /** The last error of reading a blob. While a node is down, the others cannot report a deleted blob as NOT_FOUND. */
  #blobError: unknown = null;

  constructor(options: FollowOptions) {
    this.#options = options;
    this.#source = new ClusterSource(options);
  }

  /** Returns the wall ms up to which the store can be restored; 0 if the first base is incomplete. */
  async run(): Promise<number> {
    const { signal } = this.#options;
    try {
      await Archive.find(this.#options);
      const archive = await Archive.claim(this.#options, (await this.#source.connect()).cluster);
      await this.#findPosition(archive);
      while (!signal.aborted) await this.#attempt(archive);
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      this.#ended.abort();
      await this.#periodicBase;
      this.#source.close();
    }
    return this.#position?.until ?? 0;
  }

  async #findPosition(archive: Archive): Promise<void> {
    const base = latestOf((await readCatalog(archive)).bases.filter(({ isOffline }) => !isOffline));
    if (base === undefined) return;
    const file = base.run?.files.find(({ first, last }) => last === base.last && first <= last);
    try {
      const entry = file && ReadLogResponse.decode(await archive.read(file.name)).entries.at(-1);
      this.#position = { index: base.last, until: base.until, entry: entry ?? null };
      this.#baseDue = base.time + this.#options.baseMs;
    } catch (error) {
      if (!(error instanceof BackupError && error.code === 'DAMAGED')) throw error;
      this.#options.log(error.message);
    }
  }

  /** Copies until an error occurs. Throws only errors that another attempt cannot avoid. */
  async #attempt(archive: Archive): Promise<void> {
    const { log, signal } = this.#options;
    try {
      this.#position ??= this.#baseWritten(await takeBase(this.#source, this.#options));
      const { node, cluster } = await this.#source.connect();
      if (cluster.id !== archive.cluster.id) await Archive.claim(this.#options, cluster);
      await this.#copyLog(archive, node);
    } catch (error) {
      if (signal.aborted) {
        if (error instanceof BackupError) log(error.message);
        return;
      }
      if (error instanceof GearmeshError && error.reason === 'WRONG_STATE') throw otherHistory(archive);
      if (!isStoreFailure(error) && !this.#source.canRetry(error)) throw error;
      log(`${(error as Error).message}; trying again`);
      if (isGone(error) || error === this.#blobError) await this.#missed();
    }
    await sleep(this.#retryMs, undefined, { signal });
    this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MS_MAX);
  }

  /** Gives up the next entry after all nodes have failed to provide it. */
  async #missed(): Promise<void> {
    if (this.#position === null || ++this.#misses <= this.#options.connection.endpoints.length) return;
    this.#options.log(
      `warning: the backup has a gap after ${isoTime(this.#position.until)}, and continues with a new base`,
    );
    await this.#periodicBase;
    this.#position =
      this.#base !== null && this.#base.index > this.#position.index ? after(this.#base) : null;
    this.#misses = 0;
  }

  async #copyBlobs(archive: Archive, { index, blobs }: LogEntry): Promise<void> {
    try {
      for (const ref of blobs.map(refOf))
        await writeBlob(archive, logBlobName(index, ref.id), ref, this.#source.blob(ref));
    } catch (error) {
      if (error instanceof GearmeshError) this.#blobError = error;
      throw error;
    }
  }

  async #copyLog(archive: Archive, node: string): Promise<void> {
    const { flushMs, log } = this.#options;
    const start = this.#position!;
    let entries: LogEntry[] = [];
    let bytes = 0;
    let { until } = start;
    let flushedMs = performance.now();
    const flush = async (): Promise<void> => {
      const { index, entry, until: before } = this.#position!;
      const stored = entries;
      [entries, bytes, flushedMs] = [[], 0, performance.now()];
      if (stored.length === 0 && until === before) return;
      const last = index + stored.length;
      const content = ReadLogResponse.encode({ entries: stored, completeAt: undefined }).finish();
      await archive.write(logName({ first: index + 1, last, until }), content);
      this.#position = { index: last, until, entry: stored.at(-1) ?? entry };
      this.#retryMs = RETRY_MS_MIN;
      this.#misses = 0;
    };
    let isFirst = true;
    try {
      // The last stored entry is read again. It differs if the cluster has continued from old copies of its disks.
      for await (const message of this.#source.log(
        archive.cluster.id,
        start.index + (start.entry === null ? 1 : 0),
      )) {
        for (const entry of message.entries) {
          if (entry.index === start.index) {
            if (!isSame(entry, start.entry!)) throw otherHistory(archive);
            continue;
          }
          // The blobs are stored first, so that each stored entry has its blobs.
          if (entry.blobs.length > 0) await this.#copyBlobs(archive, entry);
          entries.push(entry);
          bytes += entry.data.length;
          // The next entry can have the same time.
          until = Math.max(until, (timeOfEntry(entry) ?? 0) - 1);
        }
        until = Math.max(until, fromTimestamp(message.completeAt)?.getTime() ?? 0);
        if (isFirst) log(`following the log of ${node} from entry ${start.index + 1}`);
        isFirst = false;
        const waitMs = entries.length > 0 ? flushMs : IDLE_FLUSHES * flushMs;
        if (bytes < FILE_BYTES && performance.now() - flushedMs < waitMs) continue;
        await flush();
        await this.#noteIfDue();
        this.#beginBaseIfDue();
      }
    } catch (error) {
      // After a failed write, `until` describes entries that are not stored.
      if (!isStoreFailure(error)) await flush();
      throw error;
    }
  }

  async #noteIfDue(): Promise<void> {
    if (performance.now() - this.#notedMs < NOTE_MS) return;
    this.#notedMs = performance.now();
    // The metric shows the age of the backup, and with it a note that has failed.
    await this.#source.note(this.#position!.until);
  }

  /** The log is copied further while the base is written. */
  #beginBaseIfDue(): void {
    if (this.#periodicBase !== null || Date.now() < this.#baseDue) return;
    const { log, baseMs } = this.#options;
    const { signal } = this.#ended;
    this.#periodicBase = createBackup({ ...this.#options, signal })
      .then((base) => void this.#baseWritten(base))
      .catch((error: Error) => {
        if (!signal.aborted) log(`a new base has failed, and is tried again later: ${error.message}`);
        this.#baseDue = Date.now() + Math.min(baseMs, BASE_RETRY_MS);
      })
      .finally(() => {
        this.#periodicBase = null;
      });
  }

  #baseWritten(base: WrittenBase): Position {
    this.#base = base;
    this.#baseDue = Date.now() + this.#options.baseMs;
    this.#options.log(`wrote a base as of ${isoTime(base.time)}; jobs: ${base.jobs}`);
    return after(base);
  }
}

const after = ({ index, time }: WrittenBase): Position => ({ index, until: time, entry: null });

const isSame = (a: LogEntry, b: LogEntry): boolean =>
  a.term === b.term && Buffer.compare(a.data, b.data) === 0;

function isStoreFailure(error: unknown): boolean {
  return error instanceof BackupError && error.code === 'STORE_FAILED';
}
