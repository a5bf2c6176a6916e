import { advanceTo } from './apply.js';
import { followUp } from './commands/follow-up.js';
import { reviewGroup } from './groups/lifecycle.js';
import type { Restore } from './interface.js';
import { startWaiterGrace } from './jobs/waiters.js';
import { SINCE, SUPPORTED_LEVEL } from './levels.js';
import { removeIfDone } from './matching/classes.js';
import { functionsLimit } from './reserves.js';
import { numberBase, type State } from './state.js';
import type { Effects } from './types.js';
import { beginClose, releaseJobs } from './workers/sessions-end.js';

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
 * earlier ones. `wall`: the present time, which only a state from a backup needs.
 */
export function startNewCluster(state: State, members: Uint8Array, wall: number): void {
  if (state.restoredWall === 0) {
    const epoch = state.restoreEpoch + 1;
    if (epoch >= EPOCHS) throw new RangeError(`a cluster can be recovered ${EPOCHS - 1} times at most`);
    state.restoreEpoch = epoch;
    state.lastJob = numberBase(state.partition, epoch);
  } else {
    state.lastJob = Math.max(numberAt(Math.max(wall, state.wall + 1)), state.lastJob, state.lastToken);
  }
  state.lastToken = state.lastJob;
  endSessions(state);
  followUp(state);
  for (const node of state.nodes.all()) if (node.up) startWaiterGrace(state, node);
  state.nodes.clear();
  if (state.lostData?.ids === true) state.dedupe.refuseBefore(state.wall + 1);
  if (state.lostData?.access === true) state.access.lockDown();
  state.lostData = null;
  // The stores of the old cluster refuse the new one.
  if (state.level >= SINCE.followTime) state.lastBackupWall = state.lastFollowWall = 0;
  state.configuration = state.index;
  state.members = Buffer.from(members);
}

/**
 * The number from which a cluster that is restored at this time counts its log indexes, jobs and leases: the time in µs. A backup
 * does not know the clusters that were restored from it before, so only the time can order them. A cluster stays below the number
 * of any later restore, unless it uses more than a million numbers per second on average. The numbers of the restore epochs are
 * below 2^48, which is a time in 1978.
 */
function numberAt(wall: number): number {
  return Math.floor(wall) * 1000;
}

/** As `startNewCluster`, for a state from a backup: see `Core.startRestoredCluster`. */
export function startRestoredCluster(state: State, { wall, members, access }: Restore): void {
  const index = numberAt(wall);
  if (wall <= state.wall || index <= state.index || !Number.isSafeInteger(index)) {
    throw new RangeError(
      `the clock of this machine is wrong: the backup is from ${new Date(state.wall).toISOString()}`,
    );
  }
  // The index is the later time in a restored state that has never run. Its age up to that restore is already counted.
  const ageUs = index - Math.max(numberAt(state.wall), state.index);
  advanceTo(state, index);
  state.level = SUPPORTED_LEVEL;
  letTimePass(state, ageUs);
  state.restoredWall = Number.POSITIVE_INFINITY;
  startNewCluster(state, members, wall);
  if (access === 'drop') state.access.dropTokens();
  else if (access !== 'keep') state.access.replaceBy(access);
  pauseAll(state);
}

/**
 * Lets snoozes, backoff, pauses of keys and unique windows end at their original times. The time does not count as idle time of open
 * groups, because their producers had no cluster to submit to.
 */
function letTimePass(state: State, us: number): void {
  state.elapsedUs += us;
  for (const group of state.groups.rows.after(0)) {
    if (!group.isOpen) continue;
    state.groups.rows.touch(group);
    group.activeUs += us;
    reviewGroup(state, group);
  }
}

/** Pauses all functions, including those that only a schedule names, and stops the retention of their ended jobs. */
function pauseAll(state: State): void {
  const { functions } = state;
  for (const { content } of state.schedules.all()) {
    if (
      functions.find(content.namespace, content.function) === null &&
      functionsLimit(state, content.namespace) === null
    ) {
      functions.create(content.namespace, content.function);
    }
  }
  for (const fn of functions.all()) {
    state.pages.touch(fn.page);
    fn.keepsEnded = true;
    if (fn.paused) continue;
    fn.paused = true;
    fn.pausedByRestore = true;
  }
}

/** Closes all sessions. They are all marked as closing first, so that a released job is not assigned to another session. */
export function endSessions(state: State): void {
  state.effects = NO_EFFECTS;
  state.stepsLeft = Number.POSITIVE_INFINITY;
  const sessions = Array.from(state.sessions.all());
  for (const session of sessions) beginClose(state, session);
  for (const session of sessions) {
    // After damage, a session that was already closing may have lost all its jobs.
    if (!releaseJobs(state, session, false)) removeIfDone(state, session);
  }
}
