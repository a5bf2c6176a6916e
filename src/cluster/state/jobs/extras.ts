import { BLOB_REF } from '../blobs/blob-refs.js';
import { converted, f64, list, oneOf, optional, text, u32 } from '../encoding/format.js';
import { bit, type Fields, flags, record, unless } from '../encoding/record-format.js';
import { QUEUE_DEFAULTS, STORED_RETRY } from '../encoding/shared-formats.js';
import type { BlobRef, JobError, QueueDefaults, RetryPolicy } from '../types.js';
import { attemptsIn, ERROR, HISTORY, type History } from './history.js';

/** Fields of a job that most jobs do not use. The objects in these fields are replaced, never modified. */
export interface Extras {
  uniqueKey: string;
  /** Null: the default policy, or `ENDLESS_RETRY` (see retry-policy.ts). */
  retry: RetryPolicy | null;
  /** Wall ms; 0: no deadline. */
  startDeadlineWall: number;
  /** Without its stack, which the history has. */
  error: JobError | null;
  /** Change it with `JobPage.setHistory`. */
  history: History;
  /** Number of the attempts at the start of `history` that precede the latest retry by hand. */
  earlier: number;
  /** Log of the current or successful attempt: id of its attachment, and the bytes that the latest lease has logged. */
  log: { readonly id: number; readonly end: number } | null;
  /** Id of the attachment, a body like a result, and the highest number that the latest lease has given a checkpoint. */
  checkpoint: { readonly id: number; readonly number: number } | null;
  /** Id of the attachment with steps and signals, and the steps for which the suspended job waits. */
  journal: {
    readonly id: number;
    readonly hasSteps: boolean;
    readonly awaited: readonly string[] | null;
    /** Number of restarts. */
    readonly round: number;
    /** Size of the values that are blobs. */
    readonly blobBytes: number;
    /** True if the handler has a clean-up, and if a cancellation has begun it. */
    readonly cleansUp: boolean;
    readonly isCancelled: boolean;
    /** True if the job has ended before its children. Its successors and its group wait for them. */
    readonly lingers: boolean;
  } | null;
  snoozes: number;
  /** True if a worker with `FunctionSpec.atMostOnce` has received the job. */
  hasOnceWorker: boolean;
  /** `FunctionSpec.policy` of the latest worker that has received the job, or of the first that was at most once. */
  workerPolicy: QueueDefaults | null;
  isFailureAcknowledged: boolean;
  /** True if the acknowledged job stopped its key when its turn for eviction came. It then needs attention again. */
  hasStoppedKey: boolean;
  /** True if the retention in the row of this ended job is the default of its function. */
  hasDefaultRetention: boolean;
  /** The own retention of a job whose failure is kept longer, ms; -1: none. A retry puts it back into the row. */
  resultRetentionMs: number;
  /** True if an attempt was taken back although its work may have begun. */
  wasInterrupted: boolean;
  /** For a job with a unique key that has ended without success: see `unique/rivals.ts`. */
  standing: 'newest' | 'overtaken' | null;
  /** `repetitionDigestOfJob` from before the first update of the payload or priority; null: there was none. */
  submissionDigest: number | null;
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
    history: '',
    earlier: 0,
    log: null,
    checkpoint: null,
    journal: null,
    snoozes: 0,
    hasOnceWorker: false,
    workerPolicy: null,
    isFailureAcknowledged: false,
    hasStoppedKey: false,
    hasDefaultRetention: false,
    resultRetentionMs: -1,
    wasInterrupted: false,
    standing: null,
    submissionDigest: null,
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

/** Estimated memory in bytes. The history counts twice, because `error` can be a copy of most of it. */
export function extrasBytes(extras: Extras | null): number {
  return extras === null ? 0 : 256 + 2 * extras.history.length;
}

/** Ids of the attachments to which the job refers, once for each reference. 0: none. */
export function attachmentsOf({ history, log, checkpoint, journal }: Extras): number[] {
  const ids = [log?.id ?? 0, checkpoint?.id ?? 0, journal?.id ?? 0];
  for (const attempt of attemptsIn(history)) ids.push(attempt.stack, attempt.log);
  return ids;
}

const WAITERS = list(record({ incarnation: f64, count: f64 }));

export const EXTRAS: Fields<Extras> = record(
  {
    uniqueKey: text,
    retry: STORED_RETRY,
    startDeadlineWall: f64,
    error: optional(ERROR, null),
    history: HISTORY,
    cancelReason: text,
    cancelDueUs: f64,
    numerator: f64,
    denominator: f64,
    message: text,
  },
  flags({
    droppable: bit,
    isFailureAcknowledged: bit,
    hasDefaultRetention: bit,
    earlier: unless(0, u32),
    snoozes: unless(0, u32),
    submissionDigest: unless(null, u32),
    log: unless(null, record({ id: u32, end: f64 })),
    checkpoint: unless(null, record({ id: u32, number: f64 })),
  }),
  {
    waiters: converted(
      WAITERS,
      (waiters: readonly Waiter[]) => waiters,
      (waiters) => (waiters.length === 0 ? NO_WAITERS : waiters),
    ),
    payloadBlob: optional(BLOB_REF, null),
  },
  flags({
    resultBlob: unless(null, BLOB_REF),
    journal: unless(
      null,
      record(
        { id: u32 },
        flags({
          hasSteps: bit,
          awaited: unless(null, list(text)),
          round: unless(0, u32),
          blobBytes: unless(0, f64),
          cleansUp: bit,
          isCancelled: bit,
          lingers: bit,
        }),
      ),
    ),
    hasOnceWorker: bit,
    hasStoppedKey: bit,
    resultRetentionMs: unless(-1, f64),
    wasInterrupted: bit,
    standing: unless(null, oneOf('standing', ['newest', 'overtaken'] as const)),
    workerPolicy: unless(null, QUEUE_DEFAULTS),
  }),
);
