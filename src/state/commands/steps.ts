import { count, optional, text } from '../format.js';
import { recount } from '../groups/lifecycle.js';
import { Group } from '../groups/table.js';
import { RUNNING } from '../jobs/fields.js';
import { start } from '../jobs/leases.js';
import { findRecord, type JobRecord } from '../jobs/record.js';
import { record } from '../record-format.js';
import { exceeds } from '../reserves.js';
import { ID } from '../shared-formats.js';
import type { State } from '../state.js';
import {
  type Entry,
  entriesOf,
  groupIdOf,
  NEW_ENTRY,
  storeEntries,
  toEntry,
  VALUE,
} from '../steps/journal.js';
import { wakeIfReady } from '../steps/suspension.js';
import { JOURNAL_BYTES_MAX, JOURNAL_ENTRIES_MAX, JOURNAL_LEVEL, SIGNAL_BYTES_MAX } from '../steps/types.js';
import type { CommandResult } from '../types.js';
import { uniqueHolder } from '../unique/holders.js';
import { declare } from './declare.js';
import { findJob } from './job-id.js';
import { answer, limitRefusal, refuse } from './result.js';

/** The owner of a group closes it, however long its next attempt takes to come. */
const OWNED_IDLE_MS = 3_650 * 86_400_000;

/**
 * Adds a step to the journal of a leased job. The first record of a name stays; only a `call` can get an error later. Refusals:
 * ID_REUSED if the name has another kind, WRONG_STATE for a plain lease without steps. Answer: `value` is 1 if the journal changed.
 */
export const recordStep = declare({
  number: 83,
  level: JOURNAL_LEVEL,
  fields: record({ token: count, step: NEW_ENTRY }),
  answers: 1,
  apply(state, { token, step }) {
    const job = findRecord(state, state.tokens.get(token));
    if (job === null) return refuse(state, 'LEASE_LOST');
    const { seq } = job;
    const session = state.sessions.get(job.session)!;
    if (session.isPoll && !session.functions.some(({ steps }) => steps)) return refuse(state, 'WRONG_STATE');
    const entries = entriesOf(job);
    const at = entries.findIndex(({ kind, name }) => name === step.name && kind !== 'signal');
    const known = entries[at];
    if (known === undefined) entries.push(toEntry(step, state.wall));
    else if (known.kind !== step.kind) return refuse(state, 'ID_REUSED');
    else if (known.kind !== 'call' || known.error !== null || step.error === null)
      return answer(state, { seq });
    else entries[at] = toEntry({ ...known, error: step.error }, known.wall);
    const needsGroup = step.kind === 'call' && step.error === null;
    const refusal = excess(entries, false) ?? (needsGroup ? createOwned(state, job, step.name) : null);
    if (refusal !== null) return answer(state, refusal);

    if (job.isReserved) start(state, job);
    if (!job.hasSteps) job.fn.jobsWithSteps++;
    storeEntries(state, job, entries);
    // Each step has all attempts of the job.
    job.attempt = 1;
    job.extras!.startDeadlineWall = 0;
    answer(state, { seq, value: 1 });
  },
});

/**
 * Adds a signal to the job with this id, or else with this unique key. The first signal of a name stays, and another value is
 * refused with ID_REUSED. Answer: `value` is 1 for a new signal.
 */
export const signalJob = declare({
  number: 84,
  level: JOURNAL_LEVEL,
  fields: record({
    namespace: text,
    id: optional(ID, undefined),
    fn: text,
    uniqueKey: text,
    name: text,
    value: VALUE,
  }),
  answers: 1,
  apply(state, { namespace, id, fn: fnName, uniqueKey, name, value }) {
    const fn = state.functions.find(namespace, fnName);
    const seq =
      id !== undefined ? findJob(state, namespace, id) : fn === null ? 0 : uniqueHolder(state, fn, uniqueKey);
    const job = findRecord(state, seq);
    if (job === null) return refuse(state, 'NOT_FOUND');
    const entries = entriesOf(job);
    const known = entries.find((one) => one.kind === 'signal' && one.name === name);
    if (known !== undefined)
      return answer(state, Buffer.compare(known.value, value) === 0 ? { seq } : { refusal: 'ID_REUSED' });
    if (job.state > RUNNING) return refuse(state, 'WRONG_STATE');
    entries.push(
      toEntry({ kind: 'signal', name, value, durationMs: 0, signals: null, error: null }, state.wall),
    );
    const refusal = excess(entries, true);
    if (refusal !== null) return answer(state, refusal);
    storeEntries(state, job, entries);
    wakeIfReady(state, job);
    answer(state, { seq, value: 1 });
  },
});

function excess(entries: readonly Entry[], ofSignals: boolean): Partial<CommandResult> | null {
  const counted = entries.filter(({ kind }) => (kind === 'signal') === ofSignals);
  const limitValue = ofSignals ? SIGNAL_BYTES_MAX : JOURNAL_BYTES_MAX;
  if (counted.length > JOURNAL_ENTRIES_MAX)
    return { refusal: 'LIMIT_REACHED', limit: 'journalEntriesMax', limitValue: JOURNAL_ENTRIES_MAX };
  const bytes = counted.reduce((sum, { stored }) => sum + stored.length, 0);
  return bytes > limitValue ? { refusal: 'LIMIT_REACHED', limit: 'journalBytesMax', limitValue } : null;
}

/** Creates the group of a `call`, or returns the refusal. */
function createOwned(state: State, job: JobRecord, name: string): Partial<CommandResult> | null {
  const { groups } = state;
  const [{ namespace }, id] = [job.fn, groupIdOf(job, name)];
  if (groups.find(namespace, id) !== null) return { refusal: 'ID_REUSED' };
  if (exceeds(state, 'groupsMax', namespace, groups.rows.size)) return limitRefusal(state, 'groupsMax');
  const group = Object.assign(new Group(groups.rows.nextId), {
    seq: ++state.lastJob,
    namespace,
    text: id,
    parentSeq: job.seq,
    options: {
      name,
      keep: true,
      failFast: false,
      idleTimeoutMs: OWNED_IDLE_MS,
      retentionMs: 0,
      fingerprint: undefined,
    },
    keep: true,
    isStep: true,
    createdWall: state.wall,
  });
  groups.add(group);
  recount(state, group, null, 'open');
  return null;
}
