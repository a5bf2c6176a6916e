import type { Mutant } from '../mutant.js';

/** Each row: the bug, the title of the test that exposes it, the code, and its replacement. */
const BUGS = [
  ['jobs ahead pass a higher priority', 'gets a job of a higher', '&& cls.firstPriority >= job.priority', ''],
  [
    'jobs ahead pass a pause',
    'gets no job after',
    'return !job.fn.isClosed && job.fn.flow',
    'return job.fn.flow',
  ],
  [
    'at-most-once jobs are reserved ahead',
    'gets a job that must never',
    'if (isAtMostOnce(job) || session.cls.isAtMostOnce(fn)) return;',
    '',
  ],
  ['jobs ahead are never returned', 'returns the jobs behind', 'this.returnAhead(true);', '{}'],
  ['returned jobs keep their credit', 'returns the jobs behind', 'session.assigned -= jobs.length;', ''],
  [
    'jobs ahead have deadlines',
    'reserves no jobs with',
    '|| (job.extras?.startDeadlineWall ?? 0) !== 0) return;',
    ') return;',
  ],
  [
    'a begun job is cancelled as queued',
    'is cancelled as a running',
    'job.isAhead || (job.isReserved &&',
    '(job.isReserved &&',
  ],
  ['a resumed job stays reserved', 'a resumed session', 'if (job.isAhead) start(state, job); else', ''],
  ['an update does not wait', 'takes an update', 'value === RESERVED_AHEAD', 'false'],
  ['newer content is dropped', 'gives way to newer', '|| (isAhead && unique.replace)', ''],
] as const;

/** Bugs in the reservation of jobs ahead. */
export const AHEAD: readonly Mutant[] = BUGS.map(([name, title, text, replacement]) => ({
  name,
  rule: 'reserved ahead',
  edits: [{ text, replacement }],
  test: { file: 'test/unit/cluster/node/ahead.test.ts', title: `reserved ahead - ${title}` },
}));
