import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { FAULT_KINDS, planOf } from '../../simulator/plan.js';
import { paths } from '../../unit/tidy/source.js';
import { firstWithAllFaults, seedOf, simulatedSources } from './source-seeds.js';

it('the sources are those of the core, the simulator and the checker, and all are in the repository', () => {
  const sources = simulatedSources();
  for (const folder of ['consensus', 'node', 'peer', 'state', 'storage'])
    expect(sources).toContainEqual(expect.stringContaining(`src/cluster/${folder}/`));
  expect(sources).toContain('test/simulator/plan.ts');
  expect(sources).toContainEqual(expect.stringContaining('test/checker/'));
  expect(sources.filter((path) => /^(docs|sdk|src\/(sdk|tools|dashboard))\//.test(path))).toEqual([]);
  expect(paths()).toEqual(expect.arrayContaining(sources));
});

it('the seed depends on the content of each source, and not on the place of the checkout', () => {
  const seedWith = (...contents: string[]): number => {
    const root = mkdtempSync(join(tmpdir(), 'gearmesh-seeds-'));
    onTestFinished(() => rmSync(root, { recursive: true }));
    for (const [i, content] of contents.entries()) writeFileSync(join(root, `${i}.ts`), content);
    return seedOf(['0.ts', '1.ts'], root);
  };
  expect(seedWith('a', 'b', 'not a source')).toBe(seedWith('a', 'b'));
  expect(new Set([seedWith('a', 'b'), seedWith('c', 'b'), seedWith('a', 'c')]).size).toBe(3);
});

// Most groups of so few seeds lack a kind, so the search must skip them.
it.each([1_000, 2_000, 3_000, 4_000, 5_000])('three seeds from %i on have each kind of fault', (from) => {
  const first = firstWithAllFaults(from, 3)!;
  const faults = [0, 1, 2].map((i) => planOf(first + i).faults);
  expect(new Set(faults.flat())).toEqual(new Set(FAULT_KINDS));
});
