import type { Checkpoint } from '../../../proto/gen/gearmesh/v1/common.js';
import { WorkerServiceService } from '../../../proto/gen/gearmesh/v1/worker.js';
import { GearmeshError } from '../../shared/model/errors.js';
import { type EncodedPayload, ownPayload, type PayloadInput } from '../../shared/model/payload.js';
import { callWithLease, type Lease } from './lease-call.js';
import { asError, UnsendableError } from './thrown.js';

const CHECKPOINT_BYTES_MAX = 64 << 10;

/** Stores the checkpoints of one attempt, one at a time. Of the values that arrive during a call, only the last one is stored. */
export class Checkpoints {
  readonly #lease: Lease;
  /** Number of the latest call. With it, the cluster ignores a call that timed out and arrives after a later one. */
  #number = 0;
  /** Value that waits for the current call. */
  #next: { checkpoint: Checkpoint; readonly stored: Promise<void> } | null = null;
  #settled: Promise<void> = Promise.resolve();

  constructor(lease: Lease) {
    this.#lease = lease;
  }

  /** The returned promise need not be awaited. */
  save(checkpoint: Checkpoint): Promise<void> {
    if (this.#next === null) {
      const stored = this.#settled.then(() => this.#storeNext());
      this.#next = { checkpoint, stored };
      this.#settled = stored.catch(() => {});
    }
    this.#next.checkpoint = checkpoint;
    return this.#next.stored;
  }

  /** Resolves when each value so far is stored or rejected. */
  settled(): Promise<void> {
    return this.#settled;
  }

  async #storeNext(): Promise<void> {
    const request = {
      leaseToken: this.#lease.leaseToken,
      checkpoint: this.#next!.checkpoint,
      number: ++this.#number,
    };
    this.#next = null;
    const { saveCheckpoint } = WorkerServiceService;
    await callWithLease(
      this.#lease,
      saveCheckpoint,
      request,
      'repeatable',
      'the checkpoint cannot be stored',
    );
  }
}

/** Throws if the value cannot be a checkpoint. */
export function encodeCheckpoint(value: PayloadInput): Checkpoint {
  let encoded: EncodedPayload;
  try {
    if (value === undefined) throw new TypeError('it is undefined');
    encoded = ownPayload(value, undefined, 'checkpoint');
  } catch (error) {
    const message = `the checkpoint cannot be encoded: ${asError(error).message}`;
    throw new UnsendableError('INVALID_CHECKPOINT', message, error);
  }
  const { bytes, contentType } = encoded;
  if (bytes.length <= CHECKPOINT_BYTES_MAX) return { value: bytes, contentType };
  const message = `the checkpoint has ${bytes.length} bytes; the limit is ${CHECKPOINT_BYTES_MAX}`;
  throw new GearmeshError('INVALID_ARGUMENT', 'PAYLOAD_TOO_LARGE', message);
}
