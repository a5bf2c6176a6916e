import type {
  DeclareQueueDefaultsRequest,
  QueueDefaults as ProtoDefaults,
  SetQueueDefaultsRequest,
} from '../../../../../proto/gen/gearmesh/v1/queue.js';
import type { Duration } from '../../../../../proto/gen/google/protobuf/duration.js';
import type { CallOptions, ChangeResult, NodeApi } from '../../../../cluster/node/contract/interface.js';
import { hasOrderedBackoffs, isSet } from '../../../../cluster/state/defaults.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import {
  AT_MOST_ONCE,
  DEFAULT_NAMES,
  type DefaultName,
  type QueueDefaults,
} from '../../../../cluster/state/types.js';
import type { Checker } from '../checks/validate.js';
import { ATTEMPTS_MAX, DURATION_MS_MAX, MULTIPLIER_MAX } from '../limits.js';

/** Names of the defaults in the API. */
const FIELDS: Readonly<Record<DefaultName, string>> = {
  maxAttempts: 'max_attempts',
  initialBackoffMs: 'initial_backoff',
  maxBackoffMs: 'max_backoff',
  multiplierPermille: 'multiplier',
  jitterPermille: 'jitter',
  runTimeoutMs: 'run_timeout',
  retentionMs: 'retention',
  failedRetentionMs: 'failed_retention',
  onFailure: 'on_failure',
};

function checkAttempts(checker: Checker, given: Partial<ProtoDefaults>, field: string): QueueDefaults {
  const { maxAttempts, retryFor } = given;
  if (given.atMostOnce || maxAttempts === AT_MOST_ONCE) {
    if (retryFor !== undefined) checker.add('retry_for', 'cannot be combined with at_most_once');
    return { maxAttempts: 1, atMostOnce: true };
  }
  if (retryFor !== undefined)
    return { retryForMs: checker.duration('retry_for', retryFor, 1, DURATION_MS_MAX, 0) };
  return maxAttempts === undefined ? {} : { maxAttempts: checker.count(field, maxAttempts, 1, ATTEMPTS_MAX) };
}

/** Checks the defaults of the function `fn`. `fields` has the names for errors. */
export function checkDefaults(
  checker: Checker,
  fn: string,
  given: Partial<ProtoDefaults>,
  fields = FIELDS,
): QueueDefaults {
  const { multiplier, jitter, onFailure } = given;
  if (onFailure === fn) checker.add(fields.onFailure, 'must be another function');
  const duration = (name: DefaultName, value: Duration | undefined, min: number): number | undefined =>
    value && checker.duration(fields[name], value, min, DURATION_MS_MAX, 0);
  return {
    ...checkAttempts(checker, given, fields.maxAttempts),
    initialBackoffMs: duration('initialBackoffMs', given.initialBackoff, 1),
    maxBackoffMs: duration('maxBackoffMs', given.maxBackoff, 1),
    multiplierPermille:
      multiplier === undefined
        ? undefined
        : checker.permille(fields.multiplierPermille, multiplier, 1, MULTIPLIER_MAX),
    jitterPermille: jitter === undefined ? undefined : checker.permille(fields.jitterPermille, jitter, 0, 1),
    runTimeoutMs: duration('runTimeoutMs', given.runTimeout, 1),
    retentionMs: duration('retentionMs', given.retention, 0),
    failedRetentionMs: duration('failedRetentionMs', given.failedRetention, 0),
    ...(onFailure !== undefined && { onFailure: checker.name(fields.onFailure, onFailure) }),
  };
}

/** Checks and applies a change of the defaults of a function, for gRPC and plain HTTP. */
export async function setQueueDefaults(
  api: NodeApi,
  checker: Checker,
  request: SetQueueDefaultsRequest,
  call: CallOptions,
): Promise<ChangeResult> {
  const namespace = checker.namespace('namespace', request.namespace);
  const fn = checker.name('function', request.function);
  checker.within('defaults');
  const defaults = checkDefaults(checker, fn, request.defaults ?? {});
  checker.within('');
  const clear = DEFAULT_NAMES.filter((name) => request.clear.includes(FIELDS[name]));
  const fields = Object.values(FIELDS);
  if (request.clear.some((field) => !fields.includes(field)))
    checker.add('clear', `must be among ${fields.join(', ')}`);
  else if (clear.some((name) => isSet(defaults, name)))
    checker.add('clear', 'names a field that is also set');
  else if (clear.length === 0 && !DEFAULT_NAMES.some((name) => isSet(defaults, name)))
    checker.add('defaults', 'must have at least one value');
  checker.throwIfInvalid();
  try {
    return await api.change('setQueueDefaults', { namespace, fn, defaults, clear }, call);
  } catch (error) {
    // Only the state machine has both backoffs. All other values are valid.
    if (!(error instanceof GearmeshError && error.code === 'INVALID_FIELD')) throw error;
    checker.within('defaults');
    checker.add('max_backoff', 'would be shorter than initial_backoff');
    throw checker.takeError();
  }
}

/** Checks and stores the options of a definition. `overridden` has the names of the API. */
export async function declareQueueDefaults(
  api: NodeApi,
  checker: Checker,
  request: DeclareQueueDefaultsRequest,
  call: CallOptions,
): Promise<{ revision: number; overridden: string[] }> {
  const namespace = checker.namespace('namespace', request.namespace);
  const fn = checker.name('function', request.function);
  checker.within('defaults');
  const defaults = request.defaults === undefined ? null : checkDefaults(checker, fn, request.defaults);
  if (defaults?.onFailure !== undefined)
    checker.add('on_failure', 'cannot be declared: use SetQueueDefaults, or WorkerPolicy');
  if (defaults !== null && !hasOrderedBackoffs(defaults))
    checker.add('max_backoff', 'is shorter than initial_backoff');
  checker.throwIfInvalid();
  const { revision, overridden } = await api.change(
    'declareQueueDefaults',
    { namespace, fn, defaults },
    call,
  );
  return { revision, overridden: overridden.map((name) => FIELDS[name]) };
}
