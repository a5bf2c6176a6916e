// Finds programs that can render k8s/: kubectl or kustomize of this machine, and releases built from the Go module proxy.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** Major releases of kustomize that are in use. kubectl 1.22 to 1.26 contain v4, and newer versions contain v5. */
const WANTED = [
  { major: 4, module: 'sigs.k8s.io/kustomize/kustomize/v4', version: 'v4.5.7' },
  { major: 5, module: 'sigs.k8s.io/kustomize/kustomize/v5', version: 'v5.5.0' },
];
/** Only ends a build that hangs. On a busy machine, a build takes many minutes. */
const BUILD_MS = 1_500_000;

function output(program, args, options = {}) {
  const done = spawnSync(program, args, { encoding: 'utf8', maxBuffer: 64 << 20, ...options });
  if (done.error !== undefined) return { ok: false, text: done.error.code ?? done.error.message };
  return { ok: done.status === 0, text: done.status === 0 ? done.stdout : done.stderr || done.stdout };
}

function onPath() {
  const found = [];
  // A later kubectl in PATH may contain another major release of kustomize, which then needs no build.
  for (const folder of new Set((process.env.PATH ?? '').split(delimiter))) {
    const program = join(folder, 'kubectl');
    const kubectl = output(program, ['version', '--client', '--output', 'json']);
    if (!kubectl.ok) continue;
    const { clientVersion, kustomizeVersion: version = 'unknown' } = JSON.parse(kubectl.text);
    if (found.some((other) => other.version.split('.')[0] === version.split('.')[0])) continue;
    const name = `kubectl ${clientVersion.gitVersion} (kustomize ${version})`;
    // kubectl before 1.21 cannot render the overlays: it supports neither `components` nor a base that is listed under
    // `resources`.
    const baseOnly = Number.parseInt(clientVersion.minor, 10) < 21;
    found.push({ name, version, baseOnly, command: [program, 'kustomize'] });
  }
  const kustomize = output('kustomize', ['version']);
  if (kustomize.ok) {
    const [version = 'unknown'] = /v\d+\.\d+\.\d+/.exec(kustomize.text) ?? [];
    found.push({ name: `kustomize ${version}`, version, command: ['kustomize', 'build'] });
  }
  return found;
}

/** Builds a release with the Go tools, or returns the cached one. After a failure, returns { why, possible }: see `renderers`. */
function built({ module, version }, root) {
  const folder = join(root, 'node_modules/.cache', `kustomize-${version}`);
  const program = join(folder, 'kustomize');
  if (!existsSync(program)) {
    mkdirSync(folder, { recursive: true });
    const env = { ...process.env, GOBIN: folder, CGO_ENABLED: '0' };
    // The program runs only a few times, so its optimisation costs more than it saves.
    const quick = '-gcflags=all=-N -l -dwarf=false';
    const done = output('go', ['install', quick, `${module}@${version}`], { env, timeout: BUILD_MS });
    if (done.text === 'ENOENT')
      return { why: 'building it requires Go, which is not installed', possible: false };
    if (!done.ok) return { why: done.text.trim(), possible: true };
  }
  return { name: `kustomize ${version} (built)`, version, command: [program, 'build'] };
}

/**
 * Returns the programs that can render the manifests, and the releases that are missing, each with the reason. `baseOnly`: the
 * program supports no overlays. `possible`: Go is installed, so the build of the missing release was tried and failed.
 */
export function renderers(root) {
  const found = onPath();
  const missing = [];
  for (const wanted of WANTED) {
    if (found.some(({ version }) => version.startsWith(`v${wanted.major}.`))) continue;
    const made = built(wanted, root);
    if (made.why === undefined) found.push(made);
    else missing.push({ name: `kustomize ${wanted.version}`, ...made });
  }
  return { found, missing };
}

/** Returns the rendered text of a folder. Throws an error with the output of the program if it fails. */
export function render({ command, name }, folder) {
  const [program, ...args] = command;
  const done = output(program, [...args, folder]);
  if (!done.ok) throw new Error(`${name} cannot render ${folder}: ${done.text.trim()}`);
  return done.text;
}

/**
 * Returns the reasons why the check must fail. One reason is that no program can render the overlays. With `strict`, as in CI,
 * each failed build of a release is a reason too.
 */
export function shortcomings({ found, missing }, strict) {
  const faults = [];
  if (!found.some(({ baseOnly }) => baseOnly !== true)) {
    faults.push(
      'no program on this machine can render the overlays: install kubectl 1.21 or newer, kustomize, or Go',
    );
  }
  if (!strict) return faults;
  const failed = missing.filter(({ possible }) => possible);
  return [...faults, ...failed.map(({ name, why }) => `${name} could not be built: ${why}`)];
}
