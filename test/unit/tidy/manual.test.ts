/** Goal: the files, folders and sections that the manual and the sources name exist, the index is complete, and guides are short. */
import { posix } from 'node:path';
import { describe, expect, test } from 'vitest';
import { withoutCode } from '../../support/shell-examples.js';
import { paths as filePaths, repository } from './source.js';

const all = repository();
const pages = all.filter(({ path }) =>
  /^(docs\/[\w/-]+|README|CONTRIBUTING|CHANGELOG|SECURITY|test\/conformance\/RULES|test\/bench\/README)\.md$/.test(
    path,
  ),
);
const texts = new Map(all.map(({ path, text }) => [path, text]));
const paths = new Set(filePaths());
for (const path of [...paths]) {
  for (let folder = posix.dirname(path); folder !== '.'; folder = posix.dirname(folder)) paths.add(folder);
}
/** Paths that are not in the repository: generated files and placeholders. */
const ELSEWHERE = /^(proto\/gen|test\/fixtures\/releases\/VERSION|dist|build|node_modules)(\/|$)/;

const INDEX = 'docs/README.md';
const START = 'docs/index.md';

const NAMED =
  /`((?:[\w.-]+\/)*[\w.-]+\.(?:ts|mjs|proto|json|ya?ml|sh|py|md)|(?:src|test|scripts|deploy|k8s|examples|proto|vendor)\/[\w./-]+)`/g;

/** True if `name` is a path from the root or from the folder `test`, or the end of a path. */
function exists(name: string): boolean {
  const path = name.replace(/\/$/, '');
  if (ELSEWHERE.test(path) || paths.has(path) || paths.has(`test/${path}`)) return true;
  return [...paths].some((known) => known.endsWith(`/${path}`));
}

/** Returns the text below each heading of a page, by the anchor that GitHub creates from the heading. */
function sectionsOf(text: string): ReadonlyMap<string, string> {
  const sections = withoutCode(text).matchAll(/^#+ (.+)\n((?:(?!#+ ).*\n)*)/gm);
  return new Map(
    [...sections].map(([, heading, body]) => [
      heading!
        .toLowerCase()
        .replace(/[^\p{L}\p{N} _-]/gu, '')
        .replaceAll(' ', '-'),
      body!,
    ]),
  );
}

const sections = new Map(pages.map(({ path, text }) => [path, sectionsOf(text)]));

/** Returns the links in a text of the page at `path`, as paths from the root. Omits links to other sites. */
function linksOf(path: string, text: string): string[] {
  return [...withoutCode(text).matchAll(/\]\(([^)\s]+)\)/g)]
    .map((match) => match[1]!)
    .filter((link) => !/^https?:/.test(link))
    .map((link) => (link.startsWith('#') ? path + link : posix.join(posix.dirname(path), link)));
}

/** True if the file or folder of the link exists, and also its section if the link has an anchor. */
function resolves(link: string): boolean {
  const [path, anchor] = link.split('#') as [string, string | undefined];
  return anchor === undefined ? paths.has(path.replace(/\/$/, '')) : sections.get(path)?.has(anchor) === true;
}

describe.each(pages.map(({ path, text }) => [path, text] as const))('%s', (path, text) => {
  test('names files and folders that exist', () => {
    const named = [...text.matchAll(NAMED)].map((match) => match[1]!);
    expect(named.filter((name) => !exists(name))).toEqual([]);
  });

  test('links to pages and sections that exist', () => {
    expect(linksOf(path, text).filter((link) => !resolves(link))).toEqual([]);
  });
});

test('all files name pages and sections that exist', () => {
  // Recordings of releases keep their old links, and the tests in this folder contain invented ones.
  const named = all
    .filter(({ path }) => !/^test\/(fixtures\/releases\/\d|unit\/tidy\/)/.test(path))
    .flatMap(({ path, text }) =>
      [...text.matchAll(/(?<![\w/.-])docs\/[\w/-]+\.md(?:#[\w-]+)?/g)].map(([link]) => ({ path, link })),
    );
  expect(named.map(({ path }) => path.split('/')[0])).toEqual(
    expect.arrayContaining(['src', 'deploy', 'k8s', 'proto']),
  );
  expect(named.filter(({ link }) => !resolves(link))).toEqual([]);
});

test('the index lists each page once, under the heading of its folder', () => {
  const listed = texts
    .get(INDEX)!
    .split(/^## /m)
    .flatMap((text) =>
      linksOf(INDEX, text).filter((link) => link.startsWith(`docs/${text.split('\n')[0]!.toLowerCase()}/`)),
    );
  expect(listed.sort()).toEqual(
    pages
      .map(({ path }) => path)
      .filter((path) => path.startsWith('docs/') && path !== INDEX && path !== START)
      .sort(),
  );
});

test('the start page has only examples that other tests run', () => {
  const examples = texts.get(START)!.match(/^```\w.*?^```/gms)!;
  const tested = texts.get('README.md')! + texts.get('docs/using/python.md')!;
  expect(examples.filter((example) => !tested.includes(example))).toEqual([]);
});

test('the manual has at most 105,000 words that no script writes', () => {
  const tables = /<!-- (?:bench:publish|Start of the table) .*?<!-- end/gis;
  const byHand = pages
    .filter(({ path, text }) => path.startsWith('docs/') && !text.includes('<!-- Generated '))
    .flatMap(({ text }) => text.replace(tables, '').match(/\S+/g)!);
  expect(byHand.length).toBeLessThanOrEqual(105_000);
});

test('the guides leave feature levels and releases to docs/operating/upgrades.md', () => {
  const history = /feature[\s-]level|\blevels?\s\d|\breleases?\s\d+\.\d/i;
  const guides = pages.filter(({ path }) => path.startsWith('docs/using/'));
  expect(guides.filter(({ text }) => history.test(text)).map(({ path }) => path)).toEqual([]);
});

describe.each(pages.filter(({ path }) => path.startsWith('docs/operating/')))('$path', ({ path, text }) => {
  test('is short enough, and leaves releases to the page on upgrades', () => {
    expect(text.match(/\S+/g)!.length).toBeLessThanOrEqual(1_200);
    if (!path.endsWith('/upgrades.md')) expect(text).not.toMatch(/(?<![\d.])0\.\d+\.0(?!\.?\d)/);
  });
});

describe.each(pages.filter(({ path }) => path.startsWith('docs/using/')))('$path', ({ path, text }) => {
  test('is short enough', () => {
    expect(text.match(/\S+/g)!.length).toBeLessThanOrEqual(path.endsWith('/guarantees.md') ? 1_500 : 1_200);
  });

  test('has adjacent code blocks only as tabs for languages', () => {
    const pairs = [...text.matchAll(/^```(\w+)\n(?:(?!```).*\n)*```\n\n(?=```(\w+))/gm)];
    const others = pairs
      .map(([, first, second]) => `${first} ${second}`)
      .filter((pair) => !/^(ts python|ts go|python go|(\w+) \2)$/.test(pair));
    expect(others).toEqual([]);
  });
});

test('docs/reference/access-messages.md quotes only messages that the code contains', () => {
  const firstCells = texts.get('docs/reference/access-messages.md')!.match(/^\| `[^|]+/gm)!;
  const quoted = firstCells.flatMap((cell) => [...cell.matchAll(/`([^`]+)`/g)].map((match) => match[1]!));
  const code = all.filter(({ path }) => path.startsWith('src/'));
  expect(quoted.filter((message) => !code.some((file) => file.text.includes(message)))).toEqual([]);
});
