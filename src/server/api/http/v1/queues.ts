import { fromQueue } from '../../../../shared/model/jobs/queue-convert.js';
import { queueJson } from '../../../../shared/model/json-shapes.js';
import { toQueue } from '../../common/convert/convert.js';
import { type Call, LATEST } from './call.js';
import { json, type Reply } from './responses.js';

/** The read is linearizable, because an outdated 0 would make an autoscaler stop busy workers. */
export async function getDemand({ exchange, api, options, namespace }: Call): Promise<Reply> {
  const functions = [...new Set(options.readAll('function'))].map((name) => options.name('function', name));
  if (functions.length === 0) options.add('function', 'is required');
  options.throwIfInvalid();
  const demand = await exchange.step((step) => api.flow.demand(namespace, functions, { ...LATEST, ...step }));
  return json(200, { demand });
}

export async function getQueue({ exchange, api, namespace, target }: Call): Promise<Reply> {
  const queue = await exchange.step((step) => api.getQueue(namespace, target, { ...LATEST, ...step }));
  return json(200, queueJson(fromQueue(toQueue(queue))));
}
