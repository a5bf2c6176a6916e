/**
 * Goal: generated jobs have the same runs, events, callbacks and failures on Gearmesh as on Redis, in Laravel and in Messenger.
 * docs/using/php-workers.md lists the differences.
 *
 * @module-tag long
 */
import { spawn, spawnSync } from 'node:child_process';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, type TestContext } from 'vitest';
import { SeededRandom } from '../../simulator/random.js';
import { isListening } from '../../support/listening.js';
import { installApplication, PHP, PHP_MISSING } from '../../support/php.js';
import { freePorts } from '../../support/ports.js';
import { RealCluster, until, WAIT_MS } from '../../support/real-cluster.js';
import { releases, unpackProgram } from '../../support/releases/recorded.js';
import { REQUIRED } from '../../support/required.js';
import { byTier, seeds } from '../../support/tier.js';
import { Application } from './application.js';
import { type Kind, type LaravelPlan, laravelPlan, messengerPlan, type Plan } from './generate.js';

const HAS_EXTENSION = spawnSync(PHP[0], ['-r', 'new Redis();']).status === 0;
/** With another PHP than that of the system, Laravel can use Predis. */
const HAS_REDIS =
  spawnSync('redis-server', ['--version']).status === 0 && (HAS_EXTENSION || PHP[0] !== 'php');
/** Exit code of a worker that an observer has ended. */
const DRAINED = 42;

/** The lines of each job, chain and batch. */
type Lines = Record<string, string[]>;

let present: RealCluster;
let oldest: RealCluster;
let redis: { port: number; stop(): void };

/** Every second seed runs on the oldest nodes that the package supports. */
const open = (seed: number, entry: string, test: TestContext) =>
  Application.open(seed % 2 === 1 ? present : oldest, join(present.directory, entry), test);

/** Replaces each worker that ends, as a supervisor does. */
async function drain(app: Application, ...work: string[]): Promise<void> {
  let deaths = 0;
  while (deaths < 100) {
    const { code } = await app.start(...work).ended;
    if (code === DRAINED) return;
    // While a job waits for a lock, the speed of the machine decides how many workers reach `--max-jobs` and exit with 0.
    if (code !== 0) deaths++;
  }
  throw new Error('the workers keep dying');
}

/** Groups the journal by job, because the drivers may order the retries of different jobs differently. */
function recordOf(journal: readonly string[], { waiting }: Plan): Lines {
  const record: Lines = {};
  // The children of a job have its name and a random suffix.
  const children = new Map<string, string>();
  for (const line of journal) {
    const [, name = '', rest] = /^([^: ]+):? ?(.*)$/.exec(line)!;
    const [parent, suffix] = name.split('.');
    const earlier = [...children.values()].filter((child) => child.startsWith(`${parent}.`));
    if (suffix !== undefined && !children.has(name)) children.set(name, `${parent}.${earlier.length}`);
    const key = children.get(name) ?? name;
    record[key] = [...(record[key] ?? []), rest || 'runs'];
  }
  // How often `finally` is called depends on the order of the retries.
  for (const name of Object.keys(record).filter((one) => one.startsWith('batch')))
    record[name] = [...new Set(record[name])].sort();
  // A retry waits behind the jobs of its queue, so those begin in their order, and none of them begins twice before.
  const starts = journal.flatMap((line) => {
    const [, name = '', queue] = /^(\S+): (?:JobProcessing|Received) .* in (\w+)/.exec(line) ?? [];
    return waiting.includes(name) ? [{ name, queue, isLaravel: line.includes('JobProcessing') }] : [];
  });
  const firsts = starts.filter(({ name }, at) => starts.findIndex((one) => one.name === name) === at);
  record.order = firsts.map(({ name }) => name);
  // Messenger's transport for Redis delivers the message of a dead worker first.
  record.overtaking = starts
    .filter(({ isLaravel }) => isLaravel)
    .filter(
      (start, at) =>
        !firsts.includes(start) &&
        starts.slice(at).some((one) => firsts.includes(one) && one.queue === start.queue),
    )
    .map(({ name }) => name);
  return record;
}

const STORED = `
  foreach (DB::table('failed_jobs')->get() as $row)
    Script::note(LaravelObserver::nameIn($row->payload) . ": in failed_jobs from $row->queue with " . strtok($row->exception, ': '));
  foreach (DB::table('job_batches')->get() as $row)
    Script::note("$row->name: $row->pending_jobs of $row->total_jobs pending" . ($row->cancelled_at ? ', cancelled' : ''));`;

/** Retries each job of `failed_jobs` with Laravel, with Gearmesh, or with both. */
async function retryAnywhere(app: Application, seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const rows = await app.eval(`echo DB::table('failed_jobs')->pluck('uuid')`);
  const failed = (await app.jobs()).filter(
    (job) => job.state === 'failed' && rows.includes(job.metadata.uuid!),
  );
  const places = failed.map((job) => ({ ...job, place: random.pick(['laravel', 'gearmesh', 'both']) }));
  for (const { id, place } of places) if (place !== 'laravel') await app.client.retry(id);
  const uuids = places.flatMap(({ place, metadata }) => (place === 'gearmesh' ? [] : [metadata.uuid!]));
  if (uuids.length > 0) await app.run('queue:retry', ...uuids);
  // This must find nothing.
  for (const { id, place } of places) if (place === 'laravel') await app.client.retry(id).catch(() => {});
}

async function runLaravel(app: Application, driver: string, plan: LaravelPlan, seed: number, kind: Kind) {
  const connection = { ...plan.connection, driver, url: app.environment.GEARMESH_URL };
  Object.assign(app.environment, {
    OBSERVE: '1',
    REDIS_PORT: `${redis.port}`,
    QUEUE_CONNECTION: 'main',
    CONNECTIONS: JSON.stringify({ main: connection }),
  });
  // Without delays and deaths, one worker must not find its queues empty before the end.
  const work = () =>
    kind === 'calm' ? app.start(...plan.work, '--stop-when-empty').ended : drain(app, ...plan.work);
  await app.eval(plan.code);
  await work();
  await app.eval(STORED);
  if (kind === 'calm') {
    await (driver === 'redis' ? app.run('queue:retry', 'all') : retryAnywhere(app, seed));
    await work();
    await app.eval(STORED);
  }
  // Laravel's events of a timeout need a worker that is not killed.
  const isKnown = (line: string): boolean => plan.outlasting.some((name) => line.startsWith(`${name}: Job`));
  const journal = app.journal.filter((line) => !isKnown(line));
  // On its last try, such a job fails as that of a dead worker does.
  return recordOf(
    kind === 'blocked'
      ? journal.map((line) => line.replace('TimeoutExceeded', 'MaxAttemptsExceeded'))
      : journal,
    plan,
  );
}

async function compareLaravel(seed: number, kind: Kind, test: TestContext) {
  // With Predis, a batch has no transaction.
  const plan = laravelPlan(seed, kind, HAS_EXTENSION);
  const [gearmesh, judge] = await Promise.all(
    ['gearmesh', 'redis'].map(async (driver) =>
      runLaravel(await open(seed, 'app/artisan.php', test), driver, plan, seed, kind),
    ),
  );
  return { gearmesh: gearmesh!, judge: judge!, plan };
}

async function runMessenger(app: Application, isRedis: boolean, plan: Plan, seed: number): Promise<Lines> {
  const [nodes, namespace] = app.environment.GEARMESH_URL!.split('?');
  Object.assign(app.environment, {
    OBSERVE: '1',
    DSN: isRedis ? `redis://127.0.0.1:${redis.port}/${basename(app.environment.STATE!)}` : `${nodes}/queue`,
    DSN_OPTIONS: isRedis ? 'delete_after_ack=true' : `${namespace}&block_for=${seed % 3 === 0 ? 1 : 0}`,
  });
  await app.eval(plan.code);
  await drain(app, ...plan.work, 'first', 'second');
  // A worker of the failure transport retries its messages by hand.
  const failed = app.journal.filter((line) => /: Failed .*\(end\)$/.test(line)).length;
  await app.eval(`for ($i = 0; $i < ${failed}; $i++) Script::note('lost: sent')`);
  await drain(app, ...plan.work, 'first', 'second', 'lost');
  expect((await app.jobs()).filter(({ finishedAt }) => finishedAt === undefined)).toEqual([]);
  return recordOf(app.journal, plan);
}

describe.skipIf(!REQUIRED && (PHP_MISSING !== null || !HAS_REDIS))('compared with Redis', () => {
  beforeAll(async () => {
    const flags = ['--retry-initial-backoff-ms', '10'];
    present = await RealCluster.start({ nodes: 1, flags });
    const program = unpackProgram(releases().at(-1)!, join(present.directory, 'released'));
    const [port] = (await freePorts(1)) as [number];
    const server = spawn('redis-server', ['--bind', '127.0.0.1', '--port', `${port}`, '--save', ''], {
      cwd: present.directory,
      stdio: 'ignore',
    });
    redis = { port, stop: () => server.kill('SIGKILL') };
    oldest = await RealCluster.start({ nodes: 1, flags, program });
    await installApplication(join(present.directory, 'app'));
    await until(WAIT_MS, () => isListening(port));
  });
  afterAll(async () => {
    redis?.stop();
    await oldest?.remove();
    await present?.remove();
  });

  const cases = (kind: Kind, count: number, more: number) =>
    seeds(count, more).map((seed) => [kind, seed] as const);

  it.concurrent.for([
    ...cases('blocked', 1, 6),
    ...cases('rough', byTier(1, 2), 20),
    ...cases('calm', byTier(1, 2), 30),
  ])('Laravel, %s jobs of seed %i', async ([kind, seed], test) => {
    const { gearmesh, judge, plan } = await compareLaravel(seed, kind, test);
    test.expect(Object.values(judge).flat()).toContain('runs');
    test.expect(gearmesh, plan.code).toEqual(judge);
  });

  it.runIf(HAS_EXTENSION).concurrent.for(seeds(byTier(1, 2), 20))(
    'Messenger, seed %i',
    async (seed, test) => {
      const plan = messengerPlan(seed);
      const [gearmesh, judge] = await Promise.all(
        [false, true].map(async (isRedis) =>
          runMessenger(await open(seed, 'app/console.php', test), isRedis, plan, seed),
        ),
      );
      test.expect(Object.values(judge!).flat()).toContain('runs');
      test.expect(gearmesh, plan.code).toEqual(judge);
    },
  );
});
