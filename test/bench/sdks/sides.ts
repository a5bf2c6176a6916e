import { execFile, spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import type { Client } from '../../../src/sdk/client/index.js';
import { hasMaven, javaProgram } from '../../support/java.js';
import type { RealCluster } from '../../support/real-cluster.js';
import { ROOT } from '../../support/root.js';
import { fillQueue, succeeded } from '../bench-cluster.js';
import { clientMissing } from '../peers/clients.js';
import { missing, PEERS_FOLDER } from '../peers/programs.js';
import { startRedis } from '../peers/redis.js';
import { Server } from '../peers/server.js';

const run = promisify(execFile);
const SOURCES = join(ROOT, 'test/bench/sdks');
export const PYTHON = join(PEERS_FOLDER, 'python/bin/python');
const PYTHON_ENVIRONMENT = { PYTHONPATH: SOURCES, PYTHONDONTWRITEBYTECODE: '1' };
/** Number of jobs that a worker holds at a time. Python and Celery need a thread or a prefetched task for each. */
const SLOTS = 512;
const PYTHON_SLOTS = 64;

/** A running worker with a queue of its own. */
export interface Side {
  readonly worker: Server;
  /** Adds jobs that the worker does not get before `release`. */
  stage(jobs: number): Promise<void>;
  release(): Promise<unknown>;
  /** True if all staged jobs have been completed. */
  isDone(): Promise<boolean>;
  stop(): Promise<void>;
}

/** Returns why a side cannot run, or null. */
export const MISSING = {
  go: (): string | null => (spawnSync('go', ['version']).status === 0 ? null : 'Go is not installed'),
  java: (): string | null => (hasMaven() ? null : 'Maven is not installed'),
  python: (module = 'gearmesh'): string | null =>
    spawnSync(PYTHON, ['-c', `import ${module}`]).status === 0
      ? null
      : `${module} for Python is not installed (npm run bench:peers installs it)`,
  celery: (): string | null =>
    MISSING.python('celery') ?? missing('redis-server', '--version') ?? clientMissing('ioredis'),
};

/** Builds a file with the Go SDK into `folder`, and returns the path of the program. */
export async function goProgram(source: string, folder: string): Promise<string> {
  const program = join(folder, basename(source, '.go'));
  await run('go', ['build', '-o', program, source], { cwd: join(ROOT, 'sdk/go') });
  return program;
}

/** Returns the process of a worker and its children. */
export function pidsOf({ worker }: Pick<Side, 'worker'>): number[] {
  const isChild = (pid: string): boolean => {
    try {
      return readFileSync(`/proc/${pid}/status`, 'utf8').includes(`\nPPid:\t${worker.pid}\n`);
    } catch {
      return false;
    }
  };
  return [worker.pid, ...readdirSync('/proc').filter(isChild).map(Number)];
}

async function kill(worker: Server): Promise<void> {
  const children = worker.running ? pidsOf({ worker }).slice(1) : [];
  for (const pid of children) process.kill(pid, 'SIGKILL');
  await worker.kill();
}

/** Starts the workers. Those of Gearmesh connect to the leader, and the name of each is also its function. */
export class Sides {
  readonly #cluster: RealCluster;
  readonly #client: Client;

  constructor(cluster: RealCluster, client: Client) {
    this.#cluster = cluster;
    this.#client = client;
  }

  typescript(name: string): Promise<Side> {
    return this.#gearmesh(name, [
      process.execPath,
      join(ROOT, 'dist/test/bench/sdks/empty.js'),
      name,
      `${SLOTS}`,
    ]);
  }

  async go(name: string): Promise<Side> {
    const program = await goProgram(join(SOURCES, 'empty.go'), this.#cluster.directory);
    return this.#gearmesh(name, [program, name, `${SLOTS}`]);
  }

  /** The heap has a fixed size, so that the resident memory shows a leak and not the growth of the heap. */
  async java(name: string, slots: number): Promise<Side> {
    const flags = ['-Xms128m', '-Xmx128m', '-XX:+AlwaysPreTouch', '-XX:+UseSerialGC'];
    return this.#gearmesh(name, [...(await javaProgram('Empty', flags)), name, `${slots}`]);
  }

  /** `children`: number of processes that run the handlers; 0: the worker itself. */
  python(name: string, children: number): Promise<Side> {
    const flags = ['--processes', `${children}`, '--concurrency', `${PYTHON_SLOTS / (children || 1)}`];
    const command = [PYTHON, '-m', 'gearmesh', 'work', 'empty', ...flags];
    return this.#gearmesh(name, command, { ...PYTHON_ENVIRONMENT, FUNCTION: name });
  }

  async celery(name: string, children: number): Promise<Side> {
    const { port, redis, stop } = await startRedis('everysec');
    const environment = { ...PYTHON_ENVIRONMENT, BROKER: `redis://127.0.0.1:${port}`, C_FORCE_ROOT: '1' };
    const concurrency = children || 1;
    const command = [
      ...[PYTHON, '-m', 'celery', '--app', 'empty_celery', 'worker', '--pool', children ? 'prefork' : 'solo'],
      ...['--concurrency', `${concurrency}`, '--prefetch-multiplier', `${PYTHON_SLOTS / concurrency}`],
      ...['--without-gossip', '--without-mingle', '--without-heartbeat'],
    ];
    const worker = this.#start(name, command, environment);
    return {
      worker,
      async stage(jobs) {
        await run(PYTHON, ['-m', 'empty_celery', `${jobs}`], { env: { ...process.env, ...environment } });
      },
      release: () => redis.rename('staged', 'celery'),
      isDone: async () => (await redis.llen('celery')) + (await redis.hlen('unacked')) === 0,
      async stop() {
        await kill(worker);
        await stop();
      },
    };
  }

  async #gearmesh(name: string, command: string[], environment = {}): Promise<Side> {
    const { queues } = this.#client;
    const leader = await this.#cluster.leader();
    const worker = this.#start(name, command, { ...environment, GEARMESH_ENDPOINT: leader.grpc });
    let staged = 0;
    return {
      worker,
      stage: async (jobs) => {
        await queues.pause(name);
        await fillQueue(this.#cluster, name, jobs);
        staged += jobs;
      },
      release: () => queues.resume(name),
      isDone: async () => (await succeeded(this.#client, [name])) === staged,
      stop: () => kill(worker),
    };
  }

  #start(name: string, command: string[], environment: Record<string, string>): Server {
    const { directory } = this.#cluster;
    return new Server({ name, command, environment, directory, log: join(directory, `${name}.log`) });
  }
}
