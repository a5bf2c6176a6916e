import type { State } from '../state.js';
import { type Drain, drainKey, hostOf, type WorkerNames } from '../workers/drains.js';

/** The sessions and polls with one name and host. */
export interface WorkerView extends WorkerNames {
  /** `gone` stands for a drain that no worker matches, and has its name. */
  state: 'connected' | 'disconnected' | 'gone';
  functions: readonly string[];
  /** Jobs that it can hold at once, as far as its credit shows that. */
  slots: number;
  /** Jobs for which it has a lease, including reserved ones. */
  running: number;
  readonly recentFailures: number;
  /** True if a session of it gets no jobs for the moment, because it keeps failing. */
  resting: boolean;
  readonly drain: Drain | null;
}

/** The workers of a namespace (null: of all namespaces), in any order. `wall`: the present time. */
export function workerViews(state: State, namespace: string | null, wall: number): WorkerView[] {
  const views = new Map<string, WorkerView>();
  const add = (
    worker: WorkerNames,
    functions: readonly string[],
    status: WorkerView['state'],
  ): WorkerView => {
    const { namespace, name } = worker;
    const host = status === 'gone' ? '' : hostOf(worker);
    const key = `${namespace}\0${name}\0${host}`;
    const view = views.get(key) ?? {
      namespace,
      name,
      host,
      state: status,
      functions,
      slots: 0,
      running: 0,
      resting: false,
      recentFailures: state.workerFailures.count(namespace, name, wall),
      drain: status === 'gone' ? state.drains.get(drainKey(namespace, name)) : state.drains.of(worker),
    };
    if (view.functions !== functions) view.functions = [...new Set([...view.functions, ...functions])];
    if (status === 'connected') view.state = status;
    views.set(key, view);
    return view;
  };
  const isListed = (one: { readonly namespace: string }): boolean =>
    namespace === null || one.namespace === namespace;
  for (const session of state.sessions.all()) {
    if (!isListed(session)) continue;
    const functions = session.functions.map(({ name }) => name);
    const view = add(session, functions, session.isAttached ? 'connected' : 'disconnected');
    view.slots += Math.max(session.slots, session.reserves ? 1 : 0);
    view.running += session.held.size;
    view.resting ||= session.isResting;
  }
  for (const poller of state.pollers.all()) if (isListed(poller)) add(poller, poller.functions, 'connected');
  for (const drain of unmatchedDrains(state)) if (isListed(drain)) add({ ...drain, host: '' }, [], 'gone');
  return [...views.values()];
}

/** The drains whose workers have all left. */
export function unmatchedDrains({ drains, sessions, pollers }: State): Drain[] {
  if (drains.size === 0) return [];
  const matched = new Set<string>();
  for (const worker of [...sessions.all(), ...pollers.all()])
    for (const name of [worker.name, hostOf(worker)]) matched.add(drainKey(worker.namespace, name));
  return drains.all().filter(({ namespace, name }) => !matched.has(drainKey(namespace, name)));
}
