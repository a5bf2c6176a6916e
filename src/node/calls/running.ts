import type { RunningEngine } from '../engine/running.js';
import type { LeasePolls } from './lease-polls.js';
import type { QueueBoard } from './queue-board.js';

/** The parts of a node that exist while it runs as a member of a cluster: the engine, the lease polls and the queue counters. */
export interface Running extends RunningEngine {
  readonly polls: LeasePolls;
  readonly queues: QueueBoard;
}
