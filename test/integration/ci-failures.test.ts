/** Goal: the last 200 lines of `.ci/run` show why each step failed. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ROOT } from '../support/root.js';

const TESTS = `import { it } from 'vitest';
it('is wordy', () => { throw new Error('first cause' + '\\nmore'.repeat(500)); });
it('is brief', () => { throw new Error('second cause'); });`;

const SCRIPT = `set -uo pipefail; source .ci/steps.sh
fails() { seq 1000; echo "cause in the $1" >&2; return 3; }
job() { partly hidden fails background; return 0; }
start job
step plain fails foreground
echo "status $?"
tests suite
finish job
step passing seq 5000 6000
summary`;

it.runIf(process.platform === 'linux')('the summary repeats the cause of each failed step', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'gearmesh-failures-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  for (const name of ['.ci', 'node_modules']) symlinkSync(join(ROOT, name), join(cwd, name));
  writeFileSync(join(cwd, 'a.test.mjs'), TESTS);
  const env = { ...process.env, NO_COLOR: '1', FORCE_COLOR: undefined };
  const { status, stdout } = spawnSync('bash', ['-c', SCRIPT], { cwd, env, encoding: 'utf8' });
  expect(stdout).toContain('status 3\n');
  const end = stdout.split('\n').slice(-140).join('\n');
  for (const cause of ['cause in the foreground', 'cause in the background', 'first cause', 'second cause'])
    expect(end).toContain(cause);
  expect(end.match(/(?<=failed step ").*(?=")/g)?.sort()).toEqual(['hidden', 'plain', 'suite']);
  expect([status, end.split('\n').at(-2)]).toEqual([1, '0 passed, 3 failed']);
});
