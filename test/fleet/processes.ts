import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { go } from '../support/go.js';
import { ROOT } from '../support/root.js';
import type { JobEvent } from './judge.js';
import type { Kind } from './plan.js';

export interface Addresses {
  readonly grpc: string;
  readonly http: string;
  readonly gearman: string;
}

/** See `config` in program/main.go. */
export interface ProgramConfig {
  readonly role: 'work' | 'submit' | 'balance';
  readonly nodes: readonly Addresses[];
  readonly listen: Addresses;
  readonly ca: string;
  readonly token: string;
  readonly workers: Readonly<Record<Kind, number>>;
  readonly jobMsMax: Readonly<Record<Kind, number>>;
  readonly busyShare: number;
  readonly sameOrder: boolean;
}

export const TYPESCRIPT_WORKERS = [process.execPath, join(ROOT, 'dist/test/fleet/typescript-workers.js')];

/** Compiles the program with the Go SDK in the folder `sdk`. The race detector would take too much CPU time for a large fleet. */
export async function buildProgram(output: string, sdk: string, isLarge: boolean): Promise<void> {
  const folder = join(ROOT, 'test/fleet/program');
  const files = readdirSync(folder).map((name) => join(folder, name));
  await go(sdk, ['build', '-o', output, ...files], isLarge ? { GOFLAGS: '-trimpath -buildvcs=false' } : {});
}

/** A process of workers, of clients, or of the balancer. */
export class FleetProcess {
  readonly #child: ChildProcess;
  readonly #closed: Promise<unknown>;
  #errors = '';
  #isStopping = false;

  constructor(
    [program, ...args]: readonly string[],
    config: ProgramConfig,
    record: (event: JobEvent) => void,
  ) {
    this.#child = spawn(program!, [...args, JSON.stringify(config)], { stdio: ['ignore', 'pipe', 'pipe'] });
    this.#closed = once(this.#child, 'close');
    this.#child.stderr!.on('data', (text) => {
      this.#errors = (this.#errors + text).slice(-3_000);
    });
    createInterface(this.#child.stdout!).on('line', (line) => {
      const [type, kind, job, ...detail] = line.split(' ');
      record({ type, kind, job, detail: detail.join(' '), atMs: performance.now() } as JobEvent);
    });
  }

  /** Throws if the process has failed, or has ended by itself. */
  check(): void {
    const { exitCode, signalCode } = this.#child;
    const end = exitCode ?? signalCode;
    if (end !== null && (end !== 0 || !this.#isStopping))
      throw new Error(`${this.#child.spawnfile} ended with ${end}\n${this.#errors}`);
  }

  /** Resolves when the process has finished its jobs or calls. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#child.kill('SIGTERM');
    await this.#closed;
    this.check();
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#closed;
  }
}
