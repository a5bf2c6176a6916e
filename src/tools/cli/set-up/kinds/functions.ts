/** A value that names a function creates its queue, which counts against the limits on functions. */
import { type Change, type Cluster, exists, needed, type Plan, requireRoom } from '../kind.js';
import { KEY, QUEUE } from './queues.js';
import { QUOTA } from './quotas.js';
import { functionsOf, SHARED_LIMIT } from './shared-limits.js';

/** Returns, for each new queue, the change that creates it. */
function creators(plan: Plan): Change[] {
  const found = new Map<string, Change>();
  for (const kind of [QUEUE, KEY, SHARED_LIMIT]) {
    for (const change of needed(plan, kind).filter(({ after }) => exists(after))) {
      const {
        names: [namespace, name],
        after,
      } = change;
      for (const fn of kind === SHARED_LIMIT ? functionsOf(after) : [name, after['on-failure']]) {
        const id = `${namespace}\0${fn}`;
        if (fn !== undefined && !found.has(id) && !plan.find(QUEUE, [namespace, fn])?.present)
          found.set(id, change);
      }
    }
  }
  return [...found.values()];
}

export function checkFunctions(plan: Plan, { queues, settings }: Cluster): void {
  const added = creators(plan);
  requireRoom(
    plan,
    added,
    queues.length,
    settings.functionsMax ?? Number.POSITIVE_INFINITY,
    'limits.functions-max',
  );
  for (const {
    names: [namespace],
    after,
  } of plan.of(QUOTA)) {
    if (after.functions === undefined) continue;
    const own = added.filter(({ names }) => names[0] === namespace);
    const used = queues.filter((one) => one.namespace === namespace).length;
    requireRoom(
      plan,
      own,
      used,
      Number(after.functions),
      `the quota of ${namespace} on functions`,
      ': raise it in the file, or drop unused queues',
    );
  }
}
