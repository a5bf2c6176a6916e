import type { JobErrorInfo, JobProgress, JobState, SubmitResult } from '../../../shared/model/types.js';

/** Event of a followed job. `attempt` counts from 1; 0 means before the first attempt. */
export type RunEvent =
  /**
   * Always the first event, sent once. `state` and `progress` are those of the job when the client starts to follow it. The same
   * progress may be reported again in a `progress` event.
   */
  | {
      readonly type: 'accepted';
      readonly jobId: string;
      readonly state: JobState;
      readonly attempt: number;
      /** Result of the submission. Undefined for a job followed with `watch`. */
      readonly disposition: SubmitResult['disposition'] | undefined;
      readonly progress: JobProgress | undefined;
    }
  /**
   * The job now waits for a worker, because its delay has ended or it has returned to its queue. With `snoozed`, it first waits for
   * the end of a snooze, and another `queued` event follows.
   */
  | { readonly type: 'queued'; readonly attempt: number; readonly snoozed?: true }
  | { readonly type: 'started'; readonly attempt: number; readonly worker: string }
  | ({ readonly type: 'progress'; readonly attempt: number } & JobProgress)
  /** Data chunk. `number` counts from 0 after each `started`. A snooze, a release or a step lets `attempt` repeat. */
  | { readonly type: 'data'; readonly attempt: number; readonly number: number; readonly chunk: Uint8Array }
  /** Data chunks `from` to `to`, both included, are missing and will not arrive. With the attempt 0, they precede the latest start. */
  | { readonly type: 'gap'; readonly attempt: number; readonly from: number; readonly to: number }
  | {
      readonly type: 'attempt-failed';
      readonly attempt: number;
      readonly worker: string;
      readonly error: JobErrorInfo;
      /** Earliest start of the next attempt. Undefined: at once. */
      readonly retryAt: Date | undefined;
    }
  /** Cancellation was requested. */
  | { readonly type: 'cancelling'; readonly attempt: number }
  /** Always the last event. */
  | {
      readonly type: 'ended';
      readonly attempt: number;
      readonly state: JobState;
      /** Undefined if the job succeeded. */
      readonly error: JobErrorInfo | undefined;
      /** Number of data chunks that the last attempt sent. */
      readonly dataCount: number;
    };

/**
 * Maximum number of buffered events. Without an iterator, older events are dropped. With a slow iterator, the stream
 * is paused.
 */
const BUFFERED_MAX = 256;

/** Queue between the stream of events and the iterator. */
export class EventBuffer {
  readonly #pause: () => void;
  readonly #resume: () => void;
  #events: RunEvent[] = [];
  #ended = false;
  #error: Error | null = null;
  #iterating = false;
  #discard = false;
  #paused = false;
  #waiting: { resolve: (r: IteratorResult<RunEvent>) => void; reject: (e: Error) => void }[] = [];

  constructor(pause: () => void, resume: () => void) {
    this.#pause = pause;
    this.#resume = resume;
  }

  push(event: RunEvent): void {
    if (this.#discard) return;
    const reader = this.#waiting.shift();
    if (reader !== undefined) {
      reader.resolve({ done: false, value: event });
      return;
    }
    this.#events.push(event);
    if (this.#events.length <= BUFFERED_MAX) return;
    if (!this.#iterating) this.#events.shift();
    else {
      this.#paused = true;
      this.#pause(); // repeated for each event, because the stream may have been replaced
    }
  }

  /** Ends the iterator after the buffered events. With an error, the iterator throws it once. */
  end(error: Error | null): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#error = error;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const reader of waiting) this.#finish(reader.resolve, reader.reject);
  }

  iterate(): AsyncIterator<RunEvent> {
    this.#iterating = true;
    return {
      next: () => this.#next(),
      return: () => {
        this.#discard = true;
        this.#events = [];
        this.#resumeStream();
        return Promise.resolve({ done: true, value: undefined });
      },
    };
  }

  #next(): Promise<IteratorResult<RunEvent>> {
    const event = this.#events.shift();
    if (event !== undefined) {
      if (this.#events.length <= BUFFERED_MAX / 2) this.#resumeStream();
      return Promise.resolve({ done: false, value: event });
    }
    return new Promise((resolve, reject) => {
      if (this.#ended || this.#discard) this.#finish(resolve, reject);
      else this.#waiting.push({ resolve, reject });
    });
  }

  #finish(resolve: (r: IteratorResult<RunEvent>) => void, reject: (e: Error) => void): void {
    const error = this.#error;
    this.#error = null; // thrown once
    if (error === null) resolve({ done: true, value: undefined });
    else reject(error);
  }

  #resumeStream(): void {
    if (!this.#paused) return;
    this.#paused = false;
    this.#resume();
  }
}
