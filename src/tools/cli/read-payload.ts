import { accessSync, constants, createReadStream, statSync } from 'node:fs';
import { addAbortSignal, type Readable } from 'node:stream';
import type { SubmittedFields } from '../../sdk/client/index.js';
import { decodeText } from '../../shared/common/decode-text.js';
import { CliError } from './cli-error.js';
import type { CliContext } from './context.js';
import { isTerminal } from './output/terminal.js';
import { fileProblem, readTextFile } from './text-file.js';

/**
 * Returns the payload of a job: the argument, the content of the file, or standard input. The argument `-` selects standard
 * input. Without an argument and without a file, standard input is also used, unless it is a terminal. Files and standard input
 * are read while they are sent.
 */
export function readPayload(
  context: CliContext,
  argument: string | undefined,
  file: string | undefined,
): string | Uint8Array | Readable | (() => Readable) {
  if (argument !== undefined && file !== undefined) {
    throw new CliError(
      'USAGE',
      'the payload is given twice, as an argument and with --file: omit one of them',
    );
  }
  if (argument !== undefined && argument !== '-') return argument;
  if (file !== undefined && file !== '-') return readFile(file);
  if (argument === undefined && file === undefined && isTerminal(context.stdin)) return new Uint8Array();
  return context.stdin;
}

/** No log entry is larger, so no cluster accepts more within a message. */
const WHOLE_BYTES_MAX = 1 << 20;

/** As `readPayload`, for a payload that cannot be uploaded. Returns undefined without an argument and without a file. */
export async function readWholePayload(
  context: CliContext,
  argument: string | undefined,
  file: string | undefined,
): Promise<string | Uint8Array | undefined> {
  if (argument === undefined && file === undefined) return undefined;
  const payload = readPayload(context, argument, file);
  if (typeof payload === 'string' || payload instanceof Uint8Array) return payload;
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of addAbortSignal(
    context.signal,
    typeof payload === 'function' ? payload() : payload,
  )) {
    chunks.push(Buffer.from(chunk));
    bytes += chunks.at(-1)!.length;
    if (bytes > WHOLE_BYTES_MAX) throw payloadTooLarge(file, 'limits.payload-bytes-max');
  }
  return Buffer.concat(chunks);
}

/** Returns the media type for a payload that replaces another. A payload from the command line has none, and JSON must stay JSON. */
export function keptContentType(before: SubmittedFields): string | undefined {
  return before.payloadSize === 0 ? undefined : before.contentType;
}

/** Returns the error for a payload above the cluster setting `limit`. Only the size of a regular file is known. */
export function payloadTooLarge(file: string | undefined, limit: string): CliError {
  const about = file === undefined || file === '-' ? undefined : statSync(file, { throwIfNoEntry: false });
  const subject = about?.isFile() ? `${file} has ${about.size} bytes, which` : 'the payload';
  return new CliError('LIMIT', `${subject} is larger than the cluster setting ${limit}`);
}

const INPUT_EVENTS = ['readable', 'end', 'error', 'close'] as const;

/**
 * Resolves when standard input has data or has ended, or when the signal aborts. There is no time limit, because the program that
 * writes to standard input may start slowly.
 */
export function waitForInput({ stdin, signal }: Pick<CliContext, 'stdin' | 'signal'>): Promise<void> {
  if (!stdin.readable || signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const done = (): void => {
      for (const event of INPUT_EVENTS) stdin.off(event, done);
      signal.removeEventListener('abort', done);
      resolve();
    };
    for (const event of INPUT_EVENTS) stdin.on(event, done);
    signal.addEventListener('abort', done);
  });
}

/**
 * Returns a function that opens the file; the SDK calls it again for each retry. For a pipe or a device, returns a stream, because
 * a retry would get only the rest of its data. Throws CliError if the file is unreadable.
 */
export function readFile(path: string, source = '--file'): Readable | (() => Readable) {
  try {
    accessSync(path, constants.R_OK);
    const about = statSync(path);
    if (about.isDirectory()) throw new Error('it is a directory');
    const open = (): Readable => createReadStream(path);
    return about.isFile() ? open : open();
  } catch (error) {
    throw new CliError('USAGE', `${source}: cannot read "${path}": ${fileProblem(error)}`);
  }
}

/** As `readTextFile`, but the path "-" reads standard input. */
export async function readTextOrInput(
  context: CliContext,
  source: string,
  path: string,
  mibMax: number,
): Promise<string> {
  if (path !== '-') return readTextFile(source, path, mibMax);
  const bytes = await readWholePayload(context, path, undefined).catch((error: unknown) => {
    if (!(error instanceof CliError)) throw error;
    throw new CliError('USAGE', `standard input is larger than ${mibMax} MiB`);
  });
  try {
    return decodeText(bytes as Uint8Array, 'standard input');
  } catch (error) {
    throw new CliError('USAGE', `${source}: ${fileProblem(error)}`);
  }
}
