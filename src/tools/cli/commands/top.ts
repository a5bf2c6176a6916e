import { LIMITS } from '../../../server/dashboard-backend/protocol.js';
import { FUNCTION_SORTS } from '../../../server/dashboard-backend/view-types.js';
import { addClusterFlags } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import type { CliContext } from '../context.js';
import { address, oneOf, wholeNumber } from '../flags/values.js';
import type { TopFlags } from '../top/run.js';

const NOTES = `Keys: s or ← → changes the sorted column, / filters by name, Esc clears the filter, p pauses the display, ↑ ↓ and the
page keys scroll, q quits. No key changes the cluster. Without a terminal, and with --json, the command prints the board once.

The data comes from the dashboard of a node, so its HTTP port must be reachable. If the node fails, the command continues at
another one. Use --http for a forwarded port, or if the credential may not read the status of the cluster.`;

export function topCommand(context: CliContext): CliCommand {
  const top = command(
    'top',
    'Show what is wrong, the load and the functions, as on the dashboard. Updates every second.',
  )
    .option(
      '--sort <COLUMN>',
      `Sort the functions by one of ${FUNCTION_SORTS.join(', ')}.`,
      oneOf(...FUNCTION_SORTS),
      'waiting',
    )
    .allowEmpty('filter')
    .option('--filter <TEXT>', 'List only functions whose name contains this text.')
    .option('-n, --namespace <NAME>', 'List only the functions of this namespace. Default: all namespaces.')
    .option('--limit <N>', 'Maximum number of functions at a time.', wholeNumber(1, LIMITS.rows), LIMITS.rows)
    .option('--once', 'Print the board once, also in a terminal.')
    .option(
      '--http <HOST:PORT>',
      'HTTP address of a node. Default: the addresses that the nodes advertise.',
      address,
    );
  return addClusterFlags(top, { namespace: false, timeout: 'Longest time to wait for a node, e.g. 10s.' })
    .note(NOTES)
    .example('gearmesh top', 'Watch the cluster')
    .example('gearmesh top --sort failed --json', 'Print JSON: {"summary","problems","totals","functions",…}')
    .action(async (flags: TopFlags) => {
      const { runTop } = await import('../top/run.js');
      await runTop(context, flags);
    });
}
