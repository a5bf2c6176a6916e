// Deno has no `promiseHooks`, and would reject a named import.
import * as v8 from 'node:v8';
import { type Scope, scope } from './scope.js';

/** Longest time after `close` for which unwound code that still runs keeps the hook. */
const LINGER_MS_MAX = 60_000;

interface Hook {
  /** Number of the open promises that unwound code has created, and of its unfinished turns. */
  busy: number;
  stop?: () => void;
  timer?: NodeJS.Timeout;
}

/**
 * Handles the rejections in the unwound handlers of one worker. A branch that such a handler would have awaited later rejects unseen,
 * which must not end the process.
 *
 * The promise hook slows down each `await` of the process. It is removed when the garbage collector has freed all unwound attempts, or
 * when the guard is closed and their code has ended.
 */
export class RejectionGuard {
  readonly #attempts = new WeakSet<Scope['attempt']>();
  /** Number of the attempts that are not freed yet. */
  #alive = 0;
  readonly #freed = new FinalizationRegistry<void>(() => --this.#alive === 0 && this.#remove());
  #hook: Hook | undefined;
  #isClosed = false;

  /** Call this before a step of the attempt rejects. */
  cover(attempt: Scope['attempt']): void {
    if (!this.#attempts.has(attempt)) {
      this.#attempts.add(attempt);
      this.#alive++;
      this.#freed.register(attempt);
    }
    this.#hook ??= this.#install();
    this.#hook.busy++;
    this.#endTurn(this.#hook);
  }

  close(): void {
    this.#isClosed = true;
    this.#review();
  }

  #install(): Hook {
    const hook: Hook = { busy: 0 };
    const [open, own] = [new WeakSet<Promise<unknown>>(), new WeakSet<Promise<unknown>>()];
    const isUnwound = (): boolean => this.#attempts.has(scope.getStore()?.attempt as Scope['attempt']);
    try {
      hook.stop = v8.promiseHooks.createHook({
        init: (promise) => {
          if (!isUnwound()) return;
          open.add(promise);
          hook.busy++;
        },
        settled: (promise) => {
          if (open.delete(promise)) this.#endTurn(hook);
          if (!isUnwound() || own.has(promise)) return;
          queueMicrotask(() => own.add(Promise.prototype.then.call(promise, ignore, ignore)));
        },
      }) as () => void;
    } catch {
      // Bun and Deno have no such hooks.
    }
    return hook;
  }

  /** The reactions to a promise run later in the same turn of the event loop. */
  #endTurn(hook: Hook): void {
    setImmediate(() => {
      hook.busy--;
      this.#review();
    });
  }

  #review(): void {
    if (!this.#isClosed || this.#hook === undefined) return;
    if (this.#hook.busy === 0) this.#remove();
    else this.#hook.timer ??= setTimeout(() => this.#remove(), LINGER_MS_MAX).unref();
  }

  #remove(): void {
    this.#hook?.stop?.();
    clearTimeout(this.#hook?.timer);
    this.#hook = undefined;
  }
}

function ignore(): void {}
