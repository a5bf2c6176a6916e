import { ulidOf } from '../encoding/ulid-words.js';
import type { Cohort } from '../flow/cohorts.js';
import type { Key } from '../flow/keys.js';
import type { FunctionState } from '../functions.js';
import type { Ties } from '../groups/format.js';
import type { State } from '../state.js';
import type { PriorityRank } from '../types.js';
import { type Extras, newExtras } from './extras.js';
import {
  F_CREATED_US,
  F_CREATED_WALL,
  F_FIELDS,
  F_ORDER,
  F_REVISION,
  FAILED,
  FIRST_COHORT,
  FIRST_KEY,
  FLAG_ACKED,
  FLAG_AHEAD,
  FLAG_BLOCKED,
  FLAG_CANCEL,
  FLAG_FOREGROUND,
  FLAG_KEPT,
  FLAG_PRIORITY_SHIFT,
  FLAG_RETENTION,
  FLAG_SPARED,
  FLAG_STATE,
  L_PREV,
  M_ATTEMPT,
  M_DATA_COUNT,
  M_DUE_US,
  M_DUE2,
  M_FIELDS,
  M_FINISHED_WALL,
  M_LAST_REVISION,
  M_LAST_TOKEN,
  M_OUTCOME,
  M_QUEUED_WALL,
  M_RANKED,
  M_RETENTION,
  M_RUN_TIMEOUT,
  M_RUNNER,
  M_SESSION,
  M_STARTED_US,
  M_STARTED_WALL,
  M_TIMER,
  M_TOKEN,
  OPTIONS_DIGEST_SHIFT,
  QUEUED,
  RUNNING,
  SCHEDULED,
  U_DIGEST,
  U_FIELDS,
  U_FLAGS,
  U_ID,
  U_OWNER,
  U_SEED,
} from './fields.js';
import { attemptsIn } from './history.js';
import type { JobPage } from './page.js';
import type { JobPlace } from './table.js';

/** Adds a job with this `U_OWNER` and returns its record, whose other fields are 0. */
export function addRecord(state: State, seq: number, owner: number): JobRecord {
  const page = state.jobs.add(seq);
  const row = page.row(seq);
  page.u[row * U_FIELDS + U_OWNER] = owner;
  return new JobRecord(state, seq, page, row);
}

/** Returns the record of a job that must exist. Loads its page from disk if necessary. */
export function recordOf(state: State, seq: number): JobRecord {
  const page = state.jobs.pageOf(seq);
  return new JobRecord(state, seq, page, page.row(seq));
}

/** Returns the record of a job, or null if there is no such job. Loads its page from disk if necessary. */
export function findRecord(state: State, seq: number): JobRecord | null {
  const page = state.jobs.page(seq);
  return page === null ? null : recordIn(state, page, seq);
}

/** Returns the record of a job in a page that is in memory, or null if the page has no such job. */
export function recordIn(state: State, page: JobPage, seq: number): JobRecord | null {
  const row = page.row(seq);
  return row < 0 ? null : new JobRecord(state, seq, page, row);
}

/**
 * A cursor on the record of one job. Its properties read and write the job's row; fields.ts gives their meanings and units.
 * Before changing a replicated field, call `state.pages.touch(job.page)`.
 *
 * Do not store a cursor. It becomes invalid when a job is added to its page or removed from it, because that can move the rows,
 * and when the page moves to disk.
 */
export class JobRecord implements JobPlace {
  // Without `declare`, each field would first be set to undefined. That cost matters, because several cursors are created for
  // each job.
  declare readonly seq: number;
  declare readonly page: JobPage;
  declare readonly row: number;
  declare readonly fn: FunctionState;
  declare readonly key: Key | null;
  declare readonly cohort: Cohort | null;
  /** Start of the row in `page.u`, `page.f` and `page.more`. */
  declare private readonly wordsAt: number;
  declare private readonly numbersAt: number;
  declare private readonly moreAt: number;

  constructor(state: State, seq: number, page: JobPage, row: number) {
    this.seq = seq;
    this.page = page;
    this.row = row;
    this.wordsAt = row * U_FIELDS;
    this.numbersAt = row * F_FIELDS;
    this.moreAt = row * M_FIELDS;
    const owner = page.u[this.wordsAt + U_OWNER]!;
    this.cohort = owner < FIRST_COHORT ? null : state.cohorts.rows.get(owner - FIRST_COHORT);
    this.key = owner < FIRST_KEY ? null : state.keys.rows.get(this.cohort?.keyId ?? owner - FIRST_KEY);
    this.fn = state.functions.byId((this.key ?? this.cohort)?.functionId ?? owner);
  }

  /** False if the job refers to a missing function, key or cohort. Only a restore can meet such a job. */
  get hasOwner(): boolean {
    return (this.fn ?? null) !== null && (this.key !== null || (this.cohort?.keyId ?? 0) === 0);
  }

  get ties(): Ties | null {
    return this.cohort === null ? null : this.cohort.ties;
  }

  get id(): string {
    return ulidOf((word) => this.idWord(word));
  }

  /** Entry in `Lanes` of a waiting job with a key. */
  get laneEntry(): number {
    return this.page.f[this.numbersAt + L_PREV]! | 0;
  }
  set laneEntry(entry: number) {
    this.page.imageVersion = -1;
    this.page.f[this.numbersAt + L_PREV] = entry;
  }

  /** One of the numbers from SCHEDULED to EXPIRED. Change it with `enterState`. */
  get state(): number {
    return this.flags & FLAG_STATE;
  }

  get priority(): PriorityRank {
    return ((this.flags >>> FLAG_PRIORITY_SHIFT) & 3) as PriorityRank;
  }
  set priority(priority: PriorityRank) {
    this.flags = (this.flags & ~(3 << FLAG_PRIORITY_SHIFT)) | (priority << FLAG_PRIORITY_SHIFT);
  }

  get isReserved(): boolean {
    return this.token !== 0 && this.state === QUEUED;
  }

  get isAhead(): boolean {
    return (this.flags & (FLAG_AHEAD | FLAG_STATE)) === (FLAG_AHEAD | QUEUED);
  }

  get isAcknowledged(): boolean {
    return (this.flags & FLAG_ACKED) !== 0;
  }

  get isSpared(): boolean {
    return (this.flags & FLAG_SPARED) !== 0;
  }

  get isBlocked(): boolean {
    return (this.flags & FLAG_BLOCKED) !== 0 && this.state <= RUNNING;
  }

  /** True while the job waits for its next attempt after a failed one. */
  get isInBackoff(): boolean {
    if (this.state !== SCHEDULED || this.dueUs === 0) return false;
    const { snoozes = 0, history = '' } = this.extras ?? {};
    // A snoozed attempt is not in the history.
    return (
      snoozes === 0 || (this.attempt > 0 && attemptsIn(history).at(-1)?.startedWall === this.startedWall)
    );
  }

  get hasSteps(): boolean {
    return this.extras?.journal?.hasSteps === true;
  }

  /** True from the cancellation of a job with a clean-up on, also after its end. */
  get hasBegunCleanUp(): boolean {
    return this.extras?.journal?.isCancelled === true;
  }

  get isKept(): boolean {
    return (this.flags & FLAG_KEPT) !== 0;
  }

  get optionsDigest(): number {
    return this.flags >>> OPTIONS_DIGEST_SHIFT;
  }

  get isCancelRequested(): boolean {
    return (this.flags & FLAG_CANCEL) !== 0;
  }

  /** True if the job has failed and its key waits for it because of `stopAfterFailure`. */
  get stopsKey(): boolean {
    const { key } = this;
    return key?.hasFailed === true && key.lock === this.seq;
  }

  /** True if the job has failed and needs attention. A foreground job from below `SINCE.jobRepairs` counts as delivered. */
  get isUnacknowledged(): boolean {
    if (this.state !== FAILED || this.extras?.isFailureAcknowledged === true) return false;
    return (this.flags & FLAG_FOREGROUND) === 0 || this.optionsDigest !== 0;
  }

  /** True if only waiting clients submitted the job and none of them waits any more. */
  get isAbandoned(): boolean {
    const { extras } = this;
    return extras?.droppable === true && extras.waiters.length === 0;
  }

  /** True if the start deadline has passed at the time `wall` and no counted attempt has started. */
  isOverdue(wall: number): boolean {
    const deadline = this.extras?.startDeadlineWall ?? 0;
    return deadline !== 0 && deadline <= wall && this.attempt === 0;
  }

  /** Fields that few jobs have; null if the job has none of them. */
  get extras(): Extras | null {
    return this.page.extrasOf(this.row);
  }

  /** Returns the extras and creates them if necessary. */
  ensureExtras(): Extras {
    let { extras } = this;
    if (extras === null) {
      extras = newExtras();
      this.page.setExtras(this.row, extras);
    }
    return extras;
  }

  /** Returns one of the four words of the job's id. */
  idWord(word: number): number {
    return this.page.u[this.wordsAt + U_ID + word]!;
  }

  setId(a: number, b: number, c: number, d: number): void {
    const { u } = this.page;
    const at = this.wordsAt + U_ID;
    u[at] = a;
    u[at + 1] = b;
    u[at + 2] = c;
    u[at + 3] = d;
  }

  /** Returns the handle of the body PAYLOAD or RESULT; 0: none. */
  body(column: number): number {
    return this.page.body(this.row, column);
  }

  /** Retention that the job itself requests, in milliseconds; -1: the default. */
  get ownRetentionMs(): number {
    return (this.flags & FLAG_RETENTION) === 0 ? -1 : this.page.more[this.moreAt + M_RETENTION]!;
  }

  /** -1: the default. */
  setOwnRetention(ms: number): void {
    this.flags = ms < 0 ? this.flags & ~FLAG_RETENTION : this.flags | FLAG_RETENTION;
    this.page.setMore(this.row, M_RETENTION, Math.max(0, ms));
  }

  /** Wall ms at which the job was last queued. */
  get queuedWall(): number {
    return this.page.more[this.moreAt + M_QUEUED_WALL]! || this.createdWall;
  }
  set queuedWall(wall: number) {
    this.page.setMore(this.row, M_QUEUED_WALL, wall === this.createdWall ? 0 : wall);
  }

  get digest(): number {
    return this.page.u[this.wordsAt + U_DIGEST]!;
  }
  set digest(value: number) {
    this.page.u[this.wordsAt + U_DIGEST] = value;
  }

  get seed(): number {
    return this.page.u[this.wordsAt + U_SEED]!;
  }
  set seed(value: number) {
    this.page.u[this.wordsAt + U_SEED] = value;
  }

  get flags(): number {
    return this.page.u[this.wordsAt + U_FLAGS]!;
  }
  set flags(value: number) {
    this.page.u[this.wordsAt + U_FLAGS] = value;
  }

  get order(): number {
    return this.page.f[this.numbersAt + F_ORDER]!;
  }
  set order(value: number) {
    this.page.f[this.numbersAt + F_ORDER] = value;
  }

  get createdWall(): number {
    return this.page.f[this.numbersAt + F_CREATED_WALL]!;
  }
  set createdWall(value: number) {
    this.page.f[this.numbersAt + F_CREATED_WALL] = value;
  }

  get createdUs(): number {
    return this.page.f[this.numbersAt + F_CREATED_US]!;
  }
  set createdUs(value: number) {
    this.page.f[this.numbersAt + F_CREATED_US] = value;
  }

  get revision(): number {
    return this.page.f[this.numbersAt + F_REVISION]!;
  }
  set revision(value: number) {
    this.page.f[this.numbersAt + F_REVISION] = value;
  }

  get attempt(): number {
    return this.page.more[this.moreAt + M_ATTEMPT]!;
  }
  set attempt(value: number) {
    this.page.ownMore()[this.moreAt + M_ATTEMPT] = value;
  }

  get outcomeDigest(): number {
    return this.page.more[this.moreAt + M_OUTCOME]!;
  }
  set outcomeDigest(value: number) {
    this.page.ownMore()[this.moreAt + M_OUTCOME] = value;
  }

  get runner(): number {
    return this.page.more[this.moreAt + M_RUNNER]!;
  }
  set runner(value: number) {
    this.page.ownMore()[this.moreAt + M_RUNNER] = value;
  }

  get dataCount(): number {
    return this.page.more[this.moreAt + M_DATA_COUNT]!;
  }
  set dataCount(value: number) {
    this.page.ownMore()[this.moreAt + M_DATA_COUNT] = value;
  }

  get token(): number {
    return this.page.more[this.moreAt + M_TOKEN]!;
  }
  set token(value: number) {
    this.page.ownMore()[this.moreAt + M_TOKEN] = value;
  }

  get session(): number {
    return this.page.more[this.moreAt + M_SESSION]!;
  }
  set session(value: number) {
    this.page.ownMore()[this.moreAt + M_SESSION] = value;
  }

  get startedWall(): number {
    return this.page.more[this.moreAt + M_STARTED_WALL]!;
  }
  set startedWall(value: number) {
    this.page.ownMore()[this.moreAt + M_STARTED_WALL] = value;
  }

  get startedUs(): number {
    return this.page.more[this.moreAt + M_STARTED_US]!;
  }
  set startedUs(value: number) {
    this.page.ownMore()[this.moreAt + M_STARTED_US] = value;
  }

  get finishedWall(): number {
    return this.page.more[this.moreAt + M_FINISHED_WALL]!;
  }
  set finishedWall(value: number) {
    this.page.ownMore()[this.moreAt + M_FINISHED_WALL] = value;
  }

  get dueUs(): number {
    return this.page.more[this.moreAt + M_DUE_US]!;
  }
  set dueUs(value: number) {
    this.page.ownMore()[this.moreAt + M_DUE_US] = value;
  }

  /** The `order` that an ended job got at its end. */
  get endOrder(): number {
    return this.dueUs || this.order;
  }

  get runTimeoutMs(): number {
    return this.page.more[this.moreAt + M_RUN_TIMEOUT]!;
  }
  set runTimeoutMs(value: number) {
    this.page.setMore(this.row, M_RUN_TIMEOUT, value);
  }

  get lastToken(): number {
    return this.page.more[this.moreAt + M_LAST_TOKEN]!;
  }
  set lastToken(value: number) {
    this.page.ownMore()[this.moreAt + M_LAST_TOKEN] = value;
  }

  get lastRevision(): number {
    return this.page.more[this.moreAt + M_LAST_REVISION]!;
  }
  set lastRevision(value: number) {
    this.page.ownMore()[this.moreAt + M_LAST_REVISION] = value;
  }

  get rankHandle(): number {
    return this.page.more[this.moreAt + M_RANKED]!;
  }
  set rankHandle(value: number) {
    this.page.ownMore()[this.moreAt + M_RANKED] = value;
  }

  get timer(): number {
    return this.page.more[this.moreAt + M_TIMER]!;
  }
  set timer(value: number) {
    this.page.ownMore()[this.moreAt + M_TIMER] = value;
  }

  /** Start time of a scheduled job, wall ms; 0: none. Invalid while the job runs, because `leaseEndUs` uses the same column. */
  get runAtWall(): number {
    return this.page.more[this.moreAt + M_DUE2]!;
  }
  set runAtWall(value: number) {
    this.page.ownMore()[this.moreAt + M_DUE2] = value;
  }

  /** End of a lease with a fixed duration, elapsed µs; 0: none. Only for running jobs: `runAtWall` uses the same column. */
  get leaseEndUs(): number {
    return this.page.more[this.moreAt + M_DUE2]!;
  }
  set leaseEndUs(value: number) {
    this.page.ownMore()[this.moreAt + M_DUE2] = value;
  }
}
