import { type FlowLimit, NO_FLOW, NO_LIMIT, type QueueFlow } from '../../../src/cluster/state/types.js';
import type { SettingsRequest } from '../../checker/journal/journal.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import { MANAGED_KEYS, PAUSED_KEY } from './keys.js';
import { LIMITED_FUNCTIONS, NAMESPACE } from './specs.js';

const USER = 'operator';
const SHARED = { namespace: NAMESPACE, name: 'api', reach: null };
/** Longest time between two actions, in milliseconds. */
const ACTION_MS = 1_200;
/** Pairs of starts and window in milliseconds. They are near the rate of submissions, so that gates close and open often. */
const RATES = [
  [1, 10],
  [1, 150],
  [2, 300],
  [3, 500],
  [5, 1_000],
  [20, 3_000],
] as const;

/** An operator that changes limits, rates, order, weights and pauses under load, and removes them at the end. */
export class FlowOperator {
  readonly requests: SettingsRequest[] = [];
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #flows = new Map<string, QueueFlow>();

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#random = context.random.fork();
  }

  async run(): Promise<void> {
    const context = this.#context;
    for (const fn of LIMITED_FUNCTIONS) await this.#setQueue(fn, this.#drawFlow(fn));
    while (context.phase !== 'ended') {
      await context.world.sleep(this.#random.between(1, ACTION_MS));
      await (context.phase === 'active' ? this.#act() : this.#removeLimits());
    }
  }

  /** Sets a limit on running jobs, and removes it after `ms`. */
  async limitBriefly(fn: string, ms: number): Promise<void> {
    await this.#setQueue(fn, { ...NO_FLOW, all: { ...NO_LIMIT, runningMax: this.#random.pick([1, 2]) } });
    await this.#context.world.sleep(ms);
    await this.#setQueue(fn, NO_FLOW);
  }

  async #act(): Promise<void> {
    const random = this.#random;
    const fn = random.pick(LIMITED_FUNCTIONS);
    if (this.#context.loads.includes('shared') && random.chance(300)) return this.#share(random.chance(900));
    switch (random.below(5)) {
      case 0:
        return this.#setQueue(fn, random.chance(100) ? NO_FLOW : this.#drawFlow(fn));
      case 1:
        return this.#setKey(fn, random.pick(MANAGED_KEYS), random.chance(500) ? this.#drawLimit() : null);
      case 2: {
        const pauseMs = random.pick([0, 200, 1_000, 3_000]);
        await this.#context.callAnyNode(
          USER,
          random,
          (node, call) =>
            node.change(
              'setKeyLimits',
              { namespace: NAMESPACE, fn, key: PAUSED_KEY, change: { pauseMs } },
              call,
            ),
          ignoreReply,
        );
        return;
      }
      default:
        return this.#unblock(fn);
    }
  }

  /** Sets the shared limit, or deletes it. */
  async #share(exists: boolean): Promise<void> {
    const random = this.#random;
    const [starts, perMs] = random.pick(RATES);
    const functions = LIMITED_FUNCTIONS.filter(() => random.chance(700));
    const change = {
      runningMax: random.pick([0, 1, 3]),
      startsMax: random.pick([0, 2 * starts]),
      costMax: random.pick([0, 8 * starts, 12 * starts]),
      perMs,
    };
    await this.#context.callAnyNode(
      USER,
      random,
      (node, call) =>
        exists
          ? node.change('setSharedLimit', { ...SHARED, functions, change }, call)
          : node.change('deleteSharedLimit', SHARED, call),
      ignoreReply,
    );
  }

  #drawFlow(fn: string): QueueFlow {
    const random = this.#random;
    // The order is rarely switched, because the checker then skips each key until it has no jobs.
    const before = random.chance(800) ? this.#flows.get(fn) : undefined;
    const ordered = before?.ordered ?? (this.#context.loads.includes('order') && random.chance(600));
    const stopAfterFailure = ordered && random.chance(400);
    return { all: this.#drawLimit(), perKey: this.#drawLimit(), ordered, stopAfterFailure };
  }

  #drawLimit(): FlowLimit {
    const random = this.#random;
    const { loads } = this.#context;
    const runningMax = loads.includes('limits') ? random.pick([0, 1, 2, 3]) : 0;
    if (!loads.includes('rates') || random.chance(400)) return { ...NO_LIMIT, runningMax };
    const [startsMax, perMs] = random.pick(RATES);
    return { runningMax, startsMax, perMs };
  }

  async #setQueue(fn: string, flow: QueueFlow): Promise<void> {
    this.#flows.set(fn, flow);
    await this.#context.callAnyNode(
      USER,
      this.#random,
      (node, call) => node.change('setQueueFlow', { namespace: NAMESPACE, fn, change: flow }, call),
      ({ begin, end, fate }) =>
        this.requests.push({ begin, end, fate, settings: { type: 'queue', function: fn, ...flow } }),
    );
  }

  async #setKey(fn: string, key: string, limit: FlowLimit | null): Promise<void> {
    const weight = this.#random.pick([1, 1, 2, 3]);
    await this.#context.callAnyNode(
      USER,
      this.#random,
      (node, call) =>
        node.change('setKeyLimits', { namespace: NAMESPACE, fn, key, change: { limit, weight } }, call),
      ({ begin, end, fate }) =>
        this.requests.push({ begin, end, fate, settings: { type: 'key', function: fn, key, limit, weight } }),
    );
  }

  /** Lists the keys, and retries or deletes the failed jobs that block them. */
  async #unblock(fn: string): Promise<void> {
    const context = this.#context;
    const query = { namespace: NAMESPACE, function: fn, pageSize: 100, after: 0, budget: 10_000 };
    const page = await context.callAnyNode(
      USER,
      this.#random,
      (node, call) => node.flow.listKeys(query, { consistency: 'linearizable', minRevision: 0, ...call }),
      ignoreReply,
    );
    for (const { held } of page?.value?.keys ?? []) {
      if (held?.reason !== 'key-failed' || context.phase !== 'active') continue;
      const job = held.blockedBy;
      const type = this.#random.pick(['retry', 'delete'] as const);
      await context.callAnyNode(
        USER,
        this.#random,
        (node, call) =>
          type === 'retry'
            ? node.change('retryJob', { namespace: NAMESPACE, id: job }, call)
            : node.change('deleteJob', { namespace: NAMESPACE, id: job }, call),
        ({ node, begin, end, fate, error }) =>
          context.record({ type, by: USER, node, begin, end, fate, error, job }),
      );
    }
  }

  /** Lets the backlog end quickly. Reads the state each time, because a request without a reply can take effect late. */
  async #removeLimits(): Promise<void> {
    const { cluster, quickFunctions } = this.#context;
    for (const fn of [...LIMITED_FUNCTIONS, ...quickFunctions]) {
      const core = cluster.leader?.node?.booted?.core;
      if (core === undefined || this.#context.phase === 'ended') return;
      const { all, perKey, ordered } = core.queue(NAMESPACE, fn)?.flow ?? NO_FLOW;
      const limited = MANAGED_KEYS.filter((key) => core.key(NAMESPACE, fn, key).limit !== null);
      if (core.queue(NAMESPACE, fn)?.flow?.shared) await this.#share(false);
      if (ordered || [all, perKey].some(({ runningMax, startsMax }) => runningMax + startsMax > 0))
        await this.#setQueue(fn, NO_FLOW);
      for (const key of limited) await this.#setKey(fn, key, null);
    }
  }
}
