/** In each namespace, the schedules of a set-up are the set of schedules that has its name. */
import { JobView } from '../../../../../proto/gen/gearmesh/v1/common.js';
import {
  GetScheduleRequest,
  ListSchedulesRequest,
  ScheduleServiceService,
  type Schedule as WireSchedule,
} from '../../../../../proto/gen/gearmesh/v1/schedule.js';
import { unary } from '../../../../sdk/client/connection/calls.js';
import { allItems } from '../../../../sdk/client/connection/reads.js';
import type { AppliedSchedules, GearmeshError } from '../../../../sdk/client/index.js';
import { Schedules } from '../../../../sdk/client/schedules/schedules.js';
import { JobIdGenerator } from '../../../../sdk/client/submission/ulid.js';
import { SCHEDULES_PAGE_MAX } from '../../../../server/api/common/limits.js';
import {
  type Path,
  pathOfField,
  type Report,
  readSchedule,
} from '../../../../server/schedule-file/declaration.js';
import type { DeclaredSchedule } from '../../../../shared/model/schedules/schedule-types.js';
import { cliError } from '../../cluster/cluster-client.js';
import {
  type Change,
  type Cluster,
  exists,
  isCreated,
  type Kind,
  needed,
  type Plan,
  requireRoom,
  type Thing,
  type Wanted,
} from '../kind.js';
import { declarationOf, scheduleItem, scheduleValues } from './schedule-values.js';

const REFUSALS: readonly string[] = ['INVALID_FIELD', 'PAYLOAD_TOO_LARGE', 'LIMIT_REACHED', 'ID_REUSED'];

/** The name of the set is a part of the names, because each set has its own schedules. */
function thingOf(namespace: string, set: string, schedule: DeclaredSchedule): Thing {
  return {
    kind: SCHEDULE,
    names: [namespace, schedule.name, set],
    values: scheduleValues(schedule),
    schedule,
  };
}

export function readSchedules(
  value: unknown,
  path: Path,
  report: Report,
  namespace: string,
  set: string,
): Thing[] {
  let isValid = true;
  const schedule = readSchedule(value, path, (...mistake) => {
    isValid = false;
    report(...mistake);
  });
  try {
    return isValid ? [{ ...thingOf(namespace, set, schedule), path }] : [];
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    report([...path, 'payload'], error.message);
    return [];
  }
}

function apply(
  { calls, set, options }: Cluster,
  namespace: string,
  list: readonly DeclaredSchedule[],
  dryRun: boolean,
): Promise<AppliedSchedules> {
  const schedules = new Schedules(calls, new JobIdGenerator(), namespace);
  return schedules.apply(set, list, { ...options, dryRun, allowEmpty: true });
}

/** Returns the error if the cluster would refuse the list. */
function tryOut(
  cluster: Cluster,
  namespace: string,
  list: readonly DeclaredSchedule[],
): Promise<AppliedSchedules | GearmeshError> {
  return apply(cluster, namespace, list, true).catch((error: GearmeshError) => {
    if (!REFUSALS.includes(error.reason)) throw error;
    return error;
  });
}

/** A pause by hand does not change the declared value of `paused`. No call returns that value, but a dry run compares it. */
async function withDeclaredPauses(
  cluster: Cluster,
  namespace: string,
  list: readonly DeclaredSchedule[],
): Promise<DeclaredSchedule[]> {
  const inverted = list.map((one) => ({ ...one, paused: !one.paused }));
  const result = await tryOut(cluster, namespace, inverted);
  const matching = new Set(result instanceof Error ? [] : result.unchanged);
  return list.map((one, at) => (matching.has(one.name) ? inverted[at]! : one));
}

function byNamespace<T>(items: readonly T[], namespaceOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const group = groups.get(namespaceOf(item)) ?? [];
    groups.set(namespaceOf(item), group);
    group.push(item);
  }
  return groups;
}

/** The cluster replaces a set as a whole, so the list also has the schedules that stay without being declared. */
function setsOf(
  plan: Plan,
): { namespace: string; changes: Change[]; members: Change[]; list: DeclaredSchedule[] }[] {
  return [...byNamespace(plan.of(SCHEDULE), ({ names }) => names[0])].map(([namespace, changes]) => {
    const members = changes.filter(({ after }) => exists(after));
    return {
      namespace,
      changes,
      members,
      list: members.map((one) => (one.declared ?? one.present)!.schedule!),
    };
  });
}

/** Returns the schedules of all namespaces. `set`: only those of this set, and with their payloads. */
function listSchedules({ calls, options }: Cluster, set?: string): Promise<WireSchedule[]> {
  const view = set === undefined ? JobView.BASIC : JobView.FULL;
  const request = ListSchedulesRequest.create({
    allNamespaces: true,
    set,
    view,
    pageSize: SCHEDULES_PAGE_MAX,
  });
  return allItems(
    (pageToken) =>
      unary(calls, ScheduleServiceService.listSchedules, { ...request, pageToken }, options, 'read'),
    ({ schedules }) => schedules,
  );
}

export const countSchedules = async (cluster: Cluster): Promise<number> =>
  (await listSchedules(cluster)).length;

/** A new name takes over the schedule without a set that has its function and unique key. The set has not made that one. */
async function joining(
  cluster: Cluster,
  wanted: readonly Wanted[],
  members: readonly Thing[],
): Promise<Thing[]> {
  const known = new Set(members.map(({ names }) => names.join('\0')));
  const names = new Map<string, string>();
  for (const { names: all, schedule } of wanted)
    if (schedule?.uniqueKey && !known.has(all.join('\0')))
      names.set([all[0], schedule.function, schedule.uniqueKey].join('\0'), schedule.name);
  const things = [];
  for (const { namespace, id, set, job } of names.size === 0 ? [] : await listSchedules(cluster)) {
    const name = names.get([namespace, job?.function, job?.uniqueKey].join('\0'));
    if (name === undefined || set !== '') continue;
    const request = GetScheduleRequest.create({ namespace, scheduleId: id, view: JobView.FULL });
    const stored = await unary(
      cluster.calls,
      ScheduleServiceService.getSchedule,
      request,
      cluster.options,
      'read',
    );
    things.push(thingOf(namespace, cluster.set, { ...declarationOf(stored), name }));
  }
  return things;
}

export const SCHEDULE: Kind = {
  name: 'schedule',
  keys: [],
  label: ([, name]) => `schedule ${name}`,
  place: ([namespace]) => ['namespaces', namespace, 'schedules'],
  item: ({ schedule }) => scheduleItem(schedule!),
  async read(cluster, wanted = []) {
    const { set } = cluster;
    const members = [];
    for (const [namespace, list] of byNamespace(await listSchedules(cluster, set), (one) => one.namespace))
      for (const one of await withDeclaredPauses(cluster, namespace, list.map(declarationOf)))
        members.push(thingOf(namespace, set, one));
    return [...members, ...(await joining(cluster, wanted, members))];
  },
  async check(plan, cluster) {
    for (const { namespace, changes, members, list } of setsOf(plan)) {
      if (!changes.some((one) => one.declared ?? one.isNeeded)) continue;
      const result = await tryOut(cluster, namespace, list);
      if (!(result instanceof Error)) {
        // Only the cluster knows which spellings are equal.
        const unchanged = new Set(result.unchanged);
        for (const one of members) one.isNeeded = one.declared !== undefined && !unchanged.has(one.names[1]!);
        continue;
      }
      const { exit, message } = cliError(result);
      const [{ field = '', description = message } = {}] = result.violations;
      const [, position, ...keys] = pathOfField(field);
      const named = members.find(({ names }) => message.startsWith(`schedule ${JSON.stringify(names[1])}:`));
      const change = members[Number(position)] ?? named ?? changes.find((one) => one.isNeeded) ?? changes[0]!;
      plan.refuse(change, keys.slice(0, 1), description, exit);
    }
    // Each dry run knows only the additions of its own namespace.
    const added = needed(plan, SCHEDULE).filter(isCreated);
    if (new Set(added.map(({ names }) => names[0])).size < 2) return;
    const max = cluster.settings.schedulesMax ?? Number.POSITIVE_INFINITY;
    requireRoom(plan, added, await countSchedules(cluster), max, 'limits.schedules-max');
  },
  steps: (plan, cluster) =>
    setsOf(plan).flatMap(({ namespace, changes, list }) => {
      const change = changes.find((one) => one.isNeeded);
      return change ? [{ change, run: () => apply(cluster, namespace, list, false) }] : [];
    }),
};
