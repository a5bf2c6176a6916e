/** Goal: Active Job behaves on Gearmesh as Rails documents it, with one count of attempts. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RealCluster } from '../../support/real-cluster.js';
import { REQUIRED } from '../../support/required.js';
import { Application, install, LACKS_RUBY, outputOf } from './application.js';
import { eventually } from './eventually.js';

const HOUR = 3_600_000;
let cluster: RealCluster;

describe.skipIf(!REQUIRED && LACKS_RUBY)('Active Job', () => {
  beforeAll(async () => {
    cluster = await RealCluster.start({ nodes: 1 });
    await install(cluster);
  });
  afterAll(() => cluster?.remove());

  it('retries the same job, and fails it where a retry by hand begins anew', async (test) => {
    const app = new Application(cluster, test);
    const ids = await app.eval(`
      steps = { a: %w[busy busy fine], b: %w[busy], c: %w[bug], d: %w[gone], e: %w[slow], f: %w[rename] }
      puts(steps.map { |name, list| TaskJob.perform_later(name.to_s, *list).provider_job_id })`);
    app.work();
    const busy = ' TaskJob::Busy';
    await eventually(() => app.histories()).toEqual([
      `succeeded 3${busy.repeat(2)}`,
      `failed 3${busy.repeat(3)}`,
      'failed 1 ArgumentError',
      'succeeded 1',
      'scheduled 1 TaskJob::Slow',
      'succeeded 2 RETRY_JOB',
    ]);
    expect(app.journal.sort().join()).toBe('a 1,a 2,a 3,b 1,b 2,b 3,c 1,d 1,e 1,f 1,f again 2');
    const jobs = await app.jobs();
    expect(jobs.map(({ id }) => id)).toEqual(ids.trim().split('\n'));
    expect(jobs[2]).toMatchObject({ metadata: { class: 'TaskJob' }, error: { message: 'c has a bug' } });
    expect(jobs[2]!.attempts[0]!.error!.stack).toContain('app/jobs/task_job.rb');

    await app.client.retry(jobs[1]!.id);
    await eventually(() => app.journal.slice(11)).toEqual(['b 1', 'b 2', 'b 3']);
    await eventually(async () => (await app.histories())[1]).toBe(`failed 3${busy.repeat(3)}`);
  });

  it('follows queues, priorities and times, and resets the state of Rails between jobs', {
    tags: 'long/ruby',
  }, async (test) => {
    const app = new Application(cluster, test);
    const before = Date.now();
    await app.eval(`
      TaskJob.set(wait: 1.hour).perform_later("later")
      TaskJob.set(queue: "other").perform_later("other")
      { low: 10, none: nil, high: -1, zero: 0 }.each { |name, priority| TaskJob.set(priority:).perform_later(name.to_s, "user") }
      TaskJob.set(queue: "first", priority: 5).perform_later("first")`);
    app.work('--threads', '1', '--queue', 'first,default');
    await eventually(async () => (await app.histories()).slice(2)).toEqual(Array(5).fill('succeeded 1'));
    expect(app.journal).toEqual(['first 1', 'high 1', 'none 1', 'zero 1', 'low 1']);
    const [later, other] = await app.jobs();
    expect([later!.state, other!.state]).toEqual(['scheduled', 'queued']);
    expect(later!.dueAt!.getTime()).toBeGreaterThanOrEqual(before + HOUR);
    expect(later!.dueAt!.getTime()).toBeLessThanOrEqual(Date.now() + HOUR);
  });

  it('submits a job only when its transaction commits', async (test) => {
    const app = new Application(cluster, test);
    const output = await app.eval(`
      def all(*jobs) = ActiveJob.respond_to?(:perform_all_later) ? ActiveJob.perform_all_later(jobs) : jobs.each(&:enqueue)
      Order.transaction { TaskJob.perform_later("undone"); all(TaskJob.new("undone in bulk")); raise ActiveRecord::Rollback }
      Order.transaction do
        Order.transaction(requires_new: true) { TaskJob.perform_later("released savepoint") }
        raise ActiveRecord::Rollback
      end
      Order.transaction do
        Order.transaction(requires_new: true) { TaskJob.perform_later("savepoint"); raise ActiveRecord::Rollback }
        puts TaskJob.perform_later("committed").provider_job_id
        OrderMailer.confirm(Order.create!).deliver_later
        Gearmesh.submit("marker")
      end
      Order.after_commit { raise "callback" }
      Order.transaction { Order.create!; TaskJob.perform_later("after an error") } rescue nil`);
    const jobs = await app.jobs();
    expect(jobs.map((job) => job.function)).toEqual(['marker', 'default', 'mail', 'default']);
    expect(output.trim()).toBe(jobs[1]!.id);
    await app.work().printed('runs default, limited, mail of the namespace');
    await eventually(async () => (await app.histories()).slice(1)).toEqual(Array(3).fill('succeeded 1'));
    expect(app.journal.sort()).toEqual(['after an error 1', 'committed 1']);
    expect(readFileSync(join(app.state, 'ada@example.com'), 'utf8')).toContain('Subject: Order 1');
  });

  it('submits many jobs and large ones, and runs each once', { tags: 'long/ruby' }, async (test) => {
    const app = new Application(cluster, test);
    const output = await app.eval(`
      jobs = Array.new(1100) { |n| TaskJob.new("ü#{n}", n == 7 ? "x" * 600_000 : "") }
      jobs.last.scheduled_at = 1.hour.from_now
      ActiveJob.respond_to?(:perform_all_later) ? ActiveJob.perform_all_later(jobs) : TaskJob.queue_adapter.enqueue_all(jobs)
      puts jobs.map(&:provider_job_id)`);
    expect((await app.jobs()).map(({ id }) => id)).toEqual(output.trim().split('\n'));
    const worker = app.work('--threads', '10');
    await eventually(() => app.journal.length).toBe(1_099);
    worker.child.kill('SIGTERM');
    await outputOf(worker);
    expect(new Set(app.journal)).toEqual(new Set(Array.from({ length: 1_099 }, (_, n) => `ü${n} 1`)));
    expect(await app.histories()).toEqual([...Array(1_099).fill('succeeded 1'), 'scheduled 0']);
  });

  it('keeps a job for a worker that knows its class, and reloads code in development', {
    tags: 'long/ruby',
  }, async (test) => {
    const app = new Application(cluster, test);
    app.environment.RELOAD = '1';
    await app.eval('class NewJob < TaskJob; end; NewJob.perform_later("new")');
    await app.client.submit('default', { no: 'Active Job' });
    await app.work().printed('this worker has no Active Job named NewJob');
    const file = join(app.folder, 'app/jobs/new_job.rb');
    writeFileSync(file, 'class NewJob < TaskJob; end');
    test.onTestFinished(() => rmSync(file));
    await eventually(() => app.histories()).toEqual(['succeeded 1', 'failed 1 INVALID_INPUT']);
  });

  it('interrupts a job after its run timeout', { tags: 'long/ruby' }, async (test) => {
    const app = new Application(cluster, test);
    await app.eval('LimitedJob.perform_later("acme", "block", "fine")');
    app.work('--threads', '1');
    await eventually(() => app.histories()).toEqual(['succeeded 2 TIMEOUT']);
    expect((await app.jobs())[0]).toMatchObject({ key: 'acme', function: 'limited' });
  });

  it('refuses to work without a namespace, or with too few connections to the database', {
    tags: 'long/ruby',
  }, async (test) => {
    const app = new Application(cluster, test);
    app.environment.POOL = '5';
    expect(await app.work('--threads', '6').ended).toEqual({
      code: 2,
      output: expect.stringContaining('has 5 connections for 6 threads'),
    });
    app.environment.GEARMESH_NAMESPACE = undefined;
    await expect(app.eval('TaskJob.perform_later("a")')).rejects.toThrow('set GEARMESH_NAMESPACE');
    await expect(outputOf(app.work())).rejects.toThrow(/exit code 2: .*set GEARMESH_NAMESPACE/s);
  });
});
