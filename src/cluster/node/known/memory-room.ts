import type { GearmeshError } from '../../state/errors.js';
import type { Core } from '../../state/interface.js';
import { limitReached } from '../../state/limits.js';
import { COMMON_LIMITS } from '../../state/settings/setting-types.js';
import type { FunctionSpec, JobSpec } from '../../state/types.js';
import { MEMORY_LOW_SHARE, type NodeOptions } from '../contract/options.js';
import type { KnownCluster } from './known-cluster.js';
import type { StatusBoard } from './status.js';

/** Heap of a function with a job or a worker. No other part of the state is so much larger than the request that creates it. */
const FUNCTION_BYTES = 5_000;
/** A namespace uses little memory while it has at most this number of jobs, and this number of each other kind. */
const FEW_JOBS = 10_000;
const FEW_OTHERS = 200;
/** The reserves of workers and watchers: sessions of a namespace, the functions that they offer together, and watchers of a node. */
const SESSIONS = 1_000;
const OFFERS = 20_000;
const WATCHERS = 1_000;
const RETRY_MS = 5_000;

export interface MemoryRoomParts {
  readonly options: Pick<NodeOptions, 'memory' | 'log'>;
  readonly core: Core;
  readonly cluster: Pick<KnownCluster, 'voterNames'>;
  readonly board: Pick<StatusBoard, 'current'>;
}

/**
 * Rejects what would add to the memory of the nodes, before they run out of it. While memory is *low*, the rest is a reserve for
 * namespaces that use little, and for jobs that can move to disk. While it is *full*, only workers are admitted.
 */
export class MemoryRoom {
  readonly #parts: MemoryRoomParts;
  /** Used share of the budget of this node. */
  ownShare = 0;
  /** The share that at least half of the voters have reached. They store the same state, whichever node takes a call. */
  #commonShare = 0;
  #freeBytes = Number.POSITIVE_INFINITY;
  /** Namespaces and names of the functions that pending calls create. */
  readonly #pending = new Set<string>();
  /** The large namespaces that were logged since memory became low. */
  readonly #logged = new Set<string>();

  constructor(parts: MemoryRoomParts) {
    this.#parts = parts;
  }

  get isLow(): boolean {
    return Math.max(this.ownShare, this.#commonShare) >= MEMORY_LOW_SHARE;
  }

  get #isFull(): boolean {
    return Math.max(this.ownShare, this.#commonShare) >= 1;
  }

  /** Must be called a few times per second. */
  measure(): void {
    const { options, cluster, board } = this.#parts;
    if (options.memory === undefined) return;
    const wasLow = this.isLow;
    ({ share: this.ownShare, freeBytes: this.#freeBytes } = options.memory.read());
    const shares = cluster.voterNames.map((name) => board.current(name)?.status.memoryShare ?? 0);
    this.#commonShare = shares.sort((a, b) => a - b)[shares.length >> 1] ?? 0;
    if (this.isLow === wasLow) return;
    this.#logged.clear();
    const fields = { percent: Math.round(this.ownShare * 100), limitBytes: options.memory.limitBytes };
    if (wasLow) options.log.info('memory.enough', fields);
    else options.log.error('memory.low', fields);
  }

  /** Returns the error for a call that creates something in this namespace; null if there is room. */
  refusal(namespace: string): GearmeshError | null {
    if (!this.isLow) return null;
    const isMuch = COMMON_LIMITS.some(
      (limit) =>
        this.#parts.core.use(limit, namespace) >
        (limit === 'jobsMax' || limit === 'windowsMax' ? FEW_JOBS : FEW_OTHERS),
    );
    if (isMuch && !this.#logged.has(namespace)) {
      this.#logged.add(namespace);
      this.#parts.options.log.warn('memory.large_namespace', { namespace });
    }
    return isMuch || this.#isFull ? this.#error() : null;
  }

  /** As `refusal`, for each job of a call. A repetition passes, because its job exists. */
  refusalOfJobs(namespace: string): (spec: JobSpec) => GearmeshError | null {
    const { core } = this.#parts;
    const error = this.refusal(namespace);
    return ({ id, function: fn, key, relations, foreground, payloadBlob }) => {
      const staysInMemory = key || foreground || payloadBlob || relations?.unique || relations?.after.length;
      const isAdmitted = !this.#isFull && !staysInMemory && core.hasFunction(namespace, fn);
      return isAdmitted || core.seqOf(namespace, id) !== 0 ? null : error;
    };
  }

  /** Throws if there is no room for another watcher. */
  admitWatcher(watchers: { hasAtLeast(count: number): boolean }): void {
    if (this.ownShare >= MEMORY_LOW_SHARE && watchers.hasAtLeast(WATCHERS)) throw this.#error();
  }

  /** Runs a call that opens a session. Rejects if there is no room for it. */
  forWorker<T>(namespace: string, functions: readonly FunctionSpec[], call: () => Promise<T>): Promise<T> {
    const sessions = this.isLow ? this.#parts.core.use('sessionsMax', namespace) : 0;
    if (sessions >= SESSIONS || sessions * functions.length > OFFERS) return Promise.reject(this.#error());
    return this.forFunctions(namespace, functions, nameOf, call);
  }

  /** Runs a call that creates those of its functions that do not exist. Rejects if they may not fit. */
  forFunctions<Item, T>(
    namespace: string,
    items: readonly Item[],
    functionOf: (item: Item) => string,
    call: () => Promise<T>,
  ): Promise<T> {
    const { core, cluster } = this.#parts;
    let added: Set<string> | null = null;
    let last = '';
    for (const item of items) {
      const name = functionOf(item);
      if (
        name !== last &&
        !core.hasFunction(namespace, name) &&
        !this.#pending.has(`${namespace}\u0000${name}`)
      )
        added = (added ?? new Set<string>()).add(`${namespace}\u0000${name}`);
      last = name;
    }
    if (added === null) return call();
    this.measure();
    // The other nodes may have as many pending functions.
    const functions = added.size + this.#pending.size * cluster.voterNames.length;
    if (this.#isFull || functions * FUNCTION_BYTES > this.#freeBytes) return Promise.reject(this.#error());
    const answer = call();
    const release = (): void => {
      for (const name of added) this.#pending.delete(name);
    };
    for (const name of added) this.#pending.add(name);
    answer.then(release, release);
    return answer;
  }

  #error(): GearmeshError {
    const { options, core } = this.#parts;
    const { functions, keys, groups, schedules, windows, sessions } = core.counts();
    const held = Object.entries({
      functions,
      keys,
      groups: Object.values(groups).reduce((a, b) => a + b),
      schedules,
      windows,
      sessions,
    })
      .filter(([, count]) => count > FEW_OTHERS)
      .map(([kind, count]) => `${count} ${kind}`);
    const message = `the nodes have no memory for this call${held.length > 0 ? ` (they hold ${held.join(', ')})` : ''}: finish or delete work, or give them more memory`;
    return limitReached('memoryLimitBytes', options.memory!.limitBytes, message, RETRY_MS);
  }
}

export function nameOf({ name }: FunctionSpec): string {
  return name;
}
