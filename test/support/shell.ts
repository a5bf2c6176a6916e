import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';

export interface ShellResult {
  /** Null if a signal ended the process. */
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface ShellOptions {
  readonly cwd: string;
  readonly environment: Readonly<Record<string, string>>;
}

/** A command line that runs in bash, as a user types it. */
export class ShellLine {
  readonly ended: Promise<ShellResult>;
  readonly #line: string;
  readonly #child: ChildProcess;
  #stdout = '';
  #stderr = '';
  #isEnded = false;
  #watchers: (() => void)[] = [];

  constructor(line: string, options: ShellOptions) {
    this.#line = line;
    this.#child = spawn('bash', ['-c', line], {
      cwd: options.cwd,
      // As in a terminal, the line gets its own process group, so that Ctrl-C reaches all of its processes.
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...process.env, NO_COLOR: '1', ...options.environment },
    });
    this.#child.stdout!.setEncoding('utf8').on('data', (text: string) => {
      this.#stdout += text;
      this.#notify();
    });
    this.#child.stderr!.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr += text;
      this.#notify();
    });
    this.ended = once(this.#child, 'close').then(([code, signal]) => {
      this.#isEnded = true;
      this.#notify();
      const by = signal as NodeJS.Signals | null;
      return { code: code as number | null, signal: by, stdout: this.#stdout, stderr: this.#stderr };
    });
  }

  /** Resolves once the output matches on either stream. Rejects if the process ends first. */
  async printed(what: RegExp): Promise<void> {
    for (;;) {
      const isEnded = this.#isEnded;
      if (what.test(this.#stdout) || what.test(this.#stderr)) return;
      if (isEnded) throw new Error(`${this.#line}\nended without ${what}:\n${this.#stdout}\n${this.#stderr}`);
      await new Promise<void>((resolve) => this.#watchers.push(resolve));
    }
  }

  /** Sends Ctrl-C, or another signal. Resolves once all processes of the line have ended. */
  stop(signal: NodeJS.Signals = 'SIGINT'): Promise<ShellResult> {
    if (!this.#isEnded) process.kill(-this.#child.pid!, signal);
    return this.ended;
  }

  #notify(): void {
    const watchers = this.#watchers;
    this.#watchers = [];
    for (const watcher of watchers) watcher();
  }
}
