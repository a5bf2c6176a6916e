/** The first part of an import: it reads the whole input, and sends nothing. */
import { addAbortSignal, type Readable } from 'node:stream';
import type { JobSpec } from '../../../../proto/gen/gearmesh/v1/job.js';
import type { JobOptions } from '../../../sdk/client/index.js';
import { specOf } from '../../../sdk/client/submission/pipeline.js';
import { checkLimits } from '../../../sdk/client/submission/row-limits.js';
import { CliError } from '../cli-error.js';
import { type CliContext, printNotice } from '../context.js';
import { counted } from '../output/plural.js';
import { showStatus } from '../output/terminal.js';
import { linesOf } from './lines.js';
import { BadLine, type LineFormat, type LineJob } from './parse.js';
import type { Spool } from './spool.js';
import { UniqueLines } from './unique-lines.js';

const SHOWN_LINES_MAX = 100;
/** The names of options in the errors of the SDK and of nodes that differ from the fields of a line, apart from their case. */
const FIELD_NAMES: Readonly<Record<string, string>> = {
  run_at: 'due_at',
  'retry.max_attempts': 'max_attempts',
};

export interface Checked {
  /** Numbers of lines: with a job, with a state that is not selected, and with a problem. */
  jobs: number;
  otherState: number;
  bad: number;
}

/** Reports each bad line. Adds the jobs to the spool, if there is one, until the first bad line. */
export async function checkInput(
  context: CliContext,
  input: Readable,
  format: LineFormat,
  spool: Spool | null,
): Promise<Checked> {
  const counts = { jobs: 0, otherState: 0, bad: 0 };
  const report = (line: number, problem: string): void => {
    if (++counts.bad > SHOWN_LINES_MAX + 1) return;
    showStatus(context, '');
    printNotice(
      context,
      counts.bad > SHOWN_LINES_MAX ? 'further such lines are only counted' : `line ${line}: ${problem}`,
    );
  };
  const [uniqueKeys, ids] = [new UniqueLines(), new UniqueLines()];
  // The jobs of `submit --lines` share their options.
  let template: { options: JobOptions; spec: JobSpec } | undefined;
  const take = (job: LineJob, line: number): void => {
    const { options, payload } = job;
    if (options !== template?.options) template = { options, spec: checkedSpec(job) };
    if (options.uniqueKey) uniqueKeys.add(`${job.function}\0${options.uniqueKey}`, line);
    if (job.origin) ids.add(job.origin, line);
    counts.jobs++;
    if (counts.bad === 0) spool?.add({ ...template.spec, payload }, line, job.origin);
  };
  try {
    for await (const lines of linesOf(addAbortSignal(context.signal, input))) {
      for (const { number, text } of lines) {
        try {
          const job = format.parse(text);
          if (job === null) counts.otherState++;
          else take(job, number);
        } catch (error) {
          if (!(error instanceof BadLine)) throw error;
          report(number, error.message);
        }
      }
      showStatus(context, `${counted(counts.jobs, 'job')} checked so far`);
    }
  } catch (error) {
    throw context.signal.aborted ? new CliError('INTERRUPTED', 'nothing was imported') : error;
  } finally {
    showStatus(context, '');
  }
  for (const [line, later] of uniqueKeys.repeated())
    report(line, `unique_key: line ${later} has the same one; remove the stale line, or that field`);
  for (const [line, later] of ids.repeated())
    report(line, `id: line ${later} is a copy of the same job; remove one of them, or that field`);
  return counts;
}

/** Throws BadLine for options that every cluster rejects. */
function checkedSpec(job: LineJob): JobSpec {
  try {
    const spec = specOf('', job.function, undefined, job.options);
    checkLimits(spec);
    return spec;
  } catch (error) {
    throw new BadLine(withFieldName((error as Error).message));
  }
}

export function withFieldName(message: string): string {
  return message.replace(/^[\w.]+(?=:)/, (name) => {
    const snake = name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
    return FIELD_NAMES[snake] ?? snake;
  });
}
