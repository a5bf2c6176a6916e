import type { Edit, Mutant } from '../mutant.js';

const EVICTION = 'test/unit/state/eviction.test.ts';

function shownBy(file: string, name: string, rule: string, ...edits: Edit[]): Mutant {
  return { name, rule, edits, test: { file, title: rule } };
}

/** Bugs by which the jobs of one function harm those of another. */
export const NEIGHBOURS: readonly Mutant[] = [
  shownBy(EVICTION, 'successes evict failed jobs', 'failed jobs are evicted last', {
    text: 'const largest = others.largest(functions)!;',
    replacement: 'const largest = byJobs.largest(functions)!;',
  }),
  shownBy(EVICTION, 'fresh results evicted first', 'old results are evicted before fresh ones', {
    text: 'if (isFetched(state, largest)) return largest;',
    replacement: 'return largest;',
  }),
];
