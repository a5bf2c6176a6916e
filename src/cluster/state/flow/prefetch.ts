import {
  F_FIELDS,
  FIRST_COHORT,
  FIRST_KEY,
  L_PREV,
  M_FIELDS,
  U_FIELDS,
  U_ID,
  U_OWNER,
} from '../jobs/fields.js';
import type { JobPage } from '../jobs/page.js';
import type { JobList, JobTable } from '../jobs/table.js';
import type { State } from '../state.js';
import { mixId, mixText } from '../tables/hash.js';
import type { PriorityRank } from '../types.js';
import type { Key, KeyTable } from './keys.js';
import { listOf } from './lanes.js';

/*
 * With many keys, jobs start, end and expire in an order that is unrelated to their places in memory, and most of their CPU time
 * is spent on cache misses. The functions here read the data of the next jobs in advance. Each loop is short and its iterations
 * are independent, so the processor waits for their misses together. Merging the loops would undo that.
 *
 * These functions change no state and load no page from disk, so their calls need not be equal on all replicas.
 */

/** Number of jobs whose data is read together. */
export const PREFETCHED = 16;
/** Up to this number of keys, their data stays in the cache. */
export const CACHED_KEYS = 4_096;
/** The priority of most jobs. */
const NORMAL = 1;

/** Receives the values that were read. Otherwise the compiler would remove the reads. */
const sink = new Float64Array(1);
/** Each of these arrays has one element for each job. */
const hashes = new Uint32Array(PREFETCHED);
const keyIds = new Int32Array(PREFETCHED);
const lists = new Int32Array(PREFETCHED);
const entries = new Int32Array(PREFETCHED);
const seqs = new Float64Array(PREFETCHED);
const rows = new Int32Array(PREFETCHED);

/** Reads the keys and lanes of the first `count` submissions. */
export function prefetchSubmissions(
  { keys, lanes }: State,
  functionId: number,
  specs: readonly { readonly key: string }[],
  count: number,
): void {
  let sum = 0;
  for (let i = 0; i < count; i++) hashes[i] = mixText(specs[i]!.key, functionId);
  for (let i = 0; i < count; i++) sum += keys.index.prefetch(hashes[i]!);
  for (let i = 0; i < count; i++) keyIds[i] = keys.index.find(hashes[i]!, null, isAny);
  const found = readKeys(keys, count);
  for (const key of found) sum += key.text.length;
  for (let i = 0; i < found.length; i++) entries[i] = lanes.head(listOf(found[i]!.id, NORMAL));
  for (let i = 0; i < found.length; i++) if (entries[i] !== 0) sum += lanes.order(entries[i]!);
  sink[0] = sum;
}

/** Reads the keys that wait for their turn from `first` on, and the records of their first jobs. */
export function prefetchStarts({ jobs, lanes }: State, first: Key, priority: PriorityRank): void {
  let sum = 0;
  for (let i = 0, key = first; i < PREFETCHED; i++, key = key.next) {
    lists[i] = listOf(key.id, priority);
    sum += readKey(key);
  }
  for (let i = 0; i < PREFETCHED; i++) {
    sum += lanes.places[lists[i]!]!;
    entries[i] = lanes.head(lists[i]!);
  }
  for (let i = 0; i < PREFETCHED; i++) seqs[i] = entries[i] === 0 ? 0 : lanes.seq(entries[i]!);
  for (let i = 0; i < PREFETCHED; i++) if (entries[i] !== 0) sum += lanes.order(lanes.next(entries[i]!));
  readRecords(findRecords(jobs));
  sink[0] = sum;
}

/** Reads the records and keys of the leases from this token on. Outcomes arrive roughly in the order of their tokens. */
export function prefetchOutcomes({ jobs, keys, tokens }: State, token: number): void {
  for (let i = 0; i < PREFETCHED; i++) seqs[i] = tokens.get(token + i);
  const pages = findRecords(jobs);
  readRecords(pages);
  readKeys(keys, pages.length);
}

/** Reads the first jobs of a list of ended jobs, their keys, and the slots of the indexes that their deletion changes. */
export function prefetchDeletions({ jobs, keys, ids, dedupe }: State, list: JobList): void {
  const pages: JobPage[] = [];
  for (let seq = list.head; seq !== 0 && pages.length < PREFETCHED; ) {
    const page = jobs.cachedPage(seq);
    if (page === null) break;
    const row = page.row(seq);
    seqs[pages.length] = seq;
    rows[pages.length] = row;
    pages.push(page);
    seq = page.f[row * F_FIELDS + L_PREV + 1]!;
  }
  readRecords(pages);
  let sum = 0;
  for (let i = 0; i < pages.length; i++) {
    const { u } = pages[i]!;
    const at = rows[i]! * U_FIELDS + U_ID;
    hashes[i] = mixId(u[at]!, u[at + 1]!, u[at + 2]!, u[at + 3]!);
  }
  for (let i = 0; i < pages.length; i++)
    sum += ids.prefetch(hashes[i]!) + dedupe.prefetch(hashes[i]!, seqs[i]!);
  for (const key of readKeys(keys, pages.length)) sum += keys.index.prefetch(key.nameHash >>> 0);
  sink[0] = sum;
}

function isAny(): boolean {
  return true;
}

/** Returns the pages of the jobs in `seqs`, and sets `rows`. Omits seq 0 and the jobs whose pages are not cached. */
function findRecords(jobs: JobTable): JobPage[] {
  const pages: JobPage[] = [];
  for (let i = 0; i < PREFETCHED; i++) {
    const page = seqs[i] === 0 ? null : jobs.cachedPage(seqs[i]!);
    if (page === null) continue;
    seqs[pages.length] = seqs[i]!;
    pages.push(page);
  }
  for (let i = 0; i < pages.length; i++) rows[i] = pages[i]!.row(seqs[i]!);
  return pages;
}

/** Reads a number from each cache line of the records in `rows`, and sets `keyIds`: 0 for a job with a cohort. */
function readRecords(pages: readonly JobPage[]): void {
  let sum = 0;
  for (let i = 0; i < pages.length; i++) {
    const { u, f, more } = pages[i]!;
    const row = rows[i]!;
    const at = row * M_FIELDS;
    keyIds[i] = u[row * U_FIELDS + U_OWNER]!;
    sum +=
      f[(row + 1) * F_FIELDS - 1]! + more[at]! + more[at + 7]! + more[at + 14]! + more[at + M_FIELDS - 1]!;
  }
  for (let i = 0; i < pages.length; i++) {
    const owner = keyIds[i]!;
    keyIds[i] = owner >= FIRST_KEY && owner < FIRST_COHORT ? owner - FIRST_KEY : 0;
  }
  sink[0] = sum;
}

/** Reads and returns the keys of the first `count` elements of `keyIds`. Omits id 0. */
function readKeys(keys: KeyTable, count: number): Key[] {
  const found: Key[] = [];
  for (let i = 0; i < count; i++) {
    const key = keys.rows.get(keyIds[i]!);
    if (key !== null) found.push(key);
  }
  let sum = 0;
  for (const key of found) sum += readKey(key);
  sink[0] = sum;
  return found;
}

/** Reads a field from each cache line of a key. */
function readKey(key: Key): number {
  return key.leases + key.functionId + key.weight + key.waiting + key.nameHash;
}
