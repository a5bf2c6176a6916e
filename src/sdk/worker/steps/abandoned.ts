/**
 * When an attempt ends at an open step, its handler is *abandoned*: the step never settles, so that no `catch` takes a temporary
 * failure for a final one.
 *
 * Example: a handler takes a lock, awaits a step that fails and will be retried, and releases the lock in `finally`. That `finally`
 * does not run, so the retry waits for the lock forever.
 *
 * The remedy is to *unwind* the abandoned handler: to reject its open steps. This runs its `catch` too, so by default it is the last
 * resort, in two cases:
 * - A later attempt of the same job *stalls* outside the steps, before the step at which the handler was abandoned. That attempt is then
 *   *disturbed* and does not count, because the `finally` may have removed what it uses.
 * - The function is *blocked*: other jobs stall, perhaps in all slots, so that the retry cannot start. Only then is the handler of
 *   another job unwound.
 *
 * A stall is recognised only by its length, so slow code outside the steps looks like a wait for a lock.
 */
import { warnOnce } from '../../../shared/model/warnings.js';
import type { Running } from '../running.js';
import { AttemptEnded, notify } from './endings.js';
import { RejectionGuard } from './rejection-guard.js';
import type { Scope } from './scope.js';

const TICK_MS = 1_000;
/** Length of a stall that causes the unwinding, in addition to twice the time of the abandoned attempt. */
const STALL_MS = 4_000;
/** The same for the handlers of other jobs, whose way may be faster. A stall of this length also causes a warning. */
const LONG_STALL_MS = 60_000;
/** A stall that ends within this time after the unwinding was a wait for a lock. */
const PROOF_MS = 100;
/** Longest wait for the end of unwound handlers. */
const UNWINDING_MS_MAX = 60_000;
/** Bounds the memory. Unwinding the latest handlers frees enough places to continue. */
const BYTES_MAX = 64 << 20;
/** Stands for the variables of a handler. */
const HANDLER_BYTES = 1 << 20;

const STALLED = 'the attempt has stalled outside the steps for a minute.';
const LOCK_AT_WAIT = `${STALLED} A lock around a wait is never released: take locks inside an action`;
const REMEDY = 'take locks inside an action, or pass unwind: true to worker.durable';
const LOCK_AT_FAILURE = `${STALLED} The handler of a failed attempt may hold a lock or a place of a limiter: ${REMEDY}`;
const UNWOUND = `an attempt stalls outside the steps, so an abandoned handler of this job now runs catch and finally, and the attempt is repeated: ${REMEDY}`;
const UNBLOCKED = `no attempt of this function passes, so an abandoned handler of another job now runs catch and finally: ${REMEDY}`;

export interface Attempt {
  readonly ctx: Running;
  readonly state: Scope['attempt'];
  readonly startMs: number;
  /** Names of the steps that it has begun. */
  readonly seen: ReadonlySet<string>;
  /** Resolves when the handler has ended. */
  readonly done: Promise<void>;
  isOutside(): boolean;
  /** Set once it is disturbed. `handlers` were unwound beside it, the latest at `atMs`. */
  disturbance?: { readonly handlers: Attempt[]; readonly atMs: number };
}

interface Handler {
  readonly attempt: Attempt;
  readonly steps: readonly { readonly name: string; reject(error: Error): void }[];
  /** Size of its payload and its stored values. */
  readonly bytes: number;
}

/** The abandoned handlers of one function. */
export class Abandoned {
  /** See `DurableOptions.unwind`. */
  #unwinds: boolean | undefined;
  #handlers: (Handler & { readonly tookMs: number; readonly atMs: number })[] = [];
  /** Ticks measure a stall, so that a blocked event loop is none. `count`: number of steps at its start. */
  readonly #stalls = new Map<Attempt, { ms: number; count: number }>();
  /** The latest start of an attempt that has since ended in time. No lock has blocked it. */
  #passedMs = -1;
  #timer: NodeJS.Timeout | undefined;
  /** The warning for a long stall. Undefined until a handler was left, which may hold a lock. */
  #warning: string | undefined;
  readonly #guard: RejectionGuard;

  constructor(unwinds?: boolean, guard = new RejectionGuard()) {
    if (unwinds !== undefined && typeof unwinds !== 'boolean')
      throw new TypeError('unwind: expected a boolean');
    this.#unwinds = unwinds;
    this.#guard = guard;
  }

  add(handler: Handler): void {
    const { ctx, state, startMs } = handler.attempt;
    if (this.#unwinds || state.isUnwound) this.#unwind(handler);
    else if (this.#unwinds === undefined) {
      warnOnce(
        `${ctx.job.function}: an attempt has ended at an open step, so the catch and finally around that step do not run. ` +
          'If the handler releases a lock in finally, pass unwind: true to worker.durable. Otherwise pass unwind: false',
        'GEARMESH_HANDLER_ABANDONED',
      );
      this.#warning = LOCK_AT_FAILURE;
      const handlers = this.#handlers;
      const atMs = performance.now();
      handlers.push({ ...handler, tookMs: atMs - startMs, atMs });
      const total = () => handlers.reduce((sum, { bytes }) => sum + bytes + HANDLER_BYTES, 0);
      while (handlers.length > 1 && total() > BYTES_MAX) handlers.shift();
      this.#review();
    }
  }

  /** Notes that a handler was left at a wait. Such a handler is never unwound, because its job has not failed. */
  addWaiting(): void {
    this.#warning ??= LOCK_AT_WAIT;
  }

  /** Returns the function that ends the watch. */
  watch(attempt: Attempt): () => void {
    this.#stalls.set(attempt, { ms: 0, count: -1 });
    this.#review();
    return () => {
      this.#stalls.delete(attempt);
      if (attempt.ctx.live) this.#passedMs = Math.max(this.#passedMs, attempt.startMs);
      this.#review();
    };
  }

  /** Removes and returns the handlers of a job. */
  take(jobId: string): Handler[] {
    const taken = this.#handlers.filter(({ attempt }) => attempt.ctx.job.id === jobId);
    if (taken.length > 0) this.#remove(taken);
    return taken;
  }

  /**
   * Ends a disturbed attempt, and resolves when no unwound handler can disturb the next one. An attempt that has waited for a lock now
   * holds it, and is unwound too. So is the second disturbed attempt in a row, because each further one would stall again.
   */
  async endDisturbed(attempt: Attempt): Promise<void> {
    const { handlers, atMs } = attempt.disturbance!;
    if (performance.now() - atMs <= PROOF_MS || handlers.some(({ disturbance }) => disturbance)) {
      attempt.state.isUnwound = true;
      for (const other of this.take(attempt.ctx.job.id)) handlers.push(this.#unwind(other));
    }
    const unwound = [...handlers, attempt].filter(({ state }) => state.isUnwound);
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, UNWINDING_MS_MAX).unref();
      void Promise.all(unwound.map(({ done }) => done)).then(() => resolve(clearTimeout(timer)));
    });
  }

  #review(): void {
    if (this.#warning !== undefined && this.#stalls.size > 0) {
      this.#timer ??= setInterval(() => this.#tick(), TICK_MS);
    } else {
      clearInterval(this.#timer);
      this.#timer = undefined;
    }
  }

  #tick(): void {
    for (const [attempt, stall] of this.#stalls) {
      const { ctx, seen } = attempt;
      stall.ms = attempt.isOutside() && seen.size === stall.count ? stall.ms + TICK_MS : 0;
      stall.count = seen.size;
      if (!ctx.live) this.#stalls.delete(attempt);
      else if (stall.ms >= STALL_MS && this.#disturb(attempt, stall.ms)) stall.ms = 0;
      else if (stall.ms === LONG_STALL_MS) notify(ctx, [...seen].at(-1) ?? '', this.#warning!);
      else if (stall.ms > LONG_STALL_MS) this.#unblock(attempt, stall.ms);
    }
    this.#review();
  }

  /** Unwinds the latest handler of the same job that can be the cause of the stall. Returns false if there is none. */
  #disturb(stalled: Attempt, ms: number): boolean {
    const at = this.#handlers.findLastIndex(
      ({ attempt, steps, tookMs }) =>
        attempt.ctx.job.id === stalled.ctx.job.id &&
        ms >= STALL_MS + 2 * tookMs &&
        steps.some(({ name }) => !stalled.seen.has(name)),
    );
    if (at < 0) return false;
    const handler = this.#handlers.splice(at, 1)[0]!;
    notify(stalled.ctx, handler.steps[0]!.name, UNWOUND);
    const handlers = [...(stalled.disturbance?.handlers ?? []), this.#unwind(handler)];
    stalled.disturbance = { handlers, atMs: performance.now() };
    return true;
  }

  /**
   * Unwinds the latest handler of another job if the function is blocked: no attempt has passed since that handler was abandoned, or
   * several stall and none has passed meanwhile. If a stall then ends at once, the handlers hold locks, and all are unwound from now on.
   */
  #unblock(stalled: Attempt, ms: number): void {
    const stalls = [...this.#stalls].filter(([, stall]) => stall.ms >= STALL_MS);
    const areAllBlocked = stalls.length > 1 && this.#passedMs < performance.now() - ms;
    const handler = this.#withoutAttempt().findLast(
      ({ steps, tookMs, atMs }) =>
        (areAllBlocked || this.#passedMs <= atMs) &&
        ms >= LONG_STALL_MS + 2 * tookMs &&
        steps.some(({ name }) => !stalled.seen.has(name)),
    );
    if (handler === undefined) return;
    notify(stalled.ctx, handler.steps[0]!.name, UNBLOCKED);
    this.#unwindAll([handler]);
    for (const [, stall] of stalls) stall.ms = 0;
    setTimeout(() => {
      if (stalls.every(([{ seen }, { count }]) => seen.size === count)) return;
      this.#unwinds = true;
      this.#unwindAll(this.#withoutAttempt());
    }, PROOF_MS);
  }

  /** The handlers whose jobs do not run here, so that their `finally` disturbs no attempt. */
  #withoutAttempt() {
    const running = new Set([...this.#stalls.keys()].map(({ ctx }) => ctx.job.id));
    return this.#handlers.filter(({ attempt }) => !running.has(attempt.ctx.job.id));
  }

  /** Returns the error for a step of an unwound handler. */
  rejectionOf(state: Attempt['state']): AttemptEnded {
    this.#guard.cover(state);
    return new AttemptEnded();
  }

  #unwind({ attempt, steps }: Handler): Attempt {
    attempt.state.isUnwound = true;
    for (const { reject } of steps) reject(this.rejectionOf(attempt.state));
    return attempt;
  }

  #unwindAll(handlers: readonly Handler[]): void {
    this.#remove(handlers);
    for (const handler of handlers) this.#unwind(handler);
  }

  #remove(handlers: readonly Handler[]): void {
    this.#handlers = this.#handlers.filter((one) => !handlers.includes(one));
  }
}
