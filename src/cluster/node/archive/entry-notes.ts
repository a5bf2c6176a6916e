import type { LogEntry } from '../../consensus/types.js';
import type { BlobRef } from '../../state/types.js';
import type { ArchivedEntry } from '../contract/backup.js';

interface Note {
  readonly blobs: BlobRef[];
  hash: string;
}

const NO_NOTE: Note = { blobs: [], hash: '' };

/** What a backup needs to know about log entries, and only their application reveals. Most entries have no note. */
export class EntryNotes {
  /** By log index, ascending. */
  readonly #notes = new Map<number, Note>();
  #first: number;

  constructor(first: number) {
    this.#first = first;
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
