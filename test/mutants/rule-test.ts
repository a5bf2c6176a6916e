import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../support/root.js';
import type { RuleTest } from './mutant.js';

/** The fields of a file in vitest's JSON report that are used here. */
interface FileResult {
  /** Absolute path. */
  readonly name: string;
  readonly assertionResults: readonly { readonly fullName: string; readonly status: string }[];
}

/** The tests that planted bugs name, and their results with the unchanged code. */
export class RuleTests {
  readonly #unchanged: FileResult[] = [];
  readonly #limitSeconds: number;

  /** `limitSeconds` applies to each run of vitest. */
  constructor(limitSeconds: number) {
    this.#limitSeconds = limitSeconds;
  }

  /** Runs tests of one file with the unchanged code. */
  async runUnchanged(tests: readonly RuleTest[]): Promise<void> {
    const results = await runTests('', tests, this.#limitSeconds);
    if (results.length === 0) throw new Error(`vitest has written no report for ${tests[0]!.file}`);
    this.#unchanged.push(...results);
  }

  /** Returns null if the test passes with the unchanged code and fails with the named bug, else the reason. */
  async whyMissed(bug: string, test: RuleTest): Promise<string | null> {
    if (hasStatus(this.#unchanged, test, 'failed')) return 'fails with the unchanged code too';
    if (!hasStatus(this.#unchanged, test, 'passed')) return 'does not exist or does not run';
    // A file that does not load has no failed tests, so a syntax error in the bug does not count.
    return hasStatus(await runTests(bug, [test], this.#limitSeconds), test, 'failed')
      ? null
      : 'does not fail';
  }
}

function hasStatus(results: readonly FileResult[], { file, title }: RuleTest, wanted: string): boolean {
  const tests = results.find(({ name }) => name === join(ROOT, file))?.assertionResults ?? [];
  return tests.some(({ fullName, status }) => status === wanted && fullName.includes(title));
}

async function runTests(
  bug: string,
  tests: readonly RuleTest[],
  limitSeconds: number,
): Promise<FileResult[]> {
  const report = join(ROOT, `build/mutants/tests-${randomUUID()}.json`);
  const files = new Set(tests.map(({ file }) => file));
  const pattern = tests.map(({ title }) => title.replaceAll(/[^\w ]/g, '\\$&')).join('|');
  const flags = ['--config', 'test/mutants/vitest.config.ts', '--reporter', 'json', '--outputFile', report];
  const vitest = spawn(
    process.execPath,
    ['node_modules/vitest/vitest.mjs', 'run', ...files, '-t', pattern, ...flags],
    {
      cwd: ROOT,
      env: { ...process.env, PLANTED_BUG: bug },
      stdio: ['ignore', 'ignore', 'inherit'],
      timeout: limitSeconds * 1_000,
    },
  );
  await once(vitest, 'exit');
  if (!existsSync(report)) return [];
  const { testResults } = JSON.parse(readFileSync(report, 'utf8')) as { testResults: FileResult[] };
  rmSync(report);
  return testResults;
}
