import { InvalidArgumentError, Option } from 'commander';
import { QUOTA_BYTES_MAX, QUOTA_KINDS, type QuotaKind } from '../../../cluster/state/types.js';
import type { Client, NamespaceInfo } from '../../../sdk/client/index.js';
import { roughSize } from '../../../shared/base/text/phrases.js';
import { parseBytes } from '../../../shared/base/text/sizes.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson, printNotice, table } from '../context.js';
import { countLimit, ifAnyGiven } from '../flags/values.js';

type LimitFlags = ClusterFlags & { readonly [Kind in QuotaKind]?: number } & { readonly lift?: boolean };

const LIFTED = { jobs: 0, bytes: 0, functions: 0, running: 0 };

export function namespacesCommand(context: CliContext): CliCommand {
  const list = addClusterFlags(
    command('list', 'List the namespaces that you may read, with their quotas and their use.'),
    { namespace: false },
  )
    .example('gearmesh namespaces list', 'Show how much of each quota is used')
    .action((flags: ClusterFlags) => withClient(context, flags, (client) => show(context, flags, client)));
  return command('namespaces', 'Manage the quotas of namespaces.')
    .example('gearmesh namespaces list', 'List the namespaces')
    .addCommand(list)
    .addCommand(limitCommand(context));
}

function limitCommand(context: CliContext): CliCommand {
  const limit = command(
    'limit',
    'Change the quotas of a namespace. Values without a flag stay, and "none" lifts one. Needs the role admin for the whole cluster.',
  )
    .argument('<namespace>', 'Name of the namespace. It need not have jobs.')
    .option('--jobs <N>', 'Maximum number of unfinished jobs and unacknowledged failures.', countLimit)
    .option(
      '--bytes <SIZE>',
      'Maximum size of their payloads, of those of schedules, and of all large payloads and results, e.g. 20GiB.',
      sizeLimit,
    )
    .option('--functions <N>', 'Maximum number of functions.', countLimit)
    .option('--running <N>', 'Maximum number of running jobs, in all functions together.', countLimit)
    .addOption(new Option('--lift', 'Lift all quotas.').conflicts([...QUOTA_KINDS]));
  return addClusterFlags(limit, { namespace: false })
    .example(
      'gearmesh namespaces limit ml --jobs 1000000 --bytes 20GiB --functions 500 --running 200',
      'Give a team its quotas',
    )
    .example('gearmesh namespaces limit ml --running none', 'Lift one quota')
    .action((name: string, flags: LimitFlags) => {
      const { jobs, bytes, functions, running } = flags;
      const changes = flags.lift ? LIFTED : ifAnyGiven({ jobs, bytes, functions, running });
      return withClient(context, flags, async (client) => {
        if (changes !== undefined) await client.namespaces.limit(name, changes, { signal: context.signal });
        await show(context, flags, client, name);
      });
    });
}

/** As `countLimit`, for a size. */
function sizeLimit(text: string): number {
  if (text === 'none') return 0;
  const bytes = parseBytes(text) ?? 0;
  if (bytes > 0 && bytes <= QUOTA_BYTES_MAX) return bytes;
  throw new InvalidArgumentError(
    'Expected a positive whole number of bytes, KiB, MiB or GiB, e.g. 20GiB, or "none" for no quota.',
  );
}

async function show(context: CliContext, flags: ClusterFlags, client: Client, only?: string): Promise<void> {
  const namespaces = (await client.namespaces.list({ signal: context.signal })).filter(
    ({ name }) => name === (only ?? name),
  );
  if (flags.json) return printJson(context, { namespaces });
  if (namespaces.length === 0)
    return printNotice(context, only === undefined ? 'no namespaces' : `${only}: no quotas and no functions`);
  const rows = namespaces.map((one) => [one.name, ...QUOTA_KINDS.map((kind) => useText(one, kind))]);
  print(context, table(['namespace', ...QUOTA_KINDS], rows));
}

function useText({ quota, used }: NamespaceInfo, kind: QuotaKind): string {
  const text = kind === 'bytes' ? roughSize : String;
  return quota[kind] === 0 ? text(used[kind]) : `${text(used[kind])} of ${text(quota[kind])}`;
}
