/** Goal: the files, folders and sections that the manual names exist. */
import { posix } from 'node:path';
import { describe, expect, test } from 'vitest';
import { paths as filePaths, repository } from './source.js';

const all = repository();
const pages = all.filter(({ path }) =>
  /^(docs\/[\w/-]+|README|CONTRIBUTING|CHANGELOG|SECURITY)\.md$/.test(path),
);
const paths = new Set(filePaths());
for (const path of [...paths]) {
  for (let folder = posix.dirname(path); folder !== '.'; folder = posix.dirname(folder)) paths.add(folder);
}
/** Paths that are not in the repository: generated files and placeholders. */
const ELSEWHERE = /^(proto\/gen|test\/compat\/releases\/VERSION|dist|build|node_modules)(\/|$)/;

const NAMED =
  /`((?:[\w.-]+\/)*[\w.-]+\.(?:ts|mjs|proto|json|ya?ml|sh|py|md)|(?:src|test|scripts|deploy|k8s|examples|proto|vendor)\/[\w./-]+)`/g;

/** True if `name` is a path from the root or from the folder `test`, or the end of a path. */
function exists(name: string): boolean {
  const path = name.replace(/\/$/, '');
  if (ELSEWHERE.test(path) || paths.has(path) || paths.has(`test/${path}`)) return true;
  return [...paths].some((known) => known.endsWith(`/${path}`));
}

/** Returns the anchors that GitHub creates from the headings of a page. */
function anchorsOf(text: string): ReadonlySet<string> {
  const headings = [...text.matchAll(/^#+ (.+)$/gm)].map((match) => match[1]!);
  return new Set(
    headings.map((heading) =>
      heading
        .toLowerCase()
        .replace(/[^\p{L}\p{N} _-]/gu, '')
        .replaceAll(' ', '-'),
    ),
  );
}

describe.each(pages.map(({ path, text }) => [path, text] as const))('%s', (path, text) => {
  test('names files and folders that exist', () => {
    const named = [...text.matchAll(NAMED)].map((match) => match[1]!);
    expect(named.filter((name) => !exists(name))).toEqual([]);
  });

  test('links to pages and sections that exist', () => {
    const links = [...text.matchAll(/\]\(([^)\s]+)\)/g)].map((match) => match[1]!);
    const dead = links.filter((link) => {
      if (/^https?:/.test(link)) return false;
      const [file, anchor] = link.split('#') as [string, string | undefined];
      const target = file === '' ? path : posix.join(posix.dirname(path), file);
      if (!paths.has(target.replace(/\/$/, ''))) return true;
      return anchor !== undefined && !anchorsOf(all.find((one) => one.path === target)!.text).has(anchor);
    });
    expect(dead).toEqual([]);
  });
});

test('docs/operating/security.md quotes only messages that the code contains', () => {
  const { text } = pages.find(({ path }) => path === 'docs/operating/security.md')!;
  const firstCells = text.slice(text.indexOf('\n## Messages')).match(/^\| `[^|]+/gm)!;
  const quoted = firstCells.flatMap((cell) => [...cell.matchAll(/`([^`]+)`/g)].map((match) => match[1]!));
  const code = all.filter(({ path }) => path.startsWith('src/'));
  expect(quoted.filter((message) => !code.some((file) => file.text.includes(message)))).toEqual([]);
});
