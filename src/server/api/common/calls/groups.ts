import { JobState as ProtoJobState } from '../../../../../proto/gen/gearmesh/v1/common.js';
import {
  type CreateGroupRequest,
  Group,
  type ListGroupsRequest,
  type ListGroupsResponse,
  GroupState as ProtoState,
  type Step as ProtoStep,
} from '../../../../../proto/gen/gearmesh/v1/group.js';
import type { CallOptions, NodeApi } from '../../../../cluster/node/contract/interface.js';
import {
  GROUP_RETENTION_MS_MIN,
  GROUP_STATES,
  type GroupState,
  type GroupView,
  IDLE_TIMEOUT_MS,
  type Step,
} from '../../../../cluster/state/types.js';
import type { Complete } from '../../../../shared/common/fields.js';
import { checkPageToken, fillPage, nextPageToken, readOptions } from '../checks/read-options.js';
import { Checker } from '../checks/validate.js';
import { toAfter } from '../convert/after-convert.js';
import { STATES } from '../convert/convert.js';
import { toRevision } from '../convert/revision.js';
import { toDuration, toDurationIfSet, toTimestamp, toTimestampIfSet } from '../convert/time.js';
import type { Cancellable, Deps } from '../deps.js';
import { DURATION_MS_MAX, JOBS_PAGE_DEFAULT, JOBS_PAGE_MAX } from '../limits.js';

const PROTO_STATES: { readonly [state in GroupState]: ProtoState } = {
  open: ProtoState.OPEN,
  closed: ProtoState.CLOSED,
  succeeded: ProtoState.SUCCEEDED,
  failed: ProtoState.FAILED,
  cancelled: ProtoState.CANCELLED,
};

/** `src/server/access` narrows the reach. */
export function checkGroupName(
  request: { readonly namespace: string; readonly groupId: string },
  checker = new Checker(),
): { namespace: string; id: string; reach: null } {
  const namespace = checker.namespace('namespace', request.namespace);
  const id = checker.name('group_id', request.groupId);
  checker.throwIfInvalid();
  return { namespace, id, reach: null };
}

export async function createGroup(
  api: NodeApi,
  checker: Checker,
  request: CreateGroupRequest,
  call: CallOptions,
): Promise<Group> {
  const parentId = checker.optionalName('parent_id', request.parentId);
  const options = {
    name: checker.optionalName('name', request.name),
    keep: request.keep,
    failFast: request.failFast,
    idleTimeoutMs: checker.duration(
      'idle_timeout',
      request.idleTimeout,
      1_000,
      DURATION_MS_MAX,
      IDLE_TIMEOUT_MS,
    ),
    retentionMs: checker.duration('retention', request.retention, GROUP_RETENTION_MS_MIN, DURATION_MS_MAX, 0),
    fingerprint: checker.optionalName('fingerprint', request.fingerprint ?? '') || undefined,
  };
  const name = checkGroupName({ ...request, groupId: request.groupId || api.newJobId() }, checker);
  return toGroup((await api.change('createGroup', { ...name, parentId, options }, call)).group);
}

export async function listGroups(
  deps: Deps,
  request: ListGroupsRequest,
  call: Cancellable,
): Promise<ListGroupsResponse> {
  const checker = new Checker();
  const filter = {
    namespace: checker.namespace('namespace', request.namespace),
    states: GROUP_STATES.filter((state) => request.states.includes(PROTO_STATES[state])),
    name: checker.optionalName('name', request.name),
    parentId: checker.optionalName('parent_id', request.parentId),
  };
  if (filter.states.length < new Set(request.states).size)
    checker.add('states', 'contains a value that is not a state of a group');
  const pageSize = checker.count('page_size', request.pageSize, 0, JOBS_PAGE_MAX) || JOBS_PAGE_DEFAULT;
  const query = ['groups', filter];
  const after = checkPageToken(checker, query, request.pageToken);
  const read = readOptions(checker, request, call);
  checker.throwIfInvalid();
  const page = await deps.api.listGroups({ ...filter, pageSize, after }, read);
  const [groups, next] = fillPage(page.groups, page.next, deps.limits.pageBytes, Group, toGroup);
  return { groups, nextPageToken: nextPageToken(query, next) };
}

export function toGroup(group: GroupView): Complete<Group> {
  return {
    id: group.id,
    namespace: group.namespace,
    name: group.name,
    parentId: group.parentId,
    state: PROTO_STATES[group.state],
    counts: { ...group.counts },
    retrying: group.retrying,
    functions: [...group.functions],
    keep: group.keep,
    failFast: group.failFast,
    idleTimeout: toDuration(group.idleTimeoutMs),
    retention: toDurationIfSet(group.retentionMs),
    abandoned: group.abandoned,
    createdAt: toTimestamp(group.createdWall),
    finishedAt: toTimestampIfSet(group.finishedWall),
    revision: toRevision(group.revision),
    steps: group.steps.map(toStep),
  };
}

function toStep(step: Step): ProtoStep {
  const job = 'job' in step ? step.job : null;
  return {
    name: step.name,
    jobId: job?.id ?? '',
    state: job === null ? ProtoJobState.UNSPECIFIED : STATES[job.state],
    errorCode: step.errorCode,
    errorMessage: step.errorMessage,
    group: 'group' in step ? toGroup(step.group) : undefined,
    after: step.after.map(toAfter),
  };
}
