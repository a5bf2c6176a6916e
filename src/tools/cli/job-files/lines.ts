import { isUtf8 } from 'node:buffer';
import { declaredEncoding } from '../../../shared/common/decode-text.js';
import { CliError } from '../cli-error.js';

/** Has room for a payload and a result of 64 MiB each, and is below the longest string of V8. */
const LINE_BYTES_MAX = 500 << 20;
const LINE_FEED = 0x0a;

export interface Line {
  /** Counts from 1, including empty lines. */
  readonly number: number;
  /** Without the line end and a byte-order mark. Null if the bytes are not valid UTF-8. */
  readonly text: string | null;
}

/** Yields the lines that each chunk completes, except blank ones. The input is UTF-8, or UTF-16 with a byte-order mark, with LF or CRLF. */
export async function* linesOf(input: AsyncIterable<Uint8Array>): AsyncGenerator<Line[]> {
  let number = 0;
  let open: Buffer[] = [];
  let openBytes = 0;
  const finish = (last: Buffer, into: Line[]): void => {
    const bytes = open.length === 0 ? last : Buffer.concat([...open, last]);
    open = [];
    openBytes = 0;
    number++;
    let text = isUtf8(bytes) ? bytes.toString() : null;
    // Each of several concatenated files can have a mark.
    if (text?.startsWith('\ufeff')) text = text.slice(1);
    while (text?.endsWith('\r')) text = text.slice(0, -1);
    if (text === null || /\S/.test(text)) into.push({ number, text });
  };
  for await (const chunk of asUtf8(input)) {
    const lines: Line[] = [];
    let start = 0;
    for (let end = chunk.indexOf(LINE_FEED); end >= 0; end = chunk.indexOf(LINE_FEED, start)) {
      finish(chunk.subarray(start, end), lines);
      start = end + 1;
    }
    if (start < chunk.length) open.push(chunk.subarray(start));
    openBytes += chunk.length - start;
    yield lines;
    if (openBytes > LINE_BYTES_MAX)
      throw new CliError('USAGE', `line ${number + 1} is longer than ${LINE_BYTES_MAX >> 20} MiB`);
  }
  const lines: Line[] = [];
  finish(Buffer.alloc(0), lines);
  yield lines;
}

async function* asUtf8(input: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  /** The first bytes, until there are enough to tell the encoding. */
  let head: Buffer | null = Buffer.alloc(0);
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  const decode = (bytes?: Buffer): Buffer => {
    try {
      return Buffer.from(decoder!.decode(bytes, { stream: bytes !== undefined }));
    } catch {
      throw new CliError(
        'USAGE',
        'the input begins as UTF-16, but is damaged or cut off',
        'save it as UTF-8',
      );
    }
  };
  for await (const chunk of input) {
    let bytes: Buffer = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
    if (head !== null) {
      bytes = Buffer.concat([head, bytes]);
      head = bytes.length < 2 ? bytes : null;
      if (head !== null) continue;
      const encoding = declaredEncoding(bytes);
      if (encoding !== 'utf-8') decoder = new TextDecoder(encoding, { fatal: true });
    }
    yield decoder === undefined ? bytes : decode(bytes);
  }
  if (head !== null) yield head;
  if (decoder !== undefined) yield decode();
}
