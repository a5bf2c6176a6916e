import { randomBytes } from 'node:crypto';
import { Argument } from 'commander';
import { createSecretFile } from '../access/secret-file.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson, printNotice } from '../context.js';
import { auditCommand } from './access-audit.js';
import { grantCommand, grantsCommand, ungrantCommand } from './access-grants.js';
import { tokenCommand } from './access-tokens.js';
import { whoamiCommand } from './whoami.js';

const SECRET_BYTES = 32;

const NOTES = `Except for "secret", "whoami" and "audit verify", the commands need an administrator: pass the --admin-token-file of the
nodes as --token-file, or use a credential with the role admin. docs/operating/security.md describes all steps.`;

export function accessCommand(context: CliContext): CliCommand {
  return command('access', 'Manage tokens and roles, and read the audit log.')
    .note(NOTES)
    .example('gearmesh access secret secrets/admin.token', 'Create the token of the administrator')
    .example('gearmesh access token create shop --role submitter', 'Create a token that may submit jobs')
    .addCommand(secretCommand(context))
    .addCommand(tokenCommand(context))
    .addCommand(grantCommand(context))
    .addCommand(ungrantCommand(context))
    .addCommand(grantsCommand(context))
    .addCommand(enforceCommand(context))
    .addCommand(whoamiCommand(context, 'gearmesh access whoami'))
    .addCommand(auditCommand(context));
}

function secretCommand(context: CliContext): CliCommand {
  return command('secret', 'Write a new administrator token to a file. Needs no cluster.')
    .argument('<file>', 'Path of a new file, which only its owner can read. A missing folder is created.')
    .option('--json', 'Print JSON.')
    .example('gearmesh access secret secrets/admin.token', 'Create the file for --admin-token-file')
    .action((path: string, flags: { readonly json?: boolean }) => {
      const file = createSecretFile(path);
      try {
        file.write(randomBytes(SECRET_BYTES).toString('hex'));
      } finally {
        file.close();
      }
      if (flags.json) {
        printJson(context, { file: path });
        return;
      }
      print(context, `wrote an administrator token to ${path}`);
      printNotice(
        context,
        'pass this file to each node as --admin-token-file, and to commands as --token-file',
      );
    });
}

const ENFORCE_NOTES = `Nodes without --insecure check their callers regardless of this setting. Before you switch it on, make sure that the metric
gearmesh_access_would_refuse_total no longer increases.`;

function enforceCommand(context: CliContext): CliCommand {
  const enforce = command(
    'enforce',
    'Set whether nodes that run with --insecure reject unauthorised calls too.',
  ).addArgument(new Argument('<state>', 'New state: on or off.').choices(['on', 'off']));
  return addClusterFlags(enforce, { namespace: false })
    .note(ENFORCE_NOTES)
    .example('gearmesh access enforce on', 'Reject unauthorised calls on all nodes')
    .action((state: 'on' | 'off', flags: ClusterFlags) =>
      withClient(context, flags, async (client) => {
        const enforced = state === 'on';
        const { revision } = await client.access.setEnforced(enforced, { signal: context.signal });
        if (flags.json) printJson(context, { enforced, revision });
        else if (enforced) print(context, 'all nodes reject unauthorised calls, even with --insecure');
        else print(context, 'nodes with --insecure execute unauthorised calls');
      }),
    );
}
