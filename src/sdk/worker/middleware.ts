import { warnOnce } from '../../shared/model/warnings.js';
import { Job, type JobContext } from './job.js';
import type { Handler } from './types.js';

/**
 * Function around each attempt, for `worker.use`. `next` runs the later middleware and the handler, including the check of the input,
 * and rejects with their error.
 *
 * If the middleware throws, the attempt ends as if the handler had thrown that error. Otherwise the job succeeds with the result of
 * the handler. It succeeds without a result if the middleware catches the error of `next`, or does not call `next`.
 */
export type HandlerMiddleware = (job: Job, ctx: JobContext, next: () => Promise<void>) => unknown;

export function warnOfAssignment(field: 'payload' | 'input'): void {
  warnOnce(
    `an assignment to job.${field} cannot replace the ${field}: convert it in the handler, or in the schema of the input`,
    'GEARMESH_ASSIGNMENT_IGNORED',
  );
}

/**
 * Prototype of a job in middleware. An assignment to `payload` throws in strict mode, and has no effect in other code. A setter could not
 * keep both.
 */
const WATCHED_JOB: Job = new Proxy(Object.create(Job.prototype), {
  set(target, field, value, job) {
    if (field === 'payload') warnOfAssignment(field);
    return Reflect.set(target, field, value, job);
  },
});

/** Returns the handler itself if the chain is empty. */
export function withMiddleware(chain: readonly HandlerMiddleware[], handler: Handler): Handler {
  if (chain.length === 0) return handler;
  return async (job, ctx) => {
    Object.setPrototypeOf(job, WATCHED_JOB);
    let result: Awaited<ReturnType<Handler>>;
    const step = async (at: number): Promise<void> => {
      if (at === chain.length) {
        result = await handler(job, ctx);
        return;
      }
      let inner: Watched<void> | undefined;
      await chain[at]!(job, ctx, () => {
        inner = Watched.of(step(at + 1));
        return inner;
      });
      // A middleware that forgets to await `next` must neither end the job early nor hide its error.
      if (inner !== undefined && !(inner.isObserved && inner.isSettled)) await inner;
    };
    await step(0);
    return result;
  };
}

/** A promise that records whether anything has waited for it. `await` calls the method `then` of a subclass. */
class Watched<T> extends Promise<T> {
  isObserved = false;
  isSettled = false;

  static of<T>(promise: Promise<T>): Watched<T> {
    const watched = new Watched<T>((resolve, reject) => promise.then(resolve, reject));
    const settled = (): void => {
      watched.isSettled = true;
    };
    watched.then(settled, settled);
    watched.isObserved = false;
    return watched;
  }

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  // biome-ignore lint/suspicious/noThenProperty: this is a promise
  override then<A = T, B = never>(
    onValue?: ((value: T) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.isObserved = true;
    return super.then(onValue, onError);
  }
}
