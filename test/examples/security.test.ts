import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { freeDevPort } from '../support/ports.js';
import { until, WAIT_MS } from '../support/real-cluster.js';
import { ENTRY, ROOT } from '../support/root.js';
import { ShellLine } from '../support/shell.js';
import { codeBlocks, section, shellCommands } from '../support/shell-examples.js';

/**
 * Goal: a reader who follows README.md and docs/operating/security.md gets a secure cluster. The commands run as printed, in a
 * project that has the package installed. Only the ports differ.
 */
const read = (page: string): string => readFileSync(join(ROOT, page), 'utf8');
const GUIDE = read('docs/operating/security.md');
const LINES = shellCommands(`${section(read('README.md'), 'A secure cluster')}\n${GUIDE}`);

/** One step for each command: a part of the command, its output, and its exit code. `running`: the command does not end. */
const STEPS: readonly (readonly [part: string, output: RegExp, end: number | 'running'])[] = [
  ['certs create', /ca\.crt/, 0],
  ['access secret', /wrote an administrator token/, 0],
  ['dev --nodes 3', /The cluster is ready/, 'running'],
  ['export GEARMESH_ENDPOINT', /^$/, 0],
  ['export GEARMESH_TLS_CA', /^$/, 0],
  ['cluster status', /leader n\d[\s\S]*^n1 [\s\S]*^n2 [\s\S]*^n3 /m, 0],
  ['token create shop', /token:shop/, 0],
  ['token create reverser', /token:reverser/, 0],
  ['work reverse', /session opened/, 'running'],
  ['submit reverse', /!dlroW olleH/, 0],
  ['whoami', /token:shop[\s\S]*submitter +default +reverse/, 0],
  ['submit payroll', /needs the role submitter for the function "payroll"/, 6],
  ['work reverse', /token:shop may not run jobs: it needs the role worker/, 6],
  ['work payroll', /needs the role worker for the function "payroll"/, 6],
  ['token revoke', /token:reverser is revoked/, 0],
  ['audit --json', /^$/, 0],
  ['audit verify', /verified records 1 to 5\b/, 0],
];
/** Position in `STEPS` before which the page refers to the program of docs/using/connecting.md. */
const PROGRAM_AT = STEPS.findIndex(([part]) => part === 'token revoke');

let project: string;
let basePort: number;
const exported: string[] = [];
const running: ShellLine[] = [];

function localize(text: string): string {
  return text
    .replaceAll(/(?<=127\.0\.0\.1:)77[345]0/g, (port) => String(Number(port) - 7730 + basePort))
    .replace('dev --nodes 3', `$& --base-port ${basePort}`);
}

function start(line: string): ShellLine {
  return new ShellLine(localize([...exported, line].join('\n')), { cwd: project, environment: {} });
}

async function expectEnd(line: string, output: RegExp, code: number): Promise<void> {
  const done = await start(line).ended;
  expect(done.stdout + done.stderr).toMatch(output);
  expect(done.code, done.stderr).toBe(code);
}

function follow(from: number, to: number): void {
  test.each(STEPS.map((step, i) => [LINES[i]!, ...step] as const).slice(from, to))(
    '%s',
    async (line, part, output, end) => {
      expect(line).toContain(part);
      if (end === 'running') {
        // A shell without a terminal makes its background commands ignore Ctrl-C.
        running.push(start(line.replace(/ &$/, '')));
        await running.at(-1)!.printed(output);
      } else {
        await expectEnd(line, output, end);
      }
      if (line.startsWith('export ')) exported.push(line);
    },
  );
}

beforeAll(async () => {
  basePort = await freeDevPort(3);
  project = mkdtempSync(join(tmpdir(), 'gearmesh-security-'));
  mkdirSync(join(project, 'node_modules/.bin'), { recursive: true });
  symlinkSync(ROOT, join(project, 'node_modules/gearmesh'));
  symlinkSync(ENTRY, join(project, 'node_modules/.bin/gearmesh'));
});

afterAll(async () => {
  for (const line of running.reverse()) await line.stop();
  rmSync(project, { recursive: true, force: true });
});

test('this test has a step for each command of the pages', () => {
  expect(LINES).toHaveLength(STEPS.length);
});

follow(0, PROGRAM_AT);

test('the program runs a job', async () => {
  writeFileSync(
    join(project, 'program.mjs'),
    localize(codeBlocks(read('docs/using/connecting.md'), 'js')[0]!),
  );
  await expectEnd('node program.mjs', /^!dlroW olleH\n+$/, 0);
});

follow(PROGRAM_AT, STEPS.length);

test('the revoked worker has lost its session', () => running.at(-1)!.printed(/the API token is unknown/));

test('the cluster rejects plain text, and callers without a credential', async () => {
  await expectEnd('GEARMESH_TLS_CA= npx gearmesh jobs list', /the port requires TLS/, 4);
  await expectEnd('GEARMESH_TOKEN_FILE= npx gearmesh jobs list', /a caller without a credential may not/, 6);
});

test('a new file restores the access of the administrator', async () => {
  await expectEnd('npx gearmesh access secret new.token', /wrote/, 0);
  await expectEnd('npx gearmesh access grants --token-file new.token', /the token is unknown/, 6);
  renameSync(join(project, 'new.token'), join(project, 'secrets/admin.token'));
  await until(WAIT_MS, async () => (await start('npx gearmesh access grants').ended).code === 0);
});
