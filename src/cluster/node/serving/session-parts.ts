import type { Clock } from '../../../shared/base/time/clock.js';
import { GearmeshError } from '../../state/errors.js';
import type { Core } from '../../state/interface.js';
import type { Outcome } from '../../state/types.js';
import type { BlobReferences } from '../blobs/references.js';
import type { SessionPort } from '../contract/interface.js';
import type { NodeObserver } from '../contract/options.js';
import type { MemoryRoom } from '../known/memory-room.js';
import type { StuckSlots } from '../known/stuck-slots.js';
import type { ProposalQueue } from '../proposals/proposal-queue.js';
import type { LiveData } from './live-data.js';
import type { Undelivered } from './undelivered.js';

export interface SessionsParts {
  readonly core: Core;
  readonly clock: Clock;
  readonly proposals: ProposalQueue;
  readonly liveData: LiveData;
  readonly undelivered: Undelivered;
  readonly observer: NodeObserver;
  readonly memory: MemoryRoom;
  readonly stuck: Pick<StuckSlots, 'set'>;
  readonly blobs: BlobReferences;
  /** See `ElapsedClock`. */
  readonly stallMs: number;
}

/** True if this accepted outcome ended its job, or if the job no longer exists. */
export function hasEnded(core: Core, outcome: Outcome): boolean {
  if (outcome.kind === 'complete') return true;
  const state = core.stateOf(outcome.seq);
  return state === null || state === 'failed' || state === 'cancelled' || state === 'expired';
}

/** A session at the moment when it is opened or attached. */
export interface SessionStart {
  readonly id: number;
  readonly epoch: number;
  readonly secret: Uint8Array;
  readonly namespace: string;
  readonly port: SessionPort;
  readonly lostTokens: readonly number[];
  readonly heldTokens: readonly number[];
  readonly credit: number;
}

/** The error for a connection that ends while its session continues: the worker keeps its jobs and can resume. */
export function sessionContinues(why: string): GearmeshError {
  return new GearmeshError('NO_LEADER', { message: `${why}: resume the session at any node` });
}

/** End of the run timeout or of a lease of fixed duration, whichever is earlier, in wall ms; 0 if the job has neither. */
export function deadlineOf(job: { runTimeoutMs: number; startedWall: number }, leaseEndWall = 0): number {
  if (job.runTimeoutMs <= 0) return leaseEndWall;
  const timeoutWall = job.startedWall + job.runTimeoutMs;
  return leaseEndWall > 0 ? Math.min(leaseEndWall, timeoutWall) : timeoutWall;
}
