import { ADMIN } from '../../../cluster/state/access/types.js';
import type { CallerInfo } from '../../../sdk/client/index.js';
import { callerJson } from '../../../shared/model/json-shapes.js';
import { grantTable } from '../access/grants.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, fieldsText, print, printJson } from '../context.js';
import { timeText } from '../output/terminal.js';

const MODES: { readonly [mode in CallerInfo['mode']]: string } = {
  enforce: 'this node rejects unauthorised calls',
  count: 'this node counts unauthorised calls but executes them (--insecure)',
  off: 'this node does not check its callers',
  unknown: 'unknown to this version',
};

/** `line`: the complete command, which exists under two names. */
export function whoamiCommand(context: CliContext, line: string): CliCommand {
  return addClusterFlags(command('whoami', 'Show the identity and the grants of your credential.'), {
    namespace: false,
  })
    .note('With --json: {"principal","groups","credential","expires_at","grants","mode","enforced"}.')
    .example(line, 'Check a credential')
    .action((flags: ClusterFlags) =>
      withClient(context, flags, async (client) => {
        const caller = await client.access.whoAmI({ signal: context.signal });
        if (flags.json) printJson(context, callerJson(caller));
        else print(context, callerText(context, caller));
      }),
    );
}

function callerText(context: CliContext, caller: CallerInfo): string {
  const fields = {
    principal: caller.principal,
    groups: caller.groups.join(', '),
    credential: caller.credential || 'none',
    expires: timeText(context, caller.expiresAt),
    checks: caller.enforced ? 'all nodes reject unauthorised calls' : MODES[caller.mode],
  };
  if (caller.grants.length > 0) return `${fieldsText(fields)}\n\n${grantTable(caller.grants)}`;
  return fieldsText({ ...fields, grants: caller.principal === ADMIN ? 'all permissions' : 'none' });
}
