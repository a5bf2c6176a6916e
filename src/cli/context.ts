import { once } from 'node:events';
import type { Readable, Writable } from 'node:stream';
import { stripVTControlCharacters } from 'node:util';
import type { ProcessContext } from '../server/process-context.js';
import { printable, printableLines } from './printable.js';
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
  /** Exit code of the process if the command does not fail. */
  exitCode: number;
}

/** Writes a line of the result to standard output. */
export function print(context: CliContext, line: string): void {
  context.stdout.write(`${line}\n`);
}

/** Writes a message for people to standard error. Scripts read only standard output. */
export function printNotice(context: CliContext, line: string): void {
  context.stderr.write(`${printableLines(line)}\n`);
}

/** Writes a line of JSON to standard output. */
export function printJson(context: CliContext, value: unknown): void {
  print(context, printable(JSON.stringify(value)));
}

/** Writes chunks to standard output with backpressure. Resolves with the last byte; undefined if there was none. */
export async function printChunks(
  context: CliContext,
  chunks: AsyncIterable<Uint8Array>,
): Promise<number | undefined> {
  const { stdout } = context;
  let last: number | undefined;
  for await (const chunk of chunks) {
    last = chunk.at(-1) ?? last;
    if (!stdout.write(chunk)) await once(stdout, 'drain');
  }
  return last;
}

/** Formats a table. Each column is as wide as its widest cell; columns of numbers are aligned to the right. */
export function table(head: readonly string[], rows: readonly (readonly (string | number)[])[]): string {
  const cells = [head, ...rows].map((row) => row.map(String));
  const widths = head.map((_, column) => Math.max(...cells.map((row) => widthOf(row[column] ?? ''))));
  const numeric = head.map(
    (_, column) => rows.length > 0 && rows.every((row) => typeof row[column] === 'number'),
  );
  return cells
    .map((row) =>
      row
        .map((cell, column) => {
          const room = ' '.repeat(widths[column]! - widthOf(cell));
          return numeric[column] ? `${room}${cell}` : `${cell}${room}`;
        })
        .join('  ')
        .trimEnd(),
    )
    .join('\n');
}

/** Formats a table of text from the cluster, with control characters escaped. */
export function textTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return table(
    head,
    rows.map((row) => row.map(printable)),
  );
}

/** Returns the width without control sequences for colours. */
function widthOf(cell: string): number {
  return stripVTControlCharacters(cell).length;
}

/** Formats an object with one line per field. Leaves out fields that are null or ''. */
export function fieldsText(shape: object): string {
  const fields = Object.entries(shape).filter(([, value]) => value !== null && value !== '');
  const width = Math.max(...fields.map(([key]) => key.length));
  return fields
    .map(
      ([key, value]) => `${key.padEnd(width)}  ${typeof value === 'object' ? JSON.stringify(value) : value}`,
    )
    .map(printableLines)
    .join('\n');
}
