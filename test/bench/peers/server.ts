import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { isListening } from '../../support/listening.js';
import { until } from '../../support/real-cluster.js';
import { cleanUpAtExit } from './clean-up.js';
import { programEnvironment } from './programs.js';
import { syncPrefix } from './slow-syncs.js';

const READY_MS = 60_000;
const LOG_CHARS = 2_000;

export interface ServerOptions {
  readonly name: string;
  readonly command: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  /** Working directory of the process. */
  readonly directory: string;
  /** File to which its output is appended. */
  readonly log: string;
}

/** Cached result of `killedWithParent`. */
let wrapper: readonly string[] | null = null;

/**
 * Returns a command prefix that makes Linux kill the server when this process ends, even if this process is killed and cannot
 * clean up. Empty if `setpriv` is not available.
 */
function killedWithParent(): readonly string[] {
  if (wrapper === null) {
    const result = spawnSync('setpriv', ['--pdeathsig', 'KILL', 'true']);
    wrapper = result.status === 0 ? ['setpriv', '--pdeathsig', 'KILL', '--'] : [];
  }
  return wrapper;
}

/** A server process of another system. It ends with this process. */
export class Server {
  readonly name: string;
  readonly #options: ServerOptions;
  #process: ChildProcess | null = null;
  #cancelCleanUp: () => void = () => {};

  constructor(options: ServerOptions) {
    this.name = options.name;
    this.#options = options;
    this.start();
  }

  get pid(): number {
    return this.#process!.pid!;
  }

  get running(): boolean {
    const child = this.#process;
    return child !== null && child.exitCode === null && child.signalCode === null;
  }

  start(): void {
    if (this.running) throw new Error(`${this.name} is already running`);
    const { command, environment, directory } = this.#options;
    const log = openSync(this.#options.log, 'a');
    const [first, ...rest] = [...killedWithParent(), ...syncPrefix(), ...command];
    const child = spawn(first!, rest, {
      cwd: directory,
      stdio: ['ignore', log, log],
      env: { ...programEnvironment(), ...environment },
    });
    closeSync(log);
    this.#process = child;
    this.#cancelCleanUp();
    this.#cancelCleanUp = cleanUpAtExit(() => child.kill('SIGKILL'));
  }

  /** Sends SIGKILL, and resolves once the process has ended. */
  async kill(): Promise<void> {
    if (this.running) {
      const exited = once(this.#process!, 'exit');
      this.#process!.kill('SIGKILL');
      await exited;
    }
    this.#cancelCleanUp();
  }

  /** Resolves once `condition` returns true. Rejects with the end of the server's log after a timeout or if the server exits. */
  async untilReady(condition: () => Promise<boolean> | boolean): Promise<void> {
    let ended = false;
    await until(READY_MS, () => {
      ended = !this.running;
      return ended || condition();
    }).catch((error: unknown) => this.#fail(String(error)));
    if (ended) this.#fail('it exited');
  }

  /** Resolves once the server accepts connections. */
  untilListening(port: number): Promise<void> {
    return this.untilReady(() => isListening(port));
  }

  #fail(why: string): never {
    const log = readFileSync(this.#options.log, 'utf8').slice(-LOG_CHARS);
    throw new Error(`${this.name} is not ready: ${why}; its log ends with\n${log}`);
  }
}

/** Sends a line to a local port. Returns all text received as soon as it matches `complete`. */
export function ask(port: number, line: string, complete: RegExp): Promise<string> {
  return new Promise((resolve, reject) => {
    let received = '';
    const socket = connect(port, '127.0.0.1', () => socket.write(line));
    socket.setEncoding('latin1').on('data', (text: string) => {
      received += text;
      if (!complete.test(received)) return;
      socket.destroy();
      resolve(received);
    });
    socket.on('error', reject);
    socket.on('close', () => reject(new Error(`the connection ended after ${JSON.stringify(received)}`)));
  });
}
