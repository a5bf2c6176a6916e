import type {
  CallOptions,
  QueueNames,
  QueueReading,
  ReadOptions,
} from '../../cluster/node/contract/interface.js';
import type { QueuePage, QueueQuery } from '../../cluster/state/interface.js';
import type { SessionView } from '../../cluster/state/types.js';
import { nextTurn } from '../../shared/base/time/clock.js';
import type { Guard } from './guard.js';
import { errorOf } from './refusals.js';

/** Minimum number of queues that are read in one turn of the event loop to fill a filtered page. */
const SCANNED_MIN = 250;
/** Amount that a change of the visible queues adds to the numbers of readings. The node's numbers never reach it. */
const GENERATION = 2 ** 32;
/** Value of `QueueReadings.#selection` for a caller that sees all queues. */
const ALL = '*';

/** The position of the next page is the name of a queue. The search therefore continues until it finds a visible queue. */
export async function listQueues(guard: Guard, query: QueueQuery, read: ReadOptions): Promise<QueuePage> {
  const { judge, node } = guard;
  let page = await guard.read('readQueues', read, () => node.listQueues(query, read));
  for (;;) {
    const isVisible = judge.effective.filter('readQueues');
    const visible = page.queues.filter((queue) => isVisible(queue.namespace, queue.function));
    if (visible.length === page.queues.length && visible.length <= query.pageSize) return page;
    if (visible.length > 0 || page.next === null) {
      const queues = visible.slice(0, query.pageSize);
      return { queues, next: page.next !== null || visible.length > queues.length ? queues.at(-1)! : null };
    }
    await nextTurn(judge.parts.clock);
    const rest = { ...query, after: page.next, pageSize: Math.max(query.pageSize, SCANNED_MIN) };
    page = await guard.read('readQueues', read, () =>
      node.listQueues(rest, { ...read, consistency: 'eventual' }),
    );
  }
}

/** Returns the sessions that offer a visible function, each without its other functions. */
export function visibleSessions({ judge }: Guard, sessions: readonly SessionView[]): readonly SessionView[] {
  const rights = judge.effective;
  if (rights.everywhere('readWorkers')) return sessions;
  const isVisible = rights.filter('readWorkers');
  return sessions
    .map((one) => ({ ...one, functions: one.functions.filter(({ name }) => isVisible(one.namespace, name)) }))
    .filter(({ functions }) => functions.length > 0);
}

/**
 * The queue readings of one caller, reduced to its visible queues. When its grants change, the numbers of the readings jump, so
 * that every row counts as changed and a watcher receives the queues that have become visible.
 */
export class QueueReadings {
  readonly #guard: Guard;
  /** The patterns of the visible queues, as text. Null before the first reading. */
  #selection: string | null = null;
  /** Difference between the caller's numbers and those of the node. */
  #offset = 0;
  /** The node's names for which `#rows` is valid. */
  #allNames: QueueNames | null = null;
  /** For each visible queue: its row in the node's reading. */
  #rows: readonly number[] = [];
  #names: QueueNames = { namespaces: [], functions: [] };

  constructor(guard: Guard) {
    this.#guard = guard;
  }

  current(read: ReadOptions): Promise<QueueReading> {
    return this.#read(read, () => this.#guard.node.readQueues(read));
  }

  after(number: number, call: CallOptions): Promise<QueueReading> {
    return this.#read(call, async () => {
      const { judge, node, activities } = this.#guard;
      const isOutdated = (): boolean => this.#select() > Math.max(number, 0);
      if (!isOutdated()) {
        const { signal, release } = activities.signal(call, isOutdated);
        try {
          return await node.nextQueueReading(number - this.#offset, { ...call, signal });
        } catch (error) {
          if (!isOutdated()) throw error;
        } finally {
          release();
        }
      }
      const refusal = judge.check('readQueues');
      if (refusal !== null && judge.rejects(refusal)) throw errorOf(refusal);
      return node.readQueues({ ...call, consistency: 'eventual', minRevision: 0 });
    });
  }

  #read(call: CallOptions, fetch: () => Promise<QueueReading>): Promise<QueueReading> {
    return this.#guard.read('readQueues', call, fetch, (reading) => this.#reduce(reading));
  }

  /** Adopts the present grants of the caller, and returns `#offset`. */
  #select(): number {
    const rights = this.#guard.judge.effective;
    const selection = rights.everywhere('readQueues') ? ALL : JSON.stringify(rights.grantsWith('readQueues'));
    if (selection !== (this.#selection ?? selection)) {
      this.#offset += GENERATION;
      this.#allNames = null;
    }
    this.#selection = selection;
    return this.#offset;
  }

  #reduce(reading: QueueReading): QueueReading {
    const offset = this.#select();
    // Callers that get the same object share its encoding.
    if (offset === 0 && this.#selection === ALL) return reading;
    if (reading.names !== this.#allNames) this.#findRows(reading.names);
    const rows = this.#rows;
    return {
      number: reading.number + offset,
      names: this.#names,
      changedIn: rows.map((row) => reading.changedIn[row]! + offset),
      view: (row) => reading.view(rows[row]!),
      sum: (some) => reading.sum(some.map((row) => rows[row]!)),
    };
  }

  #findRows(all: QueueNames): void {
    const isVisible = this.#guard.judge.effective.filter('readQueues');
    const rows = [...all.functions.keys()].filter((row) =>
      isVisible(all.namespaces[row]!, all.functions[row]!),
    );
    const namespaces = rows.map((row) => all.namespaces[row]!);
    const functions = rows.map((row) => all.functions[row]!);
    const old = this.#names;
    const isSame =
      functions.length === old.functions.length &&
      functions.every((fn, i) => fn === old.functions[i] && namespaces[i] === old.namespaces[i]);
    if (!isSame) this.#names = { namespaces, functions };
    this.#allNames = all;
    this.#rows = rows;
  }
}
