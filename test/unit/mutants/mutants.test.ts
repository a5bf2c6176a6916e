import { describe, expect, it } from 'vitest';
import { type Mutant, mutated, sources } from '../../mutants/mutant.js';
import { MUTANTS } from '../../mutants/planted/index.js';

const sample = (text: string): Mutant => ({
  name: 'sample',
  rule: 'none',
  edits: [{ text, replacement: '$& twice' }],
});

const files = new Map([
  ['a.ts', 'zero one two; e'],
  ['b.ts', 'three four /* why */ (\n  five, // because\n  six) + e'],
]);

describe('planted bugs', () => {
  const all = sources();

  it.each(MUTANTS.map((mutant) => [mutant.name, mutant] as const))('"%s" matches the code', (_, mutant) => {
    expect(mutated(mutant, all).size).toBeGreaterThan(0);
  });

  it('have unique names, also as file names', () => {
    const names = MUTANTS.map(({ name }) => name.replaceAll(/[^A-Za-z0-9]+/g, '-'));
    expect(new Set(names).size).toBe(names.length);
    expect(names.length).toBeGreaterThanOrEqual(18);
  });

  it('are planted in the file that contains the text to replace', () => {
    expect([...mutated(sample('one'), files)]).toEqual([['a.ts', 'zero $& twice two; e']]);
  });

  it('match the code regardless of comments and white space', () => {
    expect([...mutated(sample('four(five, six)'), files)]).toEqual([['b.ts', 'three $& twice + e']]);
  });

  it.each([
    ['gone', 'nowhere'],
    ['tw', 'nowhere'],
    ['e', 'a.ts, b.ts'],
  ])('are refused if the text "%s" does not occur exactly once', (text, where) => {
    expect(() => mutated(sample(text), files)).toThrow(where);
  });
});
