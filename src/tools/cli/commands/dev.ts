import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { memoryPerNode } from '../../../server/process/memory/server-memory.js';
import { aborted } from '../../../server/process/process-context.js';
import type { CliCommand } from '../command.js';
import { command } from '../command.js';
import type { CliContext } from '../context.js';
import { print, printJson, printNotice, table } from '../context.js';
import type { DevNode } from '../dev/dev-cluster.js';
import { DevCluster } from '../dev/dev-cluster.js';
import { type DevSecurity, devSecurity } from '../dev/dev-security.js';
import { wholeNumber } from '../flags/values.js';

interface DevFlags {
  readonly nodes: number;
  readonly basePort: number;
  readonly dataDir?: string;
  readonly clusterName: string;
  readonly restart?: boolean;
  readonly json?: boolean;
}

const NOTES = `The nodes are called n1, n2, n3, … With the default --base-port, n1 listens on the ports 7730 (gRPC), 7731 (peers),
7732 (HTTP) and 7733 (Gearman). The ports of each further node are 10 higher: n2 listens on 7740 to 7743. Each node is a separate
process that can be killed for tests. The log of n1 is the file n1.log in --data-dir. Ctrl-C stops the nodes one after the other.
If this command is killed, its nodes stop too. Each node serves the dashboard on its HTTP port.
To keep an idle cluster light, the nodes have the defaults --grow-segments and --heartbeat-ms 100,
unless they get --config.

With --json the command prints one line when the cluster is ready:
{"ready":true,"cluster":"…","nodes":[{"id","pid","grpc","peer","http","gearman","data_dir","args"},…],"leader":"…"}
"args" is a command line that restarts the node, without the two defaults above. It begins with the path of Node.js. "leader" is
null if the nodes check their callers, for example because of --admin-token-file.`;

export function devCommand(context: CliContext): CliCommand {
  return command('dev', 'Run a cluster of several nodes on this machine, for development and tests.')
    .argument('[server-flags...]', 'Flags of "gearmesh server" for all nodes, after --.')
    .allowEmpty('server-flags')
    .option('--nodes <N>', 'Number of nodes, 1 to 9.', wholeNumber(1, 9), 3)
    .option('--base-port <PORT>', 'gRPC port of the first node.', wholeNumber(1, 65_000), 7730)
    .option(
      '--data-dir <DIR>',
      'Directory for the data and logs. By default, they are in a temporary directory, which is deleted at the end.',
    )
    .option('--cluster-name <NAME>', 'Name of the cluster.', 'gearmesh')
    .option('--restart', 'Restart nodes that end unexpectedly.')
    .option('--json', 'Print only one line of JSON when the cluster is ready.')
    .note(NOTES)
    .example('gearmesh dev --nodes 3', 'Start three nodes; their data is deleted at the end')
    .example('gearmesh dev --nodes 3 --data-dir .gearmesh/dev', 'Keep the data for the next start')
    .example('gearmesh dev --nodes 3 --base-port 17730 --json', 'Print JSON for scripts')
    .example('gearmesh dev --nodes 1 -- --log-level debug', 'Pass a setting to the nodes')
    .action((serverFlags: string[], flags: DevFlags) => dev(context, flags, serverFlags));
}

async function dev(context: CliContext, flags: DevFlags, serverFlags: readonly string[]): Promise<void> {
  const temporary = flags.dataDir === undefined;
  const directory = temporary ? mkdtempSync(join(tmpdir(), 'gearmesh-dev-')) : resolve(flags.dataDir!);
  // Keeps this process running even if all nodes are killed.
  const alive = setInterval(() => {}, 2 ** 30);
  try {
    const cluster = await DevCluster.start({
      nodes: flags.nodes,
      basePort: flags.basePort,
      directory,
      isTemporary: temporary,
      clusterName: flags.clusterName,
      entry: context.entry,
      environment: context.environment,
      serverFlags,
      memoryBytes: memoryPerNode(flags.nodes, context.environment),
      restart: flags.restart ?? false,
      report: (line) => printNotice(context, line),
      signal: context.signal,
    });
    const abandon = (): void => cluster.kill();
    process.once('exit', abandon);
    try {
      const leader = await cluster.leader();
      if (flags.json) {
        printJson(context, {
          ready: true,
          cluster: flags.clusterName,
          nodes: cluster.nodes,
          leader,
        });
      } else {
        const security = devSecurity(serverFlags, context.environment);
        print(context, welcome(flags, cluster.nodes, leader, temporary ? null : directory, security));
      }
      for (const { id, pid, grpc } of cluster.nodes)
        printNotice(context, `${id} is ready (pid ${pid}, gRPC ${grpc})`);
      await aborted(context.signal);
      printNotice(context, 'stopping');
    } finally {
      await cluster.stop();
      process.removeListener('exit', abandon);
    }
  } catch (error) {
    if (!context.signal.aborted) throw error;
  } finally {
    clearInterval(alive);
  }
}

function welcome(
  flags: DevFlags,
  nodes: readonly DevNode[],
  leader: string | null,
  directory: string | null,
  { scheme, clientFlags, unset }: DevSecurity,
): string {
  const rows = nodes.map((n) => [
    n.id,
    leader === null ? 'voter' : n.id === leader ? 'leader' : 'follower',
    n.pid,
    n.grpc,
    `${scheme}://${n.http}/`,
  ]);
  const at = (flags.basePort === 7730 ? '' : ` --endpoint ${nodes[0]!.grpc}`) + clientFlags;
  const first = unset.length === 0 ? '' : `  unset ${unset.join(' ')}\n`;
  const data =
    directory === null
      ? 'Its data is in a temporary directory and is deleted at the end (--data-dir keeps it).'
      : `Its data is in ${directory}.`;
  return `Dashboard: ${scheme}://${nodes[0]!.http}/

The cluster is ready. ${data}

${table(['node', 'role', 'pid', 'gRPC', 'dashboard and /metrics'], rows)}

In another terminal, try:

${first}  npx gearmesh work reverse${at} -- rev
  npx gearmesh submit reverse 'Hello World!' --wait${at}
  npx gearmesh status${at}
  npx gearmesh top${at}

Ctrl-C stops the cluster.`;
}
