// Measures which lines of src/ the processes of a command reach. It sees the modules in dist/src and the bundle, so unit tests need
// `--mode built`. docs/internals/tests.md#coverage lists its limits.
import { spawnSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { bundleServer } from './bundle-server.mjs';
import { hasRun, placesOf, statementsOf } from './coverage-lines.mjs';
import { root } from './load-ts.mjs';

const USAGE = `usage: npm run coverage -- run COMMAND…    adds the command to the measurement; a new build starts a new one
       npm run coverage -- report [FOLDER]  prints figures by folder, and the lines of FOLDER that nothing has reached`;

const folder = resolve(root, process.env.COVERAGE_FOLDER ?? 'coverage/processes');
const STAMP = 'sources.sha256';
const read = (...path) => readFileSync(join(...path), 'utf8');
const isOfThisBuild = () =>
  existsSync(join(folder, STAMP)) && read(folder, STAMP) === read(root, 'dist', STAMP);
const filesLike = (pattern) => readdirSync(folder).filter((name) => pattern.test(name));

function fail(message) {
  console.error(message);
  process.exit(2);
}

function build() {
  const { status } = spawnSync(process.execPath, [join(root, 'scripts/build.mjs'), '--if-changed'], {
    stdio: 'inherit',
  });
  if (status !== 0) fail('the build failed');
}

async function run([program, ...args]) {
  build();
  if (!isOfThisBuild()) {
    mkdirSync(folder, { recursive: true });
    // The tests of the agent start processes as other users.
    chmodSync(folder, 0o1777);
    for (const name of filesLike(/^\d+\.(jsonl|writes)$/)) rmSync(join(folder, name));
    await bundleServer({ out: folder, protos: '../proto', withMap: true });
    if (read(folder, 'program.mjs') !== read(root, 'dist/program.mjs'))
      fail('the source map does not fit dist/program.mjs');
    writeFileSync(join(folder, STAMP), read(root, 'dist', STAMP));
  }
  const probe = JSON.stringify(join(root, 'scripts/coverage-probe.cjs'));
  const env = {
    ...process.env,
    COVERAGE_FOLDER: folder,
    NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --require ${probe}`,
  };
  const { status, error } = spawnSync(program, args, { stdio: 'inherit', env });
  if (error !== undefined) fail(`cannot run ${program}: ${error.message}`);
  process.exitCode = status ?? 1;
}

/** Returns the compiled files by the end of their paths, with a byte for each character that is 1 if it has run. */
function compiledFiles(sources) {
  const paths = sources
    .map((source) => `dist/${source.replace(/\.ts$/, '.js')}`)
    .map((name) => [name, join(root, name)]);
  const files = new Map(
    [...paths, ['program.mjs', join(folder, 'program.mjs')]].map(([name, path]) => {
      const text = read(path);
      return [name, { path, text, ran: new Uint8Array(text.length) }];
    }),
  );
  for (const name of filesLike(/\.jsonl$/)) {
    // A kill can cut off a line.
    const lines = read(folder, name)
      .split('\n')
      .filter((line) => /^\[.*\}\]$/.test(line));
    for (const { url, length, bounds } of lines.flatMap((line) => JSON.parse(line))) {
      // Tests also run installed copies. Files of other releases have other lengths.
      const file = files.get(/dist\/src\/.*|program\.mjs$/.exec(url)[0]);
      if (file?.text.length !== length) continue;
      for (let at = 0; at < bounds.length; at += 2) file.ran.fill(1, bounds[at], bounds[at + 1]);
    }
  }
  return files.values();
}

/** Returns the lines of each source that count, with their number, their text, and whether they were reached. */
function measure() {
  const sources = readdirSync(join(root, 'src'), { recursive: true })
    .filter((name) => /(?<!\.d)\.ts$/.test(name) && !name.startsWith('dashboard/'))
    .map((name) => `src/${name}`)
    .sort();
  /** For each source and each file into which it is compiled, the places by line. */
  const compiled = new Map(sources.map((source) => [source, new Map()]));
  for (const { path, text, ran } of compiledFiles(sources)) {
    const map = JSON.parse(read(`${path}.map`));
    map.sources = map.sources.map((source) => relative(root, resolve(dirname(path), source)));
    for (const { offset, source, line, column } of placesOf(text, map)) {
      const forms = compiled.get(source);
      if (forms === undefined) continue;
      if (!forms.has(path)) forms.set(path, []);
      forms.get(path)[line] ??= [];
      forms.get(path)[line].push({ column, hasRun: ran[offset] === 1 });
    }
  }
  return sources.flatMap((source) => {
    const text = read(root, source);
    const texts = text.split('\n');
    const forms = [...compiled.get(source).values()];
    return [...statementsOf(source, text)].map(([line, statements]) => ({
      source,
      number: line + 1,
      text: texts[line].trim(),
      isReached: statements.every((statement) => forms.some((places) => hasRun(places, statement))),
    }));
  });
}

function report(chosen) {
  build();
  if (!isOfThisBuild())
    fail('nothing was measured with these sources: use "npm run coverage -- run COMMAND"');
  const below = chosen.replace(/\/$/, '');
  const lines = measure().filter(({ source }) => `${source}/`.startsWith(`${below}/`));
  if (lines.length === 0) fail(`${chosen}: expected a folder or file in src, such as src/cluster`);
  const totals = new Map();
  for (const { source, number, text, isReached } of lines) {
    if (!isReached && below !== 'src') console.log(`${source}:${number}: ${text}`);
    const parts = source.split('/');
    const first = below.split('/').length;
    // The chosen folder and two levels below it.
    for (let depth = first; depth === first || depth < Math.min(first + 3, parts.length); depth++) {
      const name = parts.slice(0, depth).join('/');
      const { all, reached } = totals.get(name) ?? { all: 0, reached: 0 };
      totals.set(name, { all: all + 1, reached: reached + Number(isReached) });
    }
  }
  console.log('reached  lines   share');
  for (const [name, { all, reached }] of totals) {
    const share = (Math.floor((1000 * reached) / all) / 10).toFixed(1);
    console.log(`${String(reached).padStart(7)}${String(all).padStart(7)}${share.padStart(6)} %  ${name}`);
  }
}

const [action, ...rest] = process.argv.slice(2);
if (action === 'run' && rest.length > 0) await run(rest);
else if (action === 'report' && rest.length <= 1) report(rest[0] ?? 'src');
else fail(USAGE);
