import type { BulkRequest, BulkStep } from '../../../src/cluster/node/contract/bulk.js';
import type { CallOptions } from '../../../src/cluster/node/contract/interface.js';
import type { Assignment, NodeApi } from '../../../src/cluster/node/index.js';
import { SINCE } from '../../../src/cluster/state/levels.js';
import { ENDLESS_RETRY, type JobState } from '../../../src/cluster/state/types.js';
import { NO_BYTES } from '../../../src/shared/base/bytes.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import { SpecSource } from './specs.js';

export const ORDERING = 'ordering';
const namespace = ORDERING;
const USER = 'operator';
const FUNCTIONS = ['before', 'after'] as const;
const RETRY = { ...ENDLESS_RETRY, initialBackoffMs: 500, maxBackoffMs: 500, fallbacks: 0 };

/**
 * Submits the events of one ordered key in each round, and fails some of them. It retries them in bulk, moves them to another function,
 * and makes the functions at most once for a while. Checks that no event starts after the success of a newer one. `NeighbourScribe`
 * finds a second start.
 */
export class OrderUser {
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #specs: SpecSource;
  /** By key: the newest event with a confirmed success, and the token of that lease. */
  readonly #succeeded = new Map<string, { readonly seq: number; readonly token: number }>();
  #round = 0;
  /** A call that has failed can leave a key at both functions, even in the next round. The keys up to this round are not checked. */
  #doubtfulRound = -1;

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#random = context.random.fork();
    this.#specs = new SpecSource(context, this.#random, namespace);
  }

  async run(): Promise<void> {
    const context = this.#context;
    context.runInBackground(USER, this.#operate());
    const functions = FUNCTIONS.map((name) => ({ name, concurrency: 0, runTimeoutMs: 0 }));
    const poll = { namespace, worker: namespace, functions, maxJobs: 4, bytesMax: 1 << 20 };
    for (let number = 0; context.phase !== 'ended'; number++) {
      await context.world.sleep(this.#random.between(5, 400));
      if (!context.hasLevel(SINCE.overtakenJobs)) continue;
      const request = { ...poll, waitMs: 300, durationMs: 2_000, requestId: `order.${number}` };
      const reply = await this.#call((node, call) => node.leaseJobs(request, call));
      for (const lease of reply?.value ?? []) {
        if (!context.tokens.has(lease.token)) context.tokens.set(lease.token, context.world.now);
        context.runInBackground(USER, this.#work(lease));
      }
      // A pause with an unknown outcome can take effect at any later time.
      if (context.phase !== 'active') await this.#setPaused('resumeQueue');
    }
  }

  async #operate(): Promise<void> {
    const context = this.#context;
    const random = this.#random;
    for (let isOrdered = false; ; this.#round++) {
      await context.world.sleep(random.between(1, 2_000));
      if (context.phase !== 'active') return;
      if (!context.hasLevel(SINCE.overtakenJobs)) continue;
      isOrdered ||= await this.#makeOrdered();
      if (!isOrdered) continue;
      const key = String(this.#round);
      const spec = { function: FUNCTIONS[0], key, delayMs: 0, retry: RETRY, runTimeoutMs: 0, uniqueKey: '' };
      const specs = [0, 1, 2].map(() => ({ ...this.#specs.template(), ...spec }));
      await this.#call((node, call) => node.submit(namespace, specs, { ...call, allOrNothing: true }));
      await context.world.sleep(random.between(1, 1_000));
      if (random.chance(500)) await this.#move();
      else await this.#change('retry', random.pick(FUNCTIONS), ['failed']);
      const defaults = random.chance(200) ? { atMostOnce: true } : {};
      const change = { namespace, fn: random.pick(FUNCTIONS), defaults, clear: ['maxAttempts'] as const };
      await this.#call((node, call) => node.change('setQueueDefaults', change, call));
    }
  }

  async #makeOrdered(): Promise<boolean> {
    for (const fn of FUNCTIONS) {
      const request = { namespace, fn, change: { ordered: true } };
      if (!(await this.#must((node, call) => node.change('setQueueFlow', request, call)))) return false;
    }
    return true;
  }

  async #move(): Promise<void> {
    await this.#setPaused('pauseQueue');
    await this.#change('move', FUNCTIONS[0], ['scheduled', 'queued']);
    await this.#setPaused('resumeQueue');
  }

  #setPaused(name: 'pauseQueue' | 'resumeQueue'): Promise<unknown> {
    return this.#must((node, call) => node.change(name, { namespace, fn: FUNCTIONS[0] }, call));
  }

  async #change(action: BulkRequest['action'], fn: string, states: readonly JobState[]): Promise<void> {
    const filter = { namespace, function: fn, states, uniqueKey: '' };
    const to = action === 'move' ? FUNCTIONS[1] : undefined;
    const request = { action, to, filter, reason: '', graceMs: 0, dryRun: false, asOf: null };
    let position: BulkStep | null = null;
    do position = await this.#must((node, call) => node.changeJobs({ ...request, position }, call));
    while (position?.isDone === false);
  }

  async #work({ token, job }: Assignment): Promise<void> {
    const context = this.#context;
    const { id, seq, key = '' } = job;
    const newest = this.#succeeded.get(key);
    if (newest !== undefined && newest.seq > seq && newest.token < token && Number(key) > this.#doubtfulRound)
      context.violations.push(`the event ${id} has started after the success of a newer one of its key`);
    await context.world.sleep(this.#random.between(0, 300));
    const common = { pauseKeyMs: 0, seq: 0, token, dataCount: 0 };
    const error = { code: 'DOWN', message: 'down', details: NO_BYTES };
    const outcome = this.#random.chance(400)
      ? ({ ...common, kind: 'fail', error, retryable: this.#random.chance(500), retryAfterMs: 0 } as const)
      : ({ ...common, kind: 'complete', result: NO_BYTES, resultBlob: null, resultContentType: '' } as const);
    const reply = await this.#call((node, call) => node.settle(namespace, id, outcome, call));
    const hasSucceeded = outcome.kind === 'complete' && reply?.fate === 'done' && !reply.value?.error;
    if (hasSucceeded && seq > (this.#succeeded.get(key)?.seq ?? 0)) this.#succeeded.set(key, { seq, token });
  }

  /** Returns null if the call has failed. */
  async #must<T>(work: (node: NodeApi, call: CallOptions) => Promise<T>): Promise<T | null> {
    const value = (await this.#call(work))?.value ?? null;
    if (value === null) this.#doubtfulRound = this.#round + 1;
    return value;
  }

  #call<T>(work: (node: NodeApi, call: CallOptions) => Promise<T>) {
    return this.#context.callAnyNode(USER, this.#random, work, ignoreReply);
  }
}
