import type { LogOutline } from '../../shared/base/log-outline.js';
import type { HardState, LogEntry, LogSource, SnapshotMark } from '../consensus/types.js';
import type { SpillRecord, SpillStore } from '../state/stores.js';

/** Owner of a data directory: node, disk and cluster. */
export interface Identity {
  /**
   * Format of the directory, 1 to 9. Gearmesh 0.1.0 starts only with format 1. A directory gets format 2 if it may contain data
   * that 0.1.0 cannot read (`DataDirectory.raiseFormat`). It also gets format 2 when its data is set aside, because 0.1.0 would
   * treat the disk as new and form a cluster with it. Each later format excludes one more release (`FORMATS`).
   */
  readonly formatVersion: number;
  /** 16 random bytes in hex, created with the directory. The Raft id derives from them. */
  readonly diskId: string;
  readonly nodeName: string;
  /** Null until the cluster was formed or the node was added to one. */
  readonly cluster: { readonly id: string; readonly name: string } | null;
  /**
   * Name of the folder, inside the data directory, with the data that was set aside. Such a disk never forms a cluster: it
   * can only be added to an existing one. Null for every other disk, and after the disk has joined a cluster.
   */
  readonly setAside: string | null;
}

/** Damage in the log or a snapshot. Damage in the synced part of the log means that acknowledged entries may be lost. */
export interface Damage {
  readonly file: string;
  readonly offset: number;
  /** Message for the operator: the damage, its consequence, and the action to take. */
  readonly message: string;
}

export interface WalRecovery {
  /** Null in a new log. */
  readonly hardState: HardState | null;
  /** Outline of all entries found. The index of the first one is at most `mark.index` + 1. */
  readonly outline: LogOutline;
  /**
   * The newest entries up to the end of the log: all that are not known as committed, and as many committed ones as
   * `WalOptions.keepBytes` allows. The other entries are read by `Wal.read` when needed.
   */
  readonly entries: readonly LogEntry[];
  /** Last mark recorded by `reset` or `release`. Entries up to its index may be missing. */
  readonly mark: { readonly index: number; readonly term: number };
  readonly damage: Damage | null;
  /**
   * Size in bytes of an incomplete write batch at the end of the log, which is ignored. Its entries were never acknowledged.
   */
  readonly tornBytes: number;
}

/** Files that the log keeps in advance. `low`: the next segment and one for recycling. `none`: no file. */
export type LogSpace = 'enough' | 'low' | 'none';

/**
 * Write-ahead log. `append` queues entries, and `sync` writes all queued entries, as a rule in a single write batch, and
 * resolves after fdatasync. At most one `sync` may be pending. After a rejected `sync` the log cannot be used any more and
 * the node stops. `read` returns entries found at the start or written by a completed `sync`.
 */
export interface Wal extends LogSource {
  /** Keeps references to the data of the entries, which must not change until `sync` has resolved. */
  append(hardState: HardState | null, entries: readonly LogEntry[]): void;
  sync(): Promise<void>;
  /**
   * Records that a durable snapshot includes the entries up to `mark.index`, and deletes or recycles whole segments.
   * Entries from `keepFrom` on stay readable; by default only those after the mark.
   */
  release(mark: { index: number; term: number }, keepFrom?: number): Promise<void>;
  /** Discards the whole log after a snapshot was installed. The log continues after `mark`. */
  reset(mark: { index: number; term: number }, hardState: HardState): Promise<void>;
  /**
   * Returns the disk space of the log from entry `from` to entry `to` in bytes: whole blocks, including entries that were
   * replaced. The result is approximate, because positions are recorded only about every 64 KiB. Returns 0 if `from` is greater
   * than `to`.
   */
  bytesBetween(from: number, to: number): number;
  /**
   * Returns the lowest index for which the entries from that index to `to` take at most `bytes` on disk; `to` + 1 if there is no
   * such index. The resolution is that of `bytesBetween`.
   */
  newest(bytes: number, to: number): number;
  /** Deletes the files that the log keeps in advance, as far as `space` requires, and keeps no more until the next call. */
  setSpace(space: LogSpace): Promise<void>;
  /**
   * Continues the log in a segment without old bytes, and deletes the files for recycling. Older segments are then deleted when they
   * are released. Returns false if the disk has no room for that segment.
   */
  cut(): Promise<boolean>;
  /** The last entry in the segments from before the latest `cut`; null: these are all released. */
  readonly lastBeforeCut: number | null;
  /** Resolves when the files of the released segments are durably deleted or renamed. */
  whenRetired(): Promise<void>;
  /** Bytes written to the segments in use, without prepared segments and those kept for recycling. */
  readonly bytes: number;
  /** Number of segments in use. */
  readonly segments: number;
  close(): Promise<void>;
}

/** One page of a snapshot. `key` identifies it within the state, and `version` changes with its content. */
export interface SnapshotPage {
  readonly key: string;
  readonly version: number;
  readonly bytes: Uint8Array;
}

/** Place and checksum of a page in the pack with this number and path. */
export interface PackedPage {
  readonly pack: number;
  readonly path: string;
  readonly offset: number;
  readonly length: number;
  readonly crc: number;
}

/** A spill file that a snapshot can use as a pack. */
export interface SharedFile {
  /** Number of the pack that is the same file; 0: none. */
  pack: number;
  /** Ends the writes to the file, makes it durable, and gives it the further name `path`. Returns its size in bytes. */
  linkAs(path: string): Promise<number>;
  /** Returns a copy of a page. */
  read(offset: number, length: number): Uint8Array;
  /** Keeps the file until the returned function is called. */
  hold(): () => void;
}

/** Place and checksum of a page in a spill file. */
export interface SharedPage {
  readonly file: SharedFile;
  readonly offset: number;
  readonly length: number;
  readonly crc: number;
}

/**
 * Writes one snapshot, which is valid and durable only after `finish` has resolved. After a rejected `write` the caller must call
 * `abort`. `abort` has no effect after `finish` or a previous `abort`.
 */
export interface SnapshotWriter {
  /** True if the newest finished snapshot has this page in this version. Then call `reuse` instead of `write`. */
  has(key: string, version: number): boolean;
  reuse(key: string, version: number): void;
  /** Reuses the page if the newest snapshot has the same bytes under its key, and otherwise writes it. See `write`. */
  reuseOrWrite(page: SnapshotPage): Promise<void>;
  /** Writes one page. Write pages one at a time; `bytes` must not change until the promise resolves. */
  write(page: SnapshotPage): Promise<void>;
  /** False once a page was found damaged, because its copy in a spill file may be the same bytes. */
  readonly mayShare: boolean;
  /** Adds a page without writing it again. */
  share(key: string, version: number, page: SharedPage): void;
  finish(): Promise<void>;
  abort(): Promise<void>;
}

export interface SnapshotInfo {
  /** Differs for each snapshot of this store. */
  readonly number: number;
  readonly mark: SnapshotMark;
  readonly bytes: number;
  /** Bytes written for this snapshot. The other bytes are in spill files, or in files of earlier snapshots. */
  readonly written: number;
  readonly pages: number;
  /** Unused bytes in packs that the next snapshot would free, even if the state does not change. */
  readonly sparseBytes: number;
}

export interface SnapshotStore {
  /** Newest complete snapshot; null if there is none. */
  readonly newest: SnapshotInfo | null;
  /** Damage to a manifest or page of the newest snapshot. Null again after another snapshot was finished. */
  readonly damage: Damage | null;
  begin(mark: SnapshotMark): Promise<SnapshotWriter>;
  /** Makes later snapshots copy their pages out of each present pack with unused bytes, unless they share it with the spill store. */
  expire(): void;
  /** True from `expire` until a snapshot uses no such pack. */
  readonly hasExpired: boolean;
  /** Resolves with true if the directory has a pack that the newest snapshot does not need. Otherwise that absence is durable. */
  hasOldFiles(): Promise<boolean>;
  /**
   * Returns the pages of the newest snapshot after checking their checksums. The page with the key `first` comes first. Throws at
   * a damaged page, unless `damaged` is given. That function is then called with the key of the page, and reading continues.
   */
  pages(
    first?: string,
    damaged?: (key: string) => void,
  ): AsyncIterable<SnapshotPage & { readonly place: PackedPage }>;
  close(): Promise<void>;
}

export interface OpenSpill extends SpillStore {
  /** Total size of all files in bytes. */
  readonly fileBytes: number;
  /** Bytes of the records in use. */
  readonly liveBytes: number;
  /** Total size of the deleted files that a snapshot had as packs. The next snapshot frees their space. */
  readonly unsharedBytes: number;
  /** Called at each `get`. */
  onRead: (() => void) | null;
  /** The store accepts nothing more once its files have grown by `bytes`, which may be negative. Default: no limit. */
  setRoom(bytes: number): void;
  /** Repeats a failed write now instead of after its delay, because space may have become free. */
  retry(): void;
  /**
   * Lets the store select files to be emptied. Before the first call it selects none, because moved data needs room. `roomBytes` is
   * for a nearly full disk: the store then selects the files that are less than half used, as far as their data fits into that room.
   * Without `includesShared`, it leaves out the files that a snapshot would keep.
   */
  review(roomBytes?: number, includesShared?: boolean): void;
  /** Marks each present file that may have bytes which are no longer in use, and ends the writes to all files. */
  expire(): void;
  /**
   * Selects expired files to be emptied, as far as their data fits into `roomBytes`, unless some are being emptied. `gone`: all are
   * durably deleted.
   */
  emptyExpired(roomBytes: number): Promise<'gone' | 'moving' | 'no-room'>;
  /** Resolves when few bytes wait for the disk, or when waiting is useless because no background write is running. */
  whenAccepting(): Promise<void>;
  /** Resolves when the unused files are deleted. */
  whenDeleted(): Promise<void>;
  /** Returns the place of a record of the kind `page`. */
  pageOf(record: SpillRecord): SharedPage;
  /** Makes a page of a snapshot a record without copying it. Returns null if its pack cannot be linked. */
  adopt(page: PackedPage): Promise<SpillRecord | null>;
  /** Waits for the running write and closes the files. Unwritten data is discarded. */
  close(): Promise<void>;
}
