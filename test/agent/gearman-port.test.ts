/** Goal: the local Gearman port gives programs without TLS the credentials of the agent, and continues when a node fails. */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import type { Client } from '../../src/sdk/client/index.js';
import { RawGearman } from '../support/gearman.js';
import { freePorts } from '../support/ports.js';
import type { RealNode } from '../support/real-cluster.js';
import { ROOT } from '../support/root.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { codeBlocks } from '../support/shell-examples.js';
import { eventually, Host, lacks } from './host.js';

const EXAMPLE = parse(
  codeBlocks(readFileSync(join(ROOT, 'docs/using/local-gearman-port.md'), 'utf8'), 'yaml')[0]!,
);

describe.skipIf(lacks('php'))('the local Gearman port (tested only as root, with PHP)', () => {
  let secure: SecureCluster;
  let admin: Client;

  beforeAll(async () => {
    secure = await SecureCluster.start();
    admin = secure.cluster.client({ timeoutMs: 120_000 });
    const everything = { namespace: 'default', function: '*' };
    await secure.grant('cert:web', [
      { role: 'submitter', ...everything },
      { role: 'worker', ...everything },
    ]);
    await secure.grant('cert:narrow', [{ role: 'worker', namespace: 'default', function: 'allowed' }]);
  });
  afterAll(async () => {
    await admin?.close();
    await secure?.remove();
  });

  /** Starts an agent with the example of the manual. */
  async function start(name: string, programs = (_host: Host, _port: number): object => ({})) {
    const host = new Host(secure.cluster.endpoints);
    onTestFinished(async ({ task }) => {
      if (task.result?.state === 'fail') process.stderr.write(host.log.slice(-4_000));
      await host.remove();
    });
    const port = (await freePorts(1))[0]!;
    const { certFile, keyFile } = await secure.ca.client(name);
    const nodes = secure.cluster.nodes.map((node) => node.gearman);
    const file = {
      ...EXAMPLE,
      endpoints: secure.cluster.endpoints,
      'tls-ca': secure.ca.certFile,
      'tls-cert': certFile,
      'tls-key': keyFile,
      gearman: { ...EXAMPLE.gearman, listen: `127.0.0.1:${port}`, nodes },
      programs: programs(host, port),
    };
    expect(Object.keys(file)).toEqual([...Object.keys(EXAMPLE), 'programs']);
    host.write('agent.yaml', JSON.stringify(file));
    const open = async (): Promise<RawGearman> => {
      const raw = Object.assign(await RawGearman.open(`127.0.0.1:${port}`), { waitMs: 120_000 });
      onTestFinished(() => void raw.socket.destroy());
      return raw;
    };
    return { host: await host.start(), port, open, file };
  }

  async function usedNodes(): Promise<RealNode[]> {
    const running = secure.cluster.nodes.filter((node) => node.running);
    const texts = await Promise.all(running.map((node) => node.text('/metrics')));
    return running.filter((_, i) => /^gearmesh_gearman_connections\S* [1-9]/m.test(texts[i]!));
  }

  it('admits only the users of the file', async () => {
    const { host, port, file } = await start('web');
    const submit = (user: string): Promise<string> => {
      const code = `$c = new GearmanClient(); $c->addServer('127.0.0.1', ${port}); echo $c->doBackground('mail', 'a');`;
      const words = [`--reuid=${user}`, `--regid=${user}`, '--clear-groups', 'php', '-r', code];
      return new Promise((resolve) =>
        execFile('setpriv', words, { cwd: '/' }, (_, stdout) => resolve(stdout)),
      );
    };
    expect(await submit('www-data')).toMatch(/^H:test:\d+$/);
    expect(await submit('bin')).not.toContain('H:test');
    await eventually(() => host.log.includes('the user 2 may not use the Gearman port'));
    expect((await admin.queues.get('mail')).totals.submitted).toBe(1);
    for (const users of [['bin'], 'all']) {
      host.write('agent.yaml', JSON.stringify({ ...file, gearman: { ...file.gearman, users } }));
      expect(await host.reload()).toBe('');
      expect(await submit('bin')).toMatch(/^H:test:\d+$/);
      expect((await submit('www-data')).includes('H:test')).toBe(users === 'all');
    }
  });

  it('forwards large packets and text commands', async () => {
    const { open } = await start('web');
    const [client, worker] = [await open(), await open()];
    const payload = randomBytes(3 << 20).toString('hex');
    await client.send('SUBMIT_JOB', 'large', '', payload).expect('JOB_CREATED');
    expect(await client.text('version')).toMatch(/^OK /);
    const job = await worker.send('CAN_DO', 'large').work();
    worker.send('WORK_COMPLETE', job.handle, job.payload);
    expect((await client.expect('WORK_COMPLETE')) === `${job.handle}\0${payload}`).toBe(true);
  });

  it('scales without the right to read queues, and rejects a release with a forbidden function', async () => {
    const worker = (port: number, name: string): string =>
      `<?php $w = new GearmanWorker(); $w->addServer('127.0.0.1', ${port});
      $w->addFunction('${name}', fn () => sleep(1000)); while ($w->work());`;
    const { host, port } = await start('narrow', (host, port) => {
      const run = ['/usr/bin/php', host.write('worker.php', worker(port, 'allowed'))];
      return { busy: { run, as: 'daemon', copies: '1..2', 'stop-after': '0' } };
    });
    await admin.submit('allowed', '');
    const pids = await host.copies('busy', 2);
    await eventually(async () =>
      (await host.programStatus('busy')).problem.includes('cannot read the backlog'),
    );
    host.write('worker.php', worker(port, 'forbidden'));
    expect(await host.reload()).toContain('did not become ready');
    await eventually(() => /Gearman port: PERMISSION_DENIED.*cert:narrow/.test(host.log));
    expect(await host.copies('busy', 2)).toEqual(pids);
  });

  it.each(['SIGKILL', 'SIGSTOP'] as const)(
    'continues at another node after %s',
    { tags: 'long' },
    async (signal) => {
      await eventually(async () => (await usedNodes()).length === 0);
      const { open } = await start('web');
      const [idle, waiting, busy, asleep] = [await open(), await open(), await open(), await open()];
      const background = (name: string): Promise<string> =>
        idle.send('SUBMIT_JOB_BG', name + signal, '', 'a').expect('JOB_CREATED');
      await background('first');
      const job = await busy.send('CAN_DO', `first${signal}`).work();
      await waiting.send('SUBMIT_JOB', 'nobody', '', '').expect('JOB_CREATED');
      const woken = asleep.send('CAN_DO', `second${signal}`).work();
      await eventually(async () => (await admin.queues.get(`second${signal}`)).workers === 1);

      const [node, ...others] = await usedNodes();
      expect(others).toEqual([]);
      node!.signal(signal);
      await eventually(() => waiting.socket.readableEnded || waiting.socket.destroyed);
      await node!.end('SIGKILL');
      await secure.cluster.ready();
      await admin.submit(`second${signal}`, 'b');
      expect((await woken).payload).toBe('b');
      // The outcome of the lost lease causes no error, and the job comes again.
      expect(await busy.send('WORK_COMPLETE', job.handle, '').work()).toEqual(job);
      expect(await background('third')).toMatch(/^H:/);
      node!.start();
      await secure.cluster.ready();
    },
  );
});
