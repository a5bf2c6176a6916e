import {
  type SubmitFrame,
  SubmitFrameResult,
  type SubmitResult,
} from '../../../proto/gen/gearmesh/v1/job.js';
import { toBuffer } from '../../../proto/gen/to-buffer.js';
import { type Duplex, shuttingDownError } from './call.js';
import type { Deps } from './deps.js';
import { toItemStatus } from './errors.js';
import { submitMany } from './submit.js';
import { toTimestamp } from './time.js';

/** Frame whose answer was not sent yet. */
interface Pending {
  readonly frameId: number;
  /** Total size of the payloads in the frame. */
  readonly bytes: number;
  /** Encoded answer. Null until the node has returned the results. */
  answer: Buffer | null;
}

/**
 * Serves SubmitStream. Each frame is submitted with one call to the node as soon as it arrives. Answers are sent in the order of
 * the frames.
 *
 *     reading ──(too many frames or bytes pending, or the client reads slowly)──▶ paused ──(below the limits)──▶ reading
 *        └──(half close, or the node shuts down)──▶ ending ──(all frames answered)──▶ ended
 */
export function submitStream(deps: Deps, duplex: Duplex<SubmitFrame, SubmitFrameResult>): void {
  new SubmitSession(deps, duplex).start();
}

class SubmitSession {
  readonly #deps: Deps;
  readonly #duplex: Duplex<SubmitFrame, SubmitFrameResult>;
  /** Frames in the order of their arrival. The answers to those before the index `#head` have been sent. */
  #pending: Pending[] = [];
  #head = 0;
  #pendingBytes = 0;
  #isPaused = false;
  #isWriteBlocked = false;
  #isEnding = false;

  constructor(deps: Deps, duplex: Duplex<SubmitFrame, SubmitFrameResult>) {
    this.#deps = deps;
    this.#duplex = duplex;
  }

  start(): void {
    const drain = () => {
      this.#isEnding = true;
      this.#endWhenDone();
    };
    this.#deps.draining.addEventListener('abort', drain, { once: true });
    this.#duplex.onEnd(() => this.#deps.draining.removeEventListener('abort', drain));
    this.#duplex.onDrain(() => {
      this.#isWriteBlocked = false;
      this.#updateFlow();
    });
    this.#duplex.listen((frame) => this.#submit(frame), drain);
  }

  #submit(frame: SubmitFrame): void {
    let bytes = 0;
    for (const job of frame.jobs) bytes += job.payload.length;
    const pending: Pending = { frameId: frame.frameId, bytes, answer: null };
    this.#pending.push(pending);
    this.#pendingBytes += bytes;
    if (this.#isEnding) {
      this.#settle(pending, this.#errorAnswer(pending, shuttingDownError()));
      return;
    }
    submitMany(this.#deps, frame, this.#duplex.signal).then(
      (results) => this.#settle(pending, this.#answer(pending, results)),
      (error: unknown) => this.#settle(pending, this.#errorAnswer(pending, error)),
    );
    this.#updateFlow();
  }

  #answer(pending: Pending, results: SubmitResult[]): Buffer {
    const serverTime = toTimestamp(this.#deps.api.wallMs());
    return toBuffer(SubmitFrameResult, { frameId: pending.frameId, results, serverTime, error: undefined });
  }

  #errorAnswer(pending: Pending, error: unknown): Buffer {
    const serverTime = toTimestamp(this.#deps.api.wallMs());
    return toBuffer(SubmitFrameResult, {
      frameId: pending.frameId,
      results: [],
      serverTime,
      error: toItemStatus(this.#deps, error),
    });
  }

  /** Stores an answer, then sends all answers that are next in order. */
  #settle(pending: Pending, answer: Buffer): void {
    pending.answer = answer;
    while (this.#head < this.#pending.length) {
      const next = this.#pending[this.#head]!;
      if (next.answer === null) break;
      this.#head++;
      this.#pendingBytes -= next.bytes;
      if (!this.#duplex.sendBytes(next.answer)) this.#isWriteBlocked = true;
    }
    if (this.#head === this.#pending.length || this.#head > 1_000) {
      this.#pending = this.#pending.slice(this.#head);
      this.#head = 0;
    }
    this.#updateFlow();
    this.#endWhenDone();
  }

  #updateFlow(): void {
    const { submitFramesInFlightMax, submitBytesInFlightMax } = this.#deps.limits;
    const isFull =
      this.#isWriteBlocked ||
      this.#pending.length - this.#head >= submitFramesInFlightMax ||
      this.#pendingBytes >= submitBytesInFlightMax;
    if (isFull === this.#isPaused) return;
    this.#isPaused = isFull;
    if (isFull) this.#duplex.pause();
    else this.#duplex.resume();
  }

  #endWhenDone(): void {
    if (!this.#isEnding || this.#head < this.#pending.length) return;
    if (this.#deps.draining.aborted) this.#duplex.fail(shuttingDownError());
    else this.#duplex.end();
  }
}
