import type { Client, ReplaceOptions } from '../../../sdk/client/index.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson, printNotice } from '../context.js';

const ADD_NOTES = `First start each node with an empty data directory, --join, and at least one member in --peers. The nodes copy the data as
learners, and get a vote so that the number of voters is odd. A single node that is added to three therefore stays a learner.

With --json: {"nodes","revision"}.`;

const REMOVE_NOTES = `The nodes lose their votes, hand over their workers and calls, and exit with code 0. With --join they keep running and serve
nothing. A node need not be running. A removal continues if the command is interrupted. Exit code 7: the remaining voters would
have no majority, and nothing was changed. Exit code 3: a node is no member, for example because its removal has ended.

With --json: {"nodes","revision"}.`;

const REPLACE_NOTES = `After the loss of a disk, first start the node under its old name with an empty data directory, at any address. A node that
found its data damaged has already set the data aside and needs no restart.

The command removes the old member from the cluster, adds the node as a learner, and makes the node a voter when it has caught
up. The command prints each step on standard error. If the node still has its disk, the command only stores its current address.`;

/** The commands of `gearmesh cluster` that change the members. */
export function memberCommands(context: CliContext): CliCommand[] {
  const declare = (name: string, summary: string, argument: '<node>' | '<nodes...>'): CliCommand => {
    const names = argument === '<node>' ? 'Name of the node.' : 'Names of the nodes.';
    const timeout =
      'Longest time to wait, e.g. 10min. After a timeout, run the command again to continue. Default: no limit.';
    return addClusterFlags(command(name, summary).argument(argument, names), { namespace: false, timeout });
  };
  const run = (
    flags: ClusterFlags,
    change: (cluster: Client['cluster'], options: ReplaceOptions) => Promise<{ readonly revision: string }>,
    result: { readonly json: object; readonly text: string },
  ): Promise<void> =>
    withClient(context, flags, async (client) => {
      const onProgress = (line: string): void => printNotice(context, line);
      const { revision } = await change(client.cluster, {
        signal: context.signal,
        timeoutMs: flags.timeout,
        onProgress,
      });
      if (flags.json) printJson(context, { ...result.json, revision });
      else print(context, result.text);
    });
  return [
    declare('add', 'Add nodes that were started with --join.', '<nodes...>')
      .note(ADD_NOTES)
      .example('gearmesh cluster add n4 n5', 'Grow from three nodes to five')
      .action((nodes: string[], flags: ClusterFlags) =>
        run(flags, (cluster, options) => cluster.add(nodes, options), {
          json: { nodes },
          text: `added ${nodes.join(', ')}`,
        }),
      ),
    declare('remove', 'Remove nodes from the cluster.', '<nodes...>')
      .note(REMOVE_NOTES)
      .example('gearmesh cluster remove n4 n5', 'Shrink from five nodes to three')
      .action((nodes: string[], flags: ClusterFlags) =>
        run(flags, (cluster, options) => cluster.remove(nodes, options), {
          json: { nodes },
          text: `removed ${nodes.join(', ')}`,
        }),
      ),
    declare('promote', 'Give a learner a vote, even if the number of voters becomes even.', '<node>')
      .note('With --json: {"node","revision"}.')
      .example('gearmesh cluster promote n2', 'Make n2 a voter, e.g. before the only other voter is removed')
      .action((node: string, flags: ClusterFlags) =>
        run(flags, (cluster, options) => cluster.promote(node, options), {
          json: { node },
          text: `${node} is a voter`,
        }),
      ),
    declare(
      'replace',
      'Take a node back after its disk was lost or damaged, or its address has changed.',
      '<node>',
    )
      .note(REPLACE_NOTES)
      .example('gearmesh cluster replace n3', 'Add n3 again after its disk was lost or damaged')
      .action((node: string, flags: ClusterFlags) =>
        run(flags, (cluster, options) => cluster.replace(node, options), {
          json: { node, replaced: true },
          text: `${node} is a voter`,
        }),
      ),
  ];
}
