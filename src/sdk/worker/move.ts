/** Prepares the next stream of a worker while its present one still works, so that a slow handshake does not use up the grace period. */
import { WorkerServiceService, type WorkFrame } from '../../../proto/gen/gearmesh/v1/worker.js';
import { backoffMs, delay } from '../client/connection/backoff.js';
import type { EndpointPool, Opened } from '../client/connection/endpoints.js';
import { TICK_MS, type Waiting } from '../client/connection/monitor.js';
import { type CallStatus, errorOfCall, isRetryable } from '../client/connection/status.js';
import type { Stream } from '../client/connection/stream.js';

/** Connection group of the stream of a worker. See `EndpointPool`. */
export const WORK_GROUP = 0;
/** Longest pause after a node has rejected the next stream, milliseconds. */
const REJECTED_MS_MAX = 8_000;

/** A Work call on which nothing has been sent. */
export interface NextStream {
  readonly opened: Opened;
  readonly call: Stream<WorkFrame>;
}

export interface Move {
  /** Endpoint of the present stream. */
  readonly from: number;
  /** Endpoints to try first. */
  readonly proposed: readonly number[];
  /** True: an open connection to the first of them is used without a search. */
  readonly trustsProposal: boolean;
  readonly isWaiting: Waiting;
  /** Aborted when the present stream has ended. */
  readonly signal: AbortSignal;
  /**
   * True if the worker should leave even though every endpoint has refused a connection. `isSure` is false while
   * further connections to a single address may still lead to another node.
   */
  mayLeave(isSure: boolean): boolean;
  /** Ends the present stream. Null: the next one is opened as after a lost connection. */
  leave(next: NextStream | null): void;
}

/** Calls `move.leave` once there is a next stream, unless the signal is aborted first. Never rejects. */
export async function connectFirst(pool: EndpointPool, move: Move): Promise<void> {
  const { from, proposed, signal } = move;
  const goal = { isUrgent: false, isDecided: true, proposed };
  const search = pool.search(WORK_GROUP);
  search.restart();
  let rejections = 0;
  // The first polls are frequent, because a stopping node waits for its workers.
  for (let pollMs = 1; !signal.aborted && !pool.closed; pollMs = Math.min(TICK_MS, 1.25 * pollMs)) {
    const trusted = move.trustsProposal ? pool.connected(proposed[0]!, WORK_GROUP) : null;
    const found = trusted === null ? pool.replace(from, WORK_GROUP, goal) : -1;
    const opened = found < 0 ? trusted : pool.connected(found, WORK_GROUP);
    if (opened === null) {
      if (found < 0 && search.isExhausted && move.mayLeave(!search.hasBalancedTry)) return move.leave(null);
      await delay(pollMs, signal);
      continue;
    }
    const call = opened.link.duplex(opened.client, WorkerServiceService.work, move.isWaiting);
    let ending = undefined as CallStatus | undefined;
    await new Promise<void>((resolve) => {
      call.once('status', (status: CallStatus) => {
        ending = status;
        resolve();
      });
      if (call.isOpening) call.once('open', resolve);
      else resolve();
    });
    if (signal.aborted) return call.cancel();
    if (ending === undefined) return move.leave({ opened, call });
    // The usual way to connect renews a credential, and reports a refusal.
    if (!isRetryable(errorOfCall(ending))) return move.leave(null);
    await delay(backoffMs(4 + ++rejections, 0, REJECTED_MS_MAX), signal);
  }
}
