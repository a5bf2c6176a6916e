/** Goal: `gearmesh top` shows the board of a cluster with TLS and access control, in a real terminal and without one. */
import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import { NonRetryableError, Worker } from '../../src/sdk/worker/index.js';
import type { RealCluster } from '../support/real-cluster.js';
import { REQUIRED } from '../support/required.js';
import { ENTRY } from '../support/root.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { gearmesh } from '../unit/tools/cli/context.js';

const POLL = { timeout: 45_000, interval: 200 };
const SENTENCE =
  /^✖ mail is failing: \d+ of \d+ attempts.*\(SMTP_DOWN: no\s+answer\)\.\s+Since\s+.*\d\d:\d\d\n/;
let secure: SecureCluster;
let cluster: RealCluster;
let client: Client;
let worker: Worker;
let flags: string[];

const submit = (fn: string, count: number): Promise<unknown> =>
  client.submitMany(Array(count).fill({ function: fn }));

beforeAll(async () => {
  secure = await SecureCluster.start();
  cluster = secure.cluster;
  flags = ['--endpoint', cluster.node('n1').grpc, ...secure.adminFlags];
  client = cluster.client();
  worker = new Worker({ ...cluster.credentials, endpoints: cluster.node('n2').grpc, concurrency: 50 }).handle(
    'mail',
    () => {
      throw new NonRetryableError('no answer', { code: 'SMTP_DOWN' });
    },
  );
  await worker.start();
  await submit('import', 1_200);
  await client.submitMany(
    Array.from({ length: 30 }, (_, i) => ({ function: `later-${10 + i}`, delayMs: 3_600_000 })),
  );
});

afterAll(async () => {
  await worker.stop({ timeoutMs: 0 });
  await client.close();
  await secure.remove();
});

it('prints one board without a terminal, beginning with what is wrong', async () => {
  const board = async (): Promise<string> => {
    await submit('mail', 20);
    const { out, err } = await gearmesh(['top', ...flags]);
    return out + err;
  };
  await expect.poll(board, POLL).toMatch(SENTENCE);
  const text = await board();
  expect(text).toMatch(/^Function +↓Waiting.*\nimport +1,200 /m);
  expect(text).not.toContain('\u001b');
  const { out } = await gearmesh(['top', '--json', '--sort', 'failed', '--limit', '1', ...flags]);
  expect(JSON.parse(out)).toMatchObject({
    summary: expect.stringContaining('mail is failing'),
    functions: [{ function: 'mail', problem: 'failing' }],
    more: true,
  });
});

it('shows a restricted caller only its functions, and nothing without a credential or with another CA', async () => {
  const environment = {
    GEARMESH_TOKEN: await secure.token('ann', [{ role: 'viewer', namespace: 'default', function: 'import' }]),
  };
  const { grpc, http } = cluster.node('n1');
  const top = ['top', '--json', '--endpoint', grpc, '--tls-ca', secure.ca.certFile];
  await expect
    .poll(async () => JSON.parse((await gearmesh([...top, '--http', http], { environment })).out), POLL)
    .toMatchObject({ functions: [{ function: 'import' }], nodes: null });
  const denied = await gearmesh(top, { environment });
  expect(denied.err).toContain('--http');
  expect(await gearmesh([...top, '--http', http])).toMatchObject({ code: denied.code, out: '' });
  expect(await gearmesh([...top.slice(0, -1), 'system', '--http', http], { environment })).toMatchObject({
    code: 4,
    err: expect.stringContaining('certificate'),
  });
});

describe.runIf(REQUIRED || spawnSync('tmux', ['-V']).status === 0)(
  'in a terminal (skipped without tmux)',
  () => {
    const tmux = (...args: string[]): string =>
      execFileSync('tmux', ['-u', '-f', '/dev/null', '-S', join(cluster.directory, 'tmux'), ...args], {
        encoding: 'utf8',
      });
    const screen = (): string => tmux('capture-pane', '-p');
    const modes = (): string =>
      tmux('display-message', '-p', '#{alternate_on} #{cursor_flag} #{wrap_flag}').trim();
    const shows = (pattern: RegExp): Promise<void> => expect.poll(screen, POLL).toMatch(pattern);
    const press = (keys: string[], result: RegExp): Promise<void> => {
      tmux('send-keys', ...keys);
      return shows(result);
    };

    beforeAll(() => {
      tmux('new-session', '-d', '-x', '80', '-y', '24', 'env HISTFILE=/dev/null bash --norc');
      return () => tmux('kill-server');
    });

    it('fills 80x24, and sorts, scrolls and filters', async () => {
      await submit('mail', 20);
      await press([`'${process.execPath}' '${ENTRY}' top ${flags.join(' ')}`, 'Enter'], /^(.*\n){23}q quit/);
      await shows(SENTENCE);
      await press(['s', 's', 's'], /↓Workers.*\nmail /);
      await press(
        ['Left', 'Left', 'Left', 'Left', 'Down', 'Down'],
        /Function↑.*\nlater-11 [\s\S]*functions 3–\d+ of 32/,
      );
      await press(['/', 'x'.repeat(200)], /No function matches/);
      await press(['Escape'], /functions 1–/);
      await press(['/', 'impq', 'BSpace', 'Enter'], /\nimport .*\n\n[\s\S]*1 function with "imp"\nq quit/);
    });

    it('keeps its figures during a pause, also when the size changes', async () => {
      await press(['p'], /PAUSED/);
      await submit('import', 1);
      await expect.poll(async () => (await gearmesh(['top', ...flags])).out, POLL).toMatch(/^import +1,201/m);
      tmux('resize-window', '-x', '130', '-y', '30');
      await shows(/^(.*\n){29}q quit/);
      expect(screen()).toMatch(/Last hour\nimport +1,200/);
      await press(['p'], /\nimport +1,201/);
    });

    it('gives the terminal back while it is suspended', async () => {
      await press(['C-z'], /Stopped/);
      expect(modes()).toBe('0 1 1');
      await press(['fg; echo "exit code $?"', 'Enter'], /Live · test via/);
      expect(modes()).toBe('1 0 0');
    });

    it('continues at another node, and marks its data as old when no node is left', async () => {
      const name = /via (n\d)/.exec(screen())![1]!;
      await worker.stop({ timeoutMs: 0 });
      await cluster.node(name).end('SIGKILL');
      await shows(new RegExp(`${name} is offline[\\s\\S]*Live · test via (?!${name})`));
      for (const node of cluster.nodes) if (node.running) await node.end('SIGKILL');
      await shows(/^✖ Connection to n\d lost\. Data from /);
    });

    it('restores the terminal at the end', async () => {
      await press(['q'], /exit code 0/);
      expect(modes()).toBe('0 1 1');
      await press(['stty -a', 'Enter'], /\sicanon\s.*\secho\s/);
    });
  },
);
