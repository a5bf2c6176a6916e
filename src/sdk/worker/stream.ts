import type { ServeFrame, Welcome, WorkFrame } from '../../../proto/gen/gearmesh/v1/worker.js';
import { doubledMs } from '../../shared/common/doubling.js';
import { GearmeshError } from '../../shared/model/errors.js';
import { fromDuration } from '../../shared/model/jobs/convert.js';
import { type CallStatus, errorOfCall } from '../client/connection/status.js';
import type { Stream } from '../client/connection/stream.js';
import { separateLargePayloads } from './own-bytes.js';
import { emptyFrame } from './send-queue.js';

/**
 * Time within which a node must send its welcome, milliseconds. The time is split into two checks, and only the second one ends
 * the stream. A single timer is not enough: after a handler has blocked the event loop, the timer may fire while a received
 * welcome is still unread.
 */
const WELCOME_MS_MAX = 5_000;
/** The time for the welcome doubles after each stream that missed it, up to this factor, because the cluster may be slow. */
const WELCOME_FACTOR_MAX = 8;
/** Bytes between two checks that show a frame on its way. The pings and reports of fitness on the same connection have fewer. */
const ARRIVING_BYTES = 2_048;
/** Number of heartbeat intervals without data after which the stream is considered broken. */
const SILENT_INTERVALS = 3;
/** Default heartbeat interval, milliseconds. */
const HEARTBEAT_MS = 5_000;

export interface StreamEvents {
  welcome(welcome: Welcome): void;
  /** Called for every frame. For the first frame, it is called after `welcome`. */
  frame(frame: ServeFrame): void;
  /** The stream has room again. */
  drain(): void;
  /** Called once, as the last event. Null: the node ended the stream without an error. */
  ended(error: GearmeshError | null): void;
}

/**
 * A Work stream, with heartbeats in both directions.
 *
 *   greeting --welcome--> open --end, error, silence, or `leave`--> ended
 */
export class WorkStream {
  readonly #call: Stream<WorkFrame>;
  readonly #events: StreamEvents;
  /** True if the stream has ended because its node was silent. */
  hasTimedOut = false;
  /** Total of the connection at the last check. */
  #liveBytes: number;
  #isEnded = false;
  #blocked = false;
  #receivedAt = performance.now();
  /** True if a frame was sent since the last check, so that no heartbeat is needed. */
  #sent = false;
  #timer: NodeJS.Timeout;
  /** Time of the next check for silence, by `performance.now()`. */
  #nextCheckAt = Number.POSITIVE_INFINITY;
  /** True if the node was silent at the last check. */
  #wasSilent = false;

  /** @param missedWelcomes number of streams that have timed out since the last welcome */
  constructor(call: Stream<WorkFrame>, hello: WorkFrame, missedWelcomes: number, events: StreamEvents) {
    this.#events = events;
    this.#liveBytes = call.liveBytes();
    this.#call = call;
    this.#timer = setInterval(
      () => this.#checkSilence(!this.#checkArrivals(), 'the node did not open the session in time'),
      doubledMs(WELCOME_MS_MAX, missedWelcomes, WELCOME_MS_MAX * WELCOME_FACTOR_MAX) / 2,
    );
    call.on('data', (frame: ServeFrame) => {
      if (this.#isEnded) return;
      this.#receivedAt = performance.now();
      this.#wasSilent = false;
      if (frame.welcome !== undefined) {
        this.#startHeartbeats(fromDuration(frame.welcome.heartbeatInterval) || HEARTBEAT_MS);
        events.welcome(frame.welcome);
      }
      separateLargePayloads(frame.assignments);
      if (!this.#isEnded) events.frame(frame);
    });
    call.on('drain', () => {
      this.#blocked = false;
      if (!this.#isEnded) events.drain();
    });
    call.on('status', (status: CallStatus) => this.#end(status.code === 0 ? null : errorOfCall(status)));
    this.send(hello);
  }

  get isNodeFit(): boolean {
    return this.#call.monitor.isStillFit;
  }

  get blocked(): boolean {
    return this.#blocked;
  }

  /**
   * Time of the last received data, by `performance.now()`. An overdue heartbeat timer shows that the event loop was blocked, so
   * newer frames may still be unread. The time by which the timer is overdue is therefore added.
   */
  get receivedAt(): number {
    return this.#receivedAt + Math.max(0, performance.now() - this.#nextCheckAt);
  }

  send(frame: WorkFrame): void {
    if (this.#isEnded) return;
    this.#sent = true;
    this.#blocked = !this.#call.write(frame);
  }

  /** Closes the stream after sending all frames, and calls `ended` at once. */
  leave(error: GearmeshError | null): void {
    if (this.#isEnded) return;
    this.#call.end();
    this.#end(error);
  }

  #startHeartbeats(everyMs: number): void {
    clearInterval(this.#timer);
    // The timer fires twice per heartbeat interval, so that a late timer does not delay the heartbeat too much.
    const checkMs = everyMs / 2;
    this.#nextCheckAt = performance.now() + checkMs;
    this.#timer = setInterval(() => {
      const isArriving = this.#checkArrivals();
      // The node waits for the acknowledgement of a long frame only while it gets signs of life.
      if (!this.#sent || (isArriving && !this.#blocked)) this.send(emptyFrame());
      this.#sent = false;
      const now = performance.now();
      if (isArriving) this.#receivedAt = Math.max(this.#receivedAt, now - checkMs);
      this.#nextCheckAt = now + checkMs;
      this.#checkSilence(
        now - this.#receivedAt > SILENT_INTERVALS * everyMs,
        'no data from the node for three heartbeat intervals',
      );
    }, checkMs);
  }

  /** Returns true if data has arrived since the last call, even if it completes no frame. */
  #checkArrivals(): boolean {
    const before = this.#liveBytes;
    this.#liveBytes = this.#call.liveBytes();
    return this.#liveBytes - before >= ARRIVING_BYTES;
  }

  /**
   * Ends the stream if the node was silent at two successive checks. One check is not enough: after a blocked event loop,
   * received data may still be unread.
   */
  #checkSilence(silent: boolean, why: string): void {
    if (silent && this.#wasSilent) this.#timeout(why);
    this.#wasSilent = silent;
  }

  #timeout(why: string): void {
    this.hasTimedOut = true;
    this.#call.cancel();
    this.#end(new GearmeshError('UNAVAILABLE', 'CONNECTION_LOST', why, { outcome: 'UNKNOWN' }));
  }

  #end(error: GearmeshError | null): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    clearInterval(this.#timer);
    this.#events.ended(error);
  }
}
