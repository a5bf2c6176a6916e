import { MalformedBytesError } from '../../../shared/base/bytes.js';
import { countJob, prepareKeys, restoreTurns } from '../flow/rebuild.js';
import { listBlocked } from '../groups/conditions.js';
import { indexMember } from '../groups/members.js';
import { rebuildGroups } from '../groups/rebuild.js';
import { setTimer } from '../jobs/due.js';
import { listEnded } from '../jobs/ended-lists.js';
import { JOBS_PER_PAGE, QUEUED, RUNNING, SCHEDULED } from '../jobs/fields.js';
import { recountRunning } from '../jobs/leases.js';
import { rank } from '../jobs/lifecycle.js';
import type { JobPage } from '../jobs/page.js';
import { type JobRecord, recordIn, recordOf } from '../jobs/record.js';
import { announceJob, updateAvailability } from '../matching/availability.js';
import type { Session } from '../matching/class.js';
import { joinClass } from '../matching/classes.js';
import { countUse } from '../quotas/use.js';
import { restoreScheduleTimers } from '../schedules/plan.js';
import type { State } from '../state.js';
import { blobsOfSteps } from '../steps/journal.js';
import { closePurged } from '../sweeps/purge.js';
import { mixId, mixText } from '../tables/hash.js';
import type { PriorityRank } from '../types.js';
import { BodyCheck } from './body-check.js';

/** Jobs of several pages with a sort key for each, to process them in the order of these keys. */
class SortedJobs {
  readonly #seqs: number[] = [];
  readonly #keys: number[] = [];
  #places: Uint32Array = new Uint32Array(0);
  #next = 0;

  add(seq: number, key: number): void {
    this.#seqs.push(seq);
    this.#keys.push(key);
  }

  sort(): void {
    this.#places = ascendingOrder(this.#keys);
  }

  /** Removes and returns the jobs with a sort key below `key`, in ascending order of their keys. */
  *below(key: number): Iterable<number> {
    for (; this.#next < this.#places.length; this.#next++) {
      const at = this.#places[this.#next]!;
      if (this.#keys[at]! >= key) return;
      yield this.#seqs[at]!;
    }
  }
}

/**
 * Rebuilds everything that is derived from the records: indexes, lists, timers, counters and classes. Compares the bodies with
 * their digests. Throws MalformedBytesError. Each step handles about one page.
 *
 * In most pages of a long queue the jobs are already in the order of the queue. These pages are read once, and each is in memory
 * only for a moment. The jobs of all other pages are sorted first, and then merged with the jobs of the ordered pages.
 */
export function* rebuild(state: State): Iterable<void> {
  const { jobs, spillPolicy } = state;
  closePurged(state);
  yield* prepareKeys(state);
  for (const session of state.sessions.all()) joinSession(state, session);
  restoreScheduleTimers(state);
  const check = new BodyCheck(state);
  const sortedPages: JobPage[] = [];
  const waiting = new SortedJobs();
  const running = new SortedJobs();
  let last = 0;
  for (let page = jobs.peekFrom(0); page !== null; page = jobs.peekFrom(page.number + 1)) {
    if (page.firstOrder > last) {
      last = page.lastOrder;
      sortedPages.push(page);
    } else {
      const isSpilled = page.spilledTo !== null;
      check.page(jobs.ensureLoaded(page));
      indexUnordered(state, page, waiting, running);
      if (isSpilled) jobs.unload(page);
      yield;
    }
  }
  waiting.sort();
  for (const page of sortedPages) {
    check.page(jobs.ensureLoaded(page));
    for (let place = 0; place < JOBS_PER_PAGE; place++) {
      // `unloadPages` below may have moved this page to disk in the previous iteration.
      const job = recordIn(state, jobs.ensureLoaded(page), page.first + place);
      if (job === null) continue;
      const { seq, order } = job;
      indexJob(state, job);
      for (const before of waiting.below(order)) {
        listJob(state, before);
        if (spillPolicy.isOverLimit) yield unloadPages(state);
      }
      listJob(state, seq);
    }
    if (spillPolicy.isOverLimit) jobs.unload(page);
    yield unloadPages(state);
  }
  for (const seq of waiting.below(Number.POSITIVE_INFINITY)) {
    listJob(state, seq);
    if (spillPolicy.isOverLimit) yield unloadPages(state);
  }
  state.ends.sort();
  running.sort();
  for (const seq of running.below(Number.POSITIVE_INFINITY)) {
    holdJob(state, seq);
    if (spillPolicy.isOverLimit) yield unloadPages(state);
  }
  yield* restoreTurns(state);
  yield* rebuildGroups(state);
  for (const fn of state.functions.all()) {
    const best = fn.best();
    if (best >= 0) announceJob(fn, best as PriorityRank, fn.headOrder(best as PriorityRank, state.jobs));
  }
  const sessions = Array.from(state.sessions.all()).sort((a, b) => a.stamp - b.stamp);
  const { lastStamp } = state;
  for (const session of sessions) {
    recountRunning(state, session);
    const { stamp } = session;
    updateAvailability(state, session);
    session.stamp = stamp;
  }
  state.lastStamp = lastStamp;
  yield* state.sleepingPages.packAll();
}

/** Moves pages to disk to get below the memory limit again. Needed because linking jobs into lists loads their pages. */
function unloadPages({ spillPolicy }: State): void {
  while (spillPolicy.run(true));
}

/** Indexes the jobs of a page that is not in queue order, and collects them in `waiting` and `running` for sorting. */
function indexUnordered(state: State, page: JobPage, waiting: SortedJobs, running: SortedJobs): void {
  for (let place = 0; place < JOBS_PER_PAGE; place++) {
    const seq = page.first + place;
    const job = recordIn(state, page, seq);
    if (job === null) continue;
    indexJob(state, job);
    if (job.state === RUNNING || job.isReserved) {
      running.add(seq, job.token);
    } else {
      waiting.add(seq, job.order);
    }
  }
}

/** Indexes of `keys` in ascending order of their values. */
function ascendingOrder(keys: readonly number[]): Uint32Array {
  const places = new Uint32Array(keys.length);
  for (let i = 0; i < places.length; i++) places[i] = i;
  return places.sort((a, b) => keys[a]! - keys[b]!);
}

function joinSession(state: State, session: Session): void {
  for (const spec of session.functions) {
    if (state.functions.find(session.namespace, spec.name) === null) {
      throw new MalformedBytesError(`session ${session.id} refers to the missing function ${spec.name}`);
    }
  }
  joinClass(state, session, session.functions);
  session.runner = state.runners.intern(session.name, session.node, () => {
    if (state.lostData !== null) return state.nextRunner();
    throw new MalformedBytesError(`the runner of session ${session.id} is missing`);
  });
  if (session.dueUs !== 0) session.timer = state.elapsedTimers.add(session.dueUs, -session.id);
}

function indexJob(state: State, job: JobRecord): void {
  countJob(state, job);
  if (job.ties !== null) indexMember(state, job);
  const { fn } = job;
  fn.counts[job.state] = fn.counts[job.state]! + 1;
  state.byState[job.state] = state.byState[job.state]! + 1;
  state.ids.add(mixId(job.idWord(0), job.idWord(1), job.idWord(2), job.idWord(3)), job.seq);
  const { extras } = job;
  if (job.state <= RUNNING) countUse(state, job, 1);
  if (job.token !== 0) fn.space.running++;
  if (extras !== null) state.blobs.restore(fn.space, extras, blobsOfSteps(job));
  if (extras?.journal?.awaited) state.sleepingPages.add(job.page);
  if (job.hasSteps && job.state <= RUNNING) fn.jobsWithSteps++;
  const uniqueKey = extras?.uniqueKey ?? '';
  if (uniqueKey !== '' && job.state <= RUNNING) state.uniqueKeys.add(mixText(uniqueKey, fn.id), job.seq);
  const { runner } = job;
  if (runner !== 0 && state.runners.get(runner) === null) {
    throw new MalformedBytesError(`job ${job.seq} refers to the missing runner ${runner}`);
  }
  state.runners.hold(runner);
}

/** Adds a job that is neither running nor reserved to its list. Jobs must come in ascending `JobRecord.order`. */
function listJob(state: State, seq: number): void {
  const job = recordOf(state, seq);
  const { fn } = job;
  if (job.state === SCHEDULED) {
    state.jobs.push(fn.scheduled, job);
    if (job.isInBackoff) fn.inBackoff++;
    state.outages.add(job);
    if (job.isBlocked) listBlocked(state, job);
  } else if (job.state === QUEUED && job.key !== null) {
    job.laneEntry = fn.flow!.add(job.key, job.priority, job.order, seq);
  } else if (job.state === QUEUED) {
    state.jobs.push(fn.waiting[job.priority], job);
  } else {
    listEnded(state, job);
    state.ends.add(job);
  }
  setTimer(state, job);
}

/** Adds a running or reserved job to the jobs that its session holds. Jobs must come in ascending order of their tokens. */
function holdJob(state: State, seq: number): void {
  const job = recordOf(state, seq);
  const { token } = job;
  const session = state.sessions.get(job.session);
  if (session === null) throw new MalformedBytesError(`job ${seq} refers to a missing session`);
  state.jobs.push(session.held, job);
  if (job.isReserved) rank(job.fn.reserved, job);
  state.tokens.add(token, seq);
  if (!job.isAcknowledged) {
    state.acks.push(token, job.startedUs);
  }
  setTimer(state, job);
}
