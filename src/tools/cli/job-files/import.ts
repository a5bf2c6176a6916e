import { addAbortSignal, type Readable } from 'node:stream';
import type { Client, GearmeshError, JobInput, SubmitResult } from '../../../sdk/client/index.js';
import { EXIT_CODES } from '../../../shared/base/exit-codes.js';
import { IMPORT_KEY_PREFIX } from '../../../shared/base/text/import-key.js';
import { answersOf } from '../../../shared/model/errors.js';
import { CliError } from '../cli-error.js';
import { type ClusterFlags, cliError, withClient } from '../cluster/cluster-client.js';
import { type CliContext, print, printJson, printNotice } from '../context.js';
import { counted } from '../output/plural.js';
import { roughDuration } from '../output/retry-text.js';
import { showStatus } from '../output/terminal.js';
import { readFile } from '../read-payload.js';
import { ImportKeys } from './import-keys.js';
import { type Line, linesOf } from './lines.js';
import { BadLine, type LineJob, type LineParser } from './parse.js';

export interface ImportFlags extends ClusterFlags {
  readonly again?: string;
  readonly remember?: number;
  readonly dryRun?: boolean;
}

const REMEMBER_MS = 86_400_000;
/** The import reads on only while less than this awaits an answer. */
const PENDING_JOBS_MAX = 4_000;
const PENDING_BYTES_MAX = 16 << 20;
const SHOWN_LINES_MAX = 100;
/** The names of options in the errors of the SDK and of nodes that differ from the fields of a line, apart from their case. */
const FIELD_NAMES: Readonly<Record<string, string>> = {
  run_at: 'due_at',
  'retry.max_attempts': 'max_attempts',
};

/**
 * Submits the jobs of a file, or of standard input (`-`). Each job has a unique key with a window, which outlasts the job. A
 * repetition within the window therefore creates exactly the missing jobs, and the command needs no state of its own.
 */
export async function importJobs(
  context: CliContext,
  flags: ImportFlags,
  path: string,
  parse: LineParser,
): Promise<void> {
  const opened = path === '-' ? context.stdin : readFile(path, 'the input');
  const input = typeof opened === 'function' ? opened() : opened;
  const [{ specOf }, { checkLimits }] = await Promise.all([
    import('../../../sdk/client/submission/pipeline.js'),
    import('../../../sdk/client/submission/row-limits.js'),
  ]);
  const run = new Import(context, flags, parse, (job) =>
    checkLimits(specOf('', job.function, undefined, job.options)),
  );
  if (flags.dryRun) await run.read(input, null);
  else await withClient(context, flags, (client) => run.read(input, client));
}

class Import {
  /** Numbers of lines. Those of the JSON are stable. */
  readonly #counts = {
    created: 0,
    known: 0,
    unique_key_in_use: 0,
    other_state: 0,
    not_whole: 0,
    bad: 0,
    rejected: 0,
    unknown: 0,
  };
  readonly #keys: ImportKeys;
  readonly #windowMs: number;
  /** Aborted with the first error that is not the fault of a line. */
  readonly #stop = new AbortController();
  /** The latest job that has passed `check`. The jobs of `submit --lines` share their options. */
  #checked: LineJob | undefined;
  #shown = 0;

  constructor(
    private readonly context: CliContext,
    private readonly flags: ImportFlags,
    private readonly parse: LineParser,
    /** Throws for options that every cluster rejects. */
    private readonly check: (job: LineJob) => void,
  ) {
    this.#keys = new ImportKeys(flags.again ?? '');
    this.#windowMs = flags.remember ?? REMEMBER_MS;
  }

  /** `client` is null for a dry run. */
  async read(input: Readable, client: Client | null): Promise<void> {
    const signal = AbortSignal.any([this.context.signal, this.#stop.signal]);
    const pending: { readonly done: Promise<void>; readonly jobs: number; readonly bytes: number }[] = [];
    const sum = (of: 'jobs' | 'bytes'): number => pending.reduce((total, one) => total + one[of], 0);
    try {
      for await (const lines of linesOf(addAbortSignal(signal, input))) {
        const entries = lines.flatMap((line) => this.#entryOf(line) ?? []);
        if (client === null) this.#counts.created += entries.length;
        else if (entries.length > 0) {
          const bytes = entries.reduce((total, { job }) => total + job.payload.length, 0);
          pending.push({ done: this.#submit(client, entries), jobs: entries.length, bytes });
        }
        while (sum('jobs') > PENDING_JOBS_MAX || sum('bytes') > PENDING_BYTES_MAX || pending.length > 256)
          await pending.shift()!.done;
        if (signal.aborted) break;
      }
    } catch (error) {
      if (!signal.aborted) this.#stop.abort(error);
    }
    for (const { done } of pending) await done;
    this.#report(signal.aborted);
    if (this.context.signal.aborted) throw new CliError('INTERRUPTED', 'the import was interrupted');
    if (signal.aborted) throw this.#failure(signal.reason);
    if (this.#counts.bad > 0) this.context.exitCode = EXIT_CODES.USAGE.code;
  }

  #entryOf({ number, text }: Line): Entry | undefined {
    try {
      if (text === null) throw new BadLine('is not valid UTF-8; save the file as UTF-8');
      const job = this.parse(text);
      if (typeof job === 'string') {
        this.#counts[job === 'state' ? 'other_state' : 'not_whole']++;
        if (job === 'ties')
          this.#show(number, 'left out: the job has steps, a checkpoint, a group or conditions');
        return undefined;
      }
      this.#checkOptions(job);
      const uniqueKey = job.options.uniqueKey || this.#keys.next(job);
      const unique = { windowMs: this.#windowMs };
      return {
        number,
        job: { ...job.options, function: job.function, payload: job.payload, uniqueKey, unique },
      };
    } catch (error) {
      if (!(error instanceof BadLine)) throw error;
      this.#counts.bad++;
      this.#show(number, error.message);
      return undefined;
    }
  }

  #checkOptions(job: LineJob): void {
    if (job.options === this.#checked?.options) return;
    try {
      this.check(job);
    } catch (error) {
      throw new BadLine(withFieldName((error as Error).message));
    }
    this.#checked = job;
  }

  /** Never rejects. */
  async #submit(client: Client, entries: readonly Entry[]): Promise<void> {
    const counts = this.#counts;
    const jobs = entries.map(({ job }) => job);
    const results = await answersOf(client.submitMany(jobs, { signal: this.context.signal })).catch(
      (error: GearmeshError) => entries.map((): SubmitResult | GearmeshError => error),
    );
    for (const [i, result] of results.entries()) {
      const { number, job } = entries[i]!;
      if (!(result instanceof Error)) {
        if (result.disposition !== 'coalesced') counts.created++;
        else if (job.uniqueKey!.startsWith(IMPORT_KEY_PREFIX)) counts.known++;
        else {
          counts.unique_key_in_use++;
          this.#show(
            number,
            `unique_key: the job ${result.jobId} has it, or was imported with it; remove the field to import this line`,
          );
        }
      } else if (result.reason === 'INVALID_FIELD' || result.reason === 'PAYLOAD_TOO_LARGE') {
        counts.bad++;
        this.#show(number, withFieldName(result.message.replace(/jobs?(\[\d+\])?\./g, '')));
      } else {
        counts[result.outcome === 'NOT_APPLIED' ? 'rejected' : 'unknown']++;
        this.#stop.abort(result);
      }
    }
    showStatus(this.context, `${counted(counts.created + counts.known, 'job')} imported so far`);
  }

  /** The exit code UNAVAILABLE promises that nothing was changed. */
  #failure(error: unknown): unknown {
    if (!(error instanceof Error && 'outcome' in error) || this.#counts.created + this.#counts.unknown === 0)
      return error;
    const { exit, message, hint } = cliError(error as GearmeshError);
    return new CliError(exit === 'UNAVAILABLE' ? 'UNKNOWN' : exit, message, hint);
  }

  #show(number: number, problem: string): void {
    if (++this.#shown > SHOWN_LINES_MAX + 1) return;
    showStatus(this.context, '');
    printNotice(
      this.context,
      this.#shown > SHOWN_LINES_MAX ? 'further such lines are only counted' : `line ${number}: ${problem}`,
    );
  }

  #report(isStopped: boolean): void {
    const { context, flags } = this;
    const counts = this.#counts;
    const { dryRun = false } = flags;
    const window = roughDuration(this.#windowMs);
    showStatus(context, '');
    const others: [number, string][] = [
      [counts.known, 'imported before (to import them again, pass --again with a new label)'],
      [counts.unique_key_in_use, 'not created (unique key in use, or imported before)'],
      [counts.other_state, 'left out (in a state that --state does not select)'],
      [counts.not_whole, 'left out (with steps, a checkpoint, a group or conditions)'],
      [counts.bad, `bad ${counts.bad === 1 ? 'line' : 'lines'}`],
      [counts.rejected, 'not accepted'],
      [counts.unknown, 'with an unknown outcome'],
    ];
    const parts = others.flatMap(([count, text]) => (count === 0 ? [] : `${count} ${text}`));
    const first = `${counted(counts.created, 'job')} ${dryRun ? 'would be submitted' : 'created'}`;
    if (flags.json) printJson(context, { ...counts, complete: !isStopped, dry_run: dryRun });
    else print(context, [first, ...parts, ...(isStopped ? ['the import is incomplete'] : [])].join('; '));
    if (!dryRun && (isStopped || counts.bad > 0))
      printNotice(
        context,
        `to add the missing jobs, repeat the command within ${window} of its first start; a later repetition doubles jobs`,
      );
  }
}

interface Entry {
  readonly number: number;
  readonly job: JobInput & { readonly payload: Buffer };
}

function withFieldName(message: string): string {
  return message.replace(/^[\w.]+(?=:)/, (name) => {
    const snake = name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
    return FIELD_NAMES[snake] ?? snake;
  });
}
