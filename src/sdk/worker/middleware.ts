import { throwIfOutcome } from './errors.js';
import type { Job, JobContext } from './job.js';
import type { Running } from './running.js';
import { readThrown } from './thrown.js';
import type { Handler } from './types.js';

/**
 * Returned by middleware of a worker to let the job succeed without a result, although its handler was not called or has failed.
 *
 * @example
 * worker.use(async (job, _ctx, next) => ((await isDone(job.id)) ? SKIP : next()));
 */
export const SKIP: unique symbol = Symbol.for('gearmesh.skip');

/**
 * Function around each attempt, for `worker.use`. `next` runs the later middleware and the handler, including the check of the input,
 * and rejects with their error.
 *
 * If the middleware throws, the attempt ends as if the handler had thrown that error. If it returns, the attempt ends as its latest
 * call of `next` did, even if it has caught that error. Without a call of `next`, it must throw or return `SKIP`.
 */
export type HandlerMiddleware = (job: Job, ctx: JobContext, next: () => Promise<void>) => unknown;

const NOT_HANDLED = 'a middleware has returned without calling next: call it, throw, or return SKIP';

/** Returns the handler itself if the chain is empty. */
export function withMiddleware(chain: readonly HandlerMiddleware[], handler: Handler): Handler {
  if (chain.length === 0) return handler;
  return async (job, ctx) => {
    let result: Awaited<ReturnType<Handler>>;
    const handle = async (): Promise<void> => {
      let later: Error | null;
      try {
        result = await handler(job, ctx);
      } finally {
        later = (ctx as Running).takeLater();
      }
      throwIfOutcome(later ?? result);
    };
    const step = async (at: number): Promise<void> => {
      let inner: Promise<void> | undefined;
      const returned = await chain[at]!(job, ctx, () => {
        inner = at + 1 === chain.length ? handle() : step(at + 1);
        inner.catch(() => {});
        return inner;
      });
      if (inner === undefined && returned !== SKIP)
        throw (ctx as Running).takeLater() ?? Object.assign(new Error(NOT_HANDLED), { code: 'NOT_HANDLED' });
      try {
        await inner;
      } catch (error) {
        // A snooze, a release and the wait of a durable handler are no failures that could be ignored.
        if (returned !== SKIP || readThrown(error).type !== 'failed') throw error;
        result = undefined;
      }
    };
    await step(0);
    return result;
  };
}
