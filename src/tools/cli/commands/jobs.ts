import { JOB_STATES } from '../../../cluster/state/types.js';
import type { GearmeshError, JobInfo } from '../../../sdk/client/index.js';
import { jobJson } from '../../../shared/model/json-shapes.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, EVENTUAL_HELP, withClient } from '../cluster/cluster-client.js';
import type { CliCommand } from '../command.js';
import { command } from '../command.js';
import type { CliContext } from '../context.js';
import { print, printJson, printNotice, printStyled, table } from '../context.js';
import { firstOf } from '../first-of.js';
import { addFilterFlags, type FilterFlags, filterOf } from '../flags/filter-flags.js';
import { oneOf, wholeNumber } from '../flags/values.js';
import { followJob, waitLimitOf } from '../follow-job.js';
import { withText } from '../job-files/search.js';
import { formatsOf } from '../output/formats.js';
import { errorLine, jobText } from '../output/job-text.js';
import { ContentPrinter, stateCell, timeText } from '../output/terminal.js';
import {
  acknowledgeCommand,
  cancelCommand,
  deleteCommand,
  moveCommand,
  retryCommand,
} from './job-changes.js';
import { eraseKeyCommand } from './job-erase.js';
import { explainCommand } from './job-explain.js';
import { failuresCommand } from './job-failures.js';
import { exportCommand, importCommand } from './job-files.js';
import { sendCommand, sendOrStartCommand, signalCommand } from './job-signal.js';
import { updateCommand } from './job-update.js';

export function jobsCommand(context: CliContext): CliCommand {
  const jobs = command('jobs', 'Show and change jobs.')
    .example('gearmesh jobs list --function reverse --state failed', 'List the failed jobs of a function')
    .example('gearmesh jobs get 01JZ0000000000000000000000', 'Show all details of a job');
  jobs.addCommand(listCommand(context));
  jobs.addCommand(getCommand(context));
  jobs.addCommand(explainCommand(context));
  jobs.addCommand(watchCommand(context));
  jobs.addCommand(failuresCommand(context));
  jobs.addCommand(updateCommand(context));
  jobs.addCommand(signalCommand(context));
  jobs.addCommand(sendCommand(context));
  jobs.addCommand(sendOrStartCommand(context));
  jobs.addCommand(cancelCommand(context));
  jobs.addCommand(retryCommand(context));
  jobs.addCommand(acknowledgeCommand(context));
  jobs.addCommand(deleteCommand(context));
  jobs.addCommand(eraseKeyCommand(context));
  jobs.addCommand(moveCommand(context));
  jobs.addCommand(exportCommand(context));
  jobs.addCommand(importCommand(context));
  return jobs;
}

interface ListFlags extends ClusterFlags, FilterFlags {
  readonly order?: 'newest' | 'oldest';
  readonly text?: string;
  readonly limit: number;
  readonly eventual?: boolean;
}

function listCommand(context: CliContext): CliCommand {
  const list = addFilterFlags(
    command('list', 'List jobs, the newest first. With --json, the oldest first.'),
    JOB_STATES,
  )
    .option(
      '--text <TEXT>',
      'Select jobs with this text in their payload, result, keys, metadata or errors, in any case. The command reads all jobs that the other flags select.',
    )
    .option(
      '--order <ORDER>',
      'Which jobs are listed first: newest or oldest. Default: newest, or oldest with --json.',
      oneOf('newest', 'oldest'),
    )
    .option('--limit <N>', 'Maximum number of jobs.', wholeNumber(1, 1_000_000), 50)
    .option('--eventual', EVENTUAL_HELP);
  return addClusterFlags(list)
    .example('gearmesh jobs list', 'List the newest 50 jobs')
    .example(
      'gearmesh jobs list --function reverse --state queued,running --limit 10',
      'List 10 queued or running jobs',
    )
    .example(
      'gearmesh jobs list --key acme --since yesterday --until today',
      'Show what happened yesterday to the jobs of a tenant',
    )
    .example('gearmesh jobs list --json', 'Print JSON: {"jobs":[…],"more":false}')
    .example('gearmesh jobs list --json --order newest --limit 1', 'Print the job that was accepted last')
    .action((flags: ListFlags) =>
      withClient(context, flags, async (client) => {
        // Scripts expect the oldest job first in JSON.
        const order = flags.order ?? (flags.json ? 'oldest' : 'newest');
        const query = {
          ...filterOf(flags),
          order: order === 'newest' ? ('newest-first' as const) : ('oldest-first' as const),
          pageSize: flags.text === undefined ? Math.min(flags.limit + 1, 1_000) : 1_000,
          consistency: flags.eventual ? ('eventual' as const) : ('linearizable' as const),
          signal: context.signal,
        };
        const found = flags.text === undefined ? client.list(query) : withText(client, query, flags.text);
        const jobs = await firstOf(found, flags.limit + 1);
        const more = jobs.splice(flags.limit).length > 0;
        if (flags.json) printJson(context, { jobs: jobs.map((job) => jobJson(job, false)), more });
        else {
          printStyled(context, jobTable(context, jobs));
          if (more) printNotice(context, `more jobs match: show them with a --limit above ${flags.limit}`);
        }
      }),
    );
}

function jobTable(context: CliContext, jobs: readonly JobInfo[]): string {
  const hasKeys = jobs.some(({ key }) => key !== '');
  const hasClasses = jobs.some(({ metadata }) => metadata.class);
  const hasEnded = jobs.some(({ finishedAt }) => finishedAt !== undefined);
  const rows = jobs.map((job) => [
    job.id,
    job.function,
    ...(hasClasses ? [job.metadata.class ?? ''] : []),
    ...(hasKeys ? [job.key] : []),
    stateCell(context, job.state),
    job.priority,
    job.attempt,
    timeText(context, job.createdAt),
    ...(hasEnded ? [timeText(context, job.finishedAt)] : []),
    errorLine(job.error),
  ]);
  return table(
    [
      'id',
      'function',
      ...(hasClasses ? ['class'] : []),
      ...(hasKeys ? ['key'] : []),
      'state',
      'priority',
      'attempt',
      'created',
      ...(hasEnded ? ['ended'] : []),
      'error',
    ],
    rows,
  );
}

function getCommand(context: CliContext): CliCommand {
  return addClusterFlags(
    command('get', 'Show one job with its payload, result, attempts, stacks and logs.').argument(
      '<id>',
      'Id of the job.',
    ),
  )
    .option('--payload', 'Print only the payload, without formatting.')
    .option('--result', 'Print only the result, without formatting.')
    .option('--step <NAME>', 'Print only the value of this durable step or signal, as JSON.')
    .example('gearmesh jobs get 01JZ0000000000000000000000', 'Show all details of a job')
    .example('gearmesh jobs get 01JZ0000000000000000000000 --result', 'Print the bytes of its result')
    .action(
      (
        id: string,
        flags: ClusterFlags & {
          readonly payload?: boolean;
          readonly result?: boolean;
          readonly step?: string;
        },
      ) =>
        withClient(context, flags, async (client) => {
          if (flags.payload && flags.result) {
            throw new CliError('USAGE', '--payload and --result cannot be combined: omit one of them');
          }
          if (flags.step !== undefined && (flags.payload || flags.result))
            throw new CliError('USAGE', '--step cannot be combined with --payload or --result');
          if (flags.payload || flags.result) {
            const part = flags.payload ? 'payload' : 'result';
            await new ContentPrinter(context).end(client.download(id, part, { signal: context.signal }));
            return;
          }
          const { signal } = context;
          let isFull = true;
          const job = await client.get(id, { view: 'full', signal }).catch(async (error: GearmeshError) => {
            if (error.reason !== 'PERMISSION_DENIED' || flags.step !== undefined) throw error;
            const state = await client.get(id, { signal }).catch(() => Promise.reject(error));
            isFull = false;
            printNotice(context, `only the state is shown: ${error.message}`);
            return state;
          });
          if (flags.step !== undefined) print(context, stepValue(job, flags.step));
          else if (flags.json) printJson(context, jobJson(job, isFull));
          else print(context, jobText(job, formatsOf(context, flags)));
        }),
    );
}

function stepValue({ id, journal = [] }: JobInfo, name: string): string {
  const named = journal.filter((entry) => entry.name === name);
  const entry = named.find(({ kind }) => kind !== 'signal' && kind !== 'message') ?? named[0];
  if (entry === undefined)
    throw new CliError('USAGE', `--step: job ${id} has no step or signal ${JSON.stringify(name)}`);
  const source =
    entry.kind === 'wait' ? journal.find((one) => one.kind === 'signal' && one.name === entry.signal) : entry;
  return source?.value ?? '';
}

function watchCommand(context: CliContext): CliCommand {
  const watch = command('watch', 'Wait until a job ends and print its result, like "submit --wait".');
  return addClusterFlags(watch.argument('<id>', 'Id of the job.'))
    .example('gearmesh jobs watch 01JZ0000000000000000000000', 'Wait for a job that was submitted earlier')
    .action((id: string, flags: ClusterFlags) =>
      withClient(context, flags, async (client) => {
        const limit = waitLimitOf(context, flags);
        let hasEvent = false;
        const run = client.watch(id, { signal: limit.signal });
        try {
          await followJob(context, flags, run, limit, () => {
            hasEvent = true;
          });
        } catch (error) {
          const isLate = limit.timeout?.aborted || (error as Partial<GearmeshError>).reason === 'TIMED_OUT';
          if (hasEvent || !isLate || context.signal.aborted) throw error;
          throw new CliError('TIMEOUT', `the cluster sent no state of job ${id} within --timeout`);
        }
      }),
    );
}
