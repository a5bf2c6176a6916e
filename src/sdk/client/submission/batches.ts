import { type GearmeshError, timedOut } from '../../../shared/model/errors.js';
import type { PendingJob } from './pending-jobs.js';

/** Largest number of jobs in a frame. */
const FRAME_JOBS_MAX = 1_000;
/** Approximate size limit of a frame, bytes. A larger job gets its own frame, and so does a medium payload. */
export const FRAME_BYTES_MAX = 512 << 10;

/** Jobs of one frame. `atomic`: a complete all-or-nothing list, which is neither split nor merged with other jobs. */
export interface Batch {
  readonly jobs: PendingJob[];
  readonly atomic: boolean;
}

export function sizeOf(batch: Batch): number {
  let bytes = 0;
  for (const job of batch.jobs) bytes += job.bytes;
  return bytes;
}

/** Rejects the jobs whose deadline has passed. Returns the next deadline, or Infinity. */
export function expire(batch: Batch, now: number, cause?: GearmeshError): number {
  let next = Infinity;
  for (const job of batch.jobs) {
    if (job.settled) continue;
    if (job.until <= now) job.abandon(timedOut('the submission', 'NOT_APPLIED', cause));
    else if (job.until < next) next = job.until;
  }
  return next;
}

/** The jobs of a submitter that wait to be sent, or to be sent again. */
export class BatchQueue {
  #batches: Batch[] = [];
  #size = 0;
  #returned = 0;

  /** Number of jobs, settled ones included. */
  get size(): number {
    return this.#size;
  }

  get batches(): readonly Batch[] {
    return this.#batches;
  }

  /** True if batches were put back since the last `rewind`. */
  get hasReturned(): boolean {
    return this.#returned > 0;
  }

  add(job: PendingJob): void {
    const last = this.#batches.length > this.#returned ? this.#batches[this.#batches.length - 1]! : null;
    if (last !== null && !last.atomic) last.jobs.push(job);
    else this.#batches.push({ jobs: [job], atomic: false });
    this.#size++;
  }

  addAtomic(jobs: PendingJob[]): void {
    this.#batches.push({ jobs, atomic: true });
    this.#size += jobs.length;
  }

  /** Puts a sent batch back: behind those that were put back since the last `rewind`, and ahead of all others. */
  putBack(batch: Batch): void {
    this.#batches.splice(this.#returned++, 0, batch);
    this.#size += batch.jobs.length;
  }

  /** Call this when no batch is in flight, before the next one is taken. */
  rewind(): void {
    this.#returned = 0;
  }

  /** Removes the jobs of the next frame. Skips settled jobs. Null: no job. */
  take(): Batch | null {
    const jobs: PendingJob[] = [];
    let bytes = 0;
    while (this.#batches.length > 0) {
      const head = this.#batches[0]!;
      if (head.atomic) {
        if (jobs.length > 0) break;
        this.#batches.shift();
        this.#size -= head.jobs.length;
        if (head.jobs.every((job) => job.settled)) continue;
        return head;
      }
      let taken = 0;
      for (const job of head.jobs) {
        if (!job.settled) {
          const isFull =
            jobs.length > 0 &&
            (job.isMedium ||
              jobs[0]!.isMedium ||
              jobs.length >= FRAME_JOBS_MAX ||
              bytes + job.bytes > FRAME_BYTES_MAX);
          if (isFull) break;
          jobs.push(job);
          bytes += job.bytes;
        }
        taken++;
      }
      this.#size -= taken;
      if (taken < head.jobs.length) {
        head.jobs.splice(0, taken);
        break;
      }
      this.#batches.shift();
    }
    return jobs.length === 0 ? null : { jobs, atomic: false };
  }

  /** Removes the unsettled jobs with medium payloads, and returns them. */
  takeMedium(): PendingJob[] {
    const taken = new Set([...this.unsettled()].filter((job) => job.isMedium));
    this.#batches = this.#batches.map(({ jobs, atomic }) => ({
      jobs: jobs.filter((job) => !taken.has(job)),
      atomic,
    }));
    this.#size -= taken.size;
    return [...taken];
  }

  *unsettled(): Generator<PendingJob, void, undefined> {
    for (const { jobs } of this.#batches) for (const job of jobs) if (!job.settled) yield job;
  }

  /** Empties the queue. Returns its unsettled jobs. */
  clear(): PendingJob[] {
    const jobs = [...this.unsettled()];
    this.#batches = [];
    this.#size = this.#returned = 0;
    return jobs;
  }
}
