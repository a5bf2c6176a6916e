import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isListening } from './listening.js';
import { freePorts } from './ports.js';
import { until } from './real-cluster.js';

const READY_MS = 10_000;
/**
 * Number of buckets of gearmand's hash table. The benchmark submits many jobs: with the default of 991, each bucket
 * would hold a list of thousands.
 */
const BUCKETS = '1000003';
/** Length of gearmand's queue for new connections (default: 32). A connection that does not fit is delayed by a second. */
const BACKLOG = '1024';

/** Returns the reason why gearmand cannot be started, '' if it can. `env` provides the PATH in which gearmand is looked up. */
export function gearmandMissing(env: NodeJS.ProcessEnv = process.env): string {
  const asked = spawnSync('gearmand', ['--help'], { encoding: 'utf8', env });
  if (asked.error !== undefined) return 'gearman-job-server is not installed';
  return asked.stdout.includes('--hashtable-buckets')
    ? ''
    : 'this gearmand does not support --hashtable-buckets';
}

/** A real gearmand with its jobs in memory. It runs on loopback with a free port and its own directory. */
export class Gearmand {
  readonly address: string;
  readonly version: string;
  readonly #process: ChildProcess;
  readonly #directory: string;

  private constructor(address: string, version: string, child: ChildProcess, directory: string) {
    this.address = address;
    this.version = version;
    this.#process = child;
    this.#directory = directory;
  }

  static async start(env: NodeJS.ProcessEnv = process.env): Promise<Gearmand> {
    const [port] = await freePorts(1);
    const directory = mkdtempSync(join(tmpdir(), 'gearmand-test-'));
    const log = join(directory, 'log');
    const flags = ['--listen=127.0.0.1', `--port=${port}`, `--log-file=${log}`, '--queue-type=builtin'];
    flags.push(
      `--pid-file=${join(directory, 'pid')}`,
      `--hashtable-buckets=${BUCKETS}`,
      `--backlog=${BACKLOG}`,
    );
    // gearmand does not run as root unless the user is given.
    if (process.getuid?.() === 0) flags.push('--user=root');
    const child = spawn('gearmand', flags, { cwd: directory, stdio: 'ignore', env });
    await until(READY_MS, () => isListening(port!)).catch(() => {
      child.kill('SIGKILL');
      throw new Error(`gearmand does not listen: ${readFileSync(log, 'utf8').slice(-1_000)}`);
    });
    const version = /\d[\d.]*/.exec(spawnSync('gearmand', ['--version'], { encoding: 'utf8', env }).stdout);
    return new Gearmand(`127.0.0.1:${port}`, version?.[0] ?? '?', child, directory);
  }

  get pid(): number {
    return this.#process.pid!;
  }

  async stop(): Promise<void> {
    if (this.#process.exitCode === null && this.#process.signalCode === null) {
      const gone = once(this.#process, 'exit');
      this.#process.kill('SIGKILL');
      await gone;
    }
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
