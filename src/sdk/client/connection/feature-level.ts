import { randomUUID } from 'node:crypto';
import { Consistency } from '../../../../proto/gen/gearmesh/v1/common.js';
import { GroupServiceService, ListGroupsRequest } from '../../../../proto/gen/gearmesh/v1/group.js';
import { JobServiceService, type JobSpec, SignalJobRequest } from '../../../../proto/gen/gearmesh/v1/job.js';
import { ListKeysRequest, QueueServiceService } from '../../../../proto/gen/gearmesh/v1/queue.js';
import { AbortedError, GearmeshError, type Outcome, timedOut } from '../../../shared/model/errors.js';
import type { CallOptions } from '../../../shared/model/types.js';
import { settledWithin } from './backoff.js';
import { type Calls, unary } from './calls.js';

/** Error for a node of a release without a feature. A newer node below the feature's level also answers with WRONG_STATE. */
export function olderNodeError(
  need = 'keys, limits and cron schedules need feature level 4',
  outcome?: Outcome,
): GearmeshError {
  const message = `${need}, and the node runs an older release: upgrade all nodes`;
  return new GearmeshError('FAILED_PRECONDITION', 'WRONG_STATE', message, { outcome });
}

/** Returns `unary` for methods that older releases do not have. */
function unaryOfNewer(need?: string): typeof unary {
  return (...args) =>
    unary(...args).catch((error: GearmeshError) => {
      throw error.code === 'UNIMPLEMENTED' ? olderNodeError(need, error.outcome) : error;
    });
}

export const unaryOfLevel4 = unaryOfNewer();
export const unaryOfLevel5 = unaryOfNewer('this call needs feature level 5');
export const unaryOfLevel6 = unaryOfNewer('this call needs feature level 6');
export const unaryOfLevel7 = unaryOfNewer('this call needs feature level 7');
export const unaryOfLevel8 = unaryOfNewer('this call needs feature level 8');
export const unaryOfLevel10 = unaryOfNewer('this call needs feature level 10');

const unaryOfRules = unaryOfNewer(
  'debounce, throttle, idempotency keys, groups and after need feature level 5',
);

/** Returns the feature level that a submission needs. */
export function levelOf(spec: JobSpec): number {
  if (spec.unique !== undefined || spec.groupId !== '' || spec.after.length > 0) return 5;
  return spec.key === undefined ? 1 : 4;
}

/**
 * Checks that the cluster has a feature level before a request contains a field of that level. An older node would ignore the
 * field, and accept a job without its key or its rules. One success is enough: the level never decreases, and excludes older nodes.
 *
 * The check lists the keys of the function for level 4 and the groups for level 5, because a submitter may not be permitted to
 * read the status of the cluster.
 */
export class LevelCheck {
  readonly #calls: Calls;
  readonly #namespace: string;
  /** Unanswered calls: by function for level 4, and under null for level 5. Concurrent checks share them. */
  readonly #probes = new Map<string | null, Promise<void>>();
  #confirmed = 1;

  constructor(calls: Calls, namespace: string) {
    this.#calls = calls;
    this.#namespace = namespace;
  }

  isNeededFor(spec: JobSpec): boolean {
    return levelOf(spec) > this.#confirmed;
  }

  /** Resolves if a request for the function may be sent. Rejects with GearmeshError, whose outcome is NOT_APPLIED. */
  async require(
    fn: string,
    { timeoutMs = this.#calls.timeoutMs, signal }: CallOptions,
    level = 4,
  ): Promise<void> {
    if (level <= this.#confirmed) return;
    if ((await settledWithin(this.probe(fn, timeoutMs, level), timeoutMs, signal)) !== null) return;
    if (signal?.aborted) throw new AbortedError(signal, 'NOT_APPLIED');
    throw timedOut('the call', 'NOT_APPLIED', this.#calls.cursor.lastError);
  }

  /**
   * As `require`, for a caller that observes its own deadline and signal. The call lasts for at least the default time limit,
   * because later callers share it.
   */
  probe(fn: string, timeoutMs: number, level: number): Promise<void> {
    const subject = level === 4 ? fn : null;
    let probe = this.#probes.get(subject);
    if (probe === undefined) {
      const options = { timeoutMs: Math.max(timeoutMs, this.#calls.timeoutMs) };
      const call = subject === null ? this.#listGroups(options) : this.#listKeys(subject, options);
      probe = call.finally(() => this.#probes.delete(subject));
      this.#probes.set(subject, probe);
    }
    return probe;
  }

  /** As `require`, for level 6. No read of a submitter shows that level, so this signals a job that does not exist. */
  async requireLevel6(fn: string, feature: string, options: CallOptions): Promise<void> {
    if (this.#confirmed >= 6) return;
    const request = SignalJobRequest.create({
      namespace: this.#namespace,
      function: fn,
      uniqueKey: randomUUID(),
      name: 'level-check',
    });
    try {
      await unaryOfLevel6(this.#calls, JobServiceService.signalJob, request, options, 'read');
    } catch (cause) {
      const { code, reason } = cause as GearmeshError;
      if (reason === 'WRONG_STATE')
        throw new GearmeshError(code, reason, `${feature} needs feature level 6: upgrade the cluster`, {
          cause,
        });
      if (reason !== 'NOT_FOUND') throw cause;
    }
    this.#confirmed = 6;
  }

  get #query() {
    return { namespace: this.#namespace, pageSize: 1, consistency: Consistency.EVENTUAL };
  }

  async #listKeys(fn: string, options: CallOptions): Promise<void> {
    const request = ListKeysRequest.create({ ...this.#query, function: fn });
    try {
      await unaryOfLevel4(this.#calls, QueueServiceService.listKeys, request, options, 'read');
    } catch (error) {
      const { reason } = error as GearmeshError;
      // The request itself will be rejected for the same reason, with a more precise message.
      if (reason === 'INVALID_FIELD' || reason === 'PERMISSION_DENIED') return;
      if (reason !== 'NOT_FOUND') throw error;
    }
    this.#confirmed = Math.max(this.#confirmed, 4);
  }

  async #listGroups(options: CallOptions): Promise<void> {
    const request = ListGroupsRequest.create(this.#query);
    try {
      await unaryOfRules(this.#calls, GroupServiceService.listGroups, request, options, 'read');
    } catch (error) {
      if ((error as GearmeshError).reason === 'PERMISSION_DENIED') return;
      throw error;
    }
    this.#confirmed = Math.max(this.#confirmed, 5);
  }
}
