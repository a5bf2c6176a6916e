/**
 * When an attempt ends early, its handler is *abandoned*: its steps never settle, so no `catch` takes a passing failure for a final
 * one. But a lock around such a step then stays taken, and JavaScript cannot run a `finally` without the `catch` beside it. To *unwind*
 * the handler runs both. By default, that is the last resort for an attempt that *stalls* outside the steps, before the abandoned one.
 */
import { promiseHooks } from 'node:v8';
import type { Running } from '../running.js';
import { AttemptEnded, notify } from './endings.js';
import { type Scope, scope } from './scope.js';

const TICK_MS = 1_000;
/** Length of a stall, in addition to twice the time of the abandoned attempt. The way of another job may be slower. */
const STALL_MS = { sameJob: 4_000, otherJob: 60_000 };
/** A stall that ends within this time after the unwinding shows that the handlers of the function hold locks. */
const PROOF_MS = 20;
/** Bounds the memory. Unwinding the latest handlers frees enough places to continue. */
const BYTES_MAX = 64 << 20;
/** Stands for the variables of a handler. */
const HANDLER_BYTES = 1 << 20;

const HELD_LOCK =
  'the attempt has stalled outside the steps for a minute. A lock around a wait is never released: take locks inside an action';

interface Handler {
  readonly jobId: string;
  readonly attempt: Scope['attempt'];
  readonly steps: readonly { readonly name: string; reject(error: Error): void }[];
  readonly startMs: number;
  /** Size of its payload and its stored values. */
  readonly bytes: number;
}

export interface Watched {
  readonly ctx: Running;
  /** Names of the steps that it has begun. */
  readonly seen: ReadonlySet<string>;
  isOutside(): boolean;
}

/** The abandoned handlers of one function. */
export class Abandoned {
  /** See `DurableOptions.unwind`. */
  #unwinds: boolean | undefined;
  readonly #handlers: (Handler & { readonly tookMs: number })[] = [];
  /** Ticks measure a stall, so that a blocked event loop is none. `count`: number of steps at its start. */
  readonly #stalls = new Map<Watched, { ms: number; count: number }>();
  #timer: NodeJS.Timeout | undefined;
  #unwoundMs = 0;
  /** True once a handler was left at a wait. Such a handler is never unwound, because its job has not failed. */
  hasWaited = false;

  constructor(unwinds?: boolean) {
    if (unwinds !== undefined && typeof unwinds !== 'boolean')
      throw new TypeError('unwind: expected a boolean');
    this.#unwinds = unwinds;
  }

  add(handler: Handler): void {
    if (this.#unwinds || handler.attempt.isUnwound) unwind(handler);
    else if (this.#unwinds === undefined) {
      const tookMs = performance.now() - Math.max(handler.startMs, this.#unwoundMs);
      const handlers = this.#handlers;
      handlers.push({ ...handler, tookMs });
      const total = () => handlers.reduce((sum, { bytes }) => sum + bytes + HANDLER_BYTES, 0);
      while (handlers.length > 1 && total() > BYTES_MAX) handlers.shift();
      this.#review();
    }
  }

  /** Returns the function that ends the watch. */
  watch(attempt: Watched): () => void {
    this.#stalls.set(attempt, { ms: 0, count: -1 });
    this.#review();
    return () => {
      this.#stalls.delete(attempt);
      this.#review();
    };
  }

  #review(): void {
    if ((this.#handlers.length > 0 || this.hasWaited) && this.#stalls.size > 0) {
      this.#timer ??= setInterval(() => this.#tick(), TICK_MS);
    } else {
      clearInterval(this.#timer);
      this.#timer = undefined;
    }
  }

  #tick(): void {
    for (const [attempt, stall] of this.#stalls) {
      stall.ms = attempt.isOutside() && attempt.seen.size === stall.count ? stall.ms + TICK_MS : 0;
      stall.count = attempt.seen.size;
      if (!attempt.ctx.live) this.#stalls.delete(attempt);
      else if (this.hasWaited && stall.ms === STALL_MS.otherJob)
        notify(attempt.ctx, [...attempt.seen].at(-1) ?? '', HELD_LOCK);
    }
    this.#review();
    const stalled = [...this.#stalls].filter(([, { ms }]) => ms >= STALL_MS.sameJob);
    for (const [{ ctx, seen }, stall] of stalled) {
      const at = this.#handlers.findLastIndex(
        ({ jobId, steps, tookMs }) =>
          stall.ms >= STALL_MS[jobId === ctx.job.id ? 'sameJob' : 'otherJob'] + 2 * tookMs &&
          steps.some(({ name }) => !seen.has(name)),
      );
      if (at < 0) continue;
      const handler = this.#handlers.splice(at, 1)[0]!;
      notify(
        ctx,
        handler.steps[0]!.name,
        'an attempt stalls outside the steps, so an abandoned handler now runs catch and finally: take locks inside the action, or set the option unwind',
      );
      this.#unwoundMs = performance.now();
      unwind(handler);
      const before = stalled.map(([attempt, { count }]) => ({ attempt, count }));
      for (const [, other] of stalled) other.ms = 0;
      setTimeout(() => {
        if (before.every(({ attempt, count }) => attempt.seen.size === count)) return;
        this.#unwinds = true;
        for (const other of this.#handlers.splice(0)) unwind(other);
      }, PROOF_MS);
      return;
    }
  }
}

function unwind({ attempt, steps }: Handler): void {
  attempt.isUnwound = true;
  handleRejections();
  for (const { reject } of steps) reject(new AttemptEnded());
}

let isHandling = false;

/** A branch that an unwound handler would have awaited later rejects unseen, which must not end the process. */
function handleRejections(): void {
  if (isHandling) return;
  isHandling = true;
  const own = new WeakSet<Promise<unknown>>();
  try {
    promiseHooks.onSettled((promise: Promise<unknown>) => {
      if (!scope.getStore()?.attempt.isUnwound || own.has(promise)) return;
      queueMicrotask(() => own.add(Promise.prototype.then.call(promise, ignore, ignore)));
    });
  } catch {
    // Bun has no such hooks.
  }
}

function ignore(): void {}
