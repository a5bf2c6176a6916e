import { setTimeout as sleep } from 'node:timers/promises';
import {
  QueueServiceService,
  WorkerState,
  type WorkerStatus,
} from '../../../../proto/gen/gearmesh/v1/queue.js';
import { GearmeshError } from '../../../shared/model/errors.js';
import { converted, fromTimestamp } from '../../../shared/model/jobs/convert.js';
import { requiredText } from '../../../shared/model/jobs/job-rules.js';
import { CALL_OPTIONS, checkOptions, READ_OPTIONS } from '../../../shared/model/known-options.js';
import type { CallOptions, Change, ReadOptions } from '../../../shared/model/types.js';
import { type Calls, unary } from '../connection/calls.js';
import { allItems, toRead } from '../connection/reads.js';

/** Time between two looks at the jobs of a drained worker, milliseconds. */
const LOOK_MS = 200;

/** The connections and polls with one name and host. */
export interface WorkerInfo {
  readonly namespace: string;
  readonly name: string;
  /** Machine of the worker; '': unknown. */
  readonly host: string;
  /** `disconnected`: it keeps its jobs for the grace period. `gone`: only a drain with this name remains. */
  readonly state: 'connected' | 'disconnected' | 'gone';
  /** The first 100 of `functionCount`. */
  readonly functions: readonly string[];
  readonly functionCount: number;
  /** Jobs that it holds or has asked for. */
  readonly slots: number;
  /** Jobs that it holds. */
  readonly running: number;
  /** Its failed attempts in the last 10 minutes. */
  readonly recentFailures: number;
  /** True while it gets no jobs because it keeps failing, and other workers keep succeeding. */
  readonly resting: boolean;
  /** The drain that stops its assignments, with the name or host that was drained. */
  readonly drain: { readonly name: string; readonly since: Date } | undefined;
}

/** Options of `workers.list`. */
export interface ListWorkersOptions extends ReadOptions {
  /** Only the workers with this name or host. */
  readonly name?: string | undefined;
  /** True: workers of all namespaces. Default: those of the client's namespace. */
  readonly allNamespaces?: boolean | undefined;
}

/** Options of `workers.drain`. */
export interface DrainOptions extends CallOptions {
  /** True: resolves only when the workers hold no job. That takes any time, unless this call has `timeoutMs` or `signal`. */
  readonly wait?: boolean | undefined;
}

/**
 * Lists and drains workers. Available as `client.workers`.
 *
 * @example
 * await client.workers.drain('web-3', { wait: true, timeoutMs: 600_000 });
 */
export class Workers {
  readonly #calls: Calls;
  readonly #namespace: string;

  constructor(calls: Calls, namespace: string) {
    this.#calls = calls;
    this.#namespace = namespace;
  }

  /** Returns the workers, and the drains whose workers have left, sorted by namespace and name. */
  async list(options: ListWorkersOptions = {}): Promise<WorkerInfo[]> {
    checkOptions(options, { ...READ_OPTIONS, name: true, allNamespaces: true });
    const { name = '', allNamespaces = false } = options;
    const request = {
      namespace: allNamespaces ? '' : this.#namespace,
      allNamespaces,
      name,
      ...toRead(options),
    };
    return allItems(
      (pageToken) =>
        unary(this.#calls, QueueServiceService.listWorkers, { ...request, pageToken }, options, 'read'),
      ({ workers }) => workers.map(fromWorker),
    );
  }

  /**
   * Stops the assignment of jobs to the workers with this name or host, including those that connect later, until `resume`. Their
   * running jobs continue. Rejects with NOT_FOUND if `list` has no such name or host. A wait rejects with WRONG_STATE if the drain is
   * resumed meanwhile. After TIMED_OUT in the wait, the drain stays.
   */
  async drain(name: string, options: DrainOptions = {}): Promise<Change> {
    checkOptions(options, { ...CALL_OPTIONS, wait: true });
    const { wait, ...call } = options;
    const endMs = performance.now() + (call.timeoutMs ?? Number.POSITIVE_INFINITY);
    const change = await unary(
      this.#calls,
      QueueServiceService.drainWorker,
      this.#named(name),
      call,
      'repeatable',
    );
    while (wait) {
      const workers = await this.list({ name, ...call });
      if (workers.length === 0 || workers.some(({ drain }) => drain === undefined))
        throw new GearmeshError(
          'FAILED_PRECONDITION',
          'WRONG_STATE',
          `${name} was resumed during the wait for its jobs`,
        );
      const jobs = workers.reduce((sum, { running }) => sum + running, 0);
      if (jobs === 0) break;
      if (performance.now() >= endMs)
        throw new GearmeshError(
          'DEADLINE_EXCEEDED',
          'TIMED_OUT',
          `${name} is drained, but ${jobs} of its jobs ${jobs === 1 ? 'has' : 'have'} not ended`,
        );
      await sleep(LOOK_MS);
    }
    return change;
  }

  /** Ends the drain with this name. Rejects with NOT_FOUND as `drain` does, and with WRONG_STATE if the drain has another name. */
  async resume(name: string, options: CallOptions = {}): Promise<Change> {
    checkOptions(options, CALL_OPTIONS);
    return unary(this.#calls, QueueServiceService.resumeWorker, this.#named(name), options, 'repeatable');
  }

  #named(name: string): { namespace: string; name: string } {
    return converted(() => ({ namespace: this.#namespace, name: requiredText('name', name) }));
  }
}

function fromWorker({ state, drain, drainedSince, ...worker }: WorkerStatus): WorkerInfo {
  return {
    ...worker,
    state:
      state === WorkerState.GONE ? 'gone' : state === WorkerState.CONNECTED ? 'connected' : 'disconnected',
    drain: drain === '' ? undefined : { name: drain, since: fromTimestamp(drainedSince)! },
  };
}
