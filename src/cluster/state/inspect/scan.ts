import { contains } from '../../../shared/base/text/contains.js';
import type { Exhaustive } from '../../../shared/common/fields.js';
import type { FunctionState } from '../functions.js';
import type { Group } from '../groups/table.js';
import {
  CANCELLED,
  EXPIRED,
  FAILED,
  FIRST_KEY,
  FLAG_MOVED,
  FLAG_STATE,
  JOBS_PER_PAGE,
  QUEUED,
  SUCCEEDED,
  U_FIELDS,
  U_FLAGS,
  U_OWNER,
} from '../jobs/fields.js';
import { type JobPage, NO_MORE } from '../jobs/page.js';
import { type JobRecord, recordIn, recordOf } from '../jobs/record.js';
import type { JobList } from '../jobs/table.js';
import type { State } from '../state.js';
import { JOB_STATES, type JobError, type JobView } from '../types.js';
import { uniqueHolder } from '../unique/holders.js';
import { recordById } from './by-id.js';
import { Matcher } from './job-filter.js';
import type { JobScan, JobSearch } from './types.js';
import { jobView } from './views.js';

/** Work between two yields, in units of about a microsecond. */
const STEP = 200;
const PAYLOAD_BYTES_PER_UNIT = 500;
const ESCAPED_BYTES_PER_UNIT = 50;
const CURSORS_PER_UNIT = 100;

const ENDED_STATES = [SUCCEEDED, FAILED, CANCELLED, EXPIRED];
/** Sets of states have one bit for each state. */
const FAILURES = (1 << FAILED) | (1 << CANCELLED) | (1 << EXPIRED);
const ENDED = FAILURES | (1 << SUCCEEDED);

/** The fields of a job that are text: those that a search examines, and the others. */
const SEARCHED = ['groupId', 'id', 'function', 'uniqueKey', 'key', 'scheduleId', 'traceparent'] as const;
type Unsearched = 'namespace' | 'state' | 'contentType' | 'resultContentType' | 'cancelReason';
type Texts = {
  [Field in keyof JobView as JobView[Field] extends string | undefined ? Field : never]: JobView[Field];
};

type Steps = Generator<JobView | undefined, void>;

/** Position in a list of ended jobs: the next job to visit, and its `JobRecord.order`. Both are 0 at the end. */
interface Cursor {
  readonly list: JobList;
  seq: number;
  order: number;
}

/** Limits within which all matches lie. */
interface Bounds {
  readonly seqMin: number;
  readonly seqMax: number;
  readonly sinceWall: number;
  readonly matchesMax: number;
}

/** A search for ended jobs follows their lists, in the order of their ends. Other jobs come in the order of their seqs. */
export class Scan implements JobScan {
  readonly isSearch: boolean;
  candidates = 0;
  examined = 0;
  onDisk = 0;
  unreadPayloads = 0;
  readonly #state: State;
  readonly #search: JobSearch;
  /** The requested states. */
  readonly #wanted: number;
  readonly #find: string;
  readonly #error: string;
  readonly #matcher: Matcher;
  readonly #skipsDisk: boolean;
  /** The selected functions, by id. */
  readonly #functions = new Map<number, FunctionState>();
  /** The group of the filter in the namespace of each selected function. Null stands for a group that is not stored. */
  readonly #groups = new Set<Group | null>();
  /** The states that have a candidate. */
  #mask = 0;
  /** Seqs of the jobs that were found by their unique key. */
  readonly #found = new Set<number>();
  /** The page that this scan has loaded last. */
  #loaded: JobPage | null = null;
  #work = 0;
  /** `SpilledBodies.bytesRead` when `#work` last included it. */
  #bytesRead: number | null = null;

  constructor(state: State, search: JobSearch) {
    this.#state = state;
    this.#search = search;
    this.#wanted =
      (search.state === null ? -1 : 1 << JOB_STATES.indexOf(search.state)) &
      (search.filter.countsAsFailed ? FAILURES : -1);
    this.#find = search.find.toLowerCase();
    this.#error = search.error.toLowerCase();
    const { metadata = [], ...others } = search.filter;
    const isFiltered = metadata.length > 0 || Object.values(others).some(Boolean);
    this.isSearch = isFiltered || search.find !== '' || search.error !== '';
    this.#skipsDisk = this.isSearch && !isFiltered;
    const all = { namespace: null, function: '', states: [], uniqueKey: '' };
    this.#matcher = new Matcher(state, { ...all, ...search.filter });
  }

  *jobs(): Steps {
    const state = this.#state;
    const { index } = state;
    const { find, only, among } = this.#search;
    const named = recordById(state, find);
    if (named !== null && among(named.fn.namespace, named.fn.name)) {
      this.candidates = 1;
      this.examined = 1;
      yield jobView(state, named.seq)!;
      return;
    }
    const single = only === null ? null : state.functions.find(only.namespace, only.function);
    for (const fn of only === null ? state.functions.all() : [single]) {
      if (this.#isStepOver()) yield;
      if (fn === null || !among(fn.namespace, fn.name)) continue;
      this.#select(fn);
      const seq = fn.live === 0 ? 0 : uniqueHolder(state, fn, find);
      if (seq === 0) continue;
      yield this.#examine(recordOf(state, seq));
      this.#found.add(seq);
    }
    if (this.candidates === 0) return;
    yield* (this.#wanted & ~ENDED) === 0 ? this.#byEnd(this.#bounds()) : this.#bySeq(index, this.#bounds());
    this.#unload();
  }

  #select(fn: FunctionState): void {
    const { groupId } = this.#search.filter;
    const group = groupId ? this.#state.groups.find(fn.namespace, groupId) : null;
    if (group?.functions.includes(fn.name) === false) return;
    for (let i = 0; i < JOB_STATES.length; i++) {
      if (fn.counts[i] === 0 || !this.#wants(i)) continue;
      this.candidates += fn.counts[i]!;
      this.#mask |= 1 << i;
      this.#functions.set(fn.id, fn);
      this.#groups.add(group);
    }
  }

  #wants(state: number): boolean {
    return (this.#wanted & (1 << state)) !== 0;
  }

  #bounds(): Bounds {
    const { sinceWall = 0, countsAsFailed } = this.#search.filter;
    const groups = [...this.#groups];
    if (!groups.every((group) => group !== null))
      return { seqMin: 0, seqMax: Number.MAX_SAFE_INTEGER, sinceWall, matchesMax: Number.POSITIVE_INFINITY };
    return {
      seqMin: Math.min(...groups.map(({ seq }) => seq)),
      seqMax: Math.max(...groups.map(({ lastMember }) => lastMember)),
      sinceWall: Math.max(sinceWall, Math.min(...groups.map(({ createdWall }) => createdWall))),
      matchesMax: countsAsFailed
        ? groups.reduce((sum, { counts }) => sum + counts.failed, 0)
        : Number.POSITIVE_INFINITY,
    };
  }

  /** `index`: log index at which the candidates were counted. */
  *#bySeq(index: number, { seqMin, seqMax }: Bounds): Steps {
    const { jobs } = this.#state;
    let hasSkipped = false;
    for (let number = Math.floor(seqMax / JOBS_PER_PAGE) + 1; ; ) {
      // After a change of the state, the examined jobs may include some that were not counted as candidates.
      if (this.examined >= this.candidates && this.#state.index === index) break;
      if (this.#isStepOver()) yield;
      number = jobs.pageNumbers[jobs.indexFrom(number) - 1] ?? -1;
      if (number < Math.floor(seqMin / JOBS_PER_PAGE)) break;
      const page = jobs.peek(number);
      if (page === null || !this.#mayHaveCandidate(page)) continue;
      if (this.#skipsDisk && page.spilledTo !== null) {
        hasSkipped = true;
        continue;
      }
      for (const seq of this.#candidatesIn(this.#load(page))) {
        const job = this.#examine(this.#record(seq));
        if (job !== undefined || this.#isStepOver()) yield job;
      }
    }
    if (hasSkipped) this.onDisk = Math.max(0, this.candidates - this.examined);
  }

  #mayHaveCandidate(page: JobPage): boolean {
    if (page.spilledTo !== null) return (this.#mask & page.statesOnDisk) !== 0;
    return page.more !== NO_MORE || (this.#mask & (1 << QUEUED)) !== 0;
  }

  /** Reads the columns directly, because most rows may belong to other functions. */
  #candidatesIn({ rows, u, first }: JobPage): number[] {
    const seqs: number[] = [];
    for (let place = JOBS_PER_PAGE - 1; place >= 0; place--) {
      const at = rows[place]! * U_FIELDS;
      if (at < 0) continue;
      const owner = u[at + U_OWNER]!;
      if (owner < FIRST_KEY && !this.#functions.has(owner)) continue;
      if (this.#wants(u[at + U_FLAGS]! & FLAG_STATE)) seqs.push(first + place);
    }
    this.#work += 5;
    return seqs;
  }

  /** The lists that contain the candidates. Those of the cluster serve any number of functions, but lack the kept jobs. */
  *#lists(): Generator<JobList> {
    const { endedDefault, endedFailed, endedCustom } = this.#state;
    const isNarrow = this.#functions.size === 1 || !this.#groups.has(null);
    if (!isNarrow) {
      yield endedCustom;
      if (this.#mask !== 1 << FAILED) yield endedDefault;
      // Skipped jobs have the retention of failed ones.
      if (this.#wants(FAILED) || this.#wants(CANCELLED)) yield endedFailed;
    }
    const states = ENDED_STATES.filter((state) => this.#wants(state));
    for (const fn of this.#functions.values()) {
      for (const state of states) {
        if (isNarrow) yield fn.endedList(state);
        if (fn.kept !== null) yield fn.keptList(state);
      }
    }
  }

  *#byEnd({ sinceWall, matchesMax }: Bounds): Steps {
    const cursors: Cursor[] = [];
    for (const list of this.#lists()) {
      if (list.size > 0) cursors.push(this.#move({ list, seq: 0, order: 0 }, list.tail));
      if (this.#isStepOver()) yield;
    }
    let below = Number.POSITIVE_INFINITY;
    for (let matches = 0; cursors.length > 0 && matches < matchesMax; ) {
      const cursor = cursors.reduce((a, b) => (a.order >= b.order ? a : b));
      if (cursor.seq === 0) return;
      this.#work += cursors.length / CURSORS_PER_UNIT;
      const { list, order } = cursor;
      const record = this.#record(cursor.seq);
      let job: JobView | undefined;
      if (record === null || record.order !== order) {
        // The job has left the list since the last step. If older jobs remain, the way to them starts at the tail.
        const hasOlder = (this.#record(list.head)?.order ?? order) < order;
        this.#move(cursor, hasOlder ? list.tail : 0);
      } else {
        if (record.finishedWall < sinceWall && (record.flags & FLAG_MOVED) === 0) return;
        const { seq, page, row } = record;
        this.#move(cursor, (list.inMore ? page.more : page.f)[row * list.stride + list.column]!);
        if (order < below) job = this.#examine(this.#record(seq));
        if (job !== undefined) matches++;
        below = Math.min(below, order);
      }
      if (job !== undefined || this.#isStepOver()) yield job;
    }
  }

  #move(cursor: Cursor, seq: number): Cursor {
    cursor.seq = seq;
    cursor.order = this.#record(seq)?.order ?? 0;
    return cursor;
  }

  /** Returns the view of a job that matches. */
  #examine(record: JobRecord | null): JobView | undefined {
    // The id of a dropped function may belong to a new one by now.
    if (record === null || this.#functions.get(record.fn.id) !== record.fn || record.fn.dropped)
      return undefined;
    if (!this.#wants(record.state) || this.#found.has(record.seq)) return undefined;
    this.examined++;
    const matcher = this.#matcher;
    matcher.cost = 0;
    const isMatch = matcher.matches(record);
    this.#work += matcher.cost - 1;
    if (!isMatch || (this.#error !== '' && !errorHas(record.extras?.error ?? null, this.#error)))
      return undefined;
    const job = jobView(this.#state, record.seq)!;
    this.#work += 2;
    return this.#find === '' || this.#hasText(job) ? job : undefined;
  }

  #hasText(job: JobView): boolean {
    const find = this.#find;
    const has = (text: string): boolean => contains(text, find);
    const texts: Exhaustive<Texts, (typeof SEARCHED)[number], Unsearched> = job;
    if (SEARCHED.some((field) => has(texts[field] ?? ''))) return true;
    if (errorHas(job.error, find) || job.metadata.some((pair) => pair.some(has))) return true;
    if (job.attempts.some(({ worker, error }) => has(worker) || errorHas(error, find))) return true;
    if (!this.#search.inPayloads) return false;
    if (job.payloadBlob) this.unreadPayloads++;
    const { buffer, byteOffset, length } = job.payload;
    const payload = Buffer.from(buffer, byteOffset, length).toString();
    this.#work += length / (payload.includes('\\') ? ESCAPED_BYTES_PER_UNIT : PAYLOAD_BYTES_PER_UNIT);
    return has(payload);
  }

  /** Invalidates the records that earlier calls have returned. */
  #record(seq: number): JobRecord | null {
    const page = seq === 0 ? null : this.#state.jobs.peek(Math.floor(seq / JOBS_PER_PAGE));
    return page === null ? null : recordIn(this.#state, this.#load(page), seq);
  }

  /** A scan keeps at most one page from the disk in memory, so that it does not displace the jobs that run next. */
  #load(page: JobPage): JobPage {
    if (page.spilledTo === null) return page;
    this.#unload();
    this.#loaded = page;
    this.#work += STEP;
    return this.#state.jobs.ensureLoaded(page);
  }

  #unload(): void {
    const { jobs } = this.#state;
    const page = this.#loaded;
    if (page?.spilledTo === null && jobs.peek(page.number) === page) jobs.unload(page);
  }

  #isStepOver(): boolean {
    const { bytesRead } = this.#state.payloads;
    this.#work += (bytesRead - (this.#bytesRead ?? bytesRead)) / PAYLOAD_BYTES_PER_UNIT;
    this.#bytesRead = bytesRead;
    if (++this.#work < STEP) return false;
    this.#work = 0;
    return true;
  }
}

function errorHas(error: JobError | null, text: string): boolean {
  return error !== null && (contains(error.code, text) || contains(error.message, text));
}
