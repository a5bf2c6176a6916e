import { version } from '../../../server/process/version.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, namespaceOf, withClient } from '../cluster/cluster-client.js';
import type { CliCommand } from '../command.js';
import { command } from '../command.js';
import type { CliContext } from '../context.js';
import { print, printJson, printNotice, table } from '../context.js';
import { address } from '../flags/values.js';
import { requireSubmitPermission } from '../gearmand/submit-permission.js';
import { counted } from '../output/plural.js';
import { crontabCommand, supervisordCommand } from './import-host.js';

interface ImportFlags extends ClusterFlags {
  readonly from?: string;
  readonly function?: readonly string[];
  readonly follow?: boolean;
  readonly dryRun?: boolean;
}

const PROGRESS_MS = 1_000;
/** Number of rejected jobs that are reported individually. */
const REPORTED_MAX = 20;

const NOTES = `The command connects to the gearmand as a worker. It marks a job as complete in gearmand only after the job is on disk on
a majority of the nodes of the cluster, so no job is lost if gearmand, the cluster or the command stops. Run the command again to
continue: the id of a job derives from its gearmand handle, so a job that an earlier run imported is recognised and not submitted
twice.

Imported jobs keep their function, payload, unique id and reducer, and get new handles. All of them get normal priority, because
gearmand does not send the priority to workers. They are queued in the order in which gearmand assigns them: high before normal
before low priority. Jobs with a start time stay in gearmand until that time.

If a client of the gearmand waits for a job, the job runs in the cluster and its result is sent to that client; this needs
workers that are connected to the cluster. Jobs that the cluster rejects, for example because the payload or a name is too long,
stay in gearmand. The command ends with exit code 1 if any job of the selected functions remains in gearmand.

If the command ends early, it may have taken jobs that it has not completed. gearmand treats them like the jobs of a lost worker
and queues them again. If gearmand runs with --job-retries, each of these jobs loses one attempt.`;

export function importCommand(context: CliContext): CliCommand {
  const root = command(
    'import',
    'Import the jobs of a gearmand, crontabs, or the programs of supervisord.',
  ).example('gearmesh import gearmand --from 10.0.0.9:4730', 'Import all jobs of a gearmand');
  root.addCommand(gearmandCommand(context));
  root.addCommand(crontabCommand(context));
  root.addCommand(supervisordCommand(context));
  return root;
}

function gearmandCommand(context: CliContext): CliCommand {
  const gearmand = command('gearmand', 'Move the jobs of a running gearmand into the cluster.')
    .option('--from <HOST:PORT>', 'Address of the gearmand. Required.', address)
    .option(
      '-f, --function <NAME>',
      'Import only jobs of this function. Repeat the flag for several functions. Default: all functions in the status of the gearmand.',
      (name: string, before: readonly string[] = []) => [...before, name],
    )
    .option('--follow', 'Wait for further jobs when the queues of the gearmand are empty, until Ctrl-C.')
    .option('--dry-run', 'Only show the number of jobs of each function; import nothing.');
  return addClusterFlags(gearmand, {
    timeout: 'Longest time to wait until the cluster accepts a job, e.g. 30s.',
  })
    .note(NOTES)
    .example('gearmesh import gearmand --from 10.0.0.9:4730 --dry-run', 'Show the number of jobs')
    .example('gearmesh import gearmand --from 10.0.0.9:4730', 'Import all jobs')
    .example(
      'gearmesh import gearmand --from 10.0.0.9:4730 --function resize --function mail',
      'Import the jobs of two functions',
    )
    .example(
      'gearmesh import gearmand --from 10.0.0.9:4730 --follow',
      'Keep importing while clients still use the gearmand',
    )
    .action((flags: ImportFlags, self: CliCommand) => {
      const { from } = flags;
      if (from === undefined) self.error('error: --from HOST:PORT is required');
      else return importGearmand(context, { ...flags, from });
    });
}

/** Flags with the required address of the gearmand. */
type GearmandFlags = ImportFlags & { readonly from: string };

async function importGearmand(context: CliContext, flags: GearmandFlags): Promise<void> {
  const { readJobs, readStatus } = await import('../gearmand/status.js');
  const { sendTextCommand } = await import('../gearmand/connection.js');
  if ((await sendTextCommand(flags.from, 'version', 'line')) === `OK ${version()}`) {
    throw new CliError('USAGE', `${flags.from} is a Gearmesh node, not a gearmand`);
  }
  const all = await readStatus(flags.from);
  const wanted = flags.function ?? all.map(({ name }) => name);
  const unknown = wanted.find((name) => !all.some((one) => one.name === name));
  // With --follow, the first job of a function may still come.
  if (unknown !== undefined && !flags.follow)
    throw new CliError(
      'NOT_FOUND',
      `${flags.from} has no function ${unknown}`,
      'list its functions with --dry-run alone',
    );
  const rows = wanted.map(
    (name) => all.find((one) => one.name === name) ?? { name, total: 0, running: 0, workers: 0 },
  );
  const jobList = await readJobs(flags.from);
  if (flags.dryRun) {
    if (flags.json) {
      const functions = rows.map(({ name, ...counts }) => ({ function: name, ...counts }));
      printJson(context, { from: flags.from, functions, foreground: jobList.foreground.size });
      return;
    }
    const cells = rows.map(({ name, total, running, workers }) => [name, total, running, workers]);
    print(context, table(['FUNCTION', 'JOBS', 'RUNNING', 'WORKERS'], cells));
    printNotice(context, `foreground jobs (a client waits for them): ${jobList.foreground.size}`);
    return;
  }
  const { JobImporter } = await import('../gearmand/job-importer.js');
  const { findImportedJobs } = await import('../gearmand/imported-jobs.js');
  const instance = await sendTextCommand(flags.from, 'getpid', 'line');
  await withClient(context, flags, async (client) => {
    // If the cluster is unreachable, this call fails before any job is taken from the gearmand.
    const importedJobs = await findImportedJobs(client, wanted, jobList.lost, context.signal);
    const caller = await client.access.whoAmI({ signal: context.signal });
    requireSubmitPermission(caller, namespaceOf(context, flags), wanted);
    const total = rows.reduce((sum, one) => sum + one.total, 0);
    let reported = 0;
    const importer = new JobImporter({
      address: flags.from,
      client,
      instance,
      functions: wanted,
      jobList,
      importedJobs,
      follow: flags.follow === true,
      signal: context.signal,
      refused: (handle, why) => {
        if (reported++ < REPORTED_MAX) printNotice(context, `${handle} stays in gearmand: ${why}`);
      },
    });
    const { counts } = importer;
    const began = performance.now();
    let lastCount = 0;
    const timer = setInterval(() => {
      const rate = Math.round((counts.imported - lastCount) / (PROGRESS_MS / 1_000));
      lastCount = counts.imported;
      const left = Math.max(0, total - counts.imported - counts.refused);
      const waiting = counts.waiting === 0 ? '' : `, ${counts.waiting} running for clients of the gearmand`;
      printNotice(context, `${counts.imported} imported, ${rate}/s, about ${left} left${waiting}`);
    }, PROGRESS_MS);
    try {
      await importer.run();
    } finally {
      clearInterval(timer);
      report(context, flags, counts, (performance.now() - began) / 1_000);
    }
    if (context.signal.aborted && !flags.follow)
      throw new CliError('INTERRUPTED', 'stopped', 'run the command again to continue');
    const remaining = (await readStatus(flags.from)).filter(
      ({ name, total }) => total > 0 && (flags.function?.includes(name) ?? true),
    );
    for (const { name, total, running } of remaining)
      printNotice(
        context,
        `${name}: ${counted(total, 'job remains', 'jobs remain')} in gearmand, ${running} running`,
      );
    if (counts.refused > 0)
      throw new CliError(
        'FAILED',
        `${counted(counts.refused, 'job was rejected and stays', 'jobs were rejected and stay')} in gearmand`,
      );
    if (remaining.length > 0)
      throw new CliError(
        'FAILED',
        'jobs remain in gearmand: they have a start time, run on its other workers, or have just arrived',
        'keep the gearmand running, and repeat the command later',
      );
  });
}

function report(
  context: CliContext,
  flags: GearmandFlags,
  counts: import('../gearmand/job-importer.js').ImportCounts,
  seconds: number,
): void {
  const { imported, coalesced, repeated, foreground, refused } = counts;
  if (flags.json) {
    printJson(context, { from: flags.from, imported, coalesced, repeated, foreground, refused, seconds });
    return;
  }
  const rate = seconds > 0 ? Math.round(imported / seconds) : 0;
  print(context, `${counted(imported, 'job')} imported in ${seconds.toFixed(1)} s, ${rate}/s`);
  if (coalesced > 0) print(context, `  ${coalesced} joined an existing job with the same unique id`);
  if (repeated > 0)
    print(context, `  ${counted(repeated, 'was', 'were')} already imported by an earlier run`);
  if (foreground > 0) print(context, `  ${foreground} ran for a waiting client of the gearmand`);
  if (refused > 0)
    print(context, `  ${counted(refused, 'was rejected and stays', 'were rejected and stay')} in gearmand`);
}
