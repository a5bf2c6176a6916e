import { GearmeshError } from '../../state/errors.js';
import type { Member } from '../known/members.js';
import { namesOf, promotable, type Roster } from './roster.js';

/** Interval at which the leader reads the number of replicas. */
const SCALE_MS = 2_000;
/** The scale removes no member below this number of replicas. */
const REPLICAS_MIN = 3;
/** Time for a leaving node to hand over its work, in addition to `drainMs`. */
const LEAVE_MARGIN_MS = 10_000;
/** Time for leaving members that cannot be reached to return with blobs that the voters lack. */
const RETURN_MS = 300_000;
/** An obstacle is logged again after this time. */
const REPEAT_MS = 60_000;

/**
 * Runs at the leader and completes changes of the membership: adopts and promotes learners, removes members that have left, and
 * follows the scale. Each step is derived from the current members, so the next leader continues where this one stopped.
 */
export class Placement {
  readonly #roster: Roster;
  #isBusy = false;
  /** For the Raft id of each leaving member: monotonic ms since which this leader has seen it leave. */
  #leavingSinceMs = new Map<number, number>();
  #scaledMs = Number.NEGATIVE_INFINITY;
  #logged = { text: '', atMs: 0 };

  constructor(roster: Roster) {
    this.#roster = roster;
  }

  /** Called when this node becomes the leader. */
  reset(): void {
    this.#leavingSinceMs.clear();
  }

  /** Called a few times per second at the leader. */
  check(): void {
    const roster = this.#roster;
    if (this.#isBusy || roster.isJoint) return;
    this.#isBusy = true;
    void this.#run();
  }

  async #run(): Promise<void> {
    for (const step of [this.#promote, this.#endRemoval, this.#followScale]) {
      await step.call(this).catch((error: unknown) => {
        if (error instanceof GearmeshError) this.#log(error.message);
        else this.#roster.parts.options.onFatal(error as Error);
      });
    }
    this.#isBusy = false;
  }

  async #promote(): Promise<void> {
    const roster = this.#roster;
    const connected = roster.withRole('learner').filter((learner) => roster.learners.isConnected(learner));
    for (const learner of connected) {
      roster.learners.adopt(learner).catch((error: Error) => this.#log(`${learner.name}: ${error.message}`));
    }
    if (promotable(roster.withRole('voter').length, connected).length === 0) return;
    const ready = await roster.readyLearners();
    const promoted = promotable(roster.withRole('voter').length, ready);
    if (promoted.length > 0) roster.promote(promoted);
  }

  /**
   * Rule: a member is dropped from the list by a later entry than the one that takes its vote. Until a majority has stored that
   * entry, a voter may not know the new voters, and may need the old vote for an election.
   */
  async #endRemoval(): Promise<void> {
    const roster = this.#roster;
    const { options, core, cluster } = roster.parts;
    const leaving = roster.members.filter((member) => member.leaving);
    const now = options.clock.monotonicMs();
    this.#leavingSinceMs = new Map(
      leaving.map(({ raftId }) => [raftId, this.#leavingSinceMs.get(raftId) ?? now]),
    );
    if (leaving.length === 0) return;
    // They are removed together, so the one that began last determines the time.
    const leavingMs = now - Math.max(...this.#leavingSinceMs.values());
    const isUp = (member: Member): boolean => core.nodes().some(({ name, up }) => up && name === member.name);
    if (leaving.some(isUp) && leavingMs < options.drainMs + LEAVE_MARGIN_MS) return;
    const { configuration } = cluster;
    const mayHaveBlobs =
      leavingMs < RETURN_MS || leaving.some((member) => roster.learners.isConnected(member));
    if ((mayHaveBlobs && !(await this.#votersHaveBlobs())) || cluster.configuration !== configuration) return;
    const learners = leaving.filter((member) => roster.roleOf(member) !== 'none');
    roster.propose(
      learners.map(({ raftId }) => ({ kind: 'remove', id: raftId })),
      roster.members.filter((member) => !member.leaving),
      `removed: ${namesOf(leaving)}`,
    );
  }

  /** Rule: a member leaves only when a majority of the remaining voters has every blob, because it may have most of the copies. */
  async #votersHaveBlobs(): Promise<boolean> {
    const { learners } = this.#roster;
    const voters = this.#roster.withRole('voter');
    const missing = await Promise.all(voters.map((voter) => learners.missingBlobs(voter)));
    return missing.filter((count) => count === 0).length * 2 > voters.length;
  }

  async #followScale(): Promise<void> {
    const roster = this.#roster;
    const { options, joinRequests } = roster.parts;
    const { scale, clock } = options;
    if (scale === undefined || clock.monotonicMs() - this.#scaledMs < SCALE_MS) return;
    this.#scaledMs = clock.monotonicMs();
    const replicas = await scale.replicas().catch((error: Error) => this.#log(error.message));
    if (replicas === undefined) return;
    // NaN for another name, which fails both comparisons.
    const numberOf = (name: string): number => {
      const suffix = name.startsWith(`${scale.prefix}-`) ? name.slice(scale.prefix.length + 1) : '';
      return /^(0|[1-9]\d*)$/.test(suffix) ? Number(suffix) : Number.NaN;
    };
    const surplus = roster.members.flatMap(({ name, leaving }) =>
      !leaving && numberOf(name) >= replicas ? name : [],
    );
    if (surplus.length > 0 && replicas >= REPLICAS_MIN)
      return roster.startRemoval(surplus, await roster.readyLearners());
    const expected = joinRequests.all().filter(({ name, clusterId }) => {
      const isNew = clusterId === null && roster.find(name) === undefined;
      return isNew && numberOf(name) < replicas && joinRequests.of(name).length === 1;
    });
    if (expected.length > 0) roster.add(expected);
  }

  #log(text: string): undefined {
    const { clock, log } = this.#roster.parts.options;
    if (this.#logged.text === text && clock.monotonicMs() - this.#logged.atMs < REPEAT_MS) return;
    this.#logged = { text, atMs: clock.monotonicMs() };
    log.warn('cluster.members_blocked', {}, text);
  }
}
