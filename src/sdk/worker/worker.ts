import { EventEmitter } from 'node:events';
import type {
  Assignment,
  ServeFrame,
  Welcome,
  WorkerFunction,
  WorkFrame,
} from '../../../proto/gen/gearmesh/v1/worker.js';
import { closedError, type GearmeshError } from '../../shared/model/errors.js';
import { timestampMs } from '../../shared/model/jobs/convert.js';
import type { JobDefinition } from '../../shared/model/jobs/definition.js';
import { rejectUnknown } from '../../shared/model/known-options.js';
import type { PayloadInput, PayloadStream } from '../../shared/model/payload.js';
import { Cursor, type EndpointPool } from '../client/connection/endpoints.js';
import { withEnvironment } from '../client/connection/environment.js';
import { routeOf } from '../client/connection/leader.js';
import { INLINE_BYTES } from '../client/submission/large.js';
import { Connection } from './connection.js';
import { Credit } from './credit.js';
import { NOT_STARTED } from './errors.js';
import { Functions, refusalOf } from './functions.js';
import type { HandlerMiddleware } from './middleware.js';
import { WORK_GROUP } from './move.js';
import { hostOf, type Identity, identityOf, poolOf, WORKER_OPTIONS, wholeConcurrency } from './options.js';
import { Outcomes } from './outcomes.js';
import { Reporter } from './reporter.js';
import { reportOf } from './reports.js';
import { Running, type RunningHost } from './running.js';
import { RunningJobs } from './running-jobs.js';
import { emptyFrame, SendQueue } from './send-queue.js';
import { onStopSignals } from './signals.js';
import { StartQueue } from './start-queue.js';
import type { DurableHandler, DurableOptions } from './steps/types.js';
import { readThrown, type Thrown } from './thrown.js';
import type {
  HandleOptions,
  Handler,
  Session,
  SessionReport,
  StopOptions,
  WorkerEvents,
  WorkerOptions,
} from './types.js';
import { Waiter } from './waiter.js';

const STOP_TIMEOUT_MS = 30_000;
/** Time for aborted handlers to return before a stopping worker releases their jobs, milliseconds. */
const ABORT_MS = 5_000;
/** Time limit for the last messages of a stopping worker, milliseconds. */
const GOODBYE_MS = 2_000;
const STOPS = 'the worker stops';

interface Start {
  readonly running: Running;
  readonly handler: Handler;
}

/**
 * Runs jobs. Register a handler for each function with `handle`, then call `run` or `start`. `stop` lets running jobs finish
 * or returns them to their queues.
 *
 * The worker keeps one connection. If its node fails, the worker resumes its session at another node. Running
 * handlers are not affected, unless the worker is disconnected for longer than the cluster's grace period, 10 s by default.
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
  readonly #identity: Identity;
  readonly #functions = new Functions();
  readonly #pool: EndpointPool;
  readonly #connection: Connection;
  readonly #sendQueue = new SendQueue();
  readonly #outcomes: Outcomes;
  readonly #running: RunningJobs;
  readonly #starts = new StartQueue<Start>((start) => void this.#runGearmeshJob(start));
  readonly #host: RunningHost;
  readonly #credit = new Credit(this.#sendQueue);
  #phase: 'new' | 'running' | 'stopping' | 'stopped' = 'new';
  #scheduled = false;
  /** True if the functions were changed since the hello (the first message of a stream) that opened the session. */
  #changed = false;
  /** Settles the promise of `start`. Null before `start` is called and after the promise has settled. */
  #started: { resolve: () => void; reject: (error: Error) => void } | null = null;
  #loop: Promise<void> = Promise.resolve();
  #stopping: Promise<void> | null = null;
  #onStop: (() => void) | null = null;
  /** True if `stop` must no longer wait for handlers. */
  #isHurried = false;
  /** Condition that `stop` waits for. */
  readonly #waiter = new Waiter();
  readonly #reporter: Reporter;

  /** Without `endpoints`, the worker reads the same environment variables as `new Client()`. With `endpoints`, it reads only `GEARMESH_NAMESPACE`. */
  constructor(given: Partial<WorkerOptions> = {}) {
    super();
    const options = withEnvironment(given);
    rejectUnknown('options', options, WORKER_OPTIONS);
    this.#identity = identityOf(options);
    this.name = this.#identity.workerName;
    this.#concurrency = wholeConcurrency(options.concurrency ?? 1);
    this.#reporter = new Reporter(this, this.name, options.printFailures);
    this.#pool = poolOf(options);
    const route = routeOf(this.#pool, options.order);
    this.#host = hostOf(options, this.#pool, route, {
      sendQueue: this.#sendQueue,
      produced: () => this.#schedule(),
      hasFreeSlot: () => this.#phase === 'running' && this.#running.size < this.#concurrency,
    });
    this.#running = new RunningJobs(this.#host, this.#reporter);
    this.#outcomes = new Outcomes(this.#sendQueue, {
      settled: (report) => this.#reporter.job(report),
      reconnect: (error) => this.#connection.leave(error),
      uploadEnded: () => {
        this.#schedule();
        this.#waiter.check();
      },
    });
    this.#connection = new Connection(this.#pool, new Cursor(this.#pool, WORK_GROUP, route), {
      hello: (session) => this.#hello(session),
      attached: (welcome, resumed, endpoint) => this.#attached(welcome, resumed, endpoint),
      frame: (frame) => this.#frame(frame),
      drain: () => this.#flush(),
      detached: (error, endpoint) => this.#reportSession({ type: 'disconnected', node: '', endpoint, error }),
      sessionLost: () => this.#loseAll('the cluster has closed the session'),
      functionsRefused: (error) => this.#functionsRefused(error),
      graceEnded: () => this.#running.setCutOff(true),
      hasJobs: () => this.#running.size > 0 || this.#outcomes.unanswered > 0,
      failed: (error, final) => this.#connectionFailed(error, final),
    });
    if (options.resume === undefined) return;
    this.#connection.inherit({ id: options.resume.id, secret: Buffer.from(options.resume.secret) });
    this.#changed = true;
  }

  /** Number of jobs that run at the same time. */
  get concurrency(): number {
    return this.#concurrency;
  }

  /** Changes the number of jobs that run at the same time. Running jobs continue. Throws RangeError unless it is positive. */
  setConcurrency(concurrency: number): void {
    const before = this.#concurrency;
    this.#concurrency = wholeConcurrency(concurrency);
    if (this.#phase !== 'running') return;
    this.#credit.add(this.#concurrency - before);
    this.#schedule();
  }

  /** Current session, for the option `resume` of a later process. Null if there is none. */
  get session(): Session | null {
    return this.#connection.session;
  }

  /** Size of the largest result that the cluster accepted when the worker connected, bytes. Infinity before the first session. */
  get resultBytesMax(): number {
    return Math.max(this.#host.blobBytesMax, this.#host.payloadBytesMax);
  }

  /** Number of running handlers. */
  get active(): number {
    return this.#running.size;
  }

  /** Number of handlers that still run 10 s or more after the end of their attempts. Each keeps a slot. Suits a liveness probe. */
  get stuck(): number {
    return this.#running.stuck;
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
    this.#functions.set(fn, handler, options);
    if (this.#phase === 'running') this.#functionsChanged();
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
    if (this.#phase !== 'new')
      throw new TypeError('the worker was already started: call durable() before start()');
    this.#functions.set(fn, handler, options, true);
    return this;
  }

  /** Stops offering a function, until `handle` offers it again. Its running jobs continue. */
  unhandle(fn: string | JobDefinition): this {
    if (this.#functions.delete(fn) && this.#phase === 'running') this.#functionsChanged();
    return this;
  }

  /**
   * Adds middleware around the later attempts of all functions. The first middleware is the outermost.
   *
   * @example
   * worker.use((job, ctx, next) => requestIds.run(job.metadata.requestId, next));
   */
  use(middleware: HandlerMiddleware): this {
    this.#functions.use(middleware);
    return this;
  }

  /**
   * Starts the worker, and stops it with these options at SIGTERM or SIGINT. A further signal, a second or more later, returns the
   * running jobs to their queues at once. Resolves when the worker has stopped, also by `stop`; the process is not ended. Rejects if
   * `start` fails.
   */
  async run(options: StopOptions = {}): Promise<void> {
    rejectUnknown('options', options, { timeoutMs: true });
    if (this.#phase !== 'new') return this.start();
    const hurry = (): void => {
      this.#isHurried = true;
      this.#waiter.check();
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
  start(): Promise<void> {
    if (this.#phase !== 'new')
      return Promise.reject(new Error('the worker was already started: create a new one'));
    if (this.#functions.size === 0)
      return Promise.reject(new Error('the worker has no functions: call handle() before start()'));
    this.#phase = 'running';
    this.#loop = this.#connection.run();
    return new Promise((resolve, reject) => {
      this.#started = { resolve, reject };
    });
  }

  /**
   * Stops accepting jobs and waits for the running ones. After `timeoutMs` the signals of the remaining jobs are aborted.
   * A handler that never used its signal has 5 s to succeed; other jobs return to their queues. Resolves when the session is closed, or
   * after a few more seconds if no node answers.
   */
  stop(options: StopOptions = {}): Promise<void> {
    rejectUnknown('options', options, { timeoutMs: true });
    this.#stopping ??= this.#stop(options.timeoutMs ?? STOP_TIMEOUT_MS);
    this.#onStop?.();
    return this.#stopping;
  }

  async #stop(timeoutMs: number): Promise<void> {
    const wasRunning = this.#phase === 'running';
    this.#phase = 'stopping';
    this.#connection.pin();
    if (wasRunning) {
      this.#functionsChanged();
      const isIdle = (): boolean => this.#running.size === 0 && this.#outcomes.unanswered === 0;
      await this.#waiter.until(() => this.#isHurried || isIdle(), timeoutMs);
      // Another worker must not start a job while its handler still cleans up here.
      for (const running of this.#running.values()) running.abort('stopping', STOPS);
      const isReleased = (): boolean => ![...this.#running.values()].some((running) => running.live);
      await this.#waiter.until(() => this.#isHurried || isReleased(), timeoutMs > 0 ? ABORT_MS : 0);
      for (const running of [...this.#running.values()]) this.#releaseJob(running);
      // A disconnected worker does not wait: the cluster returns its jobs to their queues after the grace period.
      const isDetached = (): boolean => this.#connection.stream === null;
      await this.#waiter.until(() => this.#outcomes.unanswered === 0 || isDetached(), GOODBYE_MS);
      this.#connection.finish();
      this.#sendQueue.goodbye(STOPS);
      this.#flush();
      await this.#waiter.until(isDetached, GOODBYE_MS);
    }
    this.#phase = 'stopped';
    this.#reportSession({ type: 'closed', node: '', endpoint: '' });
    this.#connection.close();
    await this.#loop;
    this.#running.close();
    this.#pool.close();
    await this.#host.steps.close();
    this.#functions.guard.close();
    this.#started?.reject(closedError('NOT_APPLIED'));
    this.#started = null;
  }

  #hello(session: Session | null): WorkFrame {
    const frame = emptyFrame();
    const held: number[] = [];
    this.#sendQueue.restart();
    for (const running of this.#running.values()) {
      if (!running.live) continue;
      held.push(running.leaseToken);
      running.jobLog?.resend();
      if (session !== null) this.#sendQueue.ack(running.leaseToken);
    }
    for (const token of this.#outcomes.tokens()) held.push(token);
    const resume =
      session === null ? undefined : { sessionId: session.id, secret: session.secret, heldTokens: held };
    frame.hello = { ...this.#identity, functions: this.#functionList(), resume };
    // Nodes do not confirm a change of the functions, so it may have been lost. It is therefore sent again with every resume.
    if (session === null) this.#changed = false;
    else if (this.#changed) this.#sendQueue.functions(this.#functionList());
    // Only running handlers reduce the credit. Unanswered outcomes do not.
    this.#credit.restart(this.#phase === 'running' ? this.#concurrency - this.#running.size : 0);
    if (this.stuck > 0) this.#sendQueue.stuck(this.stuck);
    this.#outcomes.resendAll();
    this.#functions.sent();
    return this.#sendQueue.take(frame);
  }

  #functionsChanged(): void {
    this.#changed = true;
    this.#sendQueue.functions(this.#functionList());
    this.#schedule();
  }

  /** Removes the functions that were added last and reports them. Returns false if none was removed. */
  #functionsRefused(error: GearmeshError): boolean {
    const names = this.#functions.withdraw(error);
    if (names.length === 0) return false;
    this.#changed = true;
    this.#reporter.error(refusalOf(names, error));
    return true;
  }

  #functionList(): WorkerFunction[] {
    return this.#phase === 'running' ? this.#functions.list(this.#concurrency) : [];
  }

  #attached(welcome: Welcome, resumed: boolean, endpoint: string): void {
    this.#running.setCutOff(false);
    this.#host.payloadBytesMax = welcome.limits?.payloadBytesMax || INLINE_BYTES;
    this.#host.blobBytesMax = welcome.limits?.blobBytesMax || Infinity;
    this.#reportSession({ type: resumed ? 'resumed' : 'opened', node: welcome.node, endpoint });
    this.#started?.resolve();
    this.#started = null;
    this.#flush();
  }

  #frame(frame: ServeFrame): void {
    for (const { leaseToken, reason } of frame.leasesLost) this.#running.leaseLost(leaseToken, reason);
    if (frame.outcomeResults.length > 0) this.#outcomes.answered(frame.outcomeResults);
    for (const assignment of frame.assignments) this.#assigned(assignment);
    for (const cancel of frame.cancels) this.#running.cancelled(cancel);
    // The acknowledgements must be sent before the handlers run.
    if (frame.assignments.length > 0) this.#flush();
    else if (!this.#sendQueue.empty) this.#schedule();
    this.#waiter.check();
  }

  #assigned(assignment: Assignment): void {
    this.#sendQueue.ack(assignment.leaseToken);
    if (this.#running.has(assignment.leaseToken)) return;
    const deadlineMs = assignment.deadline === undefined ? undefined : timestampMs(assignment.deadline);
    const running = new Running(this.#host, assignment, deadlineMs, this.#connection.serverNow());
    const handler = this.#functions.handler(assignment);
    const isFull = this.#credit.isExcessive && this.#running.size >= this.#concurrency;
    if (this.#phase !== 'running' || handler === undefined || isFull) {
      running.finish();
      this.#outcomes.add(running, running.release(NOT_STARTED), 'released');
      if (this.#phase === 'running') this.#credit.add(1);
      return;
    }
    const refusal = this.#running.add(running, this.#concurrency);
    if (refusal === null) {
      this.#starts.add({ running, handler });
      return;
    }
    running.finish();
    const thrown = readThrown(refusal);
    this.#outcomes.add(running, running.outcomeOf(thrown), thrown.type);
    this.#credit.add(1);
  }

  /** `stack.ts` recognises the frames of the SDK by the name of this method. */
  async #runGearmeshJob({ running, handler }: Start): Promise<void> {
    // While the job waited in `#starts`, its lease may have been lost, or `stop` may have been called.
    if (this.#phase !== 'running') this.#releaseJob(running);
    let thrown: Thrown | null = null;
    let outcome = null;
    let settled = false;
    try {
      if (running.live) {
        running.begin();
        this.#reporter.job(reportOf(running, 'started'));
        if (running.job.needsFetch) await running.job.fetch();
      }
      running.isCalled = running.live && !running.isInterrupted;
      const result = running.isCalled ? await handler(running.job, running) : undefined;
      const mayHaveGivenUp = running.hasUsedSignal && running.isInterrupted;
      if (!running.isCalled || mayHaveGivenUp) this.#releaseJob(running);
      if (running.live) {
        const completed = running.complete(result as PayloadInput | PayloadStream | undefined);
        outcome = completed instanceof Promise ? await completed : completed;
        settled = outcome === null;
      }
    } catch (error) {
      thrown = readThrown(error);
      // The next attempt also needs the checkpoints and steps for which the handler has not waited.
      if (running.hasCalls) await running.settled();
      if (running.isInterrupted) this.#releaseJob(running);
      if (running.live) outcome = running.outcomeOf(thrown);
    }
    if (!running.live && running.endWork !== null) await running.endWork();
    running.finish();
    this.#running.remove(running);
    if (settled) this.#reporter.job(reportOf(running, 'succeeded'));
    if (outcome === null) this.#sendQueue.forget(running.leaseToken);
    else if (thrown?.type === 'failed') this.#outcomes.add(running, outcome, 'failed', thrown.error);
    else this.#outcomes.add(running, outcome, thrown?.type ?? 'succeeded');
    if (this.#phase === 'running') this.#credit.add(1);
    this.#schedule();
    this.#waiter.check();
  }

  #loseAll(why: string): void {
    for (const running of this.#running.values()) if (running.live) this.#running.lose(running, why);
    this.#waiter.check();
  }

  /** Returns a job to its queue, because its handler was interrupted or never called. */
  #releaseJob(running: Running): void {
    if (!running.live) return;
    const why = running.isInterrupted ? running.aborted!.message : STOPS;
    const release = running.release(running.isCalled ? why : NOT_STARTED);
    running.abort('stopping', STOPS);
    running.finish();
    this.#outcomes.add(running, release, 'released');
    this.#schedule();
  }

  #connectionFailed(error: GearmeshError, final: boolean): void {
    if (this.#started === null || !final) {
      this.#reporter.error(error);
      return;
    }
    this.#started.reject(error);
    this.#started = null;
    void this.stop({ timeoutMs: 0 });
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    setImmediate(() => {
      this.#scheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    const { stream } = this.#connection;
    if (stream === null) return; // `#hello` sends the pending messages on the next stream
    while (!this.#sendQueue.empty && !stream.blocked) {
      const frame = this.#sendQueue.take();
      if (frame.functionsChanged !== undefined) this.#functions.sent();
      stream.send(frame);
    }
  }

  #reportSession(report: Omit<SessionReport, 'sessionId'>): void {
    this.#waiter.check();
    if (report.type === 'disconnected' && this.#connection.finishing) return;
    this.#reporter.session({ ...report, sessionId: this.#connection.session?.id ?? 0 });
  }
}
