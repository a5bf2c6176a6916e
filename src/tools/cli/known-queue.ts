import type { Client, GearmeshError } from '../../sdk/client/index.js';
import { CliError } from './cli-error.js';
import { type ClusterFlags, namespaceOf } from './cluster/cluster-client.js';
import type { CliCommand } from './command.js';
import type { CliContext } from './context.js';

export interface CreateFlags extends ClusterFlags {
  readonly create?: boolean;
}

export function addCreateFlag(command: CliCommand): CliCommand {
  return command.option('--create', 'Create the queue of a function that has none yet.');
}

/** Throws CliError if the function has no queue: a change for a misspelt name would succeed, and miss the intended function. */
export async function requireQueue(
  context: CliContext,
  flags: ClusterFlags,
  client: Client,
  fn: string,
  hint = 'check the name with "gearmesh queues list"',
): Promise<void> {
  await client.queues.get(fn, { signal: context.signal }).catch((error: GearmeshError) => {
    // The rejection of the change names the permission that the caller really needs.
    if (error.reason === 'PERMISSION_DENIED') return;
    if (error.reason !== 'NOT_FOUND') throw error;
    const namespace = namespaceOf(context, flags);
    throw new CliError('NOT_FOUND', `the function ${fn} has no queue in the namespace ${namespace}`, hint);
  });
}

/** As `requireQueue`, for a command with `addCreateFlag`. */
export async function requireQueueOrCreate(
  context: CliContext,
  flags: CreateFlags,
  client: Client,
  fn: string,
): Promise<void> {
  const hint =
    'check the name with "gearmesh queues list"; before the first job of a function, pass --create';
  if (!flags.create) await requireQueue(context, flags, client, fn, hint);
}
