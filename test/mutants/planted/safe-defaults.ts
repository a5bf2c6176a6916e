import type { Mutant } from '../mutant.js';
import { shownBy } from './shown-by.js';

const STATE = 'test/unit/cluster/state';
const ORDER_USER = { plan: { loads: ['steps'] }, faults: [] } as const;

/** Bugs by which accepted work disappears, runs twice or runs out of order. */
export const SAFE_DEFAULTS: readonly Mutant[] = [
  {
    name: 'unacknowledged failures are evicted',
    rule: 'an unacknowledged failure stays for its whole retention',
    foundBy: 'eviction',
    edits: [
      { text: 'level < SINCE.failuresStay && attention.total > max', replacement: 'attention.total > 0' },
      { text: 'state.level < SINCE.failuresStay ? 0 : byJobs.attention.total', replacement: '0' },
    ],
  },
  {
    ...ORDER_USER,
    name: 'a job that has become at most once starts again',
    rule: 'no job that is at most once starts again',
    foundBy: 'second-start',
    edits: [{ text: 'const mayStart = !mustNotStart(state, job);', replacement: 'const mayStart = true;' }],
  },
  {
    ...ORDER_USER,
    name: 'bulk retry of an overtaken event',
    rule: 'an ordered key applies no old event last',
    edits: [{ text: 'fn.flow!.settings.ordered && key.hasOvertaken(seq)', replacement: 'false' }],
  },
  {
    ...ORDER_USER,
    name: 'move drops the lock of a key',
    rule: 'a move keeps the order of a key',
    edits: [{ text: 'moved.key!.lock = seq;', replacement: '' }],
  },
  ...shownBy(`${STATE}/eviction.test.ts`, [
    ['failures take no room', 'and counts for', 'fn.live + fn.unacknowledged + jobs', 'fn.live + jobs'],
    [
      'failed files fill the cluster',
      'with its file',
      "retained.attentionBytes(fn, 'blobs') > freeBytes",
      'false',
    ],
  ]),
  ...shownBy(`${STATE}/failed-retention.test.ts`, [
    [
      'retry loses the retention',
      'a retried job has',
      'job.setOwnRetention(before.resultRetentionMs)',
      'job.setOwnRetention(-1)',
    ],
  ]),
  ...shownBy(`${STATE}/second-starts.test.ts`, [
    ['bulk retry of an old edit', 'all but the newest job', 'overtake(state, fn, spec.uniqueKey, seq);', ''],
    ['interruption is forgotten', 'when a worker with that', ' || job.extras?.wasInterrupted === true', ''],
  ]),
  ...shownBy(`${STATE}/undo-order.test.ts`, [
    [
      'undo overtakes its work',
      'the undo of a cancelled step',
      'job.isBlocked && job.ties!.isStep && hasUndo(state, job)',
      'false',
    ],
  ]),
  ...shownBy(`${STATE}/restored.test.ts`, [
    [
      'retention runs after a restore',
      'no retention runs',
      'job.fn.keepsEnded && reviewKept(state, job)',
      'false',
    ],
  ]),
  ...shownBy(`${STATE}/move-jobs.test.ts`, [
    [
      'new queue of a paused namespace starts',
      'nothing of a paused namespace',
      'this.pausedNamespaces.has(namespace)',
      'false',
    ],
  ]),
];
