import { PagedMap } from '../access/paged-map.js';
import { f64, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import type { Pages } from '../snapshot/page.js';

export const DRAINS_MAX = 10_000;
/** Keeps one namespace from using up `DRAINS_MAX`. */
export const NAMESPACE_DRAINS_MAX = 1_000;

/** The workers of a namespace with this name or host get no jobs. */
export interface Drain {
  readonly namespace: string;
  readonly name: string;
  readonly sinceWall: number;
}

export interface WorkerNames {
  readonly namespace: string;
  readonly name: string;
  /** As the worker has reported it; '': it has not. */
  readonly host: string;
}

/** The host in a name of the form HOST-PID or HOST:PID, which the SDKs choose by default; '' for any other name. */
export function hostInName(name: string): string {
  return /^(.+)[-:]\d+$/.exec(name)?.[1] ?? '';
}

export function hostOf({ name, host }: WorkerNames): string {
  return host || hostInName(name);
}

export function isNamed(worker: WorkerNames, namespace: string, name: string): boolean {
  return name !== '' && worker.namespace === namespace && (worker.name === name || hostOf(worker) === name);
}

export const drainKey = (namespace: string, name: string): string => `${namespace}\0${name}`;

export class DrainTable extends PagedMap<Drain> {
  constructor(pages: Pages) {
    super(pages, {
      kind: 'drains',
      keyOf: ({ namespace, name }) => drainKey(namespace, name),
      row: record({ namespace: text, name: text, sinceWall: f64 }),
    });
  }

  /** The drain of the worker's host, or else that of its name; null: it may get jobs. */
  of(worker: WorkerNames): Drain | null {
    if (this.size === 0) return null;
    const { namespace, name } = worker;
    return this.get(drainKey(namespace, hostOf(worker))) ?? this.get(drainKey(namespace, name));
  }
}
