/**
 * The journal of a job: one attachment with its steps and signals, oldest first. The end of a `sleep` or `wait` is not stored. It
 * follows from the entries and from the wall time, which never runs backward, so every replay finds the same end.
 */

import { ByteReader, ByteWriter, NO_BYTES } from '../../../shared/base/bytes.js';
import { bufferOf } from '../../../shared/common/buffer-of.js';
import { BLOB_REF } from '../blobs/blob-refs.js';
import {
  constant,
  count,
  type Format,
  f64,
  list,
  oneOf,
  optional,
  text,
  u8,
  u32,
} from '../encoding/format.js';
import { flags, record, unless } from '../encoding/record-format.js';
import type { Group } from '../groups/table.js';
import type { Extras } from '../jobs/extras.js';
import type { JobRecord } from '../jobs/record.js';
import type { State } from '../state.js';
import type { BlobRef } from '../types.js';
import { NO_TALLY, type Tally, tallyOf } from './tally.js';
import { ENTRY_KINDS, type Entry } from './types.js';

export type { Entry };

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
    timeoutMs: unless(undefined, count),
    blob: unless(undefined, BLOB_REF),
    hasExpired: unless(undefined, constant(true)),
    message: unless(undefined, record({ id: text, digest: u32, takenBy: optional(text, null) })),
    passesOn: unless(undefined, oneOf('way of a message', ['ifUnread', 'always'] as const)),
  }),
);
const ENTRY = record(NEW_ENTRY, { wall: f64 });

export function journalBytes({ page, extras }: JobRecord): Uint8Array {
  return page.attachments.get(extras?.journal?.id ?? 0) ?? NO_BYTES;
}

/**
 * A message or a wait reads its journal several times, and changes little but its end. These are the long journals that were read last, by the
 * seq of their job. They count only as far as their bytes are equal, so they do not affect the state.
 */
const recent = new Map<number, { readonly bytes: Buffer; readonly entries: readonly Entry[] }>();
const RECENT = { journalsMax: 8, bytesMin: 4_096, changedMax: 8 };

export function entriesOf(job: JobRecord): Entry[] {
  const bytes = journalBytes(job);
  if (bytes.length < RECENT.bytesMin) return readEntries(bytes);
  const known = recent.get(job.seq);
  if (known?.bytes.equals(bytes)) return [...known.entries];
  const kept = [...(known?.entries ?? [])];
  let length = known?.bytes.length ?? 0;
  for (let tries = RECENT.changedMax; length > 0; tries--) {
    if (known!.bytes.subarray(0, length).equals(bytes.subarray(0, length))) break;
    for (const { stored } of kept.splice(tries > 0 ? -1 : 0)) length -= stored.length;
  }
  // The entries are views of their bytes, and outlast the attachment.
  const entries = kept.concat(readEntries(Buffer.from(new Uint8Array(bytes.subarray(length)).buffer)));
  recent.delete(job.seq);
  recent.set(job.seq, { bytes: Buffer.from(bytes), entries });
  if (recent.size > RECENT.journalsMax) recent.delete(recent.keys().next().value!);
  return [...entries];
}

export function readEntries(bytes: Uint8Array): Entry[] {
  const entries: Entry[] = [];
  for (const reader = new ByteReader(bytes); reader.left > 0; ) {
    const start = reader.position;
    const entry = ENTRY.readInto(reader, unstored(ANY_STEP, 0));
    entry.stored = bytes.subarray(start, reader.position);
    entries.push(entry);
  }
  return entries;
}

const scratch = new ByteWriter();

type EntryFields = Pick<Entry, 'kind'> & Partial<Entry>;
const ANY_STEP: EntryFields = { kind: 'run' };

/** All entries come from this literal, so that they have one layout in memory. */
function unstored(fields: EntryFields, wall: number): Omit<Entry, 'stored'> & { stored: Uint8Array } {
  const { kind, name = '', value = NO_BYTES, durationMs = 0, signals = null, error = null } = fields;
  const { timeoutMs, blob, hasExpired, message, passesOn } = fields;
  return {
    kind,
    name,
    value,
    durationMs,
    signals,
    error,
    timeoutMs,
    blob,
    hasExpired,
    message,
    passesOn,
    wall,
    stored: NO_BYTES,
  };
}

export function toEntry(fields: EntryFields, wall: number): Entry {
  const entry = unstored(fields, wall);
  scratch.reset();
  ENTRY.write(scratch, entry);
  entry.stored = Buffer.from(scratch.view());
  return entry;
}

export function changeEntry(entries: Entry[], entry: Entry, change: Partial<Entry>): void {
  entries[entries.indexOf(entry)] = toEntry({ ...entry, ...change }, entry.wall);
}

type Head = NonNullable<Extras['journal']>;
const NO_HEAD: Head = {
  id: 0,
  hasSteps: false,
  awaited: null,
  round: 0,
  blobBytes: 0,
  cleansUp: false,
  isCancelled: false,
  lingers: false,
};

/** The fields of a journal that are stored outside its attachment. */
export function headOf(job: JobRecord): Head {
  return job.extras?.journal ?? NO_HEAD;
}

export function changeHead(state: State, job: JobRecord, change: Partial<Head>): void {
  state.pages.touch(job.page);
  if (change.hasSteps && !job.hasSteps) job.fn.jobsWithSteps++;
  job.ensureExtras().journal = { ...headOf(job), ...change };
}

/** The first entries of a journal, which a change keeps without reading them. */
export interface Prefix {
  readonly bytes: Uint8Array;
  readonly tally: Tally;
}

export const NO_PREFIX: Prefix = { bytes: NO_BYTES, tally: NO_TALLY };

/** By the content of an attachment, which is never modified. Shorter journals are read again. */
const tallies = new WeakMap<Uint8Array, Tally>();
const TALLIED_BYTES_MIN = 512;

/** The whole journal. */
export function prefixOf(job: JobRecord): Prefix {
  const bytes = journalBytes(job);
  return { bytes, tally: tallies.get(bytes) ?? tallyOf(entriesOf(job)) };
}

/** False only if no entry has this name. */
export function mayHaveName({ bytes }: Prefix, name: string): boolean {
  scratch.reset();
  text.write(scratch, name);
  return bufferOf(bytes).includes(scratch.view());
}

export function storeEntries(
  state: State,
  job: JobRecord,
  entries: readonly Entry[],
  prefix = NO_PREFIX,
): void {
  const { page, seq } = job;
  const tally = tallyOf(entries, prefix.tally);
  state.pages.touch(page);
  scratch.reset();
  scratch.raw(prefix.bytes);
  for (const { stored } of entries) scratch.raw(stored);
  page.attachments.release(headOf(job).id);
  changeHead(state, job, {
    id: page.attachments.add(seq - page.first, scratch.view()),
    hasSteps: job.hasSteps || tally.steps > 0,
    blobBytes: tally.blobBytes,
  });
  if (tally.inlineBytes >= TALLIED_BYTES_MIN) tallies.set(journalBytes(job), tally);
  job.revision = state.index;
}

export function blobsOfSteps(job: JobRecord): BlobRef[] {
  return headOf(job).blobBytes === 0 ? [] : entriesOf(job).flatMap(({ blob }) => blob ?? []);
}

export function groupIdOf(job: JobRecord, step: string): string {
  const { round } = headOf(job);
  return round === 0 ? `${job.id}/${step}` : `${job.id}.${round}/${step}`;
}

/** The id of a group without the name of its step, which may contain personal data. */
export function withoutStepName(groupId: string): string {
  return groupId.replace(/^([0-9A-Z]{26}(?:\.\d+)?\/).*/s, '$1*');
}

/** Null if the job no longer owns the group of this step. */
export function ownedGroup(state: State, job: JobRecord, step: string): Group | null {
  const group = state.groups.find(job.fn.namespace, groupIdOf(job, step));
  return group?.ownerSeq === job.seq ? group : null;
}

export function ownedGroups(state: State, job: JobRecord): Group[] {
  return entriesOf(job).flatMap(({ kind, name }) => (kind === 'call' && ownedGroup(state, job, name)) || []);
}

export function hasLiveChildren(state: State, job: JobRecord): boolean {
  return ownedGroups(state, job).some(({ counts, isOpen }) => counts.live + counts.open > Number(isOpen));
}
