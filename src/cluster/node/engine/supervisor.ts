import type { Log } from '../../../shared/base/log.js';
import type { Clock } from '../../../shared/base/time/clock.js';
import type { Core } from '../../state/interface.js';
import type { NodeTimings } from '../contract/options.js';
import type { KnownCluster } from '../known/known-cluster.js';
import type { NodeStatus, StatusBoard } from '../known/status.js';

/** A node is marked as down once it has been stalled for this multiple of the stall limit, `stalledMs`. */
const STALLED_DOWN_FACTOR = 10;
/** Maximum time that is counted between two checks. A longer gap means that this process itself was suspended. */
const CHECK_GAP_MAX_MS = 400;
/** A status is recent while it is younger than this fraction of `nodeDownMs`. */
const RECENT_PART = 0.5;
/** A status is recent for at least this time, because nodes send one only every 200 ms. */
const RECENT_MIN_MS = 250;

export interface SupervisorParts {
  readonly core: Core;
  readonly clock: Clock;
  readonly log: Log;
  readonly timings: NodeTimings;
  readonly board: StatusBoard;
  readonly cluster: Pick<KnownCluster, 'ownName' | 'otherVoters'>;
  readonly nodeDown: (incarnation: number) => void;
  readonly nodeStalled: (incarnation: number, stalled: boolean) => void;
}

/** The leader's observations of one incarnation of a node. Times are values of `Supervisor.#watchedMs`, except `statusMs`. */
interface Watch {
  /** Monotonic ms at which the newest status of the node arrived. */
  statusMs: number;
  /** Time at which the leader first saw that status. */
  seenMs: number;
  /** Commit index of the leader at `targetMs`. The node must apply the log up to this index within the stall limit. */
  targetIndex: number;
  targetMs: number;
  /** Time at which the node exceeded the stall limit; 0 if it has not. */
  behindMs: number;
  /** True once the event `member.down` was logged for this incarnation. */
  isDownLogged: boolean;
}

/**
 * Runs at the leader and detects failed nodes. A node that sends no status for `nodeDownMs` is marked as down; a closed
 * connection alone is not enough. A node that sends its status but does not apply the log is marked as stalled, and later as
 * down.
 *
 * Time counts only while this process runs and receives the statuses of a majority: otherwise the leader itself may be the node
 * that has failed. A new leader starts to count from zero.
 */
export class Supervisor {
  readonly #parts: SupervisorParts;
  /** Observations of each node. The key is the incarnation of the node. */
  readonly #watched = new Map<number, Watch>();
  /** Time for which this leader was able to observe the other nodes, milliseconds. */
  #watchedMs = 0;
  /** Monotonic ms of the last check. */
  #checkedMs = Number.POSITIVE_INFINITY;

  constructor(parts: SupervisorParts) {
    this.#parts = parts;
  }

  /** Called when this node becomes the leader. */
  reset(): void {
    this.#watched.clear();
  }

  /** Called a few times per second at the leader while it accepts batches. `commit`: its commit index. */
  check(commit: number, isLogStalled = false): void {
    const { core, board, timings } = this.#parts;
    const now = this.#advanceWatchedMs();
    const live = new Set<number>();
    for (const node of core.nodes()) {
      if (!node.up) continue;
      live.add(node.incarnation);
      if (node.name === this.#parts.cluster.ownName) {
        // An earlier leader marked this node. A leader that accepts batches has caught up.
        if (node.stalled) this.#parts.nodeStalled(node.incarnation, false);
        continue;
      }
      let watch = this.#watched.get(node.incarnation);
      if (watch === undefined) {
        watch = { statusMs: 0, seenMs: now, targetIndex: 0, targetMs: now, behindMs: 0, isDownLogged: false };
        this.#watched.set(node.incarnation, watch);
      }
      const known = board.of(node.name);
      if (known !== null && known.atMs > watch.statusMs) {
        watch.statusMs = known.atMs;
        watch.seenMs = now;
      }
      if (now - watch.seenMs > timings.nodeDownMs) {
        if (!watch.isDownLogged) {
          watch.isDownLogged = true;
          this.#parts.log.warn('member.down', { peer: node.name, silentMs: Math.round(now - watch.seenMs) });
        }
        this.#parts.nodeDown(node.incarnation);
        continue;
      }
      // A node that lags while the whole log stalls is no slower than the others, and keeps its workers.
      if (isLogStalled) watch.behindMs = 0;
      this.#checkStalled(node, watch, known?.status, commit, now);
    }
    for (const incarnation of this.#watched.keys()) {
      if (!live.has(incarnation)) this.#watched.delete(incarnation);
    }
  }

  /** Adds the time since the last check to `#watchedMs` if the leader could observe the others, and returns the sum. */
  #advanceWatchedMs(): number {
    const now = this.#parts.clock.monotonicMs();
    const passedMs = Math.max(0, now - this.#checkedMs);
    this.#checkedMs = now;
    if (this.#receivesMajority(now)) this.#watchedMs += Math.min(passedMs, CHECK_GAP_MAX_MS);
    return this.#watchedMs;
  }

  /** True if a majority of the voters, this node included, sent a recent status. */
  #receivesMajority(now: number): boolean {
    const { board, cluster, timings } = this.#parts;
    const others = cluster.otherVoters ?? [];
    const sinceMs = now - Math.max(timings.nodeDownMs * RECENT_PART, RECENT_MIN_MS);
    let recent = 1;
    for (const name of others) if ((board.of(name)?.atMs ?? Number.NEGATIVE_INFINITY) > sinceMs) recent += 1;
    return recent * 2 > others.length + 1;
  }

  /** Marks a node as stalled if it is sick or does not apply the log in time, and as down if it does not catch up. */
  #checkStalled(
    node: { name: string; incarnation: number; stalled: boolean },
    watch: Watch,
    status: NodeStatus | undefined,
    commit: number,
    now: number,
  ): void {
    const { timings, log } = this.#parts;
    const { applied = 0, rejectsCalls = false } = status ?? {};
    if (rejectsCalls && !node.stalled) {
      log.warn('member.stalled', { peer: node.name, applied, wanted: commit }, status?.sickness);
      this.#parts.nodeStalled(node.incarnation, true);
      return;
    }
    if (applied >= watch.targetIndex) {
      watch.targetIndex = commit;
      watch.targetMs = now;
      watch.behindMs = 0;
      if (node.stalled && !rejectsCalls) {
        log.info('member.caught_up', { peer: node.name });
        this.#parts.nodeStalled(node.incarnation, false);
      }
      return;
    }
    if (now - watch.targetMs <= timings.stalledMs) return;
    if (watch.behindMs === 0) watch.behindMs = now;
    if (!node.stalled) {
      log.warn('member.stalled', { peer: node.name, applied, wanted: watch.targetIndex });
      this.#parts.nodeStalled(node.incarnation, true);
    } else if (now - watch.behindMs > timings.stalledMs * STALLED_DOWN_FACTOR) {
      log.warn('member.lagging', { peer: node.name, applied, wanted: watch.targetIndex });
      this.#parts.nodeDown(node.incarnation);
    }
  }
}
