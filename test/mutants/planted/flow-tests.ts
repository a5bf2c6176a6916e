import type { Edit, Mutant } from '../mutant.js';
import { FLOW } from './flow.js';
import { SCHEDULES } from './schedules.js';

const FLOW_RULES = 'test/unit/cluster/state/flow-rules.test.ts';
const SCHEDULE_RULES = 'test/unit/cluster/state/schedule-timings.test.ts';

function shownByTest(name: string, rule: string, ...edits: Edit[]): Mutant {
  return { name, rule, edits, test: { file: FLOW_RULES, title: `${rule} - ` } };
}

/** Plants a bug of the simulation again, to show that the test of its rule exposes it too. */
function alsoShownByTest(name: string, rule: string, file = FLOW_RULES): Mutant {
  const { edits } = [...FLOW, ...SCHEDULES].find((mutant) => mutant.name === name)!;
  return { name: `${name} (test)`, rule, edits, test: { file, title: `${rule} - ` } };
}

/** Bugs in keys, limits and schedules that the tests of their rules expose. */
export const FLOW_BY_TESTS: readonly Mutant[] = [
  shownByTest('opening gate not announced', 'an opening gate announces its job', {
    text: 'announceJob(fn, best, fn.headOrder(best, state.jobs)); const flow = fn.flow!;',
    replacement: `const flow = fn.flow!;
      if (flow.tiers[best].fairQueue.size === 1) announceJob(fn, best, fn.headOrder(best, state.jobs));`,
  }),
  shownByTest('gates open between outcomes', 'gates open after the command', {
    text: 'function applyOutcome(state: State, seq: number): void {',
    replacement: `import { matchAll } from '../matching/match.js';
      function applyOutcome(state: State, seq: number): void { matchAll(state);`,
  }),
  shownByTest(
    'rate by the wall clock',
    'rate limits use elapsed time',
    {
      text: 'countStart(flow.settings.all, state.elapsedUs)',
      replacement: 'countStart(flow.settings.all, state.wall * 1000)',
    },
    { text: 'expireStarts(all, state.elapsedUs)', replacement: 'expireStarts(all, state.wall * 1000)' },
  ),
  shownByTest('page load counts as a step', 'local work is not a step', {
    text: 'const job = nextJob(state, session, fn);',
    replacement: `const { loads } = state.jobs.spill;
      const job = nextJob(state, session, fn);
      state.assignmentsLeft -= state.jobs.spill.loads - loads;`,
  }),
  shownByTest('all keys open in one entry', 'cascades use lists', {
    text: 'if (state.stepsLeft <= 0) return false; sweep.cursor = key.id;',
    replacement: 'sweep.cursor = key.id;',
  }),
  shownByTest('new job overtakes its lane', 'new jobs queue behind released jobs', {
    text: 'if (job.key === null) state.jobs.push(fn.waiting[job.priority], job);',
    replacement: `if (job.key === null) state.jobs.push(fn.waiting[job.priority], job);
      else if (!job.key.isFull(fn.flow.limitOf(job.key)) && offer(state, job)) return;`,
  }),
  shownByTest('stricter limit waits for the sweep', 'a stricter limit applies at once', {
    text: 'if (isCurrent(flow, key))',
    replacement: 'if (key.priority === priority)',
  }),
  alsoShownByTest('reserved jobs take no slot', 'slots count leases'),
  alsoShownByTest('fast path ignores the gates', 'the fast path also checks the gates'),
  alsoShownByTest('held job blocks the jobs behind it', 'the fast path also checks the gates'),
  alsoShownByTest('lock of an ordered key not restored', 'the head of an ordered key survives a restart'),
  alsoShownByTest('limit of live jobs clears the other limits', 'an absent field changes nothing'),
  alsoShownByTest('moved local time fires again', 'a local time identifies a run', SCHEDULE_RULES),
  alsoShownByTest(
    'each leader installs its time zone data',
    'the newest time zone data wins',
    SCHEDULE_RULES,
  ),
  alsoShownByTest('late time counted as missed', 'a late time is not a missed time', SCHEDULE_RULES),
];
