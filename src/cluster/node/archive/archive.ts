import type { Clock } from '../../../shared/base/time/clock.js';
import { GearmeshError } from '../../state/errors.js';
import type { Core } from '../../state/interface.js';
import { limitReached } from '../../state/limits.js';
import type { BlobRef } from '../../state/types.js';
import { type DataDirectory, type SnapshotStore, StorageError, type Wal } from '../../storage/index.js';
import type { SnapshotPage } from '../../storage/types.js';
import type { Blobs } from '../blobs/blobs.js';
import type { BackupApi, LogCall, LogPart, StateHead, StatePart } from '../contract/backup.js';
import type { CallOptions } from '../contract/call-options.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';
import { EntryNotes, STORED_NOTES, type StoredNotes } from './entry-notes.js';
import { Holds, type HoldsParts } from './holds.js';

/** Size at which a part is sent. Each part takes one turn of the event loop, so this limits the delay for other calls. */
const PART_BYTES = 256 * 1024;
/** Pause after each part of a snapshot. A fast reader would otherwise take much of the node's time. */
const PAGES_PAUSE_MS = 4;
const BLOBS_PER_PART = 1_000;
/** Pause of a reader that has reached the end of the log. */
const FOLLOW_MS = 1_000;
/** Interval between attempts while no snapshot can be taken. */
const RETRY_MS = 100;
/** Time after which a reader is sent to another node, if this one cannot confirm that it is up to date. */
const CONFIRM_MS = 10_000;

export interface ArchiveParts extends HoldsParts {
  readonly core: Core;
  readonly wal: Pick<Wal, 'read' | 'newest' | 'bytesBetween'>;
  readonly store: Pick<SnapshotStore, 'newest' | 'pages'>;
  readonly clock: Clock;
  readonly directory: Pick<DataDirectory, 'writeNote'>;
  readonly storedNotes: StoredNotes | null;
  readonly diskReserveBytes: number;
  /** Its parts are created after the archive. */
  readonly engine: HoldsParts['engine'] & {
    readonly reads: Pick<LinearizableReads, 'linearizable'>;
    readonly blobs: Pick<Blobs, 'read'>;
    /** True while a snapshot replaces state and log. */
    readonly installing: boolean;
  };
}

/** What the files of a snapshot do not reveal without a restore. */
interface Summary extends Pick<StateHead, 'index' | 'level' | 'hash' | 'jobs'> {
  readonly wall: number;
  readonly blobs: readonly BlobRef[];
}

/** Serves backups from the snapshots, log and blobs on this node's disk. */
export class Archive implements BackupApi {
  readonly holds: Holds;
  readonly #parts: ArchiveParts;
  readonly #notes: EntryNotes;
  /** Readers that wait for a snapshot, each with the summary of the latest one that began meanwhile. */
  readonly #waiting = new Set<{ summary?: Summary }>();
  #isStopped = false;

  constructor(parts: ArchiveParts) {
    this.#parts = parts;
    this.holds = new Holds(parts);
    this.#notes = new EntryNotes(parts.core.appliedIndex, parts.storedNotes);
  }

  async *readState({ signal }: CallOptions): AsyncIterable<StatePart> {
    const confirmedWall = await this.#confirm(signal);
    // The reader of the log compares the last entry of the snapshot.
    const hold = this.holds.begin(this.#parts.core.appliedIndex);
    try {
      let summary: Summary | undefined;
      // Nothing may be awaited between this comparison and the first page: `pages` reads the snapshot that is the newest then.
      while (summary === undefined || summary.index !== this.#parts.store.newest?.mark.index) {
        summary = await this.#takeSnapshot(signal);
      }
      yield* this.#pages(summary, confirmedWall, signal);
      for (let at = 0; at < summary.blobs.length; at += BLOBS_PER_PART) {
        const blobs = summary.blobs.slice(at, at + BLOBS_PER_PART);
        for (const { id } of blobs) hold.blobs.add(id);
        yield { pages: [], blobs };
        await this.#pause(0, signal);
      }
    } catch (error) {
      throw forCaller(error);
    } finally {
      this.holds.callEnded(hold);
    }
  }

  async *readLog(from: number, { signal, room, storedIndex = 0 }: LogCall): AsyncIterable<LogPart> {
    const { core } = this.#parts;
    const hold = this.holds.begin(from);
    try {
      for (;;) {
        const completeWall = Math.max(await this.#confirm(signal), core.wall);
        const last = core.appliedIndex;
        if (from > last + 1) {
          const message = `the log of this cluster ends at entry ${last}, but entry ${from} was requested`;
          throw new GearmeshError('WRONG_STATE', { message });
        }
        while (hold.from <= last) {
          if ((await room?.reserve(PART_BYTES)) === false) throw new GearmeshError('CANCELLED');
          this.#checkRunning(signal);
          const entries = this.#entries(hold.from, last, storedIndex);
          hold.from += entries.length;
          yield { entries, completeWall: 0 };
          await this.#pause(0, signal);
        }
        yield { entries: [], completeWall };
        await this.#pause(FOLLOW_MS, signal);
      }
    } catch (error) {
      throw forCaller(error);
    } finally {
      this.holds.callEnded(hold);
    }
  }

  async *readBlob(ref: BlobRef, call: CallOptions): AsyncIterable<Uint8Array> {
    const holds = this.holds.resume(ref.id);
    try {
      yield* this.#parts.engine.blobs.read(ref, 0, call);
    } finally {
      for (const hold of holds) this.holds.callEnded(hold);
    }
  }

  // Events from the node.

  /** The entry being applied gives this blob to a job. */
  blobTaken(ref: BlobRef): void {
    this.#notes.at(this.#parts.core.appliedIndex).blobs.push(ref);
  }

  /** Returns the hash of the state, and keeps it for the readers of the newest entry. */
  hashState(): string {
    const { core } = this.#parts;
    const hash = core.stateHash();
    this.#notes.at(core.appliedIndex).hash = hash;
    return hash;
  }

  /** A snapshot of the present state begins. */
  snapshotBegins(): void {
    if (this.#waiting.size === 0) return;
    const { core } = this.#parts;
    const { appliedIndex: index, level, wall } = core;
    const summary = {
      index,
      level,
      wall,
      hash: core.stateHash(),
      jobs: core.counts().jobs,
      blobs: [...core.blobs()],
    };
    for (const reader of this.#waiting) reader.summary = summary;
  }

  /** Without the notes, a start from this snapshot could not serve the entries before it, which a backup may still lack. */
  storeNotes(index: number): Promise<void> | undefined {
    const { core, directory } = this.#parts;
    if (core.lastFollowWall === 0) return undefined;
    // A snapshot must be able to free a full disk.
    return directory.writeNote(STORED_NOTES, this.#notes.upTo(index)).catch(() => {});
  }

  /** Must be called about once a second. */
  check(): void {
    if (this.#parts.engine.installing) return;
    this.holds.check();
    this.#notes.dropBefore(this.#firstOnDisk());
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Waits until the state is up to date. Returns a wall ms before which all acknowledged changes are in the state. */
  async #confirm(signal: AbortSignal | undefined): Promise<number> {
    const { clock, engine } = this.#parts;
    const wall = clock.wallMs();
    const late = new AbortController();
    const timer = clock.setTimer(CONFIRM_MS, () => late.abort());
    try {
      this.#checkRunning(signal);
      await engine.reads.linearizable(late.signal);
    } finally {
      timer.cancel();
    }
    if (engine.installing) throw new GearmeshError('NO_LEADER', { message: 'this node is catching up' });
    return wall;
  }

  /** Returns the summary of a snapshot that began during this call, after its end. Undefined if none began. */
  async #takeSnapshot(signal: AbortSignal | undefined): Promise<Summary | undefined> {
    const reader: { summary?: Summary } = {};
    this.#waiting.add(reader);
    try {
      if (!this.#parts.engine.installing) await this.#parts.engine.snapshots.take();
    } finally {
      this.#waiting.delete(reader);
    }
    this.#checkRunning(signal);
    if (reader.summary !== undefined) return reader.summary;
    this.#checkDisk();
    await this.#pause(RETRY_MS, signal);
    return undefined;
  }

  async *#pages(
    summary: Summary,
    confirmedWall: number,
    signal: AbortSignal | undefined,
  ): AsyncIterable<StatePart> {
    const { store } = this.#parts;
    const { index, level, hash, jobs, wall } = summary;
    const { mark, pages: count, bytes: pageBytes } = store.newest!;
    const completeWall = Math.max(confirmedWall, wall);
    let head: StateHead | null = {
      index,
      term: mark.term,
      level,
      hash,
      jobs,
      completeWall,
      pages: count,
      pageBytes,
    };
    let pages: SnapshotPage[] = [];
    let bytes = 0;
    for await (const page of store.pages('meta')) {
      if (head !== null) yield { head, pages: [], blobs: [] };
      head = null;
      pages.push(page);
      bytes += page.bytes.length;
      if (bytes < PART_BYTES) continue;
      yield { pages, blobs: [] };
      pages = [];
      bytes = 0;
      await this.#pause(PAGES_PAUSE_MS, signal);
      // The store deletes no older snapshot while it has a reader.
      if (store.newest?.mark !== mark) this.#checkDisk();
    }
    if (pages.length > 0) yield { pages, blobs: [] };
  }

  #entries(from: number, last: number, storedIndex: number): LogPart['entries'] {
    const { wal, engine } = this.#parts;
    const isCompared = from <= storedIndex;
    const first = isCompared ? this.#firstOnDisk() : Math.max(this.#notes.first, this.#firstOnDisk());
    if (engine.installing || from < first) {
      const message = `this node no longer has log entry ${from}: read the state again`;
      throw new GearmeshError('NOT_FOUND', { message });
    }
    const to = isCompared ? Math.min(last, storedIndex) : last;
    return wal.read(from, to, PART_BYTES).map((entry) => this.#notes.annotate(entry));
  }

  #firstOnDisk(): number {
    const { wal, core } = this.#parts;
    return wal.newest(Number.POSITIVE_INFINITY, core.appliedIndex);
  }

  /** Continues in a later turn of the event loop. Throws if the call must end. */
  async #pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
    const { clock } = this.#parts;
    await new Promise<void>((resolve) => {
      if (ms === 0) clock.defer(resolve);
      else clock.setTimer(ms, resolve);
    });
    this.#checkRunning(signal);
  }

  #checkRunning(signal: AbortSignal | undefined): void {
    if (this.#isStopped) throw new GearmeshError('SHUTTING_DOWN');
    if (signal?.aborted) throw new GearmeshError('CANCELLED');
  }

  #checkDisk(): void {
    const { cluster, diskReserveBytes } = this.#parts;
    if (!cluster.isDiskLow) return;
    const message = 'the disk of this node is nearly full: read the backup from another node';
    throw limitReached('diskReserveBytes', diskReserveBytes, message, 5_000);
  }
}

/** Another node can serve the backup if the files of this one are damaged or closed. */
function forCaller(error: unknown): unknown {
  return error instanceof StorageError
    ? new GearmeshError('SHUTTING_DOWN', { message: error.message })
    : error;
}
