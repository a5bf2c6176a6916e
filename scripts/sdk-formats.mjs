// Writes the SDK in the formats of the package. The conditions in package.json select a format.
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { build } from 'esbuild';
import { reachable } from './bundle-contents.mjs';

const ENTRIES = ['client', 'worker', 'opentelemetry', 'testing'];

export async function writeSdkFormats(dist) {
  await writeEsModules(dist);
  await writeCommonJs(dist);
  writeBundlerEntries(join(dist, 'bundlers'));
  await writeWsForWebpack(dist);
}

/**
 * Joins the modules into a few files, because Node.js needs more time to find and link a module than to run it. The entries share
 * their common code, so a program has one copy of each class. grpc-js stays outside, because users pass objects of it to the SDK.
 */
async function writeEsModules(dist) {
  const { dependencies, optionalDependencies, peerDependencies } = JSON.parse(
    readFileSync(join(dist, '../package.json'), 'utf8'),
  );
  const packages = Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies });
  const { outputFiles } = await build({
    absWorkingDir: dist,
    entryPoints: ENTRIES.map((name) => `src/sdk/${name}/index.js`),
    // Each entry is as deep in dist/ as its source, which finds the command by a relative path.
    outbase: 'src',
    outdir: 'esm',
    chunkNames: 'sdk/shared-[hash]',
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    // The SDK uses only a few small modules of this package. THIRD-PARTY-LICENSES has its licence.
    external: ['#ws', ...packages.filter((name) => name !== '@bufbuild/protobuf')],
    write: false,
  });
  const all = outputFiles.map(({ text }) => text).join('');
  for (const { path, text } of outputFiles) {
    mkdirSync(join(path, '..'), { recursive: true });
    writeFileSync(path, withClassNames(text, all));
  }
}

/**
 * esbuild numbers names that occur twice, so stack traces would show `Client10`. An exported class gets its name back from a
 * property. The option `keepNames` would instead slow down the creation of each closure.
 */
function withClassNames(text, all) {
  return text.replace(/^var (([A-Za-z]+)\d+) = (class\b.*?^\});$/gms, (whole, numbered, name, body) =>
    all.includes(`${numbered} as ${name}`) ? `var ${numbered} = { ${name}: ${body} }.${name};` : whole,
  );
}

/**
 * The modules are for loaders such as Jest. Node.js itself loads the ES modules also for `require`, so a program has one copy of each
 * class. TypeScript needs the declarations, because it assumes that `require` cannot load a package of the type "module".
 */
async function writeCommonJs(dist) {
  const outdir = join(dist, 'commonjs');
  const filesOf = (index) => reachable(ENTRIES.map((name) => join(dist, 'src/sdk', name, index))).files;
  for (const file of filesOf('index.d.ts')) cpSync(file, join(outdir, relative(dist, file)));
  writeFileSync(join(outdir, 'package.json'), '{ "type": "commonjs" }\n');
  const { outputFiles } = await build({
    entryPoints: filesOf('index.js'),
    outbase: dist,
    outdir,
    format: 'cjs',
    platform: 'node',
    define: { 'import.meta.url': 'URL_OF_ES_MODULE' },
    write: false,
  });
  for (const { path, text } of outputFiles) {
    const original = JSON.stringify(relative(path, join(dist, relative(outdir, path))).replaceAll(sep, '/'));
    const url = `require("node:url").pathToFileURL(require("node:path").join(__filename, ${original}))`;
    mkdirSync(join(path, '..'), { recursive: true });
    // The package.json of this folder has no `imports`, which older versions of Jest would ignore.
    writeFileSync(path, text.replaceAll('URL_OF_ES_MODULE', url).replaceAll('"#ws"', '"ws"'));
  }
}

/**
 * grpc-js and ws call `require` for modules of Node.js, and an ES bundle of esbuild has no such function. These entries provide a global one
 * while they are loaded.
 */
function writeBundlerEntries(folder) {
  mkdirSync(folder, { recursive: true });
  const write = (name, ...lines) => writeFileSync(join(folder, name), `${lines.join('\n')}\n`);
  write(
    'load-grpc.cjs',
    "const isMissing = !('require' in globalThis);",
    'if (isMissing) globalThis.require = process.getBuiltinModule;',
    "try { require('@grpc/grpc-js'); require('#ws'); } finally { if (isMissing) delete globalThis.require; }",
  );
  for (const name of ENTRIES)
    write(`${name}.js`, "import './load-grpc.cjs';", `export * from '../esm/sdk/${name}/index.js';`);
}

/**
 * webpack warns about each optional addon that `ws` tries to load. It therefore gets a copy of `ws` without these attempts, through
 * `imports` in package.json. The SDK needs neither addon: its masks are zero, and Node.js validates UTF-8.
 */
async function writeWsForWebpack(dist) {
  const root = join(dist, '..');
  await build({
    absWorkingDir: root,
    entryPoints: ['node_modules/ws/index.js'],
    outfile: join(dist, 'bundlers/ws.cjs'),
    bundle: true,
    platform: 'node',
    define: { 'process.env.WS_NO_BUFFER_UTIL': 'true', 'process.env.WS_NO_UTF_8_VALIDATE': 'true' },
    banner: { js: `/*!\n${readFileSync(join(root, 'node_modules/ws/LICENSE'), 'utf8')}*/` },
  });
}
