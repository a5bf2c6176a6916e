/**
 * During an upgrade, replicas with different versions must stay equal. The *feature level* in the replicated state therefore alone
 * determines the format of that state and the behaviour of `apply`. A released level never changes: new behaviour gets an entry in
 * `SINCE` with the next level, and a condition on `state.level`.
 *
 * Up to `SERVED_LEVEL`, `SINCE` has only what old logs and files need. Each such rule is part of the stored format, and stays for ever.
 */

/** Release 0.1.0. */
export const FIRST_LEVEL = 1;

/** Level of the previous release. A node replays the log at lower levels and raises the level, but serves no call. */
export const SERVED_LEVEL = 10;

/** Highest feature level that this version supports. It is open until the next release. */
export const SUPPORTED_LEVEL = 11;

const BEHAVIOURS = {
  /** Above `retainedJobsMax`, the function with the most ended jobs loses its oldest one. Before: the oldest of all. */
  evictionFromLargest: 2,
  /** A change of settings is refused if `initialBackoffMs` would exceed `maxBackoffMs`. */
  backoffSettingsChecked: 2,
  /** A purge closes its queue until the waiting jobs are removed. */
  purgeClosesQueue: 2,

  // Level 4 is that of release 0.2.0.
  /**
   * The commands `zone`, `scheduleSet` and `scheduleAct`, the extras of a schedule, and the pages `zones/N` and `schedule-totals`. Jobs
   * carry the id of their schedule, and a firing takes several steps of an entry.
   */
  scheduleTimings: 4,

  // Level 5 is that of release 0.3.0.
  /**
   * The commands `changeJobs`, `updateJob`, `acknowledgeJob` and `failuresDelivered`. A retry keeps the history and the checkpoint.
   * Functions count their evicted failed jobs.
   */
  jobRepairs: 5,
  /** The command `queueDefaults`. Retry policies store their fallbacks. */
  queueDefaults: 5,
  /**
   * Groups, conditions and rules for unique keys: the relations of a submission, the commands of groups, the ties of cohorts, two
   * counters in `meta`, and the pages `groups/N`, `predecessors/N` and `windows/N`.
   */
  relations: 5,
  /** A superseded job cannot be retried. */
  supersededIsFinal: 5,
  /** A failed job that stops its key is not evicted (`FLAG_SPARED`), and neither limits nor its unique key prevent its retry. */
  keyStopperSpared: 5,
  /** A submission does not join a job that a running purge selects. */
  purgeBeforeJoin: 5,
  /** Of several due times, a schedule with a unique key or the overlap policy `skip` fires the newest, not the oldest. */
  newestDueTimeFires: 5,
  /** A repetition may have another traceparent, but no other options (`repetition.ts`). This changes flags of jobs, and digests. */
  repetitionComparesOptions: 5,
  /** A new cron expression whose minute field begins with `*` ignores the policies for gaps and folds. */
  anyMinuteIgnoresClockChanges: 5,
  /** The backoff keeps growing after attempt 64. */
  unboundedBackoff: 5,
  /** A job that is cancelled between two attempts has the error CANCELLED, not that of its last attempt. */
  cancellationReplacesError: 5,
  /** The commands `noteBackup` and `resumeRestored`, two times in `meta`, and the flag `pausedByRestore` of functions. */
  backupTimes: 5,
  /** Nodes store the history of their log, by which they recognise an old copy of a disk. */
  logHistory: 5,

  // Level 6 is that of release 0.4.0.
  /** A released attempt does not count in the total `started`: functions store `startsUndone`. */
  releaseUndoesStart: 6,
  /** A job that started for a Gearman worker, but did not reach it, returns to its place and costs no attempt. */
  undeliveredJobReturns: 6,
  /** The tombstone of a job has a digest of its namespace, which conditions check. The command `scheduleWithin`. */
  scopeChecks: 6,
  /** The command `noteFollow`, and its time in `meta`. A restore forgets the recorded backups, and adds their age to the elapsed time. */
  followTime: 6,
  /** The conditions `each` and `undo`, the command `groupWindDown`, and the roles in ties and groups (`groups/roles.ts`). */
  workflowRoles: 6,
  /** A retry blocks the jobs again that the failure had released. */
  retryBlocksAgain: 6,
  /** `changeJobs` retries jobs in backoff. */
  retryInBackoff: 6,
  /** A member joins, and is superseded by, only jobs of its group. */
  joinsWithinGroup: 6,
  /** New content of a waiting job does not inherit the options and conditions that could keep it from running. */
  replacementTakesOptions: 6,

  // Level 7 is that of release 0.5.0.
  /** A member can join a job outside its group, which becomes a guest: the pages `guests/N`. */
  guests: 7,
  /** The command `returnUnacknowledged`. The state times acknowledgements only after a detach, and histories show lost deliveries. */
  nodeTimesDeliveries: 7,
  /** A namespace that uses little of a common limit may exceed it (`reserves.ts`). */
  namespaceReserves: 7,
  /** Snapshots can have spill files as packs. */
  spillFilesAsPacks: 7,
  /** Long purges are paced. */
  pacedPurges: 7,
  /** An open gate has a timer for the expiry of its starts. */
  openGateTimer: 7,
  /** A journal can have blobs, and `extendJournal` replaces `recordStep`. */
  longSteps: 7,
  /**
   * Children of steps: no bulk retry after their parent has continued, and no bulk deletion while it is unfinished. Their ended groups
   * do not count for `groupsMax`. The successors of a failed or cancelled parent wait for them.
   */
  protectedChildren: 7,

  // Level 8 is that of release 0.6.0.
  /** A restart keeps each signal that has ended no wait. The end of a job logs what is unread, and that takes no room from steps. */
  unreadMessages: 8,
  /** A failed group of children becomes an ordinary group if its parent succeeds or is deleted without a further step. */
  freedChildren: 8,
  /** A job that is released with `IN_PLACE_REASON` returns to its place. */
  releaseInPlace: 8,

  // Level 9 is that of release 0.7.0.
  /** Failed jobs are evicted only if they alone exceed a limit, and old results before fresh ones. `meta` counts the evictions. */
  failedEvictedLast: 9,
  /** Within a priority, a session with several slots first gets a function of which it holds no job. */
  absentFunctionFirst: 9,
  /** The start of a job that returns to its place does not count for rate limits. `meta` has `limitsChangedUs`. */
  returnedStartsFree: 9,
  /** The command `leaseReturn`. A repeated long poll starts a new epoch, and the jobs of a withdrawn one return to their places. */
  unsentJobsReturn: 9,

  // Level 10 is that of release 0.8.0.
  /** A segment of the log names its disk, and shows when the log continues in the next one. */
  markedSegments: 10,
  /** The history of the log has the last applied index of each term. */
  termEnds: 10,
  /** The command `declareDefaults`, the defaults `retryForMs` and `atMostOnce`, and `FunctionSpec.atMostOnce`. */
  declaredDefaults: 10,
  /** Gearman jobs have the backoff of the cluster, and so has a job that keeps losing its workers. */
  noTightRetries: 10,
  /** Eviction protects only failed jobs that need attention, and their files. Functions store their latest evicted result. */
  attentionEvictedLast: 10,
  /** The command `requestErasure`, and its index and time in `meta`. */
  erasure: 10,
  /** The windows of imports have a mark, and `windowsMax` limits them apart from the others. */
  importWindows: 10,

  /** A job that needs attention is never evicted. It counts for the limits of its function instead, which cannot be dropped. */
  failuresStay: 11,
  /** The retention of a job's result, and a declared retention, never shorten that of a failure. */
  failuresKeepRetention: 11,
  /** A job that has become at most once after an attempt fails instead of starting again. */
  noSecondStart: 11,
  /** Keys and unique keys show whether a job was overtaken. A bulk retry skips it, and a move keeps the order of a key. */
  overtakenJobs: 11,
  /** `pauseAll` also pauses the functions that are created later: `meta` has the paused namespaces. */
  pausedNamespaces: 11,
  /** A cancelled step with an undo ends only when its turn has come, so that the undo does not overtake the work that it reverses. */
  undoAwaitsTurn: 11,
  /** `FunctionSpec.policy`, which jobs store. A value of a submission holds even if it equals the declared one. */
  workerPolicies: 11,
  /** Submissions with a turn, and the windows that hold the progress of their imports. */
  importTurns: 11,
  /** Functions store which of their jobs were evicted. */
  evictedTimes: 11,
  /** The ties of children and of fan-outs have the keys of their ancestors. */
  ancestorKeys: 11,
  /** The default `onFailure`. */
  failureHandlers: 11,
  /** An ended job that changes its list stores the order of its end. The pages `dropped-ends/N`. */
  endFeed: 11,
  /** The command `recordSetUp`. */
  setUps: 11,
  /** The command `setQuota`, and the pages `quotas/N`. */
  quotas: 11,
  /** A job goes to a waiting session whose worker has not failed it, if there is one. A last attempt waits for a busy one. */
  retryElsewhere: 11,
  /** The commands `setDrain`, `sessionOpenAt` and `leaseAt`, the hosts of sessions, and the pages `drains/N`. */
  workerDrains: 11,
  /** Sessions have a streak of outcomes, and one that keeps failing rests. */
  workerRests: 11,
};

/** The first level with each behaviour. `INTRODUCED` in settings.ts has the levels of the settings. */
export const SINCE: Readonly<typeof BEHAVIOURS> = BEHAVIOURS;

/** Why a node serves no call at this level of its state, where 0 stands for no state; null if the level is not the reason. */
export function levelObstacle(level: number): string | null {
  if (level === 0 || level >= SERVED_LEVEL) return null;
  return (
    `the cluster uses feature level ${level}, and this node serves from level ${SERVED_LEVEL} on: start a majority of the nodes ` +
    'with this version, or remove feature-level-max and run gearmesh cluster upgrade at a node that still serves'
  );
}
