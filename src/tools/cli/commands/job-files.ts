import { once } from 'node:events';
import { JOB_STATES } from '../../../cluster/state/types.js';
import type { JobState } from '../../../sdk/client/index.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import type { CliContext } from '../context.js';
import { addFilterFlags, type FilterFlags, filterOf } from '../flags/filter-flags.js';
import { positiveDuration, someOf } from '../flags/values.js';
import { jobLine, wholeJobs } from '../job-files/export.js';
import { type ImportFlags, importJobs } from '../job-files/import.js';
import { exportedLine } from '../job-files/parse.js';
import { counted } from '../output/plural.js';
import { isTerminal, showStatus } from '../output/terminal.js';

/** Lines are written in pieces of about this many characters. */
const PIECE_LENGTH = 1 << 16;
/** A job in another state has done its work, is doing it, or must not do it. */
const IMPORTED_STATES: readonly JobState[] = ['scheduled', 'queued', 'failed'];

export function exportCommand(context: CliContext): CliCommand {
  const summary = 'Print jobs as JSON Lines, the oldest first, with their payloads, results and errors.';
  return addClusterFlags(addFilterFlags(command('export', summary), JOB_STATES), { json: false })
    .example('gearmesh jobs export --state failed', 'Print all failed jobs')
    .action((flags: ClusterFlags & FilterFlags) =>
      withClient(context, flags, async (client) => {
        const { stdout, signal } = context;
        let piece = '';
        let jobs = 0;
        const write = async (): Promise<void> => {
          // JSON leaves the control characters from DEL on unescaped, and a terminal would obey them.
          const text = isTerminal(stdout) ? piece.replace(/[\x7f-\x9f]/g, escaped) : piece;
          piece = '';
          if (!stdout.write(text)) await once(stdout, 'drain', { signal });
          if (!isTerminal(stdout)) showStatus(context, `${counted(jobs, 'job')} exported so far`);
        };
        try {
          for await (const job of wholeJobs(client, { ...filterOf(flags), pageSize: 1_000, signal })) {
            piece += `${jobLine(job)}\n`;
            jobs++;
            if (piece.length >= PIECE_LENGTH) await write();
          }
          await write();
        } finally {
          showStatus(context, '');
        }
      }),
    );
}

const escaped = (sign: string): string => `\\u00${sign.charCodeAt(0).toString(16)}`;

const IMPORT_NOTES = `Each line is a JSON object with the fields of "gearmesh jobs export". A bad line is reported with its number, the other lines
are imported, and the exit code is 2. The cluster remembers each imported job for 24 hours. Within that time, a repetition of the
command creates only the missing jobs.

With --json the command prints the numbers of lines: {"created","known","unique_key_in_use","other_state","not_whole","bad",
"rejected","unknown","complete","dry_run"}.`;

export function importCommand(context: CliContext): CliCommand {
  const each = command('import', 'Submit a new job for each line of a file in JSON Lines.')
    .argument('<file>', 'File with the jobs; "-" selects standard input.')
    .option('--function <NAME>', 'Function of the new jobs. Default: the field "function" of each line.')
    .option(
      '--state <STATE>',
      `Import the lines with this state, and those without one. Separate several states by commas. Default: ${IMPORTED_STATES.join(', ')}.`,
      someOf(...JOB_STATES),
    );
  return addClusterFlags(addImportFlags(each))
    .note(IMPORT_NOTES)
    .example(
      'gearmesh jobs export --state failed | gearmesh jobs import - --function reverse --dry-run',
      'Count the failed jobs that would be copied to another function',
    )
    .action((path: string, flags: ImportFlags & Pick<FilterFlags, 'function' | 'state'>) =>
      importJobs(context, flags, path, exportedLine(flags.function, flags.state ?? IMPORTED_STATES)),
    );
}

/** `condition` begins each description. */
export function addImportFlags(each: CliCommand, condition = ''): CliCommand {
  const text = (rest: string): string =>
    condition === '' ? rest[0]!.toUpperCase() + rest.slice(1) : condition + rest;
  return each
    .option(
      '--again <LABEL>',
      text('create jobs that were imported before once more. To resume this import, use the same label.'),
    )
    .option(
      '--remember <DURATION>',
      text('time for which a repetition creates no job twice. Default: 24h.'),
      positiveDuration,
    )
    .option('--dry-run', text('check and count the lines, without contacting the cluster.'));
}
