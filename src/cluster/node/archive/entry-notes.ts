import type { LogEntry } from '../../consensus/types.js';
import type { BlobRef } from '../../state/types.js';
import type { ArchivedEntry } from '../contract/backup.js';

interface Note {
  readonly blobs: BlobRef[];
  hash: string;
}

/** The notes of the entries from `first` to `last`, as the data directory stores them. */
export interface StoredNotes {
  readonly first: number;
  readonly last: number;
  readonly notes: readonly (readonly [index: number, note: Note])[];
}

export const STORED_NOTES = 'entries';
/** A backup that keeps up lacks fewer. */
const STORED_MAX = 2_000;
const NO_NOTE: Note = { blobs: [], hash: '' };

/** What a backup needs to know about log entries, and only their application reveals. Most entries have no note. */
export class EntryNotes {
  /** By log index, ascending. */
  readonly #notes = new Map<number, Note>();
  #first: number;

  /** `applied`: the index of the snapshot, whose entries are not applied again. */
  constructor(applied: number, stored: StoredNotes | null) {
    const fits = stored !== null && stored.first <= applied && applied <= stored.last;
    this.#first = fits ? stored.first : applied + 1;
    for (const [index, note] of fits ? stored.notes : []) if (index <= applied) this.#notes.set(index, note);
  }

  upTo(last: number): StoredNotes {
    const all = [...this.#notes].filter(([index]) => index <= last);
    const first = all.length > STORED_MAX ? all.at(-STORED_MAX)![0] : this.#first;
    return { first, last, notes: all.slice(-STORED_MAX) };
  }

  /** The notes of all applied entries from this index on are complete. */
  get first(): number {
    return this.#first;
  }

  /** Returns the note of the newest applied entry, to be completed. */
  at(index: number): Note {
    const note = this.#notes.get(index) ?? { blobs: [], hash: '' };
    this.#notes.set(index, note);
    return note;
  }

  annotate(entry: LogEntry): ArchivedEntry {
    return { ...entry, ...(this.#notes.get(entry.index) ?? NO_NOTE) };
  }

  dropBefore(first: number): void {
    this.#first = Math.max(this.#first, first);
    for (const index of this.#notes.keys()) {
      if (index >= first) return;
      this.#notes.delete(index);
    }
  }
}
