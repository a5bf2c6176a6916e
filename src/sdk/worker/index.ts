/**
 * Worker for Gearmesh: runs jobs with handlers written in TypeScript or JavaScript.
 *
 * @example
 * import { NonRetryableError, Worker } from 'gearmesh/worker';
 *
 * const worker = new Worker({ endpoints: ['n1:7730', 'n2:7730', 'n3:7730'], concurrency: 16 });
 *
 * worker.handle('reverse', (job) => [...job.text()].reverse().join(''));
 *
 * worker.handle('import', async (job, ctx) => {
 *   const { url } = job.json<{ url?: string }>();
 *   if (url === undefined) throw new NonRetryableError('no url');
 *   const answer = await fetch(url, { signal: ctx.signal }); // aborted if the job is cancelled or its lease is lost
 *   ctx.progress(1, 2, 'fetched');
 *   return { status: answer.status };
 * }, { concurrency: 4, runTimeoutMs: 60_000 });
 *
 * await worker.run({ timeoutMs: 20_000 }); // until SIGTERM or SIGINT
 *
 * @module gearmesh/worker
 */
export { GearmeshError } from '../../shared/model/errors.js';
export type { JsonValue, PayloadInput, PayloadStream } from '../../shared/model/payload.js';
export type { SecurityOptions, TlsOptions } from '../../shared/model/security-options.js';
export { JobAbortedError, NonRetryableError, ReleaseJob, RetryAfter, Snooze } from './errors.js';
export type { Input, Inputs } from './inputs.js';
export type { Job, JobContext, LaterOptions } from './job.js';
export { type HandlerMiddleware, SKIP } from './middleware.js';
export {
  type ChildOptions,
  type DurableHandler,
  type DurableOptions,
  StepError,
  type Steps,
  type WaitResult,
} from './steps/types.js';
export type {
  BatchContext,
  BatchHandler,
  BatchJob,
  BatchOptions,
  HandleOptions,
  Handler,
  JobReport,
  Session,
  SessionReport,
  StopOptions,
  WorkerEvents,
  WorkerOptions,
} from './types.js';
export { Worker } from './worker.js';
