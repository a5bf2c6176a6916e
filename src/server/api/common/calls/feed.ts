/** The feed of ended jobs, for gRPC and plain HTTP. */
import { JobState } from '../../../../../proto/gen/gearmesh/v1/common.js';
import { JobFilter, type ListEndsRequest } from '../../../../../proto/gen/gearmesh/v1/job.js';
import type { FeedOptions } from '../../../../cluster/node/contract/call-options.js';
import type { FeedPosition, FeedQuery, NodeApi } from '../../../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import type { JobView } from '../../../../cluster/state/types.js';
import { checkFilter } from '../checks/job-filter.js';
import type { Checker } from '../checks/validate.js';
import { parsePageToken, toPageToken } from '../convert/revision.js';
import { DEFAULT_API_LIMITS, JOBS_PAGE_DEFAULT, JOBS_PAGE_MAX } from '../limits.js';

const END_STATES = [JobState.SUCCEEDED, JobState.FAILED, JobState.CANCELLED, JobState.EXPIRED];

/** A page of the feed. The edge decides how many of its jobs fit into an answer. */
export interface Ends {
  readonly jobs: readonly JobView[];
  readonly missed: number;
  /** The cursor of a job of this page, by its position. */
  cursorOf(at: number): string;
  /** The fields of an answer that has this many of the jobs. */
  after(count: number): { readonly cursor: string; readonly more: boolean };
}

/** Throws if the request is invalid. Each call of the result reads a page, by default after the cursor of the request. */
export function openFeed(
  api: NodeApi,
  checker: Checker,
  request: Omit<ListEndsRequest, 'wait' | 'view'>,
): (options: FeedOptions, cursor?: string) => Promise<Ends> {
  const namespace = checker.namespace('namespace', request.namespace);
  const filter = checkFilter(
    checker,
    namespace,
    '',
    JobFilter.create({ function: request.function || undefined, states: request.states }),
  );
  if (request.states.some((state) => !END_STATES.includes(state)))
    checker.add('states', 'must be among succeeded, failed, cancelled and expired');
  const pageSize = checker.count('page_size', request.pageSize, 0, JOBS_PAGE_MAX) || JOBS_PAGE_DEFAULT;
  checker.throwIfInvalid();
  const states = [...new Set(filter.states)].sort();
  const selection = { namespace, function: filter.function, states };
  const query = {
    ...selection,
    pageSize,
    budget: DEFAULT_API_LIMITS.listBudget,
  };
  return async (options, cursor = request.after) => {
    // A node without a cluster must not blame the cursor.
    if (api.clusterId === '') throw new GearmeshError('NO_LEADER');
    const scope = ['ends', api.clusterId, selection];
    const toCursor = ({ order, ends }: FeedPosition): string =>
      toPageToken(scope, `${order.toString(36)}.${ends.toString(36)}`);
    const after = parseCursor(scope, cursor);
    if (after === null) {
      checker.add(
        'after',
        'is no cursor of this cluster, namespace, function and states. A restore or recovery begins a new cluster',
      );
      throw checker.takeError();
    }
    const { missed, start, ends, present } = await api.listEnds({ ...query, after }, options);
    if (missed === null || (missed > 0 && !request.skipMissed)) throw missedError(missed, toCursor(start));
    return {
      jobs: ends.map(({ job }) => job),
      missed,
      cursorOf: (at) => toCursor(ends[at]!.position),
      after: (count) =>
        count === ends.length && present !== null
          ? { cursor: toCursor(present), more: false }
          : { cursor: toCursor(ends[count - 1]?.position ?? start), more: true },
    };
  };
}

function parseCursor(scope: readonly unknown[], cursor: string): FeedQuery['after'] | null {
  if (cursor === '') return 'start';
  if (cursor === 'start' || cursor === 'now') return cursor;
  const [, order, ends] =
    /^([0-9a-z]{1,10})\.([0-9a-z]{1,10})$/.exec(parsePageToken(scope, cursor) ?? '') ?? [];
  return ends === undefined ? null : { order: Number.parseInt(order!, 36), ends: Number.parseInt(ends, 36) };
}

function missedError(missed: number | null, cursor: string): GearmeshError {
  const what =
    missed === null
      ? 'a function was dropped, so ended jobs may be missing'
      : `${missed} ended ${missed === 1 ? 'job was' : 'jobs were'} deleted or retried before this read`;
  return new GearmeshError('WRONG_STATE', {
    message: `${what}. To continue without them, read after the cursor ${cursor}`,
    metadata: { missed: String(missed ?? 'unknown'), cursor },
  });
}
