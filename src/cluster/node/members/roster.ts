import { raftIdFromDiskId } from '../../consensus/index.js';
import type { MembershipChange } from '../../consensus/types.js';
import type { Announcement } from '../../peer/types.js';
import { GearmeshError } from '../../state/errors.js';
import { encodeMembers, type Member } from '../known/members.js';
import type { StatusBoard } from '../known/status.js';
import type { JoinRequests } from './join-requests.js';
import { Learners, type LearnersParts } from './learners.js';

/** Limits for additions. A cluster can be formed with more. */
const VOTERS_MAX = 7;
const MEMBERS_MAX = 16;

export interface RosterParts extends LearnersParts {
  readonly board: Pick<StatusBoard, 'current'>;
  readonly joinRequests: JoinRequests;
  readonly scheduleTurn: () => void;
}

/**
 * The changes of the membership that the leader can propose, with their conditions. A method throws WRONG_STATE if its change is
 * not allowed. It does nothing while another change is in progress, so callers repeat it until the members show the result.
 */
export class Roster {
  readonly parts: RosterParts;
  readonly learners: Learners;

  constructor(parts: RosterParts) {
    this.parts = parts;
    this.learners = new Learners(parts);
  }

  get members(): readonly Member[] {
    return this.parts.cluster.members;
  }

  find(name: string): Member | undefined {
    return this.members.find((member) => member.name === name);
  }

  /** A member has no role if the cluster was recovered from the data of another node. */
  roleOf({ raftId }: Member): 'voter' | 'learner' | 'none' {
    const { voters, learners } = this.parts.cluster.membership;
    return voters.includes(raftId) ? 'voter' : learners.includes(raftId) ? 'learner' : 'none';
  }

  /** The members with this role that are not leaving. */
  withRole(role: 'voter' | 'learner'): Member[] {
    return this.members.filter((member) => !member.leaving && this.roleOf(member) === role);
  }

  get isJoint(): boolean {
    return this.parts.cluster.membership.outgoing.length > 0;
  }

  /** Returns the member with the disk and the address that its node has now. */
  placed({ name, diskId, peer }: Pick<Member, 'name' | 'diskId' | 'peer'>): Member {
    const before = this.find(name);
    const hasMoved = before?.peer !== peer || !this.parts.options.transport.isConnected(name);
    const isAnnounced = hasMoved || before?.announced;
    return { name, diskId, raftId: raftIdFromDiskId(diskId), peer, ...(isAnnounced && { announced: true }) };
  }

  /** Throws if the node could not read the log of this cluster. */
  checkFit({ name, supports, clusterId }: Pick<Announcement, 'name' | 'supports' | 'clusterId'>): void {
    const { level } = this.parts.core;
    if (supports < level) {
      throw refused(
        `${name} supports feature level ${supports}, the cluster uses level ${level}: update it first`,
      );
    }
    if (clusterId !== null && clusterId !== this.parts.clusterId) {
      throw refused(
        `${name} has the data of the cluster ${clusterId}: start it with an empty data directory`,
      );
    }
  }

  /** Adds the nodes as learners. Also stores the current addresses of the others, because the new nodes know them only from the list. */
  add(nodes: readonly Announcement[]): void {
    for (const node of nodes) this.checkFit(node);
    if (this.members.length + nodes.length > MEMBERS_MAX) {
      throw refused(`a cluster can have at most ${MEMBERS_MAX} members`);
    }
    const added = nodes.map((node) => this.placed(node));
    const changes = added.map(({ raftId }) => ({ kind: 'add-learner', id: raftId }) as const);
    const members = [...this.members.map((member) => this.atCurrentAddress(member)), ...added];
    members.sort((a, b) => (a.name < b.name ? -1 : 1));
    this.propose(changes, members, `added as learner: ${namesOf(added)}`);
  }

  /** Returns the member with the address that it gave on its link. */
  atCurrentAddress(member: Member): Member {
    const { options } = this.parts;
    if (!this.learners.isConnected(member)) return member;
    const { peer } =
      member.name === options.name ? options.advertised : options.transport.hello(member.name)!;
    return peer === member.peer ? member : { ...member, peer, announced: true };
  }

  /** Resolves to the learners that may get a vote. */
  async readyLearners(): Promise<Member[]> {
    const learners = this.withRole('learner');
    const areReady = await Promise.all(learners.map((learner) => this.learners.isReady(learner)));
    const ready = new Set(learners.filter((_, at) => areReady[at]).map(({ diskId }) => diskId));
    return this.withRole('learner').filter(({ diskId }) => ready.has(diskId));
  }

  promote(learners: readonly Member[]): void {
    const voters = [...this.withRole('voter'), ...learners];
    if (voters.length > VOTERS_MAX) throw refused(`a cluster can have at most ${VOTERS_MAX} voters`);
    this.#checkMajority(voters);
    const changes = learners.map(({ raftId }) => ({ kind: 'promote', id: raftId }) as const);
    this.propose(changes, this.members, `promoted to voter: ${namesOf(learners)}`);
  }

  /**
   * Takes the votes from these members and marks them as leaving. Learners in `ready` take their places in the same change. If this
   * node is among the members, it only transfers the leadership.
   */
  startRemoval(names: readonly string[], ready: readonly Member[]): void {
    const { options, consensus, scheduleTurn } = this.parts;
    const stays = ({ name }: Member): boolean => !names.includes(name);
    const voters = this.withRole('voter');
    const kept = voters.filter(stays);
    if (kept.length === 0)
      throw refused('at least one of the voters must remain: add and promote another node first');
    const promoted = promotable(kept.length, ready.filter(stays));
    this.#checkMajority([...kept, ...promoted]);
    if (names.includes(options.name)) {
      const successor = kept.find((voter) => this.learners.hasLog(voter));
      if (successor !== undefined) consensus.transferTo(successor.raftId);
      scheduleTurn();
      return;
    }
    const changes: MembershipChange[] = [
      ...voters
        .filter((voter) => !stays(voter))
        .map(({ raftId }) => ({ kind: 'demote', id: raftId }) as const),
      ...promoted.map(({ raftId }) => ({ kind: 'promote', id: raftId }) as const),
    ];
    const members = this.members.map(
      (member): Member => (stays(member) ? member : { ...member, leaving: true }),
    );
    const successors = promoted.length === 0 ? '' : `; promoted to voter: ${namesOf(promoted)}`;
    this.propose(changes, members, `leaving: ${names.join(', ')}${successors}`);
  }

  /** Rule: the leader proposes only voters that can commit. Otherwise the change never ends, and nothing is committed any more. */
  #checkMajority(voters: readonly Member[]): void {
    const isDraining = ({ name }: Member): boolean =>
      this.parts.board.current(name)?.status.draining === true;
    const absent = voters.filter((voter) => !this.learners.hasLog(voter) || isDraining(voter));
    if (absent.length * 2 < voters.length) return;
    throw refused(
      `the voters ${namesOf(voters)} would have no majority; unreachable, stopping or behind: ${namesOf(absent)}`,
    );
  }

  /** Returns false if another change is in progress, or this node is not the leader. */
  propose(changes: readonly MembershipChange[], members: readonly Member[], line: string): boolean {
    const { consensus, options, scheduleTurn } = this.parts;
    if (consensus.proposeMembership({ changes, context: encodeMembers(members) }) !== 'accepted')
      return false;
    options.log.info('cluster.members_changing', {}, line);
    scheduleTurn();
    return true;
  }
}

/** Rule: learners are promoted so that the number of voters is odd. One more voter would need a larger majority for no gain. */
export function promotable(voters: number, ready: readonly Member[]): Member[] {
  const most = Math.min(VOTERS_MAX, voters + ready.length);
  return ready.slice(0, Math.max(0, most - voters - (most % 2 === 0 ? 1 : 0)));
}

export function namesOf(members: readonly { readonly name: string }[]): string {
  return members.map(({ name }) => name).join(', ');
}

export function refused(message: string): GearmeshError {
  return new GearmeshError('WRONG_STATE', { message });
}
