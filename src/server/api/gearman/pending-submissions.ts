import type { JobSpec } from '../../../cluster/state/types.js';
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
 * sent in one call. Submissions behind a large one wait until the cluster has answered it, so that the jobs keep their order in
 * the queue. The node would propose the large one later if it had to count the copies of its payload again.
 */
export class PendingSubmissions {
  #waiting: Submission[] = [];
  /** Number of large submissions in `#waiting`. */
  #large = 0;
  /** True from the removal of a large submission until `answered`. */
  #isBlocked = false;

  /** Number of submissions that wait for their own payload or an earlier one. */
  get held(): number {
    return this.#large === 0 && !this.#isBlocked ? 0 : this.#waiting.length;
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
    this.#large++;
    return {
      fill: (spec, upload) => {
        submission.spec = spec;
        submission.upload = upload;
        changed();
      },
      refuse: (error) => {
        this.#waiting = this.#waiting.filter((other) => other !== submission);
        this.#large--;
        refused(error);
        changed();
      },
    };
  }

  /** Removes and returns the submissions that may be sent now. Only the last of them can be large. */
  takeComplete(): readonly Submission[] {
    const waiting = this.#waiting;
    if (this.#isBlocked) return [];
    if (this.#large === 0) {
      this.#waiting = [];
      return waiting;
    }
    const large = waiting.findIndex(({ spec, upload }) => spec === null || upload !== null);
    if (waiting[large]!.spec === null) return waiting.splice(0, large);
    this.#large--;
    this.#isBlocked = true;
    return waiting.splice(0, large + 1);
  }

  /** Reports that the cluster has answered the large submission. */
  answered(): void {
    this.#isBlocked = false;
  }
}
