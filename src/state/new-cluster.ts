import { startWaiterGrace } from './jobs/waiters.js';
import { beginClose, releaseJobs } from './sessions-end.js';
import { numberBase, type State } from './state.js';
import type { Effects } from './types.js';

/** Number of restore epochs that the numbers of jobs and leases can represent. */
const EPOCHS = 256;

/** Ignores all effects, for an apply that concerns no client and no worker. */
export const NO_EFFECTS: Effects = {
  batchStart: () => false,
  batchEnd: () => {},
  batchSkipped: () => {},
  submitted: () => {},
  outcome: () => {},
  command: () => {},
  assigned: () => {},
  leaseLost: () => {},
  cancelRequested: () => {},
  job: () => {},
  sessionDetached: () => {},
  sessionClosed: () => {},
  nodeUp: () => {},
  nodeRetired: () => {},
  blobTaken: () => {},
  blobReleased: () => {},
};

/**
 * Turns the state into that of a new cluster, starting at the current log index. Removes the sessions and nodes of the old
 * cluster. Running jobs are queued again, and the lost attempt does not count. New jobs and leases get higher numbers than all
 * earlier ones.
 */
export function startNewCluster(state: State, members: Uint8Array): void {
  const epoch = state.restoreEpoch + 1;
  if (epoch >= EPOCHS) throw new RangeError(`a cluster can be recovered ${EPOCHS - 1} times at most`);
  endSessions(state);
  for (const node of state.nodes.all()) if (node.up) startWaiterGrace(state, node);
  state.nodes.clear();
  if (state.lostData?.ids === true) state.dedupe.refuseBefore(state.wall + 1);
  if (state.lostData?.access === true) state.access.lockDown();
  state.lostData = null;
  state.restoreEpoch = epoch;
  state.lastJob = numberBase(state.partition, epoch);
  state.lastToken = state.lastJob;
  state.configuration = state.index;
  state.members = Buffer.from(members);
}

/** Closes all sessions. They are all marked as closing first, so that a released job is not assigned to another session. */
export function endSessions(state: State): void {
  state.effects = NO_EFFECTS;
  state.stepsLeft = Number.POSITIVE_INFINITY;
  const sessions = Array.from(state.sessions.all());
  for (const session of sessions) beginClose(state, session);
  for (const session of sessions) if (!session.removed) releaseJobs(state, session, false);
}
