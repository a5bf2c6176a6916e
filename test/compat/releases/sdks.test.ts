/**
 * Goal: a program written for the Python or Go SDK of the last release works with the SDK of this checkout. Each program starts its own node,
 * with the test tools of its SDK. test/compat/released-sdk.test.ts runs those in TypeScript.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { go, hasGo } from '../../support/go.js';
import { HAS_PYTHONS, KEEP_BYTECODE, PYTHONS } from '../../support/python.js';
import { sdkPrograms } from '../../support/releases/recorded.js';
import { REQUIRED } from '../../support/required.js';
import { ENTRY, ROOT } from '../../support/root.js';
import { ShellLine } from '../../support/shell.js';

/** The first build compiles the standard library with the race detector. */
const GO_MS = 900_000;
const named = (ending: string) => sdkPrograms(ending).map((path) => [basename(path), path] as const);
/** The steps of the changelog that a program in Go needs: a text and its replacement. */
const GO_UPGRADES: Record<string, [string, string]> = {
  'print_shop_test.go': ['[gearmesh_outbox shop.outbox]', "['on', gearmesh_outbox 'on', shop.outbox]"],
  'help_desk_test.go': ['StrictValues: true, FloatNumbers: true', ''],
  'deployment_test.go': ['DeclareDefaults(t.Context(), Mail)', 'Close()'],
};

it.runIf(HAS_PYTHONS || REQUIRED).each(named('.py'))('the Python program %s works', async (_, path) => {
  const folder = mkdtempSync(join(tmpdir(), 'gearmesh-program-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  // The upgrade steps of the changelog.
  const upgraded = readFileSync(path, 'utf8')
    .replace('strict_values=True', '')
    .replace('submit_many("ab")', 'submit_many(["a", "b"])')
    .replaceAll(/app\.declare_defaults\(.*\)/g, 'pass');
  writeFileSync(join(folder, 'program.py'), upgraded);
  const words = [PYTHONS.newest, join(folder, 'program.py'), process.execPath, ENTRY];
  const program = new ShellLine(words.map((word) => `'${word}'`).join(' '), {
    cwd: ROOT,
    environment: { ...KEEP_BYTECODE, PYTHONPATH: '' },
  });
  onTestFinished(async () => void (await program.stop()));
  const { code, stdout, stderr } = await program.ended;
  expect([code, stdout], stderr).toEqual([0, 'everything works\n']);
});

it.runIf(hasGo() || REQUIRED).each(named('.go'))(
  'the Go program %s compiles and works',
  async (name, path) => {
    const folder = mkdtempSync(join(tmpdir(), 'gearmesh-go-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const [file, source] = [join(folder, 'program_test.go'), readFileSync(path, 'utf8')];
    writeFileSync(file, source.replace(...(GO_UPGRADES[name] ?? ['', ''])));
    const words = ['test', '-count=1', '-vet=off', '-ldflags=-s', '-v', file];
    const output = await go(join(ROOT, 'sdk/go'), words, { GEARMESH_TEST_PROGRAM: ENTRY });
    expect(output).toContain('--- PASS: TestWithCluster');
  },
  GO_MS,
);
