// @module-tag long/clusters
/** Goal: the tests of the last release's TypeScript and Go SDKs, and the examples of its manual, pass with the code of this checkout. */
import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { JsonTestResults } from 'vitest/reporters';
import { extractReleased, releasesWithSdk } from '../../support/releases/sdk-sources.js';
import { ROOT } from '../../support/root.js';

const LIMIT_MS = 1_500_000;
const SETTINGS = {
  include: [
    'test/unit/sdk/{client,worker,testing}/*.test.ts',
    'test/examples/guides.test.ts',
    'test/conformance/go/package.test.ts',
  ],
  maxWorkers: 2,
  // By default, a file does not load if it uses a tag that the configuration lacks.
  strictTags: false,
  testTimeout: 600_000,
  hookTimeout: 600_000,
  expect: { poll: { timeout: 45_000 } },
};
const RELEASED = ['test', 'docs', 'examples', 'sdk/go/*_test.go'];
/** It implements an internal interface of the present sources, so that of the release does not fit. */
const FAKE_NODE = 'test/unit/server/api/grpc/fake-node.ts';

/** The tests that must fail, each as `FILE: TITLE`. */
const DIFFERENCES: string[] = [];

it('the last release passes its own tests with the present code', { timeout: LIMIT_MS }, async () => {
  const cwd = mkdtempSync(join(tmpdir(), 'gearmesh-released-'));
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
  for (const path of [
    'src',
    'proto',
    'scripts',
    'sdk/go',
    'buf.yaml',
    'package.json',
    'package-lock.json',
    'tsconfig.json',
  ])
    cpSync(join(ROOT, path), join(cwd, path), {
      recursive: true,
      filter: (file) => !file.endsWith('_test.go'),
    });
  for (const path of ['node_modules', 'dist']) symlinkSync(join(ROOT, path), join(cwd, path), 'dir');
  extractReleased(releasesWithSdk('go').at(-1)!, RELEASED, cwd);
  cpSync(join(ROOT, FAKE_NODE), join(cwd, FAKE_NODE));
  writeFileSync(join(cwd, 'vitest.config.mjs'), `export default ${JSON.stringify({ test: SETTINGS })};`);

  const args = ['node_modules/vitest/vitest.mjs', 'run', '--reporter=json', '--outputFile=report.json'];
  const env = { ...process.env, TEST_LONG: '' };
  await new Promise((resolve) =>
    execFile(process.execPath, args, { cwd, env, timeout: LIMIT_MS, maxBuffer: Infinity }, resolve),
  );
  const report: JsonTestResults = JSON.parse(readFileSync(join(cwd, 'report.json'), 'utf8'));
  const failures = new Map<string, unknown>();
  for (const { name, message, assertionResults } of report.testResults) {
    const file = relative(join(cwd, 'test'), name);
    if (message) failures.set(file, message);
    for (const { title, status, failureMessages } of assertionResults)
      if (status !== 'passed') failures.set(`${file}: ${title}`, failureMessages);
  }
  expect([...failures.keys()].sort(), [...failures].join('\n')).toEqual(DIFFERENCES.toSorted());
});
