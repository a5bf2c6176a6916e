import type { GearmeshError, GroupInfo } from '../../../sdk/client/index.js';
import { shellWord } from '../../../shared/base/text/command-line.js';
import { printable } from '../../../shared/common/printable.js';
import { groupJson } from '../../../shared/model/json-shapes.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, cliError, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { confirm } from '../confirm.js';
import { type CliContext, print, printJson, printNotice } from '../context.js';
import { positiveDuration } from '../flags/values.js';
import { progressText } from '../output/condition-text.js';
import { stateText } from '../output/group-text.js';
import { counted } from '../output/plural.js';

interface CreateFlags extends ClusterFlags {
  readonly id?: string;
  readonly name?: string;
  readonly parent?: string;
  readonly keep?: boolean;
  readonly failFast?: boolean;
  readonly idleTimeout?: number;
  readonly retention?: number;
}

type ConfirmedFlags = ClusterFlags & { readonly yes?: boolean };

const CREATE_NOTES = `Add members with "submit --group ID", and a job that waits for the group with "submit --after group:ID". Then close
the group. If a group with the same --id and the same flags exists, the command returns that group.`;

/** Returns a command whose argument is the id of a group. */
export function onGroup(name: string, summary: string): CliCommand {
  return addClusterFlags(command(name, summary).argument('<id>', 'Id of the group.'));
}

export function createCommand(context: CliContext): CliCommand {
  const create = command('create', 'Create an open group, and print its id.')
    .option('--id <ID>', 'Id for the group: any text of up to 255 bytes. Default: a new id.')
    .option('--name <NAME>', 'Name for people.')
    .option('--parent <ID>', 'Create the group within this group.')
    .option(
      '--keep',
      'Store the members and their results for as long as the group, so that they can be inputs.',
    )
    .option('--fail-fast', 'Stop the other members at the first failure.')
    .option(
      '--idle-timeout <DURATION>',
      'Time without an unfinished member after which the open group fails. Default: 1h.',
      positiveDuration,
    )
    .option(
      '--retention <DURATION>',
      'How long the group is stored after its end. Default: 1d, and 7d after a failure.',
      positiveDuration,
    );
  return addClusterFlags(create)
    .note(CREATE_NOTES)
    .example(
      'gearmesh groups create --id album-8 --keep',
      'Create a group that stores the results of its members',
    )
    .action((flags: CreateFlags) =>
      withClient(context, flags, async (client) => {
        const { id, name, parent, keep, failFast } = flags;
        const times = { idleTimeoutMs: flags.idleTimeout, retentionMs: flags.retention };
        const options = { id, name, keep, failFast, ...times, ...(parent && { parentId: parent }) };
        const group = await client.groups.create({ ...options, signal: context.signal }).catch(throwWithId);
        if (flags.json) return printJson(context, groupJson(group));
        print(context, group.id);
        if (group.state !== 'open')
          printNotice(context, `the group already exists, and its state is ${group.state}`);
      }),
    );
}

function throwWithId(error: GearmeshError): never {
  if (error.outcome !== 'UNKNOWN') throw error;
  const { exit, message } = cliError(error);
  throw new CliError(
    exit === 'TIMEOUT' ? 'UNKNOWN' : exit,
    `${message}; the group may have been created`,
    `repeat with --id ${shellWord(error.metadata.groupId!)}: this does not create a second group`,
  );
}

export function summaryOf(group: GroupInfo): string {
  return `${printable(group.id)}: ${stateText(group)}; ${progressText(group)}`;
}

function printGroup(context: CliContext, flags: ClusterFlags, group: GroupInfo): void {
  if (flags.json) printJson(context, groupJson(group));
  else print(context, summaryOf(group));
}

export function closeCommand(context: CliContext): CliCommand {
  return onGroup('close', 'Close a group. It ends as soon as all its members have ended.')
    .example('gearmesh groups close album-7', 'Close a group after its last member was submitted')
    .action((id: string, flags: ClusterFlags) =>
      withClient(context, flags, async (client) =>
        printGroup(context, flags, await client.groups.close(id, { signal: context.signal })),
      ),
    );
}

function nameOf({ id, namespace }: GroupInfo): string {
  return printable(`the group ${id} in the namespace ${namespace}`);
}

export function cancelCommand(context: CliContext): CliCommand {
  return onGroup('cancel', 'Close a group and its nested groups, and cancel their members.')
    .option(
      '--clean-up',
      'Still run the members that wait for a failure or for any end, and the members after those. This is the default.',
    )
    .option('--no-clean-up', 'Cancel those members too, even after an earlier cancellation.')
    .option('--yes', 'Do not ask.')
    .example('gearmesh groups cancel album-7 --yes', 'Cancel a group')
    .action((id: string, flags: ConfirmedFlags & { readonly cleanUp?: boolean }) =>
      withClient(context, flags, async (client) => {
        const { signal } = context;
        if (!flags.yes) {
          const group = await client.groups.get(id, { signal });
          await confirm(
            context,
            `cancel ${nameOf(group)}, with ${counted(group.counts.live, 'unfinished job')}`,
          );
        }
        const group = await client.groups.cancel(id, { signal, cleanUp: flags.cleanUp });
        printGroup(context, flags, group);
        if (group.state === 'closed')
          printNotice(context, 'the group is cancelled, and ends with its unfinished jobs');
      }),
    );
}

export function deleteCommand(context: CliContext): CliCommand {
  return onGroup('delete', 'Delete a group that has ended, with its nested groups.')
    .option('--yes', 'Do not ask.')
    .note(
      'The id can then be used again. The members stay for their own retention. With --json: {"group_id","revision"}.',
    )
    .example('gearmesh groups delete album-7 --yes', 'Delete a group')
    .action((id: string, flags: ConfirmedFlags) =>
      withClient(context, flags, async (client) => {
        const { signal } = context;
        if (!flags.yes) await confirm(context, `delete ${nameOf(await client.groups.get(id, { signal }))}`);
        const { revision } = await client.groups.delete(id, { signal });
        if (flags.json) printJson(context, { group_id: id, revision });
        else print(context, `${printable(id)}: deleted`);
      }),
    );
}
