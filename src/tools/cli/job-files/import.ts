import { CALLS } from '../../../sdk/client/client.js';
import { GearmeshError } from '../../../shared/model/errors.js';
import { toDuration } from '../../../shared/model/jobs/convert.js';
import { CliError } from '../cli-error.js';
import { type ClusterFlags, cliError, withClient } from '../cluster/cluster-client.js';
import { type CliContext, print, printJson } from '../context.js';
import { counted } from '../output/plural.js';
import { showStatus } from '../output/terminal.js';
import { readFile } from '../read-payload.js';
import { checkInput, withFieldName } from './check.js';
import type { LineFormat } from './parse.js';
import { Sender } from './send.js';
import { Spool } from './spool.js';

export interface ImportFlags extends ClusterFlags {
  readonly again?: string;
  readonly remember?: number;
  readonly dryRun?: boolean;
}

/** Numbers of lines, with their names in the JSON. */
interface Counts {
  created: number;
  /** Created by earlier runs. */
  known: number;
  /** Selected, and without a confirmed job. */
  missing: number;
  other_state: number;
  bad: number;
}

/** Creates a job for each line of a file, or of standard input (`-`). The digest of these jobs identifies the import. */
export async function importJobs(
  context: CliContext,
  flags: ImportFlags,
  path: string,
  format: LineFormat,
): Promise<void> {
  const opened = path === '-' ? context.stdin : readFile(path, 'the input');
  const spool = flags.dryRun ? null : new Spool();
  try {
    const input = typeof opened === 'function' ? opened() : opened;
    const { jobs, otherState, bad } = await checkInput(context, input, format, spool);
    const counts = { created: 0, known: 0, missing: jobs, other_state: otherState, bad };
    if (bad > 0) {
      if (flags.json) report(context, flags, counts);
      throw new CliError('USAGE', `${counted(bad, 'bad line')}; nothing was imported`);
    }
    format.checkEnd?.();
    if (spool === null || jobs === 0) report(context, flags, { ...counts, created: jobs, missing: 0 });
    else await send(context, flags, spool, counts);
  } finally {
    spool?.close();
  }
}

function send(context: CliContext, flags: ImportFlags, spool: Spool, counts: Counts): Promise<void> {
  const [importId, total] = [spool.seal(flags.again ?? ''), spool.size];
  return withClient(context, flags, async (client) => {
    const head = { namespace: client.namespace, importId, total, remember: toDuration(flags.remember) };
    const sender = new Sender(client[CALLS], spool, head, context.signal);
    let progress = await sender.ask();
    const known = progress.created;
    if (spool.largest.bytes > progress.blobBytesMax) {
      const limit = `the cluster setting limits.blob-bytes-max (${progress.blobBytesMax} bytes)`;
      throw new CliError(
        'LIMIT',
        `line ${spool.largest.line}: payload: is larger than ${limit}; nothing was imported`,
      );
    }
    try {
      while (progress.created < total) {
        const next = await sender.next(progress);
        if (next.created < progress.created)
          throw new CliError(
            'CONFLICT',
            'the cluster has forgotten this import',
            'check which of its jobs exist',
          );
        progress = next;
        showStatus(context, `${counted(next.created, 'job')} of ${total} imported so far`);
      }
    } catch (error) {
      if (!(error instanceof GearmeshError)) throw error;
      throw stopped(error, spool.lineOf(progress.created), progress.created > known);
    } finally {
      showStatus(context, '');
      const { created } = progress;
      report(context, flags, { ...counts, created: created - known, known, missing: total - created });
    }
    if (known === total)
      throw new CliError(
        'CONFLICT',
        'this input was imported before',
        'to create its jobs once more, pass --again with a new label',
      );
  });
}

/** The error of an import that has stopped before a line. */
function stopped(error: GearmeshError, line: number, hasChanged: boolean): CliError {
  const { exit, message, hint } = cliError(error);
  const isKeyInUse = message.includes('unique_key');
  const editing =
    error.outcome === 'UNKNOWN'
      ? 'Do not edit it: some later lines may have their jobs too'
      : `An edited input is a new import, so remove the lines before line ${line} from it`;
  return new CliError(
    // The exit code UNAVAILABLE promises that nothing was changed.
    exit === 'UNAVAILABLE' && hasChanged ? 'UNKNOWN' : exit,
    `the import has stopped at line ${line}: ${withFieldName(message.replace(/jobs?(\[\d+\])?\./g, ''))}`,
    [
      hint,
      isKeyInUse && 'wait until that job has ended, or remove this line too',
      `to add the missing jobs, repeat the command with the same input. ${editing}`,
    ]
      .filter(Boolean)
      .join('\n'),
  );
}

function report(context: CliContext, { json, dryRun = false }: ImportFlags, counts: Counts): void {
  const others: [number, string][] = [
    [counts.known, 'imported before'],
    [counts.other_state, 'left out (in a state that --state does not select)'],
    [counts.missing, 'missing'],
  ];
  const parts = others.flatMap(([count, text]) => (count === 0 ? [] : `${count} ${text}`));
  const first = `${counted(counts.created, 'job')} ${dryRun ? 'would be submitted' : 'created'}`;
  if (json) printJson(context, { ...counts, complete: counts.missing + counts.bad === 0, dry_run: dryRun });
  else print(context, [first, ...parts].join('; '));
}
