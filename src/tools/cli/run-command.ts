import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import type { Socket } from 'node:net';
import { PassThrough, type Readable, type Writable } from 'node:stream';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { JobContext } from '../../sdk/worker/index.js';
import { findLeftovers } from '../agent/launcher/leftovers.js';
import { type Exit, observedExit, observing } from '../agent/launcher/real-time-signals.js';
import { ErrorOutput } from '../agent/process/error-output.js';
import { InputAnswers, requestedInput } from '../agent/process/input-answers.js';
import { JobLines } from '../agent/process/job-lines.js';

export interface CommandRun {
  readonly command: string;
  readonly args: readonly string[];
  /** Written to standard input, which is then closed. */
  readonly input: AsyncIterable<Uint8Array>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Terminates the command: SIGTERM, and SIGKILL after `killGraceMs`. */
  readonly signal: AbortSignal;
  readonly killGraceMs: number;
  /** Receives standard error in whole lines, without the last line feed. */
  readonly log: (lines: string) => void;
  /** Source of the inputs that the command requests on descriptor 3. Other lines on that descriptor go to `log`. */
  readonly job: Pick<JobContext, 'inputs'>;
}

export interface CommandResult extends Exit {
  /** The part of standard error that names the failure. */
  readonly errorTail: string;
}

export interface RunningCommand {
  /** Standard output. The caller must read or destroy it, or the command may block forever. */
  readonly output: AsyncIterable<Uint8Array> & { destroy(): void };
  /** Rejects if the command cannot be started, or if its payload or its inputs cannot be read. */
  readonly result: Promise<CommandResult>;
  /** Terminates the command: SIGTERM, and SIGKILL after `killGraceMs`. */
  end(): void;
}

const SHELL = '/bin/sh';
/** Interval between checks whether a process group has ended. */
const CHECK_INTERVAL_MS = 50;
const BACKGROUND_CHECK_MS = 200;
/** Time after which the log of the job explains why it has not ended. */
const NOTE_AFTER_MS = 5_000;
const runningGroups = new Set<number>();

/**
 * Runs a command. After exit code 0, the run lasts until its process group has ended and its outputs are closed. After a failure,
 * the rest of the group is terminated. The run of a terminated command ends with its whole group, because its job may start again at
 * once. The pipes stay open until the group has ended: SIGPIPE would kill a process that prints while it handles SIGTERM.
 */
export function runCommand(run: CommandRun): RunningCommand {
  // In a separate process group, the command does not receive Ctrl-C from the terminal, so the worker can let it finish. Signals to
  // the group also reach the children of the command.
  const isObserved = process.platform === 'linux' && existsSync(SHELL);
  const { command, args, environment } = isObserved ? throughShell(run) : run;
  const child = spawn(command, args, {
    stdio: ['pipe', 'pipe', 'pipe', 'pipe', isObserved ? 'pipe' : 'ignore'],
    detached: true,
    env: environment as NodeJS.ProcessEnv,
  }) as ChildProcessWithoutNullStreams;
  const forked = untilForked(child.stdio[4] as Socket | null);
  let terminated: Promise<void> | undefined;
  const ending = new AbortController();
  const end = (): void => {
    terminated ??= forked.then(() => terminateGroup(child.pid, run.killGraceMs));
    ending.abort();
  };
  const closed = Promise.all(
    [child.stdout, child.stderr].map((pipe) => new Promise((resolve) => pipe.once('close', resolve))),
  );
  if (child.pid !== undefined) runningGroups.add(child.pid);
  const output = new PassThrough();
  child.stdout.pipe(output).once('close', () => discard(child.stdout));
  const errors = new ErrorOutput();
  const lines = new JobLines(run.log);
  child.stderr.on('data', (chunk: Buffer) => {
    lines.write(chunk);
    errors.write(chunk);
  });
  let broken: { readonly error: unknown } | null = null;
  const breakOff = (error: unknown): void => {
    broken = { error };
    end();
  };
  const control = child.stdio[3] as Socket;
  const requests = serveInputs(control, run, breakOff);
  const result = new Promise<CommandResult>((resolve, reject) => {
    child.once('error', (error) => {
      run.signal.removeEventListener('abort', end);
      output.end();
      reject(error);
    });
    child.once('exit', async (code, signal) => {
      let exit = isObserved ? observedExit({ code, signal }) : { code, signal };
      if (exit.code === 0 && !ending.signal.aborted)
        await untilDone(child.pid!, closed, ending.signal, run.log);
      // The termination may have ended a part of the work.
      if (exit.code === 0 && ending.signal.aborted) exit = { code: null, signal: 'SIGTERM' };
      run.signal.removeEventListener('abort', end);
      const awaited = terminated;
      const hasLeftovers = awaited === undefined && exit.code !== 0 && signalGroup(child.pid!, 0);
      end();
      child.stdin.destroy();
      await awaited;
      await Promise.all([
        closeWhenRead(child.stdout, terminated!, output),
        closeWhenRead(child.stderr, terminated!),
        closeWhenRead(control, terminated!),
      ]);
      requests.flush();
      lines.flush();
      if (hasLeftovers) run.log('warning: the command left processes behind, which are terminated');
      output.end();
      // Without its complete input, the command has failed regardless of its exit code.
      if (broken !== null) reject(broken.error);
      else resolve({ ...exit, errorTail: errors.message });
    });
  });
  result.catch(() => {}); // the caller awaits it after the output
  feed(child.stdin, run.input).catch(breakOff);
  run.signal.addEventListener('abort', end, { once: true });
  if (run.signal.aborted) end();
  return { output, result, end };
}

/** Answers the lines on descriptor 3. Returns their reader. */
function serveInputs(control: Socket, { job, log }: CommandRun, failed: (error: unknown) => void): JobLines {
  const answers = new InputAnswers(
    job,
    (chunk) => new Promise((resolve) => control.write(chunk, (error) => resolve(!error))),
  );
  const requests = new JobLines((lines) => {
    for (const line of lines.split('\n')) {
      const jobId = requestedInput(line.trim());
      if (jobId === undefined) log(line);
      else answers.answer(jobId).catch(failed);
    }
  });
  // A write fails if the command has ended, which its exit reports.
  control.on('data', (chunk: Buffer) => requests.write(chunk)).on('error', () => {});
  return requests;
}

/** Returns the start of a shell that observes the end of the command. */
function throughShell({
  command,
  args,
  environment,
}: CommandRun): Pick<CommandRun, 'command' | 'args' | 'environment'> {
  // Some shells drop variables with names such as "discovery.type". These pass the shell as values, and `env` sets them again.
  const carriers = Object.entries(environment)
    .filter(([name, value]) => value !== undefined && !/^[A-Za-z_]\w*$/.test(name))
    .map(([name, value], at) => [`gearmesh_${at}`, `${name}=${value}`] as const);
  const names = carriers.map(([name]) => name);
  const restore = `set -- /usr/bin/env -- ${names.map((name) => `"$${name}"`).join(' ')} "$@"; unset ${names.join(' ')}; `;
  const script = `exec 5>&4 4>&2${observing(`printf x >&5; exec 5>&-; ${names.length > 0 ? restore : ''}exec "$@"`)}`;
  return {
    command: SHELL,
    args: ['-c', script, 'sh', command, ...args],
    environment: { ...environment, ...Object.fromEntries(carriers) },
  };
}

/** A signal that arrives while the observing shell forks would reach only that shell. Its child therefore reports its start. */
function untilForked(report: Socket | null): Promise<unknown> {
  if (!report) return Promise.resolve();
  return new Promise((resolve) =>
    report
      .once('data', () => report.destroy())
      .on('error', () => {})
      .once('close', resolve),
  );
}

/** Resolves when the background processes of an exited command have ended and closed its outputs, or when `signal` aborts. */
async function untilDone(
  pid: number,
  closed: Promise<unknown>,
  signal: AbortSignal,
  log: CommandRun['log'],
): Promise<void> {
  const note = setTimeout(
    log,
    NOTE_AFTER_MS,
    'the command has exited; the job waits for its background processes',
  );
  await Promise.race([closed, once(signal, 'abort')]);
  while (!signal.aborted && (await isWorking(pid))) await sleep(BACKGROUND_CHECK_MS);
  clearTimeout(note);
}

/** In a container without an init process, ended processes stay in their group as zombies. */
async function isWorking(group: number): Promise<boolean> {
  if (!signalGroup(group, 0)) return false;
  if (process.platform !== 'linux') return true;
  return (await findLeftovers({ markers: [], uids: [], sessions: [group] })).length > 0;
}

/**
 * Resolves after reading everything that an exited command wrote to a pipe. Discards later data, and closes the pipe at `groupEnded`:
 * processes outside of the group may keep the other end open forever. `sink`: stream to which the data is piped, if any.
 */
async function closeWhenRead(pipe: Readable, groupEnded: Promise<void>, sink?: Writable): Promise<void> {
  const socket = pipe as Socket;
  while (!socket.readableEnded && !socket.destroyed && !sink?.destroyed) {
    if (sink?.writableNeedDrain) {
      await new Promise<void>((resolve) => {
        sink.once('drain', resolve);
        sink.once('close', resolve);
      });
    }
    const before = socket.bytesRead;
    // Between the two turns, the event loop reads the data that is in the pipe.
    await nextTurn();
    await nextTurn();
    if (socket.bytesRead === before && socket.readableLength === 0 && !sink?.writableNeedDrain) break;
  }
  discard(socket);
  void groupEnded.then(() => socket.destroy());
}

function discard(pipe: Readable): void {
  pipe.unpipe().removeAllListeners('data').resume();
}

/** Writes the input to the command. Rejects only if reading the input fails. The command may end before it has read all input. */
async function feed(stdin: Writable, input: AsyncIterable<Uint8Array>): Promise<void> {
  let closed = false;
  let wake = (): void => {};
  const onClosed = (): void => {
    closed = true;
    wake();
  };
  stdin.on('error', onClosed);
  stdin.on('close', onClosed);
  stdin.on('drain', () => wake());
  for await (const chunk of input) {
    if (closed) return;
    if (stdin.write(chunk)) continue;
    await new Promise<void>((resolve) => {
      wake = resolve;
      if (closed) resolve();
    });
  }
  stdin.end();
}

/** Kills all running commands and the processes that ended commands left behind. For a worker that exits immediately. */
export function killCommands(): void {
  for (const pid of runningGroups) signalGroup(pid, 'SIGKILL');
}

/** Sends SIGTERM to a process group, and SIGKILL if processes remain after `graceMs`. Resolves when none can continue. */
async function terminateGroup(pid: number | undefined, graceMs: number): Promise<void> {
  if (pid === undefined) return;
  const killAt = performance.now() + graceMs;
  // No signal follows the end of the group: the system may reuse its id.
  for (let isAlive = signalGroup(pid, 'SIGTERM'); isAlive; ) {
    await sleep(CHECK_INTERVAL_MS);
    const isLate = performance.now() >= killAt;
    isAlive = signalGroup(pid, isLate ? 'SIGKILL' : 0) && !isLate;
  }
  runningGroups.delete(pid);
}

/** Returns false if the group has no process that can receive the signal. */
function signalGroup(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-pid, signal);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ESRCH' || code === 'EPERM') return false;
    throw error;
  }
}
