/** Goal: Laravel and Symfony behave as they document, with their own worker commands and the package as Composer installs it. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, type TestContext } from 'vitest';
import { installApplication, PHP_MISSING } from '../../support/php.js';
import { RealCluster, until, WAIT_MS } from '../../support/real-cluster.js';
import { REQUIRED } from '../../support/required.js';
import { Application } from './application.js';

const THROW = `'throw new DomainException("M\\xFCller " . str_repeat("x", 50000))'`;
const BLOCK = `'self::block()'`;
const LARAVEL = {
  name: 'Laravel',
  entry: 'artisan.php',
  work: ['queue:work', '--sleep=0.2', '--tries=3'],
  dispatch: 'dispatch',
  job: 'Task',
};
const SYMFONY = {
  name: 'Symfony',
  entry: 'console.php',
  work: ['messenger:consume', '--sleep=0.2', 'default'],
  dispatch: '$bus->dispatch',
  job: 'Message',
};

let cluster: RealCluster;

const open = ({ entry }: { entry: string }, test: TestContext, nodes = cluster) =>
  Application.open(nodes, join(cluster.directory, 'app', entry), test);
const reaches = (app: Application, ...histories: string[]) =>
  expect.poll(() => app.histories(), { timeout: WAIT_MS, interval: 150 }).toEqual(histories);
const minutesUntil = (time: Date | undefined): number => (time!.getTime() - Date.now()) / 60_000;

describe.skipIf(!REQUIRED && PHP_MISSING)('PHP', () => {
  beforeAll(async () => {
    cluster = await RealCluster.start({ nodes: 1, flags: ['--retry-initial-backoff-ms', '10'] });
    await installApplication(join(cluster.directory, 'app'));
  });
  afterAll(() => cluster?.remove());

  describe.for([LARAVEL, SYMFONY])('$name', (framework) => {
    const { work, job } = framework;
    const dispatch = (...jobs: string[]): string =>
      jobs.map((args) => `${framework.dispatch}(new ${job}(${args}));`).join('');

    it('shows each failed try with class, exception and stack, and retries by hand from the start', async (test) => {
      const app = await open(framework, test);
      await app.eval(
        dispatch(
          `'a', [${THROW}]`,
          `'b', array_fill(0, 4, ${THROW})`,
          `'c', ['//' . str_repeat('x', 3_000_000)]`,
        ),
      );
      app.start(...work);
      await reaches(app, 'succeeded DomainException', `failed${' DomainException'.repeat(3)}`, 'succeeded');
      const { id, metadata, error } = (await app.jobs())[1]!;
      expect(metadata).toMatchObject({ class: `App\\${job}` });
      expect(error!.message).toMatch(new RegExp(`^App\\\\${job}: M.ller x`));
      expect(error!.stack).toContain('App\\Script::run');
      await app.client.retry(id);
      await reaches(app, 'succeeded DomainException', 'succeeded DomainException', 'succeeded');
    });

    it('needs a namespace, from its URL or from the variable', async (test) => {
      const app = await open(framework, test);
      const [url, namespace] = app.environment.GEARMESH_URL!.split('?namespace=');
      app.environment.GEARMESH_URL = url!;
      await expect(app.eval(dispatch(`'a'`))).rejects.toThrow('add ?namespace=');
      app.environment.GEARMESH_NAMESPACE = namespace!;
      await app.eval(dispatch(`'a'`));
      app.start(...work);
      await reaches(app, 'succeeded');
    });

    it('applies keys and debounce, also to a job that is retried', { tags: 'long' }, async (test) => {
      const app = await open(framework, test);
      const options = `['key' => 'acme', 'unique' => 'doc', 'debounce' => '10ms', 'priority' => null]`;
      await app.eval(dispatch(`'old', [], ${options}`, `'new', [${THROW}], ${options}`));
      app.start(...work);
      await reaches(app, 'succeeded DomainException');
      expect([app.journal, (await app.jobs())[0]!.key]).toEqual([['new', 'new'], 'acme']);
      await expect(app.eval(dispatch(`'a', [], ['attempts' => 1]`))).rejects.toThrow('cannot set attempts');
    });

    it('runs a successor that a job dispatches with its own unique key', async (test) => {
      const app = await open(framework, test);
      const next = `new App\\${job}("2", [], $job->options)`;
      const code =
        framework === LARAVEL
          ? `app("queue")->bulk([${next}])`
          : `$GLOBALS["kernel"]->getContainer()->get("bus")->dispatch(${next})`;
      await app.eval(dispatch(`'1', ['${code}'], ['unique' => 'u']`));
      app.start(...work);
      await reaches(app, 'succeeded', 'succeeded');
    });

    it('fails a job that ends each of its workers, and names the cause', { tags: 'long' }, async (test) => {
      const app = await open(framework, test);
      await app.eval(dispatch(`'a', array_fill(0, 9, 'str_repeat("x", 1 << 30)')`));
      for (let left = framework === LARAVEL ? 3 : 5; left > 0; left--) await app.start(...work).ended;
      app.start(...work);
      await reaches(app, expect.stringMatching(/^failed /));
      expect((await app.jobs())[0]!.error!.message).toContain('Before: FATAL_ERROR: Allowed memory size');
    });

    it('extends the lease of a blocked job, also after SIGTERM for all processes', {
      tags: 'long',
    }, async (test) => {
      const app = await open(framework, test);
      app.environment.GEARMESH_URL += '&lease=6';
      await app.eval(dispatch(`'long', [${BLOCK}]`, `'next'`));
      const { child, ended } = app.start(...work);
      await app.noted('long');
      const heartbeat = Number.parseInt(
        readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8'),
        10,
      );
      for (const pid of [child.pid!, heartbeat]) process.kill(pid, 'SIGTERM');
      const { startedAt } = (await app.jobs())[0]!;
      await until(WAIT_MS, () => Date.now() > startedAt!.getTime() + 7_500);
      app.unblock();
      expect((await ended).code).toBe(0);
      expect(await app.histories()).toEqual(['succeeded', 'queued']);
    });

    it('reports the death of a worker without waiting for the lease', async (test) => {
      const app = await open(framework, test);
      app.environment.GEARMESH_URL += '&lease=3600';
      await app.eval(dispatch(`'a', ['posix_kill(getmypid(), 9)', 'str_repeat("x", 1 << 30)']`));
      for (let i = 0; i < 2; i++) await app.start(...work).ended;
      app.start(...work);
      await reaches(app, 'succeeded WORKER_LOST FATAL_ERROR');
      expect((await app.jobs())[0]!.attempts[1]!.error!.message).toContain('Allowed memory size');
    });

    it('kills the worker of a cancelled job, but not because of a forked child', async (test) => {
      const app = await open(framework, test);
      app.environment.GEARMESH_URL += '&lease=9';
      await app.eval(
        dispatch(
          `'forks', ['pcntl_fork() || exit; while (pcntl_waitpid(0, $status) > 0)']`,
          `'a', [${BLOCK}]`,
        ),
      );
      const { ended } = app.start(...work);
      await app.noted('a');
      await app.client.cancel((await app.jobs())[1]!.id, { graceMs: 1 });
      expect((await ended).output).toContain('killing its worker');
      expect(await app.histories()).toEqual(['succeeded', 'cancelled CANCELLED']);
    });

    it('loses no job in a deploy, with a killed worker and a killed leader', {
      tags: 'long',
    }, async (test) => {
      const three = await RealCluster.start();
      test.onTestFinished(() => three.remove());
      const app = await open(framework, test, three);
      // The file cache of Laravel can lose the first `queue:restart`: a worker that finds the new file still empty deletes it.
      if (framework === LARAVEL) await app.eval(`cache()->forever('illuminate:queue:restart', 1)`);
      await app.eval(dispatch(`'held', [${BLOCK}]`));
      const killed = app.start(...work);
      await app.noted('held');
      const old = app.start(...work);
      const producer = app.eval(
        `for ($i = 0; !file_exists(getenv('STATE') . '/stop'); $i++) { ${dispatch('"job $i"')} usleep(20_000); } echo $i`,
      );
      await app.noted('job 5');
      killed.child.kill('SIGKILL');
      await (await three.leader()).end('SIGKILL');
      await app.noted(`job ${app.journal.length + 5}`);
      await app.run(framework === LARAVEL ? 'queue:restart' : 'messenger:stop-workers');
      expect((await old.ended).code).toBe(0);
      app.start(...work);
      await app.eval(`touch(getenv('STATE') . '/stop')`);
      const names = Array.from({ length: Number(await producer) }, (_, i) => `job ${i}`);
      await reaches(app, 'succeeded WORKER_LOST', ...names.map(() => 'succeeded'));
      expect(app.journal.sort()).toEqual(['held', 'held', ...names].sort());
    });
  });

  describe('Laravel', () => {
    const { work } = LARAVEL;

    it('maps release, fail and delete, and `queue:retry` runs a throttled job again', async (test) => {
      const app = await open(LARAVEL, test);
      await app.eval(`
        dispatch(new Task('released', array_fill(0, 3, '$job->release()'), tries: 2));
        dispatch(new Task('by hand', ['$job->fail()'], ['key' => 'k', 'unique' => 'u', 'throttle' => '1h']));
        dispatch(new Task('deleted', ['$job->delete(); throw new Error()']));
        dispatch(new Task('both', ['$job->release(); throw new Error()']));
        Queue::pushRaw('no JSON', 'foreign')`);
      app.start(...work);
      const failed = ['MaxAttemptsExceeded', 'ManuallyFailed'].map(
        (name) => `failed Illuminate\\Queue\\${name}Exception`,
      );
      const first = [...failed, 'failed Error', 'succeeded Error'];
      await reaches(app, ...first, 'queued');
      await expect
        .poll(() => app.eval(`echo DB::table('failed_jobs')->count()`), { timeout: WAIT_MS })
        .toBe('2');
      expect(app.journal.filter((line) => line.startsWith('released'))).toEqual([
        'released',
        'released',
        'released failed',
      ]);
      expect(await app.run('queue:failed')).toContain((await app.jobs())[0]!.metadata.uuid);
      await app.run('queue:retry', 'all');
      await app.run('queue:work', '--once', '--queue=foreign');
      await reaches(app, ...first.slice(2), 'failed ErrorException', 'succeeded', 'succeeded');
      expect((await app.jobs()).filter(({ key }) => key === 'k')).toMatchObject([{ state: 'succeeded' }]);
    });

    it('deletes only the row of a job that is retried in Gearmesh, also if rows have numbers', async (test) => {
      const app = await open(LARAVEL, test);
      app.environment.FAILED_DRIVER = 'database';
      await app.eval(`foreach (['a', 'b'] as $name) dispatch(new Task($name, ['$job->fail()']))`);
      await app.run(...work, '--stop-when-empty');
      await app.client.retry((await app.jobs())[1]!.id);
      await app.run(...work, '--stop-when-empty');
      expect(
        await app.eval(`echo DB::table('failed_jobs')->pluck('payload')->map(LaravelObserver::nameIn(...))`),
      ).toBe('["a"]');
    });

    it('keeps the job of a dead worker or machine for the retry_after of the previous connection', async (test) => {
      const app = await open(LARAVEL, test);
      app.environment.CONNECTIONS = JSON.stringify({ redis: { driver: 'redis', retry_after: 3_600 } });
      app.environment.GEARMESH_URL += '&lease=3';
      await app.eval(`dispatch(new Task('a', [${BLOCK}]))`);
      const { child, ended } = app.start(...work);
      await app.noted('a');
      const leaseEnd = async () => (await app.jobs())[0]!.leaseEndsAt!;
      const { id, namespace, leaseToken, leaseEndsAt: first } = (await app.jobs())[0]!;
      // An extension by the heartbeat keeps the end within its second, so it shows only after the end was moved.
      const path = `/v1/jobs/${id}/extend?namespace=${namespace}&lease=${leaseToken}&for=10m`;
      expect((await fetch(`http://${cluster.nodes[0]!.http}${path}`, { method: 'POST' })).status).toBe(204);
      await until(WAIT_MS, async () => Math.round(minutesUntil(await leaseEnd()) / 10) !== 1);
      const ends = [first, await leaseEnd()];
      child.kill('SIGKILL');
      await ended;
      for (const end of [...ends, (await app.jobs())[0]!.dueAt])
        expect(Math.round(minutesUntil(end) / 10)).toBe(6);
    });

    it('rejects an unknown key of its connection, and options of pushRaw', async (test) => {
      const app = await open(LARAVEL, test);
      await expect(app.eval(`Queue::pushRaw('{}', 'q', ['delay' => 5])`)).rejects.toThrow('no option delay');
      const gearmesh = { driver: 'gearmesh', url: app.environment.GEARMESH_URL, aftercommit: true };
      app.environment.CONNECTIONS = JSON.stringify({ gearmesh });
      await expect(app.eval(`dispatch(new Task('a'))`)).rejects.toThrow('unknown option aftercommit');
    });

    it('takes the options of listeners, mail and notifications, and keeps recipients and channels apart', async (test) => {
      const app = await open(LARAVEL, test);
      await app.eval(`
        class Listener implements Illuminate\\Contracts\\Queue\\ShouldQueue {
          function handle() {}
          function gearmeshOptions($event) { return ['key' => $event->key]; }
        }
        class Letter extends Illuminate\\Mail\\Mailable { function gearmeshOptions() { return ['key' => 'letter']; } }
        class Notice extends Illuminate\\Notifications\\Notification implements Illuminate\\Contracts\\Queue\\ShouldQueue {
          use Illuminate\\Bus\\Queueable;
          function via() { return ['mail', 'sms']; }
          function gearmeshOptions($to, $channel) { return ['key' => "{$to->routes['mail']} $channel", 'unique' => 'u']; }
        }
        app('events')->listen(stdClass::class, Listener::class);
        event((object) ['key' => 'event']);
        (new Letter())->queue(app('queue'));
        foreach (['ann', 'bob', 'ann'] as $name) (new Illuminate\\Notifications\\ChannelManager(app()))
          ->send((new Illuminate\\Notifications\\AnonymousNotifiable())->route('mail', $name), new Notice())`);
      expect((await app.jobs()).map(({ key }) => key).join()).toBe(
        'event,letter,ann mail,ann sms,bob mail,bob sms',
      );
    });

    it('takes no job from a queue that `popUsing` or `queue:pause` leaves out', async (test) => {
      const app = await open(LARAVEL, test);
      const choose = `'Illuminate\\Queue\\Worker::popUsing("default", fn ($pop) => $pop("a") ?? $pop("c"))'`;
      const fill = (script: string) =>
        app.eval(
          `dispatch(new Task(uniqid(), [${script}]))->onQueue('a'); foreach (['b', 'c'] as $q) dispatch(new Task($q))->onQueue($q)`,
        );
      const named = () => app.journal.filter((line) => line.length === 1).join('');
      await fill(choose);
      await app.run(...work, '--queue=a,b,c', '--stop-when-empty');
      expect(named()).toBe('c');
      if (!(await app.run('list')).includes('queue:pause')) return;
      await fill('');
      await app.run('queue:pause', 'gearmesh:b');
      await app.run(...work, '--queue=a,b,c', '--stop-when-empty');
      expect(named()).toBe('cc');
    });

    it('keeps delays and backoff, and counts and clears a queue', async (test) => {
      const app = await open(LARAVEL, test);
      await app.eval(`
        dispatch(new Task('a'))->delay(now()->addHour());
        dispatch(new Task('b', [${THROW}, ${THROW}], backoff: [0, 7200]));
        dispatch(new Task('c', ['$job->release(10800)']));
        Queue::bulk([(new Task('d'))->delay(14400), (new Task('e'))->delay(now()->subHour())])`);
      app.start(...work);
      await reaches(
        app,
        'scheduled',
        'scheduled DomainException DomainException',
        'scheduled',
        'scheduled',
        'succeeded',
      );
      expect((await app.jobs()).slice(0, 4).map(({ dueAt }) => Math.round(minutesUntil(dueAt) / 60))).toEqual(
        [1, 2, 3, 4],
      );
      expect(
        await app.eval(`echo Queue::size(), Queue::delayedSize(), Queue::pendingSize(), Queue::size('new')`),
      ).toBe('4400');
      expect(await app.run('queue:monitor', 'default')).toContain('4');
      expect(await app.run('queue:clear')).toContain('Cleared 4 jobs');
    });

    it('works its queues in order, and waits for all of them with block_for', async (test) => {
      const app = await open(LARAVEL, test);
      app.environment.GEARMESH_URL += '&block_for=600';
      await app.eval(`foreach (['low', '2', 'high'] as $queue) dispatch(new Task($queue))->onQueue($queue)`);
      app.start(...work, '--queue=high,2,low');
      await until(WAIT_MS, async () => (await app.client.queues.get('high')).credits === 1);
      await app.eval(
        `dispatch(new Task('late', ['self::note("from " . $job->job->getQueue())']))->onQueue('high')`,
      );
      await app.noted('from high');
      expect(app.journal).toEqual(['high', '2', 'low', 'late', 'from high']);
    });

    it('runs jobs after a commit, and all jobs of chains and batches despite their unique keys', async (test) => {
      const app = await open(LARAVEL, test);
      const batch = await app.eval(`
        DB::beginTransaction(); dispatch(new Task('never'))->afterCommit(); Queue::bulk([(new Task('never'))->afterCommit()]); DB::rollBack();
        DB::transaction(function () { dispatch(new Task('2'))->afterCommit(); dispatch(new Task('1')); });
        $u = ['unique' => 'u'];
        Bus::chain([new Task('3', [], $u), new Task('7', [], $u), new Task('9')])->dispatch();
        Bus::chain([new Task('4', [], $u), new Task('8')])->dispatch();
        echo Bus::batch([new Task('5', [], $u), new Task('6', [], $u)])->dispatch()->id`);
      await app.run(...work, '--stop-when-empty');
      expect(app.journal.join('')).toBe('123456789');
      expect(await app.eval(`echo Bus::findBatch('${batch}')->progress()`)).toBe('100');
    });

    it('ends a try at its timeout, also in a blocking call', async (test) => {
      const app = await open(LARAVEL, test);
      await app.eval(`
        dispatch(new Task('sleeps', ['sleep(600)', 'sleep(600)'], tries: 2, timeout: 2));
        dispatch(new Task('blocks', [${BLOCK}], timeout: 2, failOnTimeout: true))`);
      const workers = Array.from({ length: 4 }, () => app.start(...work));
      await Promise.all([app.noted('sleeps failed'), app.noted('blocks failed')]);
      await until(WAIT_MS, () => workers.filter(({ child }) => child.signalCode === 'SIGKILL').length >= 3);
      expect(await app.histories()).toEqual(
        Array(2).fill(expect.stringMatching(/^failed TIMEOUT \S+ExceededException$/)),
      );
      expect(app.journal.sort()).toEqual(['blocks', 'blocks failed', 'sleeps', 'sleeps', 'sleeps failed']);
    });
  });

  describe('Symfony', () => {
    const { work } = SYMFONY;
    const send = (transport: string, args: string): string =>
      `$transports->get('${transport}')->send(new Envelope(new Message(${args})));`;
    const FINAL = `'throw new Symfony\\Component\\Messenger\\Exception\\UnrecoverableMessageHandlingException()'`;

    it.for(['high', 'json'])('keeps the stamps of a retry in the transport %s', async (transport, test) => {
      const app = await open(SYMFONY, test);
      await app.eval(send(transport, `'audited', array_fill(0, 9, 'throw new Error()')`));
      app.start(...work, transport);
      await reaches(app, 'failed Error Error Error');
      expect(app.journal).toEqual(['audited', 'audit', 'audited', 'audited']);
    });

    it('retries a large message with a unique key', async (test) => {
      const app = await open(SYMFONY, test);
      await app.eval(
        send('default', `'a', [${THROW}, '//' . bin2hex(random_bytes(200_000))], ['unique' => 'u']`),
      );
      app.start(...work);
      await reaches(app, 'cancelled CANCELLED', 'succeeded');
    });

    it('keeps delays, the retry strategy and the order of its transports', async (test) => {
      const app = await open(SYMFONY, test);
      const count = await app.eval(`
        $bus->dispatch(new Message('later'), [new Stamp\\DelayStamp(3_600_000)]);
        ${send('patient', `'2', [${THROW}]`)} ${send('default', `'1'`)}
        echo $transports->get('default')->getMessageCount()`);
      await app.run(...work, 'patient', '--limit=2');
      expect([count, ...app.journal]).toEqual(['1', '1', '2']);
      for (const { dueAt } of (await app.jobs()).slice(0, 2)) expect(minutesUntil(dueAt)).toBeGreaterThan(45);
    });

    it('serves as a failure transport, and runs a message that was sent there nowhere else', async (test) => {
      const app = await open(SYMFONY, test);
      await app.eval(send('guarded', `'a', [${FINAL}]`) + send('guarded', `'b', [${FINAL}]`));
      await app.run(...work, 'guarded', '--limit=2');
      const [, , a, b] = (await app.jobs()).map(({ id }) => id);
      expect(await app.run('messenger:failed:show', '--transport=failed')).toMatch(
        new RegExp(`${a}.*${b}`, 's'),
      );
      await app.run('messenger:failed:retry', '--transport=failed', '--force', a!);
      await app.run('messenger:failed:remove', '--transport=failed', '--force', b!);
      expect(app.journal).toEqual(['a', 'b', 'a']);
      expect((await app.jobs()).map(({ state }) => state)).toEqual([
        'failed',
        'failed',
        'cancelled',
        'cancelled',
      ]);

      await app.client.retry((await app.jobs())[0]!.id);
      app.start(...work, 'guarded');
      await expect
        .poll(async () => (await app.jobs())[0], { timeout: WAIT_MS })
        .toMatchObject({ state: 'failed', error: { code: 'IN_FAILURE_TRANSPORT' } });
      expect([app.journal, (await app.jobs()).length]).toEqual([['a', 'b', 'a'], 4]);
    });

    it('rejects an option of another kind of transport', async (test) => {
      const app = await open(SYMFONY, test);
      const create = `(new Gearmesh\\Messenger\\TransportFactory())->createTransport(getenv('GEARMESH_URL'), ['stream' => 'shop'],
        new Symfony\\Component\\Messenger\\Transport\\Serialization\\PhpSerializer())`;
      await expect(app.eval(create)).rejects.toThrow('unknown option stream');
    });

    it('holds the messages of a batch handler, and keeps one that it cannot decode', async (test) => {
      const app = await open(SYMFONY, test);
      await app.eval(
        `foreach ([false, true, false] as $fails) $transports->get('patient')->send(new Envelope((object) compact('fails')))`,
      );
      await app.run(...work, 'patient', '--limit=3');
      expect([app.journal, await app.histories()]).toEqual([
        ['batch of 3'],
        ['succeeded', 'scheduled DomainException', 'succeeded'],
      ]);
      const { jobId } = await app.client.submit('default', 'no envelope}');
      const { output } = await app.start(...work).ended;
      const { error } = await app.client.get(jobId);
      // Newer releases of Symfony reject the body when they check its signature.
      expect(error?.message).toMatch(/Could not decode|refusing to decode/);
      expect(JSON.stringify([error, output])).not.toContain('no envelope');
      expect((await app.histories())[3]).toMatch(/^failed .*MessageDecodingFailedException$/);
    });
  });
});
