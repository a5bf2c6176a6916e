import {
  KeyOrder,
  QueueServiceService,
  type Key as WireKey,
  type Limit as WireLimit,
} from '../../../../proto/gen/gearmesh/v1/queue.js';
import { GearmeshError } from '../../../shared/model/errors.js';
import {
  converted,
  fromHeld,
  fromTimestamp,
  invalidValue,
  toCount,
  toDuration,
  toState,
} from '../../../shared/model/jobs/convert.js';
import { functionName, type JobDefinition } from '../../../shared/model/jobs/definition.js';
import { fromLimit, fromQueue } from '../../../shared/model/jobs/queue-convert.js';
import {
  CALL_OPTIONS,
  checkOptions,
  type Known,
  READ_OPTIONS,
  rejectUnknown,
} from '../../../shared/model/known-options.js';
import type { FlowLimits, JobsMax, KeyChanges, KeyInfo, Limit } from '../../../shared/model/limit-types.js';
import type {
  CallOptions,
  Change,
  DefaultsChanges,
  JobState,
  QueueInfo,
  ReadOptions,
} from '../../../shared/model/types.js';
import { type Calls, countingUnary, unary } from '../connection/calls.js';
import { allItems, pages, toRead } from '../connection/reads.js';
import { toDefaults } from './changes.js';

export interface ListQueuesOptions extends ReadOptions {
  /** True: queues of all namespaces. Default: those of the client's namespace. */
  readonly allNamespaces?: boolean;
}

export interface ListKeysOptions extends ReadOptions {
  /**
   * Returns only the first `pageSize` keys in this order: by the most waiting jobs, by the most running jobs, or by the oldest
   * waiting job. Default: all keys, unsorted.
   */
  readonly order?: 'waiting' | 'running' | 'oldest';
  /** Keys per request, 1 to 1,000. Default 100. */
  readonly pageSize?: number;
}

const JOBS_MAX: Known<JobsMax> = { high: true, normal: true, low: true };
const FLOW: Known<FlowLimits> = { all: true, perKey: true, ordered: true, stopAfterFailure: true };
const LIMITS: Known<FlowLimits & JobsMax> = { ...FLOW, ...JOBS_MAX };
const KEY_ORDERS = new Map<string, KeyOrder>([
  ['waiting', KeyOrder.WAITING],
  ['running', KeyOrder.RUNNING],
  ['oldest', KeyOrder.OLDEST],
]);

/** Management of queues. Each function has one queue. Available as `client.queues`. */
export class Queues {
  readonly #calls: Calls;
  readonly #namespace: string;

  constructor(calls: Calls, namespace: string) {
    this.#calls = calls;
    this.#namespace = namespace;
  }

  /** Returns all queues, sorted by namespace and function. */
  async list(options: ListQueuesOptions = {}): Promise<QueueInfo[]> {
    checkOptions(options, { ...READ_OPTIONS, allNamespaces: true });
    const request = {
      namespace: options.allNamespaces ? '' : this.#namespace,
      allNamespaces: options.allNamespaces ?? false,
      ...toRead(options),
      pageSize: 0,
    };
    return allItems(
      (pageToken) =>
        unary(this.#calls, QueueServiceService.listQueues, { ...request, pageToken }, options, 'read'),
      ({ queues }) => queues.map(fromQueue),
    );
  }

  /**
   * Returns a queue. Rejects with NOT_FOUND if the function has no queue, because it was never used or its queue was
   * dropped.
   */
  async get(fn: string | JobDefinition, options: ReadOptions = {}): Promise<QueueInfo> {
    checkOptions(options, READ_OPTIONS);
    const request = { namespace: this.#namespace, function: functionName(fn), ...toRead(options) };
    return fromQueue(await unary(this.#calls, QueueServiceService.getQueue, request, options, 'read'));
  }

  /** Pauses a queue: no further jobs are started. Running jobs continue, and new jobs are accepted. */
  async pause(fn: string | JobDefinition, options: CallOptions = {}): Promise<Change> {
    checkOptions(options, CALL_OPTIONS);
    const request = { namespace: this.#namespace, function: functionName(fn) };
    return unary(this.#calls, QueueServiceService.pauseQueue, request, options, 'repeatable');
  }

  /** Resumes a paused queue. Rejects with WRONG_STATE between `pauseAll` and `resumeAll`. */
  async resume(fn: string | JobDefinition, options: CallOptions = {}): Promise<Change> {
    checkOptions(options, CALL_OPTIONS);
    const request = { namespace: this.#namespace, function: functionName(fn) };
    return unary(this.#calls, QueueServiceService.resumeQueue, request, options, 'repeatable');
  }

  /** Pauses the queues of the namespace that are not paused, and each new one until `resumeAll`. Resolves as `resumeRestored` does. */
  async pauseAll(
    options: CallOptions = {},
  ): Promise<Change & { readonly queues: number; readonly isExact: boolean }> {
    checkOptions(options, CALL_OPTIONS);
    return countingUnary(
      this.#calls,
      QueueServiceService.pauseAllQueues,
      { namespace: this.#namespace },
      options,
    );
  }

  /** Resumes the queues that `pauseAll` has paused. A queue that `pause` has paused stays paused. */
  async resumeAll(
    options: CallOptions = {},
  ): Promise<Change & { readonly queues: number; readonly isExact: boolean }> {
    checkOptions(options, CALL_OPTIONS);
    return countingUnary(
      this.#calls,
      QueueServiceService.resumeAllQueues,
      { namespace: this.#namespace },
      options,
    );
  }

  /**
   * Resumes the queues that a restore from a backup has paused, in all namespaces, and resolves with their number. A queue that
   * `pause` has paused stays paused. Needs the role `admin`. `isExact` is as for `purge`.
   */
  async resumeRestored(
    options: CallOptions = {},
  ): Promise<Change & { readonly queues: number; readonly isExact: boolean }> {
    checkOptions(options, CALL_OPTIONS);
    return countingUnary(this.#calls, QueueServiceService.resumeRestored, {}, options);
  }

  /**
   * Deletes the jobs in the given states; the state `running` is not allowed. Resolves with the number of deleted jobs. Large
   * queues are emptied in the background. If the call was retried after a lost connection, `isExact` is false: the number covers
   * only the jobs that the last try found. Rejects with RangeError for an unknown state.
   */
  async purge(
    fn: string | JobDefinition,
    states: readonly JobState[] = ['scheduled', 'queued'],
    options: CallOptions = {},
  ): Promise<Change & { readonly jobs: number; readonly isExact: boolean }> {
    checkOptions(options, CALL_OPTIONS);
    if (states.length === 0)
      throw invalidValue(new RangeError('states: name at least one state, or omit the list'));
    const request = { namespace: this.#namespace, function: functionName(fn), states: states.map(toState) };
    return countingUnary(this.#calls, QueueServiceService.purgeQueue, request, options);
  }

  /**
   * Changes the limits of a function. `FlowLimits` delay the start of jobs. `JobsMax` rejects
   * submissions. A call that names only one of the two kinds leaves the other unchanged. A call with both makes two changes.
   *
   * @example
   * await client.queues.limit('sync', { all: { running: 200 }, perKey: { running: 5, starts: 100, perMs: 60_000 } });
   */
  async limit(
    fn: string | JobDefinition,
    limits: FlowLimits & JobsMax,
    options: CallOptions = {},
  ): Promise<Change> {
    checkOptions(options, CALL_OPTIONS);
    checkOptions(limits, LIMITS, 'limits');
    const names = (fields: object): boolean => Object.keys(fields).some((field) => field in limits);
    const namesJobsMax = names(JOBS_MAX) || Object.keys(limits).length === 0;
    if (namesJobsMax && !names(FLOW)) return this.#limitJobs(fn, limits, options);
    const flow = converted(() => ({
      all: toLimit('all', limits.all),
      perKey: toLimit('perKey', limits.perKey),
      ordered: toSwitch('ordered', limits.ordered),
      stopAfterFailure: toSwitch('stopAfterFailure', limits.stopAfterFailure),
    }));
    const request = { namespace: this.#namespace, function: functionName(fn), flow };
    const jobsMax = { ...limits };
    const change = await unary(this.#calls, QueueServiceService.setQueueFlow, request, options, 'repeatable');
    if (!namesJobsMax) return change;
    return this.#limitJobs(fn, jobsMax, options).catch((error: GearmeshError) => {
      throw error.inDoubt(); // the first change was applied
    });
  }

  /**
   * Changes the limits, weight or pause of one key, which need not have jobs.
   *
   * @example
   * await client.queues.limitKey('sync', 'acme', { weight: 3, limit: { running: 20 } });
   */
  async limitKey(
    fn: string | JobDefinition,
    key: string,
    changes: KeyChanges,
    options: CallOptions = {},
  ): Promise<Change> {
    checkOptions(options, CALL_OPTIONS);
    const request = converted(() => {
      rejectUnknown('changes', changes, { limit: true, weight: true, pauseMs: true });
      return {
        namespace: this.#namespace,
        function: functionName(fn),
        key,
        limit: toLimit('limit', changes.limit ?? undefined),
        resetLimit: changes.limit === null,
        weight: toCount('weight', changes.weight),
        pause: toDuration(changes.pauseMs),
      };
    });
    const { limit } = request;
    if (limit !== undefined && (limit.runningMax === undefined || limit.startsMax === undefined)) {
      const before = await this.#limitOfKey(fn, key, options);
      limit.runningMax ??= before.running;
      if (limit.startsMax === undefined) limit.per ??= toDuration(before.perMs || undefined);
      limit.startsMax ??= before.starts;
    }
    return unary(this.#calls, QueueServiceService.setKeyLimits, request, options, 'repeatable');
  }

  /**
   * Changes the defaults of a function. They apply wherever a submission has set no value, also to jobs that already wait.
   *
   * @example
   * await client.queues.setDefaults('mail', { maxAttempts: 600, runTimeoutMs: null });
   */
  async setDefaults(
    fn: string | JobDefinition,
    changes: DefaultsChanges,
    options: CallOptions = {},
  ): Promise<Change> {
    const request = converted(() => {
      rejectUnknown('options', options, CALL_OPTIONS);
      return { namespace: this.#namespace, function: functionName(fn), ...toDefaults(changes) };
    });
    const change = await unary(
      this.#calls,
      QueueServiceService.setQueueDefaults,
      request,
      options,
      'repeatable',
    );
    // Nodes of 0.8.0 ignore this field.
    if (changes.onFailure && (await this.get(fn, options)).defaults.onFailure === undefined) {
      const message = 'the node has set all defaults except the handler of failures: upgrade all nodes';
      throw new GearmeshError('FAILED_PRECONDITION', 'WRONG_STATE', message, { outcome: 'UNKNOWN' });
    }
    return change;
  }

  /** Removes the defaults that release 0.8.0 or the RPC DeclareQueueDefaults has declared for a function. */
  async undeclareDefaults(fn: string | JobDefinition, options: CallOptions = {}): Promise<Change> {
    checkOptions(options, CALL_OPTIONS);
    const request = { namespace: this.#namespace, function: functionName(fn), defaults: undefined };
    const method = QueueServiceService.declareQueueDefaults;
    const { revision } = await unary(this.#calls, method, request, options, 'repeatable');
    return { revision };
  }

  /**
   * Iterates over the keys of a function that are in use. Pages are fetched on demand; `timeoutMs` applies to each page. Rejects
   * with NOT_FOUND if the function has no queue.
   */
  keys(fn: string | JobDefinition, options: ListKeysOptions = {}): AsyncGenerator<KeyInfo, void, undefined> {
    checkOptions(options, { ...READ_OPTIONS, order: true, pageSize: true });
    return this.#keys(fn, '', options);
  }

  /** Returns one key, with default values if it is not in use. Rejects with NOT_FOUND if the function has no queue. */
  async getKey(fn: string | JobDefinition, key: string, options: ReadOptions = {}): Promise<KeyInfo> {
    checkOptions(options, READ_OPTIONS);
    if (!key) throw invalidValue(new RangeError('key: must not be empty'));
    return (await this.#keys(fn, key, options).next()).value as KeyInfo;
  }

  async *#keys(
    fn: string | JobDefinition,
    key: string,
    options: ListKeysOptions,
  ): AsyncGenerator<KeyInfo, void, undefined> {
    const order = options.order === undefined ? KeyOrder.UNSPECIFIED : KEY_ORDERS.get(options.order);
    if (order === undefined) throw invalidValue(new RangeError('order: expected waiting, running or oldest'));
    const request = {
      namespace: this.#namespace,
      function: functionName(fn),
      key,
      order,
      pageSize: options.pageSize ?? 0,
      ...toRead(options),
    };
    const read = (pageToken: string) =>
      unary(this.#calls, QueueServiceService.listKeys, { ...request, pageToken }, options, 'read');
    for await (const page of pages(read)) yield* page.keys.map(fromKey);
  }

  /** Returns the limits that apply to a key now. */
  async #limitOfKey(
    fn: string | JobDefinition,
    key: string,
    { signal, timeoutMs }: CallOptions,
  ): Promise<Limit> {
    const options = { signal, timeoutMs };
    try {
      return (await this.getKey(fn, key, options)).limit ?? (await this.get(fn, options)).flow.perKey;
    } catch (error) {
      if ((error as GearmeshError).reason === 'NOT_FOUND') return {};
      throw error;
    }
  }

  #limitJobs(
    fn: string | JobDefinition,
    { high = 0, normal = 0, low = 0 }: JobsMax,
    options: CallOptions,
  ): Promise<Change> {
    const request = {
      namespace: this.#namespace,
      function: functionName(fn),
      jobsMaxHigh: high,
      jobsMaxNormal: normal,
      jobsMaxLow: low,
    };
    return unary(this.#calls, QueueServiceService.setQueueLimits, request, options, 'repeatable');
  }

  /**
   * Deletes the queue of a function, with its ended jobs. Resolves with the number of these jobs. Rejects with
   * WRONG_STATE if the function has a worker, an unfinished job or an unacknowledged failure. If the call was retried after a
   * lost connection, it may reject with NOT_FOUND although the queue was deleted.
   */
  async drop(
    fn: string | JobDefinition,
    options: CallOptions = {},
  ): Promise<Change & { readonly jobs: number }> {
    checkOptions(options, CALL_OPTIONS);
    const request = { namespace: this.#namespace, function: functionName(fn) };
    return unary(this.#calls, QueueServiceService.dropQueue, request, options, 'consuming');
  }
}

function toLimit(name: string, limit: Limit | undefined): WireLimit | undefined {
  if (limit === undefined) return undefined;
  rejectUnknown(name, limit, { running: true, starts: true, perMs: true });
  if ((limit.starts ?? 0) > 0 && limit.perMs === undefined) {
    const violation = { field: `${name}.perMs`, description: 'is required with starts' };
    const message = `${violation.field}: ${violation.description}`;
    throw new GearmeshError('INVALID_ARGUMENT', 'INVALID_FIELD', message, { violations: [violation] });
  }
  return {
    runningMax: toCount(`${name}.running`, limit.running),
    startsMax: toCount(`${name}.starts`, limit.starts),
    per: limit.starts === 0 ? undefined : toDuration(limit.perMs),
  };
}

/** Throws TypeError for other types, because the text 'false' would be encoded as true. */
function toSwitch(name: string, value: boolean | undefined): boolean | undefined {
  if (value === undefined || typeof value === 'boolean') return value;
  throw new TypeError(`${name}: expected true or false`);
}

function fromKey(key: WireKey): KeyInfo {
  return {
    ...key,
    oldestWaitingSince: fromTimestamp(key.oldestWaitingSince),
    limit: key.limit && fromLimit(key.limit),
    pausedUntil: fromTimestamp(key.pausedUntil),
    held: fromHeld(key.held),
  };
}
