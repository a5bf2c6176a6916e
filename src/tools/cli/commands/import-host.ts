import { Option } from 'commander';
import { DEFAULT_FILE } from '../../agent/launcher/places.js';
import { addClusterFlags } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import type { CliContext } from '../context.js';
import type { CrontabFlags } from '../imports/import-crontab.js';
import type { HostImportFlags } from '../imports/import-run.js';

const CONFIG = [
  '--config <FILE>',
  `File of the agent, which is changed or created. Default: ${DEFAULT_FILE}.`,
] as const;
const DRY_RUN = ['--dry-run', "Print the entries for the agent's file, and change nothing."] as const;
const FINDINGS = `Each line that is left out, and each difference in behaviour, is named on standard error as FILE:LINE. If a line cannot
be imported, the others still are, and the exit code is 1.`;

const CRONTAB_NOTES = `Run this command on the host of the crontab. Each command line becomes a function in the file of the agent, and its times
become a schedule in the cluster. A failed job is not retried. The crontab is not changed. Importing it again updates its functions
and schedules, and removes those whose lines are gone. docs/using/from-cron.md has the details.

While cron still reads a line, the import needs --paused. It also refuses to replace the --zone or --overlap of an earlier import by
a default. The exit code is 7 in both cases.

Without --endpoint, GEARMESH_ENDPOINT and --namespace, the values in the file of the agent apply. A dry run needs no cluster.

${FINDINGS}`;

const SUPERVISORD_NOTES = `Run this command on the host of supervisord. Each section [program:NAME] becomes a program in the file of the agent. The
files of supervisord are not changed, and no cluster is needed. Importing them again replaces their programs.
docs/using/from-supervisord.md has the details.

${FINDINGS}`;

export function crontabCommand(context: CliContext): CliCommand {
  const crontab = command('crontab', 'Convert crontabs into functions of the agent and their schedules.')
    .argument('<file...>', 'Crontabs, or folders of them such as /etc/cron.d; "-" reads standard input.')
    .option(
      '--user <NAME>',
      'User of the commands. Not needed for /etc/crontab, /etc/cron.d and /var/spool/cron.',
    )
    .option('--system', 'Each line names its user, as in /etc/crontab.')
    .option(
      '--name <NAME>',
      'Name of the crontab in the names of its functions. Default: the name of the file.',
    )
    .option('--zone <ZONE>', 'Time zone of the schedules, e.g. Europe/Berlin. Default: that of this host.')
    .option(
      '--any-host',
      'Leave the host out of the names, so that one of the hosts with this import runs each job.',
    )
    .option('--paused', 'Pause the schedules, until an import without this flag.')
    .addOption(
      new Option(
        '--overlap <POLICY>',
        'Policy for a time at which the previous job of its line waits or runs. Default: allow, as in cron.',
      ).choices(['allow', 'skip', 'replace']),
    )
    .option(...CONFIG)
    .option(
      '--prune',
      'Remove the entries and schedules of files that have no commands, or were deleted from the named folders.',
    )
    .option(...DRY_RUN);
  return addClusterFlags(crontab, { json: false })
    .note(CRONTAB_NOTES)
    .example(
      'gearmesh import crontab /etc/crontab /etc/cron.d --dry-run',
      'Show what the crontabs of the system become',
    )
    .example(
      'crontab -l -u www-data | gearmesh import crontab - --user www-data --paused',
      'Import the crontab of a user, without starting its schedules',
    )
    .action(async (paths: string[], flags: CrontabFlags) => {
      const { importCrontab } = await import('../imports/import-crontab.js');
      await importCrontab(context, paths, flags);
    });
}

export function supervisordCommand(context: CliContext): CliCommand {
  return command('supervisord', 'Convert the programs of supervisord into programs of the agent.')
    .argument(
      '<file...>',
      'Main file of supervisord, whose [include] is followed, or files with single programs.',
    )
    .option(...CONFIG)
    .option('--prune', 'Remove all programs whose imported file no longer exists.')
    .option(...DRY_RUN)
    .note(SUPERVISORD_NOTES)
    .example(
      'gearmesh import supervisord /etc/supervisor/supervisord.conf --dry-run',
      'Show what the programs become',
    )
    .action(async (paths: string[], flags: HostImportFlags) => {
      const { importPrograms } = await import('../imports/import-supervisord.js');
      await importPrograms(context, paths, flags);
    });
}
