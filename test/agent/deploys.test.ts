// @module-tag long
/** Goal: workers are replaced, scaled and stopped without a lost lease, as docs/using/programs.md describes. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { packetTypeName } from '../../src/server/api/gearman/packets.js';
import { Splitter } from '../../src/tools/agent/process/gearman/pieces.js';
import { freePorts } from '../support/ports.js';
import { until } from '../support/real-cluster.js';
import { ROOT } from '../support/root.js';
import { byTier } from '../support/tier.js';
import { Fixture } from './fixture.js';
import {
  eventually,
  type Host,
  isAlive,
  lacks,
  ONCE,
  processesWith,
  procFile,
  sh,
  statusFields,
} from './host.js';
import { lacksPrivateNetwork, privateNetwork } from './private-network.js';

/** With `debug`, the library reports each request for a job that it gives up after half a second. */
const PERL_WORKER = `use Gearman::Worker;
my $worker = Gearman::Worker->new(job_servers => ['127.0.0.1'], debug => 1);
$worker->register_function(shout => sub {
  open my $log, '>>', 'begun'; print $log $_[0]->arg, "\\n"; close $log;
  select undef, undef, undef, 0.05;
  uc $_[0]->arg;
});
$worker->work while 1;`;

/** Only the long tier waits for the default timeouts of a stop. In the others, the endless job releases itself at the signal. */
const SDK_WORKER = `import { once } from 'node:events';
import { appendFileSync, writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { ReleaseJob, Worker } from ${JSON.stringify(join(ROOT, 'dist/src/sdk/worker/index.js'))};
const worker = new Worker({ concurrency: 4 });
worker.handle('sdk', async (job) => {
  appendFileSync('begun', job.text() + '\\n');
  appendFileSync('busy-' + process.pid, '\\n');
  if (job.text() === 'endless') {
    await ${byTier("once(process, 'SIGTERM')", 'new Promise(() => {})')};
    throw new ReleaseJob();
  }
  return sleep(200, job.text());
});
worker.once('session', () => writeSync(3, 'ready\\n'));
await worker.run();`;

/** A job ends when the file with the name in its payload exists. */
const gated = (port: number, name: string, loop = 'while ($worker->work());'): string => `<?php
$worker = new GearmanWorker();
$worker->addServer('127.0.0.1', ${port});
$worker->addFunction('${name}', function ($job) {
    file_put_contents('begun', getmypid() . "\\n", FILE_APPEND);
    while (!file_exists($job->workload())) usleep(20000);
    return (string) getmypid();
});
${loop}`;

describe.skipIf(lacks('php', 'perl'))('workers as programs (tested only as root, with PHP and Perl)', () => {
  const at = new Fixture();

  async function start(name: string, more: object = {}, loop?: string): Promise<[Host, number]> {
    const host = at.host();
    const port = (await freePorts(1))[0]!;
    const run = ['/usr/bin/php', host.write('worker.php', gated(port, name, loop))];
    const gearman = { listen: `127.0.0.1:${port}`, nodes: [at.cluster.node('n1').gearman] };
    host.configurePrograms({ [name]: { run, as: 'www-data', ...more } }, { gearman, 'stop-after': '1h' });
    // With the capabilities of a container, root cannot read the descriptors of another user's process.
    const capabilities = ['--inh-caps=-all', '--bounding-set=-all,+setuid,+setgid,+chown,+kill'];
    host.program = ['setpriv', ...capabilities, ...host.program];
    return [await host.start(), port];
  }

  it.skipIf(lacksPrivateNetwork())(
    "reloads the talk's PHP worker and a Perl worker once a second, under load and in 2 to 8 copies",
    async () => {
      const node = at.cluster.node('n1');
      // The total `started` also counts a job that a node has returned before it sent JOB_ASSIGN.
      let assigned = 0;
      const network = await privateNetwork([node.grpc, node.gearman], (address, socket) => {
        if (address !== node.gearman) return;
        const splitter = new Splitter();
        socket.on('data', (chunk: Buffer) => {
          for (const { type, isFirst } of splitter.push(chunk))
            if (isFirst && packetTypeName(type).startsWith('JOB_ASSIGN')) assigned++;
        });
      });
      onTestFinished(() => network.remove());
      const host = at.host();
      const talk = readFileSync(join(ROOT, 'test/compat/gearman/talk/worker.php'));
      const common = { as: 'www-data', copies: '2..8', environment: { MARK: host.folder } };
      const perl = ['/usr/bin/perl', host.write('worker.pl', PERL_WORKER)];
      const perlLog = join(host.shared, 'perl.log');
      host.configurePrograms(
        {
          php: { ...common, run: ['/usr/bin/php', host.write('worker.php', talk)] },
          perl: { ...common, run: perl, 'error-log': perlLog },
        },
        { gearman: { listen: '127.0.0.1:4730', nodes: [node.gearman] }, 'stop-after': '1h' },
      );
      host.program = [...network.enter, ...host.program];
      await host.start();
      for (const pid of [...(await host.copies('php', 2)), ...(await host.copies('perl', 2))])
        expect(statusFields(procFile(pid, 'status')).Uid).toMatch(/^33 /);

      // A job of PHP has one attempt, so a lost lease fails it.
      const options = { reverse: ONCE, shout: { retry: { maxAttempts: 100, initialBackoffMs: 1 } } };
      let isLoading = true;
      const counts = { reverse: 0, shout: 0 };
      const submitter = async (name: keyof typeof counts): Promise<void> => {
        while (isLoading) {
          const text = `job ${counts[name]++}`;
          const expected = name === 'shout' ? text.toUpperCase() : [...text].reverse().join('');
          expect(await at.text(name, text, options[name])).toBe(expected);
        }
      };
      const load = Promise.all(
        Array.from({ length: 1_100 }, (_, i) => submitter(i < 100 ? 'shout' : 'reverse')),
      );
      load.catch(() => {
        isLoading = false;
      });
      let reloadsAtEight = 0;
      await until(200_000, async () => {
        const second = sleep(1_000);
        const problems = await host.reload();
        if (problems !== '') isLoading = false;
        if ((await host.status()).programs.every((one) => one.wanted_copies === 8)) reloadsAtEight++;
        await second;
        return !isLoading || reloadsAtEight >= byTier(4, 60);
      }).finally(() => {
        isLoading = false;
      });
      await load;

      expect(host.log).not.toContain('failed');
      // A stall of the machine makes the Perl library give up a request, which may cost one attempt. Nothing else may.
      const givenUp = readFileSync(perlLog, 'utf8').split('grab_job_timeout').length - 1;
      const [reverse, shout] = [await at.client.queues.get('reverse'), await at.client.queues.get('shout')];
      expect(reverse.totals).toMatchObject({ succeeded: counts.reverse, failedAttempts: 0 });
      expect(shout.totals.succeeded).toBe(counts.shout);
      expect(shout.totals.failedAttempts).toBeLessThanOrEqual(givenUp);
      expect(assigned - counts.reverse - counts.shout).toBeGreaterThanOrEqual(0);
      expect(assigned - counts.reverse - counts.shout).toBeLessThanOrEqual(givenUp);
      const begun = await host.lines('begun');
      expect([begun.length, new Set(begun).size]).toEqual([counts.shout, counts.shout]);
      const last = [...(await host.copies('php', 8)), ...(await host.copies('perl', 8))];
      expect(processesWith(`MARK=${host.folder}`).sort()).toEqual(last.sort());
      host.signal('SIGTERM');
      expect(await host.exited).toBe(0);
      expect(processesWith(`MARK=${host.folder}`)).toEqual([]);
    },
  );

  it('rule: drain before the signal - a job finishes in a reload and a stop, also in a child of the program', async () => {
    const run = ['/bin/sh', '-c', 'php ../worker.php; true'];
    const [host] = await start('slow', { run, 'kill-after': '0' });
    const first = at.text('slow', 'a');
    const [old] = await host.lines('begun');
    expect(await host.reload('slow')).toBe('');
    expect((await host.programStatus('slow')).copies.map(({ state }) => state)).toEqual([
      'draining',
      'running',
    ]);
    expect(await at.text('slow', '.')).not.toBe(old);
    host.write('shared/a', '');
    expect(await first).toBe(old);
    await eventually(() => !isAlive(old!));

    const last = at.text('slow', 'b');
    await host.lines('begun', 3);
    const { jobId } = await at.client.submit('slow', '.');
    host.signal('SIGTERM');
    await eventually(() => host.log.includes('stopping'));
    host.write('shared/b', '');
    await last;
    expect(await host.exited).toBe(0);
    expect(await at.client.get(jobId)).toMatchObject({ state: 'queued', attempt: 0 });
  });

  it('ends a job that outlasts stop-after', async () => {
    const [host] = await start('endless', { 'stop-after': '50ms' });
    const failed = expect(at.text('endless', 'never')).rejects.toMatchObject({ errorCode: 'WORKER_LOST' });
    await host.lines('begun');
    expect(await host.control('stop', 'endless')).toBe('');
    await failed;
  });

  it('keeps the old copies if a release fails, however late and with whatever exit code', async () => {
    const [host, port] = await start('guarded');
    const old = await at.text('guarded', '.');
    const releases = [
      ['<?php syntax error', 'exit code 255'],
      [gated(port, 'guarded', 'usleep(1200000); die("no database");'), 'exit code 0: no database'],
      ...byTier([], [['<?php sleep(1000);', 'no node has accepted it']]),
    ];
    for (const [code, problem] of releases) {
      host.write('worker.php', code!);
      expect(await host.reload()).toContain(problem);
      expect(await at.text('guarded', '.')).toBe(old);
    }
  });

  it('replaces a worker that exits after its share of jobs', async () => {
    const [host] = await start('share', {}, '$worker->work(); $worker->work();');
    const pids: string[] = [];
    for (let count = 0; count < 12; count++) pids.push(await at.text('share', '.'));
    expect(new Set(pids).size).toBe(6);
    expect(await host.programStatus('share')).toMatchObject({ state: 'running', crashes: 0 });
  });

  it('scales down by ending the idle worker, even if the busy one has the higher number', async () => {
    const [host] = await start('shrinking', { copies: '1..2', 'scale-down-after': '1s', 'kill-after': '0' });
    const first = at.text('shrinking', 'a');
    await host.lines('begun');
    const second = at.text('shrinking', 'b');
    const [, busy] = await host.lines('begun', 2);
    const running = async (): Promise<number[]> =>
      (await host.programStatus('shrinking')).copies
        .filter(({ state }) => state === 'running')
        .map(({ pid }) => pid);
    // After a slow start, the second copy may already be leaving as its job arrives.
    const highest = (await running()).at(-1);
    host.write('shared/a', '');
    await first;
    await eventually(async () => (await running()).length === 1);
    expect(await running()).toEqual([highest]);
    host.write('shared/b', '');
    expect(await second).toBe(busy);
    await host.copies('shrinking', 1);
  });

  it.each([
    ['age', '1s'],
    ['memory', '1M'],
  ])('recycles a busy worker for its %s only after its job', async (reason, limit) => {
    const [host] = await start(reason, { recycle: { [reason]: limit }, 'kill-after': '0' });
    const job = at.text(reason, 'a');
    const [old] = await host.lines('begun');
    await eventually(async () =>
      (await host.programStatus(reason)).copies.some(
        ({ pid, state }) => pid === Number(old) && state === 'draining',
      ),
    );
    expect(await at.text(reason, '.')).not.toBe(old);
    host.write('shared/a', '');
    expect(await job).toBe(old);
    await eventually(() => !isAlive(old!));
  });

  it('reloads a worker with the SDK under load, and lets it return its jobs in a stop', async () => {
    const host = at.host();
    // Other users may be unable to read the checkout and the Node.js of the tests.
    const entry = sh(`exec '${process.execPath}' ${host.write('worker.mjs', SDK_WORKER)}`, {
      as: 'root',
      copies: 2,
      'ready-after': '1h',
    });
    await host.configurePrograms({ sdk: entry }).start();
    let isLoading = true;
    let count = 0;
    const load = Promise.all(
      Array.from({ length: 16 }, async () => {
        while (isLoading) {
          const text = `job-${count++}`;
          expect(await at.text('sdk', text)).toBe(text);
        }
      }),
    );
    load.catch(() => {});
    try {
      for (let round = 0; round < byTier(3, 30); round++) {
        for (const pid of await host.copies('sdk', 2)) await host.lines(`busy-${pid}`);
        expect(await host.reload()).toBe('');
      }
    } finally {
      isLoading = false;
    }
    await load;
    const begun = await host.lines('begun');
    expect([begun.length, new Set(begun).size]).toEqual([count, count]);
    expect((await at.client.queues.get('sdk')).totals).toMatchObject({ succeeded: count, failedAttempts: 0 });

    await host.copies('sdk', 2);
    const { jobId } = await at.client.submit('sdk', 'endless', ONCE);
    await host.lines('begun', count + 1);
    expect(await host.control('stop', 'sdk')).toBe('');
    await eventually(async () => (await at.client.get(jobId)).state !== 'running');
    expect(await at.client.get(jobId)).toMatchObject({ state: 'queued' });
  });
});
