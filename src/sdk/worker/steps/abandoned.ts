/**
 * When an attempt ends at an open step, its handler is *abandoned*: the step never settles, so that no `catch` takes a temporary
 * failure for a final one.
 *
 * Example: a handler takes a lock, awaits a step that fails and will be retried, and releases the lock in `finally`. That `finally`
 * does not run, so the retry waits for the lock forever.
 *
 * The option `unwind` rejects the open steps instead. That runs `catch` too, so only the author of the handler can choose it.
 */
import type { Running } from '../running.js';
import { AttemptEnded, notify } from './endings.js';
import { RejectionGuard } from './rejection-guard.js';
import type { Scope } from './scope.js';
import type { Step } from './step.js';

const STALL_MS = 60_000;
const STALLED = 'the attempt has stalled outside the steps for a minute.';
const LOCK_AT_WAIT = `${STALLED} A lock around a wait is never released: take locks inside an action`;
const LOCK_AT_FAILURE = `${STALLED} The handler of a failed attempt may hold a lock or a place of a limiter: take locks inside an action, or pass unwind: true to worker.durable`;

/** The abandoned handlers of one function. */
export class Abandoned {
  readonly #unwinds: boolean;
  readonly #guard: RejectionGuard;
  /** The explanation of a stall. Undefined until a handler was left, which may hold a lock. */
  #cause: string | undefined;

  constructor(unwinds = false, guard = new RejectionGuard()) {
    if (typeof unwinds !== 'boolean') throw new TypeError('unwind: expected a boolean');
    this.#unwinds = unwinds;
    this.#guard = guard;
  }

  add(attempt: Scope['attempt'], steps: readonly Step[]): void {
    if (!this.#unwinds) this.#cause = LOCK_AT_FAILURE;
    else for (const { reject } of steps) reject(this.rejectionOf(attempt));
  }

  /** Notes that a handler was left at a wait. Such a handler is never unwound, because its job has not failed. */
  addWaiting(): void {
    this.#cause ??= LOCK_AT_WAIT;
  }

  /** Explains a stall of the attempt. `place` is the latest step while none is open, else null. Clear the timer at its end. */
  watch(ctx: Running, place: () => string | null): NodeJS.Timeout {
    let before = place();
    const timer = setInterval(() => {
      const now = place();
      if (now !== null && now === before && this.#cause !== undefined) {
        notify(ctx, now, this.#cause);
        clearInterval(timer);
      }
      before = now;
    }, STALL_MS);
    return timer.unref();
  }

  /** Returns the error for a step of an unwound handler. */
  rejectionOf(attempt: Scope['attempt']): AttemptEnded {
    attempt.isUnwound = true;
    this.#guard.cover(attempt);
    return new AttemptEnded();
  }
}
