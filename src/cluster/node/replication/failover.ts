import type { Log } from '../../../shared/base/log.js';
import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import type { Random } from '../../../shared/common/random.js';
import type { KnownCluster } from '../known/known-cluster.js';
import type { PeerRequests } from './peer-requests.js';

/** Timeout of a connection attempt to the leader. */
const PROBE_MS = 40;
/** Timeout for the answer of another voter. */
const REQUEST_MS = 60;
/** Random part of the delay before campaigning. */
const JITTER_MS = 5;
/** Before it campaigns, this node waits for this time multiplied by the number of voters that are better candidates. */
const RANK_MS = 40;
/**
 * Base of the delay between two rounds (see `ROUNDS_MAX`). After a campaign, the delay is one to two times this value. After a
 * round in which no majority confirmed the loss of the leader, the delay is half of this value.
 */
const ROUND_DELAY_MS = 150;
/**
 * Maximum number of rounds (probe the leader, ask the voters, campaign) after one lost connection. Afterwards the election
 * timeout of Raft applies.
 */
const ROUNDS_MAX = 4;
/** Minimum time between two fast failovers of this node: an unstable link must not depose one leader after the other. */
const COOLDOWN_MS = 2_000;

/** Time for a sick leader to hand over by itself. */
const HAND_OVER_MS = 100;

export interface FailoverParts {
  readonly cluster: Pick<KnownCluster, 'ownName' | 'otherVoters' | 'leaderName' | 'term'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly requests: PeerRequests;
  /** Resolves to true if `name` responds in time. */
  readonly probe: (name: string, timeoutMs: number) => Promise<boolean>;
  /** True if `name` has reported that it is sick. */
  readonly isSick: (name: string) => boolean;
  /** Term of the last applied entry, and index of the last log entry. */
  readonly lastLog: () => { term: number; index: number };
  /** True if the wall clock of this node is too far off for a leader. */
  readonly clockOff: () => boolean;
  readonly campaign: () => void;
}

/** Answer of a voter to the question whether it can reach the leader. */
interface LeaderReport {
  /** True if the voter cannot reach the leader either. */
  readonly lost: boolean;
  /** Term of the voter's last applied entry, and index of its last log entry. */
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly clockOff: boolean;
}

/**
 * Fast failover. The connections of a killed leader close at once. A follower that cannot connect to the leader again asks the
 * other voters. If a majority of the voters cannot reach the leader, the voter with the newest log campaigns at once instead of
 * after the election timeout. The election itself is plain Raft: a wrong decision here costs an election, but is never unsafe.
 */
export class Failover {
  readonly #parts: FailoverParts;
  #running = false;
  #stopped = false;
  #cooldownUntilMs = 0;
  #timer: Timer | null = null;

  constructor(parts: FailoverParts) {
    this.#parts = parts;
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  /** The connection to `name` was closed, or a connection attempt was refused. */
  peerLost(name: string): void {
    const { leaderName: leader, term } = this.#parts.cluster;
    if (name !== leader || this.#running || this.#stopped) return;
    if (this.#parts.clock.monotonicMs() < this.#cooldownUntilMs) return;
    this.#running = true;
    this.#run(leader, term)
      .catch((error: unknown) => {
        this.#parts.log.debug('leader.failover_abandoned', { reason: (error as Error).message });
      })
      .finally(() => {
        this.#running = false;
      });
  }

  /** `name` has sent its status. If it is a sick leader, its bad links or its lack of CPU time can delay the hand-over. */
  peerReported(name: string): void {
    if (this.#parts.isSick(name) && name === this.#parts.cluster.leaderName)
      this.#parts.clock.setTimer(HAND_OVER_MS, () => this.peerLost(name));
  }

  /** Answers another node's question whether this node can reach the leader. `body`: name of the leader. */
  async answer(body: unknown): Promise<LeaderReport> {
    const leader = typeof body === 'string' ? body : '';
    const { term, index } = this.#parts.lastLog();
    const lost =
      leader !== '' && (this.#parts.isSick(leader) || !(await this.#parts.probe(leader, PROBE_MS)));
    return { lost, lastTerm: term, lastIndex: index, clockOff: this.#parts.clockOff() };
  }

  async #run(leader: string, term: number): Promise<void> {
    const { clock, random, log } = this.#parts;
    const startMs = clock.monotonicMs();
    let seenTerm = term;
    for (let attempt = 0; attempt < ROUNDS_MAX; attempt++) {
      const others = this.#parts.cluster.otherVoters;
      if (others === null || !this.#isWithoutSuccessor(leader, term)) return;
      const isSick = this.#parts.isSick(leader);
      if (!isSick && (await this.#parts.probe(leader, PROBE_MS))) return;
      const asked = others.filter((name) => name !== leader);
      const reports = await Promise.all(
        asked.map((name) =>
          this.#parts.requests.request(name, 'leader-lost', leader, REQUEST_MS).then(readReport, () => null),
        ),
      );
      if (this.#stopped) return;
      // The leader's own report needs no confirmation. On a bad link, it can reach another voter a second later.
      const agreeing = reports.filter((report) => report !== null && (isSick || report.lost)).length + 1;
      if (agreeing * 2 <= others.length + 1) {
        await this.#wait(ROUND_DELAY_MS / 2);
        continue;
      }
      const rank = reports.filter(
        (report, i) => report !== null && this.#isBetterCandidate(report, asked[i]!),
      ).length;
      await this.#wait(rank * RANK_MS + random.below(JITTER_MS + 1));
      if (!this.#isWithoutSuccessor(leader, term)) return;
      const now = this.#parts.cluster.term;
      if (now > seenTerm) {
        // Another node is already campaigning. A second candidate would only split the votes.
        seenTerm = now;
        await this.#wait(ROUND_DELAY_MS + random.below(ROUND_DELAY_MS));
        continue;
      }
      this.#cooldownUntilMs = clock.monotonicMs() + COOLDOWN_MS;
      log.info('leader.lost', { leader, sinceMs: Math.round(clock.monotonicMs() - startMs) });
      this.#parts.campaign();
      await this.#wait(ROUND_DELAY_MS + random.below(ROUND_DELAY_MS));
      seenTerm = this.#parts.cluster.term;
    }
  }

  /**
   * True if the voter `name` should campaign before this node. The node with the newer log comes first, because it gets the
   * votes. With equal logs, a node with an accurate clock comes first, and then the name that sorts first.
   */
  #isBetterCandidate(report: LeaderReport, name: string): boolean {
    const own = this.#parts.lastLog();
    if (report.lastTerm !== own.term) return report.lastTerm > own.term;
    if (report.lastIndex !== own.index) return report.lastIndex > own.index;
    if (report.clockOff !== this.#parts.clockOff()) return !report.clockOff;
    return name < this.#parts.cluster.ownName;
  }

  /** True while this node knows no newer leader than `leader`, which led in `term`. */
  #isWithoutSuccessor(leader: string, term: number): boolean {
    const { leaderName, term: now } = this.#parts.cluster;
    return leaderName === '' || (leaderName === leader && now === term);
  }

  #wait(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#timer = this.#parts.clock.setTimer(ms, resolve);
    });
  }
}

function readReport(body: unknown): LeaderReport | null {
  if (typeof body !== 'object' || body === null) return null;
  const { lost, lastTerm, lastIndex, clockOff } = body as Record<string, unknown>;
  if (typeof lost !== 'boolean' || typeof lastTerm !== 'number' || typeof lastIndex !== 'number') return null;
  return { lost, lastTerm, lastIndex, clockOff: clockOff === true };
}
