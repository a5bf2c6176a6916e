/** The steps that have lost a race. No replay passes them, so their ends may change. */
import { cancelGroup } from '../groups/lifecycle.js';
import type { JobRecord } from '../jobs/record.js';
import type { State } from '../state.js';
import { changeEntry, type Entry, ownedGroup, storeEntries } from './journal.js';
import { receiverOf } from './messages.js';

/** A `wait` or `receive` ends as after its timeout, and what it took is unread again. The children of a `call` are cancelled. */
export function withdrawSteps(
  state: State,
  job: JobRecord,
  entries: Entry[],
  names: readonly string[],
): void {
  const lost = new Set(names);
  for (const entry of entries)
    if ((entry.kind === 'wait' || entry.kind === 'receive') && lost.has(entry.name))
      changeEntry(entries, entry, { signals: [] });
  for (const entry of entries) {
    const { name, message } = entry;
    if (message?.takenBy && lost.has(message.takenBy))
      changeEntry(entries, entry, {
        message: { ...message, takenBy: receiverOf(state, job, entries, [name]) },
      });
  }
  storeEntries(state, job, entries);
  for (const name of lost) {
    const group = ownedGroup(state, job, name);
    if (group?.hasEnded === false) cancelGroup(state, group, false);
  }
}
