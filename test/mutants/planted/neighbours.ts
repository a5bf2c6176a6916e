import type { Edit, Mutant } from '../mutant.js';

const EVICTION = 'test/unit/cluster/state/eviction.test.ts';
const TURNS = 'test/unit/cluster/state/function-turns.test.ts';

function shownBy(file: string, name: string, rule: string, ...edits: Edit[]): Mutant {
  return { name, rule, edits, test: { file, title: rule } };
}

/** Bugs by which the jobs of one function harm those of another. */
export const NEIGHBOURS: readonly Mutant[] = [
  shownBy(EVICTION, 'successes evict failed jobs', 'failed jobs are evicted last', {
    text: 'others.total > max / 10 ? others.largest(functions)',
    replacement: 'others.total > max / 10 ? (failed.largest(functions) ?? others.largest(functions))',
  }),
  shownBy(EVICTION, 'failed jobs are evicted first', 'failed jobs are evicted last', {
    text: 'failed.total > max ?',
    replacement: 'failed.total > 0 ?',
  }),
  {
    name: 'a worker ignores the functions that it holds',
    rule: 'a backlog leaves a slot to another function',
    foundBy: 'function-turns',
    edits: [{ text: 'state.level < SINCE.absentFunctionFirst\n', replacement: 'true\n' }],
  },
  shownBy(EVICTION, 'acknowledged failures evict results', 'only jobs that need attention are protected', {
    text: 'FAILED && (job.isUnacknowledged || job.extras',
    replacement: 'FAILED && (true || job.extras',
  }),
  shownBy(EVICTION, 'files of failed jobs are never evicted', 'a job that needs attention keeps its file', {
    text: 'isFull && spareBlobBytes(state) > 0',
    replacement: 'false',
  }),
  shownBy(EVICTION, 'fresh results evicted first', 'old results are evicted before fresh ones', {
    text: 'if (isFetched(state, largest)) return largest; const isOld',
    replacement: 'return largest; const isOld',
  }),
  shownBy(
    EVICTION,
    'fresh results evicted first in an old log',
    'old results are evicted before fresh ones',
    {
      text: 'if (isFetched(state, largest)) return largest; const old',
      replacement: 'return largest; const old',
    },
  ),
  shownBy(
    'test/unit/cluster/state/flow-rules.test.ts',
    'an uncounted start is refunded',
    'a returned start is free',
    {
      text: ' || startedUs <= state.limitsChangedUs',
      replacement: '',
    },
  ),
  shownBy(TURNS, 'backlog occupies all slots', 'a backlog leaves a slot to another function', {
    text: 'if (!held.has(best)) return best;',
    replacement: 'return best;',
  }),
  shownBy(TURNS, 'one slot loses its order', 'a worker with one slot gets the oldest job', {
    text: 'session.slots < 2 ||',
    replacement: '',
  }),
  shownBy(TURNS, 'held functions forgotten in a restore', 'each assignment follows the rule', {
    text: 'session.countHeld(fn.id, 1);',
    replacement: '',
  }),
];
