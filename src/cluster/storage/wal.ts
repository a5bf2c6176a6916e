import { InvariantError, invariant } from '../../shared/base/invariant.js';
import type { Log } from '../../shared/base/log.js';
import type { Random } from '../../shared/common/random.js';
import type { HardState, LogEntry } from '../consensus/types.js';
import { type Disk, SYNC_BYTES } from './disk.js';
import { diskError, lacksSpace, StorageError } from './errors.js';
import type { LogSpace, Wal, WalRecovery } from './types.js';
import {
  BATCH_HEADER,
  BLOCK,
  batchBytes,
  ENTRY_HEADER,
  encodeBatchHeader,
  encodeTable,
  type Mark,
} from './wal-format.js';
import type { WalIndex } from './wal-index.js';
import { type RecoveredLog, recoverLog } from './wal-recovery.js';
import { type Segment, SegmentPool, writeLink } from './wal-segments.js';

export interface WalOptions {
  /** Size of one segment file in bytes: a multiple of 4096, at least 16 KiB. Default: 64 MiB. */
  readonly segmentBytes?: number;
  /** Size of segment 1, with the same rules. Each further one has twice the size, up to `segmentBytes`. Default: `segmentBytes`. */
  readonly firstSegmentBytes?: number;
  /** Maximum size in bytes of the committed entries that `openWal` returns; it selects the newest ones. Default: no limit. */
  readonly keepBytes?: number;
  /** Returns a number that identifies the disk. With 0, the default, segments get no owner and no link, and any owner is accepted. */
  readonly owner?: () => number;
  /** Source of the nonces that distinguish records of this log from other data, such as payloads. */
  readonly random: Random;
  readonly log: Log;
}

const SEGMENT_BYTES = 64 * 1024 * 1024;
const PADDING = Buffer.alloc(BLOCK);

/**
 * Log that is open for writing. All operations on the active segment run one after the other in `#exclusive`, and the next
 * segment is prepared in the background. A failed operation is never retried, because only the next start can find out what is on
 * the disk.
 */
class SegmentedWal implements Wal {
  readonly #pool: SegmentPool;
  /** Used segments, oldest first. The last one is the active segment. */
  readonly #segments: Segment[];
  /** End of the segment before the active one. It is stored in the first write batch of the active segment. */
  #previousEnd: number;
  /**
   * True if the next write must go to the next segment. A torn write batch at its start must be overwritten first: a second torn
   * write could complete it, and its `previousEnd` would then cut off everything that was synced in between.
   */
  #mustRoll: boolean;
  #hardState: HardState | null;
  #mark: Mark;
  /** Index of the last entry passed to `append`. `#writtenIndex` is that of the last written entry. */
  #lastIndex: number;
  /** Positions of the written and synced entries. */
  readonly #index: WalIndex;
  #writtenIndex: number;
  #pending: LogEntry[] = [];
  /** True if a new hard state or mark must be written. */
  #hasUnwrittenState = false;
  #damaged: boolean;
  #failed: StorageError | null = null;
  #syncing = false;
  /** Number of operations that run or wait. */
  #operations = 0;
  #lastOperation: Promise<void> = Promise.resolve();
  /** True if the newest write batch is empty and only proves that the write batches before it were synced. */
  #sealed = false;
  /** True after a failed write or sync. Nothing more is written. */
  #hasFailedWrite = false;
  /** Number of the first segment after the latest `cut`. */
  #cutAt = 0;
  /** Buffer for the header and table of the write batch being written. */
  #head = Buffer.allocUnsafeSlow(BLOCK);

  constructor(pool: SegmentPool, recovered: RecoveredLog) {
    this.#pool = pool;
    this.#segments = recovered.segments;
    this.#previousEnd = 0;
    this.#mustRoll = recovered.isPreparedTorn;
    this.#hardState = recovered.hardState;
    this.#mark = recovered.mark;
    this.#lastIndex = recovered.lastIndex;
    this.#index = recovered.index;
    this.#writtenIndex = recovered.lastIndex;
    this.#damaged = recovered.damage !== null;
  }

  get bytes(): number {
    let bytes = 0;
    for (const { end } of this.#segments) bytes += end;
    return bytes;
  }

  get segments(): number {
    return this.#segments.length;
  }

  append(hardState: HardState | null, entries: readonly LogEntry[]): void {
    this.#checkUsable();
    invariant(!this.#damaged, 'a damaged log is reset before new entries are appended', {});
    for (const entry of entries) {
      const { index } = entry;
      invariant(index <= this.#lastIndex + 1, 'appended entries have no gap', {
        index,
        last: this.#lastIndex,
      });
      invariant(index > this.#mark.index, 'appended entries are after the mark', {
        index,
        mark: this.#mark.index,
      });
      this.#lastIndex = index;
      this.#pending.push(entry);
    }
    if (hardState !== null) {
      this.#hardState = hardState;
      this.#hasUnwrittenState = true;
    }
  }

  async sync(): Promise<void> {
    invariant(!this.#syncing, 'at most one sync is pending', {});
    this.#syncing = true;
    try {
      await this.#exclusive(() => this.#flush());
    } finally {
      this.#syncing = false;
    }
  }

  read(from: number, to: number, bytes: number): readonly LogEntry[] {
    this.#checkUsable();
    return this.#index.read(from, to, bytes);
  }

  bytesBetween(from: number, to: number): number {
    return this.#index.bytesBetween(from, to);
  }

  newest(bytes: number, to: number): number {
    return this.#index.newest(bytes, to);
  }

  async release(mark: Mark, keepFrom = mark.index + 1): Promise<void> {
    const released: Segment[] = [];
    await this.#exclusive(async () => {
      invariant(mark.index <= this.#lastIndex, 'only existing entries are released', {
        mark: mark.index,
        last: this.#lastIndex,
      });
      if (mark.index > this.#mark.index) {
        this.#mark = { index: mark.index, term: mark.term };
        this.#hasUnwrittenState = true;
      }
      // The mark must be durable before the entries up to it are deleted.
      await this.#flush();
      const first = Math.min(keepFrom, this.#mark.index + 1);
      while (this.#segments.length > 1 && this.#lastIn(this.#segments[0]!) < first) {
        released.push(this.#segments.shift()!);
      }
      if (released.length > 0) this.#index.releaseBefore(this.#segments[0]!);
    });
    await this.#retireSegments(released);
  }

  async reset(mark: Mark, hardState: HardState): Promise<void> {
    let released: Segment[] = [];
    await this.#exclusive(async () => {
      this.#pending = [];
      this.#mark = { index: mark.index, term: mark.term };
      this.#hardState = hardState;
      this.#lastIndex = mark.index;
      await this.#roll().catch((error: unknown) => {
        // The snapshot may have taken the space of the next segment. A reset in the active one frees all older ones.
        if (!lacksSpace(error) || !this.#acceptsEmptyBatch()) throw error;
      });
      released = this.#segments.splice(0, this.#segments.length - 1);
      this.#index.clear();
      await this.#write([], 0, 0, 0, true);
      this.#hasUnwrittenState = false;
      this.#damaged = false;
    });
    await this.#retireSegments(released);
  }

  async setSpace(space: LogSpace): Promise<void> {
    await this.#pool.keepSpares(space).catch((error: unknown) => {
      throw diskError('removing old log segments', error);
    });
    // A torn segment stays, because it must be overwritten.
    if (space === 'none')
      await this.#exclusive(() => (this.#mustRoll ? Promise.resolve() : this.#pool.dropPrepared()));
  }

  async cut(): Promise<boolean> {
    const pool = this.#pool;
    const writeBatch = (): Promise<void> => {
      this.#hasUnwrittenState = true;
      return this.#flush();
    };
    pool.recyclesFrom = Number.POSITIVE_INFINITY;
    try {
      await pool.dropSpares();
      let wiping!: Promise<Segment | null>;
      await this.#exclusive(async () => {
        // A torn segment must get its write batch before anything else is written to it.
        await (this.#mustRoll ? writeBatch() : this.#flush());
        wiping = pool.wipePrepared();
        wiping.catch(() => {});
      });
      const next = await wiping;
      if (next === null) return false;
      await this.#exclusive(async () => {
        if (this.#active().number >= next.number || !(await pool.isNext(next))) return;
        this.#mustRoll = true;
        await writeBatch();
      });
      if (this.#active().number < next.number) return false;
      this.#cutAt = next.number;
      return true;
    } catch (error) {
      const failure = diskError('erasing the log', error);
      if (lacksSpace(failure)) return false;
      throw failure;
    } finally {
      pool.recyclesFrom = this.#cutAt;
    }
  }

  get lastBeforeCut(): number | null {
    const old = this.#segments.filter(({ number }) => number < this.#cutAt);
    return old.length === 0 ? null : Math.max(...old.map((segment) => this.#lastIn(segment)));
  }

  whenRetired(): Promise<void> {
    return this.#pool.whenRetired();
  }

  async close(): Promise<void> {
    if (this.#failed?.code === 'CLOSED') return;
    const running = this.#lastOperation;
    this.#failed = new StorageError('CLOSED', 'the log is closed');
    await running;
    try {
      try {
        await this.#seal();
      } finally {
        await this.#pool.close();
        for (const { file } of this.#segments) await file.close();
      }
    } catch (error) {
      throw diskError('closing the log', error);
    }
  }

  /** Entries beyond the end of the log were replaced. */
  #lastIn({ maxIndex }: Segment): number {
    return Math.min(maxIndex, this.#lastIndex);
  }

  #checkUsable(): void {
    if (this.#failed !== null) throw this.#failed;
  }

  /** Runs `work` after all earlier operations, or at once. After the first failure the log accepts no more operations. */
  #exclusive(work: () => Promise<void>): Promise<void> {
    const run = async (): Promise<void> => {
      try {
        this.#checkUsable();
        await work().catch(this.#fail);
      } finally {
        this.#operations--;
      }
    };
    const done = this.#operations++ === 0 ? run() : this.#lastOperation.then(run);
    this.#lastOperation = done.catch(() => {});
    return done;
  }

  readonly #fail = (error: unknown): never => {
    if (error instanceof InvariantError) throw error;
    this.#hasFailedWrite = true;
    this.#failed ??= diskError('writing the log', error);
    throw this.#failed;
  };

  async #retireSegments(segments: readonly Segment[]): Promise<void> {
    try {
      await this.#pool.retire(segments);
    } catch (error) {
      throw diskError('removing old log segments', error);
    }
  }

  /**
   * Writes all queued data, as a rule in one write batch. It writes several if the data does not fit into the segment, or
   * if a single one would take long to read, because a write batch is read as a whole.
   */
  async #flush(): Promise<void> {
    const entries = this.#pending;
    if (entries.length === 0 && !this.#hasUnwrittenState) return;
    this.#pending = [];
    this.#hasUnwrittenState = false;
    if (this.#segments.length === 0 || this.#mustRoll) await this.#roll();
    let from = 0;
    for (;;) {
      const active = this.#active();
      const room = active.capacity - active.end - BATCH_HEADER;
      let to = from;
      let body = 0;
      while (to < entries.length) {
        const nextSize = body + ENTRY_HEADER + entries[to]!.data.length;
        // The size of a write batch is limited, because reading one entry reads its whole write batch.
        if (nextSize > room || (nextSize > SYNC_BYTES && to > from)) break;
        body = nextSize;
        to++;
      }
      const nothingFits = to === from && (entries.length > from || room < 0);
      if (nothingFits && active.end > BLOCK) {
        await this.#roll();
        continue;
      }
      if (nothingFits) {
        // The entry is larger than a segment, so this segment grows.
        body = ENTRY_HEADER + entries[from]!.data.length;
        to = from + 1;
      }
      await this.#write(entries, from, to, body, false);
      if (to === entries.length) return;
      from = to;
    }
  }

  async #write(entries: readonly LogEntry[], from: number, to: number, bodyBytes: number, reset: boolean) {
    const active = this.#active();
    const position = active.end;
    const headBytes = BATCH_HEADER + (to - from) * ENTRY_HEADER;
    if (this.#head.length < headBytes) this.#head = Buffer.allocUnsafeSlow(headBytes * 2);
    const bodyCrc = encodeTable(this.#head, entries, from, to);
    const last = to > from ? entries[to - 1]!.index : this.#writtenIndex;
    const isLast = to === entries.length;
    encodeBatchHeader(this.#head, active, {
      position,
      bodyBytes,
      bodyCrc,
      entries: to - from,
      reset,
      hardState: this.#stateFor(isLast, last),
      mark: this.#mark,
      previousLast: this.#writtenIndex,
      previousEnd: position === BLOCK ? this.#previousEnd : 0,
    });
    const parts: Uint8Array[] = [this.#head.subarray(0, headBytes)];
    for (let i = from; i < to; i++) {
      const { data, index } = entries[i]!;
      if (data.length > 0) parts.push(data);
      if (index > active.maxIndex) active.maxIndex = index;
    }
    const length = batchBytes(bodyBytes);
    const padding = length - BATCH_HEADER - bodyBytes;
    if (padding > 0) parts.push(PADDING.subarray(0, padding));
    const atOnce = active.file.writeAndSync?.(parts, position);
    if (atOnce) await atOnce;
    else {
      await active.file.write(parts, position);
      await active.file.sync();
    }
    active.end = position + length;
    const previous = position === BLOCK && this.#pool.owner() !== 0 ? this.#segments.at(-2) : undefined;
    if (previous !== undefined) await writeLink(previous);
    this.#index.add(active, position, entries, from, to);
    this.#sealed = false;
    this.#writtenIndex = reset ? this.#mark.index : last;
    // While a segment is in use, the next one is prepared.
    this.#pool.prepareAhead({ gently: true });
  }

  /**
   * Returns the hard state for a write batch that ends with entry `last`. If more write batches of this flush follow, the commit
   * index is limited to `last`, because a crash could lose the entries after `last`.
   */
  #stateFor(isLast: boolean, last: number): HardState | null {
    const state = this.#hardState;
    if (state === null || isLast || state.commit <= last) return state;
    return { term: state.term, vote: state.vote, commit: last };
  }

  /**
   * Appends an empty write batch, which proves that everything before it was synced. If the last entries are damaged while the
   * node is stopped, the next start then reports damage instead of assuming a torn tail. The empty write batch is omitted if it
   * does not fit into the segment.
   */
  async #seal(): Promise<void> {
    const hasUnwritten = this.#pending.length > 0 || this.#hasUnwrittenState;
    if (this.#hasFailedWrite || this.#sealed || hasUnwritten || !this.#acceptsEmptyBatch()) return;
    await this.#write([], 0, 0, 0, false);
    this.#sealed = true;
  }

  /** True if an empty write batch fits after the newest one, and the next start would read it there. */
  #acceptsEmptyBatch(): boolean {
    if (this.#damaged || this.#segments.length === 0) return false;
    const { capacity, end } = this.#active();
    return end > BLOCK && end + BATCH_HEADER <= capacity;
  }

  #active(): Segment {
    return this.#segments[this.#segments.length - 1]!;
  }

  /** Continues in the next segment. All data in the active one is synced, because `#write` returns only after its sync. */
  async #roll(): Promise<void> {
    const before = this.#segments.at(-1);
    const next = await this.#pool.take();
    this.#previousEnd = before === undefined ? 0 : before.end;
    this.#segments.push(next);
    this.#mustRoll = false;
  }
}

/**
 * Opens the log in `directory`, which is created if it is missing, and checks all of it. A damaged log accepts only
 * `reset`. Rejects with `StorageError` if the disk fails.
 */
export async function openWal(
  disk: Disk,
  directory: string,
  options: WalOptions,
): Promise<{ wal: Wal; recovery: WalRecovery }> {
  const { segmentBytes = SEGMENT_BYTES, firstSegmentBytes = segmentBytes, keepBytes, random, log } = options;
  const { owner = () => 0 } = options;
  for (const bytes of [segmentBytes, firstSegmentBytes]) {
    invariant(bytes >= 4 * BLOCK, 'a log segment has at least four blocks', { bytes });
    invariant(bytes % BLOCK === 0, 'the segment size is a multiple of the block size', { bytes });
  }
  try {
    await disk.makeDirectory(directory);
    // A killed process may have created files without syncing the directory. Without this sync, a power failure could remove such
    // a file after new entries were written to it.
    await disk.syncDirectory(directory);
    const recovered = await recoverLog(disk, directory, keepBytes, owner());
    const { damage, tornBytes, segments, prepared } = recovered;
    if (damage !== null) log.error('log.damaged', {}, damage.message);
    const settings = { segmentBytes, firstSegmentBytes, random, log, owner };
    const pool = new SegmentPool(disk, directory, settings, recovered.nextNumber, prepared);
    for (const name of recovered.spareNames) await pool.adopt(name);
    await pool.retire(recovered.obsolete);
    // A new log prepares its first segment at full speed: the first write waits for it, and there are no other syncs to delay.
    pool.prepareAhead({ gently: segments.length > 0 });
    const { hardState, outline, entries, mark } = recovered;
    return {
      wal: new SegmentedWal(pool, recovered),
      recovery: { hardState, outline, entries, mark, damage, tornBytes },
    };
  } catch (error) {
    throw diskError(`opening the log in ${directory}`, error);
  }
}
