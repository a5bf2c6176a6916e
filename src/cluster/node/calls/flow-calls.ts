import { type Clock, nextTurn } from '../../../shared/base/time/clock.js';
import { GearmeshError } from '../../state/errors.js';
import type { WorkerView } from '../../state/inspect/workers.js';
import type { Core } from '../../state/interface.js';
import type { KeyPage, KeyQuery, KeyView, NamespaceView } from '../../state/types.js';
import type { FlowApi, TopKeysQuery } from '../contract/flow.js';
import type { ReadOptions } from '../contract/interface.js';
import { queueError } from '../operations/answers.js';
import { pageBytes, waitForRoom, waitForState } from './reads.js';
import type { Running } from './running.js';

/** Maximum number of keys that are read, and of records that are examined, in one turn of the event loop. */
const KEYS_PER_TURN = 1_000;
const RECORDS_PER_TURN = 20_000;

/** Keys with a lower rank come first. */
const RANKS: { readonly [order in TopKeysQuery['order']]: (key: KeyView) => number } = {
  waiting: (key) => -key.waiting,
  running: (key) => -key.running,
  oldest: (key) => key.oldestWaitingWall || Number.MAX_SAFE_INTEGER,
};

interface FlowCallsParts {
  readonly clock: Clock;
  readonly requireServing: () => Running;
}

export class FlowCalls implements FlowApi {
  readonly #parts: FlowCallsParts;

  constructor(parts: FlowCallsParts) {
    this.#parts = parts;
  }

  async demand(namespace: string, functions: readonly string[], read: ReadOptions): Promise<number> {
    const running = this.#parts.requireServing();
    await waitForState(running.engine.reads, read);
    const { core } = running.booted;
    // Each function that waits for its turn in a shared limit asks for a slot, but a common worker needs no more than the limit.
    const sums = new Map<string | undefined, number>();
    let leased = 0;
    for (const fn of functions) {
      const { demand = 0, running: jobs = 0, flow } = core.queue(namespace, fn) ?? {};
      leased += jobs;
      const { name, runningMax, running: leases = 0 } = flow?.shared ?? {};
      sums.set(name, Math.min((sums.get(name) ?? 0) + demand, Math.max(runningMax || Infinity, leases)));
    }
    const slots = [...sums.values()].reduce((sum, more) => sum + more, 0);
    return Math.min(slots, Math.max(core.inspector.quotaOf(namespace).running || Infinity, leased));
  }

  async listNamespaces(read: ReadOptions): Promise<readonly NamespaceView[]> {
    const running = this.#parts.requireServing();
    await waitForState(running.engine.reads, read);
    return running.booted.core.inspector.namespaces();
  }

  async listWorkers(namespace: string | null, read: ReadOptions): Promise<readonly WorkerView[]> {
    const running = this.#parts.requireServing();
    await waitForState(running.engine.reads, read);
    if (read.room !== undefined) await waitForRoom(read.room, pageBytes(running.booted.core));
    return running.booted.core.inspector.workers(namespace, this.#parts.clock.wallMs());
  }

  async getKey(namespace: string, fn: string, key: string, read: ReadOptions): Promise<KeyView> {
    return (await this.#coreWith(namespace, fn, read)).key(namespace, fn, key);
  }

  async listKeys(query: KeyQuery, read: ReadOptions): Promise<KeyPage> {
    const core = await this.#coreWith(query.namespace, query.function, read);
    return core.listKeys({
      ...query,
      pageSize: Math.min(query.pageSize, KEYS_PER_TURN),
      budget: Math.min(query.budget, RECORDS_PER_TURN),
    });
  }

  async topKeys({ order, count, ...queue }: TopKeysQuery, read: ReadOptions): Promise<readonly KeyView[]> {
    const rank = RANKS[order];
    const query: KeyQuery = { ...queue, after: 0, pageSize: KEYS_PER_TURN, budget: RECORDS_PER_TURN };
    let top: KeyView[] = [];
    let page = await this.listKeys(query, read);
    for (;;) {
      // A key that goes out of use and returns between two turns can be on two pages.
      const distinct = new Map([...top, ...page.keys].map((one) => [one.key, one]));
      top = [...distinct.values()].sort((a, b) => rank(a) - rank(b)).slice(0, count);
      if (page.next === 0) return top;
      await nextTurn(this.#parts.clock);
      if (read.signal?.aborted) throw new GearmeshError('CANCELLED');
      page = this.#parts.requireServing().booted.core.listKeys({ ...query, after: page.next });
    }
  }

  /** Resolves with the state once it is as new as the caller requires. Rejects if it lacks the function. */
  async #coreWith(namespace: string, fn: string, read: ReadOptions): Promise<Core> {
    const running = this.#parts.requireServing();
    await waitForState(running.engine.reads, read);
    const turn = read.room && waitForRoom(read.room, pageBytes(running.booted.core));
    if (turn) await turn.then(() => this.#parts.requireServing());
    const { core } = running.booted;
    if (core.queue(namespace, fn) === null) throw queueError(new GearmeshError('NOT_FOUND'), fn);
    return core;
  }
}
