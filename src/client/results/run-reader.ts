import { JobState } from '../../../proto/gen/gearmesh/v1/common.js';
import { Disposition, type JobEvent, JobEventKind } from '../../../proto/gen/gearmesh/v1/job.js';
import { fromDisposition, fromJobError, fromState, fromTimestamp } from '../jobs/convert.js';
import type { RunEvent } from './run-events.js';

const NO_ERROR = { code: '', message: '', details: new Uint8Array(0), stack: '' };

/**
 * Merges the events of successive streams about one job. Events that an earlier stream already delivered are dropped,
 * and chunks that no stream delivered are reported as a gap.
 */
export class EventReader {
  #accepted = false;
  /** Attempt whose chunks are counted. */
  #attempt = 0;
  /** Number of the next expected chunk. */
  #nextChunk = 0;
  /** Latest attempt whose start was emitted. */
  #started = 0;
  /** Latest attempt whose failure was emitted. */
  #failed = 0;
  /** Attempt for which the cancellation was emitted. -1: none. */
  #cancelling = -1;
  /** Latest emitted progress, as text. */
  #progress = '';
  /** ACCEPTED event that describes a running attempt, kept until `#emitCurrentAttempt` emits the start of that attempt. */
  #running: JobEvent | null = null;

  read(event: JobEvent, emit: (event: RunEvent) => void): void {
    const { attempt } = event;
    if (event.kind !== JobEventKind.ATTEMPT_FAILED) this.#emitCurrentAttempt(emit);
    if (attempt > this.#attempt) {
      this.#attempt = attempt;
      this.#nextChunk = 0;
      this.#progress = '';
    }
    switch (event.kind) {
      case JobEventKind.ACCEPTED:
        this.#accept(event, emit);
        break;
      case JobEventKind.QUEUED:
        this.#forgetAttempt();
        emit({ type: 'queued', attempt, ...(event.state === JobState.SCHEDULED && { snoozed: true }) });
        break;
      case JobEventKind.STARTED:
        this.#emitStarted(attempt, event.worker, emit);
        break;
      case JobEventKind.PROGRESS:
        this.#emitProgress(event, emit);
        break;
      case JobEventKind.DATA:
        this.#emitData(event, emit);
        break;
      case JobEventKind.DATA_GAP:
        if (attempt === this.#attempt) this.#emitGap(event.gapTo + 1, emit);
        break;
      case JobEventKind.ATTEMPT_FAILED:
        if (attempt <= this.#failed) break;
        this.#failed = attempt;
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
        if (attempt === this.#attempt) this.#emitGap(event.dataCount, emit);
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
    this.#emitStarted(event.attempt, event.worker, emit);
    if (event.progress !== undefined) this.#emitProgress(event, emit);
  }

  #accept(event: JobEvent, emit: (event: RunEvent) => void): void {
    const { attempt } = event;
    if (this.#accepted) {
      // The attempt may have been released while no stream was open.
      if (event.state === JobState.QUEUED || event.state === JobState.SCHEDULED) this.#forgetAttempt();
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

  /**
   * Resets the counters of an attempt that was released. The next attempt has the same number, and numbers its chunks from 0
   * again.
   */
  #forgetAttempt(): void {
    if (this.#started <= this.#failed) return;
    this.#started = this.#failed;
    this.#attempt = this.#failed;
    this.#nextChunk = 0;
    this.#progress = '';
  }

  #emitStarted(attempt: number, worker: string, emit: (event: RunEvent) => void): void {
    if (attempt <= this.#started) return;
    this.#started = attempt;
    emit({ type: 'started', attempt, worker });
  }

  #emitProgress(event: JobEvent, emit: (event: RunEvent) => void): void {
    const { progress, attempt } = event;
    if (progress === undefined || attempt < this.#attempt) return;
    const { numerator, denominator, message } = progress;
    const text = `${numerator}/${denominator} ${message}`;
    if (text === this.#progress) return;
    this.#progress = text;
    emit({ type: 'progress', attempt, numerator, denominator, message });
  }

  #emitData(event: JobEvent, emit: (event: RunEvent) => void): void {
    if (event.attempt < this.#attempt) return;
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
