// Compiles the project into dist/ and adds two parts of the package: the bundled command (gearmesh.mjs, program.mjs) and
// further formats of the SDK (sdk-formats.mjs). package.json lists the packed files.
// All steps are in this file instead of pre and post scripts of package.json, which npm skips with --ignore-scripts.
//
// `--if-changed`: builds only if the sources have changed since the last build. npm runs this form (the script "prepare") on each
// installation and on the first `npx gearmesh` in a checkout, possibly while a cluster runs from dist/. For an installation from
// a git URL, npm does so in a separate clone.

import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { chmodSync, existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');
const dist = join(root, 'dist');
/** File in dist/ with the digest of its sources. */
const STAMP = 'sources.sha256';
/** File in dist/ with which the compiler checks and writes only the modules that a change affects. */
const BUILD_INFO = join(dist, 'tsconfig.tsbuildinfo');
/** Endings of the files that the compiler writes for a source. */
const OUTPUT = /\.(js|js\.map|d\.ts)$/;

/**
 * Names of the files that a build reads. Other files appear beside them while tests run, such as the bytecode of Python. They must
 * not cause a build, which rewrites modules while the tests load them.
 */
const SOURCE = /\.(tsx?|[cm]?js|json|css|html|svg)$/;

const digest = digestOf(
  'package-lock.json',
  'tsconfig.json',
  'cmd',
  'src',
  'proto',
  'scripts',
  // An archive of the repository has no tests.
  ...(existsSync(join(root, 'test')) ? ['test'] : []),
  'examples',
);
if (process.argv.includes('--if-changed') && readStamp() === digest) process.exit(0);

const tsc = compiler();
const began = Date.now();
rmSync(join(dist, STAMP), { force: true });
// dist/ is overwritten instead of deleted first, because a program that runs from it may still load files.
const flags = ['-p', join(root, 'tsconfig.json'), '--incremental', '--tsBuildInfoFile', BUILD_INFO];
const done = spawnSync(process.execPath, [tsc, ...flags], {
  stdio: 'inherit',
  cwd: root,
});
if (done.status !== 0) process.exit(done.status ?? 1);
await bundle();
// Only the compiler leaves current files untouched. Other files that this build did not write have no source any more.
for (const file of filesBelow(dist)) if (statSync(file).mtimeMs < began && !isOfCompiler(file)) rmSync(file);
chmodSync(join(dist, 'cmd/gearmesh.js'), 0o755);
writeFileSync(join(dist, STAMP), digest);

/** Returns the path of tsc. `npm pack` also builds, and installs nothing before that. */
function compiler() {
  try {
    return join(dirname(createRequire(import.meta.url).resolve('typescript/package.json')), 'bin/tsc');
  } catch (error) {
    if (error.code !== 'MODULE_NOT_FOUND') throw error;
    console.error(`The build needs the development dependencies. Run "npm ci" in ${root} first.`);
    process.exit(1);
  }
}

function isOfCompiler(file) {
  const source = join(root, relative(dist, file)).replace(OUTPUT, '.ts');
  return file === BUILD_INFO || (OUTPUT.test(file) && existsSync(source));
}

async function bundle() {
  // Imported late, because esbuild is slow to load and most runs with --if-changed end before this step.
  const { bundleServer, cacheProgram } = await import('./bundle-server.mjs');
  await bundleServer({ out: dist, protos: '../proto' });
  await cacheProgram(dist);
  await (await import('./sdk-formats.mjs')).writeSdkFormats(dist);
}

/** Returns the digest of the names and contents of all sources. */
function digestOf(...places) {
  const hash = createHash('sha256');
  for (const place of places) {
    const at = join(root, place);
    const files = statSync(at).isFile() ? [at] : filesBelow(at).filter((file) => SOURCE.test(file));
    for (const file of files) {
      const content = readFileSync(file);
      hash.update(`${relative(root, file)}\0${content.length}\0`).update(content);
    }
  }
  return hash.digest('hex');
}

function filesBelow(folder) {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort();
}

function readStamp() {
  try {
    return readFileSync(join(dist, STAMP), 'utf8');
  } catch {
    return '';
  }
}
