import { createHash } from 'node:crypto';
import { GearmeshError } from '../../state/errors.js';
import type { BlobCount, BlobRef } from '../../state/types.js';
import { BLOB_CHUNK_BYTES, type BlobDraft, lacksSpace } from '../../storage/index.js';
import type { BlobWriter } from '../contract/interface.js';
import { diskFullError, isBroken, limitError, noMajority } from './errors.js';
import { type BlobsParts, Notifier } from './parts.js';
import { Spread } from './spread.js';
import {
  type BlobEnd,
  type BlobSource,
  type BlobTransfers,
  WINDOW_CHUNKS,
  WRITE_CHUNKS,
} from './transfers.js';
import type { UploadShare } from './upload-room.js';

/**
 * An upload may have two windows of chunks that a majority has not written yet, and keeps one window of written ones. Many uploads
 * share this number of chunks for their windows, so that they need little more memory than a few.
 */
const SHARED_CHUNKS = 4 * WINDOW_CHUNKS;
/** Time without progress after which an upload that waits for other nodes is cancelled, milliseconds. */
const STALL_MS = 30_000;
/** The same while this disk stalls. It is long because the caller may be unable to repeat the upload. */
const DISK_STALL_MS = 300_000;
/** Time without data from the caller after which an upload is cancelled, milliseconds. */
const IDLE_MS = 120_000;

export interface UploadHost {
  readonly parts: BlobsParts;
  readonly transfers: BlobTransfers;
  /** All running uploads of this node. */
  readonly uploads: { readonly size: number };
  /** A majority has stored the blob. The streams in `spread` may continue for a while; close the file `draft` after them. */
  counted(ref: BlobRef, count: BlobCount, rest: { readonly spread: Spread; readonly draft: BlobDraft }): void;
  sealedHere(id: string): void;
  /** The blob is not needed: all copies must be deleted. */
  drop(id: string): void;
  /** The caller cancelled the upload after a majority had stored the blob. */
  abandon(id: string): void;
  ended(upload: Upload): void;
}

/** An upload from a caller to this node. */
export class Upload implements BlobWriter {
  readonly id: string;
  readonly #host: UploadHost;
  readonly #draft: BlobDraft;
  /** Size that the caller announced; -1 if unknown. */
  readonly #declared: number;
  readonly #share: UploadShare;
  readonly #spread: Spread;
  readonly #hash = createHash('sha256');
  readonly #notifier = new Notifier();
  /** The most recently written chunks. A stream that keeps up with the upload takes them from here instead of from disk. */
  readonly #recent = new Map<number, Promise<Uint8Array>>();
  #end: BlobEnd | null = null;
  /** Number of bytes received from the caller. */
  #received = 0;
  /** Incomplete last chunk, of which `#partialBytes` are filled. */
  #partial: Buffer | null = null;
  #partialBytes = 0;
  /** Chunks that wait for this disk. */
  readonly #unwritten: Uint8Array[] = [];
  #work: Promise<void> = Promise.resolve();
  #phase: 'open' | 'finishing' | 'done' | 'failed' = 'open';
  #error: GearmeshError | null = null;
  /** Number of calls that wait for this disk or other nodes. */
  #waits = 0;
  /** Number of unfinished operations of this disk. */
  #diskCalls = 0;
  /** Monotonic ms at which the caller last sent data, or a node last wrote some. */
  #progressMs: number;

  constructor(host: UploadHost, draft: BlobDraft, declared: number, share: UploadShare) {
    this.#share = share;
    this.#host = host;
    this.id = draft.id;
    this.#draft = draft;
    this.#declared = declared;
    const end = (): BlobEnd | null => this.#end;
    const source: BlobSource = {
      id: draft.id,
      announced: Math.max(0, declared),
      get chunks() {
        return draft.chunks;
      },
      get end() {
        return end();
      },
      read: (number) => this.#recent.get(number) ?? draft.read(number),
    };
    this.#spread = new Spread({ ...host.parts, transfers: host.transfers }, source, () => this.#progressed());
    this.#progressMs = host.parts.clock.monotonicMs();
    this.#spread.startStreams();
  }

  async write(bytes: Uint8Array): Promise<void> {
    this.#requireOpen('open');
    this.#progressMs = this.#host.parts.clock.monotonicMs();
    if (bytes.length === 0) return;
    this.#received += bytes.length;
    const sizeError = this.#sizeError();
    if (sizeError !== null) this.fail(sizeError);
    this.#throwIfFailed();
    this.#split(bytes);
    await this.#until(() => this.#written + 2 * this.#windowChunks * BLOB_CHUNK_BYTES >= this.#received);
  }

  async finish(): Promise<BlobRef> {
    this.#requireOpen('open');
    this.#phase = 'finishing';
    const { core } = this.#host.parts;
    if (this.#declared >= 0 && this.#received !== this.#declared) {
      this.fail(invalid(`received ${this.#received} bytes, but ${this.#declared} were announced`));
    }
    if (this.#partial !== null) this.#append(this.#partial.subarray(0, this.#partialBytes));
    this.#partial = null;
    await this.#untilDone(this.#work);
    this.#throwIfFailed();
    // The proof that a majority stores the blob carries this time. Each node measures the age of its copy from the moment it
    // seals the copy. The time is read before that, so that no copy is older than the proof.
    const { wall } = core;
    const end = { size: this.#received, digest: this.#hash.digest() };
    this.#end = end;
    this.#spread.resume();
    await this.#untilDone(this.#onDisk(this.#draft.seal(end.digest)));
    this.#throwIfFailed();
    this.#host.sealedHere(this.id);
    this.#spread.sealedHere = true;
    this.#spread.startStreams();
    let configuration = 0;
    await this.#until(() => {
      // Read the configuration at the moment when the majority is checked: the membership may change before this function
      // continues.
      ({ configuration } = core);
      return this.#spread.isCounted;
    });
    // The upload may have been cancelled since the majority was reached.
    this.#throwIfFailed();
    this.#phase = 'done';
    this.#share.end(this.id);
    this.#recent.clear();
    const ref: BlobRef = { id: this.id, ...end };
    this.#host.ended(this);
    this.#host.counted(ref, { configuration, wall }, { spread: this.#spread, draft: this.#draft });
    return ref;
  }

  abort(): void {
    if (this.#phase === 'done') this.#host.abandon(this.id);
    else this.fail(new GearmeshError('CANCELLED', { message: 'the upload was cancelled' }));
  }

  /** Cancels the upload with this error. Has no effect if the upload has already finished or failed. */
  fail(error: GearmeshError): void {
    if (this.#phase === 'done' || this.#phase === 'failed') return;
    this.#phase = 'failed';
    this.#share.end(null);
    this.#error = error;
    this.#spread.close('the upload was cancelled');
    this.#host.drop(this.id);
    void this.#work
      .then(() => this.#draft.discard())
      .catch(() => {})
      .finally(() => this.#host.ended(this));
    this.#notifier.notify();
  }

  /** Checks time limits and disk space. Must be called about once a second, and when peers or members have changed. */
  check(): void {
    this.#spread.startStreams();
    const { clock, cluster, diskReserveBytes } = this.#host.parts;
    const idleMs = clock.monotonicMs() - this.#progressMs;
    if (cluster.isDiskLow) this.fail(diskFullError(diskReserveBytes));
    else if (this.#diskCalls > 0) {
      if (idleMs > DISK_STALL_MS) this.fail(noMajority());
    } else if (this.#waits > 0 && idleMs > STALL_MS) this.fail(noMajority());
    else if (idleMs > IDLE_MS) {
      this.fail(
        new GearmeshError('CANCELLED', { message: `the upload received no data for ${IDLE_MS / 1_000} s` }),
      );
    }
    // After a change of the membership, the nodes that already have the blob may form a majority.
    this.#notifier.notify();
  }

  /** The error if more bytes were received than a limit or the announced size allows; otherwise null. */
  #sizeError(): GearmeshError | null {
    const { settings } = this.#host.parts.core;
    if (this.#received > settings.blobBytesMax) return limitError(settings, 'blobBytesMax');
    if (this.#declared >= 0 && this.#received > this.#declared) {
      return invalid(`received more than the ${this.#declared} bytes that were announced`);
    }
    const { blobBytes, spareBlobBytes } = this.#host.parts.core.counts();
    const total = blobBytes - spareBlobBytes + this.#received;
    return total > settings.blobsTotalBytesMax
      ? limitError(settings, 'blobsTotalBytesMax')
      : this.#share.grow(this.#received);
  }

  /**
   * Number of bytes that are written both on this node and on a majority, which need not include this node. The incomplete last
   * chunk counts as written.
   */
  get #written(): number {
    return Math.min(this.#draft.chunks, this.#spread.majorityChunks) * BLOB_CHUNK_BYTES + this.#partialBytes;
  }

  get #windowChunks(): number {
    return Math.min(WINDOW_CHUNKS, Math.ceil(SHARED_CHUNKS / this.#host.uploads.size));
  }

  #split(bytes: Uint8Array): void {
    let at = 0;
    while (at < bytes.length) {
      const left = bytes.length - at;
      if (this.#partialBytes === 0 && left >= BLOB_CHUNK_BYTES) {
        this.#append(bytes.subarray(at, at + BLOB_CHUNK_BYTES));
        at += BLOB_CHUNK_BYTES;
        continue;
      }
      this.#partial ??= Buffer.allocUnsafeSlow(BLOB_CHUNK_BYTES);
      const take = Math.min(left, BLOB_CHUNK_BYTES - this.#partialBytes);
      this.#partial.set(bytes.subarray(at, at + take), this.#partialBytes);
      this.#partialBytes += take;
      at += take;
      if (this.#partialBytes < BLOB_CHUNK_BYTES) continue;
      this.#append(this.#partial);
      this.#partial = null;
      this.#partialBytes = 0;
    }
  }

  #append(chunk: Uint8Array): void {
    this.#unwritten.push(chunk);
    this.#work = this.#work
      .then(async () => {
        const chunks = this.#unwritten.splice(0, Math.min(WRITE_CHUNKS, this.#windowChunks));
        if (this.#error !== null || chunks.length === 0) return;
        // Hashed here, so that a large write does not block the event loop.
        for (const one of chunks) this.#hash.update(one);
        let number = this.#draft.chunks;
        await this.#onDisk(this.#draft.append(...chunks));
        for (const one of chunks) this.#remember(number++, one);
        this.#spread.resume();
        this.#progressed();
      })
      .catch((error: unknown) => this.#failed(error));
  }

  #onDisk(work: Promise<void>): Promise<void> {
    const done = (): void => {
      this.#diskCalls--;
      this.#progressMs = this.#host.parts.clock.monotonicMs();
    };
    this.#diskCalls++;
    work.then(done, done);
    return work;
  }

  #remember(number: number, chunk: Uint8Array): void {
    this.#recent.set(number, Promise.resolve(chunk));
    for (const old of this.#recent.keys()) if (old <= number - this.#windowChunks) this.#recent.delete(old);
  }

  #failed(error: unknown): void {
    const { diskReserveBytes, fatal } = this.#host.parts;
    if (lacksSpace(error)) {
      this.fail(diskFullError(diskReserveBytes));
      return;
    }
    this.fail(new GearmeshError('SHUTTING_DOWN', { message: (error as Error).message }));
    if (isBroken(error)) fatal(error);
  }

  #progressed(): void {
    if (this.#spread.lacksSpace)
      this.fail(
        diskFullError(
          this.#host.parts.diskReserveBytes,
          'the disks of too many nodes have no room for the upload',
        ),
      );
    this.#progressMs = this.#host.parts.clock.monotonicMs();
    this.#notifier.notify();
  }

  async #until(condition: () => boolean): Promise<void> {
    this.#waits += 1;
    while (this.#error === null && !condition()) await this.#notifier.wait();
    this.#waits -= 1;
    this.#throwIfFailed();
  }

  /** Waits for work of this disk, or until the upload has failed. */
  async #untilDone(work: Promise<void>): Promise<void> {
    let isDone = false;
    work.then(
      () => {
        isDone = true;
        this.#notifier.notify();
      },
      (error: unknown) => this.#failed(error),
    );
    while (this.#error === null && !isDone) await this.#notifier.wait();
  }

  #throwIfFailed(): void {
    if (this.#error !== null) throw this.#error;
  }

  #requireOpen(phase: 'open'): void {
    this.#throwIfFailed();
    if (this.#phase === phase) return;
    throw new GearmeshError('WRONG_STATE', { message: 'the upload is already finished' });
  }
}

function invalid(message: string): GearmeshError {
  return new GearmeshError('INVALID_FIELD', {
    message,
    violations: [{ field: 'size', description: message }],
  });
}
