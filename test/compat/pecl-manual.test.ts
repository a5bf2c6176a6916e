/** Goal: the settings and programs of docs/using/pecl.md work as printed, and jobs end as its table states. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { gearmesh } from '../support/cli.js';
import { debianClients } from '../support/gearman-clients.js';
import { RUN_MS } from '../support/gearman-programs.js';
import { RealCluster } from '../support/real-cluster.js';
import { lacksProgram } from '../support/required.js';
import { ROOT } from '../support/root.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { codeBlocks, shellCommands } from '../support/shell-examples.js';

const PAGE = readFileSync(join(ROOT, 'docs/using/pecl.md'), 'utf8');
/** The job ends when the test permits it. */
const MAIL = `<?php
function sendMail($to) {
    touch(__DIR__ . '/started');
    while (!file_exists(__DIR__ . '/permitted')) usleep(10000);
    return $to;
}`;
const run = promisify(execFile);

const NO_PHP = debianClients()[0].missing !== '';

it.skipIf(NO_PHP || lacksProgram('supervisord'))(
  'a worker under supervisord finishes its job after the stop signal, while one node is down (tested only with PHP and supervisord)',
  async () => {
    const { 'listen-gearman': _, ...settings } = parse(codeBlocks(PAGE, 'yaml')[0]!);
    const flags = Object.entries(settings).map(([name, value]) => `--${name}=${value}`);
    const secure = await SecureCluster.start({ nodes: 3, flags });
    const folder = mkdtempSync(join(tmpdir(), 'gearmesh-pecl-'));
    onTestFinished(async () => {
      await secure.remove();
      rmSync(folder, { recursive: true });
    });
    const cli = (...words: string[]) =>
      gearmesh([...words, '--endpoint', secure.cluster.node('n2').grpc, ...secure.adminFlags]);
    for (const command of shellCommands(PAGE))
      expect((await cli(...command.split(' ').slice(1))).code).toBe(0);
    await secure.cluster.node('n1').end('SIGTERM');

    const write = (name: string, text: string): string => {
      const local = text
        .replaceAll('/srv/shop', folder)
        .replace(/10\.0\.0\.(\d):4730/g, (_, n) => secure.cluster.node(`n${n}`).gearman);
      writeFileSync(join(folder, name), local);
      return join(folder, name);
    };
    const [client, worker] = codeBlocks(PAGE, 'php') as [string, string];
    write('worker.php', worker);
    write('mail.php', MAIL);
    await run('php', [write('client.php', client)]);
    const file = write('supervisord.conf', `[supervisord]\n${codeBlocks(PAGE, 'ini')[0]}`);
    const supervisord = spawn('supervisord', ['-n', '-c', file, '-q', folder], {
      cwd: folder,
      detached: true,
    });
    const exited = once(supervisord, 'close');
    let log = '';
    supervisord.stdout.on('data', (bytes) => (log += bytes));
    const stop = async (): Promise<void> => {
      writeFileSync(join(folder, 'permitted'), '');
      supervisord.kill('SIGTERM');
      await exited;
    };
    onTestFinished(stop);

    const patiently = { timeout: RUN_MS };
    const [host, port] = secure.cluster.node('n2').gearman.split(':') as [string, string];
    const admin = async (flag: string) => (await run('gearadmin', ['-h', host, '-p', port, flag])).stdout;
    await expect.poll(() => existsSync(join(folder, 'started')), patiently).toBe(true);
    // Each of the four workers counts at two nodes. It has then installed its signal handler.
    await expect.poll(() => admin('--status'), patiently).toMatch(/^mail\t1\t1\t8$/m);
    expect(await admin('--workers')).toContain(' : mail');
    supervisord.kill('SIGTERM');
    await expect.poll(() => log.match(/stopped: mail_\d \(exit status 0\)/g)?.length, patiently).toBe(3);
    await stop();
    expect(log.match(/stopped: mail_\d \(exit status 0\)/g)).toHaveLength(4);
    const jobs = async () => JSON.parse((await cli('jobs', 'list', '--json')).stdout);
    await expect
      .poll(jobs, patiently)
      .toMatchObject({ jobs: [{ state: 'succeeded', attempts: [{ number: 1, error: null }] }] });
  },
);

describe.skipIf(NO_PHP)('the table of endings (tested only with PHP)', () => {
  const rows = [...PAGE.matchAll(/^\| [^`|]*`(.+)` \| (\w+)(?:: (.+)| again)? \| (\w+) \|$/gm)];
  let cluster: RealCluster;
  beforeAll(async () => {
    cluster = await RealCluster.start({ nodes: 1 });
  });
  afterAll(() => cluster?.remove());

  it('has seven rows', () => expect(rows).toHaveLength(7));

  it.each(
    rows.map(([, code, state, message, process], at) => ({ code, state, message, process, fn: `f${at}` })),
  )('$code', async ({ code, state, message, process, fn }) => {
    const { gearman, grpc } = cluster.node('n1');
    const program = `
      $client = new GearmanClient();
      $client->addServers('${gearman}');
      $client->doBackground('${fn}', 'x');
      $worker = new GearmanWorker();
      $worker->addServers('${gearman}');
      $worker->addFunction('${fn}', function ($job) { ${code}; });
      $worker->work();
      echo 'continues';`;
    const { stdout } = await run('php', ['-r', program]).catch(() => ({ stdout: 'ends' }));
    expect(stdout).toBe(process);
    const list = ['jobs', 'list', '--function', fn, '--json', '--endpoint', grpc];
    await expect
      .poll(async () => JSON.parse((await gearmesh(list)).stdout).jobs, { timeout: RUN_MS })
      .toMatchObject([{ state, attempts: [message === undefined ? {} : { error: { message } }] }]);
  });
});
