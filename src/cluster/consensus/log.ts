import type { ConfState } from '@coaty/consensus.raft/ported/raftpb/raft.pb.js';
import { EntryType, HardState, Snapshot } from '@coaty/consensus.raft/ported/raftpb/raft.pb.js';
import type { Storage } from '@coaty/consensus.raft/ported/storage.js';
import {
  ErrCompacted,
  ErrSnapshotTemporarilyUnavailable,
  ErrUnavailable,
} from '@coaty/consensus.raft/ported/storage.js';
import { invariant } from '../../shared/base/invariant.js';
import { LogOutline } from '../../shared/base/log-outline.js';
import { idOf, ridOf } from './ids.js';
import { confStateOf } from './membership.js';
import { countMax, entryCost, heldCost } from './sizes.js';
import type { EntryKind, InitialState, LogArchive, LogEntry, SnapshotMark } from './types.js';

const noData = new Uint8Array(0);

/** Maximum number of bytes in one read from the archive, whatever was requested. */
const archiveReadBytesMax = 4 * 1024 * 1024;
/**
 * Applied entries are evicted once they take up this share of the log in memory. They are not evicted one by one, because each
 * eviction copies the remaining entries.
 */
const evictionShare = 1 / 8;

/** Log entry that is valid both as a `LogEntry` and as an entry of the Raft library, so that it need not be converted. */
export class LogRecord implements LogEntry {
  term: number;
  index: number;
  readonly kind: EntryKind;
  readonly data: Uint8Array;

  constructor(term: number, index: number, kind: EntryKind, data: Uint8Array = noData) {
    this.term = term;
    this.index = index;
    this.kind = kind;
    this.data = data;
  }

  get type(): EntryType {
    return this.kind === 'membership' ? EntryType.EntryConfChangeV2 : EntryType.EntryNormal;
  }

  static of(entry: LogEntry): LogRecord {
    return entry instanceof LogRecord
      ? entry
      : new LogRecord(entry.term, entry.index, entry.kind, entry.data);
  }
}

type Result<T> = [T, Error | null];

/**
 * The Raft log, without the entries that were compacted into a snapshot. The library reads it through its `Storage` interface
 * (methods with a capital letter). The log contains all entries that were given to the driver (see `types.ts`) for writing, even
 * those that are not durable yet.
 *
 * With an archive (see `LogArchive`), the old part of the log is only on disk. The entries of that part were applied, or were
 * known as committed when the node started, so they are durable and are never replaced. Memory keeps an outline of that part,
 * because Raft often asks for terms.
 *
 * The data of an entry may be a view of the frame or of the piece of a file in which it arrived. The oldest entry in memory
 * can therefore keep one such buffer alive, including the data of evicted entries.
 */
export class MemoryLog implements Storage {
  readonly #hardState: HardState;
  readonly #confState: ConfState;
  /** Index and term of the entry before the first one in the log. */
  #base: { index: number; term: number };
  #mark: SnapshotMark;
  /** Node for which the library will call `Snapshot` next. The id is in the library's form (see `ridOf`). */
  snapshotFor = '';
  /** True if a node needs a snapshot, but is not in the membership of the newest one. */
  snapshotWanted = false;
  readonly #archive: LogArchive | null;
  #records: LogRecord[];
  /** Outline of the entries after `#base` and before the first record. Their data is only on disk. */
  #archived: LogOutline;
  #heldBytes = 0;
  /** Number of records, counted from the first one, that may be evicted from memory, and their size in bytes. */
  #evictable = 0;
  #evictableBytes = 0;

  constructor(initial: InitialState, archive: LogArchive | null = null) {
    const { hardState, mark, entries, older = new LogOutline(mark.index + 1) } = initial;
    const { voters, learners } = mark.membership;
    invariant(
      mark.index > 0 || voters.length + learners.length === 0,
      'a log with members starts from a mark above 0',
      {
        voters,
        learners,
      },
    );
    this.#mark = mark;
    this.#base = { index: mark.index, term: mark.term };
    this.#archive = archive;
    this.#records = entries.map(LogRecord.of);
    this.#archived = older;
    this.#confState = confStateOf(mark.membership);
    const { first, last } = older;
    invariant(first === mark.index + 1, 'the initial log starts right after its mark', {
      mark: mark.index,
      first,
    });
    invariant(last < first || archive !== null, 'entries missing from the initial state are in an archive', {
      first,
      last,
    });
    invariant(
      last < first || last <= hardState.commit,
      'entries that are only in the archive are committed',
      {
        last,
        commit: hardState.commit,
      },
    );
    let term = Math.max(mark.term, older.termAt(last) ?? 0);
    for (const [i, record] of this.#records.entries()) {
      invariant(record.index === last + 1 + i, 'the initial log has no gap', { last, i });
      invariant(record.term >= term, 'terms never decrease along the log', { index: record.index, term });
      term = record.term;
      this.#heldBytes += costOf(record);
    }
    invariant(hardState.term >= term, 'the initial term is not below the term of the last entry', {
      term: hardState.term,
      log: term,
    });
    // The commit index may be beyond the end of the log after a torn tail was cut off. It is limited to the last entry.
    const commit = Math.min(Math.max(hardState.commit, mark.index), this.lastIndex);
    this.#hardState = new HardState({ term: hardState.term, vote: ridOf(hardState.vote), commit });
  }

  get firstIndex(): number {
    return this.#base.index + 1;
  }

  get lastIndex(): number {
    return this.#archived.last + this.#records.length;
  }

  /** First entry in memory; the index after the last entry if memory has none. */
  get heldFrom(): number {
    return this.#archived.last + 1;
  }

  /** Estimated memory use of the entries in memory, in bytes. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  get mark(): SnapshotMark {
    return this.#mark;
  }

  /** Adds entries. An entry whose index exists replaces that entry and all after it. */
  append(records: readonly LogRecord[]): void {
    const first = records[0];
    if (first === undefined) return;
    const at = first.index - this.heldFrom;
    invariant(
      at >= this.#evictable && at <= this.#records.length,
      'appended entries continue the log or replace entries in memory',
      {
        first: first.index,
        from: this.heldFrom + this.#evictable,
        to: this.lastIndex,
      },
    );
    for (let i = at; i < this.#records.length; i++) this.#heldBytes -= costOf(this.#records[i]!);
    if (at < this.#records.length) this.#records.length = at;
    for (const record of records) {
      this.#records.push(record);
      this.#heldBytes += costOf(record);
    }
  }

  /**
   * Evicts entries up to index `applied` from memory, but keeps at least `keepBytes` bytes of the newest entries. Evicts many at
   * once to keep the cost per entry low.
   */
  evictApplied(applied: number): void {
    if (this.#archive === null) return;
    const { keepBytes } = this.#archive;
    for (;;) {
      const record = this.#records[this.#evictable];
      if (record === undefined || record.index > applied) break;
      const oldBytes = this.#evictableBytes + costOf(record);
      if (this.#heldBytes - oldBytes < keepBytes) break;
      this.#evictable++;
      this.#evictableBytes = oldBytes;
    }
    if (this.#evictable === 0 || this.#evictableBytes < this.#heldBytes * evictionShare) return;
    for (let i = 0; i < this.#evictable; i++) {
      const { index, term, kind } = this.#records[i]!;
      this.#archived.add(index, term, kind === 'membership');
    }
    this.#drop(this.#evictable);
  }

  /** Discards the log and continues after an installed snapshot. */
  resetTo(mark: SnapshotMark): void {
    this.#mark = mark;
    this.#base = { index: mark.index, term: mark.term };
    this.#drop(this.#records.length);
    this.#archived = new LogOutline(mark.index + 1);
  }

  /** Records a newer snapshot and discards the entries before `keepFrom`. Entries after the snapshot are always kept. */
  compact(mark: SnapshotMark, keepFrom: number): void {
    if (mark.index > this.#mark.index) {
      invariant(this.termAt(mark.index) === mark.term, 'a snapshot matches an entry of this log', {
        index: mark.index,
        term: mark.term,
        found: this.termAt(mark.index),
      });
      this.#mark = mark;
      this.snapshotWanted = false;
    }
    const first = Math.min(keepFrom, this.#mark.index + 1);
    if (first <= this.firstIndex) return;
    this.#base = { index: first - 1, term: this.termAt(first - 1)! };
    this.#drop(first - this.heldFrom);
    this.#archived.dropBefore(first);
  }

  /** Removes the first `count` records from memory. */
  #drop(count: number): void {
    if (count <= 0) return;
    for (let i = 0; i < count; i++) {
      const cost = costOf(this.#records[i]!);
      this.#heldBytes -= cost;
      if (i < this.#evictable) this.#evictableBytes -= cost;
    }
    this.#evictable = Math.max(0, this.#evictable - count);
    this.#records = this.#records.slice(count);
  }

  /** Returns null if the index is outside the log. */
  termAt(index: number): number | null {
    if (index === this.#base.index) return this.#base.term;
    if (index < this.#base.index) return null;
    if (index < this.heldFrom) return this.#archived.termAt(index);
    return this.#records[index - this.heldFrom]?.term ?? null;
  }

  /** True if an entry from `from` to `to` (both included) changes the membership. Reads nothing from disk. */
  changesMembership(from: number, to: number): boolean {
    if (this.#archived.changesMembership(from, to)) return true;
    const end = Math.min(to, this.lastIndex) - this.heldFrom;
    for (let i = Math.max(from - this.heldFrom, 0); i <= end; i++) {
      if (this.#records[i]!.kind === 'membership') return true;
    }
    return false;
  }

  /**
   * Returns the entries from `from` to `to` (both included): at least one, at most `most`, and no more than fit in `bytes`. If
   * `from` is in the archived part, only archived entries are returned.
   */
  range(from: number, to: number, bytes: number, most: number): LogRecord[] {
    if (from < this.heldFrom) {
      const found = this.#readArchive(from, Math.min(to, this.#archived.last, from + most - 1), bytes);
      return sliceWithin(found, 0, found.length, bytes, most);
    }
    return sliceWithin(this.#records, from - this.heldFrom, to - from + 1, bytes, most);
  }

  #readArchive(from: number, to: number, bytes: number): LogRecord[] {
    const found = this.#archive!.source.read(from, to, Math.min(bytes, archiveReadBytesMax)).map(
      LogRecord.of,
    );
    invariant(
      found.length > 0 && found.length <= to - from + 1,
      'the archive returns entries of the requested range',
      { from, to },
    );
    for (const [i, { index, term }] of found.entries()) {
      const fits = index === from + i && term === this.termAt(index);
      invariant(fits, 'an archived entry has the expected index and term', { index, term, wanted: from + i });
    }
    return found;
  }

  InitialState(): [HardState, ConfState, null] {
    return [this.#hardState, this.#confState, null];
  }

  Entries(low: number, high: number, maxSize: number): Result<LogRecord[]> {
    if (low < this.firstIndex) return [[], new ErrCompacted()];
    if (high > this.lastIndex + 1) return [[], new ErrUnavailable()];
    // `maxSize` is eight times the library's real size limit. If this method returns only a part of the range, the library sends
    // that part without checking its size. So the real limit must be applied here.
    const bytes = maxSize / 8;
    return [this.range(low, high - 1, bytes, countMax(bytes)), null];
  }

  Term(index: number): Result<number> {
    if (index < this.#base.index) return [0, new ErrCompacted()];
    const term = this.termAt(index);
    return term === null ? [0, new ErrUnavailable()] : [term, null];
  }

  FirstIndex(): Result<number> {
    return [this.firstIndex, null];
  }

  LastIndex(): Result<number> {
    return [this.lastIndex, null];
  }

  /**
   * Returns only the metadata, because the driver transfers the content. Returns an error for a node that is not in the
   * membership of the snapshot: the node would reject the snapshot, and the leader would wait for the node forever. Such a node
   * needs a newer snapshot.
   */
  Snapshot(): Result<Snapshot> {
    if (!isMember(this.#mark, this.snapshotFor)) {
      this.snapshotWanted = true;
      // The library compares with `typeof`, so only the class itself, not an instance, means "temporarily unavailable".
      return [new Snapshot(), ErrSnapshotTemporarilyUnavailable as unknown as Error];
    }
    return [snapshotOf(this.#mark), null];
  }
}

function costOf(record: LogRecord): number {
  return heldCost(record.data.length);
}

/** Returns up to `count` records from position `at` on. Returns fewer if the limit on their size or number requires it. */
function sliceWithin(
  records: readonly LogRecord[],
  at: number,
  count: number,
  bytes: number,
  most: number,
): LogRecord[] {
  const end = Math.min(count, most);
  let size = 0;
  let taken = 0;
  while (taken < end) {
    size += entryCost(records[at + taken]!.data.length);
    if (taken > 0 && size > bytes) break;
    taken++;
  }
  return records.slice(at, at + taken);
}

function isMember(mark: SnapshotMark, rid: string): boolean {
  const id = idOf(rid);
  const { voters, outgoing, learners } = mark.membership;
  return mark.index > 0 && (voters.includes(id) || outgoing.includes(id) || learners.includes(id));
}

export function snapshotOf(mark: SnapshotMark): Snapshot {
  const metadata = { index: mark.index, term: mark.term, confState: confStateOf(mark.membership) };
  return new Snapshot({ metadata });
}
