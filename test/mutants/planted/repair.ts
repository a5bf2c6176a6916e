import type { Mutant } from '../mutant.js';
import { shownBy } from './shown-by.js';

const REPAIR = { plan: { loads: ['repair'] } } as const;

/** Bugs in checkpoints, snoozes, updates, attachments and failure groups. */
export const REPAIRS: readonly Mutant[] = [
  ...shownBy('test/unit/cluster/state/move-jobs.test.ts', [
    [
      'move takes a reserved job',
      'move - a job with a lease',
      'job.state > QUEUED || job.token !== 0 || extras?.journal',
      'job.state > QUEUED || extras?.journal',
    ],
    [
      'move doubles a unique key',
      'move - a job with ties',
      "return uniqueHolder(state, to, job.extras?.uniqueKey ?? '') === 0;",
      'return true;',
    ],
    [
      'imports use up all windows',
      'import windows - ',
      '? ofImports : size - ofImports',
      '? ofImports : size',
    ],
    [
      'resume of all queues ends each pause',
      'pause of all queues - ',
      '!fn.paused : fn.pausedWithAll',
      '!fn.paused : fn.paused',
    ],
  ]),
  {
    plan: { loads: ['steps'] },
    name: 'move leaves the job in its old queue',
    rule: 'a moved job is in exactly one queue',
    faults: [],
    edits: [
      {
        text: "unqueue(state, job); if (job.ties !== null) countJob(state, job, 'live', -1);",
        replacement: "if (job.ties !== null) countJob(state, job, 'live', -1);",
      },
    ],
  },
  {
    ...REPAIR,
    name: 'checkpoint from a stale lease',
    rule: 'a lease that has ended stores no checkpoint',
    foundBy: 'stale-checkpoint',
    faults: [],
    edits: [
      {
        text: "const seq = state.tokens.get(token); if (seq === 0) { refuse(state, 'LEASE_LOST'); return; } const job = recordOf(state, seq); state.pages.touch(job.page); if (job.isReserved) start(state, job); change(job);",
        replacement: `let seq = state.tokens.get(token);
  for (let at = state.lastJob; seq === 0 && at > Math.max(0, state.lastJob - 200); at--) {
    const page = state.jobs.peek(Math.floor(at / 256));
    if (page === null || state.jobs.ensureLoaded(page).row(at) < 0) continue;
    if (recordOf(state, at).lastToken === token && recordOf(state, at).state <= 2) seq = at;
  }
  if (seq === 0) { refuse(state, 'LEASE_LOST'); return; }
  const job = recordOf(state, seq);
  state.pages.touch(job.page);
  change(job);`,
      },
    ],
  },
  {
    ...REPAIR,
    name: 'checkpoint number ignored',
    rule: 'a late or repeated checkpoint does not replace a newer one',
    foundBy: 'checkpoint',
    faults: [],
    edits: [{ text: 'if (number !== 0 && number <= highest) return;', replacement: '' }],
  },
  {
    ...REPAIR,
    name: 'snooze counts as an attempt',
    rule: 'a snooze uses no attempt',
    foundBy: 'snooze',
    faults: [],
    edits: [
      {
        text: 'if (undoAttempt(state, job))',
        replacement: 'job.attempt += 1; if (undoAttempt(state, job))',
      },
    ],
  },
  {
    ...REPAIR,
    name: 'update loses the digest of the submission',
    rule: 'the repetition of a submission finds its job, even after an update',
    foundBy: 'same-id',
    faults: [],
    edits: [{ text: 'extras.submissionDigest = repetitionDigestOfJob(state, job);', replacement: '' }],
  },
  {
    ...REPAIR,
    name: 'references of attachments not restored',
    rule: 'an attachment stays as long as a job refers to it, even after its page was read from disk',
    foundBy: 'attachments',
    faults: ['snapshot', 'crash'],
    edits: [
      {
        text: '[references, crc, payer',
        replacement: '[references + 1, crc, payer',
      },
    ],
  },
  {
    ...REPAIR,
    name: 'acknowledged failure still counted',
    rule: 'the counters of unacknowledged jobs match the records',
    foundBy: 'failures',
    faults: [],
    edits: [{ text: 'state.failureGroups.countUnacknowledged(job, -1);', replacement: '' }],
  },
];
