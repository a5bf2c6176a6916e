import { invariant } from '../../../shared/base/invariant.js';
import type { Log } from '../../../shared/base/log.js';
import type { Clock } from '../../../shared/base/time/clock.js';
import type { Consensus, RaftMessage, SnapshotMark } from '../../consensus/types.js';
import type { PeerFrame, Transport } from '../../peer/types.js';
import type { Core } from '../../state/interface.js';
import { FIRST_LEVEL, SINCE } from '../../state/levels.js';
import type { OpenSpill } from '../../storage/index.js';
import type { LogSpace, SnapshotStore, Wal } from '../../storage/types.js';
import type { NodeObserver } from '../contract/options.js';
import type { KnownCluster } from '../known/known-cluster.js';
import { DeadBytes } from './dead-bytes.js';
import { FullDisk } from './full-disk.js';
import { LaggingFollowers } from './lagging-followers.js';
import { SnapshotReceiver } from './snapshot-receiver.js';
import { SnapshotSender } from './snapshot-sender.js';
import { FORCED_SHARE, LAST_TURN_SHARE, type SnapshotTurns } from './snapshot-turns.js';

/** Maximum time of work on a snapshot in one turn of the event loop. */
const SLICE_MS = 2;
/**
 * A snapshot is due when the log has grown by as many bytes as the previous snapshot wrote. The required growth is at least
 * `everyLogBytes`, and at most this multiple of `everyLogBytes`.
 */
export const INTERVAL_FACTOR_MAX = 4;

export interface SnapshotsParts {
  readonly core: Core;
  readonly consensus: Consensus;
  readonly wal: Wal;
  readonly store: SnapshotStore;
  readonly spill: Pick<
    OpenSpill,
    'pageOf' | 'whenAccepting' | 'liveBytes' | 'unsharedBytes' | 'review' | 'retry'
  >;
  readonly transport: Transport;
  readonly clock: Clock;
  readonly log: Log;
  readonly observer: NodeObserver;
  readonly turns: Pick<SnapshotTurns, 'mayTake' | 'begin' | 'end'>;
  /** Minimum growth of the log on disk since the last snapshot before the next one is due. */
  readonly everyLogBytes: number;
  /** Bytes on disk of the newest log entries that are kept after a snapshot. */
  readonly keepLogBytes: number;
  readonly segmentBytes: number;
  /** Free space below which the disk is nearly full. */
  readonly reserveBytes: number;
  /** See `EngineParts`. */
  readonly allowLevel: (level: number) => Promise<void>;
  /** Free space on the disk in bytes. */
  readonly freeBytes: () => Promise<number>;
  readonly cluster: Pick<KnownCluster, 'nameOf' | 'membership' | 'appliedTerm' | 'isDiskLow'>;
  /** Called when a snapshot of the present state begins. */
  readonly begins: () => void;
  /** Stores what a start from the snapshot with this index needs beside it. */
  readonly finishes: (index: number) => Promise<void> | undefined;
  /** False while the log before a cut must stay. */
  readonly mayCut: () => boolean;
  /** Returns the first log entry that stays, given the first one that this node keeps in any case. */
  readonly keepLogFrom: (needed: number) => number;
  /** See `SenderParts`. */
  readonly isInstalling: (peer: string) => boolean;
  /** See `ReceiverParts`. */
  readonly arrived: (message: RaftMessage) => void;
  readonly fatal: (error: Error) => void;
}

/**
 * Takes snapshots of the state of this node. A snapshot is written over many turns of the event loop, and the node continues to
 * apply entries meanwhile. Sends snapshots to followers whose missing log entries are no longer stored, and receives snapshots
 * from the leader.
 */
export class Snapshots {
  readonly followers: LaggingFollowers;
  readonly #parts: SnapshotsParts;
  /** The snapshot that this node is taking; null if it takes none. */
  #taking: Promise<void> | null = null;
  readonly #full: FullDisk;
  readonly #sender: SnapshotSender;
  readonly #receiver: SnapshotReceiver;
  readonly #dead: DeadBytes;
  /** See `SnapshotTurns.mayTake`: the share with which dead bytes make a snapshot due. */
  #deadShare = 0;
  #logSpace: LogSpace = 'enough';
  #stopped = false;
  /** Number of the received snapshots that have replaced the state. */
  installs = 0;
  /** Monotonic ms at which the last snapshot was completed or installed, or the node started. */
  #takenMs: number;

  constructor(parts: SnapshotsParts) {
    const { core, store, transport, clock, log, observer, freeBytes, arrived, allowLevel } = parts;
    this.#parts = parts;
    this.#takenMs = clock.monotonicMs();
    this.#full = new FullDisk({ clock, log, observer, freeBytes, retry: () => this.check() });
    this.#dead = new DeadBytes({
      ...parts,
      worthBytes: Math.min(parts.segmentBytes, parts.everyLogBytes / 4),
    });
    this.#sender = new SnapshotSender(parts);
    this.followers = new LaggingFollowers({ ...parts, sender: this.#sender });
    this.#receiver = new SnapshotReceiver({
      core,
      store,
      transport,
      clock,
      log,
      fullDisk: this.#full,
      storeFree: () => this.#taking ?? Promise.resolve(),
      allowLevel,
      arrived,
    });
  }

  /** Seconds since the last snapshot was completed or installed, or since the start of the node. */
  get ageSeconds(): number {
    return (this.#parts.clock.monotonicMs() - this.#takenMs) / 1000;
  }

  get taking(): Promise<void> | null {
    return this.#taking;
  }

  /** True if the last snapshot failed because the disk was full. */
  get lacksRoom(): boolean {
    return this.#full.failure !== null;
  }

  /** Called after entries were applied: takes a snapshot if the log has grown enough, or if dead bytes are worth one. */
  check(): void {
    if (this.#taking !== null || this.#stopped) return;
    const { store, turns, everyLogBytes, cluster } = this.#parts;
    // A snapshot writes every changed page. If jobs do not end in the order of their seq, the changes are scattered and can
    // affect every page. To limit this cost, a large snapshot delays the next one. A nearly full disk gets no delay, because only
    // a snapshot releases log space.
    const written = cluster.isDiskLow ? 0 : (store.newest?.written ?? 0);
    const due = Math.min(Math.max(everyLogBytes, written), everyLogBytes * INTERVAL_FACTOR_MAX);
    if (turns.mayTake(Math.max(this.#grownBytes / due, this.#deadShare))) void this.take();
  }

  /** Frees dead bytes, whether or not the log grows. Must be called about once a second, but not while a snapshot is installed. */
  async freeSpace(freeBytes: number): Promise<void> {
    const { spill, wal, reserveBytes, segmentBytes } = this.#parts;
    const isLow = freeBytes < reserveBytes;
    // Bodies that move out of a shared file are on the disk twice until the next snapshot, and need their room again after a start.
    spill.review(isLow ? (this.#taking === null ? freeBytes / 2 : 0) : undefined, !this.#dead.hasUnshared);
    // A snapshot that can free a full disk needs some room first, and gets that of the next segment. The free space
    // then includes up to two segments.
    const { failure } = this.#full;
    const before = this.#logSpace;
    const isStuck =
      failure !== null &&
      freeBytes < segmentBytes * (before === 'none' ? 3 : 1) &&
      (failure.from !== undefined || this.#dead.bytes >= segmentBytes);
    this.#logSpace = isStuck ? 'none' : isLow ? 'low' : 'enough';
    const need = this.#taking === null ? this.#dead.need(freeBytes, this.#grownBytes) : null;
    this.#deadShare = need === null ? 0 : need === 'now' ? FORCED_SHARE : LAST_TURN_SHARE;
    this.check();
    if (this.#logSpace !== before) await wal.setSpace(this.#logSpace);
  }

  /** Only applied entries count, because a snapshot covers only those. After a start, much of the log may be unapplied. */
  get #grownBytes(): number {
    const { core, wal, store } = this.#parts;
    return wal.bytesBetween((store.newest?.mark.index ?? 0) + 1, core.appliedIndex);
  }

  /**
   * Takes a snapshot now, or joins the one that is being taken. Resolves when it is durable and the old log entries are released;
   * at once if no snapshot can be taken now.
   */
  take(): Promise<void> {
    // While a received snapshot is being installed, there is no state to write. A snapshot that is being sent must stay the
    // newest one, because the files of older ones are deleted.
    const { core, store } = this.#parts;
    if (store.newest !== null && core.appliedIndex < store.newest.mark.index) return Promise.resolve();
    // A new disk has no state yet. An empty snapshot would replace its formation note, which holds its only list of members.
    if (core.appliedIndex === 0) return Promise.resolve();
    if (this.#sender.isReading || this.#receiver.receiving || this.#full.isWaiting) return Promise.resolve();
    if (this.#taking !== null) return this.#taking;
    this.#parts.turns.begin();
    this.#taking = this.#take()
      .catch((error: unknown) => {
        if (!this.#stopped) this.#parts.fatal(error as Error);
      })
      .finally(() => {
        this.#taking = null;
        this.#parts.turns.end();
        this.#parts.spill.retry();
      });
    return this.#taking;
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#full.stop();
    this.#sender.stop();
    await this.#taking;
    await this.#receiver.stop();
  }

  /** Sends the newest snapshot to the recipient of `message`, an InstallSnapshot message of consensus. */
  send(message: RaftMessage): void {
    const peer = this.#parts.cluster.nameOf(message.to);
    if (peer === null || this.#sender.transferTo(peer) !== undefined) return;
    const mark = message.snapshot;
    invariant(mark !== null, 'the message contains a snapshot mark', { to: message.to });
    const stored = this.#parts.store.newest?.mark.index === mark.index;
    // The newest stored snapshot may be a received one that was not installed. Then take a new one first.
    if (!stored && this.#taking === null) void this.take();
    if (this.#taking !== null || !stored || this.#sender.isDelayed(peer)) {
      this.#parts.consensus.reportSnapshot(message.to, false);
      return;
    }
    this.#sender.start(peer, message, mark);
  }

  /** Processes a piece of a snapshot that `from` sends. */
  piece(from: string, frame: Extract<PeerFrame, { type: 'piece' }>): void {
    this.#receiver.piece(from, frame);
  }

  /** Processes the progress report of the receiver `from`. */
  pieceTaken(from: string, frame: Extract<PeerFrame, { type: 'piece-taken' }>): void {
    this.#sender.pieceTaken(from, frame);
  }

  peerLost(peer: string): void {
    this.#receiver.peerLost(peer);
  }

  /** A received snapshot has replaced the state. */
  installed(): void {
    this.installs++;
    this.#dead.replaced(this.#dead.measure());
    this.#takenMs = this.#parts.clock.monotonicMs();
  }

  async #take(): Promise<void> {
    const { core, clock, store, consensus, wal, spill, keepLogBytes } = this.#parts;
    const began = clock.monotonicMs();
    await this.#receiver.idle;
    // The format of the data directory must be raised first. During that wait, an entry can raise the level again.
    for (let allowed = FIRST_LEVEL; allowed < core.level; ) {
      allowed = core.level;
      await this.#parts.allowLevel(allowed);
    }
    this.#parts.begins();
    const mayShare = core.level >= SINCE.spillFilesAsPacks;
    const sizes = this.#dead.measure();
    const cursor = core.beginSnapshot();
    const mark: SnapshotMark = {
      index: cursor.index,
      term: this.#parts.cluster.appliedTerm,
      membership: this.#parts.cluster.membership,
    };
    const keepFrom = wal.newest(keepLogBytes, mark.index);
    const writer = await store.begin(mark);
    try {
      let sliceEnd = clock.monotonicMs() + SLICE_MS;
      const skip = (key: string, version: number): boolean => writer.has(key, version);
      const next = () => cursor.next(skip, mayShare && writer.mayShare);
      for (let page = next(); page !== null; page = next()) {
        if (page.spilled !== undefined) {
          writer.share(page.key, page.version, spill.pageOf(page.spilled));
          await spill.whenAccepting();
        } else if (page.bytes === null) writer.reuse(page.key, page.version);
        else {
          const changed = { key: page.key, version: page.version, bytes: page.bytes };
          // A body gets a new version when its neighbour is deleted. A nearly full disk has no room to write it again.
          await (this.#parts.cluster.isDiskLow ? writer.reuseOrWrite(changed) : writer.write(changed));
        }
        if (this.#stopped) throw new Error('the node is stopping');
        if (clock.monotonicMs() < sliceEnd) continue;
        await new Promise<void>((resolve) => clock.defer(resolve));
        sliceEnd = clock.monotonicMs() + SLICE_MS;
      }
      const stored = this.#parts.finishes(mark.index);
      if (stored !== undefined) await stored;
      await writer.finish();
    } catch (error) {
      cursor.cancel();
      cursor.freeSpilledCopies();
      await writer.abort();
      if (this.#full.handle(error, { index: mark.index })) return;
      throw error;
    }
    this.#full.reset();
    this.#dead.replaced(sizes);
    this.#deadShare = 0;
    if (this.#stopped) return;
    const cut = this.#parts.mayCut() ? (wal.lastBeforeCut ?? 0) : 0;
    const needed = Math.max(keepFrom, Math.min(cut, mark.index) + 1);
    // Compact consensus first, because it reads old entries from the files that `release` deletes.
    const first = this.#parts.keepLogFrom(needed);
    consensus.compact(mark, first);
    await wal.release({ index: mark.index, term: mark.term }, first);
    this.#takenMs = clock.monotonicMs();
    const info = store.newest;
    this.#parts.observer.snapshotTaken(this.#takenMs - began, info?.bytes ?? 0);
    this.#parts.log.info('snapshot.taken', {
      index: mark.index,
      ms: Math.round(this.#takenMs - began),
      bytes: info?.bytes,
      pages: info?.pages,
    });
  }
}
