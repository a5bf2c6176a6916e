import type { WorkerView } from '../../state/inspect/workers.js';
import type { KeyPage, KeyQuery, KeyView, NamespaceView } from '../../state/types.js';
import type { ReadOptions } from './call-options.js';

export type { WorkerView };

/** Selects the keys with the most waiting jobs, the most running jobs, or the oldest waiting job. */
export interface TopKeysQuery {
  readonly namespace: string;
  readonly function: string;
  readonly order: 'waiting' | 'running' | 'oldest';
  readonly count: number;
}

/** Reads demand, quotas, workers and keys. Reads of keys fail with NOT_FOUND if the function does not exist. */
export interface FlowApi {
  /** Sum of `QueueView.demand`. A function that does not exist counts as 0. */
  demand(namespace: string, functions: readonly string[], read: ReadOptions): Promise<number>;
  /** The namespaces with functions or quotas, in any order. */
  listNamespaces(read: ReadOptions): Promise<readonly NamespaceView[]>;
  /** The workers of a namespace (null: of all namespaces), and the drains without a worker, in any order. */
  listWorkers(namespace: string | null, read: ReadOptions): Promise<readonly WorkerView[]>;
  /** A key that is not in use has the default values. */
  getKey(namespace: string, fn: string, key: string, read: ReadOptions): Promise<KeyView>;
  listKeys(query: KeyQuery, read: ReadOptions): Promise<KeyPage>;
  /** Reads all keys of the function, over several turns of the event loop if they are many. */
  topKeys(query: TopKeysQuery, read: ReadOptions): Promise<readonly KeyView[]>;
}
