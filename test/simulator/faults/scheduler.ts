import type { SimPlan } from '../plan.js';
import { clockFaults } from './clock.js';
import type { Fault, FaultContext } from './context.js';
import { diskFaults } from './disk.js';
import { type DirectedClient, lateFramesFault } from './late-frames.js';
import { leaderFaults } from './leader.js';
import { membershipFaults } from './membership.js';
import { networkFaults } from './network.js';
import { oldDiskFault } from './old-disk.js';
import { oldEntriesFaults } from './old-entries.js';
import { processFaults } from './process.js';
import { sickFault } from './sick.js';
import { upgradeFaults } from './upgrade.js';

/**
 * Ranges of the time between two faults, in virtual milliseconds. One is drawn per run: some runs let the cluster recover,
 * others do not.
 */
const INTERVALS_MS = [
  [100, 800],
  [200, 1_600],
  [500, 4_000],
] as const;
/** Time from the start to the first fault, in virtual milliseconds. */
const FIRST_MS = 500;
/** Largest number of draws for one fault. The kind drawn may be impossible in the present state of the cluster. */
const DRAWS_MAX = 4;
/** Probability of a fault while there is no leader, in permille. */
const WITHOUT_LEADER_PERMILLE = 150;

/** Injects random faults of the kinds in the plan until it is stopped. */
export class FaultScheduler {
  readonly #context: FaultContext;
  readonly #enabled: readonly Fault[];
  readonly #total: number;
  readonly #intervalMs: readonly [number, number];

  constructor(context: FaultContext, plan: SimPlan, client: DirectedClient | undefined) {
    this.#context = context;
    const { random } = context;
    const all = [
      ...processFaults(context),
      ...diskFaults(context),
      ...networkFaults(context),
      ...clockFaults(context),
      ...membershipFaults(context),
      ...leaderFaults(context),
      ...oldEntriesFaults(context),
      ...upgradeFaults(context, plan.loads.length > 0),
      oldDiskFault(context),
      sickFault(context),
      lateFramesFault(context, client),
    ];
    // Each run prefers different kinds of faults.
    this.#enabled = all
      .filter(({ kind }) => plan.faults.includes(kind))
      .map((fault) => ({ ...fault, weight: fault.weight * random.pick([1, 1, 3]) }));
    this.#total = this.#enabled.reduce((sum, { weight }) => sum + weight, 0);
    this.#intervalMs = random.pick(INTERVALS_MS);
  }

  start(): void {
    if (this.#enabled.length > 0) this.#scheduleNext(FIRST_MS);
  }

  /** Undoes all faults and starts all nodes that are down, except those with a damaged disk. */
  stop(): void {
    this.#context.end();
  }

  #scheduleNext(ms: number): void {
    this.#context.world.after(ms, () => {
      if (this.#context.isEnded) return;
      // Faults are rare while there is no leader: a fault should hit a working cluster.
      const isAllowed =
        this.#context.cluster.leader !== null || this.#context.random.chance(WITHOUT_LEADER_PERMILLE);
      for (let draw = 0; isAllowed && draw < DRAWS_MAX && !this.#inject(this.#draw()); draw++);
      this.#scheduleNext(this.#context.random.between(...this.#intervalMs));
    });
  }

  #inject({ nodesMin = 1, inject }: Fault): boolean {
    return this.#context.cluster.nodes.length >= nodesMin && inject();
  }

  #draw(): Fault {
    let left = this.#context.random.below(this.#total);
    for (const fault of this.#enabled) {
      left -= fault.weight;
      if (left < 0) return fault;
    }
    return this.#enabled[0]!;
  }
}
