import { type ByteReader, ByteWriter, MalformedBytesError } from '../../../shared/base/bytes.js';
import { Counts } from '../../../shared/base/counts.js';
import { firstAtLeast } from '../../../shared/base/search.js';
import type { Calendar } from '../../../shared/base/time/calendar.js';
import { hasContent } from '../encoding/bodies.js';
import { type Format, f64, list, text, u8, u32 } from '../encoding/format.js';
import { bit, flags, record, storedIf, unless } from '../encoding/record-format.js';
import { CALENDAR, ID_WORDS, STORED_RETRY } from '../encoding/shared-formats.js';
import type { NamespaceTable } from '../quotas/table.js';
import { type FrozenPage, type Pages, StatePage } from '../snapshot/page.js';
import type { BodyStore } from '../stores.js';
import { Hash64, type JobId, mix32 } from '../tables/hash.js';
import { ListPage, ListPages } from '../tables/list-pages.js';
import type { RetryPolicy } from '../types.js';
import { SCHEDULE_EXTRAS, ScheduleExtras } from './extras.js';
import { idText } from './ids.js';
import { MEMBERSHIP, type Membership, RecentReports } from './sets.js';
import { SharedByAll } from './shared.js';

export const SCHEDULES_PER_PAGE = 256;

/** The part of a schedule that only an update replaces. */
export interface ScheduleContent extends JobId {
  readonly seq: number;
  readonly namespace: string;
  readonly function: string;
  readonly calendar: Calendar;
  /** Digest of each of its jobs. The digest of the schedule is derived from it and the calendar. */
  readonly digest: number;
  readonly seed: number;
  readonly priority: number;
  readonly uniqueKey: string;
  readonly retry: RetryPolicy | null;
  readonly runTimeoutMs: number;
  /** -1: the default. */
  readonly retentionMs: number;
  readonly createdWall: number;
}

/** A schedule. The fields that change with each firing are replicated too: touch the page before changing them. */
export class Schedule {
  /** Next firing, wall ms: the nominal time plus the jitter. 0: paused, or no further time. */
  nextWall = 0;
  /** Nominal time of the last regular firing; 0: none yet. */
  lastWall = 0;
  /** Number of firings that created a job, that joined a job with the same unique key, and that were refused. */
  fired = 0;
  coalesced = 0;
  skipped = 0;
  /** Why the last refused firing was refused: the name of the limit that was reached, or a `Refusal`. '': none was refused. */
  skippedBy = '';
  revision = 0;
  /** Always null below `SINCE.scheduleTimings`. */
  extras: ScheduleExtras | null = null;
  /** Null: the schedule has no set. Change it with `ScheduleTable.setNames`. */
  membership: Membership | null = null;

  /** Node-local: handle of the timer; 0: none. */
  timer = 0;
  /**
   * Derived; null: not computed yet. A page with extras is hashed from these values. They are computed with each change, because
   * encoding thousands of fired schedules for one state hash would block the event loop.
   */
  recordHash: RecordHash | null = null;
  readonly id: string;

  constructor(
    public content: ScheduleContent,
    readonly page: ListPage<Schedule>,
    /** Null for a submission without content. */
    public payload: PayloadPage | null,
  ) {
    this.id = idText(content);
  }

  get seq(): number {
    return this.content.seq;
  }

  get hasPayload(): boolean {
    return this.payload !== null;
  }

  get hasExtras(): boolean {
    return this.extras !== null;
  }

  /** Digest of the command that created the schedule. */
  get createDigest(): number {
    return this.extras?.createDigest ?? digestWith(this.content.digest, this.content.calendar);
  }

  ensureExtras(): ScheduleExtras {
    this.extras ??= Object.assign(new ScheduleExtras(), { createDigest: this.createDigest });
    return this.extras;
  }
}

/**
 * Digest of a schedule: the digest of its jobs, mixed with the calendar. A job and a schedule with the same id and content
 * therefore have different digests, so neither is mistaken for a repetition of the other.
 */
export function digestWith(digest: number, calendar: Calendar): number {
  const { minutesLow, minutesHigh, hours, daysOfMonth, months, daysOfWeek } = calendar;
  let mixed = mix32(digest ^ 0x5ced);
  for (const set of [minutesLow, minutesHigh, hours, daysOfMonth, months, daysOfWeek]) {
    mixed = mix32(mixed ^ set) + 1;
  }
  return mixed >>> 0;
}

const CONTENT: Format<ScheduleContent> = record({ seq: f64 }, ID_WORDS, {
  namespace: text,
  function: text,
  calendar: CALENDAR,
  digest: u32,
  seed: u32,
  priority: u8,
  uniqueKey: text,
  retry: STORED_RETRY,
  runTimeoutMs: f64,
  retentionMs: f64,
  createdWall: f64,
});

const SCHEDULE = record(
  { content: CONTENT },
  flags({ hasPayload: bit, hasExtras: bit, membership: unless(null, MEMBERSHIP) }),
  { nextWall: f64, lastWall: f64, fired: f64, coalesced: f64, skipped: f64, skippedBy: text, revision: f64 },
  storedIf('hasExtras', 'extras', SCHEDULE_EXTRAS),
);

/** Its rows are ascending by seq. */
class SchedulePage extends ListPage<Schedule> {
  override hash(into: Hash64): void {
    if (this.rows.every(({ extras }) => extras === null)) {
      super.hash(into);
      return;
    }
    for (const schedule of this.rows) {
      const { high, low } = schedule.recordHash ?? hashRecord(schedule);
      into.u32(high);
      into.u32(low);
    }
  }
}

interface RecordHash {
  readonly high: number;
  readonly low: number;
}

const scratch = new ByteWriter(1024);
const hasher = new Hash64();

/** Computes and stores `Schedule.recordHash`. */
export function hashRecord(schedule: Schedule): RecordHash {
  scratch.reset();
  SCHEDULE.write(scratch, schedule);
  hasher.reset();
  hasher.bytes(scratch.view());
  schedule.recordHash = { high: hasher.high, low: hasher.low };
  return schedule.recordHash;
}

/** The body that a schedule submits. It has a page of its own, so that snapshots need not write it again after each firing. */
class PayloadPage extends StatePage {
  readonly #payloads: BodyStore;

  constructor(
    seq: number,
    readonly handle: number,
    payloads: BodyStore,
  ) {
    super(`schedule-payload/${seq}`);
    this.#payloads = payloads;
  }

  override hash(into: Hash64): void {
    into.bytes(this.#payloads.get(this.handle));
  }

  /** Copies the body, because deleting the schedule releases the body even if a snapshot still needs it. */
  override freeze(): FrozenPage {
    return this.#parts(Buffer.from(this.#payloads.get(this.handle)));
  }

  override freezeInPlace(): FrozenPage {
    return this.#parts(null);
  }

  #parts(copy: Uint8Array | null): FrozenPage {
    const { key, version } = this;
    const encode = (writer: ByteWriter): void => {
      writer.f64(version);
      writer.raw(copy ?? this.#payloads.get(this.handle));
    };
    return { parts: [{ key, version, encode }] };
  }
}

/** All schedules. They can be looked up by seq, by id, by function and unique key, or by set and name. */
export class ScheduleTable {
  readonly byNamespace = new Counts();
  readonly shared: SharedByAll;
  readonly reports = new RecentReports();
  readonly #pages: Pages;
  readonly #payloads: BodyStore;
  readonly #namespaces: NamespaceTable;
  readonly #bySeq = new Map<number, Schedule>();
  readonly #byTail = new Map<string, Schedule>();
  readonly #byUnique = new Map<string, Schedule>();
  readonly #bySet = new Map<string, Map<string, Schedule>>();
  readonly #schedulePages: ListPages<Schedule>;
  /** Restore only: payloads that were read before the records of their schedules. */
  readonly #restored = new Map<number, PayloadPage>();
  /** Seqs, ascending. Seqs of removed schedules stay until they outnumber those of existing schedules. */
  #seqs: number[] = [];

  constructor(pages: Pages, payloads: BodyStore, namespaces: NamespaceTable) {
    this.#namespaces = namespaces;
    this.shared = new SharedByAll(pages);
    this.#pages = pages;
    this.#schedulePages = new ListPages(pages, (number) => new SchedulePage('schedules', number, SCHEDULE));
    this.#payloads = payloads;
  }

  get size(): number {
    return this.#bySeq.size;
  }

  get(seq: number): Schedule | null {
    return this.#bySeq.get(seq) ?? null;
  }

  /** The schedule with this id, in any namespace. */
  byId(id: JobId): Schedule | null {
    const found = this.bySameTail(id);
    return found !== null && found.content.a === id.a && found.content.b === id.b ? found : null;
  }

  /**
   * Returns the schedule whose id equals `id` apart from the timestamp. Two such schedules would give their jobs the same ids,
   * because the id of a job is the id of its schedule with the timestamp replaced.
   */
  bySameTail(id: JobId): Schedule | null {
    return this.#byTail.get(tailKey(id)) ?? null;
  }

  /** Returns the schedule of this function that has this unique key; null if there is none or the key is empty. */
  holder(namespace: string, fn: string, uniqueKey: string): Schedule | null {
    return uniqueKey === '' ? null : (this.#byUnique.get(uniqueKeyOf(namespace, fn, uniqueKey)) ?? null);
  }

  /** The schedules of a set by their names, in an order that can differ between nodes. */
  ofSet(namespace: string, set: string): ReadonlyMap<string, Schedule> {
    return this.#bySet.get(setKey(namespace, set)) ?? new Map();
  }

  /** Replaces the names under which a schedule is found. Its page must have been touched. */
  setNames(schedule: Schedule, fn: string, uniqueKey: string, membership: Membership): void {
    this.#removeNames(schedule);
    schedule.content = { ...schedule.content, function: fn, uniqueKey };
    schedule.membership = membership;
    this.#addNames(schedule);
  }

  all(): IterableIterator<Schedule> {
    return this.#bySeq.values();
  }

  /** The schedule with the smallest seq above `seq`; null at the end. */
  after(seq: number): Schedule | null {
    const seqs = this.#seqs;
    for (let at = firstAtLeast(seqs, seq + 1); at < seqs.length; at++) {
      const found = this.#bySeq.get(seqs[at]!);
      if (found !== undefined) return found;
    }
    return null;
  }

  /** Creates a schedule, whose seq must be greater than all earlier ones. */
  create(content: ScheduleContent, body: Uint8Array): Schedule {
    const page = this.#schedulePages.touch(Math.floor(content.seq / SCHEDULES_PER_PAGE));
    const schedule = new Schedule(content, page, null);
    this.setPayload(schedule, body);
    return this.#insert(schedule);
  }

  /** Replaces the body of the jobs; null removes it. The page of the schedule must have been touched. */
  setPayload(schedule: Schedule, body: Uint8Array | null): void {
    const before = this.bytesOf(schedule);
    if (schedule.payload !== null) {
      this.#pages.drop(schedule.payload);
      this.#payloads.release(schedule.payload.handle);
      schedule.payload = null;
    }
    if (body !== null && hasContent(body)) {
      schedule.payload = new PayloadPage(schedule.seq, this.#payloads.put(body), this.#payloads);
      this.#pages.add(schedule.payload);
    }
    this.#namespaces.addBytes(schedule.content.namespace, this.bytesOf(schedule) - before);
  }

  /** What the schedule adds to `Namespace.bytes`. */
  bytesOf(schedule: Schedule | null): number {
    return schedule?.payload ? this.#payloads.length(schedule.payload.handle) : 0;
  }

  remove(schedule: Schedule): void {
    const { page, content } = schedule;
    this.#schedulePages.remove(page, schedule);
    this.setPayload(schedule, null);
    this.byNamespace.add(content.namespace, -1);
    this.#bySeq.delete(content.seq);
    this.#byTail.delete(tailKey(content));
    this.#removeNames(schedule);
    if (this.#seqs.length > this.#bySeq.size * 2 + 64) {
      this.#seqs = this.#seqs.filter((seq) => this.#bySeq.has(seq));
    }
  }

  /**
   * Reads a page of a snapshot. Pages must come in ascending order, after all payloads and zones. Calls `lost` for a schedule
   * without its payload or its time zone.
   */
  restore(number: number, reader: ByteReader, version: number, lost: (seq: number) => void): void {
    const page = this.#schedulePages.restore(number, version);
    for (const { content, hasPayload, hasExtras: _, ...rest } of list(SCHEDULE).read(reader)) {
      const payload = hasPayload ? this.#restored.get(content.seq) : null;
      const schedule = Object.assign(new Schedule(content, page, payload ?? null), rest);
      if (payload === undefined || this.#lacksZone(schedule)) {
        lost(content.seq);
      } else {
        this.#restored.delete(content.seq);
        this.#insert(schedule);
        this.#namespaces.addBytes(content.namespace, this.bytesOf(schedule));
      }
    }
  }

  #lacksZone({ extras }: Schedule): boolean {
    const users = extras === null ? [] : [extras, ...extras.backfills];
    return users.some(({ timing }) => timing !== null && this.shared.zone(timing.timeZone) === null);
  }

  restorePayload(seq: number, reader: ByteReader, version: number): void {
    if (this.#restored.has(seq)) throw new MalformedBytesError(`schedule ${seq} has two payloads`);
    const page = new PayloadPage(seq, this.#payloads.put(reader.raw(reader.left)), this.#payloads);
    this.#pages.restore(page, version);
    this.#restored.set(seq, page);
  }

  /** Completes a restore. Removes payloads without a schedule, and calls `orphan` for each. */
  restored(orphan: (seq: number) => void): void {
    for (const [seq, page] of this.#restored) {
      orphan(seq);
      this.#pages.drop(page);
      this.#payloads.release(page.handle);
    }
    this.#restored.clear();
  }

  /** Releases the bodies when the whole state is dropped. */
  releaseAll(): void {
    for (const { handle } of this.#restored.values()) this.#payloads.release(handle);
    for (const { payload } of this.#bySeq.values()) {
      if (payload !== null) this.#payloads.release(payload.handle);
    }
  }

  #insert(schedule: Schedule): Schedule {
    const { content } = schedule;
    schedule.page.rows.push(schedule);
    this.byNamespace.add(content.namespace, 1);
    this.#bySeq.set(content.seq, schedule);
    this.#byTail.set(tailKey(content), schedule);
    this.#seqs.push(content.seq);
    this.#addNames(schedule);
    return schedule;
  }

  #addNames(schedule: Schedule): void {
    const { content, membership } = schedule;
    if (content.uniqueKey !== '') {
      this.#byUnique.set(uniqueKeyOf(content.namespace, content.function, content.uniqueKey), schedule);
    }
    if (membership === null) return;
    const key = setKey(content.namespace, membership.set);
    this.#bySet.set(key, (this.#bySet.get(key) ?? new Map()).set(membership.name, schedule));
  }

  #removeNames(schedule: Schedule): void {
    const { content, membership } = schedule;
    const unique = uniqueKeyOf(content.namespace, content.function, content.uniqueKey);
    // While a set is applied, another of its schedules may already have taken the unique key.
    if (this.#byUnique.get(unique) === schedule) this.#byUnique.delete(unique);
    if (membership === null) return;
    const key = setKey(content.namespace, membership.set);
    const members = this.#bySet.get(key);
    members?.delete(membership.name);
    if (members?.size === 0) this.#bySet.delete(key);
  }
}

/** The part of an id that follows the timestamp: half of the word `b`, and the words `c` and `d`. */
export function tailKey({ b, c, d }: JobId): string {
  return `${b >>> 16}/${c}/${d}`;
}

/** Joins the parts with NUL. That is unambiguous, because only the last part can contain control characters. */
function uniqueKeyOf(namespace: string, fn: string, uniqueKey: string): string {
  return `${namespace}\u0000${fn}\u0000${uniqueKey}`;
}

function setKey(namespace: string, set: string): string {
  return `${namespace}\u0000${set}`;
}
