import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { CliProcess } from '../../support/cli.js';
import { extractCommit } from '../../support/releases/sdk-sources.js';
import { ROOT } from '../../support/root.js';

/** Folder with the sources of the release, between `checkOut` and `removeCheckout`. */
export const CHECKOUT = join(ROOT, 'build/release-checkout');

/** Writes the sources of a revision to `CHECKOUT`. They use the packages of this checkout if both have the same dependencies. */
export function checkOut(revision: string): void {
  removeCheckout();
  extractCommit(revision, [], CHECKOUT);
  if (dependenciesOf(CHECKOUT) === dependenciesOf(ROOT)) {
    symlinkSync(join(ROOT, 'node_modules'), join(CHECKOUT, 'node_modules'), 'dir');
  } else run('npm', ['ci', '--ignore-scripts', '--prefer-offline'], CHECKOUT);
}

function dependenciesOf(folder: string): string {
  const { packages } = JSON.parse(readFileSync(join(folder, 'package-lock.json'), 'utf8'));
  return JSON.stringify({ ...packages, '': null });
}

export function removeCheckout(): void {
  rmSync(CHECKOUT, { recursive: true, force: true });
}

/** Bundles the release, and copies the files that a server needs at run time into `directory`. Returns the path of the entry file. */
export function bundleProgram(directory: string): string {
  const bundle = join(CHECKOUT, 'build/bundle');
  run(process.execPath, ['scripts/bundle.mjs', '--out', bundle], CHECKOUT);
  for (const name of ['gearmesh.mjs', 'program.mjs', 'proto']) {
    cpSync(join(bundle, name), join(directory, name), { recursive: true });
  }
  return join(directory, 'gearmesh.mjs');
}

/** Imports a TypeScript module of the release. `path` is relative to its repository. */
export async function importReleased<Module>(path: string): Promise<Module> {
  const { loadTs } = await import(pathToFileURL(join(CHECKOUT, 'scripts/load-ts.mjs')).href);
  return loadTs(path);
}

/** Returns the full commit hash of a revision. Throws if the revision does not exist. */
export function commitOf(revision: string): string {
  return execFileSync('git', ['rev-parse', '--verify', `${revision}^{commit}`], {
    cwd: ROOT,
    encoding: 'utf8',
  }).trim();
}

/** Runs a command of a release, and returns its standard output. Rejects unless the exit code is 0. */
export async function outputOf(program: string, args: readonly string[], environment = {}): Promise<string> {
  const { code, stdout, stderr } = await new CliProcess(args, { program, environment }).ended;
  if (code !== 0) throw new Error(`gearmesh ${args.join(' ')} exited with ${code}: ${stderr}`);
  return stdout;
}

function run(program: string, args: readonly string[], cwd: string): void {
  execFileSync(program, args, { cwd, stdio: ['ignore', 'ignore', 'inherit'] });
}
