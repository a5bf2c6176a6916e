import type { Clock } from '../../../shared/base/time/clock.js';
import type { Role } from '../../consensus/types.js';
import { Clocks, type ClocksParts } from './clocks.js';

/** The resource that has made a node sick. `log`: it applies entries late for another reason. */
export type SicknessKind = 'disk' | 'cpu' | 'network' | 'log';

/** The part of the status by which nodes compare their health. */
export interface HealthStatus {
  /** A `SicknessKind` and its description while the node is sick or recovers; otherwise ''. */
  readonly sickKind: string;
  readonly sickness: string;
  readonly rejectsCalls: boolean;
  /** True if its disk, its process or its applying is late, whether or not other nodes are quicker. */
  readonly lags: boolean;
  /** See `Load.overload`. */
  readonly overload: string;
  /** The peers that answer it in time. */
  readonly partners: readonly string[];
  /** Age of its oldest pending disk operation. */
  readonly diskPendingMs: number;
}

/** The stuck slots of the workers at a node: see `StuckSlots`. */
export interface StuckStatus {
  readonly stuckSlots: number;
  /** Id and stuck slots of sessions. The list can be incomplete. */
  readonly stuckSessions: readonly (readonly [number, number])[];
}

/** The erasures of a node: see `Erasure`. */
export interface ErasureStatus {
  /** Log index and wall ms of the latest request that the node has carried out; 0: none. */
  readonly erasedIndex: number;
  readonly erasedWall: number;
  /** Why the running erasure cannot proceed; otherwise ''. */
  readonly erasureObstacle: string;
  /** Folders that were set aside, as of the start of the node or its latest erasure. */
  readonly setAside: readonly string[];
}

/** Status that every node sends to every other node a few times per second. */
export interface NodeStatus extends HealthStatus, StuckStatus, ErasureStatus {
  readonly role: Role;
  readonly term: number;
  readonly leader: string;
  readonly applied: number;
  readonly commit: number;
  /** Term of the entry at `commit`, and the mark of that term (see `LogHistory`). 0: unknown. */
  readonly commitTerm: number;
  readonly commitMark: number;
  /** First index of that term that the node has applied. 0: unknown. */
  readonly commitTermFrom: number;
  readonly lastIndex: number;
  readonly logBytes: number;
  /** True if the free disk space is below the reserve: see `DiskSpace`. */
  readonly diskLow: boolean;
  /** See `MemoryRoom.ownShare`. */
  readonly memoryShare: number;
  /** True while the node is being stopped. Other nodes are then preferred as the next leader. */
  readonly draining: boolean;
  /** True until the node serves calls, also if the state still lists its previous process as up. Release 0.8.0 does not send it. */
  readonly starting: boolean;
  readonly snapshot: SnapshotStage;
  /** True if the node has workers, watchers or calls that wait for jobs, and therefore needs new commit indexes at once. */
  readonly attached: boolean;
  /** Newest log index at which the state was hashed. `hash` is the result, '' before the first one. */
  readonly hashIndex: number;
  readonly hash: string;
  /** Highest feature level that the node supports. */
  readonly supports: number;
  /** At the leader: milliseconds until it raises the feature level; null if no raise is due. */
  readonly raiseInMs: number | null;
}

export interface KnownStatus {
  readonly status: NodeStatus;
  /** Monotonic ms at which the status arrived. */
  readonly atMs: number;
}

/** Reads a status from a peer; null if it is invalid. */
export function readStatus(body: unknown): NodeStatus | null {
  if (typeof body !== 'object' || body === null) return null;
  const s = body as Record<string, unknown>;
  const numbers = [s.term, s.applied, s.commit, s.lastIndex, s.logBytes, s.hashIndex];
  if (!numbers.every((n) => typeof n === 'number' && Number.isFinite(n))) return null;
  if (typeof s.leader !== 'string' || typeof s.hash !== 'string' || typeof s.diskLow !== 'boolean')
    return null;
  if (s.role !== 'leader' && s.role !== 'follower' && s.role !== 'candidate' && s.role !== 'learner')
    return null;
  const snapshot = SNAPSHOT_STAGES.find((stage) => stage === s.snapshot) ?? 'none';
  const known = s as unknown as NodeStatus;
  return {
    ...known,
    commitTerm: integerOf(s.commitTerm),
    commitMark: integerOf(s.commitMark),
    commitTermFrom: integerOf(s.commitTermFrom),
    memoryShare: typeof s.memoryShare === 'number' ? s.memoryShare : 0,
    draining: s.draining === true,
    starting: s.starting === true,
    attached: s.attached !== false,
    snapshot,
    sickKind: typeof s.sickKind === 'string' ? s.sickKind : '',
    sickness: typeof s.sickness === 'string' ? s.sickness : '',
    rejectsCalls: s.rejectsCalls === true,
    lags: s.lags === true,
    overload: typeof s.overload === 'string' ? s.overload : '',
    partners: Array.isArray(s.partners) ? s.partners : [],
    diskPendingMs: integerOf(s.diskPendingMs),
    stuckSlots: integerOf(s.stuckSlots),
    stuckSessions: Array.isArray(s.stuckSessions) ? s.stuckSessions.filter(isPair) : [],
    erasedIndex: integerOf(s.erasedIndex),
    erasedWall: integerOf(s.erasedWall),
    erasureObstacle: typeof s.erasureObstacle === 'string' ? s.erasureObstacle : '',
    setAside: Array.isArray(s.setAside) ? s.setAside.map(String) : [],
    supports: integerOf(s.supports),
    raiseInMs: typeof s.raiseInMs === 'number' ? s.raiseInMs : null,
  };
}

/** Returns the peer's wall clock (ms) from its answer to a status message; null if the answer does not contain it. */
export function readWall(answer: unknown): number | null {
  if (typeof answer !== 'object' || answer === null) return null;
  const { wall } = answer as Record<string, unknown>;
  return typeof wall === 'number' && Number.isFinite(wall) ? wall : null;
}

/** Part of the answer to a status: the result of its comparison with what the receiver remembers. */
export interface LogCheck {
  /** Highest index that the sender's disk is known to have applied. */
  readonly applied: number;
  /** An index at which the two nodes have committed different logs; 0: none. */
  readonly conflict: number;
}

export function readLogCheck(answer: unknown): LogCheck {
  const { applied, conflict } = (answer ?? {}) as Record<string, unknown>;
  return { applied: integerOf(applied), conflict: integerOf(conflict) };
}

function isPair(value: unknown): value is [number, number] {
  return Array.isArray(value) && value.length === 2 && value.every(Number.isSafeInteger);
}

function integerOf(value: unknown): number {
  return Number.isSafeInteger(value) ? (value as number) : 0;
}

/** For each peer: its last status, its clock, and the time at which it connected. */
export class StatusBoard {
  readonly clocks: Clocks;
  readonly #clock: Clock;
  readonly #known = new Map<string, KnownStatus>();
  /** Wall ms at which the current connection to each peer opened. */
  readonly #since = new Map<string, number>();
  /** Peers that have sent a status over their current connection. */
  readonly #current = new Set<string>();

  constructor(parts: ClocksParts) {
    this.#clock = parts.clock;
    this.clocks = new Clocks(parts);
  }

  setStatus(name: string, status: NodeStatus): void {
    this.#known.set(name, { status, atMs: this.#clock.monotonicMs() });
    if (this.#since.has(name)) this.#current.add(name);
  }

  connected(name: string): void {
    this.#since.set(name, this.#clock.wallMs());
    this.#current.delete(name);
  }

  lost(name: string): void {
    this.#since.delete(name);
    this.#current.delete(name);
  }

  of(name: string): KnownStatus | null {
    return this.#known.get(name) ?? null;
  }

  /** Last status that the peer sent over its current connection; null if it has sent none or is not connected. */
  current(name: string): KnownStatus | null {
    return this.#current.has(name) ? this.of(name) : null;
  }

  /** Wall ms at which the peer connected; 0 while it is unreachable. */
  reachableSince(name: string): number {
    return this.#since.get(name) ?? 0;
  }

  all(): IterableIterator<[string, KnownStatus]> {
    return this.#known.entries();
  }
}

/**
 * `due`: the node waits until other nodes have taken their snapshots. `taking`: it takes one now. `installing`: a received one
 * replaces its state.
 */
const SNAPSHOT_STAGES = ['none', 'due', 'taking', 'installing'] as const;
export type SnapshotStage = (typeof SNAPSHOT_STAGES)[number];
