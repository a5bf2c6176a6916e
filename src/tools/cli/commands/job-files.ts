import { once } from 'node:events';
import { JOB_STATES } from '../../../cluster/state/types.js';
import type { JobState } from '../../../sdk/client/index.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import type { CliContext } from '../context.js';
import { addFilterFlags, type FilterFlags, filterOf } from '../flags/filter-flags.js';
import { positiveDuration, someOf } from '../flags/values.js';
import { openLine, wholeJobs } from '../job-files/export.js';
import { type FeedFlags, printFeed } from '../job-files/feed.js';
import type { ImportFlags } from '../job-files/import.js';
import { escaped } from '../job-files/json-text.js';
import { exportedLines, type LineFormat } from '../job-files/parse.js';
import { counted } from '../output/plural.js';
import { isTerminal, showStatus } from '../output/terminal.js';

/** Lines are written in pieces of about this many characters. */
const PIECE_LENGTH = 1 << 16;
/** A job in another state has done its work, is doing it, or must not do it. */
const IMPORTED_STATES: readonly JobState[] = ['scheduled', 'queued', 'failed'];

const EXPORT_NOTES = `The output is ASCII. The field "export_total" is null, and in the last line the number of all lines, so that an import notices
a missing line. Exit code 7: jobs that the flags select may have been evicted.

With --follow or --after, the command prints only ended jobs, each end once and in order, and "cursor" replaces "export_total". Exit code
7 then means that jobs were deleted or retried before they were read (docs/using/ended-jobs.md).`;

export function exportCommand(context: CliContext): CliCommand {
  const summary = 'Print jobs as JSON Lines, the oldest first, with their payloads, results and errors.';
  return addClusterFlags(addFilterFlags(command('export', summary), JOB_STATES), { json: false })
    .option('--follow', 'Print the jobs that have ended, and wait for further ends.')
    .option(
      '--after <CURSOR>',
      'Print the jobs that have ended after the line with this "cursor". Also "start" or "now".',
    )
    .option('--no-content', 'With --follow or --after: leave out payloads, results and logs.')
    .option('--skip-missed', 'With --follow or --after: only warn about jobs that are gone.')
    .note(EXPORT_NOTES)
    .example('gearmesh jobs export --state failed', 'Print all failed jobs')
    .example(
      'gearmesh jobs export --after start --no-content',
      'Print the ended jobs in the order of their ends',
    )
    .action((flags: ClusterFlags & FeedFlags) =>
      withClient(context, flags, async (client) => {
        if (flags.follow || flags.after !== undefined) return printFeed(context, client, flags);
        if (!flags.content || flags.skipMissed)
          throw new CliError(
            'USAGE',
            '--no-content and --skip-missed need --follow or --after',
            'add --after start',
          );
        const { stdout, signal } = context;
        let [text, jobs] = ['', 0];
        let evictedUntil: Date | undefined;
        const onEvicted = (until: Date): void => {
          evictedUntil = until;
        };
        const write = async (): Promise<void> => {
          for (let at = 0; at < text.length; at += PIECE_LENGTH)
            if (!stdout.write(escaped(text.slice(at, at + PIECE_LENGTH))))
              await once(stdout, 'drain', { signal });
          text = '';
          if (!isTerminal(stdout)) showStatus(context, `${counted(jobs, 'job')} exported so far`);
        };
        try {
          for await (const job of wholeJobs(client, {
            ...filterOf(flags),
            pageSize: 1_000,
            onEvicted,
            signal,
          })) {
            text += `${jobs++ === 0 ? '' : lineEnd(null)}${openLine(job)}`;
            if (text.length >= PIECE_LENGTH) await write();
          }
          if (jobs > 0) text += lineEnd(jobs);
          await write();
        } finally {
          showStatus(context, '');
        }
        if (evictedUntil === undefined) return;
        throw new CliError(
          'CONFLICT',
          `the export has ${counted(jobs, 'job')}, but may lack others: jobs that ended up to ${evictedUntil.toISOString()} were evicted`,
          'select later jobs with --since, or other ones with --state or --function. "gearmesh queues get" names the limit that evicts results',
        );
      }),
    );
}

const lineEnd = (total: number | null): string => `,"export_total":${total}}\n`;

const IMPORT_NOTES = `Each line is a JSON object with the fields of "gearmesh jobs export". The command checks all lines first. If one is bad, it
imports nothing, and the exit code is 2. It then creates the jobs in their order, and stops at one that the cluster rejects. A repetition
with the same input and flags creates the missing jobs. If none is missing, its exit code is 7.

With --json the command prints the numbers of lines: {"created","known","missing","other_state","bad","complete","dry_run"}.`;

/** The code of an import is loaded only when it runs. */
export async function importJobs(
  context: CliContext,
  flags: ImportFlags,
  path: string,
  format: LineFormat,
): Promise<void> {
  return (await import('../job-files/import.js')).importJobs(context, flags, path, format);
}

export function importCommand(context: CliContext): CliCommand {
  const each = command('import', 'Submit a new job for each line of a file in JSON Lines.')
    .argument('<file>', 'File with the jobs; "-" selects standard input.')
    .option('--function <NAME>', 'Function of the new jobs. Default: the field "function" of each line.')
    .option(
      '--state <STATE>',
      `Import the lines with this state, and those without one. Separate several states by commas. Default: ${IMPORTED_STATES.join(', ')}.`,
      someOf(...JOB_STATES),
    )
    .option('--partial', 'Accept an input that is empty, or that lacks lines of its export.');
  return addClusterFlags(addImportFlags(each))
    .note(IMPORT_NOTES)
    .example(
      'gearmesh jobs export --state failed | gearmesh jobs import - --function reverse --dry-run',
      'Count the failed jobs that would be copied to another function',
    )
    .action(
      (
        path: string,
        flags: ImportFlags & Pick<FilterFlags, 'function' | 'state'> & { readonly partial?: boolean },
      ) =>
        importJobs(
          context,
          flags,
          path,
          exportedLines(flags.function, flags.state ?? IMPORTED_STATES, flags.partial === true),
        ),
    );
}

/** `condition` begins each description. */
export function addImportFlags(each: CliCommand, condition = ''): CliCommand {
  const text = (rest: string): string =>
    condition === '' ? rest[0]!.toUpperCase() + rest.slice(1) : condition + rest;
  return each
    .option(
      '--again <LABEL>',
      text('import an input once more. To continue that import, use the same label.'),
    )
    .option(
      '--remember <DURATION>',
      text('time for which the repetition of a finished import is refused. Default: 24h.'),
      positiveDuration,
    )
    .option('--dry-run', text('check and count the lines, without contacting the cluster.'));
}
