import { once } from 'node:events';
import type { Readable, Writable } from 'node:stream';
import type { JobState } from '../../../sdk/client/index.js';
import { longestUnit } from '../../../shared/base/time/durations.js';
import { printableLines } from '../../../shared/common/printable.js';
import type { Cell, CliContext } from '../context.js';

/** Select Graphic Rendition of ECMA-48: 31 red, 32 green, 33 yellow, 36 cyan. */
const COLOURS: { readonly [state in JobState]: number | null } = {
  scheduled: null,
  queued: null,
  running: 36,
  succeeded: 32,
  failed: 31,
  cancelled: 33,
  expired: 33,
};

/** Formats a time: relative to now on a terminal ("3 min ago"), otherwise as ISO 8601. Returns '' for undefined. */
export function timeText(context: CliContext, moment: Date | undefined, now = Date.now()): string {
  if (moment === undefined) return '';
  if (!isTerminal(context.stdout)) return moment.toISOString();
  const ms = moment.getTime() - now;
  const [unit, size] = longestUnit((size) => Math.max(Math.abs(ms), 1_000) >= size, { m: 'min' });
  const distance = `${Math.floor(Math.abs(ms) / size)} ${unit}`;
  return ms > 0 ? `in ${distance}` : `${distance} ago`;
}

export function isTerminal(stream: Readable | Writable): boolean {
  return 'isTTY' in stream && stream.isTTY === true;
}

/** True on a terminal, unless NO_COLOR is set (no-color.org). */
export function hasColours(context: CliContext): boolean {
  return isTerminal(context.stdout) && (context.environment.NO_COLOR ?? '') === '';
}

/** Returns the state of a job for a table, if possible in colour. */
export function stateCell(context: CliContext, state: JobState): Cell {
  const colour = COLOURS[state];
  return colour === null || !hasColours(context) ? state : { text: state, colour };
}

/** Writes payloads, results and data of jobs to standard output. A terminal gets printable text, any other output the exact bytes. */
export class ContentPrinter {
  readonly #context: CliContext;
  readonly #decoder = new TextDecoder();
  /** A carriage return at the end of the last chunk, which a line feed may follow. */
  #held = '';
  #isAtLineStart = true;

  constructor(context: CliContext) {
    this.#context = context;
  }

  /** Returns false if the output asks for a pause. */
  write(chunk: Uint8Array): boolean {
    const { stdout } = this.#context;
    if (!isTerminal(stdout)) return stdout.write(chunk);
    const text = this.#held + this.#decoder.decode(chunk, { stream: true });
    this.#held = text.endsWith('\r') ? '\r' : '';
    if (text !== '') this.#isAtLineStart = text.endsWith('\n');
    return stdout.write(printableLines(text.replace(/\r(?=\n|$)/g, '')));
  }

  /** Writes the last chunks with backpressure. On a terminal, it then ends the line, so that the prompt begins on a new one. */
  async end(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const { stdout } = this.#context;
    for await (const chunk of chunks) if (!this.write(chunk)) await once(stdout, 'drain');
    if (!this.#isAtLineStart) stdout.write('\n');
  }
}

/** Clears a terminal and moves the cursor to the first line (ECMA-48: CUP, ED). */
export const CLEAR = '\u001b[H\u001b[2J';

/** Replaces the current line of standard error if that is a terminal (ECMA-48: EL). '' erases it. */
export function showStatus({ stderr }: CliContext, text: string): void {
  if (isTerminal(stderr)) stderr.write(`\r${text}\u001b[K`);
}
