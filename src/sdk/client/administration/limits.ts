import { QueueServiceService } from '../../../../proto/gen/gearmesh/v1/queue.js';
import { converted, toCount, toDuration } from '../../../shared/model/jobs/convert.js';
import { functionName, type JobDefinition } from '../../../shared/model/jobs/definition.js';
import { requiredText } from '../../../shared/model/jobs/job-rules.js';
import {
  CALL_OPTIONS,
  checkOptions,
  type Known,
  READ_OPTIONS,
  rejectUnknown,
} from '../../../shared/model/known-options.js';
import type { Limit, SharedLimitInfo } from '../../../shared/model/limit-types.js';
import type { CallOptions, Change, ReadOptions } from '../../../shared/model/types.js';
import { type Calls, unary } from '../connection/calls.js';
import { Queues } from './queues.js';

/** Changes of a shared limit. Absent fields keep their values. */
export interface SharedLimitChanges extends Limit {
  /** All functions of the limit, 1 to 64. Required for a new limit. A function can have only one shared limit. */
  readonly functions?: readonly (string | JobDefinition)[];
  /** Largest sum of the costs of the attempts that start in any window of `perMs`. 0: no limit. */
  readonly cost?: number;
  /** Cost of a job that was submitted without one. Initially 1. */
  readonly defaultCost?: number;
  /** Time from now for which no job starts, milliseconds. Up to 365 days. 0 ends a pause. */
  readonly pauseMs?: number;
}

const CHANGES: Known<SharedLimitChanges> = {
  functions: true,
  running: true,
  starts: true,
  cost: true,
  perMs: true,
  defaultCost: true,
  pauseMs: true,
};

/**
 * Management of the limits that several functions share. Available as `client.limits`.
 *
 * @example
 * await client.limits.set('llm', { functions: ['summarise', 'translate'], running: 20, cost: 190_000, perMs: 60_000 });
 */
export class Limits {
  readonly #calls: Calls;
  readonly #namespace: string;

  constructor(calls: Calls, namespace: string) {
    this.#calls = calls;
    this.#namespace = namespace;
  }

  /** Creates or changes a limit. Its counts and its pause stay, so a program can repeat the call at each start. */
  async set(name: string, changes: SharedLimitChanges, options: CallOptions = {}): Promise<Change> {
    const request = converted(() => {
      rejectUnknown('changes', changes, CHANGES);
      const { functions } = changes;
      if (functions !== undefined && !(Array.isArray(functions) && functions.length > 0))
        throw new TypeError('functions: expected a list that is not empty');
      return {
        ...this.#named(name, options),
        functions: functions?.map((fn) => requiredText('functions', functionName(fn))) ?? [],
        runningMax: toCount('running', changes.running),
        startsMax: toCount('starts', changes.starts),
        costMax: toCount('cost', changes.cost),
        defaultCost: toCount('defaultCost', changes.defaultCost),
        per: toDuration(changes.perMs),
        pause: toDuration(changes.pauseMs),
      };
    });
    return unary(this.#calls, QueueServiceService.setSharedLimit, request, options, 'repeatable');
  }

  /** Deletes a limit, and lets the jobs start that it holds. Rejects with NOT_FOUND. */
  async delete(name: string, options: CallOptions = {}): Promise<Change> {
    const request = converted(() => this.#named(name, options));
    return unary(this.#calls, QueueServiceService.deleteSharedLimit, request, options, 'consuming');
  }

  /** Returns the limits of the namespace, each with those of its functions that the caller may see. */
  async list(options: ReadOptions = {}): Promise<(SharedLimitInfo & { readonly functions: string[] })[]> {
    checkOptions(options, READ_OPTIONS);
    const limits = new Map<string, SharedLimitInfo & { functions: string[] }>();
    for (const { function: fn, sharedLimit: limit } of await new Queues(this.#calls, this.#namespace).list(
      options,
    ))
      if (limit)
        limits.set(limit.name, { ...limit, functions: [...(limits.get(limit.name)?.functions ?? []), fn] });
    return [...limits.values()];
  }

  #named(name: string, options: CallOptions): { namespace: string; name: string } {
    rejectUnknown('options', options, CALL_OPTIONS);
    return { namespace: this.#namespace, name: requiredText('name', name) };
  }
}
