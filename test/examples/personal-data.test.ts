/** Goal: docs/operating/personal-data.md works as printed, and its recipe in both directions between TypeScript and Python. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import { HAS_PYTHONS, KEEP_BYTECODE, PYTHONS } from '../support/python.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';
import { REQUIRED } from '../support/required.js';
import { ROOT } from '../support/root.js';
import { ShellLine } from '../support/shell.js';
import { codeBlocks, section } from '../support/shell-examples.js';

const TYPESCRIPT = 'node dist/examples/encrypted-fields.js';
const PYTHON = 'cd examples/python && exec python -B';

function consoleOf(heading: string): { commands: string[]; output: string } {
  const page = readFileSync(join(ROOT, 'docs/operating/personal-data.md'), 'utf8');
  const lines = codeBlocks(section(page, heading), 'console')[0]!.trim().split('\n');
  return {
    commands: lines.filter((line) => line.startsWith('$ ')).map((line) => line.slice(2)),
    output: lines.filter((line) => !line.startsWith('$ ')).join('\n'),
  };
}

it('the commands of the guide erase a customer, and a deletion fails if a job remains', async () => {
  const cluster = await RealCluster.start({ nodes: 1 });
  const client = cluster.client();
  onTestFinished(() => client.close().then(() => cluster.remove()));
  await cluster.ready();
  const run = (line: string) =>
    new ShellLine(`gearmesh() { node dist/cmd/gearmesh.js "$@"; }\n${line}`, {
      cwd: ROOT,
      environment: { GEARMESH_ENDPOINT: cluster.endpoints[0]! },
    }).ended;
  const { jobId } = await client.submit('mail', 'ada@example.com', { key: 'c42' });
  await client.submit('mail', 'bob@example.com', { key: 'c41' });
  const search = `grep -rahoE '(ada|bob)@example.com' '${cluster.node('n1').directory}' | sort -u`;
  expect((await run(search)).stdout).toBe('ada@example.com\nbob@example.com\n');
  const early = await run('gearmesh jobs delete --key c42 --yes --json');
  expect([early.code, JSON.parse(early.stdout).jobs_remain, early.stderr]).toEqual([
    7,
    true,
    expect.stringContaining(`queued job ${jobId}`),
  ]);

  const { commands, output } = consoleOf('Erase a customer');
  expect(await run(commands.join('\n'))).toMatchObject({ code: 0, stdout: `${output}\n`, stderr: '' });
  expect((await run(search)).stdout).toBe('bob@example.com\n');
});

describe.runIf(HAS_PYTHONS || REQUIRED)('encrypted fields', () => {
  let cluster: RealCluster;
  let client: Client;
  beforeAll(async () => {
    cluster = await RealCluster.start({ nodes: 1 });
    client = cluster.client();
  });
  afterAll(async () => {
    await client?.close();
    await cluster?.remove();
  });

  function start(line: string, more: Record<string, string>): ShellLine {
    const environment = {
      ...KEEP_BYTECODE,
      PATH: `${dirname(PYTHONS.newest)}:${process.env.PATH}`,
      PYTHONPATH: '',
      GEARMESH_ENDPOINT: cluster.endpoints[0]!,
      ...more,
    };
    const shell = new ShellLine(line, { cwd: ROOT, environment });
    onTestFinished(async () => void (await shell.stop()));
    return shell;
  }

  function newFolder(): string {
    const folder = mkdtempSync(join(tmpdir(), 'gearmesh-keys-'));
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
    return folder;
  }

  it.each([
    ['TypeScript', `${TYPESCRIPT} submit`, `${PYTHON} -m gearmesh work encrypted_fields:app`],
    ['Python', `${PYTHON} encrypted_fields.py`, `exec ${TYPESCRIPT} work`],
  ])('from %s reach the other language, until their key is deleted', async (_, submit, work) => {
    const keys = newFolder();
    for (const customer of ['c1', 'c2'])
      writeFileSync(join(keys, customer), `${randomBytes(32).toString('hex')}\n`);
    const name = 'Zoë Lovelace '.repeat(6_000).trim();
    start(work, { CUSTOMER_KEYS: keys });
    const { stdout, stderr } = await start(`${submit} c1 "$NAME"`, { CUSTOMER_KEYS: keys, NAME: name }).ended;
    expect(stdout === `Hello, ${name}\n`, stderr).toBe(true);
    const stored = (await client.list({ key: 'c1', order: 'newest-first', view: 'full' }).next()).value!;
    const payload = JSON.parse(Buffer.from(stored.payload).toString()) as object;
    expect(`${Buffer.from(stored.payload)}${Buffer.from(stored.result)}`).not.toContain('Lovelace');

    const firstFailure = async (customer: string) => {
      const retry = { maxAttempts: 5, initialBackoffMs: 600_000, maxBackoffMs: 600_000 };
      const { jobId } = await client.submit('greet', { ...payload, customer }, { retry });
      await until(WAIT_MS, async () => Boolean((await client.get(jobId)).attempts[0]?.error));
      const { state, attempts } = await client.get(jobId);
      return [state, attempts[0]!.error!.code];
    };
    expect((await firstFailure('c2'))[1]).not.toBe('KEY_DELETED');
    expect(await firstFailure('../c1')).toEqual(['failed', 'BAD_CUSTOMER']);
    expect((await firstFailure('late'))[0]).toBe('scheduled');
    writeFileSync(join(keys, 'c1'), 'deleted\n');
    expect(await firstFailure('c1')).toEqual(['failed', 'KEY_DELETED']);
  });

  it('work as the guide shows', async () => {
    const { commands, output } = consoleOf('Encrypt fields');
    const { code, stdout, stderr } = await start(
      ['set -e', "trap 'kill $!; wait' EXIT", ...commands].join('\n'),
      {
        TMPDIR: newFolder(),
      },
    ).ended;
    expect(code, stderr).toBe(0);
    expect(stdout).toContain(output);
  });
});
