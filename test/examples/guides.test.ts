/**
 * Goal: the examples of the guides work as printed. The `console` blocks of a page run in one shell, and each command must print
 * the lines below it, where "…" stands for any text and "⋮" for any lines. Before them, the `ts` blocks run as one program, and each
 * `console.log` must print its comment.
 */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { transformSync } from 'esbuild';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { schemaSql } from '../../src/tools/outbox/schema.js';
import { NO_POSTGRES, Postgres } from '../support/postgres.js';
import { RealCluster } from '../support/real-cluster.js';
import { startRelay } from '../support/relay.js';
import { ENTRY, ROOT } from '../support/root.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { ShellLine } from '../support/shell.js';
import { codeBlocks, outputPattern, section } from '../support/shell-examples.js';

const GUIDES = [
  'jobs',
  'results',
  'workers',
  'batches',
  'changes',
  'middleware',
  'testing',
  'from-bullmq',
  'failures',
  'failed-jobs',
  'ended-jobs',
  'long-jobs',
  'limits',
  'tenants',
  'many-jobs',
  'files',
  'schedules',
  'schedules-as-code',
  'unique',
  'groups',
  'workflows',
  'steps',
  'signals',
  ...(NO_POSTGRES ? [] : ['outbox']),
];
let cluster: RealCluster;
/** Inside the package, so that programs can import the package by its name. */
let folder: string;

/** Empty except while the guide of the outbox runs. */
let outboxUrl = '';

const pageOf = (guide: string): string => readFileSync(join(ROOT, `docs/using/${guide}.md`), 'utf8');
const programOf = (guide: string): string => codeBlocks(pageOf(guide), 'ts').join('\n');

async function outputOf(script: string, more = {}): Promise<string> {
  const environment = {
    GEARMESH_ENDPOINT: cluster.endpoints[0]!,
    no_proxy: '127.0.0.1',
    GEARMESH_OUTBOX_URL: outboxUrl,
    ...more,
  };
  const shell = new ShellLine(script, { cwd: ROOT, environment });
  onTestFinished(async () => void (await shell.stop()));
  const { code, stdout, stderr } = await shell.ended;
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

/** `startOutbox` runs this command, because the program of the guide needs it too. */
const RELAY = 'gearmesh outbox relay &';
/** Lets `psql` wait until the relay has seen all rows. */
const PSQL = `psql() {
  command psql "$@"
  while [ -n "$(command psql -At "$GEARMESH_OUTBOX_URL" -c 'SELECT id FROM gearmesh_outbox WHERE error IS NULL')" ]; do sleep 0.1; done
}`;

/** Starts a database and a relay. Returns the function that stops them. */
async function startOutbox(): Promise<() => Promise<void>> {
  const postgres = await Postgres.start();
  const db = await postgres.connect();
  await db.query(schemaSql('gearmesh_outbox')).finally(() => db.end());
  const relay = startRelay(postgres.url, cluster.endpoints);
  await relay.printed('active');
  outboxUrl = postgres.url;
  return async () => {
    outboxUrl = '';
    await relay.stop();
    await postgres.remove();
  };
}

async function runCommands(page: string, environment = {}): Promise<void> {
  const steps = codeBlocks(page, 'console')
    .join('\n')
    .replaceAll('127.0.0.1:7732', cluster.node('n1').http)
    .replaceAll('127.0.0.1:7730', cluster.endpoints[0]!)
    .split(/^\$ /m)
    .slice(1)
    .map((step) => step.split('\n'));
  const script = [
    'set -e',
    `gearmesh() { '${process.execPath}' '${ENTRY}' "$@"; }`,
    PSQL,
    ...steps.map(([line]) => `${line === RELAY ? '' : line}\nprintf '\\0'`),
  ];
  const outputs = (await outputOf(script.join('\n'), environment)).split('\0');
  for (const [i, [line, ...shown]] of steps.entries())
    expect(outputs[i]!.trim(), line).toMatch(outputPattern(shown));
}

beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
  mkdirSync(join(ROOT, 'build'), { recursive: true });
  folder = mkdtempSync(join(ROOT, 'build/guides-'));
});

afterAll(async () => {
  await cluster.remove();
  rmSync(folder, { recursive: true, force: true });
});

describe.each(GUIDES)('docs/using/%s.md', (guide) => {
  if (guide === 'outbox') beforeAll(startOutbox);

  // sdk/python/tests/test_manual.py and test/conformance/go/package.test.ts run the tabs of their languages.
  it('has only code blocks that a test runs', () => {
    expect(pageOf(guide).match(/^```(?!(console|ts|python|go)$)\w+/gm)).toBeNull();
  });

  it('shows the output of its program', async () => {
    const file = join(folder, `${guide}.mjs`);
    writeFileSync(
      file,
      transformSync(programOf(guide), { loader: 'ts', format: 'esm', target: 'node20' }).code,
    );
    const shown = [...programOf(guide).matchAll(/console\.log\(.*\/\/ (.*)/g)].map((match) => match[1]);
    expect((await outputOf(`'${process.execPath}' '${file}'`)).trim().split('\n')).toEqual(shown);
  });

  it('shows the output of each command', () => runCommands(pageOf(guide)));
});

it.each(['reference/step-rules', 'operating/quotas', 'operating/troubleshooting-jobs'])(
  'docs/%s.md shows the output of each command',
  (page) => runCommands(readFileSync(join(ROOT, `docs/${page}.md`), 'utf8')),
);

it('no other page has an example in TypeScript', () => {
  // test/integration/install follows the tutorial, and test/compat/guides the recipe for NestJS. The reference of the SDK has only declarations.
  // The start page repeats the program of README.md.
  const checked = new RegExp(
    `^using/(${GUIDES.join('|')}|outbox|tutorial|nestjs)\\.md$|^reference/sdk-|^index\\.md$`,
  );
  const others = readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' }).filter(
    (path) => path.endsWith('.md') && !checked.test(path),
  );
  const hasExample = (path: string) =>
    /^ *```(ts|typescript)$/m.test(readFileSync(join(ROOT, 'docs', path), 'utf8'));
  expect(others.filter(hasExample)).toEqual([]);
});

it('the programs of the guides compile', async () => {
  for (const guide of GUIDES) writeFileSync(join(folder, `${guide}.ts`), programOf(guide));
  const compilerOptions = { rootDir: '../..', paths: { 'gearmesh/*': ['../../src/sdk/*/index.ts'] } };
  writeFileSync(
    join(folder, 'tsconfig.json'),
    JSON.stringify({ extends: '../../tsconfig.json', compilerOptions, include: ['*.ts'] }),
  );
  await outputOf(`node_modules/.bin/tsc --noEmit -p '${folder}'`);
});

it('each cron expression of the reference has the stated time', async () => {
  const client = cluster.client();
  onTestFinished(() => client.close());
  const rows = [
    ...section(
      readFileSync(join(ROOT, 'docs/reference/cron.md'), 'utf8'),
      'Write and check an expression',
    ).matchAll(/^\| `(.+?)` \|.*\| (\S+) (\S+) \|$/gm),
  ];
  expect(rows.length).toBeGreaterThan(10);
  for (const [, cron, day, time] of rows) {
    const [first] = await client.schedules.preview({ cron }, { after: new Date('2030-06-01'), count: 1 });
    expect(first!.nominalAt, cron).toEqual(new Date(`${day}T${time}Z`));
  }
});

it('docs/operating/set-up-files.md shows the output of each command', async () => {
  const secure = await SecureCluster.start({ nodes: 1 });
  onTestFinished(() => secure.remove());
  await runCommands(readFileSync(join(ROOT, 'docs/operating/set-up-files.md'), 'utf8'), {
    GEARMESH_ENDPOINT: secure.cluster.endpoints[0]!,
    GEARMESH_TLS_CA: secure.ca.certFile,
    GEARMESH_TOKEN_FILE: secure.adminTokenFile,
  });
});
