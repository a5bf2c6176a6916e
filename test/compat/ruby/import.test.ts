/** Goal: the guide for a move from Sidekiq works as written, and its import loses no job and doubles none. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RealCluster } from '../../support/real-cluster.js';
import { REQUIRED } from '../../support/required.js';
import { ROOT } from '../../support/root.js';
import { codeBlocks, outputPattern, shellCommands } from '../../support/shell-examples.js';
import { Application, install, LACKS_RUBY, outputOf } from './application.js';
import { eventually } from './eventually.js';

const GUIDE = readFileSync(join(ROOT, 'docs/using/from-sidekiq.md'), 'utf8');

/** Queued, scheduled and retrying jobs, of which two belong to a plain class of Sidekiq. */
const BACKLOG = `
  require "./lib/plain_worker"
  PlainWorker.perform_async("plain", "fine")
  520.times { |n| TaskJob.perform_later(n.to_s) }
  TaskJob.set(queue: "mail", priority: -1, wait_until: Time.utc(2040)).perform_later("scheduled")
  PlainWorker.perform_at(Time.utc(2039), "plain later")
  TaskJob.set(queue: "again").perform_later("retrying")
  Sidekiq.redis { |db| db.zadd("retry", Time.utc(2041).to_f, db.rpop("queue:again")) }`;

let cluster: RealCluster;

describe.skipIf(!REQUIRED && LACKS_RUBY)('a move from Sidekiq', () => {
  beforeAll(async () => {
    cluster = await RealCluster.start({ nodes: 1 });
    await install(cluster);
  });
  afterAll(() => cluster?.remove());

  it('imports each waiting job once, also after an interruption', { tags: 'long/ruby' }, async (test) => {
    const app = new Application(cluster, test);
    await app.startRedis();
    app.environment.ADAPTER = 'sidekiq';
    await app.eval(BACKLOG);
    app.environment.ADAPTER = 'gearmesh';
    const importWith = (code: string) => {
      writeFileSync(join(app.state, 'boot.rb'), `require "./config/environment"\n${code}`);
      return app.exec('gearmesh-import-sidekiq', '--require', join(app.state, 'boot.rb')).ended;
    };

    const dying = `Gearmesh::Client.prepend(Module.new { def submit_all(...) = super.then { Process.kill("KILL", $$) } })`;
    expect((await importWith(dying)).code).toBeNull();
    const worker = app.work('--threads', '1', '--queue', 'default');
    await eventually(() => app.histories()).toEqual(Array(499).fill('succeeded 1'));

    const first = await importWith('require "./lib/plain_worker"');
    expect(first.code).toBe(1);
    expect(first.output).toContain('2 jobs stay, because PlainWorker is no Active Job');
    expect(first.output).toContain('2 waiting jobs and 0 dead jobs are left');
    const second = await importWith('class PlainWorker < TaskJob; end');
    expect(second).toEqual({ code: 0, output: expect.stringContaining('0 waiting jobs') });

    await worker.printed('no Active Job named PlainWorker');
    const names = Array.from({ length: 520 }, (_, n) => `${n}`);
    await eventually(() => app.journal.sort()).toEqual(names.map((name) => `${name} 1`).sort());
    const jobs = await app.jobs();
    const imported = jobs.map(({ payload }) => JSON.parse(Buffer.from(payload).toString()).arguments[0]);
    expect(imported).toEqual([...names, 'scheduled', 'retrying', 'plain', 'plain later']);
    expect(jobs.slice(520)).toMatchObject([
      { function: 'mail', priority: 'high', dueAt: new Date('2040-01-01Z') },
      { function: 'again', dueAt: new Date('2041-01-01Z') },
      { function: 'default', metadata: { class: 'PlainWorker' } },
      { function: 'default', metadata: { class: 'PlainWorker' }, dueAt: new Date('2039-01-01Z') },
    ]);
  });

  it('leaves Redis as it is while Sidekiq runs, and keeps what the cluster does not store', {
    tags: 'long/ruby',
  }, async (test) => {
    const app = new Application(cluster, test);
    await app.startRedis();
    app.environment.ADAPTER = 'sidekiq';
    const sidekiq = app.sidekiq('--queue', 'unused');
    await app.eval(`
      require "sidekiq/api"
      ["x" * 300, "good"].each { |queue| TaskJob.set(queue:).perform_later("a") }
      Sidekiq.redis { |db| db.lpush("queue:good", "no JSON") }
      sleep(0.05) while Sidekiq::ProcessSet.new.none?`);
    const run = () => app.exec('gearmesh-import-sidekiq').ended;
    expect(await run()).toEqual({
      code: 2,
      output: expect.stringContaining('stop all processes of Sidekiq'),
    });
    sidekiq.child.kill('SIGTERM');
    await sidekiq.ended;
    const { GEARMESH_URL } = app.environment;
    app.environment.GEARMESH_URL = `${app.environment.REDIS_URL!.replace('redis', 'gearmesh')}?timeout=1`;
    expect(await run()).toEqual({ code: 1, output: expect.stringContaining('UNAVAILABLE') });
    app.environment.GEARMESH_URL = GEARMESH_URL;
    expect(await run()).toEqual({ code: 1, output: expect.stringContaining('2 waiting jobs') });
    expect(await app.jobs()).toMatchObject([{ function: 'good' }]);
  });

  it('runs the examples of the guide', async (test) => {
    const app = new Application(cluster, test);
    await app.startRedis();
    const blocks = codeBlocks(GUIDE, 'ruby').map((code) => ({ code, file: /^# (\S+)/.exec(code)![1]! }));
    const files = blocks.filter(({ file }) => /^(app|config\/initializers)\//.test(file));
    for (const { file, code } of files) {
      mkdirSync(dirname(join(app.folder, file)), { recursive: true });
      writeFileSync(join(app.folder, file), code);
    }
    const blockOf = (name: string): string => blocks.find(({ file }) => file === name)!.code;
    const environment = join(app.folder, 'config/environments/production.rb');
    mkdirSync(dirname(environment));
    writeFileSync(environment, `Rails.application.configure do\n${blockOf('config/application.rb')}\nend`);
    app.environment.ADAPTER = 'inline';
    await app.eval(
      'ActiveJob::Base.queue_adapter = :sidekiq; 3.times { InvoiceJob.perform_later(Order.create!) }',
    );

    const [command, ...shown] = codeBlocks(GUIDE, 'console')[0]!.trim().split('\n');
    const printed = await outputOf(app.exec(...command!.replace('$ bundle exec ', '').split(' ')));
    expect(printed.trim()).toMatch(outputPattern(shown));
    await app.eval(blockOf('bin/rails'));
    const work = shellCommands(GUIDE).find((line) => line.startsWith('bundle exec '))!;
    app.exec(...work.split(' ').slice(2));
    const count = await app.client.run('orders.count', { after: 1 }).result;
    expect(await count.json()).toEqual({ count: 3 });
    await eventually(async () => (await app.jobs()).map((job) => `${job.function} ${job.state}`)).toEqual([
      ...Array(4).fill('billing succeeded'),
      'image.resize queued',
      'orders.count succeeded',
    ]);
  });
});
