import { NO_MORE } from './page.js';
import type { JobTable } from './table.js';

/** Maximum numbers of pages that one call of `run` examines and moves to disk. */
const EXAMINED_MAX = 64;
const UNLOADED_MAX = 16;
/** Bytes of large bodies that one call moves: the excess over the limit, within these bounds. */
const MOVED_BYTES_MIN = 1 << 20;
const MOVED_BYTES_MAX = 8 << 20;
/** At this excess, even the newest and the busy pages give up their large bodies. One page can have more than the whole limit. */
const URGENT_BYTES = 16 << 20;
/**
 * Share of the memory limit for the newest pages, which stay in memory. They are needed often: a new job is added to the newest
 * page, and is linked to the last job of its queue.
 */
const NEWEST_SHARE = 1 / 4;
/**
 * If a round over all pages moved none to disk, the next round waits. It starts when the memory use has grown by `RETRY_SHARE` of
 * the limit, or the log by `RETRY_ENTRIES` entries.
 */
const RETRY_SHARE = 1 / 16;
const RETRY_ENTRIES = 1_000;
/** Estimate of the page size while no page is in memory. */
const PAGE_BYTES = 64 * 1024;

/**
 * Keeps jobs within their memory limit by moving pages to disk. It starts with the pages that are furthest from the heads of the
 * queues: the newer ones, except the very newest. So a backlog that slightly exceeds the memory has few pages on disk, and the
 * jobs that run next are in memory. Each call examines a few pages and continues where the last one stopped. Without pressure on
 * memory or disk it does nothing.
 *
 * A page with delayed, running or ended jobs first gives up only its bodies. Such jobs are used in any order, and each use would
 * load the page. Its records follow only if records alone fill the memory outside `NEWEST_SHARE`.
 */
export class SpillPolicy {
  readonly #jobs: JobTable;
  readonly #bytesMax: number;
  readonly #bodyShare: () => number;
  /**
   * `run` scans the pages first in ascending, then in descending order. This is the page at which the ascending scan stopped.
   * That scan visits each page only once, after the page has dropped out of the newest pages (see `NEWEST_SHARE`).
   */
  #upTo = -1;
  /** Page at which the descending scan stopped; -1: the scan starts again at the newest page. */
  #downFrom = -1;
  /** Number of pages examined since the last one was moved to disk. */
  #examinedSinceUnload = 0;
  /** After a round that moved no page, the next round waits until the memory use or the log index reaches its value here. */
  #retryBytes = 0;
  #retryIndex = 0;
  /** Bytes of large bodies that the present call may still move. */
  #movableBytes = 0;

  constructor(jobs: JobTable, bytesMax: number, bodyShare = (): number => 1) {
    this.#bodyShare = bodyShare;
    this.#jobs = jobs;
    this.#bytesMax = bytesMax;
  }

  /** True if `run` has work to do. */
  get hasWork(): boolean {
    const { spill, memoryBytes, pages } = this.#jobs;
    if (!spill.isWasteful && !(this.isOverLimit && spill.accepts)) return false;
    return memoryBytes >= this.#retryBytes || pages.index >= this.#retryIndex;
  }

  /** True if jobs exceed their memory limit, whether or not the disk accepts pages now. */
  get isOverLimit(): boolean {
    return this.#excessBytes > 0;
  }

  /** Lets the next round start at once. */
  endWait(): void {
    this.#retryBytes = 0;
  }

  /**
   * Examines some pages and moves suitable ones to disk. Call it between entries, while no views on payloads are in use. Returns
   * true if it should be called again soon.
   *
   * @param all also move pages whose jobs changed recently
   */
  run(all = false): boolean {
    const { payloads } = this.#jobs;
    if (payloads.failure !== null) throw payloads.failure;
    if (!this.hasWork) return false;
    const isTidying = payloads.tidy();
    let examinable = EXAMINED_MAX;
    let unloaded = 0;
    this.#movableBytes = Math.min(Math.max(MOVED_BYTES_MIN, this.#excessBytes), MOVED_BYTES_MAX);
    const { pageNumbers } = this.#jobs;
    const newest = pageNumbers.length - 1 - this.#newestPages();
    for (
      let at = this.#jobs.indexFrom(this.#upTo + 1);
      at <= newest && examinable > 0 && unloaded < UNLOADED_MAX;
      at++, examinable--
    ) {
      if (this.#tryUnload(pageNumbers[at]!, all)) unloaded++;
      if (this.#movableBytes <= 0) return this.#interrupt();
      this.#upTo = pageNumbers[at]!;
    }
    let at = (this.#downFrom < 0 ? pageNumbers.length : this.#jobs.indexFrom(this.#downFrom)) - 1;
    for (; at >= 0 && examinable > 0 && unloaded < UNLOADED_MAX && this.hasWork; at--, examinable--) {
      if (this.#tryUnload(pageNumbers[at]!, all, at <= newest)) unloaded++;
      if (this.#movableBytes <= 0) return this.#interrupt();
      this.#downFrom = pageNumbers[at]!;
    }
    if (at < 0) this.#downFrom = -1;
    this.#examinedSinceUnload = unloaded > 0 ? 0 : this.#examinedSinceUnload + EXAMINED_MAX - examinable;
    // Gives up only after two rounds, because it takes two visits to see that the version of a page has not changed.
    const hasMore = (isTidying || this.#examinedSinceUnload < 2 * pageNumbers.length) && this.hasWork;
    if (!hasMore) this.#endRound();
    return hasMore;
  }

  get #excessBytes(): number {
    const { payloads, memoryUse } = this.#jobs;
    return payloads.bytes - (this.#bytesMax - memoryUse.bytes) * this.#bodyShare();
  }

  /** The next call continues with the same page. */
  #interrupt(): boolean {
    this.#examinedSinceUnload = 0;
    this.#endRound();
    return this.hasWork;
  }

  /** Ends a round over all pages. If the round moved no page, the next round waits until the memory use or the log has grown. */
  #endRound(): void {
    const wasUnsuccessful = this.#examinedSinceUnload > 0 && this.hasWork;
    this.#examinedSinceUnload = 0;
    const { memoryBytes, pages } = this.#jobs;
    this.#retryBytes = wasUnsuccessful ? memoryBytes + this.#bytesMax * RETRY_SHARE : 0;
    this.#retryIndex = wasUnsuccessful ? pages.index + RETRY_ENTRIES : 0;
  }

  /**
   * Moves a page to disk if that is allowed and needed. A page that has changed since the last visit stays, because it is likely
   * to be used again soon. This rule does not apply if `all` is true, or if the rows of the page have no second part (see
   * fields.ts), which means that its jobs only wait in their queues.
   */
  #tryUnload(number: number, all: boolean, mayUnload = true): boolean {
    const page = this.#jobs.peek(number);
    if (page === null) return false;
    this.#jobs.spill.tidy(page);
    if (page.spilledTo !== null || !this.isOverLimit) return false;
    const { spill, memoryUse } = this.#jobs;
    const onlyWaits = page.more === NO_MORE;
    const mayGo = onlyWaits ? mayUnload : all || page.seenVersion === page.version;
    if (!onlyWaits) page.seenVersion = page.version;
    if (!mayGo && this.#excessBytes < URGENT_BYTES) return false;
    const moved = spill.unloadLargeBodies(page, this.#movableBytes);
    this.#movableBytes -= moved;
    if (!mayGo || this.#movableBytes <= 0) return moved > 0;
    if (onlyWaits) return this.#jobs.unload(page);
    if (spill.unloadBodies(page) || moved > 0) return true;
    return mayUnload && memoryUse.bytes > this.#bytesMax * (1 - NEWEST_SHARE) && this.#jobs.unload(page);
  }

  #newestPages(): number {
    const { memoryUse, payloads, pageCount, spill } = this.#jobs;
    const inMemory = pageCount - spill.pages;
    const bodyBytes = payloads.bytes / this.#bodyShare() / Math.max(1, inMemory - spill.bodilessPages);
    const pageBytes = inMemory <= 0 ? PAGE_BYTES : memoryUse.bytes / inMemory + bodyBytes;
    return 1 + Math.floor((this.#bytesMax * NEWEST_SHARE) / pageBytes);
  }
}
