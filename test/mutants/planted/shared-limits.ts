import type { Mutant } from '../mutant.js';

const SIMULATED = { faults: [], plan: { loads: ['shared'] }, foundBy: 'shared' } as const;
const file = 'test/unit/cluster/state/shared-limits.test.ts';

export const SHARED_LIMITS: readonly Mutant[] = [
  {
    ...SIMULATED,
    name: 'cost of the next job is not checked',
    rule: 'no window of a shared limit exceeds its cost',
    edits: [{ text: 'limit === null || admits(state, limit, job) ? job : null', replacement: 'job' }],
  },
  {
    ...SIMULATED,
    name: 'excess cost is not charged',
    rule: 'an outcome can raise the cost of its attempt',
    edits: [
      { text: 'limit.costs.countStart(limit.budget, state.elapsedUs, excess);', replacement: 'return;' },
    ],
  },
  {
    name: 'finishing worker keeps the shared slot',
    rule: 'the functions of a shared limit take turns',
    test: { file, title: 'take turns' },
    edits: [{ text: '    matchShared(state);\n', replacement: '' }],
  },
];
