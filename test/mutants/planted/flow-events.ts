import type { Edit, Mutant } from '../mutant.js';

const SLOTS = 'test/unit/cluster/state/flow-slots.test.ts';
const BULK = 'test/unit/cluster/state/change-jobs.test.ts';
const CRON = 'test/unit/shared/base/cron.test.ts';

function shownBy(file: string, title: string, name: string, rule: string, edit: Edit): Mutant {
  return { name, rule, edits: [edit], test: { file, title } };
}

/** Bugs in the effects of single events on slots and locks, and of clock changes on schedules. */
export const FLOW_EVENTS: readonly Mutant[] = [
  shownBy(
    SLOTS,
    'does not count a returned reservation',
    'reservation counts as a start',
    'a reserved job that is returned does not count for the rate',
    { text: 'if (!isReserved) countStart(state, job);', replacement: 'countStart(state, job);' },
  ),
  shownBy(
    SLOTS,
    'job when the worker returns its job',
    'returned job loses the head of its key',
    'a returned job stays the first of its ordered key',
    { text: 'this.#lanes.seq(key.lockEntry ||', replacement: 'this.#lanes.seq(' },
  ),
  shownBy(
    SLOTS,
    'stops after a failure until the job',
    'failed job releases its key',
    'with `stopAfterFailure`, a failed job keeps the lock of its key',
    { text: 'if (hasLock && job.state === FAILED &&', replacement: 'if (hasLock && job.state === -1 &&' },
  ),
  shownBy(
    BULK,
    'spares the job that locks its key',
    'bulk cancel frees a key early',
    'a bulk cancellation starts none of the jobs that it selects',
    { text: ' || job.key?.lock === job.seq || defersCancellation(', replacement: ' || defersCancellation(' },
  ),
  shownBy(
    BULK,
    'changes a job only if it still matches',
    'bulk change without a second check',
    'a bulk change leaves a job that has changed since it was selected',
    { text: 'if (job.revision > revisionMax || !hasError(', replacement: 'if (!hasError(' },
  ),
  shownBy(
    CRON,
    'gap, fixed hour: one job right after the gap',
    'time in a gap gets no job',
    'by default, a fixed time gets one job when the clocks go forward',
    { text: "timing.gap === 'run-after' &&", replacement: "timing.gap === 'skip' &&" },
  ),
];
