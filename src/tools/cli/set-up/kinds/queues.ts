/** The limits and defaults of queues, and the limits of their keys. */
import { toDefaults } from '../../../../sdk/client/administration/changes.js';
import { Queues } from '../../../../sdk/client/administration/queues.js';
import type { Limit, QueueInfo } from '../../../../sdk/client/index.js';
import { checkDefaults } from '../../../../server/api/common/calls/queue-defaults.js';
import { Checker } from '../../../../server/api/common/checks/validate.js';
import { KEYS_PAGE_MAX } from '../../../../server/api/common/limits.js';
import { changesOf, defaultsCommand, shownDefaults } from '../../commands/queue-defaults.js';
import { keyCommand, limitChangesOf, limitCommand, limitFields } from '../../commands/queue-limits.js';
import { duration } from '../../flags/values.js';
import { asFlags, countText, keysOf, rateText, type Values } from '../keys.js';
import { type Change, changedKeys, isCreated, type Kind, needed, type Plan, requireRoom } from '../kind.js';

const LIMIT_KEYS = keysOf(limitCommand);
const DEFAULT_KEYS = keysOf(defaultsCommand, {
  actions: ['reset', 'undeclare'],
  settings: { 'retry-for': 'attempts', 'at-most-once': 'attempts' },
});

function limitValues(limit: Required<Limit>, prefix = ''): Values {
  return { [`${prefix}running`]: countText(limit.running), [`${prefix}rate`]: rateText(limit) };
}

function queueValues(queue: QueueInfo): Values {
  const { flow, jobsMax, defaults } = queue;
  const isUniform = jobsMax.high === jobsMax.normal && jobsMax.low === jobsMax.normal;
  return {
    ...limitValues(flow.all),
    ...limitValues(flow.perKey, 'key-'),
    ordered: String(flow.ordered),
    'stop-after-failure': String(flow.stopAfterFailure),
    'jobs-max': isUniform ? countText(jobsMax.normal) : limitFields(queue)['jobs max'],
    ...Object.fromEntries(shownDefaults(defaults)),
    'at-most-once': String(defaults.atMostOnce ?? false),
  };
}

function checkQueue(plan: Plan, change: Change, hasDeclaredDefaults: boolean): void {
  const { after } = change;
  if (after['stop-after-failure'] && !after.ordered)
    plan.refuse(change, ['stop-after-failure'], 'needs "ordered: true"');
  if (after.backoff && after['backoff-max'] && duration(after.backoff) > duration(after['backoff-max']))
    plan.refuse(
      change,
      ['backoff-max'],
      `${after['backoff-max']} is shorter than the backoff ${after.backoff}`,
    );
  const handler = after['on-failure'];
  if (handler !== undefined && plan.find(QUEUE, [change.names[0], handler]) === undefined)
    plan.refuse(
      change,
      ['on-failure'],
      `the function ${handler} has no queue: check the name, or add "${handler}: {}" to the queues`,
      'NOT_FOUND',
    );
  for (const key of changedKeys(DEFAULT_KEYS, change)) {
    if (hasDeclaredDefaults) {
      const problem =
        'a program has declared defaults: remove them with "gearmesh queues defaults --undeclare"';
      plan.refuse(change, [key.name], problem, 'CONFLICT');
    }
    const checker = new Checker();
    checkDefaults(checker, change.names[1]!, toDefaults(defaultsOf([key], after)).defaults ?? {});
    for (const { description } of checker.takeError()?.violations ?? [])
      plan.refuse(change, [key.name], description);
  }
}

/** `--at-most-once` has no value that removes it, but `--attempts none` does. */
function defaultsOf(keys: typeof DEFAULT_KEYS, values: Values): ReturnType<typeof changesOf> {
  const isRemoved = keys.some(({ name }) => name === 'at-most-once' && values[name] === undefined);
  return changesOf({ ...(isRemoved && { attempts: 'none' }), ...asFlags<object>(keys, values) });
}

export const QUEUE: Kind = {
  name: 'queue',
  keys: [...LIMIT_KEYS, ...DEFAULT_KEYS],
  place: ([namespace, fn]) => ['namespaces', namespace, 'queues', fn!],
  read: async ({ queues }) =>
    queues.map((queue) => ({ names: [queue.namespace, queue.function], values: queueValues(queue) })),
  check(plan, { queues }) {
    const declaring = new Set(
      queues
        .filter((one) => one.declaredDefaults)
        .map((one) => plan.find(QUEUE, [one.namespace, one.function])),
    );
    for (const change of needed(plan, QUEUE)) checkQueue(plan, change, declaring.has(change));
  },
  steps: (plan, { calls, options }) =>
    needed(plan, QUEUE).map((change) => ({
      change,
      async run() {
        const [namespace, fn] = change.names;
        const queues = new Queues(calls, namespace);
        const limits = limitChangesOf(asFlags(changedKeys(LIMIT_KEYS, change), change.after));
        if (limits) await queues.limit(fn!, limits, options);
        const keys = changedKeys(DEFAULT_KEYS, change);
        if (keys.length > 0) await queues.setDefaults(fn!, defaultsOf(keys, change.after), options);
      },
    })),
};

/** For a key, "none" is a limit of its own: it exempts the key from `key-running` or `key-rate`. */
const KEY_KEYS = keysOf(keyCommand, {
  actions: ['reset-limits', 'pause', 'resume'],
  unset: { running: undefined, rate: undefined, weight: '1' },
});

export const KEY: Kind = {
  name: 'key',
  keys: KEY_KEYS,
  label: ([, fn, key]) => `queue ${fn}, key ${key}`,
  place: (names) => [...QUEUE.place(names), 'keys', names[2]!],
  async read({ calls, options, queues }, wanted) {
    const functions = wanted && new Set(wanted.map(({ names: [namespace, fn] }) => `${namespace}\0${fn}`));
    const things = [];
    for (const { namespace, function: fn, keys } of queues) {
      if (keys === 0 || functions?.has(`${namespace}\0${fn}`) === false) continue;
      const list = new Queues(calls, namespace).keys(fn, { ...options, pageSize: KEYS_PAGE_MAX });
      for await (const { key, limit, weight } of list) {
        const values = { ...(limit && limitValues(limit)), weight: String(weight) };
        things.push({ names: [namespace, fn, key] as const, values });
      }
    }
    return things;
  },
  /** The cluster stores both limits of a key or neither. */
  complete({ names: [namespace, fn], values }, plan) {
    if ((values.running ?? values.rate) === undefined) return values;
    const queue = plan.find(QUEUE, [namespace, fn!])?.after;
    return { running: queue?.['key-running'] ?? 'none', rate: queue?.['key-rate'] ?? 'none', ...values };
  },
  check(plan, { queues, settings }) {
    const added = needed(plan, KEY).filter((one) => one.present === undefined && isCreated(one));
    const used = queues.reduce((sum, { keys }) => sum + keys, 0);
    requireRoom(plan, added, used, settings.keysMax ?? Number.POSITIVE_INFINITY, 'limits.keys-max');
  },
  steps: (plan, { calls, options }) =>
    needed(plan, KEY).map((change) => ({
      change,
      run() {
        const [namespace, fn, key] = change.names;
        const values = { ...change.after, weight: change.after.weight ?? '1' };
        const { running, rate, weight } = asFlags<{ running: number; rate: Limit; weight: number }>(
          KEY_KEYS,
          values,
        );
        const limit = change.after.running === undefined ? null : { running, ...rate };
        return new Queues(calls, namespace).limitKey(fn!, key!, { limit, weight }, options);
      },
    })),
};
