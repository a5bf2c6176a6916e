/** Goal: each command of docs/using/http.md and examples/shell/http.sh prints what they show, and they cover the whole API. */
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
/** The commands of the script and their outputs, in the form of the page. */
const SCRIPT = readFileSync(join(ROOT, 'examples/shell/http.sh'), 'utf8')
  .replace(/^(#[ !].*)?\n/gm, '')
  .replaceAll('#> ', '# ');

/** Returns the pattern for comment lines that show an output. An ellipsis stands for any text. */
function patternOf(comments: readonly string[]): RegExp {
  const text = comments.map((line) => line.slice('# '.length)).join('\n');
  return new RegExp(`^${text.replace(/[^\w\s…]/g, '\\$&').replaceAll('…', '.+')}\n?$`);
}

it('each line of the page and the script runs with curl, and the lines use every call', async () => {
  const cluster = await RealCluster.start({ nodes: 1 });
  onTestFinished(() => cluster.remove());
  const node = cluster.node('n1');
  const worker = new CliProcess(['work', 'reverse', '--endpoint', node.grpc, '--', 'rev']);
  onTestFinished(async () => {
    await worker.stop();
  });
  const steps = [...codeBlocks(PAGE, 'sh'), SCRIPT.trimEnd()]
    .join('\n')
    .replaceAll('127.0.0.1:7732', node.http)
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
