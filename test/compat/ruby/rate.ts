/**
 * Measures how fast one process with 10 threads runs a backlog of empty Active Jobs: on Gearmesh, and on Sidekiq with
 * `appendfsync always`. The systems take turns. Usage, on Linux: node dist/test/compat/ruby/rate.js [NODES] [TURNS] [JOBS]
 */
import { readFileSync } from 'node:fs';
import { RealCluster, until, WAIT_MS } from '../../support/real-cluster.js';
import { Application, install } from './application.js';

const [nodes = 3, turns = 5, jobs = 20_000] = process.argv.slice(2).map(Number);
/** Length of the unit in which /proc counts CPU time. */
const TICK_US = 10_000;

/** CPU time of the processes so far, in µs. */
function cpuOf(pids: readonly number[]): number {
  const ticks = pids.flatMap((pid) =>
    readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]!.split(' ').slice(11, 13),
  );
  return ticks.reduce((sum, count) => sum + Number(count), 0) * TICK_US;
}

/** Returns jobs per second, and the CPU time of the worker and of the servers for each job, in µs. */
async function measure(cluster: RealCluster, system: string): Promise<number[]> {
  const cleanUps: (() => Promise<void>)[] = [];
  const app = new Application(cluster, { onTestFailed() {}, onTestFinished: (one) => cleanUps.push(one) });
  try {
    app.environment.ADAPTER = system;
    app.environment.RAILS_MAX_THREADS = '10';
    const redis =
      system === 'sidekiq' && (await app.startRedis('--appendonly', 'yes', '--appendfsync', 'always'));
    const servers = redis ? [redis.server.child.pid!] : cluster.nodes.map(({ pid }) => pid);
    await app.eval(`
      jobs = Array.new(${jobs}) { EmptyJob.new(${jobs}) }
      EmptyJob.queue_adapter.respond_to?(:enqueue_all) ? EmptyJob.queue_adapter.enqueue_all(jobs) : jobs.each(&:enqueue)`);
    const before = cpuOf(servers);
    if (redis) app.sidekiq('--concurrency', '10');
    else app.work('--threads', '10');
    await until(WAIT_MS, () => app.journal.length > 0);
    const [seconds, workerSeconds] = app.journal[0]!.split(' ').map(Number);
    return [jobs / seconds!, (workerSeconds! * 1e6) / jobs, (cpuOf(servers) - before) / jobs];
  } finally {
    for (const cleanUp of cleanUps) await cleanUp();
  }
}

const line = (name: string, [rate, worker, servers]: readonly number[]): string =>
  `${name}: ${rate!.toFixed(0)} jobs/s; CPU time for each job: worker ${worker!.toFixed(0)} µs, servers ${servers!.toFixed(0)} µs`;

const cluster = await RealCluster.start({ nodes });
try {
  await install(cluster);
  const results = new Map<string, number[][]>([
    ['gearmesh', []],
    ['sidekiq', []],
  ]);
  for (let turn = 1; turn <= turns; turn++) {
    for (const [system, rows] of results) {
      rows.push(await measure(cluster, system));
      console.log(line(`${system}, turn ${turn}`, rows.at(-1)!));
    }
  }
  for (const [system, rows] of results) {
    const median = (column: number): number =>
      rows.map((row) => row[column]!).sort((a, b) => a - b)[turns >> 1]!;
    console.log(line(`${system}, medians`, [0, 1, 2].map(median)));
  }
} finally {
  await cluster.remove();
}
