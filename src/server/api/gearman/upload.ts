import type { BlobWriter } from '../../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../../cluster/state/errors.js';
import type { BlobRef } from '../../../cluster/state/types.js';
import { sleep, type Timer } from '../../../shared/base/time/clock.js';
import { type Deps, type EvictableUpload, timeoutSignal } from './deps.js';

/**
 * Interval between attempts to start an upload while the node is at its limit, milliseconds. The node sends no event
 * when an upload ends.
 */
const RETRY_MS = 50;

export interface UploadEvents {
  /** `busy` has become false, so the connection may resume reading. */
  drained(): void;
  /** No bytes arrived for too long, or the upload was evicted. `reason` is a text for the log. */
  timedOut(reason: string): void;
  /** The upload has ended, successfully or not. */
  ended(upload: Upload): void;
}

/**
 * Streams a payload or result from a socket into a blob. It holds only the part that was read last. While that part
 * is being written, `busy` is true and the socket must not be read.
 */
export class Upload implements EvictableUpload {
  readonly #deps: Deps;
  readonly #events: UploadEvents;
  readonly #abort = new AbortController();
  readonly #writer: Promise<BlobWriter>;
  /** Resolves once all bytes so far are written. Rejects if the blob cannot be completed. */
  #written: Promise<void>;
  /** Number of received parts that are not written yet. */
  #pending = 0;
  /** Time at which the last bytes arrived, monotonic milliseconds. */
  #receivedMs: number;
  #idleTimer: Timer | null = null;
  #state: 'open' | 'received' | 'closed' = 'open';

  /**
   * `size` is the length of the blob, bytes. Unless `permitted` is null, nothing is stored before it has resolved. `waitMs` limits the
   * wait for a leader and for a free upload.
   */
  constructor(
    deps: Deps,
    size: number,
    permitted: Promise<void> | null,
    waitMs: number,
    events: UploadEvents,
  ) {
    this.#deps = deps;
    this.#events = events;
    this.#receivedMs = deps.clock.monotonicMs();
    this.#writer =
      permitted === null ? this.#create(size, waitMs) : permitted.then(() => this.#create(size, waitMs));
    this.#written = this.#writer.then(() => {});
    this.#written.catch(() => {});
    this.#watchIdle(deps.limits.slowWriterMs);
    deps.uploads.add(this);
  }

  /** True while more bytes are expected. */
  get open(): boolean {
    return this.#state === 'open';
  }

  /** True while received bytes are being written. */
  get busy(): boolean {
    return this.#pending > 0;
  }

  get idleMs(): number {
    return this.busy ? 0 : this.#deps.clock.monotonicMs() - this.#receivedMs;
  }

  evict(): void {
    this.abort();
    this.#events.timedOut(`${idleReason(this.idleMs)}, and another upload is waiting`);
  }

  write(bytes: Buffer): void {
    if (this.#state !== 'open' || bytes.length === 0) return;
    this.#receivedMs = this.#deps.clock.monotonicMs();
    this.#pending++;
    const written = this.#written.then(async () => (await this.#writer).write(bytes));
    this.#written = written;
    const done = (): void => {
      this.#pending--;
      if (this.#pending === 0) this.#events.drained();
    };
    written.then(done, done);
  }

  /** Completes the blob after its last byte. Resolves once it is on disk on a majority of the nodes. */
  async end(): Promise<BlobRef> {
    this.#state = 'received';
    this.#deps.uploads.delete(this);
    this.#idleTimer?.cancel();
    try {
      await this.#written;
      return await (await this.#writer).finish();
    } catch (error) {
      this.#discard();
      throw error;
    } finally {
      this.#close();
    }
  }

  /** Aborts an incomplete upload and deletes its bytes. Has no effect once all bytes have arrived. */
  abort(): void {
    if (this.#state !== 'open') return;
    this.#abort.abort();
    this.#discard();
    this.#close();
  }

  /** Deletes a blob that no job refers to. */
  discard(): void {
    this.#discard();
  }

  async #create(size: number, waitMs: number): Promise<BlobWriter> {
    const { api, clock } = this.#deps;
    const timeout = timeoutSignal(clock, waitMs);
    const call = { signal: AbortSignal.any([timeout.signal, this.#abort.signal]) };
    let evicted = false;
    try {
      for (;;) {
        try {
          return await api.createBlob(size, call);
        } catch (error) {
          if (!isUploadLimit(error)) throw error;
          if (!evicted) evicted = this.#evictIdle();
          await sleep(clock, RETRY_MS);
          if (call.signal.aborted) throw error;
        }
      }
    } finally {
      timeout.cancel();
    }
  }

  /**
   * Ends the upload that has been idle longest. Returns false if none has been idle for longer than `idleUploadMs`.
   */
  #evictIdle(): boolean {
    const { uploads, limits } = this.#deps;
    let idlest: EvictableUpload | null = null;
    for (const one of uploads) {
      if (one !== this && one.idleMs > (idlest?.idleMs ?? limits.idleUploadMs)) idlest = one;
    }
    idlest?.evict();
    return idlest !== null;
  }

  #discard(): void {
    this.#writer.then(
      (writer) => writer.abort(),
      () => {},
    );
  }

  #close(): void {
    this.#state = 'closed';
    this.#deps.uploads.delete(this);
    this.#idleTimer?.cancel();
    this.#events.ended(this);
  }

  /**
   * Reports a timeout after `slowWriterMs` without new bytes. Time in which the node is busy writing does not count.
   */
  #watchIdle(ms: number): void {
    const { clock, limits } = this.#deps;
    this.#idleTimer = clock.setTimer(ms, () => {
      if (this.#state !== 'open') return;
      if (this.busy) this.#receivedMs = clock.monotonicMs();
      const left = this.#receivedMs + limits.slowWriterMs - clock.monotonicMs();
      if (left <= 0) this.#events.timedOut(idleReason(limits.slowWriterMs));
      else this.#watchIdle(left);
    });
  }
}

function idleReason(idleMs: number): string {
  return `no data arrived for ${Math.round(idleMs)} ms in the middle of a packet`;
}

/** True if the node has reached its limit of concurrent uploads. */
function isUploadLimit(error: unknown): boolean {
  return error instanceof GearmeshError && error.metadata.limit === 'blob-uploads-max';
}
