import { QUOTA_KINDS, QUOTAS_MAX } from '../../../../cluster/state/quotas/types.js';
import { showBytes } from '../../../../shared/base/text/sizes.js';
import type { CliCommand } from '../../command.js';
import { namespacesCommand } from '../../commands/namespaces.js';
import { asFlags, countText, keysOf } from '../keys.js';
import { changedKeys, exists, isCreated, type Kind, needed, requireRoom } from '../kind.js';

const KEYS = keysOf(
  (context) => namespacesCommand(context).commands.find((one) => one.name() === 'limit') as CliCommand,
  { actions: ['lift'] },
);

export const QUOTA: Kind = {
  name: 'quota',
  keys: KEYS,
  place: ([namespace]) => ['namespaces', namespace, 'quota'],
  read: async ({ client, options }) =>
    (await client.namespaces.list(options)).map(({ name, quota }) => ({
      names: [name],
      values: Object.fromEntries(
        QUOTA_KINDS.map((kind) => [kind, countText(quota[kind], kind === 'bytes' ? showBytes : String)]),
      ),
    })),
  check(plan) {
    const used = plan.of(QUOTA).filter(({ before }) => exists(before)).length;
    requireRoom(
      plan,
      needed(plan, QUOTA).filter(isCreated),
      used,
      QUOTAS_MAX,
      'the number of namespaces with quotas',
    );
  },
  steps: (plan, { client, options }) =>
    needed(plan, QUOTA).map((change) => ({
      change,
      run: () =>
        client.namespaces.limit(change.names[0], asFlags(changedKeys(KEYS, change), change.after), options),
    })),
};
