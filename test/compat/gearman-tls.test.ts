/** Goal: third-party Gearman clients work with a secure node as docs/using/gearman.md states, and report its refusals. */
import type { ChildProcess } from 'node:child_process';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { RawGearman } from '../support/gearman.js';
import { debianClients, type GearmanClient } from '../support/gearman-clients.js';
import { RUN_MS, run, start, stopAll, TOOLS, title } from '../support/gearman-programs.js';
import { SecureCluster } from '../support/secure-cluster.js';

const [php, perl] = debianClients();
const permits = (fn: string) => (['submitter', 'worker'] as const).map((role) => ({ role, function: fn }));

let secure: SecureCluster;
let server: string;
let perlWithTls: GearmanClient;

beforeAll(async () => {
  secure = await SecureCluster.start({
    nodes: 1,
    flags: ['--gearman-plain', '--gearman-principal', 'legacy'],
  });
  server = secure.cluster.node('n1').gearman;
  await secure.grant('gearman:legacy', permits('plain.*'));
  await secure.grant('cert:perl', permits('tls.*'));
  const { certFile, keyFile } = await secure.ca.client('perl');
  perlWithTls = {
    ...perl,
    environment: { TLS_CA: secure.ca.certFile, TLS_CERT: certFile, TLS_KEY: keyFile },
  };
});

afterEach(stopAll);
afterAll(() => secure?.remove());

/** Waits until the error output of a running program matches. */
async function printed(child: ChildProcess, pattern: RegExp): Promise<void> {
  let output = '';
  child.stderr!.on('data', (bytes: Buffer) => {
    output += bytes.toString();
  });
  await expect.poll(() => output, { timeout: RUN_MS }).toMatch(pattern);
}

describe.skipIf(perl.missing !== '')(`${title(perl)} with TLS and a client certificate`, () => {
  it('submits and runs jobs', async () => {
    start(perlWithTls, 'work', server, 'tls.reverse');
    for (const count of [1, 20_000]) {
      const { stdout } = await run(perlWithTls, ['call', server, 'tls.reverse', 'abc'.repeat(count)]);
      expect(stdout).toBe('cba'.repeat(count));
    }
  });

  it('gets the results of jobs that end together', async () => {
    const worker = await RawGearman.open(server, { ...secure.tls, ...(await secure.ca.client('perl')) });
    const done = run(perlWithTls, ['several', server, 'tls.burst', '3']);
    worker.send('CAN_DO', 'tls.burst');
    const jobs = [await worker.work(), await worker.work(), await worker.work()];
    worker.sendTogether(...jobs.map(({ handle, payload }) => ['WORK_COMPLETE', handle, payload] as const));
    expect((await done).stdout).toBe('123');
    worker.end();
  });

  it.each(['work', 'call'])(
    'reports the refusal of "%s" for a function of the Gearman principal',
    async (verb) => {
      const done = await run(perlWithTls, [verb, server, 'plain.reverse', 'x']);
      expect(done.stderr).toMatch(/PERMISSION_DENIED.*cert:perl/);
    },
  );
});

describe.skipIf(php.missing !== '')(`${title(php)} as the Gearman principal`, () => {
  it('submits and runs jobs', async () => {
    start(php, 'work', server, 'plain.php');
    expect((await run(php, ['call', server, 'plain.php', 'abc'])).stdout).toBe('cba');
  });

  it('reports a refused submission', async () => {
    expect((await run(php, ['call', server, 'tls.php', 'abc'])).stderr).toMatch(
      /PERMISSION_DENIED.*gearman:legacy/,
    );
  });

  it('reports a refused worker, which runs jobs after a grant without a restart', async () => {
    const worker = start(php, 'work', server, 'later');
    await printed(worker, /unexpected packet:.*ERROR/);
    await secure.grant('gearman:legacy', permits('later'));
    expect((await run(php, ['call', server, 'later', 'abc'])).stdout).toBe('cba');
  });
});

describe.skipIf(TOOLS.missing !== '')(`${title(TOOLS)} as the Gearman principal`, () => {
  const program = (name: string): GearmanClient => ({
    ...TOOLS,
    command: [name, '-h', '127.0.0.1', '-p', server.split(':')[1]!],
  });

  it('submit, run and list jobs', async () => {
    start(program('gearman'), '-w', '-f', 'plain.tool', '--', 'tr', 'a-z', 'A-Z');
    expect((await run(program('gearman'), ['-f', 'plain.tool'], 'abc')).stdout).toBe('ABC');
    expect((await run(program('gearadmin'), ['--status'])).stdout).toContain('plain.tool\t');
  });

  it('report refusals', async () => {
    expect((await run(program('gearman'), ['-f', 'tls.tool'], 'abc')).stderr).toContain(
      'PERMISSION_DENIED:gearman:legacy',
    );
    expect((await run(program('gearadmin'), ['--workers'])).stderr).toContain(
      'PERMISSION_DENIED gearman:legacy',
    );
    const worker = start(program('gearman'), '-w', '-f', 'tls.tool');
    await printed(worker, /unexpected packet:.*ERROR/);
  });
});
