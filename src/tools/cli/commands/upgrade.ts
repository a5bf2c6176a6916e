import { setTimeout as sleep } from 'node:timers/promises';
import { checkRestart } from '../../../server/health/restart-check.js';
import { EXIT_CODES } from '../../../shared/base/exit-codes.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import type { CliCommand } from '../command.js';
import { command } from '../command.js';
import type { CliContext } from '../context.js';
import { print, printJson } from '../context.js';

/** Interval between checks of the cluster, milliseconds. */
const CHECK_INTERVAL_MS = 500;

const CAN_RESTART_NOTES = `Exit code 0: the other nodes accept jobs while this node is down. Exit code 7: the node cannot be restarted now; the
reason is printed. With --timeout the command waits until the node can be restarted. With --json:
{"node","can_restart","reason"}. Restart one node at a time: if two nodes are checked at the same moment, both checks can succeed.`;

export function canRestartCommand(context: CliContext): CliCommand {
  const check = command(
    'can-restart',
    'Check whether a node can be restarted without interrupting the cluster.',
  ).argument('<node>', 'Name of the node.');
  const timeout = 'Longest time to wait until the node can be restarted, e.g. 10min. Default: no wait.';
  return addClusterFlags(check, { namespace: false, timeout })
    .note(CAN_RESTART_NOTES)
    .example('gearmesh cluster can-restart n2', 'Check n2 before an upgrade')
    .example(
      'gearmesh cluster can-restart n2 --timeout 10min && systemctl restart gearmesh',
      'Wait until the node can be restarted, then restart it',
    )
    .action((node: string, flags: ClusterFlags) =>
      withClient(context, flags, async (client) => {
        const deadline = performance.now() + (flags.timeout ?? 0);
        for (;;) {
          // An eventual read also works without a leader, so the command can report the missing leader as its reason.
          const cluster = await client.cluster.get({ consistency: 'eventual', signal: context.signal });
          if (!cluster.nodes.some(({ name }) => name === node)) {
            const names = cluster.nodes.map(({ name }) => name).join(', ');
            throw new CliError(
              'NOT_FOUND',
              `node ${node} not found`,
              `the nodes of the cluster are ${names}`,
            );
          }
          const { ok, reason } = checkRestart(cluster, node);
          if (!ok && performance.now() < deadline) {
            await sleep(CHECK_INTERVAL_MS, undefined, { signal: context.signal });
            continue;
          }
          if (flags.json) printJson(context, { node, can_restart: ok, reason });
          else print(context, `${node} ${ok ? 'can' : 'cannot'} be restarted now: ${reason}`);
          if (!ok) context.exitCode = EXIT_CODES.CONFLICT.code;
          return;
        }
      }),
    );
}

const UPGRADE_NOTES = `Once all nodes support the next feature level, the leader waits an hour (the server setting
upgrade-settle-ms) and then raises the level automatically. This command skips the wait. The change cannot be undone: older
versions then refuse to start with the data. Exit code 7: a node does not support the next level, or is not running.`;

export function upgradeCommand(context: CliContext): CliCommand {
  const upgrade = command(
    'upgrade',
    'Raise the feature level of the cluster immediately. All nodes must run the new version.',
  );
  return addClusterFlags(upgrade, { namespace: false })
    .note(UPGRADE_NOTES)
    .example('gearmesh cluster upgrade', 'Run this after upgrading all nodes, if you do not plan a rollback')
    .action((flags: ClusterFlags) =>
      withClient(context, flags, async (client) => {
        const { featureLevel, revision } = await client.cluster.raiseFeatureLevel({ signal: context.signal });
        if (flags.json) printJson(context, { feature_level: featureLevel, revision });
        else print(context, `the cluster uses feature level ${featureLevel}`);
      }),
    );
}
