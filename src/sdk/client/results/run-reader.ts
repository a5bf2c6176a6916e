import { JobState } from '../../../../proto/gen/gearmesh/v1/common.js';
import { Disposition, type JobEvent, JobEventKind } from '../../../../proto/gen/gearmesh/v1/job.js';
import {
  fromDisposition,
  fromJobError,
  fromState,
  fromTimestamp,
  timestampMs,
} from '../../../shared/model/jobs/convert.js';
import type { RunEvent } from './run-events.js';

const NO_ERROR = { code: '', message: '', details: new Uint8Array(0), stack: '' };

/**
 * Merges the events of successive streams about one job. Events that an earlier stream already delivered are dropped,
 * and chunks that no stream delivered are reported as a gap.
 */
export class EventReader {
  #accepted = false;
  /** Lease and attempt whose chunks are counted. Attempts can repeat their numbers. */
  #lease = 0;
  #attempt = 0;
  /** Number of the next expected chunk. */
  #nextChunk = 0;
  /** True from the emitted start of that lease until its end. */
  #isRunning = false;
  /** Attempt and time of the latest emitted failure. The time is 0 if the node sends none. */
  #failed = { attempt: 0, ms: 0 };
  /** Attempt for which the cancellation was emitted. -1: none. */
  #cancelling = -1;
  /** Latest emitted progress, as text. */
  #progress = '';
  /** ACCEPTED event that describes a running attempt, kept until `#emitCurrentAttempt` emits the start of that attempt. */
  #running: JobEvent | null = null;

  read(event: JobEvent, emit: (event: RunEvent) => void): void {
    const { attempt } = event;
    if (event.kind !== JobEventKind.ATTEMPT_FAILED) this.#emitCurrentAttempt(emit);
    switch (event.kind) {
      case JobEventKind.ACCEPTED:
        this.#accept(event, emit);
        break;
      case JobEventKind.QUEUED:
        this.#isRunning = false;
        emit({ type: 'queued', attempt, ...(event.state === JobState.SCHEDULED && { snoozed: true }) });
        break;
      case JobEventKind.STARTED:
        this.#emitStarted(event, emit);
        break;
      case JobEventKind.PROGRESS:
        if (this.#enter(event)) this.#emitProgress(event, emit);
        break;
      case JobEventKind.DATA:
        if (this.#enter(event)) this.#emitData(event, emit);
        break;
      case JobEventKind.DATA_GAP:
        if (attempt === 0 && event.lease)
          emit({ type: 'gap', attempt, from: event.gapFrom, to: event.gapTo });
        else if (this.#enter(event)) this.#emitGap(event.gapTo + 1, emit);
        break;
      case JobEventKind.ATTEMPT_FAILED:
        if (!this.#isNewFailure(event)) break;
        this.#isRunning = false;
        emit({
          type: 'attempt-failed',
          attempt,
          worker: event.worker,
          error: fromJobError(event.error) ?? NO_ERROR,
          retryAt: fromTimestamp(event.retryAt),
        });
        break;
      case JobEventKind.CANCELLING:
        if (this.#cancelling === attempt) break;
        this.#cancelling = attempt;
        emit({ type: 'cancelling', attempt });
        break;
      case JobEventKind.ENDED:
        if (this.#enter(event)) this.#emitGap(event.dataCount, emit);
        emit({
          type: 'ended',
          attempt,
          state: fromState(event.state),
          error: fromJobError(event.error),
          dataCount: event.dataCount,
        });
        break;
      default: // an event that this version of the SDK does not know
    }
  }

  /**
   * Emits the start and the progress of the running attempt that ACCEPTED described. They are not emitted right at ACCEPTED,
   * because the server sends the failures of earlier attempts after it, and the caller must get those failures first.
   */
  #emitCurrentAttempt(emit: (event: RunEvent) => void): void {
    const event = this.#running;
    if (event === null) return;
    this.#running = null;
    this.#emitStarted(event, emit);
    if (event.progress !== undefined) this.#emitProgress(event, emit);
  }

  #accept(event: JobEvent, emit: (event: RunEvent) => void): void {
    const { attempt } = event;
    if (this.#accepted) {
      // The attempt may have been released while no stream was open.
      if (event.state === JobState.QUEUED || event.state === JobState.SCHEDULED) this.#isRunning = false;
      if (event.worker !== '') this.#running = event;
      else if (event.progress !== undefined) this.#emitProgress(event, emit);
      return;
    }
    this.#accepted = true;
    emit({
      type: 'accepted',
      jobId: event.jobId,
      state: fromState(event.state),
      attempt,
      disposition:
        event.disposition === Disposition.UNSPECIFIED ? undefined : fromDisposition(event.disposition),
      progress: event.progress,
    });
    // The 'accepted' event already contains the progress.
    if (event.worker !== '') this.#running = { ...event, progress: undefined };
  }

  /** Counts from 0 if the event belongs to a later lease. Returns false for an earlier one. */
  #enter({ lease = this.#lease, attempt }: JobEvent): boolean {
    if (lease > this.#lease) {
      [this.#lease, this.#attempt] = [lease, attempt];
      [this.#nextChunk, this.#progress, this.#isRunning] = [0, '', false];
    }
    return lease === this.#lease;
  }

  #isNewFailure({ attempt, failedAt }: JobEvent): boolean {
    const [before, ms] = [this.#failed, failedAt ? timestampMs(failedAt) : 0];
    const isNew = ms !== 0 && before.ms !== 0 && ms !== before.ms ? ms > before.ms : attempt > before.attempt;
    if (isNew) this.#failed = { attempt, ms };
    return isNew;
  }

  #emitStarted(event: JobEvent, emit: (event: RunEvent) => void): void {
    if (!this.#enter(event) || this.#isRunning) return;
    this.#isRunning = true;
    emit({ type: 'started', attempt: event.attempt, worker: event.worker });
  }

  #emitProgress(event: JobEvent, emit: (event: RunEvent) => void): void {
    const { progress, attempt } = event;
    if (progress === undefined) return;
    const { numerator, denominator, message } = progress;
    const text = `${numerator}/${denominator} ${message}`;
    if (text === this.#progress) return;
    this.#progress = text;
    emit({ type: 'progress', attempt, numerator, denominator, message });
  }

  #emitData(event: JobEvent, emit: (event: RunEvent) => void): void {
    let number = event.dataFirst;
    for (const chunk of event.data) {
      if (number >= this.#nextChunk) {
        this.#emitGap(number, emit);
        emit({ type: 'data', attempt: event.attempt, number, chunk });
        this.#nextChunk = number + 1;
      }
      number++;
    }
  }

  #emitGap(next: number, emit: (event: RunEvent) => void): void {
    if (next <= this.#nextChunk) return;
    emit({ type: 'gap', attempt: this.#attempt, from: this.#nextChunk, to: next - 1 });
    this.#nextChunk = next;
  }
}
