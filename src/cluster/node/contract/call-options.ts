import type { Actor } from '../../state/access/types.js';

/** Room for an answer in the budget of bytes in transit. */
export interface AnswerRoom {
  /** Returns null if there is room at once. The promise resolves with false if the caller leaves first. */
  reserve(bytes: number): Promise<boolean> | null;
}

/** The caller of an upload, if its grants name a single namespace. */
export interface Uploader {
  readonly namespace: string;
  readonly isWorker: boolean;
}

export interface CallOptions {
  readonly signal?: AbortSignal;
  /** For reads and for `leaseJobs`: is asked before an answer that can be large is loaded. Default: the call does not wait. */
  readonly room?: AnswerRoom | undefined;
  /** The caller, for the audit log. Only `src/server/access` sets it. A change without an actor is not audited. */
  readonly actor?: Actor;
  /** For `leaseJobs`: whether the caller may work a function that only an earlier request with the same id named. Default: no. */
  readonly mayWork?: (fn: string) => boolean;
  /** For `createBlob`. Only `src/server/access` sets it. */
  readonly uploader?: Uploader | undefined;
  /** For `settle`: the lease of a job other than the named one counts as lost. Default: the token alone selects the job. */
  readonly checksJobId?: boolean;
}

export interface BlobReadOptions extends CallOptions {
  /** Largest size of the returned pieces, a multiple of 128 KiB. Larger ones need fewer reads of the disk. Default: 128 KiB. */
  readonly pieceBytes?: number | undefined;
}

export interface ReadOptions extends CallOptions {
  readonly consistency: 'linearizable' | 'eventual';
  /** Log index that the node must have applied before it reads; 0: no condition. */
  readonly minRevision: number;
}

export interface JobListOptions extends ReadOptions {
  /** True if the answer is complete without the content of jobs. A caller with only `readStates` then gets jobs without it. */
  readonly acceptsStates?: boolean;
}

export interface JobReadOptions extends JobListOptions {
  /** True if only the payload is passed on to the caller. The role `worker` permits such a read. */
  readonly payloadOnly?: boolean;
  /** True: the jobs ahead of a waiting job are counted, which takes longer than the rest of the read. */
  readonly withPlace?: boolean;
}

export interface ChangeResult {
  readonly revision: number;
  /** Number of affected jobs, for calls that affect several. */
  readonly value: number;
}

export interface FeedOptions extends CallOptions {
  /** Longest wait for an end, milliseconds. */
  readonly waitMs: number;
}
