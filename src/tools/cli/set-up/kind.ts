/** What `apply` and `export` need to know about each kind of thing that a set-up file can declare. */
import type { Calls } from '../../../sdk/client/connection/calls.js';
import type { Client, ClusterSettings, GearmeshError, QueueInfo } from '../../../sdk/client/index.js';
import type { Path } from '../../../server/schedule-file/declaration.js';
import type { ExitName } from '../../../shared/base/exit-codes.js';
import type { DeclaredSchedule } from '../../../shared/model/schedules/schedule-types.js';
import type { Key, Values } from './keys.js';

/** The names that identify a thing within its kind. The first one is its namespace. */
export type Names = readonly [namespace: string, ...others: string[]];

/** A quota, queue, key, shared limit, schedule or grant, in a file or in a cluster. */
export interface Thing {
  readonly kind: Kind;
  readonly names: Names;
  readonly values: Values;
  /** Its place in the file; absent for a thing of the cluster. */
  readonly path?: Path;
  /** Only for a schedule. */
  readonly schedule?: DeclaredSchedule;
}

/** A thing that a file declares, or that its set has declared earlier. */
export type Wanted = Pick<Thing, 'names' | 'schedule'>;

/** A thing before and after an apply. It has no values while it does not exist. */
export interface Change {
  readonly kind: Kind;
  readonly names: Names;
  readonly present: Thing | undefined;
  readonly declared: Thing | undefined;
  readonly before: Values;
  readonly after: Values;
  /** Initially true if the values differ. `check` may correct it. */
  isNeeded: boolean;
}

export interface Cluster {
  readonly set: string;
  readonly client: Client;
  /** For calls in other namespaces than that of `client`. */
  readonly calls: Calls;
  readonly options: { readonly signal: AbortSignal };
  readonly queues: readonly QueueInfo[];
  readonly settings: ClusterSettings;
}

export interface Plan {
  /** Returns all things of a kind, also the unchanged ones. `complete` may ask only for earlier kinds. */
  of(kind: Kind): readonly Change[];
  find(kind: Kind, names: Names): Change | undefined;
  /** Reports why the apply cannot be done. `at`: the keys within the thing. */
  refuse(change: Change, at: Path, problem: string, exit?: ExitName): void;
}

/** One or more calls, after which the cluster is in a state from which a repetition continues. */
export interface Step {
  readonly change: Change;
  run(): Promise<unknown>;
}

export interface Kind {
  /** Stored in the records of sets: it must never change. */
  readonly name: string;
  readonly keys: readonly Key[];
  /** Default: the name of the kind, and the names after the namespace. */
  label?(names: Names): string;
  /** Returns the place of a thing in a file. */
  place(names: Names): readonly string[];
  /** Only if the place is a list: returns the item for a thing. */
  item?(thing: Thing): object;
  /** Returns the things of the cluster. It may leave out those that are not `wanted`; undefined stands for all. */
  read(cluster: Cluster, wanted: readonly Wanted[] | undefined): Promise<Omit<Thing, 'kind'>[]>;
  /** Adds the values that follow from the declared ones. */
  complete?(thing: Thing, plan: Plan): Values;
  /** The key without which a thing does not exist. */
  readonly essential?: string;
  /** Reports what the cluster would refuse. */
  check?(plan: Plan, cluster: Cluster): Promise<void> | void;
  steps(plan: Plan, cluster: Cluster): Step[];
}

export const exists = (values: Values): boolean => Object.values(values).some((text) => text !== undefined);

export const isCreated = ({ before, after }: Change): boolean => !exists(before) && exists(after);

export const needed = (plan: Plan, kind: Kind): Change[] => plan.of(kind).filter((one) => one.isNeeded);

export function labelOf({ kind, names }: Pick<Thing, 'kind' | 'names'>): string {
  return `${names[0]}: ${kind.label?.(names) ?? [kind.name, ...names.slice(1)].join(' ')}`;
}

/** Returns those keys whose values differ. A key that another one replaces is left out. */
export function changedKeys<K extends Key>(keys: readonly K[], { before, after }: Change): K[] {
  const isReplaced = ({ name, setting }: Key): boolean =>
    after[name] === undefined && keys.some((one) => one.setting === setting && after[one.name] !== undefined);
  return keys.filter((key) => before[key.name] !== after[key.name] && !isReplaced(key));
}

/** Reports the first of the additions that does not fit into a limit. */
export function requireRoom(
  plan: Plan,
  added: readonly Change[],
  used: number,
  max: number,
  limit: string,
  remedy = '',
): void {
  const change = added[Math.max(0, max - used)];
  if (change !== undefined)
    plan.refuse(change, [], `would exceed ${limit}, which is ${max}${remedy}`, 'LIMIT');
}

/** A removal that is retried after a lost answer finds nothing. */
export function ignoreNotFound(error: GearmeshError): void {
  if (error.reason !== 'NOT_FOUND') throw error;
}
