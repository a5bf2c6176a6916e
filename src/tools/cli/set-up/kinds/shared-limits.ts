import { RATE_PER_MS_MAX, RATE_PER_MS_MIN } from '../../../../cluster/state/types.js';
import { Limits } from '../../../../sdk/client/administration/limits.js';
import { SHARED_FUNCTIONS_MAX } from '../../../../server/api/common/limits.js';
import { showMs } from '../../../../shared/base/time/durations.js';
import { setCommand } from '../../commands/limits.js';
import { duration } from '../../flags/values.js';
import { asFlags, countText, type Key, keysOf, type Values } from '../keys.js';
import { type Change, ignoreNotFound, type Kind, needed, type Plan, type Step } from '../kind.js';
import { NAME_SCHEMA, readNames } from '../names.js';

const FLAG_KEYS = keysOf(setCommand, { actions: ['pause', 'resume'], unset: { 'default-cost': '1' } });

const listText = (functions: readonly string[]): string => JSON.stringify([...new Set(functions)].sort());

export const functionsOf = ({ functions = '[]' }: Values): string[] => JSON.parse(functions);

const FUNCTIONS: Key = {
  name: 'functions',
  setting: 'functions',
  unset: undefined,
  schema: {
    description: 'All functions of the limit. A function can have only one shared limit.',
    type: 'array',
    items: NAME_SCHEMA,
    minItems: 1,
    maxItems: SHARED_FUNCTIONS_MAX,
  },
  read(section) {
    const { functions } = section.values;
    if (functions === undefined) return undefined;
    if (!Array.isArray(functions) || functions.length === 0 || functions.length > SHARED_FUNCTIONS_MAX)
      return section.problem('functions', `expected a list of 1 to ${SHARED_FUNCTIONS_MAX} functions`);
    return listText(readNames(functions, [...section.path, 'functions'], section.report));
  },
  written: (text) => JSON.parse(text),
};

function checkWindow(plan: Plan, change: Change): void {
  const { per, starts, cost } = change.after;
  const refuse = (problem: string): void => plan.refuse(change, ['per'], problem);
  if (per === undefined) {
    if (starts ?? cost) refuse('is required with starts or cost');
  } else if (!(starts ?? cost)) refuse('has no effect without starts or cost');
  else if (duration(per) < RATE_PER_MS_MIN || duration(per) > RATE_PER_MS_MAX)
    refuse(`expected ${showMs(RATE_PER_MS_MIN)} to ${showMs(RATE_PER_MS_MAX)}`);
}

const memberOf = ({ names: [namespace] }: Change, fn: string): string => `${namespace}\0${fn}`;

export const SHARED_LIMIT: Kind = {
  name: 'shared-limit',
  keys: [FUNCTIONS, ...FLAG_KEYS],
  essential: 'functions',
  place: ([namespace, name]) => ['namespaces', namespace, 'shared-limits', name!],
  async read({ queues }) {
    const things = new Map<string, { names: [string, string]; values: Values }>();
    for (const { namespace, function: fn, sharedLimit: limit } of queues) {
      if (limit === undefined) continue;
      const id = `${namespace}\0${limit.name}`;
      const values = {
        functions: listText([...functionsOf(things.get(id)?.values ?? {}), fn]),
        running: countText(limit.running),
        starts: countText(limit.starts),
        cost: countText(limit.cost),
        per: limit.perMs === 0 ? undefined : showMs(limit.perMs),
        'default-cost': String(limit.defaultCost),
      };
      things.set(id, { names: [namespace, limit.name], values });
    }
    return [...things.values()];
  },
  check(plan) {
    const holders = new Map<string, Change>();
    for (const change of plan.of(SHARED_LIMIT)) {
      if (change.isNeeded) checkWindow(plan, change);
      for (const fn of functionsOf(change.after)) {
        const holder = holders.get(memberOf(change, fn));
        holders.set(memberOf(change, fn), change);
        if (holder === undefined) continue;
        const [own, other] = change.isNeeded ? [change, holder] : [holder, change];
        const problem = `${fn} also has the shared limit ${other.names[1]}, and can have only one`;
        plan.refuse(own, ['functions'], problem, 'CONFLICT');
      }
    }
  },
  steps(plan, { calls, options }) {
    const changes = needed(plan, SHARED_LIMIT);
    const holders = new Map(
      changes.flatMap((one) => functionsOf(one.after).map((fn) => [memberOf(one, fn), one])),
    );
    const [releases, writes]: [Step[], Step[]] = [[], []];
    for (const change of changes) {
      const { names, before, after } = change;
      const [limits, name] = [new Limits(calls, names[0]), names[1]!];
      // A function must leave its limit before it can join another one.
      const kept = functionsOf(before).filter(
        (fn) => (holders.get(memberOf(change, fn)) ?? change) === change,
      );
      if (after.functions === undefined || (kept.length === 0 && before.functions !== undefined))
        releases.push({ change, run: () => limits.delete(name, options).catch(ignoreNotFound) });
      else if (kept.length < functionsOf(before).length)
        releases.push({ change, run: () => limits.set(name, { functions: kept }, options) });
      if (after.functions === undefined) continue;
      const values = { ...after, per: after.per ?? '0', 'default-cost': after['default-cost'] ?? '1' };
      const { per, ...counts } = asFlags<{ per: number }>(FLAG_KEYS, values);
      const all = { ...counts, perMs: per || undefined, functions: functionsOf(after) };
      writes.push({ change, run: () => limits.set(name, all, options) });
    }
    return [...releases, ...writes];
  },
};
