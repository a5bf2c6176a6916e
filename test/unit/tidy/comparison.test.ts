/** Goal: each claim in docs/reference/comparison.md has a source: a test for Gearmesh, and a page for another product. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ROOT } from '../../support/root.js';

const read = (path: string): string => readFileSync(join(ROOT, 'docs/reference', path), 'utf8');
const page = read('comparison.md');
const links = new Map(
  [...page.matchAll(/^\[([\w-]+)\]: (\S+)(?: "(.+)")?$/gm)].map(([, label, target, title]) => [
    label!,
    { target: target!, title },
  ]),
);
const rows = page
  .slice(page.indexOf('\n## '))
  .match(/^\| (?!feature ).*/gm)!
  .map((line) => line.slice(2, -2).split(' | '));
const labelOf = (cell: string): string => /\]\[([\w-]+)\]/.exec(cell)?.[1] ?? '';

test.each(rows.filter(([, ours]) => !ours!.startsWith('no')))(
  '"%s" links to a test that exists',
  (_, ours) => {
    const { target, title } = links.get(labelOf(ours))!;
    expect(target).toMatch(/^\.\.\/\.\.\/test\/.*\.test\.ts$/);
    expect([...read(target).matchAll(/\b(?:it|test)\('(.+)',/g)].map((match) => match[1])).toContain(title);
  },
);

test('each cell of another product links to a page, or is marked as not verified', () => {
  for (const [feature, , ...others] of rows) {
    expect(others, feature).toHaveLength(9);
    for (const cell of others.filter((one) => !one.startsWith('?')))
      expect(links.get(labelOf(cell))?.target, cell).toMatch(/^https:/);
  }
});

test('each link is used', () => {
  expect(rows.flat().map(labelOf)).toEqual(expect.arrayContaining([...links.keys()]));
});
