import type { FlowApi } from '../../cluster/node/contract/flow.js';
import type { ReadOptions } from '../../cluster/node/contract/interface.js';
import type { Guard } from './guard.js';
import { readable } from './guarded-jobs.js';
import { notFound } from './refusals.js';

export function guardedFlow(guard: Guard): FlowApi {
  const { flow } = guard.node;
  const readKeys = <T>(
    namespace: string,
    fn: string,
    read: ReadOptions,
    fetch: () => Promise<T>,
  ): Promise<T> =>
    guard.read('readKeys', read, fetch, (found) => {
      readable(guard, 'readKeys', { namespace, function: fn }, notFound('function', fn));
      return found;
    });
  return {
    // A function without a grant is refused instead of hidden, because an unknown function has the demand 0.
    demand: async (namespace, functions, read) => {
      for (const fn of functions) await guard.admit('readQueues', read, { namespace, fn });
      const demand = await flow.demand(namespace, functions, read);
      for (const fn of functions)
        guard.judge.enforceAgain(guard.judge.check('readQueues', { namespace, fn }));
      return demand;
    },
    // Each function of a namespace is subject to its quotas, so a grant for any of them is enough.
    listNamespaces: (read) =>
      guard.read(
        'readQueues',
        read,
        () => flow.listNamespaces(read),
        (all) => all.filter(({ name }) => guard.judge.effective.inNamespace('readQueues', name)),
      ),
    listWorkers: (namespace, read) =>
      guard.read(
        'readWorkers',
        read,
        () => flow.listWorkers(namespace, read),
        (workers) => {
          const isVisible = guard.judge.effective.filter('readWorkers');
          return workers.flatMap((worker) => {
            if (isVisible(worker.namespace, '*')) return worker;
            const functions = worker.functions.filter((fn) => isVisible(worker.namespace, fn));
            return functions.length === 0 ? [] : { ...worker, functions };
          });
        },
      ),
    getKey: (namespace, fn, key, read) =>
      readKeys(namespace, fn, read, () => flow.getKey(namespace, fn, key, read)),
    listKeys: (query, read) =>
      readKeys(query.namespace, query.function, read, () => flow.listKeys(query, read)),
    topKeys: async (query, read) => {
      const { namespace, function: fn } = query;
      // A caller without the grant is refused by a cheap read, before all keys are scanned.
      if (!guard.judge.effective.allows('readKeys', namespace, fn)) {
        await readKeys(namespace, fn, read, () => guard.node.getQueue(namespace, fn, read));
      }
      return readKeys(namespace, fn, read, () => flow.topKeys(query, read));
    },
  };
}
