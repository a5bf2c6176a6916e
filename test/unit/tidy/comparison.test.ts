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
const tables = page.match(/^\| feature .*(\n\|.*)+/gm)!.map((table) =>
  table.split('\n').map((line) =>
    line
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim()),
  ),
);
const rows = tables.flatMap((table) => table.slice(2));
const labelOf = (cell: string): string => /\]\[([\w-]+)\]/.exec(cell)?.[1] ?? '';

test.each(rows.filter(([, ours]) => !ours!.startsWith('no')))(
  '"%s" links to a test that exists',
  (_, ours) => {
    const { target, title } = links.get(labelOf(ours))!;
    expect(target).toMatch(/^\.\.\/\.\.\/test\/.*\.test\.ts$/);
    expect(
      [...read(target).matchAll(/\b(?:it|test)(?:\.skipIf\(\w+\))?\(\s*'(.+)',/g)].map((match) => match[1]),
    ).toContain(title);
  },
);

test('each entry of another product links to a page', () => {
  for (const [head, , ...body] of tables)
    for (const row of body) expect(row, row[0]).toHaveLength(head!.length);
  for (const [, , ...others] of rows) {
    for (const cell of others.flatMap((one) => one.split(/[,;] (?=[[A-Z])/)).filter((one) => one !== ''))
      expect(links.get(labelOf(cell))?.target, cell).toMatch(/^https:/);
  }
});

test('each link is used', () => {
  const used = [...page.matchAll(/\]\[([\w-]+)\]/g)].map((match) => match[1]);
  expect(new Set(used)).toEqual(new Set(links.keys()));
});
