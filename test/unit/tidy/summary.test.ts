/** Goal: the summary of `.ci/run` counts and names everything that the run has skipped. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ROOT } from './source.js';

/** The steps need `timeout` and Bash 4, which macOS lacks. */
const it = test.runIf(process.platform === 'linux');

const TESTS = `import { describe, it } from 'vitest';
describe('chosen', () => {
  it('passes', () => {});
  it.skip('lacks a program', () => {});
  it('gives up', ({ skip }) => skip());
  it.skipIf(!process.env.LATER)('runs later', () => {});
});
it('is excluded', () => {});`;

/** Runs commands of steps.sh in an empty project. Returns the exit status, and the summary from its list of skipped checks on. */
function summaryOf(commands: string): { status: number | null; lines: string[] } {
  const folder = mkdtempSync(join(tmpdir(), 'gearmesh-summary-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const name of ['.ci', 'node_modules']) symlinkSync(join(ROOT, name), join(folder, name));
  writeFileSync(join(folder, 'a.test.mjs'), TESTS);
  const script = `set -uo pipefail; source .ci/steps.sh; ${commands}; summary`;
  const { status, stdout } = spawnSync('bash', ['-c', script], { cwd: folder, encoding: 'utf8' });
  const summary = stdout.slice(stdout.search(/^=== \d+ skipped$/m));
  return { status, lines: summary.split('\n').filter((line) => line !== '') };
}

it('names skipped tests, except those that -t excludes or another step runs', () => {
  expect(summaryOf("tests first -t '^chosen [^ ]'; LATER=1 tests second -t later")).toEqual({
    status: 0,
    lines: [
      '=== 2 skipped',
      'a.test.mjs: 2',
      '    chosen > lacks a program',
      '    chosen > gives up',
      '2 passed, 0 failed',
    ],
  });
});

it.each([
  [
    '{"message":"404"}',
    0,
    ['=== 1 skipped', 'advisories: 1', '    the registry returned no advisory report: 404'],
  ],
  ['{"metadata":{"vulnerabilities":{"total":0}}}', 0, ['=== 0 skipped']],
  ['{"metadata":{"vulnerabilities":{"total":1}},"vulnerabilities":{}}', 1, ['=== 0 skipped']],
])('judges the audit %s', (report, failed, lines) => {
  const steps = report.includes('metadata') ? 1 : 0;
  expect(
    summaryOf(`npm() { echo '${report}'; }; advisories; [ $(wc -l <"$steps") -eq ${steps} ] || exit 9`),
  ).toEqual({
    status: failed,
    lines: [...lines, `0 passed, ${failed} failed`],
  });
});

it('includes the steps in the background, and shortens a long list', () => {
  const { lines } = summaryOf(
    'job() { for i in {1..12}; do skip programs "p$i"; done; }; start job; finish job',
  );
  expect(lines.slice(0, 3)).toEqual(['=== 12 skipped', 'programs: 12', '    p1']);
  expect(lines.slice(-3)).toEqual(['    p10', '    and 2 more', '0 passed, 0 failed']);
});

it.each(['missing programs "ip is not installed"', 'partly programs echo "skipped: ip is not installed"'])(
  'fails after %s only where all programs are required',
  (command) => {
    const others = 'skip kernel "no namespaces"; partly chaos echo "skipped: no permission"';
    const lastLine = (required: boolean, commands: string) =>
      summaryOf(`is_required() { ${required}; }; ${commands}`).lines.at(-1);
    expect(lastLine(true, command)).toBe('0 passed, 1 failed');
    expect(lastLine(false, command)).toBe('0 passed, 0 failed');
    expect(lastLine(true, others)).toBe('0 passed, 0 failed');
  },
);
