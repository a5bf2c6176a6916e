import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { ENGINE_FLAGS } from '../../../src/server/process/engine-flags.js';
import { installApplication, PHP, PHP_MISSING } from '../../support/php.js';
import { freePorts } from '../../support/ports.js';
import type { RealCluster } from '../../support/real-cluster.js';
import { startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { childrenOf, median, residentBytes } from '../gauge.js';
import { dataFolder, missing, program } from '../peers/programs.js';
import { Server } from '../peers/server.js';

const ROUNDS = 10;
/** A job that writes the time in nanoseconds to the journal. */
const MARK = `dispatch(new Task(uniqid('mark'), ['self::note((string) hrtime(true))']));`;

/** One `queue:work`, which is paused while its queue is filled. */
class Side {
  readonly rates: number[] = [];
  /** Resident memory of the worker and its heartbeat after each round. */
  readonly mib: number[] = [];
  readonly #app: string;
  readonly #environment: Record<string, string> & { STATE: string };
  #worker: Server | undefined;

  constructor(app: string, environment: Record<string, string>) {
    this.#app = app;
    this.#environment = { ...environment, STATE: mkdtempSync(join(app, 'state-')) };
  }

  async drain(jobs: number): Promise<void> {
    const environment = this.#environment;
    const journal = join(environment.STATE, 'journal');
    writeFileSync(journal, '');
    const fill = `${MARK} Queue::bulk(array_fill(0, ${jobs - 1}, new Task(''))); ${MARK}`;
    await promisify(execFile)(PHP[0], [...PHP.slice(1), 'artisan.php', 'eval', fill], {
      cwd: this.#app,
      env: { ...process.env, ...environment },
    });
    const command = [...PHP, 'artisan.php', 'queue:work', '--quiet'];
    this.#worker ??= new Server({
      name: 'queue:work',
      command,
      environment,
      directory: this.#app,
      log: join(environment.STATE, 'log'),
    });
    const { pid } = this.#worker;
    process.kill(pid, 'SIGCONT');
    let times: string[] = [];
    while (times.length < 2) {
      if (!this.#worker.running) await this.#worker.untilReady(() => false);
      await sleep(100);
      times = readFileSync(journal, 'utf8').match(/^\d+$/gm) ?? [];
    }
    process.kill(pid, 'SIGUSR2');
    this.rates.push((jobs * 1e9) / (Number(times[1]) - Number(times[0])));
    this.mib.push([pid, ...childrenOf(pid)].reduce((sum, one) => sum + residentBytes(one), 0) / 2 ** 20);
  }

  async stop(): Promise<void> {
    await this.#worker?.kill();
  }
}

/** Lets one worker of Laravel drain empty jobs from Redis, from one node and from three nodes, in turn (W37). */
export async function laravelWorker({ report, options }: Context): Promise<void> {
  const obstacle = PHP_MISSING ?? missing('redis-server') ?? missing('php', '-r', 'new Redis();');
  if (obstacle !== null) {
    process.stderr.write(`W37 skips Laravel: ${obstacle}\n`);
    return;
  }
  const { path, remove } = dataFolder('laravel');
  await installApplication(path);
  const [port] = (await freePorts(1)) as [number];
  const flags = `--bind 127.0.0.1 --port ${port} --appendonly yes --appendfsync always`.split(' ');
  const command = [program('redis-server'), ...flags, '--save', ''];
  const server = new Server({ name: 'redis-server', command, directory: path, log: join(path, 'log') });
  await server.untilListening(port);
  const clusters = await Promise.all([1, 3].map((nodes) => startCluster({ nodes, nodeFlags: ENGINE_FLAGS })));
  const sideOf = async (cluster: RealCluster): Promise<Side> =>
    new Side(path, {
      QUEUE_CONNECTION: 'gearmesh',
      GEARMESH_URL: `gearmesh://${(await cluster.leader()).http}?namespace=default`,
    });
  const [one, three] = (await Promise.all(clusters.map(sideOf))) as [Side, Side];
  const redis = new Side(path, { QUEUE_CONNECTION: 'redis', REDIS_PORT: `${port}` });
  const jobs = Math.ceil(options.scale / 1_000);
  try {
    for (let round = 0; round < ROUNDS; round++)
      for (const side of [redis, one, three]) await side.drain(jobs);
  } finally {
    await Promise.all([redis, one, three].map((side) => side.stop()));
    await Promise.all([server.kill(), ...clusters.map((cluster) => cluster.remove())]);
    remove();
  }
  const base = median(redis.rates);
  for (const [name, side] of Object.entries({ one, three })) {
    const rate = median(side.rates);
    const text = `Laravel with a cluster of ${name}: ${rate.toFixed(0)} jobs/s; with Redis: ${base.toFixed(0)} jobs/s`;
    report.add('W37', text, { [name]: rate, redis: base, [`${name}Ratio`]: rate / base });
  }
  const [first, last] = [one.mib[0]!, one.mib.at(-1)!];
  const text = `worker and heartbeat: ${first.toFixed(1)} MiB after ${jobs} jobs, ${last.toFixed(1)} MiB after ${ROUNDS * jobs}`;
  report.add('W37', text, { memoryRatio: last / first });
}
