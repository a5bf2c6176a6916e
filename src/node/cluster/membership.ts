import type { Clock } from '../../base/clock.js';
import { raftIdFromDiskId } from '../../consensus/index.js';
import type { Consensus, MembershipChange } from '../../consensus/types.js';
import type { Hello, Transport } from '../../peer/types.js';
import { GearmeshError } from '../../state/errors.js';
import { FIRST_LEVEL } from '../../state/levels.js';
import { encodeMembers, type Formation, type Member } from '../contract/members.js';
import type { Engine } from '../engine/engine.js';
import { askSupported } from '../replication/feature-levels.js';
import type { PeerRequests } from '../replication/peer-requests.js';

/** Time limit for a request to the node whose disk is being replaced. */
const REQUEST_MS = 10_000;
/** Interval between two steps. */
const POLL_MS = 50;
/** Time for the node to connect after the replacement was requested. */
const CONNECT_MS = 3_000;
/** Time for the node to report which blobs it lacks. */
const BLOBS_MS = 5_000;
/** A learner that lacks at most this many log entries may get its vote. */
const CAUGHT_UP_ENTRIES = 256;

export interface MembershipParts {
  readonly ownName: string;
  readonly clock: Clock;
  readonly transport: Pick<Transport, 'hello' | 'isConnected'>;
  readonly requests: Pick<PeerRequests, 'request'>;
  readonly consensus: Pick<Consensus, 'status' | 'proposeMembership'>;
  readonly engine: Pick<Engine, 'cluster' | 'scheduleTurn'>;
  readonly cluster: { readonly id: string; readonly name: string; readonly level: number };
}

/**
 * Replaces the disk of a member at the leader, in three steps:
 *
 * 1. One joint change removes the old disk and adds the new one as a learner (Raft paper, section 6).
 * 2. The new disk stores the cluster id. If it did so before step 1, all nodes would refuse its connections.
 * 3. The new disk gets its vote once it has caught up.
 *
 * Each step is derived from the current state of the cluster. So a repeated call continues an interrupted replacement, also at
 * another leader. `report` is called with each line of progress. Rejects with `GearmeshError`.
 */
export async function replaceMember(
  parts: MembershipParts,
  name: string,
  signal: AbortSignal | undefined,
  report: (line: string) => void,
): Promise<void> {
  const replacement = new Replacement(parts, name, report);
  while (!(await replacement.advance())) {
    await new Promise<void>((resolve) => {
      parts.clock.setTimer(POLL_MS, resolve);
    });
    if (signal?.aborted) throw new GearmeshError('CANCELLED', { outcome: 'UNKNOWN' });
  }
}

class Replacement {
  readonly #parts: MembershipParts;
  readonly #name: string;
  readonly #report: (line: string) => void;
  #lastLine = '';
  /** Last reported progress of the new disk, in tenths of the log; -1 before the first report. */
  #tenthsLogged = -1;
  /** True once this call has changed the membership. */
  #isStarted = false;
  readonly #startMs: number;
  /** Id of the disk that was assigned to the cluster. */
  #adoptedDiskId = '';

  constructor(parts: MembershipParts, name: string, report: (line: string) => void) {
    this.#parts = parts;
    this.#name = name;
    this.#report = report;
    this.#startMs = parts.clock.monotonicMs();
  }

  /** Does the next step if it is possible now. Returns true once the replacement is complete. */
  async advance(): Promise<boolean> {
    const { consensus, engine } = this.#parts;
    this.#checkLeader();
    const member = this.#member();
    // If the node to replace is this leader itself, it already has its vote, so the replacement is complete.
    if (member.name === this.#parts.ownName) return this.#finish();
    const hello = this.#hello();
    if (hello === null) return false;
    const { voters, learners, outgoing } = consensus.status().membership;
    // Wait for the end of a joint change. If its leader fails, the next leader completes it.
    if (outgoing.length > 0) return false;
    const raftId = raftIdFromDiskId(hello.diskId);
    const isKnown = hello.diskId === member.diskId;
    if (isKnown && voters.includes(raftId)) return this.#finish();
    if (!isKnown || !learners.includes(raftId)) {
      if (!(await this.#supportsLevel())) return false;
      const takesPart = (id: number): boolean => voters.includes(id) || learners.includes(id);
      const changes: MembershipChange[] = [];
      if (!isKnown && takesPart(member.raftId)) changes.push({ kind: 'remove', id: member.raftId });
      if (!takesPart(raftId)) changes.push({ kind: 'add-learner', id: raftId });
      const fresh: Member = { name: member.name, diskId: hello.diskId, raftId, peer: hello.peer };
      const members = engine.cluster.members.map((one) => (one.name === fresh.name ? fresh : one));
      this.#propose(changes, members, `${this.#name} joins with disk ${hello.diskId}`);
      return false;
    }
    await this.#adopt(hello.diskId);
    const isReady = this.#caughtUp(raftId) && (await this.#hasBlobs());
    // The promotion of an earlier step may have been applied during the wait.
    if (isReady && consensus.status().membership.learners.includes(raftId)) {
      this.#propose([{ kind: 'promote', id: raftId }], engine.cluster.members, `${this.#name} has caught up`);
    }
    return false;
  }

  /**
   * Returns false if the node did not answer. Throws if the node does not support the cluster's feature level, because it would
   * stop as soon as it received the log.
   */
  async #supportsLevel(): Promise<boolean> {
    const { requests, cluster } = this.#parts;
    if (cluster.level === FIRST_LEVEL) return true;
    const supported = await askSupported(requests, this.#name, REQUEST_MS).catch(() => null);
    if (supported === null) {
      this.#log(`${this.#name} does not answer: waiting for it`);
      return false;
    }
    if (supported >= cluster.level) return true;
    throw new GearmeshError('WRONG_STATE', {
      message: `${this.#name} supports feature level ${supported}, the cluster uses level ${cluster.level}: update it first`,
    });
  }

  #finish(): true {
    const how = this.#isStarted ? 'has caught up and votes' : 'votes already with its current disk';
    this.#log(`${this.#name} ${how}`);
    return true;
  }

  /** Makes the new disk store the cluster id, unless it already has. */
  async #adopt(diskId: string): Promise<void> {
    const { requests, cluster, engine } = this.#parts;
    if (this.#adoptedDiskId === diskId) return;
    const formation: Formation = {
      clusterId: cluster.id,
      clusterName: cluster.name,
      members: engine.cluster.members,
      settings: {},
      level: cluster.level,
      attempt: 0,
    };
    try {
      const before = await requests.request(this.#name, 'form.decided', null, REQUEST_MS);
      if (before === null) await requests.request(this.#name, 'adopt', formation, REQUEST_MS);
      else if (before !== cluster.id) throw new Error(`it belongs to the cluster ${String(before)}`);
    } catch (error) {
      throw new GearmeshError('WRONG_STATE', {
        message: `${this.#name}: ${(error as Error).message}: run the same command again to continue`,
        outcome: 'UNKNOWN',
      });
    }
    this.#adoptedDiskId = diskId;
    this.#log(`${this.#name}: the old disk is removed, the new one is a learner`);
  }

  /** True if the new disk lacks at most `CAUGHT_UP_ENTRIES` log entries. Reports the progress in steps of 10 %. */
  #caughtUp(raftId: number): boolean {
    const { progress, commit } = this.#parts.consensus.status();
    const one = progress.find(({ id }) => id === raftId);
    if (one === undefined) return false;
    const tenths = Math.floor((one.match / Math.max(1, commit)) * 10);
    if (tenths !== this.#tenthsLogged) this.#log(`${this.#name}: ${tenths * 10} % of ${commit} log entries`);
    this.#tenthsLogged = tenths;
    return one.state === 'replicate' && one.match + CAUGHT_UP_ENTRIES >= commit;
  }

  /**
   * Rule: a learner gets its vote only when it has every blob that jobs refer to at the current commit index. Blobs that no other
   * node has are not required.
   */
  async #hasBlobs(): Promise<boolean> {
    const { requests, consensus } = this.#parts;
    const { commit } = consensus.status();
    const answer = await requests.request(this.#name, 'blobs', null, BLOBS_MS).catch(() => null);
    const { applied, missing } = (answer ?? {}) as Record<string, unknown>;
    if (typeof applied !== 'number' || typeof missing !== 'number') return false;
    if (missing > 0)
      this.#log(`${this.#name}: ${missing} payloads and results outside the log are still missing`);
    return missing === 0 && applied >= commit;
  }

  /** Proposes a change. While another one is in progress, consensus rejects it, and the next step proposes it again. */
  #propose(changes: readonly MembershipChange[], members: readonly Member[], line: string): void {
    const { consensus, engine } = this.#parts;
    const result = consensus.proposeMembership({ changes, context: encodeMembers(members) });
    if (result !== 'accepted') return;
    this.#isStarted = true;
    this.#log(line);
    engine.scheduleTurn();
  }

  #member(): Member {
    const { members } = this.#parts.engine.cluster;
    const member = members.find((one) => one.name === this.#name);
    if (member !== undefined) return member;
    throw new GearmeshError('NOT_FOUND', {
      message: `${this.#name} is not a member; members are ${members.map((one) => one.name).join(', ')}`,
    });
  }

  /**
   * Returns the hello message of the node, or null while it is not connected. Throws if the node is not connected after
   * `CONNECT_MS`, unless this call has already changed the membership.
   */
  #hello(): Hello | null {
    const { clock, transport } = this.#parts;
    const hello = transport.isConnected(this.#name) ? transport.hello(this.#name) : null;
    if (hello !== null) return hello;
    if (!this.#isStarted) {
      if (clock.monotonicMs() - this.#startMs < CONNECT_MS) return null;
      throw new GearmeshError('WRONG_STATE', {
        message: `${this.#name} cannot be reached: start it with an empty data directory and a current version, then try again`,
      });
    }
    this.#log(`${this.#name} cannot be reached: waiting for it`);
    return null;
  }

  #checkLeader(): void {
    if (this.#parts.engine.cluster.standing.role === 'leader') return;
    throw this.#isStarted
      ? new GearmeshError('OUTCOME_UNKNOWN', {
          message: 'the leader changed: run the same command again to continue',
          outcome: 'UNKNOWN',
        })
      : new GearmeshError('NO_LEADER', { message: 'this node is not the leader' });
  }

  /** Reports a line, unless it equals the last one. */
  #log(line: string): void {
    if (this.#lastLine === line) return;
    this.#lastLine = line;
    this.#report(line);
  }
}
