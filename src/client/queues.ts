import { QueueServiceService } from '../../proto/gen/gearmesh/v1/queue.js';
import { type Calls, unary } from './calls.js';
import { fromQueue, toConsistency, toState } from './convert.js';
import type { CallOptions, Change, JobState, QueueInfo, ReadOptions } from './types.js';

export interface ListQueuesOptions extends ReadOptions {
  /** True: queues of all namespaces. Default: those of the client's namespace. */
  readonly allNamespaces?: boolean;
}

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
    const queues: QueueInfo[] = [];
    let pageToken = '';
    do {
      const page = await unary(
        this.#calls,
        QueueServiceService.listQueues,
        {
          namespace: options.allNamespaces ? '' : this.#namespace,
          allNamespaces: options.allNamespaces ?? false,
          consistency: toConsistency(options),
          minRevision: options.minRevision ?? '',
          pageSize: 0,
          pageToken,
        },
        options,
        'read',
      );
      for (const queue of page.queues) queues.push(fromQueue(queue));
      pageToken = page.nextPageToken;
    } while (pageToken !== '');
    return queues;
  }

  /**
   * Returns a queue. Rejects with NOT_FOUND if the function has no queue, because it was never used or its queue was
   * dropped.
   */
  async get(fn: string, options: ReadOptions = {}): Promise<QueueInfo> {
    const request = {
      namespace: this.#namespace,
      function: fn,
      consistency: toConsistency(options),
      minRevision: options.minRevision ?? '',
    };
    return fromQueue(await unary(this.#calls, QueueServiceService.getQueue, request, options, 'read'));
  }

  /** Pauses a queue: no further jobs are started. Running jobs continue, and new jobs are accepted. */
  pause(fn: string, options: CallOptions = {}): Promise<Change> {
    const request = { namespace: this.#namespace, function: fn };
    return unary(this.#calls, QueueServiceService.pauseQueue, request, options, 'repeatable');
  }

  /** Resumes a paused queue. */
  resume(fn: string, options: CallOptions = {}): Promise<Change> {
    const request = { namespace: this.#namespace, function: fn };
    return unary(this.#calls, QueueServiceService.resumeQueue, request, options, 'repeatable');
  }

  /**
   * Deletes the jobs in the given states; the state `running` is not allowed. Resolves with the number of deleted jobs. Large
   * queues are emptied in the background. If the call was retried after a lost connection, the number covers only the jobs that
   * were left. Throws RangeError for an unknown state.
   */
  purge(
    fn: string,
    states: readonly JobState[] = ['scheduled', 'queued'],
    options: CallOptions = {},
  ): Promise<Change & { readonly jobs: number }> {
    const request = { namespace: this.#namespace, function: fn, states: states.map(toState) };
    return unary(this.#calls, QueueServiceService.purgeQueue, request, options, 'repeatable');
  }

  /**
   * Limits the number of unfinished jobs of the function. A submission above the limit is rejected with
   * LIMIT_REACHED. The priority of the submitted job selects the limit, but unfinished jobs of all priorities count.
   * 0 or absent: no limit.
   */
  limit(
    fn: string,
    jobsMax: { readonly high?: number; readonly normal?: number; readonly low?: number },
    options: CallOptions = {},
  ): Promise<Change> {
    const { high = 0, normal = 0, low = 0 } = jobsMax;
    const request = {
      namespace: this.#namespace,
      function: fn,
      jobsMaxHigh: high,
      jobsMaxNormal: normal,
      jobsMaxLow: low,
    };
    return unary(this.#calls, QueueServiceService.setQueueLimits, request, options, 'repeatable');
  }

  /**
   * Deletes the queue of a function, with its ended jobs. Resolves with the number of these jobs. Rejects with
   * WRONG_STATE if the function has a worker or an unfinished job. If the call was retried after a lost connection,
   * it may reject with NOT_FOUND although the queue was deleted.
   */
  drop(fn: string, options: CallOptions = {}): Promise<Change & { readonly jobs: number }> {
    const request = { namespace: this.#namespace, function: fn };
    return unary(this.#calls, QueueServiceService.dropQueue, request, options, 'repeatable');
  }
}
