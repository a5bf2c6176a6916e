import type { Clock } from '../../../shared/base/time/clock.js';
import type { Consensus, Leadership, LogEntry, Output, RaftMessage } from '../../consensus/types.js';
import type { Wal } from '../../storage/types.js';
import type { NodeObserver } from '../contract/options.js';

/** Time after which applying yields to the event loop, so that heartbeats and connections are served. */
const APPLY_SLICE_MS = 10;

export interface ReplicaParts {
  readonly consensus: Consensus;
  readonly wal: Wal;
  readonly clock: Clock;
  readonly observer: Pick<NodeObserver, 'synced' | 'applied'>;
  /** Sends messages to other members, including those that require a snapshot. */
  readonly send: (messages: readonly RaftMessage[]) => void;
  /** Applies one committed entry. Called in the order of the log. */
  readonly apply: (entry: LogEntry) => void;
  /** Called after one or more entries were applied: their effects may be sent. */
  readonly applied: (index: number) => void;
  /** Returns what the next entry must wait for; null: nothing. It then also waits for the next turn of the event loop. */
  readonly pause: () => Promise<void> | null;
  /** A majority has confirmed these linearizable reads. */
  readonly reads: (reads: Output['reads']) => void;
  /** The role of this node, the term or the leader has changed. */
  readonly standing: (standing: Leadership) => void;
  /** Replaces state and log by the newest snapshot on disk, which was received from another node. */
  readonly install: (output: Output) => Promise<void>;
  readonly fatal: (error: Error) => void;
}

/**
 * Executes the output of consensus: writes and syncs the log, sends messages, and applies committed entries. The order of these
 * steps is decided only here. Consensus releases messages that confirm a write only after `persisted`. At most one sync runs at
 * a time, and the next sync covers all writes that were made meanwhile (group commit).
 */
export class Replica {
  readonly #parts: ReplicaParts;
  /** Number of the last write. */
  #written = 0;
  /** Number of the last write that was reported to consensus as persisted. */
  #durable = 0;
  #mustSync = false;
  #syncing: Promise<void> | null = null;
  #installing: Promise<void> | null = null;
  #pumping = false;
  #stopped = false;
  /** Committed entries, some of them already applied. */
  #backlog: LogEntry[] = [];
  /** Position in `#backlog` of the first entry that is not applied yet. */
  #backlogAt = 0;
  #applyDeferred = false;

  constructor(parts: ReplicaParts) {
    this.#parts = parts;
  }

  /** Executes all pending output of consensus. Cheap if there is none. */
  pump(): void {
    if (this.#pumping || this.#installing !== null || this.#stopped) return;
    this.#pumping = true;
    try {
      do {
        for (
          let output = this.#parts.consensus.take();
          output !== null;
          output = this.#parts.consensus.take()
        ) {
          if (output.snapshot !== null) {
            this.#install(output);
            return;
          }
          this.#handle(output);
        }
      } while (this.#confirmUnsynced());
    } catch (error) {
      this.#stopped = true;
      this.#parts.fatal(error as Error);
      return;
    } finally {
      this.#pumping = false;
    }
    this.#sync();
  }

  /** Stops all work. Resolves once no write is pending. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#syncing;
    await this.#installing;
  }

  /** Number of committed entries that are not applied here yet. */
  get applyBacklog(): number {
    return this.#backlog.length - this.#backlogAt;
  }

  #handle(output: Output): void {
    const parts = this.#parts;
    if (output.write !== 0) {
      parts.wal.append(output.hardState, output.entries);
      this.#written = output.write;
      if (output.mustSync) this.#mustSync = true;
    }
    if (output.messages.length > 0) parts.send(output.messages);
    if (output.standing !== null) parts.standing(output.standing);
    if (output.committed.length > 0) {
      if (this.applyBacklog === 0) {
        this.#backlog = output.committed as LogEntry[];
        this.#backlogAt = 0;
      } else {
        this.#backlog = this.#backlog.slice(this.#backlogAt).concat(output.committed);
        this.#backlogAt = 0;
      }
      // The disk works on the new entries while the earlier ones are applied.
      this.#sync();
      if (!this.#applyDeferred) this.#applySlice();
    }
    if (output.reads.length > 0) parts.reads(output.reads);
  }

  /** Applies entries for at most `APPLY_SLICE_MS` and continues in a later turn of the event loop. */
  #applySlice(hasWaited = false): void {
    const parts = this.#parts;
    const until = parts.clock.monotonicMs() + APPLY_SLICE_MS;
    let count = 0;
    let last = 0;
    let pause: Promise<void> | null = null;
    while (this.#backlogAt < this.#backlog.length) {
      pause = hasWaited && count === 0 ? null : parts.pause();
      if (pause !== null) break;
      const entry = this.#backlog[this.#backlogAt++]!;
      parts.apply(entry);
      last = entry.index;
      count += 1;
      if (parts.clock.monotonicMs() > until) break;
    }
    if (count > 0) {
      parts.consensus.applied(last);
      parts.observer.applied(count);
      parts.applied(last);
    }
    if (this.#backlogAt < this.#backlog.length) {
      this.#applyDeferred = true;
      const resume = (): void => {
        this.#applyDeferred = false;
        // The state must not change while a snapshot is being installed. That snapshot includes the remaining entries.
        if (this.#stopped || this.#installing !== null) return;
        try {
          this.#applySlice(true);
        } catch (error) {
          this.#stopped = true;
          parts.fatal(error as Error);
          return;
        }
        this.pump();
      };
      if (pause === null) parts.clock.defer(resume);
      else void pause.then(() => parts.clock.defer(resume));
    } else {
      this.#backlog = [];
      this.#backlogAt = 0;
    }
  }

  /**
   * If none of the new writes requires a sync (`mustSync`), reports them to consensus as persisted at once. The next sync makes
   * them durable. Returns true if it reported any writes.
   */
  #confirmUnsynced(): boolean {
    if (this.#syncing !== null || this.#mustSync || this.#written === this.#durable) return false;
    this.#durable = this.#written;
    this.#parts.consensus.persisted(this.#written);
    return true;
  }

  #sync(): void {
    if (this.#syncing !== null || this.#stopped || !this.#mustSync) return;
    const write = this.#written;
    this.#mustSync = false;
    const began = this.#parts.clock.monotonicMs();
    this.#syncing = this.#parts.wal.sync().then(
      () => {
        this.#syncing = null;
        this.#parts.observer.synced(this.#parts.clock.monotonicMs() - began);
        if (this.#stopped) return;
        this.#durable = write;
        this.#parts.consensus.persisted(write);
        this.pump();
      },
      (error: unknown) => {
        // After a failed sync the content of the disk is unknown, as the kernel may have dropped dirty pages. Never retry.
        this.#syncing = null;
        this.#stopped = true;
        this.#parts.fatal(error as Error);
      },
    );
  }

  #install(output: Output): void {
    const parts = this.#parts;
    // The log has one writer at a time, so a running sync must end first, even if the snapshot replaces its entries.
    const before = this.#syncing ?? Promise.resolve();
    this.#installing = before
      .then(async () => {
        if (this.#stopped) return;
        await parts.install(output);
        this.#installing = null;
        if (this.#stopped) return;
        this.#backlog = [];
        this.#backlogAt = 0;
        parts.wal.append(null, output.entries);
        this.#written = output.write;
        this.#mustSync = true;
        if (output.messages.length > 0) parts.send(output.messages);
        if (output.standing !== null) parts.standing(output.standing);
        if (output.reads.length > 0) parts.reads(output.reads);
        this.pump();
      })
      .catch((error: unknown) => {
        this.#stopped = true;
        parts.fatal(error as Error);
      });
  }

  /** True while a snapshot replaces state and log. */
  get installing(): boolean {
    return this.#installing !== null;
  }
}
