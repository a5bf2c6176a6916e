import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { cleanUpAtExit } from './clean-up.js';
import type { Sdk } from './gearmesh-drivers.js';
import type { LoadCommand, LoadConfig, LoadReport } from './load-messages.js';

const SCRIPT = fileURLToPath(new URL('./load.js', import.meta.url));

type ReportOf<T extends LoadReport['type']> = Extract<LoadReport, { type: T }>;

/** A child process that submits or runs jobs. It executes `load.ts`. */
export class LoadProcess {
  /** Number of jobs that the process has completed since `open`, according to its last report. */
  worked = 0;
  readonly #child: ChildProcess;
  readonly #cancelCleanUp: () => void;
  readonly #reports: LoadReport[] = [];
  #waiting: (() => void)[] = [];
  #onWorked: () => void = () => {};
  /** Error message that describes how the process ended; null while it runs. */
  #ended: string | null = null;

  constructor(sdk: Sdk = { checkout: '', options: {} }) {
    // The format `advanced` can transfer typed arrays.
    const child = fork(SCRIPT, [JSON.stringify(sdk)], { serialization: 'advanced' });
    this.#child = child;
    this.#cancelCleanUp = cleanUpAtExit(() => child.kill('SIGKILL'));
    child.on('message', (message: LoadReport) => {
      if (message.type === 'worked') {
        this.worked = message.jobs;
        this.#onWorked();
      } else {
        this.#reports.push(message);
      }
      this.#wake();
    });
    child.on('exit', (code, signal) => {
      this.#ended = `a load process exited with ${code ?? signal}`;
      this.#wake();
    });
  }

  send(command: LoadCommand): void {
    if (this.#ended === null) this.#child.send(command);
  }

  /** Opens the connections for a load. `onWorked` is called whenever the process reports a new number of completed jobs. */
  async open(config: LoadConfig, onWorked: () => void = () => {}): Promise<void> {
    this.worked = 0;
    this.#onWorked = onWorked;
    this.send({ type: 'open', config });
    await this.next('ready');
  }

  /** Returns the next report of this type. Rejects if the process exits first. */
  async next<T extends LoadReport['type']>(type: T): Promise<ReportOf<T>> {
    for (;;) {
      const at = this.#reports.findIndex((one) => one.type === type);
      if (at !== -1) return this.#reports.splice(at, 1)[0] as ReportOf<T>;
      if (this.#ended !== null) throw new Error(this.#ended);
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
  }

  async end(): Promise<void> {
    if (this.#ended === null) {
      const exited = once(this.#child, 'exit');
      this.#child.kill('SIGKILL');
      await exited;
    }
    this.#cancelCleanUp();
  }

  #wake(): void {
    for (const wake of this.#waiting.splice(0)) wake();
  }
}
