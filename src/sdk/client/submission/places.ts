import { AbortedError, timedOut } from '../../../shared/model/errors.js';
import { whenAborted } from '../connection/signals.js';
import { timerMs } from '../connection/timers.js';
import type { CallLimits } from './order.js';

/**
 * A schema or middleware can take longer for one call than for the next, whose job would then be sent first. Each such call therefore
 * takes a *place*. The key of its job is not known yet, so it waits for the earlier calls with the same function. A job with `after`
 * may name any earlier call, and waits for all.
 */
export class Places {
  /** For each function with a waiting call: resolves when the latest call and all calls ahead of it have left. */
  readonly #last = new Map<string, Promise<void>>();

  get isEmpty(): boolean {
    return this.#last.size === 0;
  }

  isFree(fn: string, hasAfter: boolean): boolean {
    return this.#last.size === 0 || !(hasAfter || this.#last.has(fn));
  }

  /** Resolves when the present calls have left. */
  drained(): Promise<unknown> {
    return Promise.all(this.#last.values());
  }

  take(functions: ReadonlySet<string>, hasAfter: boolean): Place {
    const last = this.#last;
    const ahead = hasAfter ? [...last.values()] : [...functions].flatMap((fn) => last.get(fn) ?? []);
    let resolve!: () => void;
    const left = new Promise<void>((settle) => {
      resolve = settle;
    });
    for (const fn of functions) last.set(fn, left);
    return new Place(ahead, () => {
      for (const fn of functions) if (last.get(fn) === left) last.delete(fn);
      resolve();
    });
  }
}

/** Place of one call. The call leaves it by `send` or by `abandon`. */
export class Place {
  /** Null once the earlier calls have left. */
  #ahead: Promise<void> | null = null;
  readonly #onLeft: () => void;
  #state: 'waiting' | 'sent' | { readonly error: unknown } = 'waiting';
  #stopLimits: (() => void) | null = null;

  constructor(ahead: readonly Promise<void>[], onLeft: () => void) {
    this.#onLeft = onLeft;
    if (ahead.length === 0) return;
    this.#ahead = Promise.all(ahead).then(() => {
      this.#ahead = null;
    });
  }

  get wasSent(): boolean {
    return this.#state === 'sent';
  }

  /** Calls `action` when the earlier calls have left, possibly at once. Rejects if the place was abandoned before. */
  async send<T>(action: () => Promise<T>): Promise<T> {
    if (this.#ahead !== null) await this.#ahead;
    if (typeof this.#state === 'object') throw this.#state.error;
    this.#state = 'sent';
    try {
      return action();
    } finally {
      this.#leave();
    }
  }

  /** Has no effect after the place was left. */
  abandon(error: unknown): void {
    if (this.#state !== 'waiting') return;
    this.#state = { error };
    this.#leave();
  }

  /** Settles like `work`. Abandons the place and rejects if the call is aborted or times out before `send` has acted. */
  limit<T>(work: Promise<T>, { timeoutMs, signal }: CallLimits): Promise<T> {
    if (this.#state !== 'waiting') return work;
    return new Promise((resolve, reject) => {
      work.then(resolve, reject);
      const fail = (error: Error): void => {
        this.abandon(error);
        reject(error);
      };
      const onLate = (): void => fail(timedOut('the schema or middleware of a submission', 'NOT_APPLIED'));
      const onAbort = (): void => fail(new AbortedError(signal!, 'NOT_APPLIED'));
      const timer = setTimeout(onLate, timerMs(timeoutMs));
      whenAborted(signal, onAbort);
      this.#stopLimits = () => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', onAbort);
      };
      if (signal?.aborted) onAbort();
    });
  }

  #leave(): void {
    this.#stopLimits?.();
    if (this.#ahead === null) this.#onLeft();
    else void this.#ahead.then(this.#onLeft);
  }
}
