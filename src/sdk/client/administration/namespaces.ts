import { QueueServiceService } from '../../../../proto/gen/gearmesh/v1/queue.js';
import { converted, toCount } from '../../../shared/model/jobs/convert.js';
import { requiredText } from '../../../shared/model/jobs/job-rules.js';
import {
  CALL_OPTIONS,
  checkOptions,
  type Known,
  READ_OPTIONS,
  rejectUnknown,
} from '../../../shared/model/known-options.js';
import type { NamespaceInfo, QuotaAmounts } from '../../../shared/model/limit-types.js';
import type { CallOptions, Change, ReadOptions } from '../../../shared/model/types.js';
import { type Calls, unary } from '../connection/calls.js';
import { toRead } from '../connection/reads.js';

/** Changes of the quotas of a namespace. Absent fields keep their values, and 0 lifts a quota. */
export type QuotaChanges = { readonly [Kind in keyof QuotaAmounts]?: number | undefined };

const CHANGES: Known<QuotaChanges> = { jobs: true, bytes: true, functions: true, running: true };

/**
 * Management of the quotas of namespaces. Available as `client.namespaces`.
 *
 * @example
 * await client.namespaces.limit('ml', { jobs: 1_000_000, bytes: 20 * 2 ** 30, functions: 500, running: 200 });
 */
export class Namespaces {
  readonly #calls: Calls;

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  /** Changes the quotas of a namespace. Needs the role `admin` for the whole cluster. A quota below the use deletes and stops nothing. */
  async limit(namespace: string, changes: QuotaChanges, options: CallOptions = {}): Promise<Change> {
    const request = converted(() => {
      rejectUnknown('changes', changes, CHANGES);
      rejectUnknown('options', options, CALL_OPTIONS);
      const { bytes } = changes;
      if (bytes !== undefined && !(Number.isSafeInteger(bytes) && bytes >= 0))
        throw new RangeError(`bytes: expected a whole number of at least 0, not ${bytes}`);
      return {
        namespace: requiredText('namespace', namespace),
        jobs: toCount('jobs', changes.jobs),
        bytes,
        functions: toCount('functions', changes.functions),
        running: toCount('running', changes.running),
      };
    });
    return unary(this.#calls, QueueServiceService.setQuota, request, options, 'repeatable');
  }

  /** Returns the namespaces with functions or quotas in which the caller may read a queue, sorted by name. */
  async list(options: ReadOptions = {}): Promise<NamespaceInfo[]> {
    checkOptions(options, READ_OPTIONS);
    const found: NamespaceInfo[] = [];
    let pageToken = '';
    do {
      const page = await unary(
        this.#calls,
        QueueServiceService.listNamespaces,
        { ...toRead(options), pageToken },
        options,
        'read',
      );
      for (const { name, quota, used } of page.namespaces) found.push({ name, quota: quota!, used: used! });
      pageToken = page.nextPageToken;
    } while (pageToken !== '');
    return found;
  }
}
