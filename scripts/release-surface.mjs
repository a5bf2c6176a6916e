// Records the public interface ("surface") of this checkout for a release. Writes the protos, the manifests of k8s/base,
// surface.json and the values of agent/agent.yaml to test/fixtures/releases/VERSION, or to --out DIR. Tests compare later versions
// with this record.
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { loadTs, root } from './load-ts.mjs';

const USAGE = 'usage: npm run release:surface -- --version 1.2.3 [--out DIR]';

function fail(message) {
  console.error(`release-surface: ${message}`);
  process.exit(2);
}

function options() {
  try {
    const { version, out } = parseArgs({
      options: { version: { type: 'string' }, out: { type: 'string' } },
    }).values;
    if (!/^\d+\.\d+\.\d+$/.test(version ?? '')) fail(`--version must be a release such as 1.2.3\n${USAGE}`);
    return { out: resolve(out ?? join(root, 'test/fixtures/releases', version)) };
  } catch (error) {
    return fail(`${error.message}\n${USAGE}`);
  }
}

/** Returns the protos of Gearmesh and their imports, except `google/protobuf`, which every compiler includes. */
function protos() {
  const found = new Set(readdirSync(join(root, 'proto/gearmesh/v1')).map((name) => `gearmesh/v1/${name}`));
  for (const path of found) {
    const text = readFileSync(join(root, 'proto', path), 'utf8');
    for (const [, imported] of text.matchAll(/^import (?:public )?"(.+)";/gm)) {
      if (!imported.startsWith('google/protobuf/')) found.add(imported);
    }
  }
  return found;
}

const { out } = options();
const file = join(out, 'surface.json');
// The recorded surface of a release never changes.
for (const path of [file, join(out, 'proto'), join(out, 'k8s')]) {
  if (existsSync(path))
    fail(`${path} exists: the release is already recorded. Delete it to record the release again`);
}
const agentFile = join(out, 'agent/agent.yaml');
if (!existsSync(agentFile))
  fail(`${agentFile} is missing: copy it from the previous release, and add the new keys`);
const { agentValues } = await loadTs('test/unit/releases/agent.ts');
writeFileSync(join(out, 'agent/values.json'), `${JSON.stringify(agentValues(agentFile), null, 2)}\n`);
const { surface } = await loadTs('test/unit/releases/surface.ts');
// Uses standard input, because biome formats no files outside of the repository.
const formatted = spawnSync(
  join(root, 'node_modules/.bin/biome'),
  ['format', '--stdin-file-path', 'surface.json'],
  { cwd: root, encoding: 'utf8', input: JSON.stringify(await surface()) },
);
if (formatted.status !== 0) fail(`the surface could not be formatted: ${formatted.stderr}`);
for (const path of protos()) cpSync(join(root, 'proto', path), join(out, 'proto', path));
cpSync(join(root, 'k8s/base'), join(out, 'k8s'), { recursive: true });
writeFileSync(file, formatted.stdout);
console.log(`recorded in ${out}`);
