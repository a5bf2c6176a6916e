import { AsyncLocalStorage } from 'node:async_hooks';
import type { Racer } from './racers.js';

/** The part of a durable handler to which the running code belongs. */
export interface Scope {
  /** The same object in the whole attempt. */
  readonly attempt: { isUnwound: boolean };
  /** One for each enclosing race. */
  readonly racers: readonly Racer[];
  /** The step whose action is running. `mistake` is thrown in place of its result. */
  readonly action?: { readonly name: string; mistake: Error | null };
}

export const scope = new AsyncLocalStorage<Scope>();

/** `await` calls `then` of a subclass, which shows when the handler waits for a step. A forgotten `await` would be a false success. */
export class StepPromise<T> extends Promise<T> {
  onAwait: (() => void) | undefined;

  // biome-ignore lint/suspicious/noThenProperty: this is a promise
  override then<A = T, B = never>(
    fulfilled?: ((value: T) => A | PromiseLike<A>) | null,
    rejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.onAwait?.();
    const derived = super.then(fulfilled, rejected) as StepPromise<A | B>;
    derived.onAwait = this.onAwait;
    return derived;
  }
}
