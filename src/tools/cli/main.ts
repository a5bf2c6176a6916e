import { setMaxListeners } from 'node:events';
import { type Command, CommanderError } from 'commander';
import { ConfigError } from '../../server/config/index.js';
import { EXIT_CODES, type ExitName } from '../../shared/base/exit-codes.js';
import { stopWithNpm } from '../agent/launcher/npm-parent.js';
import { onStopSignal } from '../agent/launcher/stop-signals.js';
import { CliError } from './cli-error.js';
import type { CliContext } from './context.js';
import { printNotice } from './context.js';
import { program } from './program.js';
import { replaceProcess } from './replace-process.js';

/**
 * Runs a command line, given without the paths of Node.js and the script. Returns the exit code.
 *
 * `dev --json` prints the command line of each node as `args`, which do begin with these paths. To restart a node, a user may
 * append its `args` unchanged to `gearmesh` or `gearmesh server`.
 */
export async function run(args: readonly string[], context: CliContext): Promise<number> {
  try {
    requireUtf8(args);
    const words = withHelp(withoutSelf(args, context.entry));
    const root = await program(context, words[0]);
    await root.parseAsync(upToUnknownCommand(words, root), { from: 'user' });
    return context.exitCode;
  } catch (error) {
    return report(error, context);
  }
}

/** Node.js replaces the invalid bytes of an argument by U+FFFD, and so do npx and other wrappers, before this program can read them. */
function requireUtf8(args: readonly string[]): void {
  const at = args.findIndex((word) => word.includes('\ufffd'));
  if (at >= 0)
    throw new CliError(
      'USAGE',
      `argument ${at + 1} is not valid UTF-8`,
      'convert it to UTF-8; to send other bytes as a payload, use --file or standard input',
    );
}

/** Removes the paths of Node.js and the script, and the flags between them, from the `args` of a node of `dev --json`. */
function withoutSelf(args: readonly string[], entry: string): string[] {
  const list = args[0] === 'server' ? args.slice(1) : args;
  const at = list.indexOf(entry);
  return list[0] === process.execPath && at > 0 ? list.slice(at + 1) : [...args];
}

/**
 * Converts `help jobs list` to `jobs list --help`: the help command of commander supports only one level, and reports no error
 * for an unknown command.
 */
function withHelp(args: string[]): string[] {
  return args[0] === 'help' && args.length > 1 ? [...args.slice(1), '--help'] : args;
}

/**
 * Removes all arguments after an unknown command, so that commander reports the unknown command. With `--help` among these
 * arguments, commander would print the help of the parent command instead.
 */
function upToUnknownCommand(args: string[], root: Command): string[] {
  let parent = root;
  for (const [index, word] of args.entries()) {
    if (parent.commands.length === 0 || word.startsWith('-') || word === 'help') return args;
    const child = parent.commands.find((each) => each.name() === word);
    if (child === undefined) return args.slice(0, index + 1);
    parent = child;
  }
  return args;
}

/** Prints an error on standard error. Returns its exit code. */
function report(error: unknown, context: CliContext): number {
  if (error instanceof CommanderError) {
    // Commander has already printed its message. Help and version have the exit code 0.
    return error.exitCode === 0 ? EXIT_CODES.OK.code : EXIT_CODES.USAGE.code;
  }
  if (error instanceof ConfigError) {
    for (const problem of error.problems) printNotice(context, `gearmesh: ${problem}`);
    return EXIT_CODES.USAGE.code;
  }
  if (error instanceof CliError) {
    printNotice(context, `gearmesh: ${error.message}`, error.hint);
    return EXIT_CODES[error.exit].code;
  }
  if (context.signal.aborted && error instanceof Error && error.name === 'AbortError') {
    // Functions of Node.js, such as timers, reject with this error when their signal is aborted.
    return report(new CliError('INTERRUPTED', 'stopped'), context);
  }
  printNotice(
    context,
    `gearmesh: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`,
  );
  return EXIT_CODES.DEFECT.code;
}

/** Runs the process `gearmesh` with its signals, standard streams and exit code. `entry`: path of the script. */
export async function main(entry: string): Promise<void> {
  const stop = new AbortController();
  setMaxListeners(0, stop.signal); // one listener per running call
  const onSignal = (signal: NodeJS.Signals): void => {
    if (stop.signal.aborted) exitAtOnce(signal);
    stop.abort(signal);
  };
  const args = process.argv.slice(2);
  const catchSignals = (): void => onStopSignal(onSignal);
  const isServer = withoutSelf(args, entry)[0] === 'server';
  if (!isServer) catchSignals();
  stopWithNpm(() => stop.abort('SIGTERM'));
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    // The reader of a pipe has closed it, as in `gearmesh jobs list | head`.
    if (error.code === 'EPIPE') process.exit(EXIT_CODES.OK.code);
    process.stderr.write(`gearmesh: the output is incomplete: ${error.message}\n`);
    process.exit(EXIT_CODES.DEFECT.code);
  });
  const context: CliContext = {
    stdin: process.stdin,
    stdout: process.stdout,
    stderr: process.stderr,
    environment: process.env,
    entry,
    signal: stop.signal,
    replaceProcess,
    ...(isServer && { catchSignals }),
    exitCode: EXIT_CODES.OK.code,
  };
  const code = await run(args, context);
  const exit = (): void => (context.hasStalledCall ? exitAtOnce('SIGTERM') : process.exit(code));
  // Output to a pipe is asynchronous on some systems: exit only after it is written.
  process.stdout.write('', () => process.stderr.write('', exit));
}

/** `process.exit` waits for pending file operations and busy threads. If they do not end within half a second, the signal itself ends the process. */
function exitAtOnce(signal: NodeJS.Signals, checksLeft = 100): void {
  const exit: ExitName = signal === 'SIGINT' ? 'INTERRUPTED' : 'TERMINATED';
  if (!process.getActiveResourcesInfo().some((name) => /^(FSReq|MessagePort)/.test(name)))
    process.exit(EXIT_CODES[exit].code);
  else if (checksLeft > 0) setTimeout(exitAtOnce, 5, signal, checksLeft - 1);
  else process.removeAllListeners(signal).kill(process.pid, signal);
}
