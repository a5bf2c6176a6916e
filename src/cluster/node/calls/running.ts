import { SERVED_LEVEL } from '../../state/levels.js';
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

/** The feature level; 0 while the state is partly replayed or restored, when it may contain revoked tokens. */
export function loadedLevel(running: Running | null): number {
  if (running === null || running.engine.installing) return 0;
  const { core, servesFrom } = running.booted;
  return core.appliedIndex < servesFrom ? 0 : core.level;
}

/** True if calls may use the state. */
export function hasState(running: Running): boolean {
  return loadedLevel(running) >= SERVED_LEVEL;
}
