import { errorSignature, exactSignature } from '../../../cluster/state/jobs/error-signature.js';
import type { FailureGroup } from '../../../cluster/state/types.js';
import { cut } from '../../../shared/base/text/phrases.js';
import type { FailureAction, FailureList, FailureRow, Query } from '../view-types.js';
import { each, type Steps, type ViewContext } from './context.js';
import { accepts, DEFAULT_ROWS, finder, fitting } from './lists.js';

const MESSAGE_LENGTH = 300;

export function* failures(context: ViewContext, query: Query & { view: 'failures' }): Steps<FailureList> {
  const { core, board, audience } = context;
  const { from = 0, rows = DEFAULT_ROWS } = query;
  const isVisible = audience.filter('readJobs');
  const among = (namespace: string, fn: string): boolean =>
    accepts(query.namespace, namespace) && accepts(query.function, fn) && isVisible(namespace, fn);
  let evicted = 0;
  yield* each(board.functions.all, (fn) => {
    const { failedEvicted } = fn.queue.totals;
    if (failedEvicted > 0 && among(fn.namespace, fn.function)) evicted += failedEvicted;
  });
  // No yield follows, because the counts and `asOf` must belong to the same state.
  const groups = core.failureGroups(among).filter(groupTest(context, query));
  return {
    rows: fitting(groups.slice(from, from + rows).map((group) => failureRow(context, group))),
    total: groups.length,
    jobs: groups.reduce((sum, group) => sum + group.jobs, 0),
    unacknowledged: groups.reduce((sum, group) => sum + group.unacknowledged, 0),
    evicted,
    asOf: { lastJob: core.lastJob, index: core.appliedIndex },
  };
}

function groupTest(
  { core, audience }: ViewContext,
  query: Query & { view: 'failures' },
): (group: FailureGroup) => boolean {
  if (query.job === undefined) {
    const has = finder(query);
    return (group) => has(group.function) || has(group.signature) || has(group.message);
  }
  const job = core.inspector.job(query.job);
  if (job?.state !== 'failed' || job.error === null || !audience.may('readJobs', job)) return () => false;
  const signature = exactSignature(errorSignature(job.error));
  return (group) =>
    group.signature === signature && group.function === job.function && group.namespace === job.namespace;
}

function failureRow({ audience }: ViewContext, group: FailureGroup): FailureRow {
  const { namespace, function: fn, signature, jobs, unacknowledged, exampleId } = group;
  const actions: FailureAction[] =
    unacknowledged > 0
      ? ['retry-failures', 'acknowledge-failures', 'delete-failures']
      : ['retry-failures', 'delete-failures'];
  return {
    namespace,
    function: fn,
    signature,
    jobs,
    unacknowledged,
    firstAt: group.firstWall,
    lastAt: group.lastWall,
    error: { code: group.code, message: cut(group.message, MESSAGE_LENGTH) },
    exampleId,
    actions: audience.offer('operate', group, ...actions),
  };
}
