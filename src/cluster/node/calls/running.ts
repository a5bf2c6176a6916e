import type { RunningEngine } from '../engine/running.js';
import type { LeasePolls } from './lease-polls.js';
import type { QueueBoard } from './queue-board.js';
import type { RecentPollers } from './recent-pollers.js';

/** The parts of a node that exist while it runs as a member of a cluster: the engine, the lease polls and the queue counters. */
export interface Running extends RunningEngine {
  readonly polls: LeasePolls;
  readonly pollers: RecentPollers;
  readonly queues: QueueBoard;
}

/** True if calls may use the state. A state that is partly replayed or restored may contain revoked tokens. */
export function hasState({ booted, engine }: Running): boolean {
  return !engine.installing && booted.core.appliedIndex >= booted.servesFrom;
}
