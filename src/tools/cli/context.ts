import type { Readable, Writable } from 'node:stream';
import type { ProcessContext } from '../../server/process/process-context.js';
import { printable, printableLines } from '../../shared/common/printable.js';
import type { ProcessStart } from './replace-process.js';

/** Environment of a command: streams, variables and the process. Tests pass their own. */
export interface CliContext extends ProcessContext {
  readonly stdin: Readable;
  readonly stdout: Writable;
  readonly stderr: Writable;
  /** Path of the script of this program. Node.js (`process.execPath`) runs it to start another `gearmesh` process. */
  readonly entry: string;
  /**
   * Restarts the program within its process; returns only if that is impossible. Absent if the process also runs other code, as
   * in tests.
   */
  readonly replaceProcess?: (start: ProcessStart) => void;
  /**
   * Present if SIGINT and SIGTERM still end the process; after the call they abort `signal`. `replaceProcess` must come first,
   * because it would lose a caught signal whose listener has not run yet.
   */
  readonly catchSignals?: () => void;
  /** Exit code of the process if the command does not fail. */
  exitCode: number;
  /** True if a call of the file system has not returned. `process.exit` would wait for it. */
  hasStalledCall?: boolean;
}

/** Writes a line of the result to standard output, with control characters escaped. */
export function print(context: CliContext, line: string): void {
  printStyled(context, printableLines(line));
}

/** As `print`, for a line with control sequences. The caller must have escaped all other parts, as `table` does. */
export function printStyled(context: CliContext, line: string): void {
  context.stdout.write(`${line}\n`);
}

/**
 * Writes a message for people to standard error; scripts read only standard output. The message may contain text from users, so
 * its further lines are marked, and those of `details` are indented.
 */
export function printNotice(context: CliContext, message: string, details = ''): void {
  const text = message.trimEnd().replace(/\r?\n/g, '\n  | ');
  context.stderr.write(`${printableLines(details === '' ? text : `${text}\n${indented(details)}`)}\n`);
}

/** Writes a line of JSON to standard output. */
export function printJson(context: CliContext, value: unknown): void {
  print(context, JSON.stringify(value));
}

/** `colour`: a parameter of Select Graphic Rendition (ECMA-48). */
export type Cell = string | number | { readonly text: string; readonly colour: number };

/**
 * Formats a table, with control characters escaped. Each column is as wide as its widest cell; columns of numbers are aligned to
 * the right. A table with colours needs `printStyled`.
 */
export function table(head: readonly string[], rows: readonly (readonly Cell[])[]): string {
  const textOf = (cell: Cell = ''): string => printable(typeof cell === 'object' ? cell.text : String(cell));
  const lines = [head, ...rows];
  const widths = head.map((_, column) =>
    lines.reduce((width, row) => Math.max(width, textOf(row[column]).length), 0),
  );
  const numeric = head.map(
    (_, column) => rows.length > 0 && rows.every((row) => typeof row[column] === 'number'),
  );
  return lines
    .map((row) =>
      row
        .map((cell, column) => {
          const text = textOf(cell);
          const room = ' '.repeat(widths[column]! - text.length);
          const shown = typeof cell === 'object' ? `\u001b[${cell.colour}m${text}\u001b[0m` : text;
          return numeric[column] ? `${room}${shown}` : `${shown}${room}`;
        })
        .join('  ')
        .trimEnd(),
    )
    .join('\n');
}

/** Formats an object with one line per field, with control characters escaped. Leaves out fields that are null or ''. */
export function fieldsText(shape: object): string {
  const fields = Object.entries(shape).filter(([, value]) => value !== null && value !== '');
  const width = Math.max(...fields.map(([key]) => key.length));
  return fields
    .map(([key, value]) =>
      printable(`${key.padEnd(width)}  ${typeof value === 'object' ? JSON.stringify(value) : value}`),
    )
    .join('\n');
}

/** Indents each line. Text from users then cannot imitate the lines around it. */
export function indented(text: string): string {
  return text
    .trimEnd()
    .split(/\r?\n/)
    .map((line) => `  ${line}`.trimEnd())
    .join('\n');
}
