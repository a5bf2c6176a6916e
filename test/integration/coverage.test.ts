// @module-tag long
/** Goal: `npm run coverage` counts the lines of a killed node and of compiled modules, and no others. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { ROOT } from '../support/root.js';

const PROGRAM = `
import { RealCluster } from './dist/test/support/real-cluster.js';
const cluster = await RealCluster.start({ nodes: 1 });
const client = cluster.client();
await client.submit('reverse', 'a');
await cluster.nodes[0].end('SIGKILL');
await client.close();
await cluster.remove();`;

it('measures a node up to its kill, and its client', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'gearmesh-coverage-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const options = { cwd: ROOT, env: { ...process.env, COVERAGE_FOLDER: folder }, maxBuffer: 2 ** 26 };
  const coverage = async (...args: string[]): Promise<string> =>
    (await promisify(execFile)(process.execPath, ['scripts/coverage.mjs', ...args], options)).stdout;
  await expect(coverage('report')).rejects.toThrow('nothing was measured');

  await coverage('run', process.execPath, '--input-type=module', '-e', PROGRAM);
  const unreached = await coverage('report', 'src/cluster/state/commands/submit.ts');
  expect(unreached).not.toContain('acceptSubmission(state, fn, spec, answer);');
  // The condition of this line has run, and its statement has not.
  expect(unreached).toMatch(/submit\.ts:\d+: if \(count > 1\) prefetchSubmissions/);
  const figures = await coverage('report');
  expect(figures).toMatch(/^ +[1-9]\d+ .* % {2}src\/sdk\/client$/m);
  expect(figures).toMatch(/^ +0 .* 0\.0 % {2}src\/sdk\/opentelemetry$/m);
});
