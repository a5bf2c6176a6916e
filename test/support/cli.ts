import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { ENTRY, ROOT } from './root.js';

export interface CliResult {
  /** Exit code; null if a signal ended the process. */
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** The command as users type it in a checkout. */
const BY_NPX = ['npx', '--no-install', 'gearmesh'];

export interface CliOptions {
  /** Standard input of the command. Default: empty. */
  readonly input?: string;
  /** True to start the command through npx. */
  readonly npx?: boolean;
  /** Entry file of another program than the compiled sources, for example that of a release. */
  readonly program?: string;
  /** Further environment variables. */
  readonly environment?: Readonly<Record<string, string>>;
}

/** A running `gearmesh` command. Its output is collected. */
export class CliProcess {
  readonly child: ChildProcess;
  readonly ended: Promise<CliResult>;
  #stdout = '';
  #stderr = '';
  #watchers: (() => void)[] = [];

  constructor(
    args: readonly string[],
    { input, npx = false, program = ENTRY, environment }: CliOptions = {},
  ) {
    const [command, ...words] = [...(npx ? BY_NPX : [process.execPath, program]), ...args];
    this.child = spawn(command!, words, {
      cwd: ROOT,
      stdio: [input === undefined ? 'ignore' : 'pipe', 'pipe', 'pipe'],
      env: { ...process.env, NO_COLOR: '1', ...environment },
    });
    if (input !== undefined) this.child.stdin!.end(input);
    this.child.stdout!.setEncoding('utf8').on('data', (text: string) => {
      this.#stdout += text;
      this.#notify();
    });
    this.child.stderr!.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr += text;
      this.#notify();
    });
    this.ended = once(this.child, 'close').then(([code]) => {
      this.#notify();
      return { code: code as number | null, stdout: this.#stdout, stderr: this.#stderr };
    });
  }

  /** Standard output so far. */
  get stdout(): string {
    return this.#stdout;
  }

  /** Standard error so far. */
  get stderr(): string {
    return this.#stderr;
  }

  #notify(): void {
    const watchers = this.#watchers;
    this.#watchers = [];
    for (const watcher of watchers) watcher();
  }

  /** Resolves once the text was printed on either stream. Rejects if the command ends first. */
  printed(text: string): Promise<void> {
    return this.#until(text, () => this.#stdout.includes(text) || this.#stderr.includes(text));
  }

  /** Waits for output until `done` returns true. `expected` describes that output in the error. */
  async #until(expected: string, done: () => boolean): Promise<void> {
    while (!done()) {
      if (this.child.exitCode !== null || this.child.signalCode !== null) {
        await this.ended;
        if (done()) return;
        throw new Error(`the command ended without printing ${expected}:\n${this.#stdout}\n${this.#stderr}`);
      }
      await new Promise<void>((resolve) => this.#watchers.push(resolve));
    }
  }

  /** Resolves with the first complete line of standard output. Rejects if the command ends first. */
  async firstLine(): Promise<string> {
    await this.#until('a line on standard output', () => this.#stdout.includes('\n'));
    return this.#stdout.slice(0, this.#stdout.indexOf('\n'));
  }

  /** Sends SIGTERM, as `kill` does. */
  stop(): Promise<CliResult> {
    this.child.kill('SIGTERM');
    return this.ended;
  }
}

/** Runs a `gearmesh` command to its end, in the root of the checkout. */
export function gearmesh(args: readonly string[], input?: string): Promise<CliResult> {
  return new CliProcess(args, { input }).ended;
}
