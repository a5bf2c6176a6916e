/** Goal: the manual, package.json and the program name the same versions of Node.js, and each dependency runs on them. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { isSupportedNode, NODE_VERSIONS } from '../../../src/shared/base/node-versions.js';
import { ROOT } from './source.js';

interface Package {
  readonly engines?: { readonly node?: string };
  readonly optional?: boolean;
}

const text = (path: string): string => readFileSync(join(ROOT, path), 'utf8');
const VERSIONS = [18, 19, 20, 21, 22, 23, 24, 25, 26].flatMap((major) =>
  [0, 11, 12, 18, 19].map((minor) => [major, minor] as const),
);

/** Evaluates ranges of the forms `^20.19.0`, `20`, `8.*` and `>=20`, and alternatives of them. */
function allows(range: string, [major, minor]: readonly [number, number]): boolean {
  return range.split('||').some((part) => {
    const [first = 0, second = 0] = part.match(/\d+/g)?.map(Number) ?? [];
    return (major === first && minor >= second) || (major > first && /^\s*[>*]/.test(part));
  });
}

test('the program supports exactly the versions in package.json', () => {
  const range = (JSON.parse(text('package.json')) as Package).engines!.node!;
  expect(VERSIONS.filter((version) => allows(range, version) !== isSupportedNode(version.join('.')))).toEqual(
    [],
  );
});

test('every required package runs on all supported versions', () => {
  const { packages } = JSON.parse(text('package-lock.json')) as { packages: Record<string, Package> };
  const supported = VERSIONS.filter((version) => isSupportedNode(version.join('.')));
  const unfit = Object.entries(packages).filter(
    ([, { engines, optional }]) => !optional && !supported.every((one) => allows(engines?.node ?? '*', one)),
  );
  expect(unfit.map(([name]) => name)).toEqual([]);
});

test.each(['README.md', 'CONTRIBUTING.md', 'docs/operating/deployment.md'])('%s names them', (path) => {
  expect(text(path)).toContain(`Node.js ${NODE_VERSIONS}`);
});
