import type { ByteReader } from '../../../shared/base/bytes.js';
import { MalformedBytesError } from '../../../shared/base/bytes.js';
import { REPEATABLE } from '../../../shared/base/time/retries.js';
import type { Exhaustive } from '../../../shared/common/fields.js';
import { BLOB_CLAIM, type BlobClaim } from '../blobs/blob-refs.js';
import { writeSpec } from '../encoding/batch-spec.js';
import { bodyLength, type Submission } from '../encoding/bodies.js';
import { FALLBACKS_SHIFT, SPEC_FLAG } from '../encoding/codec.js';
import { type Format, readCount } from '../encoding/format.js';
import { SUBMITTED_RETRY, TURN, withFallbacks } from '../encoding/shared-formats.js';
import { RELATIONS } from '../groups/format.js';
import type { JobId } from '../tables/hash.js';
import type { Turn } from '../turn.js';
import { ALL_FALLBACKS, ENDLESS_RETRY, type JobSpec, type Relations, type RetryPolicy } from '../types.js';

/**
 * A submission as read from a command. See `JobSpec` for the fields without a comment. `read` overwrites all fields, so an
 * instance can be reused.
 */
export class SubmittedSpec implements JobId {
  /** `a` to `d`: the 16 bytes of the id as four little-endian words. */
  a = 0;
  b = 0;
  c = 0;
  d = 0;
  /**
   * CRC-32 of namespace, function, unique key, blob, body, priority and key. See `repetition.ts`.
   */
  digest = 0;
  seed = 0;
  /** Bits of `SPEC_FLAG`, including the priority. */
  flags = 0;
  uniqueKey = '';
  key = '';
  relations: Relations | null = null;
  turn: Turn | null = null;
  /** Id of the schedule that submits the job; '' for the submission of a client. */
  scheduleId = '';
  retry: RetryPolicy | null = null;
  runAtWall = 0;
  delayMs = 0;
  runTimeoutMs = 0;
  startDeadlineWall = 0;
  retentionMs = -1;
  payloadBlob: BlobClaim | null = null;
  /** The encoded payload with its content type and metadata (see `bodies.ts`). A view on the log entry, not a copy. */
  body: Uint8Array = new Uint8Array(0);
  /** Size of the payload within `body`. A payload that is stored as a blob does not count. */
  payloadBytes = 0;

  get priority(): number {
    return this.flags & SPEC_FLAG.priority;
  }

  read(reader: ByteReader): this {
    this.a = reader.u32();
    this.b = reader.u32();
    this.c = reader.u32();
    this.d = reader.u32();
    this.digest = reader.u32();
    this.seed = reader.u32();
    const flags = reader.u32();
    if ((flags & SPEC_FLAG.priority) === 3) throw new MalformedBytesError('priority 3 is not valid');
    this.flags = flags;
    this.uniqueKey = (flags & SPEC_FLAG.uniqueKey) === 0 ? '' : reader.string();
    this.key = (flags & SPEC_FLAG.key) === 0 ? '' : reader.string();
    this.relations = (flags & SPEC_FLAG.relations) === 0 ? null : RELATIONS.read(reader);
    this.turn = (flags & SPEC_FLAG.turn) === 0 ? null : TURN.read(reader);
    this.retry =
      (flags & SPEC_FLAG.retry) === 0
        ? null
        : withFallbacks(
            SUBMITTED_RETRY.read(reader),
            (flags >>> FALLBACKS_SHIFT) & (ALL_FALLBACKS | REPEATABLE),
          );
    if ((flags & SPEC_FLAG.endless) !== 0) this.retry = ENDLESS_RETRY;
    this.runAtWall = (flags & SPEC_FLAG.runAt) === 0 ? 0 : readCount(reader);
    this.delayMs = (flags & SPEC_FLAG.delay) === 0 ? 0 : readCount(reader);
    this.runTimeoutMs = (flags & SPEC_FLAG.runTimeout) === 0 ? 0 : readCount(reader);
    this.startDeadlineWall = (flags & SPEC_FLAG.startDeadline) === 0 ? 0 : readCount(reader);
    this.retentionMs = (flags & SPEC_FLAG.retention) === 0 ? -1 : readCount(reader);
    this.payloadBlob = (flags & SPEC_FLAG.payloadBlob) === 0 ? null : BLOB_CLAIM.read(reader);
    this.body = reader.bytes();
    this.payloadBytes = bodyLength(this.body);
    return this;
  }
}

/**
 * The members of `SubmittedSpec` that are not options of the job. Code that copies or compares options names each other member
 * in its types, so that the compiler reports a new option there.
 */
export type NoOption =
  | keyof JobId
  | 'digest'
  | 'seed'
  | 'flags'
  | 'scheduleId'
  | 'turn'
  | 'payloadBlob'
  | 'body'
  | 'payloadBytes'
  | 'read';

/** The options that `SubmittedSpec.digest` covers. */
export type InDigest = 'priority' | 'uniqueKey' | 'key';

/** The options that apply to a single job. A schedule has none of them. */
export type SingleJobOption = 'relations' | 'runAtWall' | 'delayMs' | 'startDeadlineWall';

/** A submission whose fields all have a place in `SubmittedSpec`: in a member, the body, the flags or the words of the id. */
type ReadableSpec = Exhaustive<
  JobSpec,
  keyof SubmittedSpec | keyof Submission,
  'id' | 'function' | 'foreground' | 'waits'
>;

/** The job of a schedule. A blob is written without a proof, because a schedule cannot have one. */
export const TEMPLATE: Format<SubmittedSpec, { readonly namespace: string; readonly spec: ReadableSpec }> = {
  write: (out, { namespace, spec }) => writeSpec(out, namespace, spec, () => null),
  read: (reader) => new SubmittedSpec().read(reader),
};
