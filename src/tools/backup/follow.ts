import { setTimeout as sleep } from 'node:timers/promises';
import { type LogEntry, ReadLogResponse } from '../../../proto/gen/gearmesh/v1/backup.js';
import { isoTime } from '../../shared/base/time/date-time.js';
import { doubledMs } from '../../shared/common/doubling.js';
import { GearmeshError } from '../../shared/model/errors.js';
import { fromTimestamp } from '../../shared/model/jobs/convert.js';
import { Archive } from './archive.js';
import { refOf, writeBlob } from './blobs.js';
import { readCatalog } from './catalog.js';
import { positionOf } from './chain.js';
import { ClusterSource, isGone } from './cluster-source.js';
import { takeBase } from './create.js';
import { BackupError, isStoreFailure } from './errors.js';
import { checkHistory, endOfLog, firstBaseAfter, logAfter } from './history.js';
import { baseText, type FollowOptions, Keeper } from './keeper.js';
import { logBlobName, logName } from './names.js';
import { linkTo, type Position, stampAt, stampOfEntry } from './stamps.js';

/** A log file is written early when its entries have reached this size. */
const FILE_BYTES = 8 * 1024 * 1024;
/** While no entries arrive, a file that only records the time is written after this number of intervals. */
const IDLE_FLUSHES = 12;
const RETRY_MS_MIN = 250;
const RETRY_MS_MAX = 10_000;

/**
 * Copies the log of a cluster to a store until the signal is aborted. Continues where the store ends, or else begins with a
 * base. Once it has begun, it survives failures of nodes and of the store.
 */
export class Follower {
  readonly #options: FollowOptions;
  readonly #source: ClusterSource;
  /** The end of the stored log; null while it must be found in the store. */
  #position: Position | null = null;
  /** The position after which the nodes have no log; null if there was no gap. */
  #gap: Position | null = null;
  /** Runs from the first stored file on. */
  #keeper: Keeper | null = null;
  /** Ends the copy and the keeper together. Its reason is the error of the one that has failed first. */
  readonly #ended = new AbortController();
  readonly #stop: AbortSignal;
  #retryMs = RETRY_MS_MIN;
  /** Number of attempts in a row that did not get the next entry or its blobs. */
  #misses = 0;
  /** The last error of reading a blob. While a node is down, the others cannot report a deleted blob as NOT_FOUND. */
  #blobError: unknown = null;

  constructor(options: FollowOptions) {
    this.#stop = options.signal;
    this.#options = { ...options, signal: AbortSignal.any([options.signal, this.#ended.signal]) };
    this.#source = new ClusterSource(this.#options);
  }

  /** Returns the wall ms up to which the log was stored; 0 if it has no intact base. */
  async run(): Promise<number> {
    try {
      await Archive.probe(this.#options);
      const archive = await Archive.claim(this.#options, (await this.#source.connect()).cluster);
      while (!this.#options.signal.aborted) await this.#attempt(archive);
    } catch (error) {
      this.#ended.abort(error);
    }
    await this.#keeper?.idle();
    this.#source.close();
    if (!this.#stop.aborted) throw this.#ended.signal.reason;
    if (await this.#keeper?.isLost()) {
      this.#options.log('warning: the store has lost files that the end of the log needs');
      return 0;
    }
    return (this.#position ?? this.#gap)?.until ?? 0;
  }

  /** Prefers the end of the log to a later base, so that the times between them can be restored. */
  async #findPosition(archive: Archive): Promise<Position> {
    const catalog = await readCatalog(archive);
    const { bases } = catalog;
    await checkHistory(this.#source, archive, catalog);
    const found =
      this.#gap !== null
        ? await firstBaseAfter(archive, bases, this.#gap.index)
        : ((await endOfLog(archive, catalog)) ??
          (await firstBaseAfter(
            archive,
            [...bases.filter(({ run }) => run !== null), ...bases.toReversed()],
            0,
          )));
    if (found !== null) return found;
    const base = await takeBase(this.#source, this.#options);
    this.#options.log(baseText(base));
    return positionOf(archive, base);
  }

  /** Copies until an error occurs. Throws only errors that another attempt cannot avoid. */
  async #attempt(archive: Archive): Promise<void> {
    const { log, signal } = this.#options;
    try {
      const { node, cluster } = await this.#source.connect();
      if (cluster.id !== archive.cluster.id) await Archive.claim(this.#options, cluster);
      this.#position ??= await this.#findPosition(archive);
      await this.#copyLog(archive, node);
    } catch (error) {
      if (signal.aborted) {
        if (error instanceof BackupError) log(error.message);
        return;
      }
      if (!isStoreFailure(error) && !this.#source.canRetry(error)) throw error;
      log(`${(error as Error).message}; trying again`);
      if (isGone(error) || error === this.#blobError) await this.#missed();
    }
    await sleep(this.#retryMs, undefined, { signal });
    this.#retryMs = doubledMs(this.#retryMs, 1, RETRY_MS_MAX);
  }

  /** Gives up the next entry after all nodes have failed to provide it. */
  async #missed(): Promise<void> {
    if (this.#position === null || ++this.#misses <= this.#options.connection.endpoints.length) return;
    this.#options.log(
      `warning: the backup has a gap after ${isoTime(this.#position.until)}, and continues from a later base`,
    );
    [this.#gap, this.#position] = [this.#position, null];
    await this.#keeper?.idle();
    this.#retryMs = RETRY_MS_MIN;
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
      const position = this.#position!;
      const { index, stamp, until: before } = position;
      const stored = entries;
      [entries, bytes, flushedMs] = [[], 0, performance.now()];
      if (stored.length === 0 && until === before) return;
      const last = index + stored.length;
      const content = ReadLogResponse.encode({
        entries: [linkTo(position), ...stored],
        completeAt: undefined,
      }).finish();
      await archive.write(logName({ first: index + 1, last, until }), content);
      this.#position = { index: last, until, stamp: stampAt(stored, last) ?? stamp };
      this.#retryMs = RETRY_MS_MIN;
      this.#misses = 0;
    };
    let isFirst = true;
    try {
      for await (const message of logAfter(this.#source, archive, start)) {
        if (message.entries.length === 0 && message.completeAt === undefined) continue;
        for (const entry of message.entries) {
          // The blobs are stored first, so that each stored entry has its blobs.
          if (entry.blobs.length > 0) await this.#copyBlobs(archive, entry);
          entries.push(entry);
          bytes += entry.data.length;
          // The next entry can have the same time.
          until = Math.max(until, (stampOfEntry(entry)?.wall ?? 0) - 1);
        }
        until = Math.max(until, fromTimestamp(message.completeAt)?.getTime() ?? 0);
        if (isFirst) log(`following the log of ${node} from entry ${start.index + 1}`);
        isFirst = false;
        const waitMs = entries.length > 0 ? flushMs : IDLE_FLUSHES * flushMs;
        // The first file is written at once. It marks where the log begins, in case this process is killed.
        const isDue = this.#keeper === null || performance.now() - flushedMs >= waitMs;
        if (bytes < FILE_BYTES && !isDue) continue;
        await flush();
        this.#keeper ??= this.#startKeeper(archive);
      }
    } catch (error) {
      // After a failed write, `until` describes entries that are not stored.
      if (!isStoreFailure(error)) await flush();
      throw error;
    }
  }

  #startKeeper(archive: Archive): Keeper {
    const keeper = new Keeper(archive, this.#source, this.#options);
    keeper.run(() => this.#position).catch((error: unknown) => this.#ended.abort(error));
    return keeper;
  }
}
