/** Syncs and commits below this time are *quick*, milliseconds. */
const QUICK_MS = 3;
/** A busy node measures its own delay too, so one quick time among this number shows what the disk and the network can do. */
const SAMPLES = 200;
/** A commit that takes longer may be stalled, milliseconds. */
const LATE_MS = 20;

/** Batches wait while `busyBytes` of entries are uncommitted, until they have `fullBytes` together. */
const USUAL = { busyBytes: 16 << 10, fullBytes: 64 << 10 };
/** In addition: the wait for a quick commit is short, so it pays for small jobs too. */
const QUICK_COMMITS = { busyBytes: 512, fullBytes: 4 << 10 };
/** Instead: a slow disk must have its next entries when a sync ends. */
const SLOW_SYNCS = { ...USUAL, busyBytes: 128 << 10 };

/**
 * Decides whether the leader gathers more batches for an entry. The overhead of one entry equals the cost of about a hundred jobs. No fixed
 * rule suits all loads: a single uncommitted entry helps with small jobs but slows clients with many pending ones, and any wait hurts with slow syncs.
 */
export class EntryPace {
  /** Numbers of measurements since the last quick one. */
  #slowSyncs = 0;
  #slowCommits = SAMPLES;
  /** The entry whose commit is being measured: its elapsed time, and the monotonic ms of its proposal. */
  #timed: { readonly elapsedUs: number; readonly atMs: number } | null = null;

  synced(ms: number): void {
    this.#slowSyncs = ms < QUICK_MS ? 0 : this.#slowSyncs + 1;
  }

  proposed(elapsedUs: number, atMs: number): void {
    this.#timed ??= { elapsedUs, atMs };
  }

  applied(elapsedUs: number, nowMs: number): void {
    if (this.#timed === null || elapsedUs < this.#timed.elapsedUs) return;
    this.#slowCommits = nowMs - this.#timed.atMs < QUICK_MS ? 0 : this.#slowCommits + 1;
    this.#timed = null;
  }

  shouldWait(heldBytes: number, uncommittedBytes: number, nowMs: number): boolean {
    const holds = (rule: typeof USUAL): boolean =>
      uncommittedBytes >= rule.busyBytes && heldBytes < rule.fullBytes;
    const isQuick = this.#slowCommits < SAMPLES && this.#timed !== null && nowMs - this.#timed.atMs < LATE_MS;
    return holds(this.#slowSyncs < SAMPLES ? USUAL : SLOW_SYNCS) || (isQuick && holds(QUICK_COMMITS));
  }
}
