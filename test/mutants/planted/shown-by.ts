import type { Mutant } from '../mutant.js';

/** Name of the bug, a part of the title of its test that begins with the rule, the correct code, and its replacement. */
type Row = readonly [name: string, title: string, text: string, replacement: string];

/** Returns bugs with one edit each, which tests of `file` must show. */
export function shownBy(file: string, rows: readonly Row[]): Mutant[] {
  return rows.map(([name, title, text, replacement]) => ({
    name,
    rule: title.split(' - ')[0]!,
    edits: [{ text, replacement }],
    test: { file, title },
  }));
}
