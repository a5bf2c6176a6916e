/**
 * The journal of a job: one attachment with its steps and signals, oldest first. The end of a `sleep` or `wait` is not stored. It
 * follows from the entries and from the wall time, which never runs backward, so every replay finds the same end.
 */
import { ByteReader, ByteWriter, NO_BYTES } from '../../base/bytes.js';
import { count, type Format, f64, list, oneOf, text, u8 } from '../format.js';
import type { Group } from '../groups/table.js';
import type { JobRecord } from '../jobs/record.js';
import { flags, record, unless } from '../record-format.js';
import type { State } from '../state.js';
import { ENTRY_KINDS, type EntryView, type NewEntry } from './types.js';

/** Reads a view, not a copy. */
export const VALUE: Format<Uint8Array> = {
  write: (out, value) => out.bytes(value),
  read: (reader) => reader.bytes(),
};

export const NEW_ENTRY = record(
  { kind: oneOf('kind of a step', ENTRY_KINDS), name: text, value: VALUE, durationMs: count },
  flags({
    signals: unless(null, list(text, u8)),
    error: unless(null, record({ code: text, message: text })),
  }),
);
const ENTRY = record(NEW_ENTRY, { wall: f64 });

export interface Entry extends NewEntry {
  /** Time of the record. */
  readonly wall: number;
  readonly stored: Uint8Array;
}

export function journalBytes({ page, extras }: JobRecord): Uint8Array {
  return page.attachments.get(extras?.journal?.id ?? 0) ?? NO_BYTES;
}

export function entriesOf(job: JobRecord): Entry[] {
  const bytes = journalBytes(job);
  const entries: Entry[] = [];
  for (const reader = new ByteReader(bytes); reader.left > 0; ) {
    const start = reader.position;
    entries.push(Object.assign(ENTRY.read(reader), { stored: bytes.subarray(start, reader.position) }));
  }
  return entries;
}

const scratch = new ByteWriter();

/** `stored` of the result is valid until the next call. */
export function toEntry({ kind, name, value, durationMs, signals, error }: NewEntry, wall: number): Entry {
  const entry = { kind, name, value, durationMs, signals, error, wall, stored: NO_BYTES as Uint8Array };
  scratch.reset();
  ENTRY.write(scratch, entry);
  entry.stored = scratch.view();
  return entry;
}

export function storeEntries(state: State, job: JobRecord, entries: readonly Entry[]): void {
  const { page, seq } = job;
  state.pages.touch(page);
  const extras = job.ensureExtras();
  page.attachments.release(extras.journal?.id ?? 0);
  const id = page.attachments.add(seq - page.first, Buffer.concat(entries.map(({ stored }) => stored)));
  const hasSteps = entries.some(({ kind }) => kind !== 'signal');
  extras.journal = { id, hasSteps, awaited: extras.journal?.awaited ?? null };
  job.revision = state.index;
}

export function groupIdOf(job: JobRecord, step: string): string {
  return `${job.id}/${step}`;
}

/** Null if the job no longer owns the group of this step. */
export function ownedGroup(state: State, job: JobRecord, step: string): Group | null {
  const group = state.groups.find(job.fn.namespace, groupIdOf(job, step));
  return group?.ownerSeq === job.seq ? group : null;
}

export function journalView(state: State, job: JobRecord): EntryView[] {
  // The waits of an ended job stay as they were at its end.
  const now = job.finishedWall || state.wall;
  const entries = entriesOf(job);
  const signalAt = new Map<string, number>();
  for (const [at, { kind, name }] of entries.entries()) if (kind === 'signal') signalAt.set(name, at);
  return entries.map(({ kind, name, value, error, wall, durationMs, signals: names }, at): EntryView => {
    const signals = kind === 'wait' ? (names ?? [name]) : [];
    const view = {
      kind,
      name,
      value,
      error,
      signals,
      signal: '',
      groupId: '',
      startedWall: wall,
      dueWall: 0,
      endedWall: wall,
      state: 'ended' as EntryView['state'],
    };
    if (kind === 'run') {
      view.startedWall -= durationMs;
    } else if (kind === 'call') {
      view.groupId = groupIdOf(job, name);
      const group = state.groups.find(job.fn.namespace, view.groupId);
      view.endedWall = group?.finishedWall ?? 0;
      if (error === null && group?.hasEnded === false) view.state = group.isOpen ? 'open' : 'waiting';
    } else if (kind !== 'signal') {
      view.dueWall = wall + durationMs;
      const first = Math.min(...signals.map((one) => signalAt.get(one) ?? Infinity));
      const signal = entries[first];
      if (signal !== undefined && (first < at || signal.wall < view.dueWall)) {
        view.signal = signal.name;
        view.endedWall = Math.max(wall, signal.wall);
      } else {
        view.endedWall = view.dueWall <= now ? view.dueWall : 0;
        if (view.endedWall === 0) view.state = 'waiting';
      }
    }
    return view;
  });
}
