import {
  type FollowedEvent,
  type JobEvent,
  SubmitFrameResult,
} from '../../../../../proto/gen/gearmesh/v1/job.js';
import { toBuffer } from '../../../../../proto/gen/to-buffer.js';
import type { SubmitResult, Watch } from '../../../../cluster/node/contract/interface.js';
import { inDoubt } from '../../../../cluster/node/operations/in-doubt.js';
import { DISPOSITIONS } from '../../common/convert/convert.js';
import type { Deps } from '../../common/deps.js';
import { toItemStatus } from '../../common/errors.js';
import type { PacedWatcher } from '../../common/paced-watcher.js';
import type { ResponseStream } from '../transport/call.js';
import { type EventReceiver, jobEvents } from './follow.js';

/** Size at which a message of events is finished, bytes. The result of a frame waits for at most one such message. */
const MESSAGE_BYTES = 128 << 10;
const NO_RESULT = SubmitFrameResult.create();

/** A job that a stream follows, until its last event has been sent. */
interface Followed {
  readonly number: number;
  /** Unsent events, each encoded as a SubmitFrameResult. Concatenated, they are one such message. */
  readonly events: Buffer[];
  /** Size of `events`, bytes. */
  waitingBytes: number;
  /** True until the result of the job's frame has been sent. */
  isHeld: boolean;
  /** True if no further event is accepted. */
  isClosed: boolean;
  watch: Watch | null;
  watcher: PacedWatcher | null;
}

/**
 * The jobs that one SubmitStream follows. Each job has its own buffer, and the jobs take turns to fill the next message, so that
 * a job with much data neither delays the others nor causes gaps in their data.
 */
export class FollowedJobs {
  readonly #deps: Deps;
  readonly #out: ResponseStream<SubmitFrameResult>;
  readonly #onEmpty: () => void;
  readonly #all = new Map<number, Followed>();
  /** Jobs with events that may be sent, in the order of their turns. */
  readonly #ready = new Set<Followed>();
  /** True while a message is scheduled or being written. */
  #isBusy = false;

  /** @param onEmpty called when the last event of all jobs has been sent */
  constructor(deps: Deps, out: ResponseStream<SubmitFrameResult>, onEmpty: () => void) {
    this.#deps = deps;
    this.#out = out;
    this.#onEmpty = onEmpty;
    out.onEnd(() => {
      for (const number of this.#all.keys()) this.delete(number);
    });
  }

  get size(): number {
    return this.#all.size;
  }

  /** Starts to follow a job that this node has just accepted. Its events wait for `release`. */
  add(number: number, namespace: string, { jobId, disposition, revision }: SubmitResult): void {
    if (this.#out.isEnded) return;
    this.delete(number);
    const job: Followed = {
      number,
      events: [],
      waitingBytes: 0,
      isHeld: true,
      isClosed: false,
      watch: null,
      watcher: null,
    };
    this.#all.set(number, job);
    if (this.#all.size > this.#deps.limits.followedPerStreamMax) {
      this.#stop(job);
      return;
    }
    const receiver: EventReceiver = {
      send: (event) => this.#event(job, event),
      end: () => close(job),
      fail: (error) => this.#stop(job, error),
    };
    job.watcher = jobEvents(this.#deps, jobId, DISPOSITIONS[disposition], receiver, this.#out);
    this.#deps.api
      .watchJob(namespace, jobId, job.watcher, { consistency: 'eventual', minRevision: revision })
      .then(
        (watch) => {
          if (job.isClosed) watch.close();
          else job.watch = watch;
        },
        (error: unknown) => this.#stop(job, error),
      );
  }

  /** Lets the events of these jobs pass. */
  release(numbers: readonly number[]): void {
    for (const number of numbers) {
      const job = this.#all.get(number);
      if (job === undefined) continue;
      job.isHeld = false;
      this.#offer(job);
    }
  }

  /** Stops following a job, and discards its unsent events. */
  delete(number: number): void {
    const job = this.#all.get(number);
    if (job === undefined) return;
    close(job);
    this.#all.delete(number);
    this.#ready.delete(job);
    this.#out.flow.release(job.waitingBytes);
  }

  /** Sends all released events, without waiting for the client. */
  flush(): void {
    while (this.#ready.size > 0) this.#out.sendBytes(this.#nextMessage());
  }

  #event(job: Followed, event: JobEvent): void {
    if (this.#out.flow.backlogBytes >= this.#deps.limits.followedBytesPerStreamMax) this.#stop(job);
    else if (!job.isClosed) this.#push(job, { number: job.number, event, error: undefined });
  }

  /** Stops following a job before its end. Without an error, the client continues with WatchJob. */
  #stop(job: Followed, cause?: unknown): void {
    if (job.isClosed) return;
    const error = cause === undefined ? undefined : toItemStatus(this.#deps, inDoubt(cause));
    this.#push(job, { number: job.number, event: undefined, error });
    close(job);
  }

  /** Encodes at once, because the bytes of an event may be views that are valid only in this turn. */
  #push(job: Followed, event: FollowedEvent): void {
    const bytes = toBuffer(SubmitFrameResult, { ...NO_RESULT, events: [event] });
    job.events.push(bytes);
    job.waitingBytes += bytes.length;
    this.#out.flow.add(bytes.length);
    this.#offer(job);
  }

  #offer(job: Followed): void {
    if (job.isHeld || job.events.length === 0) return;
    this.#ready.add(job);
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.#deps.clock.atEndOfTurn(this.#send);
  }

  readonly #send = (): void => {
    if (this.#ready.size > 0) this.#out.sendBytes(this.#nextMessage(), this.#send);
    else this.#isBusy = false;
    if (this.#all.size === 0) this.#onEmpty();
  };

  #nextMessage(): Buffer {
    const parts: Buffer[] = [];
    let bytes = 0;
    for (const job of this.#ready) {
      const before = bytes;
      let count = 0;
      while (count < job.events.length && bytes < MESSAGE_BYTES) bytes += job.events[count++]!.length;
      for (const event of job.events.splice(0, count)) parts.push(event);
      job.waitingBytes -= bytes - before;
      this.#ready.delete(job);
      if (job.events.length > 0) this.#ready.add(job);
      else if (job.isClosed) this.#all.delete(job.number);
      if (bytes >= MESSAGE_BYTES) break;
    }
    this.#out.flow.release(bytes);
    return Buffer.concat(parts, bytes);
  }
}

function close(job: Followed): void {
  job.isClosed = true;
  job.watch?.close();
  job.watch = null;
  job.watcher?.close();
}
