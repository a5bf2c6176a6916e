import { expect } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import * as config from '../../../src/server/config/index.js';
import { parseDockerfile, type Stage, script, textOf } from './scripts.js';

/** Parsed YAML of any form. */
export type Tree = { [key: string]: Tree } & Tree[] & (string | number | boolean | undefined);

const { manifestFaults } = await script<{
  manifestFaults(
    objects: readonly Tree[],
    facts: { config: typeof config; image: Stage; paths: ReadonlySet<string>; rules: unknown },
  ): string[];
}>('manifest-rules.mjs');
const rules: unknown = parse(textOf('deploy/prometheus-rules.yml'));
const image = (await parseDockerfile(textOf('deploy/Dockerfile'))).at(-1)!;

/** Returns the objects of a file, with the namespace that the rules assume in place of the placeholder in DNS names. */
function objectsIn(path: string): Tree[] {
  const text = textOf(path).replaceAll('.NAMESPACE', '.some-namespace');
  return parseAllDocuments(text).map((one) => one.toJS() as Tree);
}

/** Returns the objects of the files in a kustomization. */
export function resourcesOf(folder: string): Tree[] {
  const { resources } = parse(textOf(`${folder}/kustomization.yaml`)) as { resources: string[] };
  return resources.flatMap((name) => objectsIn(`${folder}/${name}`));
}

/** Returns the objects of the base with the components monitoring, monitoring-tls and cert-manager. */
export function objects(): Tree[] {
  const list = ['k8s/base', 'k8s/components/monitoring', 'k8s/components/cert-manager'].flatMap(resourcesOf);
  const monitor = list.find((one) => String(one.kind) === 'PodMonitor')!;
  const additions = parse(textOf('k8s/components/monitoring-tls/podmonitor.yaml')) as {
    path: string;
    value: unknown;
  }[];
  for (const { path, value } of additions) set(path.slice(1).replaceAll('/', '.'), value)(monitor);
  return list;
}

export function faults(
  list: readonly Tree[],
  paths = ['/metrics', '/livez', '/readyz', '/startupz'],
): string[] {
  return manifestFaults(list, { config, image, paths: new Set(paths), rules });
}

/** Changes one object, given as `Kind/name`, or as `Kind` if its name is gearmesh. Returns the faults that the rules then find. */
export function faultsAfter(kind: string, change: (object: Tree) => void): string {
  const list = objects();
  const [wanted, name = 'gearmesh'] = kind.split('/');
  const found = list.find((one) => String(one.kind) === wanted && String(one.metadata?.name) === name);
  change(found!);
  return faults(list).join('\n');
}

const container = (set: Tree): Tree => set.spec!.template!.spec!.containers![0]!;
export const replaceArgument = (set: Tree, from: string, to: string): void => {
  const args = container(set).args as unknown as string[];
  expect(args.some((word) => word.includes(from))).toBe(true);
  args.forEach((word, i) => {
    args[i] = word.replace(from, to);
  });
};
/** Sets the value at a path of keys, e.g. `spec.replicas`. The value undefined deletes the key. */
export const set =
  (path: string, value: unknown) =>
  (object: Tree): void => {
    const keys = path.split('.');
    const last = keys.pop()!;
    let at = object;
    for (const key of keys) at = at[key]!;
    if (value === undefined) delete at[last];
    else (at as Record<string, unknown>)[last] = value;
  };
