/** Failure reports that arrive as one text of any length, as in plain HTTP and Gearman. */
import { cutBytes, cutText } from '../../common/cut-text.js';

const HEADLINE_BYTES_MAX = 1_024;
const PYTHON_FRAME = /^ +File ".*, line \d/;
/** The line of an uncaught error in the output of Node.js, Java, PHP, Go and Ruby programs. */
const ERROR_LINE = /(?:Error|Exception)(?: \[\w+\])?: |^panic: |^\S+:\d+:in [`'][^']*': /;

/** Collects a text and keeps only its start and its end, in about 1.5 times `bytesMax` of memory. */
export class TextEnds {
  readonly #bytesMax: number;
  #buffer = Buffer.alloc(0);
  #kept = 0;
  /** Number of bytes that were added. */
  #size = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  add(chunk: Uint8Array): this {
    // The buffer has three parts: the start, the end so far, and room for more.
    const part = (this.#bytesMax >> 1) + 1;
    const needed = Math.min(this.#kept + chunk.length, 3 * part);
    if (needed > this.#buffer.length)
      this.#buffer = Buffer.concat([this.#buffer], Math.min(2 * needed, 3 * part));
    for (let at = 0; at < chunk.length; ) {
      if (this.#kept === 3 * part) {
        this.#buffer.copyWithin(part, 2 * part);
        this.#kept -= part;
      }
      const piece = chunk.subarray(at, at + 3 * part - this.#kept);
      this.#buffer.set(piece, this.#kept);
      this.#kept += piece.length;
      at += piece.length;
    }
    this.#size += chunk.length;
    return this;
  }

  /** Returns at most `bytesMax` bytes of UTF-8, cut in the middle. Invalid bytes are replaced. */
  text(): string {
    const kept = this.#buffer.subarray(0, this.#kept);
    const text = Buffer.from(cutBytes(kept, this.#bytesMax, this.#size - this.#kept)).toString();
    // The replacement character has three bytes, and may stand for one.
    return Buffer.byteLength(text) > this.#bytesMax ? text.replaceAll('\ufffd', '?') : text;
  }
}

/**
 * Returns the line of a report that names its error: the exception after the last frame of a Python traceback, else the first
 * line with the class of an error, else the first line. Returns '' for a report without text.
 */
export function headline(report: string): string {
  const lines = report
    .split('\n')
    // biome-ignore lint/suspicious/noControlCharactersInRegex: removes colours and other control characters
    .map((line) => line.replace(/\x1b\[[\d;]*m/g, '').replace(/[\0-\x1f\x7f-\x9f]/g, ' '))
    .filter((line) => line.trim() !== '');
  const frame = lines.findLastIndex((line) => PYTHON_FRAME.test(line));
  const exception = frame < 0 ? undefined : lines.slice(frame).find((line) => !line.startsWith(' '));
  const line = exception ?? lines.find((one) => ERROR_LINE.test(one)) ?? lines[0] ?? '';
  return cutText(line.trim(), HEADLINE_BYTES_MAX);
}
