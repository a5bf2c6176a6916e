import { type Command, InvalidArgumentError, Option } from 'commander';
import { OPTIONS } from '../../../server/config/index.js';
import type { CreateFlags, FollowFlags, PruneFlags, RestoreFlags, SurveyFlags } from '../backup/flags.js';
import { addClusterFlags } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import type { CliContext } from '../context.js';
import { pastTime } from '../flags/filter-flags.js';
import { duration, positiveDuration } from '../flags/values.js';

const STORE = 'A folder, or s3://BUCKET/PREFIX.';
const TIMEOUT = 'Longest time to wait for a node at the start. Default: 30s.';

const BACKUP_NOTES = `A store is a folder or s3://BUCKET/PREFIX, and holds the backups of one cluster. S3 is configured by AWS_REGION,
AWS_ENDPOINT_URL, and the variables of AWS for keys, a web identity or container credentials. See docs/operating/backups.md.`;

const FOLLOW_NOTES = `The command continues where the log ends, or else begins with a base. If a node or the store fails, it logs the error and tries
again; name all nodes with --endpoint. SIGTERM and Ctrl-C end it with exit code 0, after it has stored what it has read.`;

const RESTORE_NOTES = `The result is a new cluster of one node, whose queues are paused until "gearmesh queues resume --restored". Tokens, grants and the
audit log are taken from the end of the store, whatever the time. After an error, the directory is as it was, with one exception: if the
base lacks payloads that its source had lost, the directory is written, and the exit code is 1. Exit code 3: the store has no state of
this time. Exit code 7: the directory is not empty, or the restore needs --keep-tokens or --drop-tokens.`;

/** The actions load the state machine, which other commands do not need. */
const actions = () => import('../backup/actions.js');

export function backupCommand(context: CliContext): CliCommand {
  return command('backup', 'Back up a cluster to a folder or to S3, and restore it.')
    .note(BACKUP_NOTES)
    .example('gearmesh backup create --to backups', 'Write a backup to a folder')
    .addCommand(createCommand(context))
    .addCommand(followCommand(context))
    .addCommand(listCommand(context))
    .addCommand(verifyCommand(context))
    .addCommand(pruneCommand(context))
    .addCommand(restoreCommand(context));
}

/** Commander's own check would report a misspelled flag as a missing one. */
function requires(...names: readonly string[]): (self: Command) => void {
  return (self) => {
    const missing = self.options.find(
      (option) => names.includes(option.long!) && self.getOptionValue(option.attributeName()) === undefined,
    );
    if (missing !== undefined) self.error(`error: ${missing.flags} is required`);
  };
}

function withKey(each: CliCommand): CliCommand {
  return each.option(
    '--key-file <FILE>',
    'File with the key that encrypts the backups: 32 random bytes in hex or base64. Default: no encryption.',
  );
}

function writingCommand(name: string, summary: string): CliCommand {
  return withKey(command(name, summary).option('--to <STORE>', `${STORE} Required.`)).hook(
    'preAction',
    requires('--to'),
  );
}

function readingCommand(name: string, summary: string): CliCommand {
  return withKey(command(name, summary).argument('<store>', STORE)).option('--json', 'Print JSON.');
}

function surveyCommand(name: string, summary: string): CliCommand {
  return readingCommand(name, summary).option(
    '--since <TIME>',
    'Read only what a restore to this time or later needs, e.g. 2d for the last two days. Default: everything.',
    pastTime,
  );
}

function createCommand(context: CliContext): CliCommand {
  const create = writingCommand(
    'create',
    'Write a base: a copy of all jobs, schedules, settings and access rules.',
  ).addOption(
    new Option(
      '--data-dir <DIR>',
      'Read the data directory of a stopped node instead of a running cluster.',
    ).conflicts('endpoint'),
  );
  return addClusterFlags(create, { namespace: false, timeout: TIMEOUT })
    .note(
      'If the source has lost a large payload or result, the base is written without it, and the exit code is 1.',
    )
    .example(
      'gearmesh backup create --to backups --json',
      'Write a backup, and print its time and size as JSON',
    )
    .action(async (flags: CreateFlags) => (await actions()).create(context, flags));
}

function followCommand(context: CliContext): CliCommand {
  const follow = writingCommand('follow', 'Copy every change of the cluster to a store, until Ctrl-C.')
    .option(
      '--flush-every <DURATION>',
      'Time between two writes of new changes. Default: 5s.',
      positiveDuration,
    )
    .option('--base-every <DURATION>', 'Time between two bases. Default: 1d.', positiveDuration);
  return addClusterFlags(follow, { namespace: false, json: false, timeout: TIMEOUT })
    .note(FOLLOW_NOTES)
    .example('gearmesh backup follow --to backups', 'Make a restore to any point in time possible')
    .action(async (flags: FollowFlags) => (await actions()).follow(context, flags));
}

function listCommand(context: CliContext): CliCommand {
  return surveyCommand('list', 'Read the files of a store, and show the times that can be restored.')
    .note('Exit code 1: a file is damaged, missing or unreadable. The listed times can still be restored.')
    .example('gearmesh backup list backups', 'Show what a folder can restore')
    .action(async (store: string, flags: SurveyFlags) => (await actions()).list(context, store, flags));
}

function verifyCommand(context: CliContext): CliCommand {
  return surveyCommand(
    'verify',
    'Load all bases, replay the log, and compare the results with the states that the cluster had.',
  )
    .note(
      'Exit code 1: a file is damaged or missing, or the store ends before --since. Jobs that do not fit into memory are kept in TMPDIR meanwhile.',
    )
    .example('gearmesh backup verify backups', 'Check that every backup can be restored')
    .action(async (store: string, flags: SurveyFlags) => (await actions()).verify(context, store, flags));
}

function pruneCommand(context: CliContext): CliCommand {
  return readingCommand('prune', 'Delete old backups. The newest intact base always stays.')
    .option('--keep <DURATION>', 'How far back a restore must remain possible, e.g. 30d. Required.', duration)
    .hook('preAction', requires('--keep'))
    .option('--dry-run', 'Only show how much would be deleted.')
    .example('gearmesh backup prune backups --keep 30d', 'Keep what a restore to the last 30 days needs')
    .action(async (store: string, flags: PruneFlags) => (await actions()).prune(context, store, flags));
}

function restoreCommand(context: CliContext): CliCommand {
  return readingCommand('restore', 'Create the data directory of a new cluster from a backup.')
    .option('--data-dir <DIR>', 'Data directory to create. It must be missing or empty. Required.')
    .option('--id <NAME>', 'Name of the node that will use the directory. Required.', (text) => {
      if (OPTIONS.id.parse(text) !== undefined) return text;
      throw new InvalidArgumentError(`Expected ${OPTIONS.id.expected}.`);
    })
    .option(
      '--to-time <TIME>',
      'Time to restore, e.g. 2030-01-31T14:02 (local time), 2030-01-31T13:02:30Z, or 2h for two hours ago. Default: the latest.',
      (text) => ({ text, date: pastTime(text) }),
    )
    .option('--keep-tokens', 'Keep the API tokens even if the store cannot show which were revoked later.')
    .addOption(new Option('--drop-tokens', 'Delete all API tokens.').conflicts('keepTokens'))
    .option(
      '--if-empty',
      'Succeed without a change if a restore with the same store and --to-time has created the directory.',
    )
    .hook('preAction', requires('--data-dir', '--id'))
    .note(RESTORE_NOTES)
    .example('gearmesh backup restore backups --data-dir restored --id n1', 'Restore the latest state')
    .action(async (store: string, flags: RestoreFlags) => (await actions()).restore(context, store, flags));
}
