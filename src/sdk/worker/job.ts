import { isUint8Array } from 'node:util/types';
import type { Assignment } from '../../../proto/gen/gearmesh/v1/worker.js';
import type { Exhaustive } from '../../shared/common/fields.js';
import { ownCopy } from '../../shared/common/free-bytes.js';
import { fromPriority, fromTimestamp } from '../../shared/model/jobs/convert.js';
import type { JobDefinition } from '../../shared/model/jobs/definition.js';
import {
  decodeJson,
  decodeOwn,
  decodePayload,
  decodeText,
  JSON_TYPE,
  type PayloadInput,
} from '../../shared/model/payload.js';
import type { Priority } from '../../shared/model/types.js';
import { collect } from '../client/payloads/download.js';
import { tooLargeForMemory } from '../client/submission/large.js';
import type { RetryAfter } from './errors.js';
import type { Inputs } from './inputs.js';
import { READ_BYTES_MAX } from './own-bytes.js';

/** Access to payloads that are too large for a message. */
export interface PayloadHost {
  /** Size limit for payloads in memory, bytes. */
  readonly bytesMax: number;
  open(): AsyncGenerator<Uint8Array, void, undefined>;
}

export function checkpointOf({ value, contentType }: NonNullable<Assignment['checkpoint']>): unknown {
  const decoded = contentType === JSON_TYPE ? decodeOwn(value) : decodePayload(value, contentType);
  return decoded === value ? ownCopy(value) : decoded;
}

/** A job, as passed to its handler. */
export class Job {
  /** Id of the job. It is the same in every attempt. */
  readonly id: string;
  readonly namespace: string;
  readonly function: string;
  /** Size of the payload, bytes. */
  readonly payloadSize: number;
  /** Media type of the payload. */
  readonly contentType: string;
  /** Key-value pairs of the submission. */
  readonly metadata: Readonly<Record<string, string>>;
  readonly priority: Priority;
  /** '' if the job has no unique key. */
  readonly uniqueKey: string;
  /** Party for whom the job runs, e.g. a tenant; '' if the job has no key. */
  readonly key: string;
  /**
   * Time for which a schedule submitted the job, without jitter. It is the same for a late job, a backfilled job and every
   * retry. Undefined if no schedule submitted the job.
   */
  readonly nominalAt: Date | undefined;
  /** Id of the schedule that submitted the job; '' if there is none. */
  readonly scheduleId: string;
  /** Id of the group of which the job is a member; '' if there is none. A handler can submit further members to it. */
  readonly groupId: string;
  /** W3C trace context of the submission; '' if there is none. */
  readonly traceparent: string;
  /** Time at which the cluster accepted the job. */
  readonly createdAt: Date | undefined;
  /** Number of times that the job was snoozed. A retry by hand resets it. */
  readonly snoozes: number;
  readonly #checkpoint: Assignment['checkpoint'];
  readonly #host: PayloadHost;
  #payload: Uint8Array | null;
  /** True while `#payload` may share its buffer with other jobs. */
  #isShared: boolean;

  /** Created by the worker. */
  constructor(
    assignment: Exhaustive<
      Assignment,
      keyof Job | keyof JobContext,
      'jobId' | 'payloadBlob' | 'journal' | 'lease' | 'unsetOptions' | 'mayRepeat'
    >,
    host: PayloadHost,
  ) {
    const { payload, payloadBlob } = assignment;
    this.#host = host;
    this.#payload = payloadBlob === undefined ? payload : null;
    this.#isShared = payloadBlob === undefined && payload.length <= READ_BYTES_MAX;
    this.payloadSize = payloadBlob?.size ?? payload.length;
    this.id = assignment.jobId;
    this.namespace = assignment.namespace;
    this.function = assignment.function;
    this.contentType = assignment.contentType;
    this.metadata = assignment.metadata;
    this.priority = fromPriority(assignment.priority);
    this.uniqueKey = assignment.uniqueKey;
    this.key = assignment.key;
    this.scheduleId = assignment.scheduleId;
    this.groupId = assignment.groupId;
    this.nominalAt = fromTimestamp(assignment.nominalAt);
    this.traceparent = assignment.traceparent;
    this.createdAt = fromTimestamp(assignment.createdAt);
    this.snoozes = assignment.snoozes;
    this.#checkpoint = assignment.checkpoint;
  }

  /**
   * Latest value that `ctx.checkpoint` stored before this attempt began: a string, a JSON value, or bytes. Undefined if there is
   * none. Each access decodes the value again.
   */
  get checkpoint(): unknown {
    return this.#checkpoint && checkpointOf(this.#checkpoint);
  }

  /**
   * Payload of the job. The bytes belong to the handler, which may keep, change or transfer them. Throws PAYLOAD_TOO_LARGE if the payload
   * exceeds the worker's `payloadBytesMax`; use `stream()` then.
   */
  get payload(): Uint8Array {
    if (this.#isShared) this.#payload = ownCopy(this.view);
    this.#isShared = false;
    return this.view;
  }

  /** Middleware can replace the payload for the handler, for example to decrypt it. The stored one stays. */
  set payload(bytes: Uint8Array) {
    if (!isUint8Array(bytes)) throw new TypeError('job.payload: expected bytes, such as Buffer.from(text)');
    this.#payload = bytes;
    this.#isShared = false;
    (this as { payloadSize: number }).payloadSize = bytes.length;
  }

  /** The payload without a copy. @internal */
  get view(): Uint8Array {
    if (this.#payload === null) throw tooLargeForMemory('payload', this.payloadSize, this.#host.bytesMax);
    return this.#payload;
  }

  /** Streams the payload. The size is not limited. Continues at another node if the connection is lost. */
  async *stream(): AsyncGenerator<Uint8Array, void, undefined> {
    if (this.#payload === null) yield* this.#host.open();
    else if (this.#payload.length > 0) yield this.payload;
  }

  /**
   * True if the worker must load the payload before it calls the handler. False if the payload exceeds the limit for memory.
   * @internal
   */
  get needsFetch(): boolean {
    return this.#payload === null && this.payloadSize <= this.#host.bytesMax;
  }

  /** Loads the payload into memory. Called by the worker. @internal */
  async fetch(): Promise<void> {
    this.#payload = await collect(this.#host.open(), this.payloadSize);
  }

  /** Returns the payload decoded as UTF-8. Throws SyntaxError for other bytes. */
  text(): string {
    return decodeText(this.view);
  }

  /** Returns the payload parsed as JSON, with a bigint for an integer that a number cannot hold. Throws SyntaxError. */
  json<T = unknown>(): T {
    return decodeJson<T>(this.view);
  }

  /** Returns the payload decoded by its content type: a string, a JSON value, or the bytes. */
  value(): unknown {
    const value = decodePayload(this.view, this.contentType);
    return value === this.#payload ? this.payload : value;
  }
}

export interface LaterOptions {
  /** Shortest delay before the next attempt, milliseconds. Up to 365 days. */
  readonly afterMs: number;
  /** True: no job of the function with the same key starts during the delay. No effect if the job has no key. Default false. */
  readonly pauseKey?: boolean;
  /** As `pauseKey`, for all jobs of the function's shared limit. */
  readonly pauseLimit?: boolean;
  /** Error message of the attempt. */
  readonly message?: string;
  /** Error code of the attempt. Default `RETRY_AFTER`. */
  readonly code?: string;
}

/** Functions and properties of the running attempt, passed to its handler. */
export interface JobContext {
  /**
   * Aborted if the job is cancelled, its run timeout has passed, its lease is lost, or the worker stops. The reason
   * is a JobAbortedError.
   */
  readonly signal: AbortSignal;
  /**
   * Number that increases with every lease in the cluster. Pass it to other systems, so that they can reject requests
   * of an older attempt.
   */
  readonly leaseToken: number;
  /** Number of the attempt, from 1. */
  readonly attempt: number;
  /** Number of attempts after which the job fails permanently. */
  readonly maxAttempts: number;
  /** End of the run timeout, by the clock of this machine. Undefined if there is none. */
  readonly deadline: Date | undefined;
  /** Media type of the result. Set it to override the one derived from the returned value. */
  resultContentType: string | undefined;
  /**
   * True cost of this attempt. Set it to replace the estimate in the function's shared limit when the attempt ends. For anything but a
   * number of at least 0, the estimate stays.
   */
  cost?: number | undefined;
  /**
   * Reports progress; `denominator` is 0 if the total is unknown. Of several reports in one turn of the event loop, only the
   * last one is sent. Never throws: fractions are rounded, to percent if the total is below 100, and invalid numbers count as 0.
   */
  progress(numerator: number, denominator: number, message?: string): void;
  /**
   * Sends a data chunk to the clients that follow the job. Chunks are not stored, and are dropped if too many are
   * waiting. Await the promise, which resolves when there is room for more. Rejects if the chunk exceeds the
   * cluster's limit for payloads in messages. The call copies the chunk, so its buffer may be reused at once.
   */
  data(chunk: Uint8Array | string): Promise<void>;
  /**
   * Adds a line to the log of the attempt. Formats its arguments as `console.log` does, and never throws. The cluster keeps the
   * newest 64 KiB. Lines are sent once a second and before the outcome.
   */
  log(...values: unknown[]): void;
  /**
   * Stores up to 64 KiB that later attempts read as `job.checkpoint`. Resolves when this value or that of a later call is on disk
   * on a majority of the nodes. While nodes fail, the call tries others.
   *
   * Rejects with a GearmeshError whose `reason` is LEASE_LOST if the attempt has ended or the worker is disconnected beyond its
   * grace period, or PAYLOAD_TOO_LARGE above the limit. Rejects with TypeError if the value cannot
   * be encoded. A rejection that is not awaited is ignored. A cancellation or a stop of the worker does not end the call.
   *
   * @example
   * for (let page = Number(job.checkpoint ?? 0); page < pages; page++) {
   *   await importPage(page);
   *   await ctx.checkpoint(page + 1);
   * }
   */
  checkpoint(value: PayloadInput): Promise<void>;
  /**
   * Returns the jobs that `after` of this job names, with their results; for a group with `keep`, its members. `step` selects the
   * jobs of one step of a workflow; outside workflows, those of one function. A definition selects the jobs of its function,
   * and types their results. Throws TypeError for a step that is not in `after`. While nodes fail, reads try others.
   *
   * Reads reject with a GearmeshError whose `reason` is LEASE_LOST as for `checkpoint`, WRONG_STATE for a group without
   * `keep`, or NOT_FOUND if a predecessor was deleted.
   *
   * @example
   * const rows = await ctx.inputs('load').value();
   * const sums = await ctx.inputs('part').values<number>();
   * for await (const input of ctx.inputs()) if (input.state === 'failed') ctx.log(input.jobId, input.error?.code);
   */
  inputs<Result = unknown>(step?: string | JobDefinition<never, unknown, never, Result>): Inputs<Result>;
  /**
   * Returns an error for the handler to throw. The attempt then fails and counts towards `maxAttempts`, and the next attempt
   * starts after the given delay. If the handler, or the action of a step, returns instead, the same happens. Throws RangeError for an invalid delay.
   *
   * @example
   * if (response.status === 429) throw ctx.later({ afterMs: 30_000, pauseKey: true });
   */
  later(options: LaterOptions): RetryAfter;
}
