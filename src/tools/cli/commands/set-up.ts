import { InvalidArgumentError } from 'commander';
import { tokenNameProblem } from '../../../cluster/state/access/names.js';
import { addClusterFlags, type ClusterFlags } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import type { CliContext } from '../context.js';
import type { ApplyFlags } from '../set-up/apply.js';

const APPLY_NOTES = `The keys of the file are the flags of the matching commands (docs/operating/set-up-files.md):

    set: teams
    namespaces:
      shop:
        quota: { jobs: 100000 }
        grants:
          - { principal: "group:shop", role: operator }
        queues:
          mail: { running: 20, attempts: 10 }

The whole file is checked before anything changes. Repeating the command is safe, and completes an interrupted apply. The caller
needs the role admin.

With --json: {"set","dry_run","changes":[{"action","kind","namespace","names","values":[{"key","old","new"},…]},…],"kept":[…]}.`;

const EXPORT_NOTES = `The output has all that this set or no set declares. What other sets declare is left out, and so are the schedules outside the
set; standard error names both. Tokens and their secrets are never printed. The caller needs the role admin.`;

export function applyCommand(context: CliContext): CliCommand {
  const apply = command(
    'apply',
    'Set the quotas, grants, limits, defaults and schedules that a file declares.',
  )
    .argument('<file>', 'File in YAML or JSON; "-" reads standard input.')
    .option('--dry-run', 'Show the differences without applying them. The exit code is 10 if there are any.')
    .option(
      '--prune',
      'Also remove what an earlier apply of the set has made, and the file no longer declares.',
    );
  return addClusterFlags(apply, { namespace: false })
    .note(APPLY_NOTES)
    .example('gearmesh apply teams.yaml --prune', 'Make the cluster match the file')
    .action(async (path: string, flags: ApplyFlags) =>
      (await import('../set-up/apply.js')).applyFile(context, path, flags),
    );
}

function setName(text: string): string {
  const problem = tokenNameProblem(text);
  if (problem === null) return text;
  throw new InvalidArgumentError(`The name ${problem}.`);
}

export function exportCommand(context: CliContext): CliCommand {
  const print = command('export', 'Print the set-up of the cluster as a file for "gearmesh apply".').argument(
    '<set>',
    'Name of the set in the file: an existing one, or a new one.',
    setName,
  );
  return addClusterFlags(print, { namespace: false })
    .note(EXPORT_NOTES)
    .example('gearmesh export teams', 'Print the file of the set teams')
    .action(async (set: string, flags: ClusterFlags) =>
      (await import('../set-up/export.js')).exportCluster(context, set, flags),
    );
}
