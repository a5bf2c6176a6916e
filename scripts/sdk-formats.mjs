// Writes the SDK for loaders that cannot use its ES modules as they are. The conditions in package.json select a format.
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { build } from 'esbuild';
import { reachable } from './bundle-contents.mjs';

const ENTRIES = ['client', 'worker', 'opentelemetry', 'testing'];

export async function writeSdkFormats(dist) {
  await writeCommonJs(dist);
  writeBundlerEntries(join(dist, 'bundlers'));
  await writeWsForWebpack(dist);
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
    write(`${name}.js`, "import './load-grpc.cjs';", `export * from '../src/sdk/${name}/index.js';`);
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
