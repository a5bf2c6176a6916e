import type { JobEvent, JobSpec } from '../../../../proto/gen/gearmesh/v1/job.js';
import { freeBytes } from '../../../shared/common/free-bytes.js';
import type { GearmeshError } from '../../../shared/model/errors.js';
import type { SubmitResult } from '../../../shared/model/types.js';
import { Delivery } from '../connection/delivery.js';
import type { Opened } from '../connection/endpoints.js';
import type { Source } from '../payloads/source.js';
import type { CallLimits, Generation, Ticket } from './order.js';
import type { JobIdGenerator } from './ulid.js';

/** Estimated size of a job in a frame without its function, payload, keys and metadata, bytes. */
const OVERHEAD_BYTES = 96;

/** Estimated size of a condition without the id of its group, bytes. */
const CONDITION_BYTES = 36;

/** Id of the accepted job, or the reason why the submission failed. */
type End = string | GearmeshError;

/** A submission that has not been answered. It may wait in its line and in a submitter, is sent once or more, and is settled once. */
export abstract class PendingJob extends Delivery {
  spec: JobSpec;
  /** Estimated size in a frame, bytes. */
  bytes: number;
  readonly call: CallLimits;
  /** Deadline by `performance.now()`. */
  until: number;
  /** True if the SDK generated the id. The SDK may then replace the id, as long as the job was certainly not accepted. */
  readonly ownId: boolean;
  #hasCorrectedId = false;
  /** True if the job is sent by a call of its own, which observes the signal and the time limit. */
  isApart = false;
  /** True if the payload is uploaded once its message meets an obstacle. See `MediumPayloads`. */
  isMedium = false;
  settled = false;
  /** Passes when the job is settled. Null if no later job waits for that. */
  ticket: Ticket | null = null;
  /** Null unless the job is in a submitter. */
  generation: Generation | null = null;
  #onSettled: ((end: End) => void) | null = null;

  constructor(spec: JobSpec, ownId: boolean, call: CallLimits, until: number) {
    super();
    this.spec = spec;
    this.call = call;
    this.until = until;
    this.ownId = ownId;
    let bytes = OVERHEAD_BYTES + spec.function.length + spec.payload.length + spec.uniqueKey.length;
    if (spec.key !== undefined) bytes += spec.key.length;
    bytes += spec.groupId.length;
    for (const { groupId } of spec.after) bytes += CONDITION_BYTES + groupId.length;
    for (const key in spec.metadata) bytes += Buffer.byteLength(key) + Buffer.byteLength(spec.metadata[key]!);
    this.bytes = bytes;
  }

  /** Null for a background job. */
  get follower(): Follower | null {
    return null;
  }

  setPayload(payload: Uint8Array): void {
    this.bytes += payload.length - this.spec.payload.length;
    this.spec = { ...this.spec, payload };
  }

  /** Replaces an unused id of the SDK that the cluster might reject, because later jobs would overtake the job meanwhile. */
  renewId(ids: JobIdGenerator): void {
    if (!this.ownId || this.unrefused > 0) return;
    const id = ids.renewed(this.spec.id);
    if (id !== this.spec.id) this.spec = { ...this.spec, id };
  }

  /**
   * Returns true, at most once, if the job needs a new id because the local clock is wrong. That is safe only for an id of the SDK
   * that no other transmission can have used. The error then counts as a refusal. Call this before `ended`.
   */
  needsNewId({ reason }: GearmeshError): boolean {
    if (reason !== 'ID_TOO_OLD' && reason !== 'ID_IN_FUTURE') return false;
    if (!this.ownId || this.unrefused > 1 || this.#hasCorrectedId) return false;
    this.ended('NOT_APPLIED');
    this.#hasCorrectedId = true;
    return true;
  }

  /** Calls `action` when the job is settled, which must not have happened yet. */
  whenSettled(action: (end: End) => void): void {
    const earlier = this.#onSettled;
    this.#onSettled =
      earlier === null
        ? action
        : (end) => {
            earlier(end);
            action(end);
          };
  }

  succeed(result: SubmitResult): void {
    this.ticket?.order.progressed();
    if (this.settle(result.jobId)) this.resolved(result);
  }

  fail(cause: unknown): void {
    const error = this.withOutcome(cause).withId('jobId', this.spec.id);
    if (this.settle(error)) this.rejected(error);
  }

  /** Rejects a job whose caller has stopped waiting. */
  abandon(error: GearmeshError): void {
    if (!this.settled && !this.isApart) this.fail(error);
  }

  /** Marks the job as settled, without a result for its caller. Returns false if it was settled before. */
  settle(end: End): boolean {
    if (this.settled) return false;
    this.settled = true;
    this.#onSettled?.(end);
    this.leaveSubmitter();
    this.ticket?.pass();
    return true;
  }

  leaveSubmitter(): void {
    const { generation } = this;
    this.generation = null;
    if (generation !== null && --generation.unsettled === 0) generation.onSettled?.();
  }

  protected abstract resolved(result: SubmitResult): void;
  protected abstract rejected(error: GearmeshError): void;
}

/** The run of a foreground job. */
export interface Follower {
  /** The stream of the submitter has accepted the job, and will deliver its events until `unfollow` is called. */
  attached(unfollow: () => void): void;
  event(event: JobEvent): void;
  /** The stream delivers no further events. Without an error, its node can still be used. */
  detached(opened: Opened, error: GearmeshError | null): void;
  /** Submits the job with RunJob, once `source` is uploaded and any ticket of the job is due. Settles the job. */
  runApart(source: Source): void;
}

/** A submission with its own promise. */
export class SingleJob extends PendingJob {
  readonly #resolve: (result: SubmitResult) => void;
  readonly #reject: (error: GearmeshError) => void;

  constructor(
    spec: JobSpec,
    ownId: boolean,
    call: CallLimits,
    resolve: (result: SubmitResult) => void,
    reject: (error: GearmeshError) => void,
  ) {
    super(spec, ownId, call, performance.now() + call.timeoutMs);
    this.#resolve = resolve;
    this.#reject = reject;
  }

  protected override resolved(result: SubmitResult): void {
    // A run can submit its job again, and an earlier transmission can still wait in a socket.
    if (this.follower === null && !this.mayBeRepeated) freeBytes(this.spec.payload);
    this.#resolve(result);
  }

  protected override rejected(error: GearmeshError): void {
    this.#reject(error);
  }
}

/** The submission of a run. */
export class ForegroundJob extends SingleJob {
  readonly #follower: Follower;

  constructor(follower: Follower, ...job: ConstructorParameters<typeof SingleJob>) {
    super(...job);
    this.#follower = follower;
  }

  override get follower(): Follower {
    return this.#follower;
  }
}

/** Submissions that share one promise. The promise never rejects: errors are part of the results. */
export class JobList {
  readonly results: Promise<(SubmitResult | GearmeshError)[]>;
  readonly call: CallLimits;
  /** Deadline by `performance.now()`. */
  readonly until: number;
  readonly #slots: (SubmitResult | GearmeshError)[];
  #done!: (results: (SubmitResult | GearmeshError)[]) => void;
  #left: number;

  constructor(count: number, call: CallLimits) {
    this.call = call;
    this.until = performance.now() + call.timeoutMs;
    this.#slots = new Array<SubmitResult | GearmeshError>(count);
    this.#left = count;
    this.results = new Promise((resolve) => {
      this.#done = resolve;
    });
  }

  put(index: number, result: SubmitResult | GearmeshError): void {
    this.#slots[index] = result;
    if (--this.#left === 0) this.#done(this.#slots);
  }
}

/** A submission of a `JobList`. */
export class ListedJob extends PendingJob {
  readonly #list: JobList;
  readonly #index: number;

  constructor(spec: JobSpec, ownId: boolean, list: JobList, index: number) {
    super(spec, ownId, list.call, list.until);
    this.#list = list;
    this.#index = index;
  }

  protected override resolved(result: SubmitResult): void {
    this.#list.put(this.#index, result);
  }

  protected override rejected(error: GearmeshError): void {
    this.#list.put(this.#index, error);
  }
}
