/** The one filter of lists and bulk changes, and the search for the jobs that it selects. */

import { OTHER_ERRORS } from '../../../shared/base/text/other-errors.js';
import { hasEntry, metaLength } from '../encoding/bodies.js';
import { converted, u32 } from '../encoding/format.js';
import { ancestorKeysOf, digestOfKey } from '../groups/ancestors.js';
import { endingOf } from '../groups/conditions.js';
import type { Ties } from '../groups/format.js';
import type { Group } from '../groups/table.js';
import { errorTest } from '../jobs/error-signature.js';
import { FAILED, JOBS_PER_PAGE, PAYLOAD, RESULT, SCHEDULED } from '../jobs/fields.js';
import { isBehindStayer, isMovable } from '../jobs/move.js';
import { findRecord, type JobRecord, recordIn } from '../jobs/record.js';
import { needsOwnRetry } from '../jobs/repeat.js';
import type { State } from '../state.js';
import { JOB_STATES, type JobState } from '../types.js';
import { Sieve } from './sieve.js';

/** A job must meet all conditions. A condition that is absent, '', 0 or an empty list selects all jobs. */
export interface JobFilter {
  readonly namespace: string;
  readonly function: string;
  readonly states: readonly JobState[];
  readonly uniqueKey: string;
  readonly key?: string | undefined;
  /** True if `key` also selects the jobs that have an ancestor with that key. */
  readonly withDescendants?: boolean;
  readonly scheduleId?: string | undefined;
  /** A group that contains the job, directly or through nested groups. Of a deleted group, only the direct members match. */
  readonly groupId?: string | undefined;
  /** True if `groupId` also selects the guests that the group counts. */
  readonly withGuests?: boolean;
  /** Of the job's latest error. */
  readonly errorCode?: string;
  readonly errorSignature?: string;
  readonly unacknowledged?: boolean;
  /** Of the scheduled jobs, selects only those in backoff. */
  readonly onlyBackoff?: boolean;
  /** Selects only the jobs that `isMovable` accepts, and that no other job keeps in their key. */
  readonly onlyMovable?: boolean;
  /** Leaves out the members that clean up in their groups. */
  readonly withoutCleanUp?: boolean;
  /** Leaves out the jobs for which `needsOwnRetry` holds. */
  readonly onlyRepeatable?: boolean;
  /** Selects the jobs that a group counts as failed: also expired and cancelled ones, but no skipped ones. */
  readonly countsAsFailed?: boolean;
  readonly metadata?: readonly (readonly [name: string, value: string])[];
  /** Wall ms of the end of the job, or of the creation of a live one. `untilWall` is not part of the range. */
  readonly sinceWall?: number;
  readonly untilWall?: number;
  /** Highest seq, and highest log index of the last change. Here 0 selects no job. */
  readonly seqMax?: number;
  readonly revisionMax?: number | undefined;
  /** Selects the functions that the caller may read or change. */
  readonly among?: (fn: string) => boolean;
}

export interface JobQuery extends JobFilter {
  readonly pageSize: number;
  /** To continue a listing, pass `next` from the previous result. 0 starts a new listing. */
  readonly after: number;
  /** Maximum number of records that this call examines. A record counts several times if its texts are read. */
  readonly budget: number;
  /** True: from the newest job to the oldest. Default: from the oldest to the newest. */
  readonly newestFirst?: boolean;
  /** True if the caller reads the bodies of the selected jobs. Those on disk then count towards `budget`. */
  readonly withBodies?: boolean;
}

export interface SeqPage {
  readonly seqs: readonly number[];
  /** Pass this value as `after` to continue the listing. 0 if the listing is complete. */
  readonly next: number;
}

/** Costs of reading the message of an error, and the metadata of a job, in records of `JobQuery.budget`. */
const MESSAGE_COST = 20;
const METADATA_COST = 1;
/** Bytes of metadata that cost as much as one record. */
const METADATA_BYTES = 128;
/** Bytes from disk that cost as much as one record. */
const READ_BYTES = 256;

/** Cost of reading the payload and the result of a job, in records of `JobQuery.budget`. */
export function readCost({ payloads }: State, job: JobRecord): number {
  return (payloads.bytesOnDisk(job.body(PAYLOAD)) + payloads.bytesOnDisk(job.body(RESULT))) / READ_BYTES;
}

/** Returns one bit for each state. */
function stateMask(states: readonly JobState[]): number {
  return states.reduce((mask, one) => mask | (1 << JOB_STATES.indexOf(one)), 0);
}

/** States in a command. Read as a mask. */
export const STATES = converted(u32, stateMask, (mask) => mask);

/** `namespace` null: any. */
type Conditions = Omit<JobFilter, 'namespace'> & { readonly namespace: string | null };

export class Matcher {
  readonly states: number;
  /** Work done so far, in the unit of `JobQuery.budget`. */
  cost = 0;
  /** Seqs of the guests that `groupId` selects. */
  readonly guests: ReadonlySet<number>;
  readonly #state: State;
  readonly #filter: Conditions;
  readonly #hasError: ReturnType<typeof errorTest>;
  /** Of the key whose descendants are selected; '': none. */
  readonly #keyDigest: string;
  /** The latest look-up of `groupId`, and its log index. */
  #found: { readonly namespace: string; readonly index: number; readonly group: Group | null } | undefined;
  /** The wanted entries of the metadata, in UTF-8. */
  readonly #metadata: readonly (readonly [Buffer, Buffer])[];

  constructor(state: State, filter: Conditions) {
    this.#state = state;
    this.#filter = filter;
    const group = filter.withGuests ? state.groups.find(filter.namespace ?? '', filter.groupId ?? '') : null;
    const guests = group === null ? [] : state.guests.within(group);
    this.guests = new Set(guests.flatMap(({ seq, ending }) => (ending === 'succeeded' ? [] : seq)));
    this.states = stateMask(filter.states.length === 0 ? JOB_STATES : filter.states);
    this.#keyDigest = filter.withDescendants && filter.key ? digestOfKey(filter.key) : '';
    const { errorCode = '', errorSignature = '', metadata = [] } = filter;
    this.#metadata = metadata.map(([name, value]) => [Buffer.from(name), Buffer.from(value)]);
    this.#hasError = errorTest(errorCode, errorSignature === OTHER_ERRORS ? '' : errorSignature);
  }

  matches(job: JobRecord): boolean {
    this.cost++;
    return (
      (this.states & (1 << job.state)) !== 0 &&
      (this.#filter.unacknowledged !== true || job.isUnacknowledged) &&
      (this.#filter.countsAsFailed !== true || endingOf(job) === 'failed') &&
      (this.#filter.onlyBackoff !== true || job.state !== SCHEDULED || job.isInBackoff) &&
      (this.#filter.onlyMovable !== true ||
        (isMovable(this.#state, job) && !isBehindStayer(this.#state, job))) &&
      (this.#filter.onlyRepeatable !== true || !needsOwnRetry(job)) &&
      (this.#filter.withoutCleanUp !== true || !job.ties?.cleanUpDepth) &&
      this.#hasOwner(job) &&
      this.#isInTime(job) &&
      this.#hasTexts(job)
    );
  }

  #hasOwner({ seq, fn, key, cohort }: JobRecord): boolean {
    const filter = this.#filter;
    if (fn.namespace !== (filter.namespace ?? fn.namespace) || fn.dropped) return false;
    if (filter.function !== '' && fn.name !== filter.function) return false;
    if (filter.key && key?.text !== filter.key && !this.#isDescendant(cohort?.ties ?? null)) return false;
    if (filter.scheduleId && cohort?.scheduleId !== filter.scheduleId) return false;
    if (
      filter.groupId &&
      !this.guests.has(seq) &&
      !this.#isMember(fn.namespace, cohort?.ties ?? null, filter.groupId)
    )
      return false;
    return filter.among?.(fn.name) ?? true;
  }

  #isDescendant(ties: Ties | null): boolean {
    const digest = this.#keyDigest;
    return digest !== '' && ties !== null && ancestorKeysOf(this.#state, ties).includes(digest);
  }

  #isMember(namespace: string, ties: Ties | null, groupId: string): boolean {
    if (ties === null) return false;
    const { groups } = this.#state;
    const { index } = this.#state;
    if (this.#found?.namespace !== namespace || this.#found.index !== index)
      this.#found = { namespace, index, group: groups.find(namespace, groupId) };
    const { group } = this.#found;
    return group === null ? ties.groupId === groupId : groups.get(ties.groupSeq)?.isWithin(group) === true;
  }

  #isInTime(job: JobRecord): boolean {
    const { sinceWall = 0, untilWall = 0, seqMax = job.seq, revisionMax = job.revision } = this.#filter;
    if (job.seq > seqMax || job.revision > revisionMax) return false;
    const wall = job.finishedWall || job.createdWall;
    return wall >= sinceWall && (untilWall === 0 || wall < untilWall);
  }

  #hasTexts(job: JobRecord): boolean {
    const { uniqueKey, errorSignature } = this.#filter;
    const { extras } = job;
    if (uniqueKey !== '' && extras?.uniqueKey !== uniqueKey) return false;
    const error = extras?.error ?? null;
    if (errorSignature && error !== null) this.cost += MESSAGE_COST + (error.message.length >> 3);
    if (!this.#hasError(error)) return false;
    if (
      errorSignature === OTHER_ERRORS &&
      (job.state !== FAILED || !this.#state.failureGroups.isAmongOthers(job))
    )
      return false;
    if (this.#metadata.length === 0) return true;
    const handle = job.body(PAYLOAD);
    if (handle === 0) return false;
    const { payloads } = this.#state;
    const body = payloads.get(handle);
    this.cost +=
      METADATA_COST + metaLength(body) / METADATA_BYTES + payloads.bytesOnDisk(handle) / READ_BYTES;
    for (const [name, value] of this.#metadata) if (!hasEntry(body, name, value)) return false;
    return true;
  }
}

/** Finds jobs in the order of their seqs. A page on disk is loaded only if it has a job in one of the requested states. */
export function selectJobs(state: State, query: JobQuery): SeqPage {
  const { jobs } = state;
  const matcher = new Matcher(state, query);
  const seqs: number[] = [];
  // A group has its own range of seqs. The state machine reads groups too, and must not depend on what a node has summarized.
  const sieve = query.groupId ? null : new Sieve(state, query, matcher.states);
  if (sieve?.passesNone) return { seqs, next: 0 };
  const step = query.newestFirst ? -1 : 1;
  const group = query.groupId ? state.groups.find(query.namespace, query.groupId) : null;
  const guests = [...matcher.guests];
  const seqMin = guests.reduce((a, b) => Math.min(a, b), group?.seq ?? 0);
  const lastSeq = guests.reduce((a, b) => Math.max(a, b), group?.lastMember ?? state.lastJob);
  const seqMax = Math.min(query.seqMax ?? state.lastJob, lastSeq);
  let seq = query.newestFirst && query.after === 0 ? seqMax : Math.max(seqMin, query.after + step);
  const number = Math.floor(seq / JOBS_PER_PAGE);
  const first = query.newestFirst ? jobs.indexFrom(number + 1) - 1 : jobs.indexFrom(number);
  for (let at = first; at >= 0 && at < jobs.pageNumbers.length; at += step) {
    const page = jobs.peek(jobs.pageNumbers[at]!);
    if (page === null) continue;
    const last = page.first + JOBS_PER_PAGE - 1;
    if (step === 1 ? page.first > seqMax : last < seqMin) break;
    const isOnDisk = page.spilledTo !== null;
    const isSkipped =
      sieve === null ? isOnDisk && (matcher.states & page.statesOnDisk) === 0 : !sieve.passes(page);
    matcher.cost += sieve?.takeCost() ?? (isSkipped ? page.count : 0);
    if (isSkipped) {
      if (matcher.cost >= query.budget) return { seqs, next: step === 1 ? last : page.first };
      continue;
    }
    jobs.ensureLoaded(page);
    for (seq = Math.min(Math.max(seq, page.first), last); seq >= page.first && seq <= last; seq += step) {
      const job = recordIn(state, page, seq);
      if (job === null) continue;
      if (matcher.matches(job)) {
        seqs.push(seq);
        if (query.withBodies) matcher.cost += readCost(state, job);
      }
      if (matcher.cost >= query.budget || seqs.length >= query.pageSize) return { seqs, next: seq };
    }
  }
  return { seqs, next: 0 };
}

/** The latest end of an evicted job that the filter may have selected, and whose retention would still last. Wall ms; 0: none. */
export function evictedUntil(state: State, filter: JobFilter): number {
  const { namespace, function: name, sinceWall = 0 } = filter;
  if (state.evictions.every(({ jobs }) => jobs === 0)) return 0;
  const states = stateMask(filter.states.length === 0 ? JOB_STATES : filter.states);
  let latest = 0;
  const all = state.functions.inNamespace(namespace);
  for (const fn of name === '' ? all.values() : [all.get(name)])
    for (const { state: ended, finishedWall, dueWall } of fn?.evictedTimes ?? [])
      if ((states & (1 << ended)) !== 0 && dueWall > state.wall && filter.among?.(fn!.name) !== false)
        latest = Math.max(latest, finishedWall);
  return latest < sinceWall || filter.unacknowledged ? 0 : latest;
}

/** Returns those of `seqs` whose jobs exist and match. */
export function matchingJobs(state: State, filter: JobFilter, seqs: readonly number[]): number[] {
  const matcher = new Matcher(state, filter);
  return seqs.filter((seq) => {
    const job = findRecord(state, seq);
    return job !== null && matcher.matches(job);
  });
}
