import { EventEmitter } from 'node:events';
import type { GearmeshError } from '../../shared/model/errors.js';
import { functionName, isDefinition, type JobDefinition } from '../../shared/model/jobs/definition.js';
import { type Known, rejectUnknown } from '../../shared/model/known-options.js';
import { withEnvironment } from '../client/connection/environment.js';
import { detached, joinBatch } from './batch-call.js';
import { checkBatchOptions } from './batcher.js';
import type { HandlerMiddleware } from './middleware.js';
import { identityOf, WORKER_OPTIONS, wholeConcurrency } from './options.js';
import { Reporter } from './reporter.js';
import { onStopSignals } from './signals.js';
import type { DurableHandler, DurableOptions } from './steps/types.js';
import type {
  BatchHandler,
  BatchOptions,
  HandleOptions,
  Handler,
  Session,
  StopOptions,
  WorkerEvents,
  WorkerOptions,
} from './types.js';
import { WorkerSession } from './worker-session.js';

const STOP_TIMEOUT_MS = 30_000;
const BATCH_OPTIONS: Known<BatchOptions> = {
  size: true,
  waitMs: true,
  concurrency: true,
  runTimeoutMs: true,
};

/**
 * Runs jobs. Register a handler for each function with `handle`, then call `run` or `start`. `stop` lets running jobs finish
 * or returns them to their queues.
 *
 * The worker keeps one connection, and one for each batch function. If its node fails, the worker resumes its session at another
 * node. Running handlers are not affected, unless the worker is disconnected for longer than the cluster's grace period, 10 s by default.
 *
 * @example
 * const worker = new Worker({ endpoints: ['n1:7730', 'n2:7730', 'n3:7730'], concurrency: 16 });
 * worker.handle('reverse', (job) => [...job.text()].reverse().join(''));
 * await worker.run();
 */
export class Worker extends EventEmitter<WorkerEvents> {
  /** Name in the history of jobs. */
  readonly name: string;
  #concurrency: number;
  readonly #options: WorkerOptions;
  readonly #reporter: Reporter;
  /** The session of all functions without batches. It is not opened while there are none. */
  readonly #main: WorkerSession;
  /** The session of each batch function, by its name. */
  readonly #batches = new Map<string, WorkerSession>();
  #isNew = true;
  #stopping: Promise<void> | null = null;
  #onStop: (() => void) | null = null;

  /** Without `endpoints`, the worker reads the same environment variables as `new Client()`. With `endpoints`, it reads only `GEARMESH_NAMESPACE`. */
  constructor(given: Partial<WorkerOptions> = {}) {
    super();
    const options = withEnvironment(given);
    rejectUnknown('options', options, WORKER_OPTIONS);
    this.name = identityOf(options).workerName;
    this.#options = { ...options, name: this.name };
    this.#concurrency = wholeConcurrency(options.concurrency ?? 1);
    this.#reporter = new Reporter(this, this.name, options.printFailures);
    this.#main = new WorkerSession(this.#options, this.#reporter);
    this.#main.setSlots(this.#concurrency);
  }

  /** Number of jobs that run at the same time. */
  get concurrency(): number {
    return this.#concurrency;
  }

  /** Changes the number of jobs that run at the same time. Running jobs continue. Throws RangeError unless it is positive. */
  setConcurrency(concurrency: number): void {
    this.#concurrency = wholeConcurrency(concurrency);
    for (const session of this.#sessions) session.setSlots(this.#concurrency);
  }

  /** Current session of the functions without batches, for the option `resume` of a later process. Null if there is none. */
  get session(): Session | null {
    return this.#main.session;
  }

  /** Size of the largest result that the cluster accepted when the worker connected, bytes. Infinity before the first session. */
  get resultBytesMax(): number {
    return Math.min(...this.#sessions.map(({ resultBytesMax }) => resultBytesMax));
  }

  /** Number of running handlers. Each job of a batch counts, also while it gathers. */
  get active(): number {
    return this.#sessions.reduce((sum, { active }) => sum + active, 0);
  }

  /** Number of handlers that still run 10 s or more after the end of their attempts. Each keeps a slot. Suits a liveness probe. */
  get stuck(): number {
    return this.#sessions.reduce((sum, { stuck }) => sum + stuck, 0);
  }

  /**
   * Registers the handler of a function or definition. May be called while the worker runs. A second call for the same function
   * replaces its handler for later jobs. Throws TypeError or RangeError for invalid arguments.
   *
   * If the cluster rejects a function that was added to a running worker, the worker emits `error` and continues with
   * its other functions.
   */
  handle<Fn extends string | JobDefinition>(
    fn: Fn,
    handler: NoInfer<Handler<Fn>>,
    options: HandleOptions = {},
  ): this {
    this.#rejectBatchFunction(fn);
    this.#main.functions.set(fn, handler, options);
    this.#main.functionsChanged();
    if (!this.#isNew && this.#main.isNew)
      this.#main.start().catch((error: GearmeshError) => {
        if (error.reason !== 'CLOSED') this.#reporter.error(error);
      });
    return this;
  }

  /**
   * As `handle`, for a handler with durable steps.
   *
   * @example
   * worker.durable(order, async (job, step) => step.run('charge', ({ id }) => bank.charge(job.input, id)), { unwind: false });
   */
  durable<Fn extends string | JobDefinition>(
    fn: Fn,
    handler: NoInfer<DurableHandler<Fn>>,
    options: DurableOptions = {},
  ): this {
    if (!this.#isNew) throw new TypeError('the worker was already started: call durable() before start()');
    this.#rejectBatchFunction(fn);
    this.#main.functions.set(fn, handler, options, true);
    return this;
  }

  /**
   * Registers a handler that gets many jobs in one call. Call it before `start`. The function has slots of its own, each for one
   * batch, so it never waits for other functions. Middleware encloses each job. Throws TypeError or RangeError for invalid arguments.
   *
   * @example
   * worker.batch(index, async (jobs) => {
   *   await search.upsert(jobs.map((job) => job.input));
   *   return jobs.map(() => undefined);
   * }, { size: 400, waitMs: 500 });
   */
  batch<Fn extends string | JobDefinition>(
    fn: Fn,
    handler: NoInfer<BatchHandler<Fn>>,
    options: BatchOptions,
  ): this {
    const name = functionName(fn);
    if (!this.#isNew) throw new TypeError('the worker was already started: call batch() before start()');
    if (typeof handler !== 'function') throw new TypeError(`the handler of '${name}' must be a function`);
    if (this.#sessions.some(({ functions }) => functions.has(fn)))
      throw new TypeError(`the function '${name}' already has a handler`);
    rejectUnknown('options', options ?? {}, BATCH_OPTIONS);
    checkBatchOptions(options);
    const { concurrency, runTimeoutMs = isDefinition(fn) ? fn.runTimeoutMs : undefined } = options;
    const session = new WorkerSession({ ...this.#options, resume: undefined }, this.#reporter, {
      call: detached(handler),
      options: { ...options, runTimeoutMs },
    });
    session.functions.set(fn, joinBatch, { concurrency, runTimeoutMs });
    session.functions.useAll(this.#main.functions);
    session.setSlots(this.#concurrency);
    this.#batches.set(name, session);
    return this;
  }

  /** Stops offering a function. Its running jobs continue. `handle` offers it again, unless it is a batch function. */
  unhandle(fn: string | JobDefinition): this {
    for (const session of this.#sessions) if (session.functions.delete(fn)) session.functionsChanged();
    return this;
  }

  /**
   * Adds middleware around the later attempts of all functions. The first middleware is the outermost.
   *
   * @example
   * worker.use((job, ctx, next) => requestIds.run(job.metadata.requestId, next));
   */
  use(middleware: HandlerMiddleware): this {
    for (const { functions } of this.#sessions) functions.use(middleware);
    return this;
  }

  /**
   * Starts the worker, and stops it with these options at SIGTERM or SIGINT. A further signal, a second or more later, returns the
   * running jobs to their queues at once. Resolves when the worker has stopped, also by `stop`; the process is not ended. Rejects if
   * `start` fails.
   */
  async run(options: StopOptions = {}): Promise<void> {
    rejectUnknown('options', options, { timeoutMs: true });
    if (!this.#isNew) return this.start();
    const hurry = (): void => {
      for (const session of this.#sessions) session.hurry();
    };
    const removeListeners = onStopSignals(() => void this.stop(options), hurry);
    try {
      await this.start().catch((error: GearmeshError) => {
        if (error.reason !== 'CLOSED') throw error;
      });
      if (this.#stopping === null) await new Promise<void>((resolve) => (this.#onStop = resolve));
      await this.#stopping;
    } finally {
      removeListeners();
    }
  }

  /**
   * Connects and starts to accept jobs. Resolves when the first session is open, however long that takes. Rejects if the cluster
   * permanently rejects the worker, e.g. for a missing permission or too many functions, or if the worker is stopped before a
   * session is open. Also rejects if the TLS settings do not fit the nodes, or if a function in `token` or `tls` fails.
   *
   * While no node can be reached, the worker emits `error` events, or a process warning if there is no listener.
   */
  async start(): Promise<void> {
    if (!this.#isNew) throw new Error('the worker was already started: create a new one');
    const sessions = this.#sessions.filter(({ functions }) => functions.size > 0);
    if (sessions.length === 0) throw new Error('the worker has no functions: call handle() before start()');
    this.#isNew = false;
    try {
      await Promise.all(sessions.map((session) => session.start()));
    } catch (error) {
      void this.stop({ timeoutMs: 0 });
      throw error;
    }
  }

  /**
   * Stops accepting jobs and waits for the running ones. After `timeoutMs` the signals of the remaining jobs are aborted.
   * A handler that never used its signal has 5 s to succeed; other jobs return to their queues. Resolves when the session is closed, or
   * after a few more seconds if no node answers.
   */
  stop(options: StopOptions = {}): Promise<void> {
    rejectUnknown('options', options, { timeoutMs: true });
    const { timeoutMs } = options;
    this.#isNew = false;
    this.#stopping ??= Promise.all(this.#sessions.map((one) => one.stop(timeoutMs ?? STOP_TIMEOUT_MS))).then(
      () => {},
    );
    this.#onStop?.();
    return this.#stopping;
  }

  get #sessions(): WorkerSession[] {
    return [this.#main, ...this.#batches.values()];
  }

  #rejectBatchFunction(fn: string | JobDefinition): void {
    const name = functionName(fn);
    if (this.#batches.has(name)) throw new TypeError(`the function '${name}' already has a batch handler`);
  }
}
