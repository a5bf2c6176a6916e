import { createHash } from 'node:crypto';
import { freeBytes } from '../../../shared/common/free-bytes.js';
import { lengthOf } from '../../../shared/common/parts.js';
import type { BlobDraft } from '../../storage/index.js';
import type { KnownCluster } from '../known/known-cluster.js';
import { DISK_LOW, ENOUGH_COPIES, isBroken } from './errors.js';
import type { BlobEnd, BlobSink } from './transfers.js';

export interface ReceiverHost {
  readonly cluster: Pick<KnownCluster, 'isDiskLow'>;
  readonly fatal: (error: Error) => void;
  /** The blob is complete and durable on this disk. */
  sealed(id: string): void;
  /** The stream was stopped after the blob had been sealed. */
  stopped(id: string): void;
}

/** Writes a blob from another node to this node's disk, and checks its size and digest. */
export class BlobReceiver implements BlobSink {
  readonly #host: ReceiverHost;
  readonly #draft: BlobDraft;
  /** Expected size and digest. If null, the blob is checked against the values that the sender reports at the end. */
  readonly #expected: BlobEnd | null;
  readonly #hash = createHash('sha256');
  #isSealed = false;
  readonly #onEnd: (reason: string | null) => void;

  /** `onEnd` is called once: with null when the blob is durable here, otherwise with the reason of the failure. */
  constructor(
    host: ReceiverHost,
    draft: BlobDraft,
    expected: BlobEnd | null,
    onEnd: (reason: string | null) => void = () => {},
  ) {
    this.#host = host;
    this.#draft = draft;
    this.#expected = expected;
    this.#onEnd = onEnd;
  }

  piece(bytes: Uint8Array): Promise<void> {
    return this.pieces([bytes]);
  }

  async pieces(chunks: Uint8Array[]): Promise<void> {
    if (this.#host.cluster.isDiskLow) throw new Error(DISK_LOW);
    if (this.#expected !== null && this.#draft.size + lengthOf(chunks) > this.#expected.size) {
      throw new Error('the sender sent more bytes than the blob has');
    }
    for (const chunk of chunks) this.#hash.update(chunk);
    await this.#try(this.#draft.append(...chunks));
    chunks.forEach(freeBytes);
  }

  async end(end: BlobEnd): Promise<void> {
    const expected = this.#expected ?? end;
    const digest = this.#hash.digest();
    if (this.#draft.size !== expected.size || Buffer.compare(digest, expected.digest) !== 0) {
      throw new Error('the bytes do not match the size or SHA-256');
    }
    await this.#try(this.#draft.seal(digest));
    this.#isSealed = true;
    await this.#draft.close();
    this.#host.sealed(this.#draft.id);
    this.#onEnd(null);
  }

  stopped(reason: string): void {
    if (this.#isSealed) {
      // A copy of a needed blob stays, because another node may have counted it already.
      if (reason !== ENOUGH_COPIES) this.#host.stopped(this.#draft.id);
      return;
    }
    this.#draft
      .discard()
      .catch(() => {})
      .finally(() => this.#onEnd(reason));
  }

  async #try(step: Promise<void>): Promise<void> {
    try {
      await step;
    } catch (error) {
      if (isBroken(error)) this.#host.fatal(error);
      throw error;
    }
  }
}
