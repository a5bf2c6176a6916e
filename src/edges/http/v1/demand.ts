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
