import type {
  OutcomeResult,
  ServeFrame,
  Welcome,
  WorkFrame,
} from '../../../../../proto/gen/gearmesh/v1/worker.js';
import { LeaseLostReason } from '../../../../../proto/gen/gearmesh/v1/worker.js';
import type {
  Assignment,
  OutcomeResult as NodeOutcomeResult,
  SessionOutcome,
  SessionPort,
  WorkerSession,
} from '../../../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { limitReached } from '../../../../cluster/state/limits.js';
import type { LeaseLostReason as Lost } from '../../../../cluster/state/types.js';
import type { Timer } from '../../../../shared/base/time/clock.js';
import { LEASE_LOST_REASONS, toAssignment } from '../../common/convert/convert.js';
import { toRevision } from '../../common/convert/revision.js';
import { toDuration } from '../../common/convert/time.js';
import type { Deps } from '../../common/deps.js';
import { toItemStatus } from '../../common/errors.js';
import type { Duplex } from '../transport/call.js';
import { ServeFrames } from './serve-frames.js';
import { wholeAssignment } from './whole-assignments.js';

/** Number of results of outcomes that may wait for a slow reader. Above it, the stream is not read. */
const RESULTS_WAITING_MAX = 1_024;

/**
 * Sends messages to one worker. The messages of one turn are packed into as few frames as possible. While the send buffer is full
 * because the worker reads slowly, further messages wait here. The credit of the worker is passed to its session in
 * steps, so that at most `assignmentsWaitingMax` jobs wait here.
 */
export class WorkPort implements SessionPort {
  readonly #deps: Deps;
  readonly #duplex: Duplex<WorkFrame, ServeFrame>;
  readonly #frames: ServeFrames;
  #session: WorkerSession | null = null;
  #isFlushScheduled = false;
  #isBlocked = false;
  #slowReaderTimer: Timer | null = null;
  /** Outcomes that were received since the send buffer became full. */
  #resultsWaiting = 0;
  /** Delivers the jobs that have waited in the node because the send buffer was full, or a payload was being read. */
  #retry: (() => void) | null = null;
  #isEnding = false;
  /** Number of received frames whose outcomes have no results yet. */
  #pendingOutcomes = 0;
  /** Resolves when the latest outcomes are answered. */
  latestAnswer: Promise<void> | undefined;
  #lastSentMs: number;
  /** Credit of the worker. This field and the next three are totals since the stream began. */
  #workerCredit = 0;
  /** Credit that the session has received. */
  #sessionCredit = 0;
  /** Jobs that the session has assigned. */
  #jobsReceived = 0;
  /** Jobs that have been sent to the worker. */
  #jobsWritten = 0;
  /** Jobs that were given up before the worker saw them. It has not counted them against its credit. */
  #jobsWithheld = 0;
  /** Resolves when the jobs whose payloads are being read, and the messages about jobs since then, are in `#frames`. */
  #loading: Promise<void> | null = null;
  /** False if each payload must be in its assignment. */
  downloads: boolean;
  sessionClosed = false;
  activity = 0;
  /**
   * Time without a frame after which the worker counts as lost, milliseconds. The worker may leave data unread for this time or
   * for `slowReaderMs`, whichever is longer.
   */
  silenceMaxMs = 0;

  constructor(deps: Deps, duplex: Duplex<WorkFrame, ServeFrame>) {
    this.#deps = deps;
    this.#duplex = duplex;
    this.downloads = duplex.link.blobUse === 'downloads';
    this.#frames = new ServeFrames(deps.limits.serveFrameBytes);
    this.#lastSentMs = deps.clock.monotonicMs();
  }

  /** True while the worker reads slowly. */
  get blocked(): boolean {
    return this.#isBlocked;
  }

  get isHeld(): boolean {
    return this.#duplex.isHeld;
  }

  /** Call this for all outcomes that are received. */
  expectResults(count: number): void {
    if (this.#isBlocked) this.#resultsWaiting += count;
    if (this.#resultsWaiting > RESULTS_WAITING_MAX) this.#duplex.pause();
  }

  /** The worker has read a frame. If the send buffer is full, its time limit begins again. */
  readonly progressed = (): void => {
    if (this.#duplex.waitingBytes === 0) this.#drained();
    if (!this.#isBlocked || this.#duplex.isEnded) return;
    this.#slowReaderTimer?.cancel();
    const slowReaderMs = Math.max(this.#deps.limits.slowReaderMs, this.silenceMaxMs);
    this.#slowReaderTimer = this.#deps.clock.setTimer(slowReaderMs, () => {
      this.#duplex.fail(
        limitReached('slowReaderMs', slowReaderMs, `the worker has read nothing for ${slowReaderMs} ms`),
      );
    });
  };

  /** Sends `welcome`, then all messages that are already waiting. */
  start(session: WorkerSession, welcome: Welcome): void {
    this.#session = session;
    const waiting = this.#frames.take();
    this.#frames.welcome(welcome);
    for (const token of session.lostTokens) {
      this.#frames.leaseLost({ leaseToken: token, reason: LeaseLostReason.RELEASED });
    }
    this.#write(this.#frames.take());
    this.#write(waiting);
    this.#jobsSent();
  }

  /** Runs `fn`. If it throws, the stream ends with the error. */
  guard(fn: () => void): void {
    try {
      fn();
    } catch (error) {
      this.#duplex.fail(error);
    }
  }

  reserve(bytes: number, retry: () => void): boolean {
    const { flow, isEnded } = this.#duplex;
    const mustWait = this.#isBlocked || this.#loading !== null;
    if (mustWait) this.#retry = retry;
    return !mustWait && !isEnded && !flow.isClosed && flow.take(bytes, retry);
  }

  assigned(jobs: readonly Assignment[]): void {
    for (const job of jobs) {
      if (this.downloads || (job.job.payloadBlob === null && this.#loading === null)) {
        this.#frames.assignment(toAssignment(job));
        this.#jobsReceived++;
      } else this.#assignWhole(job);
    }
    // Sends the jobs at once, unless they can share a frame with other messages of this turn, such as the results of outcomes.
    if (this.#pendingOutcomes > 0 || this.#isFlushScheduled) this.#scheduleFlush();
    else this.#flush();
  }

  #assignWhole(job: Assignment): void {
    const { bytes, load } = wholeAssignment(this.#deps.api, job, toAssignment(job));
    const { flow, signal } = this.#duplex;
    this.#inOrder(async () => {
      await flow.reserve(bytes, signal);
      const message = await load(signal);
      this.#jobsReceived++;
      if (message === null) this.#jobsWithheld++;
      else this.#frames.assignment(message);
    });
  }

  #inOrder(add: () => void | Promise<void>): void {
    const loading: Promise<void> = Promise.resolve(this.#loading)
      .then(add)
      .then(() => {
        if (this.#loading === loading) this.#loading = null;
        this.#flush();
        this.#deliverWaiting();
      })
      .catch((error: unknown) => this.#duplex.fail(error));
    this.#loading = loading;
  }

  /** A message about a job must not overtake its assignment. */
  #afterAssignments(add: () => void): void {
    if (this.#loading === null) add();
    else this.#inOrder(add);
    this.#scheduleFlush();
  }

  leasesLost(lost: readonly { readonly token: number; readonly reason: Lost }[]): void {
    const parts = lost.map(({ token, reason }) => ({
      leaseToken: token,
      reason: LEASE_LOST_REASONS[reason],
    }));
    this.#afterAssignments(() => {
      for (const part of parts) this.#frames.leaseLost(part);
    });
  }

  cancelRequested(token: number, reason: string, graceMs: number): void {
    this.#afterAssignments(() =>
      this.#frames.cancel({ leaseToken: token, reason, grace: toDuration(graceMs) }),
    );
  }

  redirect(endpoints: readonly string[], reason: string): void {
    this.#frames.redirect({ endpoints: [...endpoints], reason });
    this.#scheduleFlush();
  }

  drain(reason: string): void {
    this.#frames.drain({ reason });
    this.#scheduleFlush();
  }

  closed(error: GearmeshError | null): void {
    this.sessionClosed = true;
    if (error !== null) {
      this.#flush();
      this.#duplex.fail(error);
    } else {
      this.endWhenSent();
    }
  }

  outcomeResult(result: OutcomeResult): void {
    this.#frames.outcomeResult(result);
    this.#scheduleFlush();
  }

  /** A closure of `answerOutcomes` would keep the results of its outcomes for as long as the stream lasts. */
  readonly #mayBeApplied = (): boolean => this.#pendingOutcomes > 0 || !this.#frames.isEmpty;

  /** Sends the results of the outcomes of one frame when the node returns them. */
  answerOutcomes(results: Promise<NodeOutcomeResult[]>, outcomes: readonly SessionOutcome[]): void {
    this.#pendingOutcomes++;
    this.#duplex.mayBeApplied = this.#mayBeApplied;
    const done = () => {
      this.#pendingOutcomes--;
      this.#scheduleFlush();
    };
    const earlier = this.latestAnswer;
    this.latestAnswer = results.then(
      (all) => {
        for (const { token, revision, error, jobEnded } of all) {
          this.#frames.outcomeResult(
            error === null
              ? { leaseToken: token, revision: toRevision(revision), error: undefined, jobEnded }
              : { leaseToken: token, revision: '', error: toItemStatus(this.#deps, error) },
          );
        }
        done();
      },
      async (thrown: unknown) => {
        const reported = temporaryIfCrowded(thrown);
        // The worker reconnects after this answer. Without the earlier answers, it would send the same burst again.
        if (reported !== thrown) await earlier;
        const error = toItemStatus(this.#deps, reported);
        for (const { token } of outcomes)
          this.#frames.outcomeResult({ leaseToken: token, revision: '', error });
        done();
      },
    );
  }

  /** Receives the total credit of the worker; 0 means unchanged. Passes as much of it to the session as `limitCredit` allows. */
  credit(total: number): void {
    const allowed = this.limitCredit(total);
    if (allowed <= this.#sessionCredit || this.#session === null) return;
    this.#sessionCredit = allowed;
    this.#session.credit(allowed);
  }

  /** Receives credit that came with outcomes. Returns the total credit, which the caller passes to the session. */
  creditWithOutcomes(total: number): number {
    this.#sessionCredit = Math.max(this.#sessionCredit, this.limitCredit(total));
    return this.#sessionCredit;
  }

  /** Returns the total credit of the worker, reduced so that at most `assignmentsWaitingMax` jobs wait here. */
  limitCredit(total: number): number {
    this.#workerCredit = Math.max(this.#workerCredit, total);
    return Math.min(
      this.#workerCredit + this.#jobsWithheld,
      this.#jobsWritten + this.#deps.limits.assignmentsWaitingMax,
    );
  }

  /** Sends a heartbeat unless a frame was sent within the last half interval. */
  heartbeat(frame: Buffer): void {
    const quietMs = this.#deps.clock.monotonicMs() - this.#lastSentMs;
    if (!this.#isBlocked && quietMs > this.#deps.limits.heartbeatMs / 2) this.#write([frame]);
  }

  /** Ends the stream after all pending messages and results have been sent. */
  endWhenSent(): void {
    this.#isEnding = true;
    this.#scheduleFlush();
  }

  stop(): void {
    this.#slowReaderTimer?.cancel();
  }

  #scheduleFlush(): void {
    if (this.#isFlushScheduled || this.#isBlocked) return;
    this.#isFlushScheduled = true;
    this.#deps.clock.atEndOfTurn(() => {
      this.#isFlushScheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    if (this.#session === null || this.#isBlocked || this.#duplex.isEnded) return;
    this.#write(this.#frames.take());
    this.#jobsSent();
    if (this.#isEnding && this.#pendingOutcomes === 0 && this.#frames.isEmpty) this.#duplex.end();
  }

  #write(frames: readonly Buffer[]): void {
    for (const frame of frames) {
      this.#lastSentMs = this.#deps.clock.monotonicMs();
      if (
        !this.#duplex.sendBytes(frame, this.progressed) ||
        this.#duplex.waitingBytes > this.#duplex.flow.ownBytesMax
      )
        this.#block();
    }
  }

  /** Called after waiting jobs were sent: passes withheld credit to the session. */
  #jobsSent(): void {
    if (this.#isBlocked || this.#jobsWritten === this.#jobsReceived) return;
    this.#jobsWritten = this.#jobsReceived;
    this.credit(0);
  }

  #block(): void {
    if (this.#isBlocked) return;
    this.#isBlocked = true;
    this.progressed();
  }

  #drained(): void {
    if (!this.#isBlocked) return;
    this.#isBlocked = false;
    this.#slowReaderTimer?.cancel();
    this.#resultsWaiting = 0;
    this.#duplex.resume();
    this.#jobsSent();
    this.#flush();
    this.#deliverWaiting();
  }

  #deliverWaiting(): void {
    const retry = this.#retry;
    this.#retry = null;
    retry?.();
  }
}

/** Workers send an outcome again after OUTCOME_UNKNOWN. After LIMIT_REACHED, they would fail an attempt that has succeeded. */
function temporaryIfCrowded(error: unknown): unknown {
  const isCrowded = error instanceof GearmeshError && error.metadata.limit === 'pending-bytes-max';
  return isCrowded
    ? new GearmeshError('OUTCOME_UNKNOWN', { message: `${error.message}: send the outcome again` })
    : error;
}
