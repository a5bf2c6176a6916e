/** The facts about this node from which `verdicts.ts` decides whether it should receive calls. */
import type { ClusterView, NodeApi } from '../../cluster/node/contract/interface.js';
import type { Clock } from '../../shared/base/time/clock.js';
import { type HealthProblem, problemsOfNode } from './rules.js';

/** Bounds of the time for which a node has known no leader, milliseconds. The leader was lost between two readings. */
export interface LeaderlessTime {
  /** Time since the first of the latest readings without a leader; 0 if the latest reading had one. */
  readonly minMs: number;
  /** Time since the last reading with a leader, or since the start of the clock. */
  readonly maxMs: number;
}

export interface NodeHealth {
  readonly phase: NodeApi['phase'];
  readonly diskSpace: NodeApi['diskSpace'];
  /** The leader in the latest reading; '' if it had none, or before the first reading. */
  readonly leader: string;
  readonly leaderless: LeaderlessTime;
  /** The problem that diverts the most calls to other nodes, if any. */
  readonly problem: HealthProblem | undefined;
}

/** Measures the time without a leader from regular readings of the node's own view. */
export class LeaderClock {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #seenMs: number;
  #missedMs: number | null = null;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
    this.#seenMs = clock.monotonicMs();
  }

  /** Records a reading. `leader` is '' if the node's view has no leader. */
  observe(leader: string): void {
    const nowMs = this.#clock.monotonicMs();
    if (leader !== '') this.#seenMs = nowMs;
    this.#missedMs = leader === '' ? (this.#missedMs ?? nowMs) : null;
  }

  get leaderless(): LeaderlessTime {
    const nowMs = this.#clock.monotonicMs();
    return { minMs: nowMs - (this.#missedMs ?? nowMs), maxMs: nowMs - this.#seenMs };
  }
}

type WatchedNode = Pick<NodeApi, 'name' | 'phase' | 'diskSpace' | 'sickness'>;

/** Combines the present state of a node with the latest reading of its view of the cluster. */
export class HealthWatch {
  readonly #node: WatchedNode;
  readonly #leaderClock: LeaderClock;
  #view: ClusterView | null = null;

  constructor(node: WatchedNode, clock: Pick<Clock, 'monotonicMs'>) {
    this.#node = node;
    this.#leaderClock = new LeaderClock(clock);
  }

  observe(view: ClusterView): void {
    this.#view = view;
    this.#leaderClock.observe(view.leader);
  }

  /**
   * A nearly full disk is a problem only if a majority of the voters has space. Without such a majority, all nodes stay ready: workers
   * must reach them, because only finished jobs free space.
   */
  get health(): NodeHealth {
    const { name, phase, diskSpace, sickness } = this.#node;
    const leader = this.#view?.leader ?? '';
    const member = this.#view?.members.find((one) => one.name === name);
    const facts = { ...member, name, sickness, diskLow: diskSpace === 'elsewhere' };
    const problems = problemsOfNode(facts, { answeredBy: name, leader });
    const problem =
      problems.find(({ diverts }) => diverts === 'all') ?? problems.find(({ diverts }) => diverts);
    return { phase, diskSpace, leader, leaderless: this.#leaderClock.leaderless, problem };
  }
}
