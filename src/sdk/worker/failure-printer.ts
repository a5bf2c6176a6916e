import { cutText } from '../../shared/common/cut-text.js';
import { printable, printableLines } from '../../shared/common/printable.js';
import { TEXT_BYTES_MAX } from './stack.js';
import { readThrown } from './thrown.js';
import type { JobReport } from './types.js';

/** Number of failures that are printed in one period. */
const PRINTED_MAX = 10;
const PERIOD_MS = 10_000;

/** Prints failed and lost attempts to standard error, at a bounded rate. */
export class FailurePrinter {
  readonly #prefix: string;
  /** Number of failures in the current period, which begins with the first of them. */
  #count = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(worker: string) {
    this.#prefix = `gearmesh worker ${worker}:`;
  }

  /** Ignores other reports than those of failed and lost attempts. */
  print({ type, function: fn, jobId, attempt, error }: JobReport): void {
    if (type !== 'failed' && type !== 'lost') return;
    if (this.#count++ === 0) this.#timer = setTimeout(() => this.flush(), PERIOD_MS).unref();
    if (this.#count > PRINTED_MAX) return;
    const { code, message, stack } = readThrown(error);
    const why = cutText(type === 'lost' ? message : `${code}: ${message}`, TEXT_BYTES_MAX);
    this.#write(`${fn} ${jobId}: attempt ${attempt} ${type}: ${why}`, type === 'lost' ? '' : stack);
  }

  /** Ends the period, and prints the number of its failures that were not printed. */
  flush(): void {
    clearTimeout(this.#timer);
    const omitted = this.#count - PRINTED_MAX;
    this.#count = 0;
    if (omitted > 0) this.#write(`further failed attempts that were not printed: ${omitted}`, '');
  }

  /** The stack is indented, so that its text cannot pass for another line of the program. */
  #write(line: string, stack: string): void {
    const rest = stack && `\n${printableLines(stack)}`.replaceAll('\n', '\n  ');
    // Unlike a write to the stream, the console survives a closed pipe.
    console.error(printable(`${this.#prefix} ${line}`) + rest);
  }
}
