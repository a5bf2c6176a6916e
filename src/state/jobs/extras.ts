import { BLOB_REF } from '../blob-refs.js';
import { bytes, converted, f64, list, optional, text } from '../format.js';
import { bit, type Fields, flags, record } from '../record-format.js';
import { STORED_RETRY } from '../shared-formats.js';
import type { Attempt, BlobRef, JobError, RetryPolicy } from '../types.js';

/** Fields of a job that most jobs do not use. The objects in `history` and `error` are never modified after they were added. */
export interface Extras {
  uniqueKey: string;
  /** Null: the default policy, or `ENDLESS_RETRY` (see `ownRetry`). */
  retry: RetryPolicy | null;
  /** Wall ms; 0: no deadline. */
  startDeadlineWall: number;
  error: JobError | null;
  history: Attempt[];
  cancelReason: string;
  /** Elapsed µs at which a running job that was cancelled loses its lease; 0: none. */
  cancelDueUs: number;
  /** Progress that the worker last reported: a fraction and a message. */
  numerator: number;
  denominator: number;
  message: string;
  /** Counts of the clients that wait for the job, one for each node incarnation. The array is replaced, never modified. */
  waiters: readonly Waiter[];
  /** True if only waiting clients submitted the job: it may be dropped when none of them waits any more. */
  droppable: boolean;
  /** Payload and result stored outside the log; null: none, or stored as a body. */
  payloadBlob: BlobRef | null;
  resultBlob: BlobRef | null;
}

/** Number of clients of one incarnation that wait for a job. */
export interface Waiter {
  readonly incarnation: number;
  /** At least 1. */
  readonly count: number;
}

export const NO_WAITERS: readonly Waiter[] = [];

export function newExtras(): Extras {
  return {
    uniqueKey: '',
    retry: null,
    startDeadlineWall: 0,
    error: null,
    history: [],
    cancelReason: '',
    cancelDueUs: 0,
    numerator: 0,
    denominator: 0,
    message: '',
    waiters: NO_WAITERS,
    droppable: false,
    payloadBlob: null,
    resultBlob: null,
  };
}

export function copyExtras(extras: Extras): Extras {
  return { ...extras, history: extras.history.slice() };
}

const ERROR = optional(record({ code: text, message: text, details: bytes }), null);
const WAITERS = list(record({ incarnation: f64, count: f64 }));

export const EXTRAS: Fields<Extras> = record(
  {
    uniqueKey: text,
    retry: STORED_RETRY,
    startDeadlineWall: f64,
    error: ERROR,
    history: list(
      record({ number: f64, worker: text, node: text, startedWall: f64, endedWall: f64, error: ERROR }),
    ),
    cancelReason: text,
    cancelDueUs: f64,
    numerator: f64,
    denominator: f64,
    message: text,
  },
  flags({ droppable: bit }),
  {
    waiters: converted(
      WAITERS,
      (waiters: readonly Waiter[]) => waiters,
      (waiters) => (waiters.length === 0 ? NO_WAITERS : waiters),
    ),
    payloadBlob: optional(BLOB_REF, null),
    resultBlob: optional(BLOB_REF, null),
  },
);
