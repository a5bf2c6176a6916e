/** Goal: the tests of the last release's TypeScript and Go SDKs, and the examples of its manual, pass with the code of this checkout. */
import { execFile } from 'node:child_process';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, relative } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { JsonTestResults } from 'vitest/reporters';
import { extractReleased, releasesWithSdk } from '../../support/releases/sdk-sources.js';
import { ROOT } from '../../support/root.js';

const LIMIT_MS = 1_500_000;
const SETTINGS = {
  include: [
    'test/unit/{client,worker,testing}/*.test.ts',
    'test/examples/guides.test.ts',
    'test/conformance/go/package.test.ts',
  ],
  maxWorkers: 2,
  testTimeout: 600_000,
  hookTimeout: 600_000,
  expect: { poll: { timeout: 45_000 } },
};
/** Folders from which files have moved, other than into a subfolder, and where they are now. */
const MOVED = [
  ['src/client/', 'src/model/'],
  ['src/client/common/', 'src/client/connection/'],
  ['src/edges/grpc/', 'src/edges/api/'],
] as const;
/** Internal files with new names, and what their old paths export. */
const RENAMED = { 'src/worker/outbox.ts': "export { SendQueue as Outbox } from './send-queue.js';\n" };
const RELEASED = ['test', 'docs', 'examples', 'sdk/go/*_test.go'];
/** Taken from this checkout. The released test has the same assertions, but hangs unless a connection opens within 20 ms. */
const MENDED = ['test/unit/client/slow-connection.test.ts', 'test/support/link.ts'];

/** The tests that must fail, each as `FILE: TITLE`. */
const DIFFERENCES = [
  // It expects no cost for a continuation that ends the job.
  'unit/worker/long-steps.test.ts: copies the input of a child at the call, and reports a later change',
  // It needs the option `unwind` now: no `finally` runs without the `catch` beside it, which programs of 0.4.0 rely on.
  'unit/worker/long-steps.test.ts: runs finally after a failed attempt, also in a branch that is not awaited yet',
];

/** The Go tests run as one. These edits remove two that expect the rejection of a `Receive` after a race, which now gets the message. */
const GO_DIFFERENCES = [
  ['lifetime_test.go', 'func TestStepsLoseNoMessageToTheLoserOfARace', 'func removed'],
  ['node_test.go', /"lost-race": +testLostRace,/, ''],
] as const;

/** The released tests also import internal files. Each that has moved since then gets a file at its old path that exports the new one. */
function forwardMovedFiles(cwd: string): void {
  const below = (folder: string) =>
    readdirSync(join(cwd, folder), { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts'))
      .map((file) => join(folder, file));
  for (const [old, text] of Object.entries(RENAMED)) writeFileSync(join(cwd, old), text);
  const present = below('src');
  const imported = below('test').flatMap((file) =>
    [...readFileSync(join(cwd, file), 'utf8').matchAll(/from '(?:\.\.\/)+(src\/[\w/-]+)\.js'/g)].map(
      ([, path]) => `${path}.ts`,
    ),
  );
  for (const old of new Set(imported.filter((path) => !present.includes(path)))) {
    const folders = MOVED.flatMap(([from, to]) => (old.startsWith(from) ? to : []));
    const moved = present.find(
      (path) =>
        basename(path) === basename(old) &&
        [...folders, dirname(old)].some((folder) => path.startsWith(folder)),
    );
    if (moved === undefined) continue;
    mkdirSync(join(cwd, dirname(old)), { recursive: true });
    writeFileSync(join(cwd, old), `export * from '${join(cwd, moved)}';\n`);
  }
}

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
  for (const path of MENDED) cpSync(join(ROOT, path), join(cwd, path));
  forwardMovedFiles(cwd);
  for (const [file, text, replacement] of GO_DIFFERENCES) {
    const path = join(cwd, 'sdk/go', file);
    expect(readFileSync(path, 'utf8')).toMatch(text);
    writeFileSync(path, readFileSync(path, 'utf8').replace(text, replacement));
  }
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
