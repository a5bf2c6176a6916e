import { setTimeout as sleep } from 'node:timers/promises';
import type { Client, NodeInfo } from '../../../sdk/client/index.js';
import { EXIT_CODES } from '../../../shared/base/exit-codes.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson, printNotice } from '../context.js';

export const CHECK_INTERVAL_MS = 250;
/** Longer than a node keeps a payload file without a job. */
const WAIT_MS = 20 * 60_000;
/** A shorter obstacle is not reported while the command waits. */
export const NOTICE_MS = 3_000;

const NOTES = `The nodes rewrite their files one after the other, and keep serving. Exit code 0: no node has the bytes of a job that was deleted
before this command. Exit code 5: the time has passed, and the nodes that may still have such bytes are printed. They continue without the
command, also after a restart. Exit code 7: a node has data that was set aside, which only you can delete. Backups, the audit log and
some other places are not changed (docs/operating/personal-data.md).
With --json: {"erased","nodes":[{"name","erased","obstacle","set_aside"}]}.`;

function obstacleOf({ reachable, condition, erasure }: NodeInfo): string {
  if (!reachable) return 'it is unreachable';
  return condition === 'empty'
    ? 'it has a new disk, and its old one is not covered'
    : (erasure?.obstacle ?? '');
}

export function eraseCommand(context: CliContext): CliCommand {
  const erase = command('erase', 'Remove the bytes of all deleted jobs from the disks of all nodes.');
  return addClusterFlags(erase, {
    namespace: false,
    timeout: 'Longest time to wait for the nodes. Default: 20min.',
  })
    .note(NOTES)
    .example('gearmesh cluster erase', 'Erase the jobs that were deleted so far')
    .action((flags: ClusterFlags) =>
      withClient(context, flags, (client) => eraseBytes(context, flags, client, deadlineOf(flags))),
    );
}

/** Returns the monotonic ms at which the command stops waiting. */
export function deadlineOf({ timeout = WAIT_MS }: ClusterFlags): number {
  return performance.now() + timeout;
}

/** Prints the result, and sets the exit code. `more` has further fields for the JSON. */
export async function eraseBytes(
  context: CliContext,
  flags: ClusterFlags,
  client: Client,
  untilMs: number,
  more = {},
): Promise<void> {
  const { signal } = context;
  const began = performance.now();
  const { index } = await client.cluster.requestErasure({ signal });
  const noticed = new Set<string>();
  for (;;) {
    // A linearizable read would fail during an election, and the reports of the nodes need no leader.
    const cluster = await client.cluster.get({ consistency: 'eventual', signal });
    const nodes = cluster.nodes.map((node) => {
      const erased = (node.erasure?.index ?? 0) >= index;
      const obstacle = erased ? null : obstacleOf(node) || null;
      return { name: node.name, erased, obstacle, set_aside: node.erasure?.setAside ?? [] };
    });
    const left = nodes.filter(({ erased }) => !erased);
    const lines = left.map(
      ({ name, obstacle }) => `${name} may still have deleted data: ${obstacle ?? 'it has not finished'}`,
    );
    const now = performance.now();
    if (left.length > 0 && now < untilMs) {
      for (const [at, line] of lines.entries()) {
        if (now - began < NOTICE_MS || left[at]!.obstacle === null || noticed.has(line)) continue;
        noticed.add(line);
        printNotice(context, `waiting: ${line}`);
      }
      await sleep(CHECK_INTERVAL_MS, undefined, { signal });
      continue;
    }
    for (const { name, set_aside } of nodes)
      for (const folder of set_aside)
        lines.push(
          `${name} may still have deleted data: delete its folder ${folder}, and repeat the command`,
        );
    if (flags.json) printJson(context, { ...more, erased: lines.length === 0, nodes });
    else print(context, lines.join('\n') || `erased on ${nodes.map(({ name }) => name).join(', ')}`);
    if (left.length > 0)
      printNotice(
        context,
        'the nodes continue; repeat the command with a longer --timeout to see them finish',
      );
    if (lines.length > 0) context.exitCode = EXIT_CODES[left.length > 0 ? 'TIMEOUT' : 'CONFLICT'].code;
    return;
  }
}
