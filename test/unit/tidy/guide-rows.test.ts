/** Goal: each row of a guide for a move has its comparison in test/compat/guides, which only the long tier runs. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { BULLMQ, BULLMQ_NOT_RUN } from '../../compat/guides/bullmq-rows.js';
import { CELERY, CELERY_NEEDS_TEST } from '../../compat/guides/celery-rows.js';
import type { Comparison } from '../../compat/guides/comparison.js';
import { ROOT } from './source.js';

/** Returns the rows of all tables, without their heads. */
function rowsOf(guide: string): { first: string; text: string }[] {
  const names = guide === 'from-bullmq' ? [guide, 'bullmq-equivalents'] : [guide];
  const page = names.map((name) => readFileSync(join(ROOT, `docs/using/${name}.md`), 'utf8')).join('\n');
  return [...page.matchAll(/^\| (.+?) \|.*$(?!\n\|-)/gm)].map(([text, first]) => ({ first: first!, text }));
}

const GUIDES: [string, readonly Comparison[], readonly string[], RegExp][] = [
  ['from-bullmq', BULLMQ, BULLMQ_NOT_RUN, /^(?!.*\| (none|not needed)\b)/],
  ['from-celery', Object.values(CELERY), [], CELERY_NEEDS_TEST],
];

describe.each(GUIDES)('docs/using/%s.md', (guide, comparisons, notRun, needsTest) => {
  const rows = rowsOf(guide);
  const quoted = comparisons.flatMap((one) => Object.entries(one.rows));

  it('has a comparison for each row that names a behaviour', () => {
    const left = rows.filter(
      ({ first, text }) => needsTest.test(text) && !quoted.some(([row]) => row === first),
    );
    expect(left.map(({ first }) => first).sort()).toEqual([...notRun].sort());
  });

  it('names each compared call, and states each difference', () => {
    const isStated = ([row, words]: [string, string]): boolean => {
      const found = rows.filter(({ first }) => first === row);
      return found.length === 1 && found[0]!.text.includes(words);
    };
    expect(quoted.filter((one) => !isStated(one))).toEqual([]);
  });
});
