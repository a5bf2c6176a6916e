/** Each message is given to one `receive`, at the arrival of the later of the two. */
import { NO_BYTES } from '../../../shared/base/bytes.js';
import type { JobRecord } from '../jobs/record.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import { changeEntry, type Entry, toEntry } from './journal.js';
import type { EntryView } from './types.js';
import { journalView } from './view.js';

/** Number of taken messages whose ids outlast a restart. */
const IDS_KEPT = 200;

/** The `receive` steps that wait for a message. */
export function receiversOf(state: State, job: JobRecord, entries: Entry[]): EntryView[] {
  return journalView(state, job, entries).filter(
    (step) => step.kind === 'receive' && step.state === 'waiting' && step.dueWall !== 0,
  );
}

/** Name of the `receive` that waits for one of these messages; null: none. */
export function receiverOf(
  state: State,
  job: JobRecord,
  entries: Entry[],
  names: readonly string[],
): string | null {
  const waiting = receiversOf(state, job, entries);
  return waiting.find(({ signals }) => signals.some((name) => names.includes(name)))?.name ?? null;
}

export function takeMessage(entries: Entry[], step: string, names: readonly string[]): void {
  const oldest = entries.find(
    ({ name, message, passesOn }) =>
      message?.takenBy === null && passesOn !== 'always' && names.includes(name),
  );
  if (oldest !== undefined) changeEntry(entries, oldest, { message: { ...oldest.message!, takenBy: step } });
}

/** Names of the signals that the handler has read. `awaited`: the steps whose ends it has not got. */
export function readSignals(
  state: State,
  job: JobRecord,
  entries: Entry[],
  awaited?: ReadonlySet<string>,
): Set<string> {
  if (entries.every(({ kind }) => kind !== 'signal')) return new Set();
  return new Set(
    journalView(state, job, entries).flatMap(({ kind, name, signal, signals }) =>
      kind !== 'wait' || awaited?.has(name) ? [] : state.level < SINCE.unreadMessages ? signals : signal,
    ),
  );
}

/** The entries with which the next round begins. `awaited`: see `readSignals`. */
export function carriedOver(
  state: State,
  job: JobRecord,
  entries: Entry[],
  awaited: ReadonlySet<string>,
): Entry[] {
  const used = readSignals(state, job, entries, awaited);
  const [ids, unread]: [Entry[], Entry[]] = [[], []];
  for (const entry of entries) {
    const { kind, name, message, wall } = entry;
    if (kind === 'signal' && !used.has(name)) unread.push(entry);
    if (message === undefined) continue;
    if (message.takenBy === null || awaited.has(message.takenBy))
      unread.push(toEntry({ ...entry, message: { ...message, takenBy: null } }, wall));
    else ids.push(toEntry({ kind, name, value: NO_BYTES, message: { ...message, takenBy: '' } }, wall));
  }
  if (unread.some(({ passesOn }) => passesOn)) unread.push(entries.findLast(({ kind }) => kind === 'start')!);
  return [...ids.slice(-IDS_KEPT), ...unread];
}
