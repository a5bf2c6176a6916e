/** Goal: each command of docs/using/http.md prints what the page shows, and the page covers the whole API. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ROUTES } from '../../src/server/api/http/v1/routes.js';
import { CliProcess } from '../support/cli.js';
import { RealCluster } from '../support/real-cluster.js';
import { ROOT } from '../support/root.js';
import { ShellLine } from '../support/shell.js';
import { codeBlocks } from '../support/shell-examples.js';

const PAGE = readFileSync(join(ROOT, 'docs/using/http.md'), 'utf8');

/** Returns the pattern for comment lines that show an output. An ellipsis stands for any text. */
function patternOf(comments: readonly string[]): RegExp {
  const text = comments.map((line) => line.slice('# '.length)).join('\n');
  return new RegExp(`^${text.replace(/[^\w\s…]/g, '\\$&').replaceAll('…', '.+')}\n?$`);
}

it('each line of docs/using/http.md runs with curl, and the lines use every call', async () => {
  const cluster = await RealCluster.start({ nodes: 1 });
  onTestFinished(() => cluster.remove());
  const node = cluster.node('n1');
  const worker = new CliProcess(['work', 'reverse', '--endpoint', node.grpc, '--', 'rev']);
  onTestFinished(async () => {
    await worker.stop();
  });
  const steps = codeBlocks(PAGE.replaceAll('127.0.0.1:7732', node.http), 'sh')
    .join('\n')
    .split(/\n(?!#)/)
    .map((step) => step.split('\n'));
  const script = ['set -euo pipefail', ...steps.map(([command]) => `${command}\nprintf '\\0'`)].join('\n');
  const { code, stdout, stderr } = await new ShellLine(script, {
    cwd: cluster.directory,
    environment: { no_proxy: '127.0.0.1' },
  }).ended;
  expect(code, stdout + stderr).toBe(0);
  const outputs = stdout.split('\0');
  for (const [i, [command, ...comments]] of steps.entries())
    expect(outputs[i], command).toMatch(patternOf(comments));
  const metrics = await node.text('/metrics');
  for (const { path } of ROUTES)
    expect(metrics).toContain(`gearmesh_http_calls_total{path="${path}",status="20`);
});

it('docs/reference/http-api.md names every call and option', () => {
  const reference = readFileSync(join(ROOT, 'docs/reference/http-api.md'), 'utf8');
  const names = ROUTES.flatMap(({ method, path, options }) => [`${method} ${path}`, ...options]);
  expect(names.filter((name) => !reference.includes(`\`${name}\``))).toEqual([]);
});
