// Bundles the command and the server. The bundle contains all packages in the tested versions, so nothing has to be
// installed where it runs. Of @coaty/consensus.raft it contains only the Raft port, without sqlite3, @coaty/core and rxjs, which
// a dependency on that package would install.
import { createHash } from 'node:crypto';
import { chmodSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import { billOfMaterials, licences, packageFolders, unwanted } from './bundle-contents.mjs';
import { bundleDashboard } from './bundle-dashboard.mjs';
import { cacheOf, compile, EXPORT, exportsOf } from './program-format.mjs';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');

/** Defines the CommonJS variables that bundled packages use, because the bundle is an ES module. */
const COMMONJS = `import { createRequire as __createRequire } from 'node:module';
import { dirname as __dirnameOf } from 'node:path';
import { fileURLToPath as __pathOf } from 'node:url';
const require = __createRequire(import.meta.url);
const __filename = __pathOf(import.meta.url);
const __dirname = __dirnameOf(__filename);`;

/** Modules that are replaced. `request` matches the imported path, `from` the importing file. `contents` is the new code. */
const REPLACED = [
  {
    // The port imports a single value from raft-controller, which would pull the rest of the package into the bundle.
    request: /\/non-ported\/raft-controller$/,
    from: /consensus\.raft\/ported\//,
    contents: 'exports.emptyRaftData = null;',
  },
  {
    // Used only by the port's class Node, which Gearmesh does not use: src/cluster/consensus calls the Raft core directly.
    request: /\/@nodeguy\/channel\/lib$/,
    from: /consensus\.raft\/ported\//,
    contents: "module.exports = function Channel() { throw new Error('not part of the bundle'); };",
  },
  {
    // Optional native addon for faster strings. It cannot be bundled, and msgpackr works without it.
    request: /^msgpackr-extract$/,
    from: /\/msgpackr\//,
    contents: 'module.exports = undefined;',
  },
  {
    // Kerberos at a proxy, which Gearmesh does not offer. It would load a native addon.
    request: /^proxy-agent-negotiate$/,
    from: /https-proxy-agent/,
    contents: 'exports.createNegotiateAuth = undefined;',
  },
];

/** Plugins get the paths of files with the separator of the system. The metafile always has slashes. */
const withSlashes = (path) => path.replaceAll('\\', '/');

export const replace = {
  name: 'replace',
  setup(bundler) {
    REPLACED.forEach(({ request, from, contents }, index) => {
      bundler.onResolve({ filter: request }, ({ importer }) =>
        from.test(withSlashes(importer)) ? { path: String(index), namespace: 'replaced' } : null,
      );
      bundler.onLoad({ filter: new RegExp(`^${index}$`), namespace: 'replaced' }, () => ({
        contents,
        loader: 'js',
      }));
    });
  },
};

/** Changes the path from which grpc-js reads the proto of channelz. The bundle reads it from the folder `protos`. */
export const channelz = (protos) => ({
  name: 'channelz',
  setup(bundler) {
    bundler.onLoad({ filter: /grpc-js[\\/]build[\\/]src[\\/]channelz\.js$/ }, ({ path }) => {
      const text = readFileSync(path, 'utf8');
      const moved = text.replace('/../../proto`', `/${protos}/grpc/channelz/v1\``);
      if (moved === text)
        throw new Error(
          'grpc-js no longer reads the proto of channelz in the expected way: adapt scripts/bundle-server.mjs',
        );
      return { contents: moved, loader: 'js' };
    });
  },
});

/**
 * gearmesh.mjs contains only the entry point and the launcher of the agent, which runs as root and must stay small. Node.js keeps
 * the whole text of a loaded file in memory. Everything else is in this file.
 */
const PROGRAM = './program.mjs';
const PROGRAM_EXPORTS = `export const cli = () => import('./src/tools/cli/main.js');
export const commands = async () => (await import('./src/tools/cli/program.js')).program({ environment: {} });
export const agent = () => import('./src/tools/agent/process/main.js');
export const server = () => import('./src/server/process/server-main.js');
export const worker = () => import('./src/sdk/worker/index.js');`;

const withoutProgram = {
  name: 'without-program',
  setup(bundler) {
    bundler.onResolve({ filter: /\/src\/tools\/(cli|agent\/process)\/main\.js$/ }, () => ({
      path: join(root, 'scripts/program-loader.mjs'),
    }));
  },
};

/**
 * Writes gearmesh.mjs, program.mjs, dashboard/, THIRD-PARTY-LICENSES and sbom.cdx.json into the folder `out`. `protos` is the
 * path from there to the protos. `withMap` adds program.mjs.map.
 * Throws if the bundle would import a package at run time, or contain more of the Raft package than its port.
 */
export async function bundleServer({ out, protos, withMap = false }) {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const options = {
    absWorkingDir: root,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node20',
    metafile: true,
    write: false,
    logLevel: 'warning',
    // Keeps stack traces readable.
    minify: false,
    define: { GEARMESH_VERSION: JSON.stringify(version) },
    banner: { js: COMMONJS },
  };
  const entry = await build({ ...options, entryPoints: ['cmd/gearmesh.ts'], plugins: [withoutProgram] });
  const done = await build({
    ...options,
    stdin: { contents: PROGRAM_EXPORTS, resolveDir: root },
    format: 'cjs',
    // Cached code cannot call `import()`.
    supported: { 'dynamic-import': false },
    define: { ...options.define, 'import.meta.url': '__url' },
    banner: {
      js: `${EXPORT}(function (require, __filename, __dirname, __url) { 'use strict'; const module = {};`,
    },
    footer: { js: 'return module.exports; });' },
    plugins: [replace, channelz(protos)],
    outfile: join(out, PROGRAM),
    sourcemap: withMap && 'external',
  });
  // Calls of `require` may remain in the bundle: packages such as ws load their optional dependencies this way, in a try block.
  const missing = Object.values(done.metafile.inputs)
    .flatMap((input) => input.imports)
    .filter(
      ({ external, kind, path }) =>
        external && kind !== 'require-call' && path !== '<runtime>' && !isBuiltin(path),
    );
  if (missing.length > 0)
    throw new Error(`the bundle still imports ${missing.map((i) => i.path).join(', ')}`);
  const inputs = [...Object.keys(done.metafile.inputs), ...(await bundleDashboard(out))];
  const forbidden = unwanted(inputs);
  if (forbidden.length > 0) throw new Error(`these must not be in the bundle:\n  ${forbidden.join('\n  ')}`);
  const output = (ending) => done.outputFiles.find(({ path }) => path.endsWith(ending)).text;
  if (withMap) replaceFile(join(out, `${PROGRAM}.map`), output('.map'), 0o644);
  // esbuild leaves other characters than ASCII in comments. With them, V8 would keep two bytes for each character of the file.
  const text = output('.mjs').replace(
    /[\x80-\uffff]/g,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
  replaceFile(join(out, PROGRAM), `${text}// ${createHash('sha256').update(text).digest('hex')}`, 0o644);
  replaceFile(join(out, 'gearmesh.mjs'), entry.outputFiles[0].contents, 0o755);
  replaceFile(join(out, 'THIRD-PARTY-LICENSES'), licences(root, packageFolders(inputs)), 0o644);
  replaceFile(join(out, 'sbom.cdx.json'), billOfMaterials(root, packageFolders(inputs)), 0o644);
}

/** Writes program.cache beside the program in the folder `out`. It contains the functions that run during a start. */
export async function cacheProgram(out) {
  const url = pathToFileURL(join(out, PROGRAM));
  const source = readFileSync(url, 'utf8');
  const script = compile(url, source);
  for (const load of Object.values(exportsOf(url, script.runInThisContext()))) await load();
  replaceFile(join(out, 'program.cache'), cacheOf(source, script), 0o644);
}

/** Replaces a file atomically, because a cluster that runs from it may start a node at any time. */
function replaceFile(path, content, mode) {
  const fresh = `${path}.${process.pid}`;
  writeFileSync(fresh, content);
  chmodSync(fresh, mode);
  renameSync(fresh, path);
}
