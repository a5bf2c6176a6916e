import type { Mutant } from '../mutant.js';

const DRAIN = {
  rule: 'a drained worker gets no job',
  faults: [],
  plan: { loads: ['drains', 'ahead'] },
  foundBy: 'drain',
  whyNotInHistory: 'a history does not show when a lease began',
} as const;
const RETRY = {
  rule: 'a retry prefers a worker that has not failed it',
  faults: [],
  foundBy: 'retry-elsewhere',
  whyNotInHistory: 'a history does not show which workers had room',
} as const;
const REST = {
  rule: 'a worker that keeps failing rests while others succeed',
  faults: [],
  plan: { loads: ['drains'] },
  foundBy: 'rest',
  whyNotInHistory: 'a history does not show rests',
} as const;
const file = 'test/unit/cluster/state/workers.test.ts';

export const WORKERS: readonly Mutant[] = [
  {
    ...DRAIN,
    name: 'new session escapes a drain',
    edits: [{ text: 'session.isDrained = state.drains.of(session) !== null;', replacement: '' }],
  },
  {
    ...DRAIN,
    name: 'drain of a host misses some of its workers',
    edits: [
      {
        text: '(worker.name === name || hostOf(worker) === name)',
        replacement: '(worker.name === name || (hostOf(worker) === name && worker.name < "w3"))',
      },
    ],
  },
  {
    name: 'drained worker gets jobs ahead',
    rule: DRAIN.rule,
    test: { file, title: 'stops the jobs that are reserved ahead' },
    edits: [
      {
        text: 'session.takesJobs && !session.isPoll',
        replacement: '(session.takesJobs || session.isDrained) && !session.isPoll',
      },
    ],
  },
  {
    ...RETRY,
    name: 'retry goes to the longest waiting worker',
    edits: [
      {
        text: 'if (first === null) return false; const session = preferredSession(state, job, first);',
        replacement: 'if (first === null) return false; const session = first;',
      },
    ],
  },
  {
    ...RETRY,
    name: 'queued retry goes to the worker that asks',
    plan: { loads: ['limits'] },
    edits: [
      {
        text: 'unqueue(state, job); const session = preferredSession(state, job, first);',
        replacement: 'unqueue(state, job); const session = first;',
      },
    ],
  },
  {
    ...RETRY,
    name: 'last attempt does not wait for a busy worker',
    edits: [{ text: 'job.extras === null ? 0 : waitForBetterMs', replacement: 'true ? 0 : waitForBetterMs' }],
  },
  {
    name: 'last attempt waits for ever',
    rule: RETRY.rule,
    test: { file, title: 'after the longest backoff' },
    edits: [
      { text: 'waitedMs >= maxBackoffMs || rank === 0', replacement: 'rank === 0' },
      { text: 'maxBackoffMs - waitedMs', replacement: 'Infinity' },
    ],
  },
  {
    name: 'Gearman worker takes over its own retry',
    rule: RETRY.rule,
    test: { file: 'test/unit/server/api/gearman/gateway.test.ts', title: 'does not take over a retry' },
    edits: [{ text: '!job.begun && !job.isRetry', replacement: '!job.begun' }],
  },
  {
    name: 'failed worker reserves its retry ahead',
    rule: RETRY.rule,
    test: { file, title: 'is not reserved ahead' },
    edits: [{ text: 'if (hasFailedAt(state, job, session)) return;', replacement: '' }],
  },
  {
    ...REST,
    name: 'resting worker gets jobs',
    edits: [{ text: '!this.isDrained && !this.isResting', replacement: '!this.isDrained' }],
  },
  {
    ...REST,
    name: 'worker rests although none can replace it',
    edits: [{ text: '|| !isReplaceable(state, session)', replacement: '' }],
  },
  {
    name: 'resting worker starts a job that it had reserved',
    rule: REST.rule,
    test: { file, title: 'reserved before it began' },
    edits: [{ text: 'isDrained || isResting || mustNotStart', replacement: 'isDrained || mustNotStart' }],
  },
  {
    name: 'only worker of a function rests',
    rule: REST.rule,
    test: { file, title: 'does not begin' },
    edits: [{ text: 'return cls.functions.every(', replacement: 'return cls.functions.some(' }],
  },
  {
    name: 'last attempt waits in the queue for the end of a rest',
    rule: RETRY.rule,
    test: { file, title: 'out of the queue' },
    edits: [{ text: 'isFailing &&', replacement: 'false &&' }],
  },
  {
    name: 'workers rest in an outage',
    rule: REST.rule,
    test: { file, title: 'does not begin' },
    edits: [{ text: 'cls.succeeding > 0', replacement: 'cls.workers > 0' }],
  },
];
