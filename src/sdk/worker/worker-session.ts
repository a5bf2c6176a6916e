import type {
  Assignment,
  ServeFrame,
  Welcome,
  WorkerFunction,
  WorkFrame,
} from '../../../proto/gen/gearmesh/v1/worker.js';
import { closedError, type GearmeshError } from '../../shared/model/errors.js';
import { timestampMs } from '../../shared/model/jobs/convert.js';
import type { PayloadInput, PayloadStream } from '../../shared/model/payload.js';
import { Cursor, type EndpointPool } from '../client/connection/endpoints.js';
import { routeOf } from '../client/connection/leader.js';
import { INLINE_BYTES } from '../client/submission/large.js';
import type { CallBatch } from './batch-call.js';
import { Batcher } from './batcher.js';
import { Connection } from './connection.js';
import { Credit } from './credit.js';
import { KEEP_PLACE, NOT_STARTED } from './errors.js';
import { Functions, refusalOf } from './functions.js';
import { WORK_GROUP } from './move.js';
import { hostOf, type Identity, identityOf, poolOf } from './options.js';
import { Outcomes } from './outcomes.js';
import type { Reporter } from './reporter.js';
import { reportOf } from './reports.js';
import { Running, type RunningHost } from './running.js';
import { RunningJobs } from './running-jobs.js';
import { emptyFrame, SendQueue } from './send-queue.js';
import { StartQueue } from './start-queue.js';
import { readThrown, type Thrown } from './thrown.js';
import type { BatchOptions, Handler, Session, SessionReport, WorkerOptions } from './types.js';
import { Waiter } from './waiter.js';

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
 * One session of a worker with the cluster: its connection, its credit and its jobs. All functions of a session share its credit, so
 * each batch function has a session of its own.
 */
export class WorkerSession {
  readonly functions = new Functions();
  /** Number of jobs that the session holds at most. */
  #concurrency = 1;
  readonly #batcher: Batcher | undefined;
  readonly #identity: Identity;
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
  /** True if `stop` must no longer wait for handlers. */
  #isHurried = false;
  /** Condition that `stop` waits for. */
  readonly #waiter = new Waiter();
  readonly #reporter: Reporter;

  constructor(
    options: WorkerOptions,
    reporter: Reporter,
    batch?: { readonly call: CallBatch; readonly options: BatchOptions },
  ) {
    this.#identity = identityOf(options);
    this.#reporter = reporter;
    this.#batcher =
      batch &&
      new Batcher(batch.call, batch.options, {
        changed: (hasNewLimit) => {
          this.#resize(this.#batcher!.capacity);
          if (hasNewLimit) this.functionsChanged();
        },
      });
    this.#pool = poolOf(options);
    const route = routeOf(this.#pool, options.order);
    this.#host = hostOf(options, this.#pool, route, {
      sendQueue: this.#sendQueue,
      produced: () => this.#schedule(),
      hasFreeSlot: () => this.#phase === 'running' && this.#running.size < this.#concurrency,
    });
    this.#running = new RunningJobs(this.#host, this.#reporter, this.#batcher);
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

  /** Sets the concurrency of the worker, which counts batches in the session of a batch function. */
  setSlots(slots: number): void {
    if (this.#batcher !== undefined) this.#batcher.slots = slots;
    if (this.#batcher === undefined) this.#resize(slots);
    else this.#batcher.update();
  }

  #resize(concurrency: number): void {
    const before = this.#concurrency;
    this.#concurrency = concurrency;
    if (this.#phase !== 'running' || concurrency === before) return;
    this.#credit.add(concurrency - before);
    this.#schedule();
  }

  get isNew(): boolean {
    return this.#phase === 'new';
  }

  get session(): Session | null {
    return this.#connection.session;
  }

  get resultBytesMax(): number {
    return Math.max(this.#host.blobBytesMax, this.#host.payloadBytesMax);
  }

  get active(): number {
    return this.#running.size;
  }

  get stuck(): number {
    return this.#running.stuck;
  }

  /** Lets `stop` return the running jobs at once. */
  hurry(): void {
    this.#isHurried = true;
    this.#waiter.check();
  }

  /** Settles like `Worker.start`. */
  start(): Promise<void> {
    this.#phase = 'running';
    this.#loop = this.#connection.run();
    return new Promise((resolve, reject) => {
      this.#started = { resolve, reject };
    });
  }

  stop(timeoutMs: number): Promise<void> {
    this.#stopping ??= this.#stop(timeoutMs);
    return this.#stopping;
  }

  async #stop(timeoutMs: number): Promise<void> {
    const wasRunning = this.#phase === 'running';
    this.#phase = 'stopping';
    this.#connection.pin();
    if (wasRunning) {
      this.#offerAgain();
      for (const running of this.#running.values()) this.#batcher?.withdraw(running)?.();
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
    if (wasRunning || this.functions.size > 0)
      this.#reportSession({ type: 'closed', node: '', endpoint: '' });
    this.#connection.close();
    await this.#loop;
    this.#running.close();
    this.#pool.close();
    await this.#host.steps.close();
    this.functions.guard.close();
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
    this.functions.sent();
    return this.#sendQueue.take(frame);
  }

  /** Sends the functions again, if the session runs. */
  functionsChanged(): void {
    if (this.#phase === 'running') this.#offerAgain();
  }

  #offerAgain(): void {
    this.#changed = true;
    this.#sendQueue.functions(this.#functionList());
    this.#schedule();
  }

  /** Removes the functions that were added last and reports them. Returns false if none was removed. */
  #functionsRefused(error: GearmeshError): boolean {
    const names = this.functions.withdraw(error);
    if (names.length === 0) return false;
    this.#changed = true;
    this.#reporter.error(refusalOf(names, error));
    return true;
  }

  #functionList(): WorkerFunction[] {
    if (this.#phase !== 'running') return [];
    const functions = this.functions.list(this.#batcher?.slots ?? this.#concurrency);
    return this.#batcher?.offer(functions) ?? functions;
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
    const handler = this.functions.handler(assignment);
    const isFull = this.#credit.isExcessive && this.#running.size >= this.#concurrency;
    if (this.#phase !== 'running' || handler === undefined || isFull) {
      this.#decline(running, NOT_STARTED);
      return;
    }
    const refusal = this.#running.add(running, this.#concurrency);
    if (refusal === null) {
      const start = (): void => this.#starts.add({ running, handler });
      if (this.#batcher === undefined) start();
      else if (!this.#batcher.admit(running, start)) {
        this.#running.remove(running);
        this.#decline(running, KEEP_PLACE);
      }
      return;
    }
    running.finish();
    const thrown = readThrown(refusal);
    this.#outcomes.add(running, running.outcomeOf(thrown), thrown.type);
    this.#credit.add(1);
  }

  #decline(running: Running, reason: string): void {
    running.finish();
    this.#outcomes.add(running, running.release(reason), 'released');
    if (this.#phase === 'running') this.#credit.add(1);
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
    void this.stop(0);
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
      if (frame.functionsChanged !== undefined) this.functions.sent();
      stream.send(frame);
    }
  }

  #reportSession(report: Omit<SessionReport, 'sessionId'>): void {
    this.#waiter.check();
    if (report.type === 'disconnected' && this.#connection.finishing) return;
    this.#reporter.session({ ...report, sessionId: this.#connection.session?.id ?? 0 });
  }
}
