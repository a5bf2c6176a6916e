/** Each message is given to one `receive`, at the arrival of the later of the two. */
import { NO_BYTES } from '../../base/bytes.js';
import type { JobRecord } from '../jobs/record.js';
import type { State } from '../state.js';
import { changeEntry, type Entry, toEntry } from './journal.js';
import { journalView } from './view.js';

/** Number of taken messages whose ids outlast a restart. */
const IDS_KEPT = 200;

/** Name of the `receive` that waits for one of these messages; null: none. */
export function receiverOf(
  state: State,
  job: JobRecord,
  entries: Entry[],
  names: readonly string[],
): string | null {
  const waiting = journalView(state, job, entries).filter(
    (step) => step.kind === 'receive' && step.state === 'waiting' && step.dueWall !== 0,
  );
  return waiting.find(({ signals }) => signals.some((name) => names.includes(name)))?.name ?? null;
}

export function takeMessage(entries: Entry[], step: string, names: readonly string[]): void {
  const oldest = entries.find(({ name, message }) => message?.takenBy === null && names.includes(name));
  if (oldest !== undefined) changeEntry(entries, oldest, { message: { ...oldest.message!, takenBy: step } });
}

/** The entries with which the next round begins. `awaited`: the steps whose ends the handler has not got. */
export function carriedOver(entries: readonly Entry[], awaited: ReadonlySet<string>): Entry[] {
  const used = new Set(
    entries.flatMap(({ kind, name, signals }) =>
      kind === 'wait' && !awaited.has(name) ? (signals ?? name) : [],
    ),
  );
  const [ids, unread]: [Entry[], Entry[]] = [[], []];
  for (const entry of entries) {
    const { kind, name, message, wall } = entry;
    if (kind === 'signal' && !used.has(name)) unread.push(entry);
    if (message === undefined) continue;
    if (message.takenBy === null || awaited.has(message.takenBy))
      unread.push(toEntry({ ...entry, message: { ...message, takenBy: null } }, wall));
    else ids.push(toEntry({ kind, name, value: NO_BYTES, message: { ...message, takenBy: '' } }, wall));
  }
  return [...ids.slice(-IDS_KEPT), ...unread];
}
