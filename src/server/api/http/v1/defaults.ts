import type { QueueDefaults } from '../../../../../proto/gen/gearmesh/v1/queue.js';
import type { Complete } from '../../../../shared/common/fields.js';
import { fromQueue } from '../../../../shared/model/jobs/queue-convert.js';
import { defaultsJson } from '../../../../shared/model/json-shapes.js';
import { setQueueDefaults } from '../../common/calls/queue-defaults.js';
import { toQueue } from '../../common/convert/convert.js';
import { type Call, LATEST } from './call.js';
import { readRetry } from './job-fields.js';
import { changed, json, type Reply } from './responses.js';

/** Names of the defaults in gRPC, by their options. */
export const DEFAULT_FIELDS = {
  attempts: 'max_attempts',
  backoff: 'initial_backoff',
  'backoff-max': 'max_backoff',
  'backoff-multiplier': 'multiplier',
  'backoff-jitter': 'jitter',
  'run-timeout': 'run_timeout',
  keep: 'retention',
  'keep-failed': 'failed_retention',
  'on-failure': 'on_failure',
};

export const DEFAULTS_OPTIONS = [...Object.keys(DEFAULT_FIELDS), 'retry-for', 'at-most-once', 'clear'];

export async function getDefaults({ exchange, api, namespace, target }: Call): Promise<Reply> {
  const queue = await exchange.step((step) => api.getQueue(namespace, target, { ...LATEST, ...step }));
  return json(200, defaultsJson(fromQueue(toQueue(queue)).defaults));
}

export async function setDefaults({ exchange, api, options, namespace, target }: Call): Promise<Reply> {
  const defaults: Complete<QueueDefaults> = {
    ...readRetry(options),
    runTimeout: options.readDuration('run-timeout'),
    retention: options.readDuration('keep'),
    failedRetention: options.readDuration('keep-failed'),
    onFailure: options.read('on-failure'),
    retryFor: options.readDuration('retry-for'),
    atMostOnce: options.readFlag('at-most-once'),
  };
  if (
    defaults.maxAttempts !== undefined &&
    (defaults.retryFor || (defaults.atMostOnce && defaults.maxAttempts > 1))
  )
    options.add('attempts', 'cannot be combined with retry-for or at-most-once');
  const request = {
    namespace,
    function: target,
    defaults,
    clear: options.readChoices('clear', DEFAULT_FIELDS),
  };
  options.throwIfInvalid();
  return changed(await exchange.step((step) => setQueueDefaults(api, options, request, step)));
}
