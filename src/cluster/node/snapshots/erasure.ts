import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import { doubledMs } from '../../../shared/common/doubling.js';
import type { Core } from '../../state/interface.js';
import type { ErasureRequest } from '../../state/types.js';
import { FILE_BYTES } from '../../storage/disk.js';
import type { BlobStore, DataDirectory, OpenSpill, SnapshotStore, Wal } from '../../storage/index.js';
import type { NodeOptions } from '../contract/options.js';
import type { KnownCluster } from '../known/known-cluster.js';
import type { ErasureStatus, StatusBoard } from '../known/status.js';
import type { Snapshots } from './snapshots.js';

const NOTE = 'erasure';
/** Pause between two tries of a step. It doubles while the step has an obstacle. */
const PAUSE_MS = 100;
const PAUSE_MS_MAX = 5_000;

/** A backup whose record is older than this does not keep up. It records its progress once a minute. */
const FOLLOW_LAG_MS = 300_000;

/** Result of a step that is making progress. */
const BUSY = '';
const PURGE = 'a purge is still deleting jobs';
const NO_ROOM = 'its disk has too little room to rewrite its files';
const LOG_NEEDED = 'a backup or a node that catches up still needs its old log';
const NOT_STORED =
  'a backup that follows the log has not confirmed its latest entries, which can take two minutes';
const SNAPSHOT_READ = 'a backup or another node is still reading its old snapshot';
const BLOBS_KEPT =
  'it keeps payload files without a job for up to 15 minutes, for a submission or a backup that may need them';

/** The latest request that a node has carried out. */
export interface Erased extends ErasureRequest {
  /** The folders with data that was set aside, which no erasure changes. */
  readonly setAside: readonly string[];
}

export async function readErased(directory: DataDirectory): Promise<Erased> {
  const note = (await directory.readNote(NOTE).catch(() => null)) as ErasureRequest | null;
  return { index: 0, wall: 0, ...note, setAside: await directory.setAsideFolders() };
}

export interface ErasureParts {
  readonly options: Pick<NodeOptions, 'disk' | 'directory' | 'diskReserveBytes' | 'log'>;
  readonly core: Pick<Core, 'erasure' | 'isPurging' | 'blob' | 'appliedIndex' | 'wall' | 'lastFollowWall'>;
  readonly directory: Pick<DataDirectory, 'writeNote' | 'setAsideFolders'>;
  readonly erased: Erased;
  readonly wal: Pick<Wal, 'cut' | 'lastBeforeCut' | 'whenRetired'>;
  readonly store: Pick<SnapshotStore, 'expire' | 'hasExpired' | 'hasOldFiles' | 'newest'>;
  readonly spill: Pick<OpenSpill, 'expire' | 'emptyExpired'>;
  readonly blobStore: Pick<BlobStore, 'idsOnDisk'>;
  readonly clock: Clock;
  readonly cluster: Pick<KnownCluster, 'ownName' | 'peerNames'>;
  readonly board: Pick<StatusBoard, 'current'>;
  readonly engine: {
    readonly installing: boolean;
    readonly snapshots: Pick<Snapshots, 'take' | 'taking' | 'installs' | 'lacksRoom'>;
  };
}

/** Ends an erasure without a result. The next one begins with the first step. */
class Interruption extends Error {}

/**
 * Removes the bytes of deleted jobs from the files of this node, after the state has recorded a request for that. Each kind of file
 * frees its dead bytes anyway when they are worth it. An erasure declares the present files as expired, and lets those mechanisms
 * replace them. So it adds no new kind of write, and a crash at any step only makes it begin again.
 */
export class Erasure {
  /** True while no snapshot may delete the log before the cut. */
  awaitsBackup = false;
  readonly #parts: ErasureParts;
  #erased: Erased;
  #obstacle = '';
  #running: Promise<void> | null = null;
  /** Value of `Snapshots.installs` at the start of the running erasure. */
  #installs = 0;
  #pause: { readonly timer: Timer; readonly end: () => void } | null = null;
  #isStopped = false;

  constructor(parts: ErasureParts) {
    this.#parts = parts;
    this.#erased = parts.erased;
  }

  get status(): ErasureStatus {
    const { index, wall, setAside } = this.#erased;
    return { erasedIndex: index, erasedWall: wall, erasureObstacle: this.#obstacle, setAside };
  }

  /** Must be called a few times per second. */
  check(): void {
    const { core, engine, options } = this.#parts;
    if (this.#running !== null || this.#isStopped || engine.installing) return;
    if (core.erasure.index <= this.#erased.index || this.#waitsForPeer()) return;
    this.#running = this.#erase()
      .catch(async (error: Error) => {
        if (error instanceof Interruption || this.#isStopped) return;
        this.#obstacle = error.message;
        options.log.error('erasure.failed', {}, error.message);
        await this.#sleep(PAUSE_MS_MAX);
      })
      .finally(() => {
        this.#running = null;
      });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#pause?.timer.cancel();
    this.#pause?.end();
    await this.#running;
  }

  /** The node with the oldest erasure goes first, and among equals the first name. A node that cannot proceed loses its turn. */
  #waitsForPeer(): boolean {
    const { core, cluster, board } = this.#parts;
    return cluster.peerNames.some((name) => {
      const peer = board.current(name)?.status;
      if (!peer || peer.applied < core.erasure.index || peer.erasureObstacle || peer.rejectsCalls)
        return false;
      const lead = peer.erasedIndex - this.#erased.index;
      return lead < 0 || (lead === 0 && name < cluster.ownName);
    });
  }

  /** A payload file can stay for many minutes, so the other files of later requests are replaced meanwhile. */
  async #erase(): Promise<void> {
    const { core, blobStore, directory, engine, clock, options } = this.#parts;
    const beganMs = clock.monotonicMs();
    this.#installs = engine.snapshots.installs;
    const waiting = [await this.#replaceFiles()];
    await this.#until(async () => {
      const stored = new Set(await blobStore.idsOnDisk());
      for (const one of waiting) one.blobs = this.#withoutJob(one.blobs).filter((id) => stored.has(id));
      while (waiting[0]?.blobs.length === 0) {
        const { request } = waiting.shift()!;
        const setAside = await directory.setAsideFolders();
        await directory.writeNote(NOTE, request);
        this.#erased = { ...request, setAside };
        options.log.info('erasure.done', {
          index: request.index,
          ms: Math.round(clock.monotonicMs() - beganMs),
        });
      }
      if (waiting.length === 0) return null;
      if (core.erasure.index > waiting.at(-1)!.request.index) waiting.push(await this.#replaceFiles());
      return BLOBS_KEPT;
    });
  }

  /** Carries out the latest request, except for the payload files that it returns. */
  async #replaceFiles(): Promise<{ request: ErasureRequest; blobs: string[] }> {
    const { core, wal, store, spill, blobStore, engine } = this.#parts;
    let request = core.erasure;
    await this.#until(() => {
      if (core.isPurging) return PURGE;
      // A running snapshot keeps the bodies of the jobs that were deleted since its start.
      if (engine.snapshots.taking !== null) return BUSY;
      request = core.erasure;
      spill.expire();
      return null;
    });
    const blobs = this.#withoutJob(await blobStore.idsOnDisk());
    this.awaitsBackup = core.lastFollowWall > Math.max(0, request.wall - FOLLOW_LAG_MS);
    await this.#until(async () => ((await wal.cut()) ? null : NO_ROOM));
    const cutWall = core.wall;
    await this.#until(() => this.#emptySpill());
    if (this.awaitsBackup) await this.#untilStored(cutWall);
    this.awaitsBackup = false;
    // Until now, a snapshot could have made a pack of an expired spill file.
    store.expire();
    await this.#until(() => this.#replaceSnapshot());
    return { request, blobs };
  }

  /**
   * Waits until the backup has stored an entry after the cut, because it continues by reading its last entry again. Unlike the holds of
   * its calls, its record reaches all nodes, and outlasts their restart.
   */
  #untilStored(cutWall: number): Promise<void> {
    const { core, wal, clock } = this.#parts;
    const endMs = clock.monotonicMs() + FOLLOW_LAG_MS;
    let neededWall = Number.POSITIVE_INFINITY;
    return this.#until(() => {
      if (core.appliedIndex > (wal.lastBeforeCut ?? 0) && core.wall > cutWall)
        neededWall = Math.min(neededWall, core.wall);
      return core.lastFollowWall > neededWall || clock.monotonicMs() > endMs ? null : NOT_STORED;
    });
  }

  /** A blob that a job has now, or gets later, is no deleted data. */
  #withoutJob(ids: readonly string[]): string[] {
    this.#checkState();
    return ids.filter((id) => this.#parts.core.blob(id) === null);
  }

  /** Bytes that may be copied now. The reserve is spared, unless that would leave no room for a single file. */
  async #roomBytes(): Promise<number> {
    const { disk, directory, diskReserveBytes } = this.#parts.options;
    const free = await disk.freeBytes(directory);
    return Math.min(free / 2, Math.max(free - diskReserveBytes, FILE_BYTES));
  }

  async #emptySpill(): Promise<string | null> {
    const { spill } = this.#parts;
    let stage = await spill.emptyExpired(await this.#roomBytes());
    if (stage === 'no-room') {
      // The space of an emptied file that a snapshot shares is freed by the next snapshot.
      await this.#takeSnapshot();
      stage = await spill.emptyExpired(await this.#roomBytes());
    }
    return stage === 'gone' ? null : stage === 'moving' ? BUSY : NO_ROOM;
  }

  async #replaceSnapshot(): Promise<string | null> {
    const { core, wal, store, engine } = this.#parts;
    if (store.hasExpired || wal.lastBeforeCut !== null) {
      if (core.appliedIndex < (wal.lastBeforeCut ?? 0)) return BUSY;
      // A snapshot that began earlier replaces nothing.
      await engine.snapshots.taking;
      if (!(await this.#takeSnapshot())) return engine.snapshots.lacksRoom ? NO_ROOM : SNAPSHOT_READ;
      if (store.hasExpired) return NO_ROOM;
      if (wal.lastBeforeCut !== null) return LOG_NEEDED;
    }
    await wal.whenRetired();
    return (await store.hasOldFiles()) ? SNAPSHOT_READ : null;
  }

  /** Returns false if no snapshot can be taken now. */
  async #takeSnapshot(): Promise<boolean> {
    const { store, engine } = this.#parts;
    this.#checkState();
    const before = store.newest?.number;
    await engine.snapshots.take();
    return store.newest?.number !== before;
  }

  /** Repeats a step until it returns null. Otherwise it returns its obstacle, or `BUSY`. */
  async #until(step: () => string | null | Promise<string | null>): Promise<void> {
    const { clock } = this.#parts;
    for (let failures = 0; ; ) {
      this.#checkState();
      const beganMs = clock.monotonicMs();
      const obstacle = await step();
      this.#checkState();
      this.#obstacle = obstacle ?? '';
      if (obstacle === null) return;
      failures = obstacle === BUSY ? 0 : failures + 1;
      await this.#sleep(Math.max(doubledMs(PAUSE_MS, failures, PAUSE_MS_MAX), clock.monotonicMs() - beganMs));
    }
  }

  /** A received snapshot can turn an expired pack into a new spill file. */
  #checkState(): void {
    const { engine } = this.#parts;
    if (this.#isStopped || engine.installing || engine.snapshots.installs !== this.#installs)
      throw new Interruption();
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((end) => {
      this.#pause = { timer: this.#parts.clock.setTimer(ms, end), end };
    });
  }
}
