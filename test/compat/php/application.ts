import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { basename, join } from 'node:path';
import type { TestContext } from 'vitest';
import type { Client, JobInfo } from '../../../src/sdk/client/index.js';
import { PHP } from '../../support/php.js';
import { type RealCluster, until, WAIT_MS } from '../../support/real-cluster.js';

interface Program {
  readonly child: ChildProcess;
  /** Resolves when the process and its heartbeat, which shares its output, have ended. */
  readonly ended: Promise<{ code: number | null; output: string }>;
}

/** An installed application with its own namespace, database and journal, for one test. */
export class Application {
  readonly client: Client;
  readonly environment: Record<string, string>;
  /** Path of the console that the next command runs. */
  entry: string;
  readonly #programs: Program[] = [];
  #output = '';
  /** `Script::block` waits for this server, which never answers. */
  readonly #gate = createServer();

  private constructor(cluster: RealCluster, entry: string) {
    const STATE = mkdtempSync(join(cluster.directory, 'state-'));
    writeFileSync(join(STATE, 'journal'), '');
    const namespace = basename(STATE);
    const GEARMESH_URL = `gearmesh://${cluster.nodes.map(({ http }) => http).join()}?namespace=${namespace}`;
    this.environment = { STATE, TMPDIR: STATE, GEARMESH_URL, QUEUE_CONNECTION: 'gearmesh', COLUMNS: '200' };
    this.client = cluster.client({ namespace });
    this.entry = entry;
  }

  /** `entry`: path of the console of the framework. */
  static async open(
    cluster: RealCluster,
    entry: string,
    test: Pick<TestContext, 'onTestFailed' | 'onTestFinished'>,
  ): Promise<Application> {
    const app = new Application(cluster, entry);
    await once(app.#gate.listen(0, '127.0.0.1'), 'listening');
    app.environment.GATE = `http://127.0.0.1:${(app.#gate.address() as AddressInfo).port}`;
    test.onTestFailed(() => console.error(app.#output.slice(-5_000)));
    test.onTestFinished(async () => {
      for (const { child } of app.#programs) child.kill('SIGKILL');
      app.unblock();
      await Promise.all([app.client.close(), ...app.#programs.map(({ ended }) => ended)]);
    });
    return app;
  }

  get journal(): string[] {
    return readFileSync(`${this.environment.STATE}/journal`, 'utf8').split('\n').slice(0, -1);
  }

  unblock(): void {
    this.#gate.close().closeAllConnections();
  }

  start(...args: string[]): Program {
    const child = spawn(PHP[0], [...PHP.slice(1), this.entry, ...args], {
      env: { ...process.env, ...this.environment },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk) => {
        output += chunk;
        this.#output += chunk;
      });
    }
    const program = { child, ended: once(child, 'close').then(() => ({ code: child.exitCode, output })) };
    this.#programs.push(program);
    return program;
  }

  /** Resolves with the output of a command, or rejects with it. */
  async run(...args: string[]): Promise<string> {
    const { code, output } = await this.start(...args).ended;
    if (code !== 0) throw new Error(`exit code ${code}: ${output}`);
    return output;
  }

  eval(code: string): Promise<string> {
    return this.run('eval', code);
  }

  noted(line: string): Promise<void> {
    return until(WAIT_MS, () => this.journal.includes(line));
  }

  /** All jobs, the oldest first. */
  async jobs(): Promise<JobInfo[]> {
    const jobs: JobInfo[] = [];
    for await (const job of this.client.list({ view: 'full', order: 'oldest-first' })) jobs.push(job);
    return jobs;
  }

  /** The state of each job, followed by the error codes of its attempts. */
  async histories(): Promise<string[]> {
    return (await this.jobs()).map(({ state, attempts }) =>
      [state, ...attempts.flatMap(({ error }) => error?.code ?? [])].join(' '),
    );
  }
}
