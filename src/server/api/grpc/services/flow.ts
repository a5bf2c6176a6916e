import {
  KeyOrder,
  type Limit,
  type ListKeysRequest,
  type ListKeysResponse,
  type SetKeyLimitsRequest,
  type SetKeyLimitsResponse,
  type SetQueueFlowRequest,
  type SetQueueFlowResponse,
} from '../../../../../proto/gen/gearmesh/v1/queue.js';
import type { TopKeysQuery } from '../../../../cluster/node/contract/flow.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import {
  type FlowLimit,
  KEY_PAUSE_MS_MAX,
  KEY_WEIGHT_MAX,
  type KeyChange,
  NO_LIMIT,
  RATE_PER_MS_MAX,
  RATE_PER_MS_MIN,
} from '../../../../cluster/state/types.js';
import { checkPageToken, nextPageToken, readOptions } from '../../common/checks/read-options.js';
import { Checker, invalid } from '../../common/checks/validate.js';
import { toKey } from '../../common/convert/flow-convert.js';
import { toRevision } from '../../common/convert/revision.js';
import type { Deps } from '../../common/deps.js';
import { KEYS_PAGE_DEFAULT, KEYS_PAGE_MAX } from '../../common/limits.js';
import type { Call } from '../transport/call.js';

const ORDERS: { readonly [order in KeyOrder]?: TopKeysQuery['order'] } = {
  [KeyOrder.WAITING]: 'waiting',
  [KeyOrder.RUNNING]: 'running',
  [KeyOrder.OLDEST]: 'oldest',
};

/** Returns only the values that the request sets. `startsMax` and `perMs` are always set together. */
function checkLimit(checker: Checker, field: string, limit: Limit | undefined): Partial<FlowLimit> {
  const { runningMax, startsMax, per } = limit ?? {};
  const hasRate = (startsMax ?? 0) > 0;
  if (hasRate && per === undefined) checker.add(`${field}.per`, 'is required if starts_max is above 0');
  if (!hasRate && per !== undefined) checker.add(`${field}.per`, 'requires a starts_max above 0');
  const perMs = hasRate ? checker.duration(`${field}.per`, per, RATE_PER_MS_MIN, RATE_PER_MS_MAX, 0) : 0;
  return {
    ...(runningMax === undefined ? {} : { runningMax }),
    ...(startsMax === undefined ? {} : { startsMax, perMs }),
  };
}

function isAllAbsent(fields: object): boolean {
  return Object.values(fields).every((value) => value === undefined);
}

export async function setQueueFlow(
  deps: Deps,
  request: SetQueueFlowRequest,
  call: Call,
): Promise<SetQueueFlowResponse> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const fn = checker.name('function', request.function);
  const all = checkLimit(checker, 'flow.all', request.flow?.all);
  const perKey = checkLimit(checker, 'flow.per_key', request.flow?.perKey);
  const { ordered, stopAfterFailure } = request.flow ?? {};
  if (checker.isValid && isAllAbsent({ ...all, ...perKey, ordered, stopAfterFailure })) {
    checker.add('flow', 'must have at least one value');
  }
  checker.throwIfInvalid();
  const needsOrder = (): GearmeshError => invalid('flow.stop_after_failure', 'requires ordered');
  if (stopAfterFailure === true && ordered === false) throw needsOrder();
  try {
    const change = { all, perKey, ordered, stopAfterFailure };
    const { revision } = await deps.api.change(
      'setQueueFlow',
      { namespace, fn, change },
      { signal: call.signal },
    );
    return { revision: toRevision(revision) };
  } catch (error) {
    // Only the state machine knows whether the queue is already ordered. All other values are valid.
    throw error instanceof GearmeshError && error.code === 'INVALID_FIELD' ? needsOrder() : error;
  }
}

export async function setKeyLimits(
  deps: Deps,
  request: SetKeyLimitsRequest,
  call: Call,
): Promise<SetKeyLimitsResponse> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const fn = checker.name('function', request.function);
  const key = checker.name('key', request.key);
  const { resetLimit, weight, pause } = request;
  const limit = request.limit && { ...NO_LIMIT, ...checkLimit(checker, 'limit', request.limit) };
  if (resetLimit && limit !== undefined) checker.add('reset_limit', 'cannot be combined with limit');
  const change: KeyChange = {
    limit: resetLimit ? null : limit,
    weight: weight === undefined ? undefined : checker.count('weight', weight, 1, KEY_WEIGHT_MAX),
    pauseMs: pause && checker.duration('pause', pause, 0, KEY_PAUSE_MS_MAX, 0),
  };
  if (isAllAbsent(change)) checker.add('limit', 'is required unless reset_limit, weight or pause is set');
  checker.throwIfInvalid();
  const { revision } = await deps.api.change(
    'setKeyLimits',
    { namespace, fn, key, change },
    { signal: call.signal },
  );
  return { revision: toRevision(revision) };
}

export async function listKeys(deps: Deps, request: ListKeysRequest, call: Call): Promise<ListKeysResponse> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const fn = checker.name('function', request.function);
  const key = checker.optionalName('key', request.key);
  if (KeyOrder[request.order] === undefined) checker.add('order', 'is not a known order');
  const order = ORDERS[request.order];
  const pageSize = checker.count('page_size', request.pageSize, 0, KEYS_PAGE_MAX) || KEYS_PAGE_DEFAULT;
  const read = readOptions(checker, request, call);
  const query = ['keys', namespace, fn, key, request.order];
  const after = checkPageToken(checker, query, request.pageToken);
  checker.throwIfInvalid();

  const { flow } = deps.api;
  if (key !== '') return { keys: [toKey(await flow.getKey(namespace, fn, key, read))], nextPageToken: '' };
  if (order !== undefined) {
    const top = await flow.topKeys({ namespace, function: fn, order, count: pageSize }, read);
    return { keys: top.map(toKey), nextPageToken: '' };
  }
  const budget = deps.limits.listBudget;
  const { keys, next } = await flow.listKeys({ namespace, function: fn, pageSize, after, budget }, read);
  return { keys: keys.map(toKey), nextPageToken: nextPageToken(query, next) };
}
