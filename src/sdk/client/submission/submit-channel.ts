import {
  type FollowedEvent,
  JobEventKind,
  type SubmitFrame,
  type SubmitFrameResult,
} from '../../../../proto/gen/gearmesh/v1/job.js';
import type { GearmeshError } from '../../../shared/model/errors.js';
import type { Opened } from '../connection/endpoints.js';
import { type CallStatus, endedEarlyError, errorOfCall, errorOfStatus } from '../connection/status.js';
import type { Stream } from '../connection/stream.js';
import type { Follower } from './pending-jobs.js';
import { SUBMIT_STREAM } from './submit-method.js';

export interface ChannelListener {
  result(result: SubmitFrameResult): void;
  /** True while a frame has no result. */
  isWaiting(): boolean;
  /** The stream has room again. */
  drain(): void;
  /** Null: the node has ended the stream without an error. */
  ended(error: GearmeshError | null): void;
}

/** One SubmitStream: passes the results of frames to its submitter, and the events of followed jobs to their runs. */
export class SubmitChannel {
  readonly opened: Opened;
  /** True after the first result. */
  hasAnswered = false;
  /** True while the stream's buffer is full. */
  isBlocked = false;
  readonly #stream: Stream<SubmitFrame>;
  readonly #followers = new Map<number, Follower>();
  /** Null once the submitter has left the stream. */
  #listener: ChannelListener | null;
  /** Numbers for the next frame with `unfollow`. */
  readonly #unfollowed: number[] = [];
  #ending: 'end' | 'cancel' = 'end';
  #isEnded = false;

  constructor(opened: Opened, listener: ChannelListener) {
    this.opened = opened;
    this.#listener = listener;
    this.#stream = opened.link.duplex(
      opened.client,
      SUBMIT_STREAM,
      () => this.#followers.size > 0 || this.#listener?.isWaiting() === true,
    );
    this.#stream.on('data', (result: SubmitFrameResult) => {
      for (const event of result.events) this.#deliver(event);
      if (result.events.length > 0) return;
      this.hasAnswered = true;
      this.#stream.monitor.answered();
      this.#listener?.result(result);
    });
    this.#stream.on('drain', () => {
      this.isBlocked = false;
      this.#listener?.drain();
    });
    this.#stream.on('status', (status: CallStatus) => {
      const error = status.code === 0 ? null : errorOfCall(status);
      this.#isEnded = true;
      this.#listener?.ended(error);
      this.#detachAll(error ?? endedEarlyError());
    });
  }

  send(frame: SubmitFrame): void {
    this.#stream.monitor.wake(frame.jobs.reduce((bytes, job) => bytes + job.payload.length, 0));
    this.isBlocked = !this.#stream.write(frame);
  }

  /** Passes the events of an accepted job to its run. */
  follow(number: number, follower: Follower): void {
    this.#followers.set(number, follower);
    follower.attached(() => {
      if (this.#followers.delete(number)) this.unfollow(number);
    });
  }

  /** Lets the node stop following a job, at the end of this turn. */
  unfollow(number: number): void {
    if (this.#unfollowed.push(number) === 1) setImmediate(() => this.#sendUnfollowed());
    this.#endIfUnused();
  }

  /**
   * Stops the reports to the submitter. The stream stays open until its followed jobs have ended. `how` is the way in which it then
   * ends: `cancel` also withdraws the unanswered frames.
   */
  leave(how: 'end' | 'cancel'): void {
    this.#listener = null;
    this.#ending = how;
    this.#endIfUnused();
  }

  /** Cancels the stream at once. The runs of its jobs continue with WatchJob. */
  cancel(): void {
    this.#listener = null;
    this.#isEnded = true;
    this.#stream.cancel();
  }

  #sendUnfollowed(): void {
    const unfollow = this.#unfollowed.splice(0);
    if (this.#isEnded || unfollow.length === 0) return;
    this.send({
      frameId: 0,
      namespace: '',
      jobs: [],
      allOrNothing: false,
      keepOrder: true,
      follow: [],
      unfollow,
    });
  }

  #endIfUnused(): void {
    if (this.#listener !== null || this.#followers.size > 0 || this.#isEnded) return;
    if (this.#ending === 'cancel') {
      this.cancel();
      return;
    }
    this.#sendUnfollowed();
    this.#isEnded = true;
    this.#stream.end();
  }

  #deliver({ number, event, error }: FollowedEvent): void {
    const follower = this.#followers.get(number);
    if (follower === undefined) {
      // The job was abandoned before its result arrived. The node would keep the stream open until the job ends.
      if (this.#isEnded) this.cancel();
      return;
    }
    if (event === undefined || event.kind === JobEventKind.ENDED) {
      this.#followers.delete(number);
      this.#endIfUnused();
    }
    if (event === undefined) {
      follower.detached(this.opened, error === undefined ? null : errorOfStatus(error));
      return;
    }
    // The bytes are views of a message with the events of other jobs, which would stay in memory with them.
    if (event.result.length > 0) event.result = Buffer.from(event.result);
    if (event.data.length > 0) event.data = event.data.map((chunk) => Buffer.from(chunk));
    follower.event(event);
  }

  #detachAll(error: GearmeshError): void {
    const followers = [...this.#followers.values()];
    this.#followers.clear();
    for (const follower of followers) follower.detached(this.opened, error);
  }
}
