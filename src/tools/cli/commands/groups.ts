import { GROUP_STATES } from '../../../cluster/state/types.js';
import { toMermaid } from '../../../sdk/client/groups/group-picture.js';
import type { Client, GearmeshError, GroupInfo, GroupState, JobInfo } from '../../../sdk/client/index.js';
import { printable } from '../../../shared/common/printable.js';
import { groupJson } from '../../../shared/model/json-shapes.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, nextCommand, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson, printNotice, table } from '../context.js';
import { firstOf } from '../first-of.js';
import { givenOf } from '../flags/filter-flags.js';
import { someOf, wholeNumber } from '../flags/values.js';
import { progressText } from '../output/condition-text.js';
import { formatsOf } from '../output/formats.js';
import { groupText } from '../output/group-text.js';
import { timeText } from '../output/terminal.js';
import {
  cancelCommand,
  closeCommand,
  createCommand,
  deleteCommand,
  onGroup,
  summaryOf,
} from './group-changes.js';

const FAILED_MEMBERS_MAX = 10;

export function groupsCommand(context: CliContext): CliCommand {
  const groups = command('groups', 'Create, show and end groups: sets of jobs with a common end.')
    .example('gearmesh groups list', 'List the newest 50 groups')
    .example('gearmesh groups get album-7', 'Show the progress of a group');
  const all = [
    listCommand,
    getCommand,
    waitCommand,
    createCommand,
    closeCommand,
    cancelCommand,
    deleteCommand,
  ];
  for (const each of all) groups.addCommand(each(context));
  return groups;
}

interface ListFlags extends ClusterFlags {
  readonly state?: readonly GroupState[];
  readonly name?: string;
  readonly parent?: string;
  readonly limit: number;
}

function listCommand(context: CliContext): CliCommand {
  const list = command('list', 'List groups and workflows, the newest first.')
    .option(
      '--state <STATE>',
      `Select groups in this state. Separate several states by commas. Default: ${GROUP_STATES.join(', ')}.`,
      someOf(...GROUP_STATES),
    )
    .option('--name <NAME>', 'Select groups with this name.')
    .option('--parent <ID>', 'List the groups directly in this group. Default: the groups without a parent.')
    .option('--limit <N>', 'Maximum number of groups.', wholeNumber(1, 1_000_000), 50);
  return addClusterFlags(list)
    .example('gearmesh groups list --state failed --json', 'Print JSON: {"groups":[…],"more":false}')
    .action((flags: ListFlags) =>
      withClient(context, flags, async (client) => {
        const { state: states, name, parent: parentId, limit } = flags;
        const query = {
          ...givenOf({ states, name, parentId }),
          pageSize: Math.min(limit + 1, 1_000),
          signal: context.signal,
        };
        const groups = await firstOf(client.groups.list(query), limit + 1);
        const more = groups.splice(limit).length > 0;
        if (flags.json) return printJson(context, { groups: groups.map(groupJson), more });
        const rows = groups.map((group) => [
          group.id,
          group.name,
          group.state,
          timeText(context, group.createdAt),
          progressText(group),
        ]);
        print(context, table(['id', 'name', 'state', 'created', 'members'], rows));
        if (more) printNotice(context, `more groups match: show them with a --limit above ${limit}`);
      }),
    );
}

const GET_NOTES = `For a workflow, or another group with --keep, the command draws up to 100 steps. Each line leads from a step down to
the steps that wait for it. The counts include nested groups. "jobs list --group ID" lists all members.

With --json: {"id","namespace","name","parent_id","state","counts":{"jobs","live","succeeded","failed","skipped","not_needed",
"coalesced"},"functions","keep","fail_fast","idle_timeout_ms","retention_ms","abandoned","created_at","finished_at","steps",
"revision"}. The commands create, close, cancel and wait print the same fields.`;

function getCommand(context: CliContext): CliCommand {
  return onGroup('get', 'Show the progress of a group, its failed members, and the steps of a workflow.')
    .option('--mermaid', 'Print only the steps, as a Mermaid flowchart.')
    .note(GET_NOTES)
    .example('gearmesh groups get album-7 --mermaid', 'Print a picture for GitHub or a wiki')
    .action((id: string, flags: ClusterFlags & { readonly mermaid?: boolean }, self: CliCommand) => {
      if (flags.mermaid && flags.json) self.error('error: --mermaid and --json cannot be combined');
      return withClient(context, flags, async (client) => {
        const { signal } = context;
        const group = await client.groups.get(id, { signal });
        if (flags.json) return printJson(context, groupJson(group));
        if (flags.mermaid) return print(context, toMermaid(group));
        print(
          context,
          groupText(group, await failedMembers(client, group, signal), formatsOf(context, flags)),
        );
      });
    });
}

/** Cancelled members count as failed, unless they were skipped or not needed. They come last, because they explain least. */
async function failedMembers(client: Client, group: GroupInfo, signal: AbortSignal): Promise<JobInfo[]> {
  const wanted = Math.min(group.counts.failed, FAILED_MEMBERS_MAX);
  const jobs: JobInfo[] = [];
  for (const filter of [
    { states: ['failed', 'expired'] },
    { states: ['cancelled'], errorCode: 'CANCELLED' },
    { states: ['cancelled'], errorCode: 'SUPERSEDED' },
  ] as const) {
    const pageSize = wanted - jobs.length;
    if (pageSize > 0)
      jobs.push(
        ...(await firstOf(client.list({ ...filter, groupId: group.id, pageSize, signal }), pageSize)),
      );
  }
  return jobs;
}

function waitCommand(context: CliContext): CliCommand {
  return onGroup('wait', 'Wait until a group ends.')
    .note(
      'The exit code is 0 if the group has succeeded, and 1 if it has failed or was cancelled. Ctrl-C and --timeout end the wait,\nnot the group.',
    )
    .example('gearmesh groups wait album-7 --timeout 10m', 'Wait for up to ten minutes')
    .action((id: string, flags: ClusterFlags) =>
      withClient(context, flags, async (client) => {
        const show = `to see it: ${nextCommand(context, flags, { name: 'groups get', args: [id] })}`;
        const group = await client.groups
          .wait(id, { signal: context.signal, timeoutMs: flags.timeout })
          .catch((error: GearmeshError) => {
            if (error.reason !== 'TIMED_OUT' || flags.timeout === undefined) throw error;
            throw new CliError('TIMEOUT', `group ${printable(id)} has not ended within --timeout`, show);
          });
        const summary = summaryOf(group);
        if (flags.json) printJson(context, groupJson(group));
        if (group.state !== 'succeeded') throw new CliError('FAILED', `group ${summary}`, show);
        if (!flags.json) print(context, summary);
      }),
    );
}
