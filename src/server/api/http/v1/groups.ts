import type { ReadOptions } from '../../../../cluster/node/contract/interface.js';
import { GROUP_STATES, type GroupView } from '../../../../cluster/state/types.js';
import { doubledMs } from '../../../../shared/common/doubling.js';
import { fromGroup } from '../../../../shared/model/groups/group-convert.js';
import { groupJson } from '../../../../shared/model/json-shapes.js';
import { checkGroupName, createGroup as create, toGroup } from '../../common/calls/groups.js';
import { checkPageToken, fillPage, nextPageToken } from '../../common/checks/read-options.js';
import { DEFAULT_API_LIMITS, JOBS_PAGE_DEFAULT, JOBS_PAGE_MAX } from '../../common/limits.js';
import { admitWait, type Call, type Handler, LATEST } from './call.js';
import { throwWithOptionNames } from './options.js';
import { changed, json, type Reply } from './responses.js';

export const GROUP_OPTIONS = ['id', 'name', 'parent', 'keep', 'fail-fast', 'idle-timeout', 'retention'];

const STATES = Object.fromEntries(GROUP_STATES.map((state) => [state, state]));
/** Range of the pause between two local reads of a call that waits, milliseconds. */
const POLL_MS_MIN = 10;
const POLL_MS_MAX = 500;

/** The group passes through the conversions of gRPC and SDK, so that its JSON is that of the command line. */
function toGroupJson(group: GroupView): object {
  return groupJson(fromGroup(toGroup(group)));
}

export async function createGroup({ exchange, api, options, namespace }: Call): Promise<Reply> {
  const request = {
    namespace,
    groupId: options.optionalName('id', options.read('id') ?? api.newJobId()),
    name: options.read('name') ?? '',
    parentId: options.read('parent') ?? '',
    keep: options.readFlag('keep') ?? false,
    failFast: options.readFlag('fail-fast') ?? false,
    idleTimeout: options.readDuration('idle-timeout'),
    retention: options.readDuration('retention'),
  };
  options.throwIfInvalid();
  exchange.submittedId = request.groupId;
  const group = await exchange
    .step((step) => create(api, options, request, step))
    .catch(throwWithOptionNames);
  const query = namespace === 'default' ? '' : `?namespace=${encodeURIComponent(namespace)}`;
  return json(201, groupJson(fromGroup(group)), {
    Location: `groups/${encodeURIComponent(group.id)}${query}`,
  });
}

export function endGroup(action: 'close' | 'cancel'): Handler {
  return async ({ exchange, api, options, namespace, target: groupId }) => {
    const operation = action === 'cancel' && options.readFlag('clean-up') !== false ? 'windDown' : action;
    options.throwIfInvalid();
    const name = checkGroupName({ namespace, groupId });
    const { group } = await exchange.step((step) => api.change(`${operation}Group`, name, step));
    return json(200, toGroupJson(group));
  };
}

export async function deleteGroup({ exchange, api, namespace, target: groupId }: Call): Promise<Reply> {
  const name = checkGroupName({ namespace, groupId });
  return changed(await exchange.step((step) => api.change('deleteGroup', name, step)));
}

/** Answers with the group at its end, or after the option `wait` at the latest. */
export async function getGroup(call: Call): Promise<Reply> {
  const { exchange, api, namespace, target } = call;
  const endMs = exchange.clock.monotonicMs() + admitWait(call, 0);
  // The first read brings this node up to date.
  let read: ReadOptions = LATEST;
  for (let pauseMs = POLL_MS_MIN; ; pauseMs = doubledMs(pauseMs, 1, POLL_MS_MAX)) {
    const group = await exchange.step((step) => api.getGroup(namespace, target, { ...read, ...step }));
    const leftMs = endMs - exchange.clock.monotonicMs();
    if (group.finishedWall !== 0 || leftMs <= 0) return json(200, toGroupJson(group));
    await exchange.pause(Math.min(pauseMs, leftMs));
    // After a wait without an end, a node that has lost its leader must not answer with an old state.
    read = { ...LATEST, consistency: pauseMs >= leftMs ? 'linearizable' : 'eventual' };
  }
}

export async function listGroups({ exchange, api, options, namespace }: Call): Promise<Reply> {
  const filter = {
    namespace,
    states: options.readChoices('state', STATES),
    name: options.optionalName('name', options.read('name') ?? ''),
    parentId: options.optionalName('parent', options.read('parent') ?? ''),
  };
  const pageSize = options.readNumber('limit', 1, JOBS_PAGE_MAX) ?? JOBS_PAGE_DEFAULT;
  const query = ['groups', filter];
  const after = checkPageToken(options, query, options.read('page') ?? '');
  options.throwIfInvalid();
  const page = await exchange.step((step) =>
    api.listGroups({ ...filter, pageSize, after }, { ...LATEST, ...step }),
  );
  const asJson = { encode: (group: object) => ({ finish: () => Buffer.from(JSON.stringify(group)) }) };
  const [groups, next] = fillPage(page.groups, page.next, DEFAULT_API_LIMITS.pageBytes, asJson, toGroupJson);
  return json(200, { groups, next: nextPageToken(query, next) || null });
}
