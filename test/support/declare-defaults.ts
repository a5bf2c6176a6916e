import { DeclareQueueDefaultsRequest, QueueServiceService } from '../../proto/gen/gearmesh/v1/queue.js';
import { toDefaults } from '../../src/sdk/client/administration/changes.js';
import type { QueueDefaults } from '../../src/sdk/client/index.js';
import { rawCall } from './raw.js';
import { WAIT_MS } from './real-cluster.js';

/** Declares the defaults of a function, as the SDKs of release 0.8.0 do. */
export function declareDefaults(endpoint: string, fn: string, values: QueueDefaults, namespace = '') {
  const { defaults } = toDefaults(values);
  const request = DeclareQueueDefaultsRequest.fromPartial({ namespace, function: fn, defaults });
  return rawCall(endpoint, QueueServiceService.declareQueueDefaults, request, WAIT_MS);
}
