import type { Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { PipeName, RunEnd } from '../launcher/messages.js';
import type { CommandLog } from './command-log.js';
import { type ControlEvent, ControlParser } from './control-lines.js';

export interface Readers {
  readonly log: CommandLog;
  /** A returned promise pauses the reading until it resolves. The same applies to `control`. */
  output(chunk: Buffer): Promise<void> | void;
  control(event: ControlEvent): Promise<void> | undefined;
}

/** Time for which pipes are read after the end of a run. Only a process that escaped the launcher keeps them open. */
const DRAIN_MS = 2_000;
const PIPES = 4;

/** A run of the launcher, as the agent process sees it: four pipes and an end. */
export class Launched {
  /** Resolves when no process is left and the pipes are read. */
  readonly ended: Promise<RunEnd>;
  /** Resolves when the pipes have arrived, or the run has ended without them. */
  readonly piped: Promise<void>;
  /** Only for a copy of a program: resolves when the program was executed. */
  readonly started: Promise<void>;
  /** Set by `started`. */
  pid = 0;
  /** Asks the launcher for the stop signal, and for SIGKILL after `graceMs`. */
  readonly end: (graceMs: number) => void;
  /** True if the process has closed its standard input without reading all of it. */
  hasUnreadInput = false;
  /** True from the report of the launcher on. The pipes may still contain data. */
  hasExited = false;
  onStarted!: (pid: number) => void;
  onPiped!: () => void;
  onEnded!: (end: RunEnd) => void;
  readonly #readers: Readers;
  readonly #parser: ControlParser;
  readonly #pipes = new Map<PipeName, Socket>();
  readonly #closed: Promise<unknown>[] = [];

  constructor(readers: Readers, isKept: boolean, end: (graceMs: number) => void) {
    this.#readers = readers;
    this.#parser = new ControlParser(isKept, (event) => this.#control(event));
    this.end = end;
    this.piped = new Promise((resolve) => {
      this.onPiped = resolve;
    });
    this.started = new Promise((resolve) => {
      this.onStarted = (pid) => {
        this.pid = pid;
        resolve();
      };
    });
    this.ended = new Promise<RunEnd>((resolve) => {
      this.onEnded = resolve;
    }).then((how) => this.#drain(how).then(() => this.#checked(how)));
    void this.piped.then(() => {
      if (this.#pipes.size < PIPES) end(0);
    });
  }

  onPipe(name: PipeName, socket: Socket): void {
    this.#pipes.set(name, socket);
    this.#closed.push(new Promise((resolve) => socket.once('close', resolve)));
    socket.on('error', () => {
      this.hasUnreadInput ||= name === 'input';
    });
    socket.on('data', (chunk: Buffer) => {
      if (name === 'output') this.#pause(name, this.#readers.output(chunk));
      else if (name === 'control') this.#parser.push(chunk);
      else if (name === 'log') this.#readers.log.write(chunk);
    });
  }

  /** Writes to standard input, after `piped`. Resolves with false if the process no longer reads. */
  write(chunk: Uint8Array | string): Promise<boolean> {
    const input = this.#pipes.get('input');
    return new Promise((resolve) => {
      const done = (isWritten: boolean): void => {
        this.hasUnreadInput ||= !isWritten;
        resolve(isWritten);
      };
      if (input?.writable) input.write(chunk, (error) => done(!error));
      else done(false);
    });
  }

  /** Writes to descriptor 3. Resolves with false if the process no longer reads. */
  answer(chunk: Uint8Array | string): Promise<boolean> {
    const control = this.#pipes.get('control');
    if (this.hasExited || !control?.writable) return Promise.resolve(false);
    return new Promise((resolve) => control.write(chunk, (error) => resolve(!error)));
  }

  /** Number of bytes that were passed to `answer` and have not reached the pipe. */
  get unansweredBytes(): number {
    return this.#pipes.get('control')?.writableLength ?? 0;
  }

  /** Number of bytes that were passed to `write` and have not reached the pipe. */
  get unwrittenBytes(): number {
    return this.#pipes.get('input')?.writableLength ?? 0;
  }

  closeInput(): void {
    void this.piped.then(() => this.#pipes.get('input')?.end());
  }

  #control(event: ControlEvent): void {
    if (event.type === 'log') this.#readers.log.write(Buffer.from(`${event.text}\n`));
    this.#pause('control', this.#readers.control(event));
  }

  #pause(name: PipeName, busy: Promise<void> | void): void {
    if (busy === undefined || this.hasExited) return;
    const socket = this.#pipes.get(name)!.pause();
    void busy.then(() => socket.resume());
  }

  /** A pipe is lost if this process has no free descriptor. The command's exit code then says nothing about the job. */
  #checked(end: RunEnd): RunEnd {
    if (end.kind !== 'exited' || this.#pipes.size === PIPES) return end;
    return {
      kind: 'not-started',
      reason: 'the agent process did not receive the pipes: raise its limit of open files',
    };
  }

  async #drain(end: RunEnd): Promise<void> {
    this.hasExited = true;
    this.onPiped();
    for (const socket of this.#pipes.values()) socket.resume();
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise((resolve) => {
      // After a stall of this process, timers run before the pipes are read.
      timer = setTimeout(() => resolve(nextTurn()), DRAIN_MS);
    });
    await Promise.race([Promise.all(this.#closed), late]);
    clearTimeout(timer);
    for (const socket of this.#pipes.values()) socket.destroy();
    this.#parser.end();
    this.#readers.log.flush();
    if (end.kind === 'exited' && end.leftovers !== undefined)
      this.#readers.log.note(
        `warning: the command left processes behind, which were killed: ${end.leftovers}`,
      );
  }
}
