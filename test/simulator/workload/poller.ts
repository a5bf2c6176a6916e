import type { Assignment } from '../../../src/cluster/node/index.js';
import type { FunctionSpec } from '../../../src/cluster/state/types.js';
import type { SeededRandom } from '../random.js';
import { type LeasedJob, outcomeOf, recordLease, recordLostLease, settleOnceOrTwice } from './attempts.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import { hostOfWorker } from './drain-user.js';
import { Reporter } from './reporter.js';
import { ALL_FUNCTIONS, NAMESPACE } from './specs.js';

const JOBS_MAX = 4;
/** Limits for the size of a reply in bytes, used in turn: the first has room for all jobs, the second for two. */
const ANSWER_BYTES = [1 << 20, 700] as const;
/** Smallest number of bytes that a job takes in a reply, not counting its payload. */
const JOB_BYTES_MIN = 256;
const RETRY_MS = [5, 150] as const;
/** Largest number of times that one lease request is sent. */
const REQUESTS_MAX = 4;
/** Largest number of times that one outcome is reported. */
const SETTLES_MAX = 4;
/** Probability that a job is slow, in permille. A slow job takes up to the whole lease duration, so its outcome may be late. */
const SLOW_PERMILLE = 60;

/** A worker without a session. It leases jobs, extends leases and reports outcomes by calls, each to any node. */
export class Poller {
  readonly functions = ALL_FUNCTIONS;
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #name: string;
  readonly #functions: readonly FunctionSpec[] = ALL_FUNCTIONS.map((name) => ({
    name,
    concurrency: 0,
    runTimeoutMs: 0,
  }));
  /** Null without the load `repair`. */
  readonly #reporter: Reporter | null;
  readonly #seen = new Set<number>();
  #requests = 0;
  #stopped = false;

  constructor(context: WorkloadContext, name: string) {
    this.#context = context;
    this.#random = context.random.fork();
    this.#name = name;
    this.#reporter = context.repairs ? new Reporter(context, name) : null;
  }

  async run(): Promise<void> {
    while (this.#context.phase !== 'ended') {
      const leased = await this.#lease();
      // Sometimes the worker dies with its jobs, which return to the queue when their leases expire.
      const isDying =
        this.#context.phase === 'active' && this.#random.chance(this.#context.profile.deathPermille >> 3);
      if (!isDying) await Promise.all(leased.map((one) => this.#work(one.given, one.durationMs)));
      await this.#context.world.sleep(this.#random.between(...RETRY_MS));
    }
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Requests jobs. Sends the same request to random nodes until it succeeds, at most `REQUESTS_MAX` times. */
  async #lease(): Promise<{ given: LeasedJob; durationMs: number }[]> {
    const context = this.#context;
    const random = this.#random;
    this.#requests += 1;
    const request = {
      namespace: NAMESPACE,
      worker: this.#name,
      host: this.#context.loads.includes('drains') ? hostOfWorker(this.#name) : '',
      functions: this.#functions,
      maxJobs: 1 + random.below(JOBS_MAX),
      bytesMax: ANSWER_BYTES[this.#requests % ANSWER_BYTES.length]!,
      waitMs: random.pick([0, 300, 1_200]),
      isNext: this.#requests % 3 === 0,
      durationMs: random.pick([600, 2_000, 5_000]),
      // Without an id, each repetition is a new request.
      requestId: this.#requests % 4 === 0 ? '' : `${this.#name}.${this.#requests}`,
    };
    const leased: { given: LeasedJob; durationMs: number }[] = [];
    const begin = context.world.now;
    for (let i = 0; i < REQUESTS_MAX && context.phase !== 'ended'; i++) {
      const target = context.pickNode(random);
      if (target !== null) {
        const { value } = await context.call(
          this.#name,
          target,
          (node, call) => node.leaseJobs(request, { ...call, room: context.roomAt(target, random) }),
          (reply) => {
            if (reply.value === null) {
              context.record({
                type: 'interrupted',
                at: context.world.now,
                worker: this.#name,
                node: reply.node,
              });
            }
            const jobs = reply.value?.length ?? 0;
            if (jobs > 1 && jobs * JOB_BYTES_MIN > request.bytesMax) {
              context.violations.push(
                `${reply.node} leased ${jobs} jobs although the reply was limited to ${request.bytesMax} bytes`,
              );
            }
            for (const one of reply.value ?? []) {
              const job = this.#receive(reply.node, one, begin + request.durationMs);
              if (job !== null) leased.push({ given: job, durationMs: request.durationMs });
            }
          },
        );
        if (value !== null) break;
      }
      await context.world.sleep(random.between(...RETRY_MS));
    }
    return leased;
  }

  /**
   * Records a received job. Returns null if the worker has received this lease before. `end`: virtual time before which the lease
   * must not expire, unless the job has a run timeout.
   */
  #receive(node: string, one: Assignment, end: number): LeasedJob | null {
    if (this.#seen.has(one.token)) return null;
    this.#seen.add(one.token);
    const { runTimeoutMs } = one.job;
    return recordLease(this.#context, this.#name, node, one, true, runTimeoutMs > 0 ? null : end);
  }

  async #work(one: LeasedJob, durationMs: number): Promise<void> {
    const context = this.#context;
    const random = this.#random;
    const isSlow = context.phase === 'active' && random.chance(SLOW_PERMILLE);
    await context.world.sleep(random.between(0, isSlow ? durationMs : context.workMs));
    if (random.chance(200) && !(await this.#extend(one.token, durationMs))) {
      recordLostLease(context, this.#name, one.token);
      if (random.chance(500)) return;
    }
    if (this.#reporter !== null) await this.#reporter.work(one, null);
    const planned = context.phase === 'active' ? context.profile.worker.pick(random) : 'complete';
    const action = this.#reporter?.action(one, planned) ?? planned;
    if (action === 'hang') return;
    // The lease may expire during this wait.
    if (action === 'late') await context.world.sleep(random.between(0, durationMs * 2));
    const outcome = outcomeOf(action === 'large' ? 'complete' : action, this.#name, one, null);
    for (let i = 0; i < SETTLES_MAX && !this.#stopped; i++) {
      const settle = await settleOnceOrTwice(context, random, this.#name, outcome);
      if (this.#reporter !== null && settle?.fate === 'done') await this.#reporter.afterOutcome(outcome);
      if (settle !== null && (settle.fate === 'done' || settle.error === 'LEASE_LOST')) return;
      await context.world.sleep(random.between(...RETRY_MS));
    }
  }

  /** Extends a lease. Returns false if the lease is known to have ended. */
  async #extend(token: number, durationMs: number): Promise<boolean> {
    const target = this.#context.pickNode(this.#random);
    if (target === null) return true;
    const { value } = await this.#context.call(
      this.#name,
      target,
      (node, call) => node.extendLeases([token], durationMs, call),
      ignoreReply,
    );
    const end = value?.ends[0] ?? 0;
    return typeof end === 'number' || end.code !== 'LEASE_LOST';
  }
}
