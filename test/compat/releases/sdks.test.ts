/**
 * Goal: a program written for the Python or Go SDK of a release works with the SDK of this checkout. Each program starts its own node,
 * with the test tools of its SDK. test/compat/released-sdk.test.ts runs those in TypeScript.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { go, hasGo } from '../../support/go.js';
import { HAS_PYTHONS, KEEP_BYTECODE, PYTHONS } from '../../support/python.js';
import { RELEASES, releasesWith } from '../../support/releases/recorded.js';
import { REQUIRED } from '../../support/required.js';
import { ENTRY, ROOT } from '../../support/root.js';
import { ShellLine } from '../../support/shell.js';

const PYTHON = 'sdk/program.py';
const GO = 'sdk/program_test.go';
/** The first build compiles the standard library with the race detector. */
const GO_MS = 900_000;
/** The steps of the changelog that a program in Go needs: a text and its replacement. */
const GO_UPGRADES: Record<string, [string, string]> = {
  '0.4.0': ['[gearmesh_outbox shop.outbox]', "['on', gearmesh_outbox 'on', shop.outbox]"],
  '0.5.0': ['StrictValues: true, FloatNumbers: true', ''],
  '0.8.0': ['DeclareDefaults(t.Context(), Mail)', 'Close()'],
};

it.runIf(HAS_PYTHONS || REQUIRED).each(releasesWith(PYTHON))(
  'the Python program of release %s works',
  async (version) => {
    const folder = mkdtempSync(join(tmpdir(), 'gearmesh-program-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    // The upgrade steps of the changelog.
    const upgraded = readFileSync(join(RELEASES, version, PYTHON), 'utf8')
      .replace('strict_values=True', '')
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
  },
);

it.runIf(hasGo() || REQUIRED).each(releasesWith(GO))(
  'the Go program of release %s compiles and works',
  async (version) => {
    const folder = mkdtempSync(join(tmpdir(), 'gearmesh-go-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const [file, source] = [
      join(folder, 'program_test.go'),
      readFileSync(join(RELEASES, version, GO), 'utf8'),
    ];
    writeFileSync(file, source.replace(...(GO_UPGRADES[version] ?? ['', ''])));
    const words = ['test', '-count=1', '-vet=off', '-ldflags=-s', '-v', file];
    const output = await go(join(ROOT, 'sdk/go'), words, { GEARMESH_TEST_PROGRAM: ENTRY });
    expect(output).toContain('--- PASS: TestWithCluster');
  },
  GO_MS,
);
