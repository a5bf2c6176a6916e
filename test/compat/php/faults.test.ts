// @module-tag long/clusters
/** Goal: the package loses no job and repeats none if nodes, proxies, clocks or name servers fail, or if a worker dies between two jobs. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, type TestContext } from 'vitest';
import { installApplication, PHP_MISSING } from '../../support/php.js';
import { RealCluster, until, WAIT_MS } from '../../support/real-cluster.js';
import { REQUIRED } from '../../support/required.js';
import { ROOT } from '../../support/root.js';
import { Application } from './application.js';
import { NodeProxy } from './node-proxy.js';

const WORK = ['queue:work', '--sleep=0.2'];
const FRAMEWORKS = [
  { entry: 'artisan.php', work: WORK, dispatch: 'dispatch(new Task' },
  {
    entry: 'console.php',
    work: ['messenger:consume', '--sleep=0.2', 'default'],
    dispatch: '$bus->dispatch(new Message',
  },
];
const CLIENT = `$client = new Gearmesh\\Client(getenv('GEARMESH_URL'));`;
const error = (status: number, reason: string) => ({
  status,
  body: JSON.stringify({ reason, message: 'no' }),
});

let cluster: RealCluster;

/** The application reaches the node through a proxy. */
async function open(test: TestContext, entry = 'artisan.php') {
  const { http } = cluster.node('n1');
  const app = await Application.open(cluster, join(cluster.directory, 'app', entry), test);
  const proxy = await NodeProxy.of(http);
  app.environment.GEARMESH_URL = app.environment.GEARMESH_URL!.replace(http, proxy.address);
  return { app, proxy };
}
const states = async (app: Application) =>
  (await app.jobs()).map(({ state, attempt }) => `${state} ${attempt}`);

describe.skipIf(!REQUIRED && PHP_MISSING)('PHP with faults', () => {
  beforeAll(async () => {
    cluster = await RealCluster.start({ nodes: 1 });
    await installApplication(join(cluster.directory, 'app'));
  });
  afterAll(() => cluster?.remove());

  describe('the client', () => {
    /** Replaces the clock in the namespaces of the package. */
    const clock = (seconds: number): string =>
      ['Gearmesh', 'Gearmesh\\Internal']
        .map(
          (name) =>
            `eval('namespace ${name}; function microtime($_) { return \\microtime(true) + ${seconds}; }');`,
        )
        .join('');

    it.for([-2 * 86_400, 3_600])('submits with a clock that is wrong by %i s', async (seconds, test) => {
      const { app } = await open(test);
      await app.eval(
        `${clock(seconds)} Queue::bulk([new Task('a'), new Task('b')]); ${CLIENT} $client->submit('f', '')`,
      );
      expect(await app.jobs()).toHaveLength(3);
      await expect(
        app.eval(`${clock(seconds)} ${CLIENT} $client->submit('f', '', ['id' => $client::newId()])`),
      ).rejects.toThrow(/ID_(TOO_OLD|IN_FUTURE)/);
    });

    it('keeps an id whose first answer was lost, and reports it', async (test) => {
      const { app, proxy } = await open(test);
      proxy.rule = () => (proxy.requests.length === 1 ? { status: 502, body: '' } : undefined);
      const output = await app.eval(`${clock(3_600)} ${CLIENT}
        try { $client->submit('f', ''); } catch (Gearmesh\\GearmeshException $e) { echo "$e->reason $e->jobId"; }`);
      const ids = new Set(proxy.requests.map((url) => /id=(\w+)/.exec(url)![1]));
      expect([...ids].map((id) => `ID_IN_FUTURE ${id}`)).toEqual([output]);
    });

    it.for([200, 408])(
      'takes the status %i of another server for an unknown outcome',
      async (status, test) => {
        const { app, proxy } = await open(test);
        proxy.rule = () => ({ status, body: '<html>' });
        for (const code of [`dispatch(new Task('a'))`, `Queue::bulk([new Task('a'), new Task('b')])`])
          await expect(app.eval(code)).rejects.toThrow(new RegExp(`HTTP_${status}.*may have been applied`));
        await expect(app.eval('Queue::pop()')).rejects.toThrow(`HTTP_${status}`);
      },
    );

    it('repeats a rejected call only if the token has changed', async (test) => {
      const { app, proxy } = await open(test);
      const file = `${app.environment.STATE}/token`;
      app.environment.GEARMESH_URL += `&token_file=${file}`;
      writeFileSync(file, 'old');
      const tokens: unknown[] = [];
      proxy.rule = (_, { headers }) => {
        tokens.push(headers.authorization);
        writeFileSync(file, 'new');
        return error(401, 'UNAUTHENTICATED');
      };
      await expect(app.eval(`dispatch(new Task('a'))`)).rejects.toThrow('UNAUTHENTICATED');
      expect(tokens).toEqual(['Bearer old', 'Bearer new']);
    });

    it('leaves the connection to a node without a leader, because a load balancer may have others', async (test) => {
      const { app, proxy } = await open(test);
      let first: unknown;
      proxy.rule = (_, { socket }) => {
        first ??= socket;
        return socket === first ? error(503, 'NO_LEADER') : undefined;
      };
      await app.eval(`dispatch(new Task('a'))`);
      expect(await states(app)).toEqual(['queued 0']);
    });

    it('avoids a silent node in later processes, until it is needed', async (test) => {
      const { app, proxy } = await open(test);
      const silent = await NodeProxy.of(cluster.node('n1').http);
      silent.rule = () => 'drop';
      app.environment.GEARMESH_URL = app.environment.GEARMESH_URL!.replace('?', `,${silent.address}?`);
      const submit = (count: number) =>
        app.eval(`for ($i = 0; $i < ${count}; $i++) { ${CLIENT} $client->submit('f', ''); }`);
      await submit(30);
      await submit(30);
      // On a busy machine, the other node can be silent for a second too.
      expect(silent.requests.length).toBeGreaterThan(0);
      expect(silent.requests.length).toBeLessThan(8);
      [silent.rule, proxy.rule] = [proxy.rule, silent.rule];
      proxy.requests.length = 0;
      await submit(30);
      expect(proxy.requests.length).toBeLessThan(8);
    });

    it('waits for a slow name server, also beyond its timeout', async (test) => {
      const { app, proxy } = await open(test);
      const library = `${app.environment.STATE}/slow-names.so`;
      execFileSync('cc', [
        '-shared',
        '-fPIC',
        '-o',
        library,
        join(ROOT, 'test/compat/php/slow-names.c'),
        '-ldl',
      ]);
      // PHP would bind the symbols of a library that it loads itself to the C library.
      app.environment.LD_PRELOAD = `${library} libcurl.so.4`;
      app.environment.GEARMESH_URL = `${app.environment.GEARMESH_URL!.replace('127.0.0.1', 'slow.test')}&timeout=1`;
      proxy.rule = () => ({ status: 201, body: '{"id":"answered"}' });
      expect(await app.eval(`${CLIENT} echo $client->submit('f', '')`)).toBe('answered');
    });
  });

  describe.for(FRAMEWORKS)('a worker of $entry', ({ entry, work, dispatch }) => {
    it('begins no job before the last outcome is confirmed, and its death costs neither job anything', async (test) => {
      const { app, proxy } = await open(test, entry);
      await app.eval(['first', 'finished', 'next'].map((name) => `${dispatch}('${name}'));`).join(''));
      const [, finished] = await app.jobs();
      proxy.rule = (url) => (url.includes(`${finished!.id}/done`) ? 'drop' : undefined);
      const { child, ended } = app.start(...work);
      // The request for the next job can be part of the dropped call.
      const hasNext = () =>
        proxy.requests.some((url) => url.includes(`${finished!.id}/done`) && url.includes('next='));
      await until(WAIT_MS, async () => hasNext() || (await states(app))[2] === 'running 1');
      await until(
        WAIT_MS,
        () => proxy.requests.filter((url) => url.includes(`${finished!.id}/done`)).length > 1,
      );
      child.kill('SIGKILL');
      await until(WAIT_MS, () => child.signalCode !== null);
      proxy.rule = () => undefined;
      await ended;
      expect([app.journal, await states(app)]).toEqual([
        ['first', 'finished'],
        ['succeeded 1', 'succeeded 1', 'queued 0'],
      ]);
    });
  });

  it('asks for the next job with a retry, and runs each job once more', async (test) => {
    const { app, proxy } = await open(test);
    await app.eval(
      `Queue::bulk(array_map(fn ($i) => new Task("job$i", ['throw new Error()'], tries: 2), range(1, 40)))`,
    );
    await app.start(...WORK, '--stop-when-empty').ended;
    expect(proxy.requests.filter((url) => url.includes('/fail') && url.includes('next='))).not.toEqual([]);
    expect([app.journal.length, new Set(await states(app))]).toEqual([80, new Set(['succeeded 2'])]);
  });

  describe('a success that carries the request for the next job', () => {
    /** Runs short jobs until `action` is taken after such a success. On a busy machine, that can need many jobs. */
    async function interrupt(test: TestContext, action: string) {
      const { app, proxy } = await open(test);
      app.environment.OBSERVE = '1';
      const hasNext = `(fn () => (fn () => $this->next)->call($this->queues))->call(app("queue")->connection())`;
      const step = `self::$afterwards = \\'if (${hasNext} && self::note("interrupted") === 1) { ${action}; }\\'`;
      await app.eval(`Queue::bulk(array_map(fn ($i) => new Task("job$i", ['${step}']), range(1, 40)))`);
      const worker = app.start(...WORK);
      await app.noted('interrupted');
      await until(WAIT_MS, () => proxy.requests.some((url) => url.includes('/release')));
      expect(proxy.requests.filter((url) => url.includes('next=default'))).not.toEqual([]);
      await expect.poll(async () => new Set(await states(app))).toEqual(new Set(['succeeded 1', 'queued 0']));
      return { app, worker };
    }
    const runs = (app: Application) => app.journal.filter((line) => /^job\d+$/.test(line));
    const ALL = Array.from({ length: 40 }, (_, i) => `job${i + 1}`);

    it.for([
      ['is killed', 'posix_kill(getmypid(), SIGKILL)'],
      ['is stopped', 'posix_kill(getmypid(), SIGTERM)'],
      ['has a fatal error', 'str_repeat("x", 1 << 30)'],
    ])('costs neither a try nor the place in the queue if the worker %s', async ([, action], test) => {
      const { app, worker } = await interrupt(test, action!);
      await worker.ended;
      await app.start(...WORK).ended;
      expect([runs(app), new Set(await states(app))]).toEqual([ALL, new Set(['succeeded 1'])]);
    });

    it('is withdrawn while the worker pauses, which then runs each job once', async (test) => {
      const { app, worker } = await interrupt(test, 'posix_kill(getmypid(), SIGUSR2)');
      worker.child.kill('SIGCONT');
      await worker.ended;
      expect([runs(app), new Set(await states(app))]).toEqual([ALL, new Set(['succeeded 1'])]);
    });
  });

  describe('Laravel', () => {
    it('does not count the wait for an outcome towards the timeout', async (test) => {
      const { app, proxy } = await open(test);
      await app.eval(`
        dispatch(new Task('succeeds', timeout: 3))->onQueue('a');
        dispatch(new Task('fails', ['throw new Error()'], timeout: 3))->onQueue('b')`);
      proxy.rule = (url) => (/\/(done|fail|checkpoint)\?/.test(url) ? error(503, 'NO_LEADER') : undefined);
      const workers = ['a', 'b'].map((queue) => app.start(...WORK, `--queue=${queue}`));
      await Promise.all([app.noted('succeeds'), app.noted('fails')]);
      const end = Date.now() + 6_500;
      await until(WAIT_MS, () => Date.now() > end);
      proxy.rule = () => undefined;
      await app.noted('fails failed');
      await expect.poll(() => app.histories()).toEqual(['succeeded', 'failed Error']);
      expect(workers.map(({ child }) => child.signalCode)).toEqual([null, null]);
      expect(app.journal.sort()).toEqual(['fails', 'fails failed', 'succeeds']);
    });

    it('confirms the outcome of a worker that rests, and replaces one that is rejected', async (test) => {
      const { app, proxy } = await open(test);
      await app.eval(`dispatch(new Task('a', ['$job->release(10 ** 13)'], tries: 2))`);
      await app.run('queue:work', '--once');
      expect(await app.histories()).toEqual([expect.stringMatching(/ OUTCOME_REJECTED$/)]);
      proxy.requests.length = 0;
      proxy.rule = (url) =>
        url.includes('/done') && proxy.requests.filter((one) => one.includes('/done')).length === 1
          ? 'drop'
          : undefined;
      app.start(...WORK, '--queue=other', '--rest=600');
      await until(WAIT_MS, () => proxy.requests.length > 1);
      await app.eval(`dispatch(new Task('b'))->onQueue('other')`);
      await expect.poll(async () => (await states(app))[1]).toBe('succeeded 1');
    });

    it.for([
      ['a kill before the job begins costs no try', 'posix_kill(getmypid(), SIGKILL)', 'queued 0'],
      ['a listener that exits uses up the try', 'exit(1)', 'scheduled 1'],
    ])('%s', async ([, action, state], test) => {
      const { app } = await open(test);
      await app.eval(`dispatch(new Task('a'))`);
      const listener = `Queue::before(function () { ${action}; });`;
      await app.start(
        'eval',
        `${listener} app('queue.worker')->daemon('gearmesh', 'default', new Illuminate\\Queue\\WorkerOptions())`,
      ).ended;
      expect([app.journal, await states(app)]).toEqual([[], [state]]);
    });

    it('requests all queues with one call', async (test) => {
      const { app, proxy } = await open(test);
      app.start(...WORK, '--queue=a,b,c');
      await until(WAIT_MS, () => proxy.requests.length > 9);
      const functions = proxy.requests.map((url) =>
        new URLSearchParams(url.split('?')[1]).getAll('function').join(),
      );
      expect(new Set(functions)).toEqual(new Set(['a,b,c']));
    });

    it('sends the jobs of a bulk dispatch that wait for a commit in one call', async (test) => {
      const { app, proxy } = await open(test);
      const tasks = (name: string) =>
        `array_map(fn () => (new Task('${name}'))->afterCommit(), range(1, 50))`;
      const size = await app.eval(`
        DB::beginTransaction(); Bus::batch(${tasks('never')})->dispatch(); DB::rollBack();
        DB::transaction(function () { Queue::bulk([new Task('now'), ...${tasks('a')}]); echo Queue::size(); });
        Bus::batch(${tasks('b')})->dispatch();
        Queue::bulk(${tasks('c')});`);
      // One call reads the size.
      expect([size, (await app.jobs()).length, proxy.requests.length]).toEqual(['1', 151, 5]);
    });

    it('queues the jobs of a commit up to a listener that throws, as Redis does', async (test) => {
      const { app } = await open(test);
      await expect(
        app.eval(`
          $seen = 0;
          app('events')->listen(Illuminate\\Queue\\Events\\JobQueued::class, function () use (&$seen) {
            if (++$seen === 3) throw new Exception('the listener is broken');
          });
          DB::transaction(fn () => Queue::bulk(array_map(fn () => (new Task('a'))->afterCommit(), range(1, 5))));`),
      ).rejects.toThrow('the listener is broken');
      expect(await states(app)).toEqual(Array(3).fill('queued 0'));
    });

    it('stores each job of a commit before its event JobQueued', async (test) => {
      const { app } = await open(test);
      const sizes = await app.eval(`
        app('events')->listen(Illuminate\\Queue\\Events\\JobQueued::class, function () { echo Queue::size(); });
        Bus::batch(array_map(fn () => (new Task('a'))->afterCommit(), range(1, 3)))->dispatch();`);
      expect(sizes).toBe('123');
    });

    it('keeps the jobs of a commit before one that is rejected or cannot be encoded', async (test) => {
      const { app } = await open(test);
      const late = (values: string) => `(new Task(${values}))->afterCommit()`;
      const bulk = (bad: string) => `Queue::bulk([new Task('now'), ${["'a'", bad, "'c'"].map(late)}])`;
      await expect(
        app.eval(`DB::transaction(fn () => ${bulk(`'b', [], ['priority' => 'none']`)})`),
      ).rejects.toThrow('INVALID_FIELD');
      expect(await states(app)).toEqual(Array(2).fill('queued 0'));
      await app.eval(
        `DB::transaction(function () { try { ${bulk('"M\\xFCller"')}; } catch (Exception) {} })`,
      );
      expect(await states(app)).toEqual(Array(3).fill('queued 0'));
    });

    it('leaves no job of a bulk dispatch that fails late', async (test) => {
      const { app } = await open(test);
      const bulk = (last: string) =>
        app.eval(`Queue::bulk([...array_fill(0, 1_100, new Task('a')), new Task(${last})])`);
      await expect(bulk('"M\\xFCller"')).rejects.toThrow('InvalidPayloadException');
      expect(await app.jobs()).toEqual([]);
      await expect(bulk(`'b', [], ['priority' => 'none']`)).rejects.toThrow('INVALID_FIELD');
      expect(new Set(await states(app))).toEqual(new Set(['cancelled 0']));
    });

    it('refuses `queue:retry` if it may not delete the failed job', async (test) => {
      const { app, proxy } = await open(test);
      await app.eval(`dispatch(new Task('a', ['$job->fail()']))`);
      await app.run('queue:work', '--once');
      proxy.rule = (url) => (url.includes('/delete') ? error(403, 'PERMISSION_DENIED') : undefined);
      await expect(app.run('queue:retry', 'all')).rejects.toThrow(
        `gearmesh jobs retry ${(await app.jobs())[0]!.id}`,
      );
      expect(await states(app)).toEqual(['failed 1']);
      expect(await app.eval(`echo DB::table('failed_jobs')->count()`)).toBe('1');
    });
  });

  it('Messenger waits in no transport while another has messages', async (test) => {
    const { app, proxy } = await open(test, 'console.php');
    app.environment.GEARMESH_URL += '&block_for=600';
    await app.eval(`for ($i = 0; $i < 5; $i++) $bus->dispatch(new Message("$i"))`);
    const waitsAfter: number[] = [];
    proxy.rule = (url) => void (url.includes('wait=') && waitsAfter.push(app.journal.length));
    app.start('messenger:consume', '--sleep=0', 'high', 'default');
    await until(WAIT_MS, () => waitsAfter.length > 2);
    expect(waitsAfter.slice(0, 3)).toEqual([5, 5, 5]);
  });
});
