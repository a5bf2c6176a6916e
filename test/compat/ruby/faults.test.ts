// @module-tag long/ruby
/** Goal: the failure paths of Gearmesh and of Sidekiq differ as docs/using/from-sidekiq.md states, and Gearmesh loses no job. */
import { execFileSync } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, it, type TestContext } from 'vitest';
import { RealCluster, until, WAIT_MS } from '../../support/real-cluster.js';
import { REQUIRED } from '../../support/required.js';
import { Application, install, LACKS_RUBY, outputOf } from './application.js';
import { eventually } from './eventually.js';

let cluster: RealCluster;

function withGearmesh(test: TestContext): Application {
  const app = new Application(cluster, test);
  app.environment.GEARMESH_URL += '&lease=4';
  return app;
}

async function withSidekiq(test: TestContext) {
  const app = new Application(cluster, test);
  app.environment.ADAPTER = 'sidekiq';
  const redis = await app.startRedis('--appendonly', 'yes', '--appendfsync', 'always');
  const count = (...command: string[]): number =>
    Number(execFileSync('redis-cli', ['-u', app.environment.REDIS_URL!, ...command], { encoding: 'utf8' }));
  const stored = () => ({
    queued: count('llen', 'queue:default'),
    scheduled: count('zcard', 'schedule'),
    retrying: count('zcard', 'retry'),
  });
  return { app, redis, stored };
}

describe.skipIf(!REQUIRED && LACKS_RUBY)('Rails with faults', () => {
  beforeAll(async () => {
    cluster = await RealCluster.start({ nodes: 3 });
    await install(cluster);
  });
  afterAll(() => cluster?.remove());

  it('an exception: retry_on and discard_on act alike, and only Sidekiq retries other errors', async (test) => {
    const [ours, theirs] = [withGearmesh(test), await withSidekiq(test)];
    const jobs =
      '[%w[a busy busy fine], %w[b busy], %w[c bug], %w[d gone]].each { TaskJob.perform_later(*_1) }';
    await Promise.all([ours.eval(jobs), theirs.app.eval(jobs)]);
    ours.work();
    theirs.app.sidekiq();
    await eventually(theirs.stored).toEqual({ queued: 0, scheduled: 0, retrying: 2 });
    await eventually(async () => (await ours.jobs()).map(({ state }) => state)).toEqual([
      'succeeded',
      'failed',
      'failed',
      'succeeded',
    ]);
    await theirs.app.noted(...ours.journal);
    expect(ours.journal.sort()).toEqual([...new Set(theirs.app.journal)].sort());
  });

  it('a killed worker: Sidekiq loses the job, and Gearmesh runs it again', async (test) => {
    const [ours, theirs] = [withGearmesh(test), await withSidekiq(test)];
    await Promise.all(
      [ours, theirs.app].map((app) => app.eval('TaskJob.perform_later("a", "kill", "fine")')),
    );
    await Promise.all([ours.work().ended, theirs.app.sidekiq().ended]);
    await theirs.app.eval('TaskJob.perform_later("next")');
    ours.work();
    theirs.app.sidekiq();
    await theirs.app.noted('next 1');
    expect(theirs.app.journal).toEqual(['a 1', 'next 1']);
    expect(theirs.stored()).toEqual({ queued: 0, scheduled: 0, retrying: 0 });
    await eventually(() => ours.histories()).toEqual(['succeeded 2 LEASE_LOST']);
    expect(ours.journal).toEqual(['a 1', 'a 2']);
  });

  it('a deployment: both return an unfinished job, without counting its attempt', async (test) => {
    const [ours, theirs] = [withGearmesh(test), await withSidekiq(test)];
    const deploy = async (app: Application, start: () => ReturnType<Application['work']>) => {
      await app.eval('TaskJob.perform_later("a", "block")');
      const old = start();
      await app.noted('a 1');
      old.child.kill('SIGTSTP');
      old.child.kill('SIGTERM');
      await outputOf(old);
      app.unblock();
      start();
      await eventually(() => app.journal).toEqual(['a 1', 'a 1']);
    };
    await deploy(ours, () => ours.work('--stop-timeout', '1'));
    // Within so short a timeout, an idle thread of Sidekiq could take the returned job and end with it.
    await deploy(theirs.app, () => theirs.app.sidekiq('--timeout', '1', '--concurrency', '1'));
    await eventually(() => ours.histories()).toEqual(['succeeded 1']);
  });

  it('a rolled-back transaction: only Sidekiq before Rails 7.2 keeps the job', async (test) => {
    const [ours, theirs] = [withGearmesh(test), await withSidekiq(test)];
    const undone =
      'Order.transaction { TaskJob.perform_later("a"); raise ActiveRecord::Rollback }; puts Rails.version';
    const [version] = await Promise.all([ours.eval(undone), theirs.app.eval(undone)]);
    expect(await ours.jobs()).toEqual([]);
    expect(theirs.stored().queued).toBe(Number.parseFloat(version) < 7.2 ? 1 : 0);
  });

  it('a lost Redis: Sidekiq accepts no job until it is back', async (test) => {
    const { app, redis } = await withSidekiq(test);
    await app.eval('TaskJob.perform_later("before")');
    redis.server.child.kill('SIGKILL');
    await redis.server.ended;
    await expect(app.eval('TaskJob.perform_later("during")')).rejects.toThrow('CannotConnectError');
    await redis.again();
    app.sidekiq();
    await eventually(() => app.journal).toEqual(['before 1']);
  });

  it.for(['SIGKILL', 'SIGSTOP'] as const)(
    'a lost leader (%s): each job is accepted, and runs once',
    async (signal, test) => {
      const app = new Application(cluster, test);
      const leader = await cluster.leader();
      const other = cluster.nodes.find((node) => node !== leader)!;
      // With two of the three addresses, and three workers, most runs have a worker at the leader. The submitter always begins there.
      app.environment.GEARMESH_URL = `gearmesh://${leader.http},${other.http}?timeout=60`;
      await app.eval('TaskJob.perform_later("long", "block")');
      await Promise.all([1, 2, 3].map(() => app.work().printed('runs default')));
      const submitter = app.eval(`
      Array.prepend(Module.new { def shuffle(**) = self })
      TaskJob.perform_later((count = count.to_i + 1).to_s) until File.exist?("#{ENV["STATE"]}/gate")
      print count`);
      await app.noted('long 1', '50 1');
      leader.signal(signal);
      const seen = app.journal.length;
      await until(WAIT_MS, () => app.journal.length > seen + 200);
      app.unblock();
      const count = Number(await submitter);
      await leader.end('SIGKILL');
      leader.start();
      await cluster.ready();
      const states = async () => (await app.jobs()).map(({ state }) => state);
      await eventually(states).toEqual(Array(count + 1).fill('succeeded'));
      const names = app.journal.map((line) => line.split(' ')[0]);
      expect([names.length, new Set(names).size]).toEqual([count + 1, count + 1]);
    },
  );

  it('a job that kills its workers fails without its neighbours', async (test) => {
    const app = withGearmesh(test);
    await app.eval(`
      4.times { TaskJob.perform_later("neighbour", "block") }
      TaskJob.perform_later("poison", "kill")`);
    const hasFailed = async () => (await app.jobs()).at(-1)!.state === 'failed';
    let worker = app.work();
    // The neighbours stay in their threads until each has died with the poison job twice.
    await until(4 * WAIT_MS, async () => {
      if (worker.child.signalCode !== null) worker = app.work();
      if (app.journal.includes('neighbour 3')) app.unblock();
      return hasFailed();
    });
    await eventually(async () =>
      (await app.jobs()).map(({ state, error }) => (state === 'failed' ? error!.code : state)),
    ).toEqual([...Array(4).fill('succeeded'), 'TOO_MANY_CRASHES']);
    expect(app.journal.filter((line) => line.startsWith('poison')).length).toBeLessThanOrEqual(5);
  });

  it('a rejected outcome does not stop the worker', async (test) => {
    const app = new Application(cluster, test);
    const { jobId } = await app.client.submit('block', 'a');
    const worker = app.workPlain('--threads', '1');
    await app.noted('a starts');
    worker.child.kill('SIGSTOP');
    await app.client.cancel(jobId, { graceMs: 1 });
    await eventually(() => app.histories()).toEqual(['cancelled 1 CANCELLED']);
    for (const name of 'bc') await app.client.submit('note', name);
    app.unblock();
    worker.child.kill('SIGCONT');
    await eventually(() => app.histories()).toEqual(['cancelled 1 CANCELLED', 'succeeded 1', 'succeeded 1']);
  });
});
