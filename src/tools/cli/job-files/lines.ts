import { declaredEncoding } from '../../../shared/common/decode-text.js';
import { CliError } from '../cli-error.js';

/** Has room for a payload and a result of 64 MiB each, and is below the longest string of V8. */
const LINE_LENGTH_MAX = 500 << 20;
const LINE_FEED = 0x0a;

export interface Line {
  /** Counts from 1, including empty lines. */
  readonly number: number;
  /** Without the line end and a byte-order mark. */
  readonly text: string;
}

/** Yields the lines that each chunk completes, except blank ones. The input is UTF-8, or UTF-16 with a byte-order mark, with LF or CRLF. */
export async function* linesOf(input: AsyncIterable<Uint8Array>): AsyncGenerator<Line[]> {
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  let [number, open, lines] = [1, '', [] as Line[]];
  const refusal = (problem: string) =>
    new CliError('USAGE', `line ${number} ${problem}; nothing was imported`);
  /** Without bytes, the input has ended. */
  const take = (bytes?: Uint8Array): void => {
    let parts: string[];
    try {
      parts = (decoder?.decode(bytes, { stream: bytes !== undefined }) ?? '').split('\n');
    } catch {
      throw refusal('is not valid text: save the file as UTF-8');
    }
    for (const [at, part] of parts.entries()) {
      if (part.includes('\0')) throw refusal('is not valid text: save the file as UTF-8');
      open += part;
      if (open.length > LINE_LENGTH_MAX) throw refusal(`is longer than ${LINE_LENGTH_MAX >> 20} MiB`);
      if (at === parts.length - 1 && bytes !== undefined) return;
      // Each of several concatenated files can have a mark.
      let text = open.startsWith('\ufeff') ? open.slice(1) : open;
      while (text.endsWith('\r')) text = text.slice(0, -1);
      if (/\S/.test(text)) lines.push({ number, text });
      [number, open] = [number + 1, ''];
    }
  };
  for await (const chunk of input) {
    const [first, second] = chunk;
    if (first === undefined) continue;
    // The two bytes of a mark differ in their last bit, and UTF-8 has neither.
    decoder ??= new TextDecoder(declaredEncoding(Uint8Array.of(first, second ?? first ^ 1)), { fatal: true });
    // Each piece ends with a line feed, so that an error has the number of its line.
    for (let start = 0, end = 0; start < chunk.length; start = end) {
      end = chunk.indexOf(LINE_FEED, start) + 1 || chunk.length;
      take(chunk.subarray(start, end));
    }
    yield lines;
    lines = [];
  }
  take();
  yield lines;
}
