import type { JobSpec } from '../../state/types.js';
import type { Answer } from './answers.js';
import type { WireError } from './errors.js';
import type { Upload } from './upload.js';

/** A submission and the function that answers it. */
export interface Submission {
  /** Null until its large payload is stored. */
  spec: JobSpec | null;
  /** Upload of a large payload, null for a small one. */
  upload: Upload | null;
  readonly answer: Answer;
}

/** Slot of a submission whose payload is still being received. It keeps the order of the submissions. */
export interface SubmissionSlot {
  fill(spec: JobSpec, upload: Upload): void;
  refuse(error: WireError): void;
}

/**
 * Submissions of one connection that were not sent to the cluster yet, in order. Submissions that arrive together are
 * sent in one call. Submissions behind an incomplete one wait until it is complete, so that the jobs keep their order
 * in the queue.
 */
export class PendingSubmissions {
  #waiting: Submission[] = [];
  #incomplete = 0;

  /** Number of submissions that wait for their own payload or an earlier one. */
  get held(): number {
    return this.#incomplete === 0 ? 0 : this.#waiting.length;
  }

  add(spec: JobSpec, answer: Answer): void {
    this.#waiting.push({ spec, upload: null, answer });
  }

  /**
   * Reserves a slot for a submission whose payload is still being received. `changed` is called when the slot is filled or
   * refused, because `takeComplete` may then return more submissions. `refused` receives the error of a refused slot.
   */
  reserve(answer: Answer, changed: () => void, refused: (error: WireError) => void): SubmissionSlot {
    const submission: Submission = { spec: null, upload: null, answer };
    this.#waiting.push(submission);
    this.#incomplete++;
    return {
      fill: (spec, upload) => {
        submission.spec = spec;
        submission.upload = upload;
        this.#incomplete--;
        changed();
      },
      refuse: (error) => {
        this.#waiting = this.#waiting.filter((other) => other !== submission);
        this.#incomplete--;
        refused(error);
        changed();
      },
    };
  }

  /** Removes and returns all submissions before the first incomplete one. */
  takeComplete(): readonly Submission[] {
    const waiting = this.#waiting;
    const end = this.#incomplete === 0 ? waiting.length : waiting.findIndex(({ spec }) => spec === null);
    this.#waiting = end === waiting.length ? [] : waiting.slice(end);
    return end === waiting.length ? waiting : waiting.slice(0, end);
  }
}
