import { sleep } from '../../../shared/base/time/clock.js';
import type { MembershipChange } from '../../consensus/types.js';
import type { Announcement } from '../../peer/types.js';
import { GearmeshError } from '../../state/errors.js';
import type { MemberChange } from '../contract/cluster.js';
import { loneFounderError } from '../known/lone-founder.js';
import type { Member } from '../known/members.js';
import { inDoubt } from '../operations/in-doubt.js';
import { askSupported } from '../replication/feature-levels.js';
import { REQUEST_MS } from './learners.js';
import { namesOf, promotable, type Roster, refused } from './roster.js';

/** Interval between two steps. */
const POLL_MS = 50;
/** Time for a node to connect after its replacement was requested, and for the voters to catch up before a removal is refused. */
const CONNECT_MS = 3_000;
/** Time for a node to announce itself after its addition was requested. */
const ANNOUNCE_MS = 30_000;

/**
 * Carries out a call that changes the members, at the leader. Each step is derived from the current members, so a repeated call
 * continues an interrupted one, also at another leader. Rejects with `GearmeshError`. A removal resolves once it is decided.
 */
export async function changeMembers(
  roster: Roster,
  change: MemberChange,
  signal: AbortSignal | undefined,
  report: (line: string) => void,
): Promise<void> {
  const steps = new Steps(roster, change.names, report);
  for (;;) {
    steps.checkLeader(change.kind === 'replace');
    // If the leader of a joint change fails, the next one completes it.
    if (!roster.isJoint && (await steps[change.kind]().catch(steps.fail))) return;
    await sleep(roster.parts.options.clock, POLL_MS);
    if (signal?.aborted) throw new GearmeshError('CANCELLED', { outcome: 'UNKNOWN' });
  }
}

/** Each method with the name of a change does the next step if it is possible now, and returns true once the change is complete. */
class Steps {
  readonly #roster: Roster;
  readonly #names: readonly string[];
  readonly #report: (line: string) => void;
  readonly #reported = new Set<string>();
  readonly #startMs: number;
  /** By name: the highest progress that was reported, in tenths of the log. Under load, the share can fall again. */
  readonly #tenths = new Map<string, number>();
  /** True once the call may have changed the membership. */
  #isStarted = false;

  constructor(roster: Roster, names: readonly string[], report: (line: string) => void) {
    this.#roster = roster;
    this.#names = names;
    this.#report = report;
    this.#startMs = roster.parts.options.clock.monotonicMs();
  }

  async add(): Promise<boolean> {
    const roster = this.#roster;
    const absent = this.#names.filter(
      (name) => roster.find(name)?.leaving !== undefined || !roster.find(name),
    );
    if (absent.length > 0) {
      const nodes = absent.flatMap((name) => this.#newNode(name) ?? []);
      if (nodes.length < absent.length) return false;
      const members = [...roster.members.map((member) => roster.atCurrentAddress(member)), ...nodes];
      const error = loneFounderError(roster.parts.options, members);
      if (error !== null) throw error;
      roster.add(nodes);
      this.#isStarted = true;
      return false;
    }
    const members = this.#names.map((name) => this.#sameDisk(this.#member(name)));
    const learners = members.filter((member) => roster.roleOf(member) !== 'voter');
    const areReady = await Promise.all(learners.map((learner) => this.#catchUp(learner)));
    if (areReady.includes(false)) return false;
    if (learners.length === 0) return true;
    const ready = await roster.readyLearners();
    if (ready.length === 0 || promotable(roster.withRole('voter').length, ready).length > 0) return false;
    if (!learners.every(({ name }) => ready.some((one) => one.name === name))) return false;
    this.#log(`no vote for ${namesOf(learners)}: the number of voters stays odd`);
    return true;
  }

  async promote(): Promise<boolean> {
    const roster = this.#roster;
    const member = this.#sameDisk(this.#member(this.#names[0]!));
    if (roster.roleOf(member) === 'voter') return true;
    if (!roster.learners.isConnected(member) && this.#hasWaited(CONNECT_MS)) {
      throw refused(`${member.name} cannot be reached at ${member.peer}`);
    }
    if (!(await this.#catchUp(member)) || !this.#isLearner(member)) return false;
    roster.promote([member]);
    this.#isStarted = true;
    return false;
  }

  async remove(): Promise<boolean> {
    const roster = this.#roster;
    const ready = await roster.readyLearners();
    const names = this.#names.filter((name) => roster.find(name) && !roster.find(name)!.leaving);
    if (names.length === 0) return true;
    try {
      roster.startRemoval(names, ready);
      this.#isStarted = true;
    } catch (error) {
      // A new leader does not know yet how far the others are.
      if (this.#hasWaited(CONNECT_MS)) throw error;
    }
    return false;
  }

  /**
   * One joint change removes the old disk and adds the new one as a learner (Raft paper, section 6). The new disk then stores the
   * cluster id, and gets its vote once it has caught up. A member with its own disk only gets its new address.
   */
  async replace(): Promise<boolean> {
    const roster = this.#roster;
    const name = this.#names[0]!;
    const member = this.#member(name);
    const isLinked = roster.learners.isConnected(member);
    const fresh = isLinked ? roster.atCurrentAddress(member) : await this.#successor(name);
    if (fresh === null || roster.find(name) !== member) return false;
    const role = roster.roleOf(member);
    const isKnown = fresh.diskId === member.diskId && role !== 'none';
    if (!isKnown || fresh.peer !== member.peer || fresh.announced !== member.announced) {
      const changes: MembershipChange[] = isKnown ? [] : [{ kind: 'add-learner', id: fresh.raftId }];
      if (!isKnown && role !== 'none') changes.unshift({ kind: 'remove', id: member.raftId });
      const line = isKnown ? `${name} moves to ${fresh.peer}` : `${name} joins with disk ${fresh.diskId}`;
      const members = roster.members.map((one) => (one === member ? fresh : one));
      if (roster.propose(changes, members, line)) this.#start(line);
      return false;
    }
    if (role === 'voter' && isLinked) {
      this.#log(
        `${name} ${this.#isStarted ? 'has caught up and votes' : 'votes already with its current disk'}`,
      );
      return true;
    }
    if (!(await this.#catchUp(member)) || !this.#isLearner(member)) return false;
    // A replacement restores a former voter, so it does not wait for an odd number, and has no limit.
    const promotion = [{ kind: 'promote', id: member.raftId }] as const;
    if (roster.propose(promotion, roster.members, `promoted to voter: ${name}`))
      this.#start(`${name} has caught up`);
    return false;
  }

  /** Rethrows the error of a step with the outcome of the whole call. */
  readonly fail = (error: unknown): never => {
    throw this.#isStarted ? inDoubt(error) : error;
  };

  /** `isFinal`: the caller does not repeat the call at the next leader. */
  checkLeader(isFinal: boolean): void {
    if (this.#roster.parts.cluster.standing.role === 'leader') return;
    if (!isFinal || !this.#isStarted)
      throw new GearmeshError('NO_LEADER', { message: 'this node is not the leader' });
    const message = 'the leader changed: run the same command again to continue';
    throw new GearmeshError('OUTCOME_UNKNOWN', { message, outcome: 'UNKNOWN' });
  }

  /** Resolves to the process that runs under the name of a member, with another disk or address; to null while there is none. */
  async #successor(name: string): Promise<Member | null> {
    const roster = this.#roster;
    const { options, requests } = roster.parts;
    const hello = options.transport.hello(name);
    if (hello !== null) {
      const supports = await askSupported(requests, name, REQUEST_MS).catch(() => null);
      if (supports === null) return this.#log(`${name} does not answer: waiting for it`);
      roster.checkFit({ ...hello, supports });
      return roster.placed(hello);
    }
    const node = this.#announcement(name);
    if (node !== null) {
      roster.checkFit(node);
      // A disk that was replaced earlier has voted under its id, and must not return.
      if (node.clusterId === null || node.diskId === roster.find(name)?.diskId) return roster.placed(node);
    }
    if (this.#isStarted) return this.#log(`${name} cannot be reached: waiting for it`);
    if (!this.#hasWaited(CONNECT_MS)) return null;
    throw refused(
      `${name} cannot be reached: start it with an empty data directory, a current version and a member in --peers, then try again`,
    );
  }

  /** Returns the announcement of a node that can be added; null while there is none. */
  #newNode(name: string): Announcement | null {
    const roster = this.#roster;
    if (roster.find(name) !== undefined) return this.#log(`${name} is being removed: waiting for the end`);
    const node = this.#announcement(name);
    if (node !== null) roster.checkFit(node);
    if (node?.clusterId === null) return node;
    const others = roster.parts.joinRequests
      .all()
      .filter((one) => !roster.find(one.name) && !this.#names.includes(one.name));
    const hint = others.length === 0 ? '' : `; asking to join: ${namesOf(others)}`;
    const line = `${name} does not ask to join: start it with --join and an empty data directory${hint}`;
    if (this.#hasWaited(ANNOUNCE_MS)) throw refused(line);
    return this.#hasWaited(CONNECT_MS) ? this.#log(line) : null;
  }

  /** Null unless exactly one process claims the name. */
  #announcement(name: string): Announcement | null {
    const nodes = this.#roster.parts.joinRequests.of(name);
    if (nodes.length < 2) return nodes[0] ?? null;
    const line = `several nodes have the name ${name}, at ${nodes.map(({ peer }) => peer).join(' and ')}: stop all but one`;
    if (this.#hasWaited(CONNECT_MS)) throw refused(line);
    return null;
  }

  /** Adopts a learner and reports its progress. Resolves to true once it may get a vote. */
  async #catchUp(member: Member): Promise<boolean> {
    const { learners, parts } = this.#roster;
    const { name } = member;
    if (!learners.isConnected(member)) {
      if (this.#hasWaited(CONNECT_MS))
        this.#log(`${name} cannot be reached at ${member.peer}: waiting for it`);
      return false;
    }
    await learners.adopt(member).catch((error: Error) => {
      const message = `${name}: ${error.message}: run the same command again to continue`;
      throw new GearmeshError('WRONG_STATE', { message, outcome: 'UNKNOWN' });
    });
    this.#log(`${name} is a learner`);
    const { progress, commit } = parts.consensus.status();
    const match = progress.find(({ id }) => id === member.raftId)?.match ?? 0;
    const tenths = Math.floor((Math.min(match, commit) / Math.max(1, commit)) * 10);
    this.#tenths.set(name, Math.max(tenths, this.#tenths.get(name) ?? 0));
    this.#log(`${name}: ${this.#tenths.get(name)! * 10} % of the log`);
    if (!learners.hasLog(member)) return false;
    const missing = await learners.missingBlobs(member);
    // Rounded, so that the number of lines stays small.
    if (missing)
      this.#log(
        `${name}: ${Number(missing.toPrecision(1))} payloads and results outside the log are still missing`,
      );
    return missing === 0;
  }

  /** The members may have changed while a step waited. */
  #isLearner({ diskId }: Member): boolean {
    return this.#roster.withRole('learner').some((learner) => learner.diskId === diskId);
  }

  #member(name: string): Member {
    const member = this.#roster.find(name);
    if (member?.leaving) throw refused(`${name} is being removed`);
    if (member !== undefined) return member;
    throw notMember(name, this.#roster.members);
  }

  #sameDisk(member: Member): Member {
    const { options, joinRequests } = this.#roster.parts;
    const { name } = member;
    const { diskId } = options.transport.hello(name) ?? joinRequests.of(name)[0] ?? member;
    if (diskId === member.diskId && this.#roster.roleOf(member) !== 'none') return member;
    throw refused(`${name} is a member with another disk: run "gearmesh cluster replace ${name}"`);
  }

  #hasWaited(ms: number): boolean {
    return this.#roster.parts.options.clock.monotonicMs() - this.#startMs >= ms;
  }

  #start(line: string): void {
    this.#isStarted = true;
    this.#log(line);
  }

  /** Reports each line once. */
  #log(line: string): null {
    if (!this.#reported.has(line)) this.#report(line);
    this.#reported.add(line);
    return null;
  }
}

export function notMember(name: string, members: readonly Member[]): GearmeshError {
  return new GearmeshError('NOT_FOUND', {
    message: `${name} is not a member; members are ${namesOf(members)}`,
  });
}
