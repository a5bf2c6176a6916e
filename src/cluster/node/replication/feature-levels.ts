import type { Clock } from '../../../shared/base/time/clock.js';
import type { Transport } from '../../peer/types.js';
import type { Core } from '../../state/interface.js';
import { SERVED_LEVEL, SUPPORTED_LEVEL } from '../../state/levels.js';
import type { FeatureLevelView } from '../contract/interface.js';
import type { KnownCluster } from '../known/known-cluster.js';
import type { Member } from '../known/members.js';
import type { StatusBoard } from '../known/status.js';
import type { PeerRequests } from './peer-requests.js';

/** Maximum age of a member's status on which a raise may rely, milliseconds. */
const STATUS_AGE_MAX_MS = 5_000;

/** Highest level that a node supports. `limit`: its setting `feature-level-max`; 0: no limit. */
export function supportedLevel(limit: number): number {
  return limit === 0 ? SUPPORTED_LEVEL : Math.min(SUPPORTED_LEVEL, limit);
}

/** Asks a connected node for the highest level that it supports. The node need not belong to a cluster. */
export async function askSupported(
  requests: Pick<PeerRequests, 'request'>,
  node: string,
  timeoutMs: number,
): Promise<number> {
  return Number(await requests.request(node, 'supports', null, timeoutMs));
}

export interface FeatureLevelsParts {
  readonly cluster: Pick<KnownCluster, 'ownName' | 'members' | 'peerNames' | 'leaderName'>;
  /** Highest feature level that this node supports. */
  readonly supports: number;
  /** Time for which every member must support a higher level before the leader raises it. */
  readonly settleMs: number;
  readonly core: Pick<Core, 'level' | 'nodes'>;
  readonly clock: Clock;
  readonly board: Pick<StatusBoard, 'current'>;
  readonly transport: Pick<Transport, 'hello' | 'isConnected'>;
  /** Proposes the command `level`. */
  readonly propose: (level: number) => void;
  /** Called when the level of the state has changed. */
  readonly raised: (level: number) => void;
}

/**
 * Runs at the leader and raises the feature level. Once every member, learners included, supports a higher level, the leader
 * waits for `settleMs` and then raises the level. Until then the members can still return to their older version.
 */
export class FeatureLevels {
  readonly #parts: FeatureLevelsParts;
  /** Level that this leader will propose after `settleMs`; 0 if no raise is planned. */
  #target = 0;
  /** Monotonic ms since which every member supports `#target`. */
  #sinceMs = 0;
  /** Level of the state at the last call of `applied`. */
  #known: number;

  constructor(parts: FeatureLevelsParts) {
    this.#parts = parts;
    this.#known = parts.core.level;
  }

  /** Highest feature level that this node supports. */
  get supports(): number {
    return this.#parts.supports;
  }

  /** Called when entries were applied or a snapshot was installed. */
  applied(): void {
    const { core, raised } = this.#parts;
    if (core.level === this.#known) return;
    this.#known = core.level;
    raised(core.level);
  }

  /** Called when this node becomes the leader: the wait of `settleMs` begins again. */
  reset(): void {
    this.#target = 0;
  }

  /** Called a few times per second at the leader. */
  check(): void {
    const { core, clock, settleMs, propose } = this.#parts;
    if (core.level < SERVED_LEVEL) {
      if (!this.#parts.cluster.members.some((member) => this.#holdsBack(member))) propose(SERVED_LEVEL);
      return;
    }
    const { next, waitsFor } = this.#survey();
    if (next === core.level || waitsFor.length > 0) {
      this.#target = 0;
      return;
    }
    if (next !== this.#target) {
      this.#target = next;
      this.#sinceMs = clock.monotonicMs();
    }
    if (clock.monotonicMs() - this.#sinceMs >= settleMs) propose(next);
  }

  /** True if the member may not support `SERVED_LEVEL`. An absent or empty one does not count: only a cluster that serves can replace it. */
  #holdsBack({ name, diskId }: Member): boolean {
    const { transport, board } = this.#parts;
    if (!transport.isConnected(name) || transport.hello(name)?.diskId !== diskId) return false;
    return (board.current(name)?.status.supports ?? 0) < SERVED_LEVEL;
  }

  /** Raises the level at once if every member supports a higher one. */
  raise(): void {
    const { next, waitsFor } = this.#survey();
    if (next > this.#parts.core.level && waitsFor.length === 0) this.#parts.propose(next);
  }

  /** Milliseconds until this leader raises the level; null if no raise is planned. */
  get inMs(): number | null {
    if (this.#target === 0) return null;
    const { clock, settleMs } = this.#parts;
    return Math.max(0, this.#sinceMs + settleMs - clock.monotonicMs());
  }

  /** Returns the current level, the next one, and the members that delay the raise. */
  view(): FeatureLevelView {
    const { core, board, cluster } = this.#parts;
    const leader = cluster.leaderName;
    const inMs = leader === cluster.ownName ? this.inMs : (board.current(leader)?.status.raiseInMs ?? null);
    return { level: core.level, ...this.#survey(), inMs };
  }

  /**
   * Checks which raise is possible. `waitsFor` lists the members that must be started or updated first. `next` is the highest
   * level that all members outside that list support, or the current level if none of them supports a higher one.
   */
  #survey(): { readonly next: number; readonly waitsFor: readonly string[] } {
    const { core, board, clock, supports, transport, cluster } = this.#parts;
    const { ownName, peerNames } = cluster;
    if (core.level === SUPPORTED_LEVEL) return { next: core.level, waitsFor: [] };
    const nodes = core.nodes();
    const able: number[] = [supports];
    const waitsFor: string[] = [];
    if (supports <= core.level) waitsFor.push(`${ownName} (supports level ${supports})`);
    for (const name of peerNames) {
      const known = transport.isConnected(name) ? board.current(name) : null;
      const version = transport.hello(name)?.version ?? '';
      const started = nodes.some((node) => node.name === name && node.up && node.version === version);
      if (known === null || clock.monotonicMs() - known.atMs > STATUS_AGE_MAX_MS) {
        waitsFor.push(`${name} (${transport.isConnected(name) ? 'starting' : 'not connected'})`);
      } else if (known.status.draining) {
        // The member may start again with an older version.
        waitsFor.push(`${name} (stopping)`);
      } else if (known.status.supports <= core.level) {
        waitsFor.push(`${name} (${version}, supports level ${known.status.supports})`);
      } else if (started) {
        able.push(known.status.supports);
      } else {
        waitsFor.push(`${name} (starting)`);
      }
    }
    const next = Math.max(
      core.level,
      Math.min(...able.filter((level) => level > core.level), SUPPORTED_LEVEL),
    );
    const isPossible = able.some((level) => level > core.level);
    return isPossible ? { next, waitsFor } : { next: core.level, waitsFor: [] };
  }
}
