/** The messages and signals that a job has not read at its end. */
import { isSuperseded } from '../groups/conditions.js';
import { CANCELLED, SUCCEEDED } from '../jobs/fields.js';
import type { JobRecord } from '../jobs/record.js';
import { appendToLog } from '../jobs/reports.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import { type Entry, entriesOf, storeEntries } from './journal.js';
import { readSignals } from './messages.js';

/**
 * Call it when a job with a journal has entered its end state. Passes messages on to `State.passedOn`, and reports the others in the
 * log of the job. A job that has failed or expired needs no report, because its retry reads them.
 */
export function settleUnread(state: State, job: JobRecord): void {
  if (state.level < SINCE.unreadMessages) return;
  const entries = entriesOf(job);
  const read = readSignals(state, job, entries);
  const unread = entries.filter(({ kind, name, message }) =>
    kind === 'signal' ? !read.has(name) : message?.takenBy === null,
  );
  if (unread.length === 0) return;
  // A cancellation also applies to the messages that were sent before it.
  const isCancelled = job.hasBegunCleanUp || (job.state === CANCELLED && !isSuperseded(job));
  const passed = new Set(
    unread.filter(({ passesOn }) => passesOn === 'always' || (passesOn && !isCancelled)),
  );
  if (passed.size > 0) {
    const start = entries.findLast(({ kind }) => kind === 'start')!;
    const bytes = Buffer.concat([start, ...passed].map(({ stored }) => stored));
    state.passedOn.push({ namespace: job.fn.namespace, name: job.fn.name, entries: bytes });
    const kept = entries.filter((entry) => !passed.has(entry));
    storeEntries(state, job, kept);
    report(job, passed, '', 'passed on to the next job with this unique key');
  }
  const left = unread.filter((entry) => !passed.has(entry));
  if (job.state === SUCCEEDED || job.state === CANCELLED)
    report(job, left, 'warning: ', 'unread at the end of the job');
}

/** Logs one line for each name. The texts are part of the replicated state. */
function report(job: JobRecord, entries: Iterable<Entry>, prefix: string, fate: string): void {
  const counts = new Map<string, number>();
  for (const { kind, name } of entries)
    counts.set(`${kind} "${name}"`, (counts.get(`${kind} "${name}"`) ?? 0) + 1);
  const lines = [...counts].map(([subject, count]) => `${prefix}${subject}: ${count} ${fate}\n`);
  appendToLog(job, null, Buffer.from(lines.join('')));
}
