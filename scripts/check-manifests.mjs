// Checks k8s/: renders the base and each overlay with an old and a new release of kustomize, checks the result, and compares it
// with the manifests of earlier Gearmesh releases. Fails if no program can render the manifests. With --strict, as in CI, also
// fails if Go is installed but a release of kustomize could not be built.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { parse, parseAllDocuments } from 'yaml';
import { parseDockerfile } from './dockerfile.mjs';
import { render, renderers, shortcomings } from './kustomize.mjs';
import { loadTs, root } from './load-ts.mjs';
import { manifestFaults, upgradeFaults } from './manifest-rules.mjs';
import { moveFaults } from './manifest-security.mjs';

const print = (line) => process.stdout.write(`${line}\n`);
let failed = false;

function report(what, faults) {
  print(`${faults.length === 0 ? 'ok' : 'WRONG'}: ${what}`);
  for (const fault of faults) print(`  ${fault}`);
  failed ||= faults.length > 0;
}

function objectsOf(text) {
  return parseAllDocuments(text).map((document) => {
    if (document.errors.length > 0) throw document.errors[0];
    return document.toJS();
  });
}

/** Returns a normalised form for comparisons, because releases of kustomize sort objects and keys differently. */
function contentOf(objects) {
  const sorted = (_, value) =>
    value !== null && typeof value === 'object' && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
      : value;
  return objects
    .map((one) => JSON.stringify(one, sorted))
    .sort()
    .join('\n');
}

/** Returns the objects in the files of a kustomization, without rendering them. */
function readUnrendered(folder) {
  const { resources } = parse(readFileSync(join(folder, 'kustomization.yaml'), 'utf8'));
  const unlisted = readdirSync(folder).filter(
    (name) => name !== 'kustomization.yaml' && !resources.includes(name),
  );
  if (unlisted.length > 0)
    throw new Error(`${folder}/kustomization.yaml does not list ${unlisted.join(', ')}`);
  return resources.flatMap((name) => objectsOf(readFileSync(join(folder, name), 'utf8')));
}

/** Returns those paths that the HTTP listener of a node serves. */
async function servedPaths(paths) {
  const { createHttpServer } = await loadTs('src/server/api/http/index.ts');
  const { systemClock } = await loadTs('src/shared/base/time/system-clock.ts');
  const { plainPort } = await loadTs('src/shared/tls/plain-port.ts');
  const log = { info() {}, warn() {}, error() {} };
  const server = createHttpServer({
    api: { name: 'n', phase: 'starting' },
    gate: { mode: 'off', connect: () => ({ caller: () => ({ admit() {} }) }) },
    terminator: plainPort(),
    metrics: { contentType: 'text/plain', text: async () => '' },
    clock: systemClock,
    listen: { host: '127.0.0.1', port: 0 },
    log,
  });
  await server.listen();
  const served = new Set();
  for (const path of paths) {
    const { status } = await fetch(`http://127.0.0.1:${server.port}${path}`);
    if (status !== 404) served.add(path);
  }
  await server.close();
  return served;
}

const paths = ['/metrics', '/livez', '/readyz', '/startupz'];
const facts = {
  config: await loadTs('src/server/config/index.ts'),
  paths: await servedPaths([...paths, '/nothing']),
  image: parseDockerfile(readFileSync(join(root, 'deploy/Dockerfile'), 'utf8')).at(-1),
  rules: parse(readFileSync(join(root, 'deploy/prometheus-rules.yml'), 'utf8')),
};
if (facts.paths.size !== paths.length)
  report(`the node serves ${paths.join(' ')}`, [[...facts.paths].join(' ')]);

const base = join(root, 'k8s/base');
report('k8s/base without rendering', manifestFaults(readUnrendered(base), facts));

const releases = join(root, 'test/fixtures/releases');
for (const version of readdirSync(releases).filter((name) => existsSync(join(releases, name, 'k8s')))) {
  const faults = upgradeFaults(readUnrendered(join(releases, version, 'k8s')), readUnrendered(base));
  report(`k8s/base can be applied over that of release ${version}`, faults);
}

const overlays = join(root, 'k8s/overlays');
const kustomizations = readdirSync(overlays, { recursive: true }).filter(
  (path) => basename(path) === 'kustomization.yaml',
);
const folders = [base, ...kustomizations.sort().map((path) => join(overlays, dirname(path)))];
const { found, missing } = renderers(root);
const contents = new Map();
const steps = new Map();
for (const renderer of found) {
  for (const folder of folders) {
    const name = folder.slice(root.length + 1);
    if (renderer.baseOnly && folder !== base) {
      print(`skipped: ${name} rendered by ${renderer.name}, which does not support such overlays`);
      continue;
    }
    try {
      const objects = objectsOf(render(renderer, folder));
      const faults = manifestFaults(objects, facts);
      const content = contentOf(objects);
      if (content !== (contents.get(folder) ?? content))
        faults.push('the result differs from that of the other programs');
      contents.set(folder, content);
      if (basename(dirname(folder)) === 'move-to-tls') steps.set(basename(folder), objects);
      report(`${name} rendered by ${renderer.name}`, faults);
    } catch (error) {
      report(`${name} rendered by ${renderer.name}`, [error.message]);
    }
  }
}
if (steps.size > 0) report('the steps of the move to TLS can follow one another', moveFaults(steps));
for (const { name, why } of missing) print(`skipped: rendering by ${name}: ${why}`);
const strict = process.argv.includes('--strict');
report('the required releases of kustomize are available', shortcomings({ found, missing }, strict));
process.exitCode = failed ? 1 : 0;
