import type { Assignment, SessionOutcome, SessionPort } from '../../../cluster/node/contract/interface.js';
import type { GearmeshError } from '../../../cluster/state/errors.js';
import type { BlobRef, FunctionSpec, JobError, LeaseLostReason } from '../../../cluster/state/types.js';
import { NO_BYTES } from '../../../shared/base/bytes.js';
import type { Answer } from './answers.js';
import type { Deps } from './deps.js';
import { isAccessError, type WireError, wireError } from './errors.js';
import { failOutcome, keepWarning, logWarnings, WORK_FAIL } from './failures.js';
import { type Grabber, GrabQueue } from './grab-queue.js';
import {
  assignPacket,
  type GrabKind,
  type HeldJob,
  heldJob,
  type PendingOutcome,
  RecentHandles,
  reportProgress,
} from './held-job.js';
import { LazySession } from './lazy-session.js';
import { NAMESPACE, UNNAMED_PREFIX, WARNING_BYTES_MAX } from './limits.js';
import { NO_GRAB, Reservation, type Reserver } from './reservations.js';
import { NOOP, Sleep } from './sleep.js';
import type { Upload } from './upload.js';
import type { WorkerPort } from './worker-port.js';
import type { WakeableWorker } from './worker-wakeups.js';

/**
 * Worker behind one connection. Its session cannot be resumed. GRAB_JOB, PRE_SLEEP and each outcome grant credit for one job,
 * unless the worker still has unused credit. A job may therefore be assigned before the worker requests it.
 *
 *     no credit ──GRAB_JOB, PRE_SLEEP, outcome──▶ credit ──assigned──▶ reserved ──GRAB_JOB──▶ held ──outcome──▶ …
 *         ▲                                                               │
 *         └────────────── no GRAB_JOB in time: the job is released ───────┘
 *
 * A reserved job still counts as queued. Releasing it costs no attempt and keeps its place in the queue; other workers of its
 * function are woken (see `WorkerWakeups`). The attempt begins when GRAB_JOB is answered. The answer does not wait for the log
 * entry of that start. If a GRAB_JOB is already waiting when the credit is granted, the assigned job starts at once, without a
 * reservation. If the cluster has applied a credit and assigned no job, none is available. The node then answers GRAB_JOB with
 * NO_JOB without a request to the cluster.
 */
export class GearmanWorker implements SessionPort, Grabber, Reserver, WakeableWorker {
  readonly #deps: Deps;
  readonly #port: WorkerPort;
  /** Run timeout of each function, milliseconds. 0: none. */
  readonly offered = new Map<string, number>();
  #functionsChanged = false;
  #outcomes: PendingOutcome[] = [];
  readonly #session: LazySession;
  #creditTotal = 0;
  #hasCredit = false;
  /** Credits that were sent but are not applied yet. Until then it is unknown whether a job is available. */
  #pendingCredits = 0;
  readonly #sleep: Sleep;
  lastReadMs = 0;
  #reserved: Reservation<HeldJob> | null = null;
  readonly #held = new Map<string, HeldJob>();
  /** Jobs whose large result has arrived completely but is not settled yet, each with the function that reports its end. */
  readonly #storing = new Map<HeldJob, () => void>();
  /** Jobs with a WORK_EXCEPTION. The WORK_FAIL that workers then send for the same job is ignored. */
  readonly #failedByException = new RecentHandles(64);
  /** Jobs that the cluster has taken from the worker. Their packets are ignored, because an ERROR ends the loop of a PHP worker. */
  readonly #revoked = new RecentHandles(4_096);
  readonly #grabs: GrabQueue;
  #isDraining = false;
  #isEnded = false;
  isLate = false;

  constructor(deps: Deps, port: WorkerPort) {
    this.#deps = deps;
    this.#port = port;
    this.#sleep = new Sleep(deps, port);
    this.#grabs = new GrabQueue(deps, this);
    this.#session = new LazySession(deps, (error) => this.#refused(error));
  }

  /** Number of the session in the cluster, 0 without one. */
  get session(): number {
    return this.#session.id;
  }

  canDo(name: string, timeoutMs: number): void {
    if (this.offered.get(name) === timeoutMs) return;
    this.offered.set(name, timeoutMs);
    this.#functionsChanged = true;
  }

  cantDo(name: string): void {
    if (this.offered.delete(name)) this.#functionsChanged = true;
  }

  reset(): void {
    if (this.offered.size > 0) this.#functionsChanged = true;
    this.offered.clear();
  }

  /** Called after each read: an outcome and a GRAB_JOB that arrived together are sent to the cluster in one call. */
  endOfRead(): void {
    this.lastReadMs = this.#deps.clock.monotonicMs();
    this.sendFunctions();
    this.#sendOutcomes();
  }

  /** Sends changed functions to the cluster. Called before actions that depend on them and after each read. */
  sendFunctions(): void {
    if (!this.#functionsChanged || this.#isEnded) return;
    this.#functionsChanged = false;
    const functions = Array.from(
      this.offered,
      ([name, runTimeoutMs]): FunctionSpec => ({ name, concurrency: 0, runTimeoutMs }),
    );
    if (!this.#session.isOpenOrOpening) {
      if (functions.length > 0) this.#open(functions);
      return;
    }
    this.#session.changeFunctions(functions);
    if (this.#reserved !== null && !this.offered.has(this.#reserved.job.function))
      this.releaseReserved('the worker no longer offers the function');
  }

  /** Calls `done` once the cluster has applied the functions, progress and outcomes that the worker has sent so far. */
  whenApplied(done: () => void): void {
    this.endOfRead();
    this.#session.whenApplied(done);
  }

  grab(kind: GrabKind, answer: Answer): void {
    this.#sleep.grabbed();
    this.sendFunctions();
    this.#grabs.add(kind, answer);
  }

  sleep(): void {
    this.sendFunctions();
    if (this.#reserved !== null) {
      // PRE_SLEEP does not extend the reservation: a worker that runs jobs of another node may send it repeatedly.
      this.#port.send(NOOP);
      return;
    }
    this.#sleep.begin();
    if (this.#hasCredit || this.offered.size === 0 || this.#isDraining) return;
    const total = this.#grant();
    this.#session.whenOpen((session) => session.credit(total));
  }

  /** True if the worker offers `fn`, has unused credit or a reserved job, and has no running job or pending request. */
  isWaitingFor(fn: string): boolean {
    const idle =
      this.#held.size === (this.#reserved?.job.begun === false ? 1 : 0) && this.#storing.size === 0;
    const nothingPending = this.#grabs.count + this.#outcomes.length + this.#pendingCredits === 0;
    const hasCredit = this.#hasCredit || this.#reserved !== null;
    return hasCredit && idle && nothingPending && this.offered.has(fn) && this.#session.current !== null;
  }

  /** Wakes a sleeping worker because a job reserved for another worker may be released soon. */
  wake(): void {
    this.#grabs.expectJob();
    this.#sleep.wake();
  }

  /** Withdraws the credit and the reserved job. The worker gets a job only after its next request. */
  withdrawCredit(): void {
    if (this.#reserved !== null) {
      this.releaseReserved(NO_GRAB);
      return;
    }
    this.#hasCredit = false;
    this.#creditTotal = 0;
    this.#session.reattach(this);
  }

  /** True if the worker holds the job. See `#find` for the error. */
  holds(handle: string): boolean {
    return this.#find(handle) !== null;
  }

  /** Sends a data chunk. Returns false if the worker does not hold the job. */
  data(handle: string, chunk: Buffer): boolean {
    const held = this.#find(handle);
    if (held !== null) this.#session.current!.data(held.token, held.nextChunk++, [chunk]);
    return held !== null;
  }

  warning(handle: string, text: Buffer): void {
    const held = this.#find(handle);
    if (held === null) return;
    const message = text.toString('utf8', 0, WARNING_BYTES_MAX).replaceAll('\ufffd', '?');
    keepWarning(held, message);
    this.#session.trackChange(reportProgress(this.#deps, held, message));
  }

  status(handle: string, numerator: number, denominator: number): void {
    const held = this.#find(handle);
    if (held === null) return;
    held.numerator = numerator;
    held.denominator = denominator;
    this.#session.trackChange(reportProgress(this.#deps, held, ''));
  }

  complete(handle: string, result: Buffer): void {
    const held = this.#find(handle);
    if (held !== null) this.#complete(held, result, null);
  }

  /** Called once a large result has arrived. Returns its job, or null if the worker does not hold the job. */
  resultReceived(handle: string): HeldJob | null {
    const held = this.#find(handle);
    if (held === null) return null;
    // The worker can send nothing more about the job.
    this.#forget(held);
    this.#session.trackChange(new Promise((resolve) => this.#storing.set(held, resolve)));
    return held;
  }

  resultStored(held: HeldJob | null, blob: BlobRef, upload: Upload): void {
    if (held === null || !this.#storing.has(held)) upload.discard();
    else {
      this.#complete(held, NO_BYTES, blob, upload);
      this.#sendOutcomes();
    }
  }

  /** The result could not be stored. The job is released, because the job itself has not failed. */
  resultNotStored(held: HeldJob | null, error: WireError): void {
    if (held === null || !this.#storing.has(held)) return;
    this.#port.error(error);
    this.#release(held, `the result could not be stored: ${error.text}`);
    this.#settled(held, null);
  }

  fail(handle: string): void {
    if (this.#failedByException.delete(handle)) return;
    const held = this.#find(handle);
    if (held !== null) this.#fail(held, WORK_FAIL);
  }

  exception(handle: string, error: JobError): void {
    const held = this.#find(handle);
    if (held === null) return;
    this.#failedByException.add(handle);
    this.#fail(held, error);
  }

  /** The result is over the limit, so the job fails. */
  tooLarge(handle: string, size: number, limit: number): void {
    const held = this.#held.get(handle);
    if (held === undefined) return;
    const message = `the result has about ${size} bytes, the limit is ${limit}`;
    this.#fail(held, { code: 'RESULT_TOO_LARGE', message, details: NO_BYTES });
  }

  /** The connection has ended. Running jobs and the reserved one return to the queue. */
  end(): void {
    if (this.#isEnded) return;
    this.#sendOutcomes();
    this.#deps.wakeups.forget(this);
    this.releaseReserved('the worker disconnected');
    this.#isEnded = true;
    this.#grabs.drop();
    for (const held of this.#held.values()) logWarnings(held, this.#session.current);
    this.#held.clear();
    this.#detachIfDone();
  }

  /** Detaches the session after the connection has ended. A large result must be settled first. */
  #detachIfDone(): void {
    if (this.#isEnded && this.#storing.size === 0) this.#session.detach();
  }

  // Events of the node.

  get isHeld(): boolean {
    return this.#port.isHeld;
  }

  get reservedBytes(): number {
    return this.#reserved?.bytes ?? 0;
  }

  reserve(bytes: number, retry: () => void): boolean {
    return !this.#port.flow.isClosed && this.#port.flow.take(bytes, retry);
  }

  assigned(jobs: readonly Assignment[]): void {
    const { flow } = this.#port;
    flow.endReservation();
    for (const job of jobs) {
      this.#hasCredit = false;
      const held = heldJob(this.#deps.api.clusterName, job);
      if (this.#isEnded) {
        if (this.#storing.size > 0) this.#release(held, 'the worker disconnected');
        continue;
      }
      this.#held.set(held.handle, held);
      this.isLate &&= this.#grabs.count === 0;
      if (this.#grabs.count > 0) this.#assign(held);
      else if (this.#reserved === null) this.#reserved = new Reservation(this.#deps, held, this, flow);
      else this.#release(held, 'the worker takes one job at a time');
      this.#sleep.wake();
    }
  }

  leasesLost(lost: readonly { readonly token: number; readonly reason: LeaseLostReason }[]): void {
    for (const { token, reason } of lost) {
      const held = [...this.#held.values()].find((one) => one.token === token);
      if (held === undefined) continue;
      // As in gearmand, a worker that has exceeded its own CAN_DO_TIMEOUT gets JOB_NOT_FOUND.
      const isOverdue = reason === 'timeout' && this.offered.get(held.function);
      if (!isOverdue && held !== this.#reserved?.job) this.#revoked.add(held.handle);
      this.#forget(held);
    }
    this.#closeIfIdle();
  }

  /** Gearman has no packet for a cancellation. The job runs until its grace period ends. */
  cancelRequested(): void {}

  redirect(_endpoints: readonly string[], reason: string): void {
    this.#startDraining(reason);
  }

  drain(reason: string): void {
    this.#startDraining(reason);
  }

  closed(error: GearmeshError | null): void {
    this.#isEnded = true;
    this.#deps.wakeups.forget(this);
    if (this.#reserved !== null) this.#forget(this.#reserved.job);
    if (error !== null && isAccessError(wireError(error))) this.#port.reject(wireError(error));
    else this.#port.close(error?.message ?? 'the session has ended');
  }

  #open(functions: readonly FunctionSpec[]): void {
    const { clientId, address } = this.#port;
    const name = clientId === '' ? UNNAMED_PREFIX + address : clientId;
    this.#session.open(
      { namespace: NAMESPACE, name, host: address, functions, resumable: false, reserves: true, credit: 0 },
      this,
    );
  }

  /** The cluster refused the worker or its functions. The worker may connect again. */
  #refused(error: unknown): void {
    if (!this.#isEnded) this.#port.reject(wireError(error));
  }

  #grant(): number {
    this.#hasCredit = true;
    this.#deps.wakeups.credited(this);
    return ++this.#creditTotal;
  }

  nextGrab(): void {
    if (this.#grabs.count === 0 || this.#isEnded) return;
    if (this.#reserved !== null) {
      this.#assign(this.#reserved.job);
    } else if (this.offered.size === 0 || this.#isDraining || !this.#session.isOpenOrOpening) {
      this.#grabs.answer();
    } else if (this.#hasCredit && this.#pendingCredits === 0) {
      this.#grabs.noJobYet();
    } else {
      // If outcomes are pending, `#sendOutcomes` grants the new credit together with them.
      if (!this.#hasCredit && this.#outcomes.length === 0) {
        const total = this.#grant();
        this.#pendingCredits++;
        this.#session.whenOpen((session) =>
          session.settle([], total, true).then(this.#creditApplied, this.#creditApplied),
        );
      }
      this.#grabs.answerWithin(this.#deps.limits.grabTimeoutMs);
    }
  }

  /** Called when a credit was applied or refused. NO_JOB is deferred, because a job may still be assigned in this turn. */
  readonly #creditApplied = (): void => {
    this.#pendingCredits--;
    if (this.#grabs.count === 0) return;
    this.#deps.clock.defer(() => {
      if (this.#pendingCredits === 0 && this.#grabs.count > 0) this.#grabs.noJobYet();
    });
  };

  #assign(held: HeldJob): void {
    this.#reserved?.end();
    this.#reserved = null;
    const out = assignPacket(this.#grabs.kind, held);
    held.payload = NO_BYTES;
    // After a retry, WORK_FAIL for this handle belongs to the new attempt.
    this.#failedByException.delete(held.handle);
    const session = this.#session.current!;
    if (held.begun) session.ack([held.token]);
    else session.start(held.token);
    this.#grabs.answer(out);
  }

  releaseReserved(reason: string): void {
    if (this.#reserved !== null) this.#release(this.#reserved.job, reason);
    this.#closeIfIdle();
  }

  passReserved(session: number): Promise<unknown> {
    const { job } = this.#reserved!;
    this.#forget(job);
    return this.#session.current!.pass(job.token, session);
  }

  takeOver({ worker }: Reservation): void {
    this.#pendingCredits++;
    this.#grabs.answerWithin(this.#deps.limits.grabTimeoutMs);
    void worker.passReserved(this.session).then(this.#creditApplied);
  }

  #release(held: HeldJob, reason: string): void {
    this.#forget(held);
    const { token, jobId } = held;
    const applied = this.#session.current
      ?.settle([{ kind: 'release', token, jobId, reason }], 0)
      .catch(() => {});
    if (applied !== undefined) this.#deps.reservations.returning(held.function, applied);
  }

  #forget(held: HeldJob): void {
    this.#held.delete(held.handle);
    if (this.#reserved?.job !== held) return;
    this.#reserved.end();
    this.#reserved = null;
  }

  /** Returns the job if the worker holds it. Otherwise returns null, and sends JOB_NOT_FOUND unless the job was revoked. */
  #find(handle: string): HeldJob | null {
    const held = this.#held.get(handle);
    if (held !== undefined && held !== this.#reserved?.job) return held;
    if (!this.#revoked.has(handle))
      this.#port.error({ code: 'JOB_NOT_FOUND', text: 'this connection does not hold the job' });
    return null;
  }

  #fail(held: HeldJob, error: JobError): void {
    logWarnings(held, this.#session.current);
    this.#settle(held, failOutcome(held, error));
  }

  #complete(held: HeldJob, result: Buffer, resultBlob: BlobRef | null, upload?: Upload): void {
    const { token, jobId, nextChunk: dataCount } = held;
    const kind = 'complete';
    this.#settle(held, { kind, token, jobId, result, resultBlob, resultContentType: '', dataCount }, upload);
  }

  #settle(held: HeldJob, outcome: SessionOutcome, upload?: Upload): void {
    this.#forget(held);
    this.#outcomes.push({ held, outcome, upload });
  }

  /** Sends the pending outcomes with a new credit, so that the next job can be assigned as they are applied. */
  #sendOutcomes(): void {
    const pending = this.#outcomes;
    if (pending.length === 0) return;
    this.#outcomes = [];
    const renewsCredit = !this.#hasCredit && this.#reserved === null && !this.#isDraining && !this.#isEnded;
    if (renewsCredit) this.#pendingCredits++;
    const outcomes = pending.map(({ outcome }) => outcome);
    const credit = renewsCredit ? this.#grant() : 0;
    const applied = this.#session.current!.settle(outcomes, credit, this.#grabs.count > 0).then(
      (results) => {
        if (renewsCredit) this.#creditApplied();
        results.forEach(({ error }, i) => {
          const { held, upload } = pending[i]!;
          if (error !== null) upload?.discard();
          this.#settled(held, error);
        });
      },
      (error: unknown) => {
        if (renewsCredit) this.#creditApplied();
        for (const { held } of pending) this.#settled(held, error);
      },
    );
    this.#session.trackChange(applied);
  }

  #settled(held: HeldJob, error: unknown): void {
    // JOB_NOT_FOUND means that the job was revoked while its outcome was on the way.
    if (error !== null && wireError(error).code !== 'JOB_NOT_FOUND') this.#port.error(wireError(error));
    this.#storing.get(held)?.();
    // Detaching the session earlier would end the lease while the node may still be fetching the blob of the result.
    if (this.#storing.delete(held)) this.#detachIfDone();
    this.#closeIfIdle();
  }

  /** Stops taking jobs. The connection closes once no job is held, so that the worker connects to another node. */
  #startDraining(reason: string): void {
    this.#isDraining = true;
    if (this.#reserved !== null) this.releaseReserved(reason);
    this.#closeIfIdle();
  }

  #closeIfIdle(): void {
    if (!this.#isDraining || this.#isEnded || this.#held.size > 0 || this.#storing.size > 0) return;
    this.#port.close('the node is stopping or cannot serve');
  }
}
