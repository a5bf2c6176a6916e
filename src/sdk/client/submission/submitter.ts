import type { SubmitFrameResult } from '../../../../proto/gen/gearmesh/v1/job.js';
import { GearmeshError } from '../../../shared/model/errors.js';
import { fromSubmitResult, timestampMs } from '../../../shared/model/jobs/convert.js';
import type { Cursor, Opened } from '../connection/endpoints.js';
import { FullDisks, isDiskFull } from '../connection/full-disks.js';
import { Renewal } from '../connection/renewal.js';
import { errorOfStatus, isRetryable } from '../connection/status.js';
import { timerMs } from '../connection/timers.js';
import { type Batch, BatchQueue, expire, FRAME_BYTES_MAX, sizeOf } from './batches.js';
import type { PendingJob } from './pending-jobs.js';
import { SubmitChannel } from './submit-channel.js';
import type { JobIdGenerator } from './ulid.js';

/** Largest number of unanswered frames. Further frames would only queue up in the node. */
const FRAMES_IN_FLIGHT_MAX = 32;
/**
 * Time without an answer to a frame after which the next endpoint is used, milliseconds. Keepalive pings are not enough, because
 * a node that answers no frames may still answer pings.
 */
const ANSWER_MS_MAX = 10_000;

interface Frame {
  readonly batch: Batch;
  readonly follow: readonly number[];
  readonly sentAt: number;
}

/** Parts of the client that a submitter uses. */
export interface SubmitterHost {
  readonly ids: JobIdGenerator;
  readonly namespace: string;
  /** A node has answered with its limit for payloads in messages, bytes. */
  answered(payloadBytesMax: number): void;
  /** Takes over a job if an upload avoids the error, otherwise returns false. Null: the stream was lost or too slow. */
  upload(job: PendingJob, error: GearmeshError | null): boolean;
}

/**
 * Sends the submissions of one connection group (see `EndpointPool`) over a long-lived SubmitStream to one endpoint.
 *
 * Jobs that are added in one turn of the event loop are sent at the end of the turn, in one frame or a few. Frames
 * are pipelined. If the stream breaks, all unanswered jobs are sent to the next endpoint, in the same order and with
 * the same ids. For an id that was accepted before, the server returns the existing job.
 *
 * The stream also carries foreground jobs.
 *
 *   idle --add--> scheduled --turn ends--> opening --connected--> open --broken--> opening …
 */
export class Submitter {
  readonly #cursor: Cursor;
  readonly #renewal: Renewal;
  readonly #host: SubmitterHost;
  readonly #queue = new BatchQueue();
  readonly #inFlight = new Map<number, Frame>();
  #inFlightJobs = 0;
  #channel: SubmitChannel | null = null;
  #endpoint = 0;
  #opening = false;
  /** True if `#flush` will run at the end of this turn. */
  #scheduled = false;
  #closed = false;
  #nextFrameId = 1;
  #nextFollowNumber = 1;
  #timer: NodeJS.Timeout | null = null;
  /** Time at which `#timer` fires, by `performance.now()`. Infinity: no timer is set. */
  #timerAt = Infinity;
  readonly #fullDisks: FullDisks;
  /** True if the current endpoint has rejected a batch because its disk is full. The submitter moves once all frames are answered. */
  #isRefusedForDisk = false;
  /** Error with which a node rejected the last answered frame. It explains a timeout. */
  #rejection: GearmeshError | null = null;

  constructor(cursor: Cursor, host: SubmitterHost) {
    this.#cursor = cursor;
    this.#renewal = new Renewal(cursor);
    this.#host = host;
    this.#fullDisks = new FullDisks(cursor.endpoints);
  }

  /** Number of unanswered jobs. */
  get load(): number {
    return this.#queue.size + this.#inFlightJobs;
  }

  add(job: PendingJob): void {
    this.#queue.add(job);
    this.#added(job.until);
  }

  /** Adds an all-or-nothing list, which is sent in one frame. */
  addAtomic(jobs: PendingJob[]): void {
    this.#queue.addAtomic(jobs);
    this.#added(jobs[0]!.until);
  }

  /** Closes the stream. All jobs must be settled. */
  close(): void {
    this.#closed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    this.#channel?.leave('end');
    this.#channel = null;
  }

  #added(until: number): void {
    if (until < this.#timerAt) this.#setTimer(until);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#scheduled || this.#closed) return;
    this.#scheduled = true;
    setImmediate(this.#flush);
  }

  readonly #flush = (): void => {
    this.#scheduled = false;
    if (this.#closed || this.#queue.size === 0) return;
    const channel = this.#channel;
    if (channel === null) {
      void this.#open();
      return;
    }
    const mustMove = this.#cursor.distantLeader >= 0 || this.#isRefusedForDisk;
    // The submitter moves or repeats jobs only after all answers have arrived, so that jobs keep their order.
    if ((mustMove || this.#queue.hasReturned) && this.#inFlight.size > 0) return;
    this.#queue.rewind();
    if (mustMove) {
      this.#switchEndpoint();
      return;
    }
    while (!channel.isBlocked && this.#inFlight.size < FRAMES_IN_FLIGHT_MAX) {
      const batch = this.#queue.take();
      if (batch === null) break;
      this.#send(channel, batch);
    }
  };

  #switchEndpoint(): void {
    if (this.#isRefusedForDisk) this.#cursor.failed(this.#endpoint);
    this.#isRefusedForDisk = false;
    this.#channel?.leave('end');
    this.#channel = null;
    void this.#open();
  }

  #send(channel: SubmitChannel, batch: Batch): void {
    const { jobs, atomic: allOrNothing } = batch;
    const frameId = this.#nextFrameId++;
    let follow: number[] = [];
    const specs = jobs.map((job, i) => {
      // An id that has become too old would be corrected after a later job has arrived, and the older payload would win.
      if (job.spec.unique !== undefined) job.renewId(this.#host.ids);
      job.sent();
      if (job.follower !== null) {
        if (follow.length === 0) follow = new Array<number>(jobs.length).fill(0);
        follow[i] = this.#nextFollowNumber++;
      }
      return job.spec;
    });
    const sentAt = performance.now();
    this.#inFlight.set(frameId, { batch, follow, sentAt });
    this.#inFlightJobs += jobs.length;
    if (sentAt + ANSWER_MS_MAX < this.#timerAt) this.#setTimer(sentAt + ANSWER_MS_MAX);
    const { namespace } = this.#host;
    channel.send({ frameId, namespace, jobs: specs, allOrNothing, keepOrder: true, follow, unfollow: [] });
  }

  async #open(): Promise<void> {
    if (this.#opening) return;
    this.#opening = true;
    while (this.#channel === null && !this.#closed && this.#queue.size > 0) {
      // Tries to connect until the latest deadline of any job. `#checkDeadlines` rejects the jobs with earlier deadlines.
      let until = 0;
      for (const job of this.#queue.unsettled()) until = Math.max(until, job.until);
      try {
        const opened = await this.#renewal.open(until, 0);
        if (!this.#closed) this.#attach(opened);
      } catch (thrown) {
        const error = thrown as GearmeshError;
        const isLate = error.reason === 'TIMED_OUT' || isRetryable(error);
        if (isLate && performance.now() >= until) this.#checkDeadlines();
        else this.#failQueued(error);
      }
    }
    this.#opening = false;
    if (this.#channel !== null) this.#flush();
  }

  #attach(opened: Opened): void {
    const channel: SubmitChannel = new SubmitChannel(opened, {
      result: (result) => this.#handleResult(channel, result),
      isWaiting: () => this.#inFlight.size > 0,
      drain: this.#flush,
      ended: (error) => this.#leaveStream(error),
    });
    this.#channel = channel;
    this.#endpoint = opened.endpoint;
  }

  #handleResult(channel: SubmitChannel, result: SubmitFrameResult): void {
    const { ids } = this.#host;
    if (result.serverTime !== undefined && ids.observe(timestampMs(result.serverTime)))
      for (const job of this.#queue.unsettled()) job.renewId(ids);
    const frame = this.#inFlight.get(result.frameId);
    if (frame === undefined) return;
    this.#inFlight.delete(result.frameId);
    const { batch } = frame;
    this.#inFlightJobs -= batch.jobs.length;
    if (this.#queue.size > 0) this.#schedule();
    const error = result.error === undefined ? null : errorOfStatus(result.error);
    this.#rejection = error;
    if (error !== null) for (const job of batch.jobs) job.ended(error.outcome);
    if (error === null) {
      this.#fullDisks.reset();
      this.#host.answered(result.payloadBytesMax);
      this.#settle(channel, frame, result);
    } else if (this.#mayResend(error)) {
      this.#leaveStream(error, batch);
    } else if (this.#mayFitElsewhere(error)) {
      this.#isRefusedForDisk = true;
      this.#queue.putBack(batch);
      this.#schedule();
    } else {
      this.#cursor.succeeded(this.#endpoint);
      for (const job of batch.jobs)
        if (!job.isMedium || job.settled || !this.#host.upload(job, error)) job.fail(error);
      if (this.#inFlight.size === 0) this.#fullDisks.reset();
    }
  }

  /**
   * True if a rejected batch should be sent to another endpoint because the disk of this node is full. Once one batch waits for
   * another endpoint, all later batches with the same error follow it there.
   */
  #mayFitElsewhere(error: GearmeshError): boolean {
    return (
      (this.#isRefusedForDisk && isDiskFull(error)) || this.#fullDisks.mayFitElsewhere(error, this.#endpoint)
    );
  }

  #mayResend(error: GearmeshError): boolean {
    return isRetryable(error) || this.#renewal.canResolve(error);
  }

  #settle(channel: SubmitChannel, { batch, follow }: Frame, result: SubmitFrameResult): void {
    const { jobs, atomic } = batch;
    let retries: PendingJob[] | null = null;
    let cause: GearmeshError | null = null;
    for (let i = 0; i < jobs.length; i++) {
      const job = jobs[i]!;
      const answer = result.results[i];
      if (answer?.error === undefined && answer !== undefined) {
        if (job.follower !== null) {
          if (job.settled) channel.unfollow(follow[i]!);
          else channel.follow(follow[i]!, job.follower);
        }
        job.succeed(fromSubmitResult(answer));
        continue;
      }
      const error =
        answer?.error === undefined
          ? new GearmeshError('INTERNAL', 'INTERNAL', 'the answer has fewer results than jobs', {
              outcome: 'UNKNOWN',
            })
          : errorOfStatus(answer.error);
      const needsNewId = !atomic && job.needsNewId(error);
      job.ended(error.outcome);
      if (needsNewId || this.#mayResend(error)) {
        // The new id is based on the server time in the answer.
        if (needsNewId) job.spec = { ...job.spec, id: this.#host.ids.next() };
        else cause = error;
        retries ??= [];
        retries.push(job);
      } else if (atomic || job.settled || !this.#host.upload(job, error)) {
        job.fail(error);
      }
    }
    const resent = retries === null ? null : { jobs: atomic ? jobs : retries, atomic };
    if (cause !== null) {
      this.#leaveStream(cause, resent);
      return;
    }
    this.#cursor.succeeded(this.#endpoint);
    this.#renewal.accepted();
    if (resent === null) return;
    this.#queue.putBack(resent);
    this.#schedule();
  }

  /**
   * Closes the stream and sends all unanswered batches to the next endpoint. After a permanent error, the affected batches fail
   * instead. `first` is a batch that was answered but must be sent again, before the others. After UNAUTHENTICATED, the
   * batches are sent to the same endpoint with the next credential.
   */
  #leaveStream(error: GearmeshError | null, first: Batch | null = null): void {
    const channel = this.#channel!;
    this.#channel = null;
    // A node that has answered may still deliver the events of followed jobs.
    if (first === null) channel.cancel();
    else channel.leave('cancel');
    const renews = error !== null && (first !== null || this.load > 0) && this.#renewal.shouldRepeat(error);
    if (!renews) this.#cursor.failed(this.#endpoint);
    const final = error !== null && !renews && !isRetryable(error);
    if (final && first !== null) for (const job of first.jobs) job.fail(error);
    // The server ends the stream if a message exceeds its size limit. Only the largest batch fails then.
    const oversized = final && error.code === 'RESOURCE_EXHAUSTED' ? this.#oversized() : null;
    // Unanswered batches may have been applied, unless the node has refused the stream itself.
    const isRefused = (final || renews) && !channel.hasAnswered && oversized === null;
    if (first !== null) this.#queue.putBack(first);
    for (const { batch } of this.#inFlight.values()) {
      const isUnread = batch === oversized && error?.metadata.limit === 'message-bytes-max';
      for (const job of batch.jobs)
        job.ended(isUnread ? 'NOT_APPLIED' : isRefused ? error.outcome : 'UNKNOWN');
      if (final && (oversized === null || batch === oversized)) for (const job of batch.jobs) job.fail(error);
      else this.#queue.putBack(batch);
    }
    this.#inFlight.clear();
    this.#inFlightJobs = 0;
    this.#queue.rewind();
    this.#isRefusedForDisk = false;
    for (const job of this.#queue.takeMedium()) this.#host.upload(job, null);
    if (this.#queue.size > 0) void this.#open();
  }

  /** Returns the largest unanswered batch, if it exceeds the usual size of a frame. */
  #oversized(): Batch | null {
    const [largest] = [...this.#inFlight.values()]
      .map(({ batch }) => batch)
      .sort((a, b) => sizeOf(b) - sizeOf(a));
    return largest !== undefined && sizeOf(largest) > FRAME_BYTES_MAX ? largest : null;
  }

  #failQueued(error: GearmeshError): void {
    for (const job of this.#queue.clear()) job.fail(error);
  }

  #setTimer(at: number): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timerAt = at;
    this.#timer = setTimeout(
      () => {
        this.#timer = null;
        this.#timerAt = Infinity;
        this.#checkDeadlines();
      },
      timerMs(Math.max(1, at - performance.now())),
    );
  }

  /** Rejects jobs whose deadline has passed, leaves an endpoint that does not answer, and restarts the timer. */
  #checkDeadlines(): void {
    const cause =
      this.#cursor.lastError ?? this.#cursor.pool.credentials.lateError() ?? this.#rejection ?? undefined;
    const now = performance.now();
    let next = Infinity;
    let stalled = false;
    for (const { batch, sentAt } of this.#inFlight.values()) {
      stalled ||= now >= sentAt + ANSWER_MS_MAX;
      next = Math.min(next, sentAt + ANSWER_MS_MAX, expire(batch, now, cause));
    }
    for (const batch of this.#queue.batches) next = Math.min(next, expire(batch, now, cause));
    // An expired job may have let a later one into the submitter, which has set the timer.
    if (next < this.#timerAt) this.#setTimer(Math.max(next, now + 1));
    if (this.#queue.unsettled().next().done) this.#queue.clear();
    if (stalled) this.#leaveStream(null);
  }
}
