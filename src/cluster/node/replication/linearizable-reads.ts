import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import { GearmeshError } from '../../state/errors.js';

/** Interval between attempts while no leader is known. Consensus itself repeats an accepted request if the leader changes. */
const RETRY_MS = 250;

interface Reader {
  /** Log index that this node must apply before the read; -1 until the response to the ReadIndex request has arrived. */
  index: number;
  /** True if the caller no longer waits. */
  isAborted: boolean;
  readonly resolve: () => void;
  readonly reject: (error: GearmeshError) => void;
}

export interface LinearizableReadsParts {
  readonly clock: Clock;
  readonly appliedIndex: () => number;
  /** Requests a ReadIndex. Returns false if no leader is known. */
  readonly readIndex: (context: string) => boolean;
  readonly scheduleTurn: () => void;
}

/**
 * Linearizable reads through ReadIndex (Raft dissertation, section 6.4): a majority confirms the leader for each read, without
 * leader leases. All readers of one turn of the event loop share one request.
 */
export class LinearizableReads {
  readonly #parts: LinearizableReadsParts;
  /** Readers that wait for the answer to a ReadIndex request. The key is the `context` string that identifies the request. */
  readonly #confirming = new Map<string, Reader[]>();
  /** Readers for the next request. */
  #waiting: Reader[] = [];
  /** Readers that wait until this node has applied their index. */
  #applying: Reader[] = [];
  #nextContext = 1;
  #retry: Timer | null = null;
  #rejection: (() => GearmeshError) | null = null;

  constructor(parts: LinearizableReadsParts) {
    this.#parts = parts;
  }

  /** Resolves when the state of this node contains everything that was committed before the call. */
  linearizable(signal: AbortSignal | undefined): Promise<void> {
    return this.#wait(-1, signal);
  }

  /** Resolves when this node has applied the entry at `index`. */
  atLeast(index: number, signal: AbortSignal | undefined): Promise<void> {
    if (index <= this.#parts.appliedIndex()) return Promise.resolve();
    return this.#wait(index, signal);
  }

  /** Sends one ReadIndex request for all readers in `#waiting`. */
  flush(): void {
    if (this.#waiting.length === 0) return;
    if (this.#waiting.some((reader) => reader.isAborted)) {
      this.#waiting = this.#waiting.filter((reader) => !reader.isAborted);
      if (this.#waiting.length === 0) return;
    }
    const context = String(this.#nextContext++);
    if (this.#parts.readIndex(context)) {
      this.#confirming.set(context, this.#waiting);
      this.#waiting = [];
      return;
    }
    this.#retry ??= this.#parts.clock.setTimer(RETRY_MS, () => {
      this.#retry = null;
      if (this.#waiting.length > 0) this.#parts.scheduleTurn();
    });
  }

  /** A majority confirmed these requests. */
  confirmed(reads: readonly { readonly context: string; readonly index: number }[]): void {
    for (const { context, index } of reads) {
      const readers = this.#confirming.get(context);
      if (readers === undefined) continue;
      this.#confirming.delete(context);
      for (const reader of readers) {
        reader.index = index;
        this.#applying.push(reader);
      }
    }
    this.applied(this.#parts.appliedIndex());
  }

  applied(index: number): void {
    if (this.#applying.length === 0) return;
    const left: Reader[] = [];
    for (const reader of this.#applying) {
      if (reader.index <= index) reader.resolve();
      else if (!reader.isAborted) left.push(reader);
    }
    this.#applying = left;
  }

  close(): void {
    this.#retry?.cancel();
    this.interrupt(() => new GearmeshError('SHUTTING_DOWN'));
  }

  /** Fails all waiting readers, and rejects new ones until it is called with null. */
  interrupt(rejection: (() => GearmeshError) | null): void {
    this.#rejection = rejection;
    if (rejection === null) return;
    const error = rejection();
    const confirming = [...this.#confirming.values()].flat();
    for (const reader of [...confirming, ...this.#waiting, ...this.#applying]) reader.reject(error);
    this.#confirming.clear();
    this.#waiting = [];
    this.#applying = [];
  }

  #wait(index: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted || this.#rejection !== null) {
        reject(this.#rejection?.() ?? notConfirmed());
        return;
      }
      // An aborted reader stays in its list until the list is processed next. Resolving the settled promise has no effect.
      const abort = (): void => {
        reader.isAborted = true;
        reject(notConfirmed());
      };
      signal?.addEventListener('abort', abort, { once: true });
      const reader: Reader = {
        index,
        isAborted: false,
        resolve: () => {
          signal?.removeEventListener('abort', abort);
          resolve();
        },
        reject: (error) => {
          signal?.removeEventListener('abort', abort);
          reject(error);
        },
      };
      if (index < 0) {
        this.#waiting.push(reader);
        this.#parts.scheduleTurn();
      } else {
        this.#applying.push(reader);
      }
    });
  }
}

function notConfirmed(): GearmeshError {
  return new GearmeshError('NO_LEADER', {
    message: 'the deadline passed before this node had the state for the read',
  });
}
