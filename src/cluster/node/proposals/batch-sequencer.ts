import { MalformedBytesError } from '../../../shared/base/bytes.js';
import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import type { Consensus } from '../../consensus/types.js';
import { checkBatch, encodeEntry } from '../../state/index.js';
import type { Core, NextDue } from '../../state/interface.js';
import type { Clocks } from '../known/clocks.js';
import { ElapsedClock } from './elapsed-clock.js';
import { EntryPace } from './entry-pace.js';

/** Maximum size of the batches in one log entry. Only a single larger batch exceeds it. An entry stays below 1 MiB. */
const ENTRY_BYTES = 512 * 1024;
/** Maximum number of batches that wait to be proposed. Further ones are refused, and their nodes send them again. */
const HELD_MAX = 1_024;
/** Expired records may be deleted up to a second late, so that the deletion can share a log entry with other work. */
const CLEANUP_DELAY_MS = 1_000;
/**
 * Maximum duration of a timer. A longer wait is split into several timers, because the wall clock may jump and system timers are
 * limited to 2^31 ms.
 */
const TIMER_MAX_MS = 60_000;

export interface BatchSequencerParts {
  readonly core: Core;
  readonly consensus: Consensus;
  readonly clock: Clock;
  /** Source of the wall time in timestamps. */
  readonly clocks: Pick<Clocks, 'mayStamp' | 'wallMs'>;
  readonly scheduleTurn: () => void;
  /** See `ElapsedClock`. */
  readonly stallMs: number;
}

/**
 * Puts the batches of all nodes into one sequence at the leader. It accepts the batches of each node once and in ascending order,
 * combines batches into log entries, and adds elapsed time and wall time to each entry. If a timer of the state machine is due
 * and no batch is waiting, it proposes a Tick: an entry with only the two times.
 */
export class BatchSequencer {
  readonly pace = new EntryPace();
  readonly #parts: BatchSequencerParts;
  #open = false;
  /** Accepted batches that are not proposed yet. */
  #held: Uint8Array[] = [];
  #heldBytes = 0;
  /** For each incarnation, the number of its last batch that was accepted in this term. */
  readonly #lastAccepted = new Map<number, number>();
  readonly #elapsed: ElapsedClock;
  /** Timer for the next event of the state machine, and the monotonic ms at which it ends. */
  #tick: Timer | null = null;
  #tickAtMs = Number.POSITIVE_INFINITY;
  /** True if a Tick must be proposed, unless a batch is proposed first. */
  #isTickDue = false;

  constructor(parts: BatchSequencerParts) {
    this.#parts = parts;
    this.#elapsed = new ElapsedClock(parts.clock, parts.core, parts.stallMs);
  }

  /**
   * True while this node is the leader and has applied an entry of its own term, so that its state contains every earlier batch.
   */
  get isOpen(): boolean {
    return this.#open;
  }

  /**
   * Starts to accept batches.
   * @param ledUs time for which the cluster has had a leader since the timestamp of the last applied entry, microseconds
   */
  open(ledUs: number): void {
    this.#open = true;
    this.#clearHeld();
    this.#lastAccepted.clear();
    // Elapsed time does not advance while the cluster has no leader.
    this.#elapsed.start(ledUs);
    this.#isTickDue = false;
    this.afterApply();
  }

  /** Stops accepting batches and drops those that are not proposed yet. */
  close(): void {
    this.#open = false;
    this.#clearHeld();
    this.#lastAccepted.clear();
    this.#tick?.cancel();
    this.#tick = null;
    this.#tickAtMs = Number.POSITIVE_INFINITY;
  }

  /** Current elapsed time of the cluster, microseconds. */
  elapsedUs(): number {
    return this.#elapsed.read();
  }

  /** True while a proposed entry is overdue. */
  get isStalled(): boolean {
    return this.#elapsed.isStalled;
  }

  /**
   * Accepts a batch of the node `from`. Returns null if the batch was accepted or is a duplicate, and 0 if its incarnation is
   * unknown. Otherwise returns the batch number from which the node must send again. Throws MalformedBytesError if replicas could
   * not apply the batch.
   */
  accept(from: string, incarnation: number, batchNumber: number, bytes: Uint8Array): number | null {
    const name = checkBatch(bytes, incarnation, batchNumber);
    if (incarnation === 0) {
      if (name !== from) throw new MalformedBytesError(`${from} sent a NodeUp of ${name}`);
      // If too many batches wait, this NodeUp is dropped. Its node then sends it again.
      if (this.#held.length < HELD_MAX) this.#hold(bytes);
      return null;
    }
    let last = this.#lastAccepted.get(incarnation);
    if (last === undefined) {
      last = this.#parts.core.lastBatch(incarnation);
      if (last < 0) return 0;
    }
    if (batchNumber <= last) return null;
    if (batchNumber > last + 1 || this.#held.length >= HELD_MAX) return last + 1;
    this.#lastAccepted.set(incarnation, batchNumber);
    this.#hold(bytes);
    return null;
  }

  /** Proposes the accepted batches, several in one entry. */
  flush(): void {
    if (!this.#open) return;
    const elapsedUs = this.elapsedUs();
    // `flush` is called again when the clock of another node was read, and with each heartbeat.
    if (this.#hasWork && !this.#parts.clocks.mayStamp) return;
    if (this.#held.length === 0) {
      if (this.#isTickDue) this.#propose([encodeEntry(elapsedUs, this.#wall(), [])]);
      return;
    }
    const nowMs = this.#parts.clock.monotonicMs();
    if (this.pace.shouldWait(this.#heldBytes, this.#parts.consensus.uncommittedBytes, nowMs)) return;
    this.pace.proposed(elapsedUs, nowMs);
    const wall = this.#wall();
    const entries: Uint8Array[] = [];
    let batches: Uint8Array[] = [];
    let bytes = 0;
    for (const batch of this.#held) {
      if (bytes > 0 && bytes + batch.length > ENTRY_BYTES) {
        entries.push(encodeEntry(elapsedUs, wall, batches));
        batches = [];
        bytes = 0;
      }
      batches.push(batch);
      bytes += batch.length;
    }
    entries.push(encodeEntry(elapsedUs, wall, batches));
    this.#propose(entries);
  }

  /**
   * Proposes these entries. Consensus drops a proposal while too much is uncommitted, or during a transfer of the leadership. The
   * batches and the Tick are then kept for a later turn, even during a transfer, because the transfer may fail. A turn is
   * scheduled after each apply and with each heartbeat.
   */
  #propose(entries: readonly Uint8Array[]): void {
    const proposed = this.#parts.consensus.propose(entries);
    if (proposed === 'accepted') {
      this.#elapsed.proposed();
      this.#clearHeld();
      this.#isTickDue = false;
    } else if (proposed === 'not-leader') {
      this.close();
    }
  }

  /** Called when the clock of another node was read: waiting batches may now get a timestamp. */
  clockRead(): void {
    if (this.#open && this.#hasWork) this.#parts.scheduleTurn();
  }

  /** Called after entries were applied: waiting batches may be proposed now, and the next timer may have changed. */
  afterApply(): void {
    if (!this.#open) return;
    this.pace.applied(this.#parts.core.elapsedUs, this.#parts.clock.monotonicMs());
    if (this.#held.length > 0) this.#parts.scheduleTurn();
    const due = this.#parts.core.nextDue();
    if (due.hasWork) {
      this.#requestTick();
      return;
    }
    const dueMs = this.#msUntil(due);
    if (dueMs === Number.POSITIVE_INFINITY) return;
    const inMs = Math.min(dueMs, TIMER_MAX_MS);
    const atMs = this.#parts.clock.monotonicMs() + Math.max(0, inMs);
    if (this.#tick !== null && this.#tickAtMs <= atMs) return;
    this.#tick?.cancel();
    this.#tickAtMs = atMs;
    this.#tick = this.#parts.clock.setTimer(Math.max(1, Math.ceil(inMs)), () => {
      this.#tick = null;
      this.#tickAtMs = Number.POSITIVE_INFINITY;
      const now = this.#parts.core.nextDue();
      if (now.hasWork || this.#msUntil(now) <= 0) this.#requestTick();
      else this.afterApply();
    });
  }

  /** Time until the next event of the state machine, milliseconds. */
  #msUntil({ elapsedUs, wall, expiryWall }: NextDue): number {
    return Math.min(
      (elapsedUs - this.elapsedUs()) / 1000,
      Math.min(wall, expiryWall + CLEANUP_DELAY_MS) - this.#wall(),
    );
  }

  get #hasWork(): boolean {
    return this.#held.length > 0 || this.#isTickDue;
  }

  #requestTick(): void {
    this.#isTickDue = true;
    this.#parts.scheduleTurn();
  }

  #wall(): number {
    return Math.max(this.#parts.core.wall, this.#parts.clocks.wallMs());
  }

  #hold(bytes: Uint8Array): void {
    this.#held.push(bytes);
    this.#heldBytes += bytes.length;
    this.#parts.scheduleTurn();
  }

  #clearHeld(): void {
    this.#held = [];
    this.#heldBytes = 0;
  }
}
