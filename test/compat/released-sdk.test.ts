/**
 * Goal: a program written for the SDK of the last release compiles and works with the SDK of this checkout, installed as a
 * package with its exports and declarations.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ADMIN } from '../support/releases/contents.js';
import { prepareAdministered, sdkPrograms } from '../support/releases/recorded.js';
import { ROOT } from '../support/root.js';

/** Compiler options of a user project. They do not depend on those of this repository. */
const PROJECT = {
  compilerOptions: { module: 'NodeNext', target: 'ES2022', strict: true, types: ['node'], outDir: 'out' },
  include: ['*.ts'],
};

const PROGRAMS = sdkPrograms('.ts');
/** The other programs start their own node. */
const NEEDS_CLUSTER = 'basics';

let project: string;

/** Follows the upgrade steps of the changelog. */
function upgraded(program: string): string {
  return program
    .replace(/^.*\.(declareDefaults|declaredDefaults)\b.*\n/gm, '')
    .replace(/strictValues: \w+,?/g, '')
    .replace(/(const mixed: [^;]+);/, '$1.catch((error) => error.results);')
    .replaceAll('/^INSERT INTO', '/^SELECT set_config.*INSERT INTO');
}

/** Runs Node.js with these arguments, and returns its output. Rejects with the output unless the exit code is 0. */
function run(args: readonly string[], environment: Readonly<Record<string, string>> = {}): Promise<string> {
  const options = { cwd: project, env: { ...process.env, ...environment }, timeout: 120_000 };
  return new Promise((resolve, reject) => {
    execFile(process.execPath, args, options, (error, stdout) =>
      error === null ? resolve(stdout) : reject(new Error(`${error.message}${stdout}`)),
    );
  });
}

beforeAll(async () => {
  // The project is inside the checkout, so that the dependencies of the SDK are found.
  mkdirSync(join(ROOT, 'build'), { recursive: true });
  project = mkdtempSync(join(ROOT, 'build/sdk-'));
  mkdirSync(join(project, 'node_modules'));
  symlinkSync(ROOT, join(project, 'node_modules/gearmesh'), 'dir');
  writeFileSync(join(project, 'package.json'), '{"type":"module"}');
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify(PROJECT));
  for (const path of PROGRAMS)
    writeFileSync(join(project, basename(path)), upgraded(readFileSync(path, 'utf8')));
  await run([join(ROOT, 'node_modules/typescript/bin/tsc'), '-p', project]);
});

afterAll(() => {
  rmSync(project, { recursive: true, force: true });
});

it.concurrent.each(PROGRAMS.map((path) => basename(path, '.ts')))(
  'the program %s compiles and works',
  async (name) => {
    const cluster = name === NEEDS_CLUSTER ? await prepareAdministered({}) : null;
    await cluster?.launch();
    const environment = { GEARMESH_ENDPOINT: cluster?.endpoints.join() ?? '', ADMIN_TOKEN: ADMIN.token };
    const output = await run([join(project, `out/${name}.js`)], environment).finally(() => cluster?.remove());
    expect(output).toContain('everything works');
  },
);
