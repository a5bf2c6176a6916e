import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { controlSocketIn } from '../../src/tools/agent/launcher/places.js';
import { ifPossible } from '../../src/tools/agent/launcher/tools.js';
import { askAgent } from '../../src/tools/agent/process/control-socket.js';
import type { AgentStatus, FunctionStatus, ProgramStatus } from '../../src/tools/agent/process/status.js';
import type { CliResult } from '../support/cli.js';
import { until, WAIT_MS } from '../support/real-cluster.js';
import { REQUIRED } from '../support/required.js';
import { ENTRY } from '../support/root.js';

/** Options of a job that is not retried. */
export const ONCE = { retry: { maxAttempts: 1 } } as const;
/** Flags of a cluster in which no job returns to its queue merely because a test has waited. */
export const LONG_GRACE = ['--workers-session-grace-ms', '10m'];

/** True if tests that need root and these programs must be skipped. Throws in CI without root. */
export function lacks(...programs: string[]): boolean {
  const isRoot = process.platform === 'linux' && process.getuid?.() === 0;
  if (!isRoot && process.env.CI === 'true') throw new Error('the tests of the agent need root on Linux');
  return !isRoot || (!REQUIRED && !programs.every((name) => existsSync(`/usr/bin/${name}`)));
}

/** Returns the entry of a function that runs a script as `daemon`. */
export function sh(script: string, more: object = {}): object {
  return { run: ['/bin/sh', '-c', script], as: 'daemon', ...more };
}

export function eventually(condition: () => Promise<boolean> | boolean): Promise<void> {
  return until(WAIT_MS, condition);
}

/** Parses the text of /proc/PID/status. */
export function statusFields(text: string): Record<string, string> {
  return Object.fromEntries(
    [...text.matchAll(/^(\w+):(.*)$/gm)].map(([, key, value]) => [key, value!.trim().replace(/\s+/g, ' ')]),
  );
}

export function procFile(pid: number | string, name: string): string {
  return ifPossible(() => readFileSync(`/proc/${pid}/${name}`, 'utf8')) ?? '';
}

export function isAlive(pid: number | string): boolean {
  return /^State:\s+[^ZX\s]/m.test(procFile(pid, 'status'));
}

function allPids(): number[] {
  return readdirSync('/proc').map(Number).filter(Number.isInteger);
}

/** Returns the processes whose environment contains a text. */
export function processesWith(text: string): number[] {
  return allPids().filter((pid) => procFile(pid, 'environ').includes(text));
}

export function childrenOf(parent: number): number[] {
  return allPids().filter((pid) => procFile(pid, 'status').includes(`\nPPid:\t${parent}\n`));
}

/** A folder with the file and the runtime directory of one agent, and the launcher that uses them. */
export class Host {
  /** Not below `TMPDIR`, which other users may be unable to enter. */
  readonly folder = mkdtempSync('/tmp/gearmesh-agent-test-');
  readonly file = join(this.folder, 'agent.yaml');
  readonly runtime = join(this.folder, 'run');
  /** Every user can write here. It is the working directory of the functions of `configure`. */
  readonly shared = join(this.folder, 'shared');
  /** Command line of `gearmesh`. */
  program: readonly string[] = [process.execPath, ENTRY];
  environment: Readonly<Record<string, string>> = {};
  log = '';
  /** Exit code of the latest launcher. */
  exited: Promise<number | null> = Promise.resolve(null);
  readonly #endpoints: readonly string[];
  #launcher: ChildProcess | undefined;

  constructor(endpoints: readonly string[]) {
    this.#endpoints = endpoints;
    chmodSync(this.folder, 0o755);
    mkdirSync(this.shared);
    chmodSync(this.shared, 0o777);
  }

  get pid(): number {
    return this.#launcher!.pid!;
  }

  write(name: string, content: string | Uint8Array, mode = 0o644): string {
    const path = join(this.folder, name);
    writeFileSync(path, content);
    chmodSync(path, mode);
    return path;
  }

  configure(entries: Readonly<Record<string, object>>, settings: object = {}): this {
    const functions = Object.fromEntries(
      Object.entries(entries).map(([name, entry]) => [name, { directory: this.shared, ...entry }]),
    );
    this.write('agent.yaml', stringify({ endpoints: this.#endpoints, ...settings, functions }));
    return this;
  }

  /** Writes a file without functions. */
  configurePrograms(entries: Readonly<Record<string, object>>, settings: object = {}): this {
    const programs = Object.fromEntries(
      Object.entries(entries).map(([name, entry]) => [name, { directory: this.shared, ...entry }]),
    );
    return this.configure({}, { ...settings, programs });
  }

  /** Resolves when the agent is connected, or has no functions and has started. */
  async start(): Promise<this> {
    const [program, ...args] = [...this.program, 'agent', '--config', this.file];
    const launcher = spawn(program!, args, { ...this.#options(), stdio: ['ignore', 'ignore', 'pipe'] });
    let output = '';
    this.#launcher = launcher;
    this.exited = once(launcher, 'exit').then(([code]) => code);
    launcher.stderr.setEncoding('utf8').on('data', (text: string) => {
      output += text;
      this.log += text;
    });
    await eventually(
      () => launcher.exitCode !== null || /session (opened|resumed)|programs started/.test(output),
    );
    if (launcher.exitCode !== null) throw new Error(`the agent ended with ${launcher.exitCode}:\n${output}`);
    return this;
  }

  /** Runs `gearmesh agent …` to its end. */
  cli(...words: string[]): Promise<CliResult> {
    const [program, ...args] = [...this.program, 'agent', ...words];
    return new Promise((resolve) => {
      const child = execFile(program!, args, { ...this.#options(), timeout: 60_000 }, (_, stdout, stderr) =>
        resolve({ code: child.exitCode, stdout, stderr }),
      );
    });
  }

  async status(): Promise<AgentStatus> {
    return (await askAgent(controlSocketIn(this.runtime), { command: 'status' })).status;
  }

  async function(name: string): Promise<FunctionStatus> {
    return (await this.status()).functions.find((one) => one.name === name)!;
  }

  async programStatus(name: string): Promise<ProgramStatus> {
    return (await this.status()).programs.find((one) => one.name === name)!;
  }

  /** Waits until the program has exactly `count` copies, all of them ready. Returns their process ids. */
  async copies(name: string, count: number): Promise<number[]> {
    let pids: number[] = [];
    await eventually(async () => {
      const { copies } = await this.programStatus(name);
      pids = copies.map(({ pid }) => pid);
      return copies.length === count && copies.every(({ state, pid }) => state === 'running' && pid > 0);
    });
    return pids;
  }

  /** Returns the problems. */
  async control(command: 'start' | 'stop' | 'restart', ...programs: string[]): Promise<string> {
    return (await askAgent(controlSocketIn(this.runtime), { command, programs })).problems.join('\n');
  }

  /** Returns the problems. */
  async reload(name?: string): Promise<string> {
    return (await askAgent(controlSocketIn(this.runtime), { command: 'reload', name })).problems.join('\n');
  }

  /** Waits until a command has written lines to a file in `shared`, and returns them. */
  async lines(name: string, count = 1): Promise<string[]> {
    const read = (): string[] => readFileSync(join(this.shared, name), 'utf8').split('\n').slice(0, -1);
    await eventually(() => read().length >= count);
    return read();
  }

  signal(signal: NodeJS.Signals): void {
    this.#launcher?.kill(signal);
  }

  async remove(): Promise<void> {
    this.signal('SIGTERM');
    this.signal('SIGINT');
    await this.exited;
    rmSync(this.folder, { recursive: true, force: true });
  }

  #options(): { cwd: string; env: NodeJS.ProcessEnv } {
    return {
      cwd: this.folder,
      env: { PATH: process.env.PATH, GEARMESH_AGENT_DIR: this.runtime, ...this.environment },
    };
  }
}
