import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import type { Client, JobInfo } from '../../../src/sdk/client/index.js';
import { isListening } from '../../support/listening.js';
import { freePorts } from '../../support/ports.js';
import { type RealCluster, until, WAIT_MS } from '../../support/real-cluster.js';
import { ROOT } from '../../support/root.js';

/** Suite of Debian from which Ruby, Rails and Sidekiq come: see sdk/ruby/README.md. */
const SUITE = process.env.TEST_RUBY_SUITE ?? 'bookworm';
const DEBIAN = join(ROOT, 'build/ruby', SUITE);
const RUBY = join(DEBIAN, 'ruby');

export const LACKS_RUBY = !existsSync(RUBY);

const INSTALL = `"${ROOT}/sdk/ruby/tools/pack.sh" .
"$RUBY" -r rubygems/gem_runner -e 'Gem::GemRunner.new.run(%w[install --local --no-document --bindir gems/bin] + ARGV)' gearmesh-*.gem
"$RUBY" "${DEBIAN}/usr/bin/bundle" install --local`;

interface Program {
  readonly child: ChildProcess;
  readonly ended: Promise<{ code: number | null; output: string }>;
  printed(text: string): Promise<void>;
}

/** The part of the context of a test that an application needs. */
export interface Owner {
  onTestFailed(report: () => void): void;
  onTestFinished(cleanUp: () => Promise<void>): void;
}

/** The variables with which Ruby finds the gem that is installed in an application. */
const gemsOf = (folder: string) => ({
  RUBY,
  HOME: folder,
  GEM_HOME: join(folder, 'gems'),
  PATH: `${join(folder, 'gems/bin')}:${process.env.PATH}`,
  LANG: 'C.UTF-8',
  // Bundler would otherwise start the interpreter again, without the libraries of its suite.
  BUNDLE_VERSION: 'system',
});

/** Copies the Rails application of the tests into the folder of the cluster, and installs the packed gem there. */
export async function install(cluster: RealCluster): Promise<void> {
  const cwd = join(cluster.directory, 'app');
  cpSync(join(ROOT, 'sdk/ruby/tests'), cwd, { recursive: true });
  await promisify(execFile)('bash', ['-ec', INSTALL], { cwd, env: gemsOf(cwd) });
}

/** The installed application with its own namespace, database and journal, for one test. */
export class Application {
  readonly client: Client;
  readonly environment: Record<string, string | undefined>;
  readonly folder: string;
  readonly state: string;
  readonly #programs: Program[] = [];
  #output = '';

  constructor(cluster: RealCluster, test: Owner) {
    this.folder = join(cluster.directory, 'app');
    this.state = mkdtempSync(join(cluster.directory, 'state-'));
    writeFileSync(join(this.state, 'journal'), '');
    this.environment = {
      ...gemsOf(this.folder),
      STATE: this.state,
      RAILS_ENV: 'production',
      GEARMESH_URL: `gearmesh://${cluster.nodes.map(({ http }) => http).join()}?timeout=60`,
      GEARMESH_NAMESPACE: basename(this.state),
    };
    this.client = cluster.client({ namespace: basename(this.state) });
    test.onTestFailed(() => console.error(this.#output.slice(-4_000), this.journal.slice(-30)));
    test.onTestFinished(async () => {
      for (const { child } of this.#programs) child.kill('SIGKILL');
      await Promise.all([this.client.close(), ...this.#programs.map(({ ended }) => ended)]);
    });
  }

  get journal(): string[] {
    return readFileSync(join(this.state, 'journal'), 'utf8').split('\n').slice(0, -1);
  }

  /** Lets the jobs continue that wait in `Journal.wait`. */
  unblock(): void {
    writeFileSync(join(this.state, 'gate'), '');
  }

  #spawn(command: string, args: readonly string[]): Program {
    const child = spawn(command, args, { cwd: this.folder, env: this.environment, stdio: 'pipe' });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk) => {
        output += chunk;
        this.#output += chunk;
      });
    }
    const program = {
      child,
      ended: once(child, 'close').then(() => ({ code: child.exitCode, output })),
      printed: (text: string) => until(WAIT_MS, () => output.includes(text)),
    };
    this.#programs.push(program);
    return program;
  }

  ruby(...args: string[]): Program {
    return this.#spawn(RUBY, args);
  }

  /** Runs `bundle exec` with these arguments. */
  exec(...args: string[]): Program {
    return this.ruby(join(DEBIAN, 'usr/bin/bundle'), 'exec', ...args);
  }

  work(...flags: string[]): Program {
    return this.exec('gearmesh-work', ...flags);
  }

  /** Starts a worker of plain jobs, without Rails and Bundler. */
  workPlain(...flags: string[]): Program {
    return this.ruby('gems/bin/gearmesh-work', '--require', 'lib/handlers.rb', ...flags);
  }

  sidekiq(...flags: string[]): Program {
    const main = `require "bundler/setup"; load Gem.bin_path("sidekiq", "sidekiq")`;
    return this.ruby('-e', main, '--', ...flags);
  }

  /** Starts a Redis for this application. The function that it resolves with starts it again. */
  async startRedis(...flags: string[]): Promise<{ server: Program; again(): Promise<Program> }> {
    const [port] = await freePorts(1);
    this.environment.REDIS_URL = `redis://127.0.0.1:${port}`;
    const again = async (): Promise<Program> => {
      const place = ['--bind', '127.0.0.1', '--port', `${port}`, '--dir', this.state, '--save', ''];
      const server = this.#spawn('redis-server', [...place, ...flags]);
      await until(WAIT_MS, () => isListening(port!));
      return server;
    };
    return { server: await again(), again };
  }

  /** Runs code in the Rails application. Resolves with its output, or rejects with it. */
  eval(code: string): Promise<string> {
    return outputOf(this.ruby('bin/run', code));
  }

  /** Like `eval`, with the gem alone. */
  evalPlain(code: string): Promise<string> {
    return outputOf(this.ruby('-e', `require 'gearmesh'; ${code}`));
  }

  noted(...lines: string[]): Promise<void> {
    return until(WAIT_MS, () => lines.every((line) => this.journal.includes(line)));
  }

  /** All jobs, the oldest first. */
  async jobs(): Promise<JobInfo[]> {
    const jobs: JobInfo[] = [];
    for await (const job of this.client.list({ view: 'full', order: 'oldest-first' })) jobs.push(job);
    return jobs;
  }

  /** The state and the attempts of each job, followed by the error codes of its attempts. */
  async histories(): Promise<string[]> {
    return (await this.jobs()).map(({ state, attempt, attempts }) =>
      [state, attempt, ...attempts.flatMap(({ error }) => error?.code ?? [])].join(' '),
    );
  }
}

export async function outputOf(program: Program): Promise<string> {
  const { code, output } = await program.ended;
  if (code !== 0) throw new Error(`exit code ${code}: ${output}`);
  return output;
}
