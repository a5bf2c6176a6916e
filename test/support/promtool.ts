import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { RULES_PATH } from './alert-rules.js';
import { ROOT } from './root.js';

/** Returns the reason why promtool cannot run, null if it can. */
export function whyNoPromtool(): string | null {
  const probe = spawnSync('promtool', ['--version']);
  return probe.error === undefined ? null : 'promtool is not installed (Debian: apt-get install prometheus)';
}

/** Runs promtool with these arguments. Returns its output if it found a fault, otherwise ''. */
export function promtool(...args: string[]): string {
  const done = spawnSync('promtool', args, { encoding: 'utf8' });
  return done.status === 0 ? '' : `${done.stdout}${done.stderr}${done.error ?? ''}`;
}

/** Tests the alert rules of the product. `test` is one test group of promtool. Returns the faults, '' for none. */
export function testRules(test: Readonly<Record<string, unknown>>): string {
  const folder = mkdtempSync(join(tmpdir(), 'gearmesh-rules-'));
  try {
    const file = join(folder, 'test.yml');
    const document = {
      rule_files: [join(ROOT, RULES_PATH)],
      evaluation_interval: test.interval,
      tests: [test],
    };
    writeFileSync(file, stringify(document, { lineWidth: 0 }));
    return promtool('test', 'rules', file);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Returns the complaints of promtool about a page of metrics, one for each line. */
export function metricComplaints(page: string): string[] {
  const { stdout, stderr } = spawnSync('promtool', ['check', 'metrics'], { input: page, encoding: 'utf8' });
  return `${stdout}${stderr}`.split('\n').filter((line) => line !== '');
}
