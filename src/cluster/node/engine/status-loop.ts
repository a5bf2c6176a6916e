import type { Consensus } from '../../consensus/types.js';
import type { Core } from '../../state/interface.js';
import type { Wal } from '../../storage/types.js';
import type { NodeOptions } from '../contract/options.js';
import type { KnownCluster } from '../known/known-cluster.js';
import type { MemoryRoom } from '../known/memory-room.js';
import {
  type LogCheck,
  type NodeStatus,
  readLogCheck,
  readStatus,
  readWall,
  type StatusBoard,
} from '../known/status.js';
import type { StuckSlots } from '../known/stuck-slots.js';
import { ClockWatch } from '../replication/clock-watch.js';
import type { CommitBroadcast } from '../replication/commit-broadcast.js';
import { type FeatureLevels, supportedLevel } from '../replication/feature-levels.js';
import type { LogHistory } from '../replication/log-history.js';
import type { PeerChecks } from '../replication/peer-checks.js';
import type { PeerRequests } from '../replication/peer-requests.js';
import type { Disagreement, StateHashes } from '../replication/state-hashes.js';
import type { Sessions } from '../serving/sessions.js';
import type { Sickness } from '../sickness/sickness.js';
import type { Erasure } from '../snapshots/erasure.js';
import { SnapshotTurns } from '../snapshots/snapshot-turns.js';
import type { EvictionLog } from './eviction-log.js';

/** Interval between two runs of the periodic work. */
export const STATUS_INTERVAL_MS = 200;
/** Each run of the status loop redirects 1/25 of the connected workers, but at least 10, so that they do not all move at once. */
const REDIRECT_ROUNDS = 25;
const REDIRECT_MIN = 10;

export interface StatusLoopParts {
  readonly options: NodeOptions;
  readonly core: Core;
  readonly consensus: Consensus;
  readonly wal: Wal;
  readonly requests: PeerRequests;
  readonly board: StatusBoard;
  readonly history: Pick<LogHistory, 'describe'>;
  readonly checks: PeerChecks;
  readonly hashes: StateHashes;
  readonly sessions: Sessions;
  readonly sickness: Sickness;
  readonly stuck: StuckSlots;
  readonly erasure: Erasure;
  readonly evictionLog: EvictionLog;
  readonly memory: MemoryRoom;
  readonly raftId: number;
  readonly cluster: KnownCluster;
  readonly leaderlessMs: () => number;
  /** See `attached` in `NodeStatus`. */
  readonly attached: () => boolean;
  readonly commitBroadcast: Pick<CommitBroadcast, 'chooseFollowers'>;
  readonly levels: Pick<FeatureLevels, 'inMs'>;
  readonly takeSnapshot: () => void;
  readonly isInstalling: () => boolean;
  readonly isRegistered: () => boolean;
  readonly transferTo: (name: string) => void;
  /** See `stateDiverged` in `EngineParts`. */
  readonly diverged: (index: number) => void;
  /** Called when the clock of another node was read. */
  readonly clockRead: () => void;
}

/**
 * Periodic work of a node: sends its status to all other nodes, compares state hashes, checks its clock, and redirects
 * workers while there is no leader.
 */
export class StatusLoop {
  readonly #parts: StatusLoopParts;
  readonly #clockWatch: ClockWatch;
  /** Decides when this node may take a snapshot. Each change of its stage is sent to the other nodes at once. */
  readonly snapshotTurns: SnapshotTurns;
  #lastAppliedIndex = 0;

  constructor(parts: StatusLoopParts) {
    this.#parts = parts;
    const { options, board, cluster } = parts;
    this.snapshotTurns = new SnapshotTurns({ cluster, board, changed: () => this.send() });
    this.#clockWatch = new ClockWatch({
      clock: options.clock,
      clocks: board.clocks,
      log: options.log,
      limitMs: options.timings.clockSkewMaxMs,
      canLead: (name) => {
        const known = board.of(name)?.status;
        return options.transport.isConnected(name) && !known?.diskLow && !known?.draining && !known?.sickKind;
      },
      transferTo: parts.transferTo,
    });
  }

  /** Called every `STATUS_INTERVAL_MS`. */
  runOnce(): void {
    const { core, consensus, hashes, raftId } = this.#parts;
    const status = consensus.status();
    if (core.appliedIndex === this.#lastAppliedIndex) hashes.idle(core.appliedIndex);
    this.#lastAppliedIndex = core.appliedIndex;
    this.send();
    this.#parts.commitBroadcast.chooseFollowers(status);
    this.#clockWatch.check(status.role === 'leader');
    this.#parts.evictionLog.check();
    this.#parts.erasure.check();
    if (status.role === 'leader' && !status.membership.voters.includes(raftId)) {
      // A leader that removed itself from the voters must step down explicitly: the Raft library lets it continue, as in etcd.
      if (!status.membership.outgoing.includes(raftId)) consensus.stepDown();
    }
    // A new member needs a snapshot whose membership contains it.
    if (status.role === 'leader' && status.snapshotWanted) this.#parts.takeSnapshot();
    this.#redirectWorkers();
  }

  /** Sends the status of this node to all connected nodes. */
  send(): void {
    const { status } = this;
    for (const name of this.#parts.cluster.peerNames) {
      if (this.#parts.options.transport.isConnected(name)) this.sendTo(name, status);
      else this.#parts.sickness.vitals.expectAnswer(name);
    }
  }

  /** The status that this node sends to the other nodes. */
  get status(): NodeStatus {
    const { core, consensus, cluster, hashes, options } = this.#parts;
    const status = consensus.status();
    const { index: hashIndex, hash } = hashes.newest;
    return {
      role: status.role,
      term: status.term,
      leader: cluster.leaderName,
      applied: core.appliedIndex,
      commit: status.commit,
      ...this.#parts.history.describe(status.commitTerm),
      lastIndex: status.lastIndex,
      logBytes: this.#parts.wal.bytes,
      diskLow: cluster.isDiskLow,
      memoryShare: this.#parts.memory.ownShare,
      draining: cluster.isDraining,
      starting: !this.#parts.isRegistered(),
      attached: this.#parts.attached(),
      snapshot: this.#parts.isInstalling() ? 'installing' : this.snapshotTurns.stage,
      hashIndex,
      hash,
      supports: supportedLevel(options.featureLevelMax),
      raiseInMs: status.role === 'leader' ? this.#parts.levels.inMs : null,
      ...this.#parts.sickness.status,
      ...this.#parts.stuck.status,
      ...this.#parts.erasure.status,
    };
  }

  /**
   * Sends the status. The answer contains the other node's wall clock and its check of the status. A lost answer does no harm, as
   * the next status follows soon.
   */
  sendTo(name: string, status: NodeStatus = this.status): void {
    const { checks, options } = this.#parts;
    const { clock } = options;
    const isChecked = checks.hasStatus(name);
    const sentMs = clock.monotonicMs();
    const answered = this.#parts.sickness.vitals.expectAnswer(name);
    this.#parts.requests.request(name, 'status', status, STATUS_INTERVAL_MS * 5).then(
      (answer) => {
        answered();
        if (isChecked) checks.answered(name, readLogCheck(answer));
        const wall = readWall(answer);
        if (wall === null) return;
        this.#parts.board.clocks.addReading(name, sentMs, wall);
        this.#parts.clockRead();
      },
      () => {},
    );
  }

  /** Processes the status of another node. */
  receive(from: string, body: unknown): LogCheck | null {
    const { board, checks, hashes } = this.#parts;
    const status = readStatus(body);
    if (status === null) return null;
    board.setStatus(from, status);
    const wasFirst = !checks.hasStatus(from);
    const check = checks.check(from, status);
    // The Raft messages of a new connection wait for the answer to this status.
    if (wasFirst && checks.hasStatus(from)) this.sendTo(from);
    // Different logs explain different hashes, and are no reason to rebuild a state.
    const found = checks.isTrusted(from) ? hashes.compare(from, status) : null;
    if (found !== null) this.#handleDivergence(found);
    return check;
  }

  /**
   * Redirects some of the workers to nodes that have a leader, once this node has had none for `redirectMs`. The redirects
   * are spread over time and stop as soon as there is a leader: an election must not move thousands of workers.
   */
  #redirectWorkers(): void {
    const { board, sessions, options } = this.#parts;
    if (sessions.size === 0) return;
    const leaderlessMs = this.#parts.leaderlessMs();
    if (leaderlessMs === 0) sessions.resetRedirects();
    if (leaderlessMs < options.timings.redirectMs) return;
    const led = [...board.all()].filter(
      ([name, { status }]) => board.reachableSince(name) !== 0 && status.leader !== '',
    );
    const better = this.#parts.cluster.grpcAddresses(led.map(([name]) => name));
    if (better.length === 0) return;
    sessions.redirectSome(better, 'this node has no leader', {
      count: Math.max(REDIRECT_MIN, Math.ceil(sessions.size / REDIRECT_ROUNDS)),
      delayMs: () => options.random.below(STATUS_INTERVAL_MS),
      stillWanted: () => this.#parts.leaderlessMs() > 0,
    });
  }

  /** Logs different state hashes. If a majority of the members agrees on another hash, this replica must rebuild its state. */
  #handleDivergence(found: Disagreement): void {
    const counts = new Map<string, number>();
    for (const hash of found.others.values()) counts.set(hash, (counts.get(hash) ?? 0) + 1);
    counts.delete(found.own);
    this.#parts.options.log.error('state.diverged', {
      index: found.index,
      own: found.own,
      others: Object.fromEntries(found.others),
    });
    if (Math.max(...counts.values()) * 2 <= this.#parts.cluster.members.length) return;
    this.#parts.diverged(found.index);
  }
}
