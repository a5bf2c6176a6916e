import type {
  DeleteSharedLimitRequest,
  DeleteSharedLimitResponse,
  SetSharedLimitRequest,
  SetSharedLimitResponse,
} from '../../../../../proto/gen/gearmesh/v1/queue.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { KEY_PAUSE_MS_MAX, RATE_PER_MS_MAX, RATE_PER_MS_MIN } from '../../../../cluster/state/types.js';
import { Checker, invalid } from '../../common/checks/validate.js';
import { toRevision } from '../../common/convert/revision.js';
import type { Deps } from '../../common/deps.js';
import { SHARED_FUNCTIONS_MAX } from '../../common/limits.js';
import type { Call } from '../transport/call.js';

export async function setSharedLimit(
  { api }: Deps,
  request: SetSharedLimitRequest,
  { signal }: Call,
): Promise<SetSharedLimitResponse> {
  const checker = new Checker();
  const { functions, runningMax, startsMax, costMax, defaultCost, per, pause } = request;
  if (functions.length > SHARED_FUNCTIONS_MAX)
    checker.add('functions', `has more than ${SHARED_FUNCTIONS_MAX} elements`);
  else for (const [i, fn] of functions.entries()) checker.name(`functions[${i}]`, fn);
  const perMs = per && checker.duration('per', per, RATE_PER_MS_MIN, RATE_PER_MS_MAX, 0);
  const pauseMs = pause && checker.duration('pause', pause, 0, KEY_PAUSE_MS_MAX, 0);
  const change = { runningMax, startsMax, costMax, defaultCost, perMs };
  const named = checkNamed(checker, request);
  try {
    const { revision } = await api.change(
      'setSharedLimit',
      { ...named, functions, change, pauseMs },
      { signal },
    );
    return { revision: toRevision(revision) };
  } catch (error) {
    // Only the state machine knows whether the limit already has a window. All other values are valid.
    const lacksWindow = error instanceof GearmeshError && error.code === 'INVALID_FIELD';
    throw lacksWindow ? invalid('per', 'is required for a limit on starts or cost') : error;
  }
}

export async function deleteSharedLimit(
  { api }: Deps,
  request: DeleteSharedLimitRequest,
  { signal }: Call,
): Promise<DeleteSharedLimitResponse> {
  const { revision } = await api.change('deleteSharedLimit', checkNamed(new Checker(), request), { signal });
  return { revision: toRevision(revision) };
}

/** Throws all violations. */
function checkNamed(
  checker: Checker,
  request: DeleteSharedLimitRequest,
): DeleteSharedLimitRequest & { reach: null } {
  const namespace = checker.namespace('namespace', request.namespace);
  const name = checker.name('name', request.name);
  checker.throwIfInvalid();
  return { namespace, name, reach: null };
}
