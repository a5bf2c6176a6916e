import type { JobSpec } from '../../../src/cluster/state/types.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import type { FlowOperator } from './flow-operator.js';
import { GUEST } from './keys.js';
import { read } from './reads.js';
import { NAMESPACE, SpecSource } from './specs.js';
import { Submitter } from './submitter.js';
import { updateJob } from './updates.js';

/** It has rights in all functions. */
const USER = 'operator';
const PAUSE_MS = [1_000, 6_000] as const;
const JOBS = [16, 32] as const;
/** Longest time between two actions during a burst, in milliseconds. */
const STEP_MS = 8;
const SEPARATELY = { allOrNothing: false } as const;

/** Under the load `ahead`, submits bursts of short jobs, and reads and changes them while they are reserved ahead. */
export class BurstClient {
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #specs: SpecSource;
  readonly #submitter: Submitter;
  readonly #limits: FlowOperator;

  constructor(context: WorkloadContext, limits: FlowOperator) {
    this.#context = context;
    this.#limits = limits;
    this.#random = context.random.fork();
    this.#specs = new SpecSource(context, this.#random, 'bursts');
    this.#submitter = new Submitter(context, this.#random, USER);
  }

  async run(): Promise<void> {
    const context = this.#context;
    const random = this.#random;
    while (context.phase === 'active') {
      const fn = random.pick(context.quickFunctions);
      const jobs = Array.from({ length: Math.floor(random.between(...JOBS)) }, () => this.#job(fn));
      await this.#submitter.submitUntilKnown(jobs, SEPARATELY);
      for (let i = 0; i < jobs.length / 2 && context.phase === 'active'; i++) {
        await context.world.sleep(random.between(0, STEP_MS));
        context.runInBackground(USER, this.#act(fn, jobs));
      }
      await context.world.sleep(random.between(...PAUSE_MS));
    }
  }

  #job(fn: string, fields: Partial<JobSpec> = {}): JobSpec {
    // Only a few jobs have a start deadline, because each one ends the reservation.
    const deadline = this.#random.chance(800) ? { startDeadlineWall: 0 } : {};
    return this.#specs.next({ function: fn, key: '', priority: 1, ...deadline, ...fields });
  }

  /** Acts on the job that a worker has just received, or on one of the next. */
  async #act(fn: string, jobs: readonly JobSpec[]): Promise<unknown> {
    const context = this.#context;
    const random = this.#random;
    const target = context.pickNode(random);
    if (target === null) return;
    const latest = jobs.findLastIndex(({ id }) => context.leased.has(id));
    const { id } = jobs[Math.max(0, latest) + random.pick([0, 0, 1, 2, 4])] ?? random.pick(jobs);
    const action = random.below(100);
    if (action < 60) return read(context, USER, target, id);
    if (action < 75) return updateJob(context, random, USER, target, id);
    if (action < 90) {
      const request = { namespace: NAMESPACE, id, reason: 'by chance', graceMs: random.pick([0, 300]) };
      return context.call(
        USER,
        target,
        (node, call) => node.change('cancelJob', request, call),
        ({ value: _, ...call }) => context.record({ type: 'cancel', by: USER, ...call, job: id }),
      );
    }
    if (action < 95) return this.#submitter.submitUntilKnown([this.#job(fn, { priority: 0 })], SEPARATELY);
    if (action < 96) {
      const keyed = this.#job(fn, { key: `${GUEST}0`, retentionMs: 200, retry: null });
      return this.#submitter.submitUntilKnown([keyed], SEPARATELY);
    }
    if (action < 98) return this.#limits.limitBriefly(fn, random.between(0, 5 * STEP_MS));
    for (const operation of ['pauseQueue', 'resumeQueue'] as const) {
      await context.callAnyNode(
        USER,
        random,
        (node, call) => node.change(operation, { namespace: NAMESPACE, fn }, call),
        ignoreReply,
      );
      await context.world.sleep(random.between(0, 5 * STEP_MS));
    }
  }
}
