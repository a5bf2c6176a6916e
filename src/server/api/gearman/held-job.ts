import type { Assignment, SessionOutcome } from '../../../cluster/node/contract/interface.js';
import type { BlobRef } from '../../../cluster/state/types.js';
import { gearmanHandle } from '../../../shared/base/gearman-handle.js';
import type { Deps } from './deps.js';
import type { Outgoing } from './out-queue.js';
import { PACKET_TYPE, response, responseHead } from './packets.js';
import { REDUCER_KEY, uniqueIdOf } from './submissions.js';
import { nameToBytes } from './text.js';
import type { Upload } from './upload.js';

/** Kind of a GRAB_JOB request. It determines the packet type of the assignment. */
export type GrabKind = 'plain' | 'unique' | 'all';

/** A job that is assigned to the worker or reserved for it. */
export interface HeldJob {
  readonly handle: string;
  /** Lease token. */
  readonly token: number;
  /** True if the attempt began with the assignment, without a reservation. */
  readonly begun: boolean;
  /** True if an earlier attempt has failed. */
  readonly isRetry: boolean;
  readonly jobId: string;
  readonly function: string;
  readonly unique: string | Buffer;
  /** Reducer of a SUBMIT_REDUCE_JOB; '' for other jobs. */
  readonly reducer: string;
  /**
   * Copy of the payload, because the bytes in the assignment are valid only until the end of the turn. Empty after the payload
   * was sent.
   */
  payload: Buffer;
  readonly payloadBlob: BlobRef | null;
  /** Number of the next data chunk. */
  nextChunk: number;
  /** Latest progress that the worker has reported with WORK_STATUS. */
  numerator: number;
  denominator: number;
  /** Newest lines of WORK_WARNING, and the size of all lines so far. */
  warnings: string;
  warningBytes: number;
}

/** Outcome of a job that the worker has reported and the node has not yet sent to the cluster. */
export interface PendingOutcome {
  readonly held: HeldJob;
  readonly outcome: SessionOutcome;
  readonly upload: Upload | undefined;
}

/** Creates the record of a job that the node has assigned. `cluster` is the name of the cluster, which is part of the handle. */
export function heldJob(cluster: string, { token, job }: Assignment): HeldJob {
  return {
    handle: gearmanHandle(cluster, job.seq),
    token,
    begun: job.state === 'running',
    isRetry: job.attempt > (job.state === 'running' ? 1 : 0),
    jobId: job.id,
    function: job.function,
    unique: nameToBytes(uniqueIdOf(job.uniqueKey)),
    reducer: job.metadata.find(([key]) => key === REDUCER_KEY)?.[1] ?? '',
    payload: Buffer.from(job.payload),
    payloadBlob: job.payloadBlob,
    nextChunk: 0,
    numerator: 0,
    denominator: 0,
    warnings: '',
    warningBytes: 0,
  };
}

/** Puts the progress into the replicated log, so that a status request at any node returns it. Never rejects. */
export function reportProgress({ api, reports }: Deps, held: HeldJob, message: string): Promise<void> {
  const reported = api.reportProgress(held.token, held.numerator, held.denominator, message, {});
  const applied = reported.then(
    (report) => report.applied,
    () => {},
  );
  reports.add(applied);
  return applied;
}

/** Builds the packet that assigns the job to its worker. */
export function assignPacket(kind: GrabKind, held: HeldJob): Outgoing {
  const { handle, unique, reducer, payload, payloadBlob: blob } = held;
  let type:
    | typeof PACKET_TYPE.JOB_ASSIGN
    | typeof PACKET_TYPE.JOB_ASSIGN_UNIQ
    | typeof PACKET_TYPE.JOB_ASSIGN_ALL = PACKET_TYPE.JOB_ASSIGN_UNIQ;
  const fn = nameToBytes(held.function);
  let args = [handle, fn, unique];
  if (kind === 'all' && reducer !== '') {
    type = PACKET_TYPE.JOB_ASSIGN_ALL;
    args = [handle, fn, unique, nameToBytes(reducer)];
  } else if (kind === 'plain') {
    type = PACKET_TYPE.JOB_ASSIGN;
    args = [handle, fn];
  }
  if (blob === null) return response(type, [...args, payload]);
  return { head: responseHead(type, args, blob.size), blob };
}

/** A set that keeps only the newest handles. */
export class RecentHandles extends Set<string> {
  constructor(private readonly sizeMax: number) {
    super();
  }

  override add(handle: string): this {
    if (this.size >= this.sizeMax) this.delete(this.values().next().value!);
    return super.add(handle);
  }
}
