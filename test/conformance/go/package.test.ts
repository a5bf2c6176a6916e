/**
 * Goal: the tests of the Go SDK pass with the race detector, its messages match the protos, and docs/using/go.md and the examples
 * of the guides work as printed in an empty project outside the checkout.
 */
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, describe, expect, it } from 'vitest';
import { SDK_VERSION } from '../../../src/sdk/worker/version.js';
import { GO_ENVIRONMENT, go, hasGo } from '../../support/go.js';
import { RealCluster } from '../../support/real-cluster.js';
import { REQUIRED } from '../../support/required.js';
import { ENTRY, ROOT } from '../../support/root.js';
import { codeBlocks } from '../../support/shell-examples.js';

const SDK = join(ROOT, 'sdk/go');
const PAGE = readFileSync(join(ROOT, 'docs/using/go.md'), 'utf8');
/** The blocks of Go in each guide. */
const GUIDES = readdirSync(join(ROOT, 'docs/using'))
  .filter((name) => name !== 'go.md')
  .map((name) => codeBlocks(readFileSync(join(ROOT, 'docs/using', name), 'utf8'), 'go'));
const isDeclaration = (block: string): boolean => /^(func|type|var) /.test(block);
const IMPORTS = [
  'context',
  'database/sql',
  'errors',
  'fmt',
  'log',
  'strings',
  'testing',
  'time',
  'gearmesh.invalid/sdk/go/gearmeshtest',
];

const folder = mkdtempSync(join(tmpdir(), 'gearmesh-go-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** Returns a file of the package `main` with the imports that its code needs. */
function fileOf(code: string): string {
  const used = IMPORTS.filter((path) => new RegExp(`\\b${path.split('/').at(-1)}\\.`).test(code));
  const imports = [...used, 'gearmesh.invalid/sdk/go'].map((path) => `import "${path}"`);
  return ['package main', ...imports, code].join('\n');
}

const printedBy = (code: string): string[] =>
  [...code.matchAll(/fmt\.Println\(.*\) \/\/ (.*)/g)].map((match) => match[1]!);

describe.skipIf(!REQUIRED && !hasGo()).concurrent('the Go SDK', () => {
  it('has the version of the package', () => {
    expect(readFileSync(join(SDK, 'doc.go'), 'utf8')).toContain(`Version = "${SDK_VERSION}"`);
  });

  it('has the messages of the protos', async () => {
    const env = { ...process.env, ...GO_ENVIRONMENT };
    await promisify(execFile)(process.execPath, [join(ROOT, 'scripts/proto-go.mjs'), '--check'], { env });
  });

  it('passes its own tests', async () => {
    const programs = { GEARMESH_TEST_PROGRAM: ENTRY };
    const output = await go(SDK, ['test', '-v', '-vet=off', '-count=1', '-parallel=8', './...'], programs);
    expect(output).toContain('--- PASS');
    expect(output).not.toContain('--- SKIP');
  });

  it('runs the examples of the manual', async ({ onTestFinished }) => {
    expect(new Set(PAGE.match(/^```\w+/gm))).toEqual(new Set(['```console', '```go']));
    const [main = '', ...further] = codeBlocks(PAGE, 'go');
    expect(further).toEqual([]);
    const project = join(folder, 'shop');
    mkdirSync(project);
    cpSync(SDK, join(folder, 'gearmesh/sdk/go'), { recursive: true });
    writeFileSync(join(project, 'main.go'), main);
    const cluster = await RealCluster.start({ nodes: 1 });
    onTestFinished(() => cluster.remove());
    const environment = { GEARMESH_ENDPOINT: cluster.endpoints[0]!, GEARMESH_TEST_PROGRAM: ENTRY };

    const [installation = '', ...others] = codeBlocks(PAGE, 'console');
    expect(others).toEqual([]);
    for (const step of installation.split('$ go ').slice(1)) {
      const [command = '', ...lines] = step.trim().split('\n');
      expect((await go(project, command.split(' '), environment)).trim()).toBe(lines.join('\n'));
    }

    // One test binary runs the examples and the tests of all guides. The statements of a guide share one scope.
    const tests = GUIDES.flat().filter(isDeclaration);
    const steps = GUIDES.map((blocks) => blocks.filter((block) => !isDeclaration(block)).join('\n'))
      .filter((code) => code !== '')
      .map((code) => `{\n${code}\n}`);
    const more = `func more(ctx context.Context, client *gearmesh.Client, worker *gearmesh.Worker) {\n${steps.join('\n')}\n}`;
    writeFileSync(join(project, 'main.go'), main.replace('\t}()', '\t\tmore(ctx, client, worker)\n$&'));
    writeFileSync(
      join(project, 'main_test.go'),
      fileOf([more, ...tests, 'func TestProgram(*testing.T) { main() }'].join('\n')),
    );
    await go(project, ['mod', 'vendor']);
    rmSync(join(folder, 'gearmesh'), { recursive: true });
    const lines = (await go(project, ['test', '-v', '-vet=off', '-count=1'], environment)).split('\n');
    const expected = printedBy(main + more);
    expect(expected.length).toBeGreaterThanOrEqual(steps.length);
    expect(
      lines.filter((line) => expected.includes(line)),
      lines.join('\n'),
    ).toEqual(expected);
    expect(lines.filter((line) => line.startsWith('--- PASS'))).toHaveLength(5);
  });
});
