import { cutText } from '../../../shared/common/cut-text.js';

const MESSAGE_BYTES = 4_096;
/** Enough for the 1,024 frames that Java prints. */
const KEPT_BYTES = 256 << 10;
/** Most lines of one exception, and most lines after the stack trace that has ended a program. */
const LINES_MAX = 20;

/** Lines of a stack trace below its exception. Python prints the exception last, so its frames are not listed. */
const FRAMES = [
  // Java, .NET, Node.js
  /^\s+at (?:.*\)|.*:(?:line )?\d+)(?: \{| ~?\[[^\]]*\])?$/,
  /^\s+\.\.\. \d+ (?:more|levels|common frames|lines matching)/,
  // Ruby
  /^\s+from .*:in [`']/,
  // PHP
  /^(?:Stack trace:$|#\d+ (?:\{main\}|\[internal function\]|.*\(\d+\): )| {2}thrown in )/,
];
const UNCAUGHT = /^Exception in thread |Fatal error: +Uncaught |^Unhandled exception/;
/** Ruby prints a cause in the same form as the exception itself. */
const CAUSE = /^(?:\s*Caused by: |\s+Suppressed: |\s+\[cause\]: |Next \S+|\S+:in [`'])/;
const EXCEPTION = /^[\w.$\\]*(?:Error|Exception)\b/;

/** The end of a command's output, from which the message of its failure is taken. */
export class ErrorOutput {
  #chunks: Uint8Array[] = [];
  #size = 0;

  write(chunk: Uint8Array): void {
    this.#chunks.push(Buffer.from(chunk));
    this.#size += chunk.length;
    if (this.#size < 2 * KEPT_BYTES && this.#chunks.length < 1_000) return;
    this.#chunks = [Buffer.concat(this.#chunks).subarray(-KEPT_BYTES)];
    this.#size = this.#chunks[0]!.length;
  }

  get message(): string {
    return errorMessage(Buffer.concat(this.#chunks));
  }
}

/** Returns the last 4 KiB of an output. If it ends with a stack trace, returns the lines from its exception on, without the frames. */
export function errorMessage(output: Buffer): string {
  const lines = output.toString().split(/\r?\n/);
  const last = lines.findLastIndex(isFrame);
  const isTrace = last >= 0 && lines.length - last <= LINES_MAX;
  const told = isTrace ? lines.slice(traceStart(lines, last)).filter((line) => !isFrame(line)) : [];
  return cutText(told.join('\n').trim(), MESSAGE_BYTES) || textEnd(output, MESSAGE_BYTES);
}

export function textEnd(output: Buffer, bytesMax: number): string {
  // The cut may have split a character.
  return output
    .subarray(-bytesMax)
    .toString()
    .replace(/^\ufffd+/, '')
    .trim();
}

function isFrame(line: string): boolean {
  return line.length <= MESSAGE_BYTES && FRAMES.some((frame) => frame.test(line));
}

/** Returns the position of the first exception in the chain of causes whose last frame is at `last`. */
function traceStart(lines: readonly string[], last: number): number {
  for (let end = last; ; ) {
    while (end > 0 && isFrame(lines[end]!)) end--;
    let from = end;
    while (from > 0 && end - from < LINES_MAX && !isFrame(lines[from - 1]!)) from--;
    const between = lines.slice(from, end + 1);
    const first = between.find((line) => line !== '') ?? '';
    if (from > 0 && isFrame(lines[from - 1]!) && CAUSE.test(first)) {
      end = from - 1;
      continue;
    }
    const at = [UNCAUGHT, CAUSE, EXCEPTION]
      .map((form) => between.findLastIndex((line) => form.test(line)))
      .find((found) => found >= 0);
    return from + (at ?? 0);
  }
}
