import { PassThrough } from 'node:stream';
import type { CliContext } from '../../../../src/tools/cli/context.js';
import { run } from '../../../../src/tools/cli/main.js';

export interface CommandOutcome {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

export interface ContextOptions {
  readonly stdin?: string;
  readonly environment?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
}

/** Context for running a command line within the test process. `out` and `err` return its output so far. */
export function testContext(options: ContextOptions = {}): {
  context: CliContext;
  out: () => string;
  err: () => string;
} {
  const parts: [string[], string[]] = [[], []];
  const [stdout, stderr] = parts.map((texts) => {
    const stream = new PassThrough();
    stream.on('data', (chunk: Buffer) => texts.push(chunk.toString()));
    return stream;
  }) as [PassThrough, PassThrough];
  const stdin = new PassThrough();
  stdin.end(options.stdin ?? '');
  const context: CliContext = {
    stdin,
    stdout,
    stderr,
    environment: options.environment ?? {},
    entry: '/nowhere/gearmesh.js',
    signal: options.signal ?? new AbortController().signal,
    exitCode: 0,
  };
  return { context, out: () => parts[0].join(''), err: () => parts[1].join('') };
}

/** Runs a command line, given as a list of arguments, within the test process. */
export async function gearmesh(
  args: readonly string[],
  options: ContextOptions = {},
): Promise<CommandOutcome> {
  const { context, out, err } = testContext(options);
  const code = await run(args, context);
  return { code, out: out(), err: err() };
}
