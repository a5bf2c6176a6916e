import type { Mutant } from '../mutant.js';
import { shownBy } from './shown-by.js';

const RELATIONS = { plan: { loads: ['relations'] }, faults: [] } as const;

/** Bugs in the rules for unique keys, in conditions and in groups. */
export const RELATED: readonly Mutant[] = [
  {
    ...RELATIONS,
    name: 'edit joins a running job',
    rule: 'the last edit is always processed',
    foundBy: 'last-edit',
    edits: [{ text: '(token !== 0 && unique.waiting) ||', replacement: '' }],
  },
  {
    ...RELATIONS,
    name: 'group ignores its guest',
    rule: 'a group waits for the job that a member has joined',
    foundBy: 'group',
    edits: [{ text: '!mayAwait(state, group, job.seq)', replacement: 'true' }],
  },
  {
    ...RELATIONS,
    name: 'follower does not wait',
    rule: 'an edit is never processed beside the running job of its key',
    foundBy: 'beside',
    edits: [
      {
        text: 'for (const seq of follows) conditions.push',
        replacement: 'for (const seq of []) conditions.push',
      },
    ],
  },
  {
    ...RELATIONS,
    name: 'window ends with its job',
    rule: 'a window outlasts its job',
    foundBy: 'window',
    edits: [
      { text: 'FROM_ACCEPTANCE ? page.endUs(row) : nowUs + windowMs * 1000', replacement: '0 ? 0 : nowUs' },
    ],
  },
  {
    ...RELATIONS,
    name: 'callback starts at the first failure',
    rule: 'a callback never starts before its group has ended',
    foundBy: 'condition',
    edits: [{ text: "ended: 'open', failed: 'met'", replacement: "ended: 'met', failed: 'met'" }],
  },
  {
    ...RELATIONS,
    name: 'repeated callback is accepted again',
    rule: 'a callback runs once, even if its submission is repeated',
    foundBy: 'once',
    edits: [
      {
        text: 'const seq = state.ids.find(mixId(spec.a, spec.b, spec.c, spec.d), spec, state.idMatches);',
        replacement: `if (spec.relations?.after.length) return false;
          const seq = state.ids.find(mixId(spec.a, spec.b, spec.c, spec.d), spec, state.idMatches);`,
      },
    ],
  },
  {
    ...RELATIONS,
    name: 'retried member counts twice',
    rule: 'the counts of a group are exact',
    foundBy: 'group',
    edits: [
      {
        text: "recount(state, group, endingOf(job), 'live');",
        replacement: "recount(state, group, null, 'live');",
      },
    ],
  },
  {
    ...RELATIONS,
    name: 'skipped job not revived',
    rule: 'the retry of a predecessor revives the jobs that were skipped because of it',
    foundBy: 'progress',
    edits: [
      { text: 'if (skipped === null || isUnmet(decision)) return false;', replacement: 'return false;' },
    ],
  },
  {
    ...RELATIONS,
    name: 'restored cohort misses its predecessors',
    rule: 'no job waits for ever, even after a restart',
    foundBy: 'progress',
    faults: ['power-loss-all', 'snapshot'],
    edits: [{ text: 'linkCohort(state, cohort, ties);', replacement: '' }],
  },
  ...shownBy('test/unit/cluster/state/workflow-properties.test.ts', [
    [
      'unneeded map succeeds',
      'replacing a job by a map changes nothing',
      'this.isStep && notNeeded > 0',
      'false',
    ],
    [
      'empty map ignores its conditions',
      'without a failure, all steps run except the failure branches',
      'if (isUnmet(decision)) { skip(',
      'if (ties!.isTemplate) fanOut(state, job); else if (isUnmet(decision)) { skip(',
    ],
    [
      'map fails before its end',
      'no step runs before the work that it waits for',
      "&& !this.isStep ? 'failing'",
      "? 'failing'",
    ],
    [
      'skip overtakes a predecessor',
      'no step runs before the work that it waits for',
      "if (isStep && all.includes('open')) return 'open';",
      '',
    ],
    [
      'clean-up ends after one step',
      'a clean-up of several steps runs to its end',
      '? inherited : shared',
      '? 0 : shared',
    ],
    ['undo survives the repair', 'after a timely repair, no failure branch runs', 'recallReactions();', ''],
  ]),
];
