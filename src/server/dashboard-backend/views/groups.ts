import { GearmeshError } from '../../../cluster/state/errors.js';
import type { ListedGroup } from '../../../cluster/state/inspect/types.js';
import {
  type AfterView,
  BULK_STATES,
  endOf,
  type GroupView,
  type Step,
} from '../../../cluster/state/types.js';
import { cut } from '../../../shared/base/text/phrases.js';
import type { ConditionRow, GroupDetail, GroupList, GroupRow, GroupsQuery, StepRow } from '../group-types.js';
import type { ListQuery } from '../view-types.js';
import { each, type Steps, type ViewContext } from './context.js';
import { accepts, DEFAULT_ROWS, finder, fitting, ROW_BYTES_MAX } from './lists.js';

const NAME_LENGTH = 80;
const FUNCTIONS_MAX = 20;

export function* groups({ core, audience }: ViewContext, query: GroupsQuery & ListQuery): Steps<GroupList> {
  const { namespace, parent, from = 0, rows: most = DEFAULT_ROWS } = query;
  const has = finder(query);
  const hasNested = Boolean(parent || query.find?.trim());
  const rows: GroupRow[] = [];
  let total = 0;
  const visit = (group: ListedGroup): void => {
    if ((group.parent !== null && !hasNested) || !accepts(namespace, group.namespace)) return;
    if (!accepts(query.state, group.state) || !audience.mayUseGroup('readJobs', group)) return;
    if (!has(group.text) && !has(group.options.name) && !group.functions.some(has)) return;
    if (++total <= from || rows.length === most) return;
    // Since the first step, the group may have been deleted, and its id used again.
    const view = core.group(group.namespace, group.text);
    if (view !== null && audience.mayUseGroup('readJobs', view)) rows.push(groupRow(view));
  };
  yield* each(
    core.inspector.groups(parent ? { namespace: namespace || 'default', id: parent } : undefined),
    visit,
  );
  return { rows: fitting(rows), total };
}

function groupRow(group: GroupView): GroupRow {
  const { id, namespace, name, state, abandoned, counts } = group;
  return {
    id,
    namespace,
    name,
    state,
    abandoned,
    counts,
    retrying: group.retrying,
    createdAt: group.createdWall,
    endedAt: group.finishedWall,
  };
}

export function groupDetail({ core, audience }: ViewContext, namespace: string, id: string): GroupDetail {
  const group = core.group(namespace, id, true);
  if (group === null || !audience.mayUseGroup('readJobs', group)) {
    throw new GearmeshError('NOT_FOUND', {
      message: `group ${id} not found; ended groups are deleted after their retention time`,
    });
  }
  const { parentId, functions, keep, failFast, idleTimeoutMs, retentionMs } = group;
  const mayCleanUp = group.steps.some(({ after }) => after.some(({ on }) => endOf(on) !== 'succeeded'));
  const detail: GroupDetail = {
    ...groupRow(group),
    parentId,
    functions: functions.slice(0, FUNCTIONS_MAX),
    functionCount: functions.length,
    keep,
    failFast,
    idleTimeoutMs,
    retentionMs,
    steps: stepRows(group.steps),
    asOf: { lastJob: core.lastJob, index: core.appliedIndex },
    actions: [
      ...(group.counts.failed > 0 ? audience.offer('operate', group, 'retry-members') : []),
      ...(group.finishedWall === 0 ? audience.offer('cancel', group, 'wind-down-group') : []),
      ...(group.finishedWall === 0 && mayCleanUp ? audience.offer('cancel', group, 'cancel-group') : []),
    ],
  };
  return Buffer.byteLength(JSON.stringify(detail)) <= ROW_BYTES_MAX ? detail : { ...detail, steps: [] };
}

function stepRows(steps: readonly Step[]): StepRow[] {
  const [jobs, nested] = [new Map<string, number>(), new Map<string, number>()];
  return steps.map((step, position) => {
    const isPending = step.after.some(({ state }) => state === 'open');
    const after = step.after.map(
      ({ isGroup, id, on }) => [(isGroup ? nested : jobs).get(id) ?? -1, on] as const,
    );
    const { errorCode, errorMessage } = step;
    const isRetrying =
      'group' in step
        ? step.group.retrying > 0
        : errorCode !== '' && BULK_STATES.cancel.includes(step.job.state);
    const shared = {
      name: cut(step.name, NAME_LENGTH),
      after,
      isPending,
      ...(isRetrying && { retryError: cut(`${errorCode}: ${errorMessage}`, 2 * NAME_LENGTH) }),
    };
    if ('group' in step) {
      nested.set(step.group.id, position);
      return { ...shared, group: groupRow(step.group) };
    }
    const { id, state } = step.job;
    jobs.set(id, position);
    return { ...shared, job: { id, state, error: { code: cut(errorCode, NAME_LENGTH) } } };
  });
}

export function conditionRow(context: ViewContext, namespace: string, after: AfterView): ConditionRow {
  const name = nameOf(context, namespace, after);
  return { ...after, name: name && cut(name, NAME_LENGTH) };
}

function nameOf(
  { core, audience }: ViewContext,
  namespace: string,
  { isGroup, id }: AfterView,
): string | null {
  if (isGroup) {
    const group = core.group(namespace, id);
    return group !== null && audience.mayUseGroup('readJobs', group) ? group.name : null;
  }
  const job = core.inspector.job(id);
  if (job === null || !audience.may('readJobs', job)) return null;
  return job.metadata.find(([name]) => name === 'step')?.[1] ?? job.function;
}
