/**
 * The feature level is part of the replicated state. It alone determines the format of that state and the behaviour of `apply`,
 * independent of the program's version, so that replicas with different versions stay equal. A released level never changes: new
 * behaviour needs the next level and a condition on `state.level`.
 *
 * - 1: release 0.1.0.
 * - 2:
 *   - The settings `attemptsKept` and `retainedBytesMax`.
 *   - The command `dropUnused`, and the command `leaseWithin` for long polls with a limit in bytes.
 *   - Above `retainedJobsMax`, the function with the most ended jobs loses its oldest one. Level 1 deletes the oldest of all.
 *   - A change of settings is refused if `initialBackoffMs` would exceed `maxBackoffMs`.
 *   - A purge closes its queue until the waiting jobs are removed.
 * - 3: the commands `actor` and `access`, with the pages `enforced`, `tokens/N`, `grants/N`, `audit/N` and `audit-end`.
 * - 4, release 0.2.0:
 *   - Keys and limits: the commands `queueFlow` and `keyFlow`, the key of a submission, the outcome `pausesKey`, the setting
 *     `keysMax`, and the pages `cohorts/N` and `keys/N`.
 *   - Timings of schedules: the commands `zone`, `scheduleSet` and `scheduleAct`, the extras in the record of a schedule, and the
 *     pages `zones/N` and `schedule-totals`. Jobs carry the id of their schedule, and a firing takes several steps of an entry.
 * - 5, release 0.3.0:
 *   - The commands `changeJobs`, `updateJob`, `acknowledgeJob`, `failuresDelivered`, `appendLog`, `saveCheckpoint` and
 *     `queueDefaults`, the outcome `snooze`, and the stack of an error. Pages of jobs can end with attachments.
 *   - Retry policies store their fallbacks. Functions store their defaults, and count their evicted failed jobs.
 *   - Groups, conditions and rules for unique keys: the relations of a submission, the commands `groupCreate`, `groupClose`,
 *     `groupCancel` and `groupDelete`, the ties of cohorts, four settings, two counters in `meta`, and the pages `groups/N`,
 *     `predecessors/N` and `windows/N`.
 *   - A retry keeps the history and the checkpoint, and removes the extras of a job that no longer needs them.
 *   - A failed job that stops its key can be retried despite limits on jobs, and despite a live job with its unique key.
 *     `retainedJobsMax` and `retainedBytesMax` do not delete it (`FLAG_SPARED`).
 *   - A submission does not join a job that a running purge selects.
 *   - Of several due times, a schedule with a unique key or the overlap policy `skip` fires the newest, not the oldest.
 *   - A repetition of a submission, or of the creation or update of a schedule, may have another traceparent, but no other
 *     options (`repetition.ts`). This changes the flags of jobs, and the digests in tombstones and in the extras of schedules.
 *   - A new cron expression whose minute field begins with `*` ignores the policies for gaps and folds.
 *   - Sets of schedules: the command `scheduleApply`, and the set and name in the record of a schedule.
 *   - The backoff keeps growing after attempt 64.
 *   - A job that is cancelled between two attempts has the error CANCELLED, not that of its last attempt.
 *   - Backups: the commands `noteBackup` and `resumeRestored`, two times in `meta`, and the flag `pausedByRestore` of functions.
 *   - The commands `reserveAhead`, `returnAhead` and `passReserved`, and `FLAG_AHEAD` of jobs.
 * - 6, release 0.4.0:
 *   - A released attempt does not count in the total `started`: functions store `startsUndone`.
 *   - A job that started for a Gearman worker, but did not reach it, returns to its place and costs no attempt.
 *   - Jobs with `AT_MOST_ONCE` attempts, which are never reserved, and fail where other jobs are released.
 *   - The tombstone of a job has a digest of its namespace, which conditions check.
 *   - The commands `scheduleWithin`, `leaseWithdraw` and `sessionAttachFrom`.
 *   - Durable steps: the commands `recordStep` and `signalJob`, the outcome `suspend`, journals, owned groups, and `FunctionSpec.steps`.
 *   - Shared limits: the commands `sharedLimitSet` and `sharedLimitDelete`, the outcome `usesLimit`, and the pages `limits`.
 *   - The command `noteFollow`, and its time in `meta`. A restored or recovered cluster has no recorded backup.
 *   - A restore adds the age of the backup to the elapsed time.
 *   - The conditions `each` and `undo`, the command `groupWindDown`, and the roles in ties and groups (`groups/roles.ts`).
 *   - A retry blocks the jobs again that the failure had released. `changeJobs` retries jobs in backoff.
 *   - A member joins, and is superseded by, only jobs of its group. New content does not inherit what could keep it from running.
 * - 7, release 0.5.0:
 *   - A member can join a job outside its group, which becomes a guest: the pages `guests/N`.
 *   - The command `returnUnacknowledged`. The state times acknowledgements only from the detach of a session on.
 *   - The history of a job has the deliveries that were not acknowledged.
 *   - A namespace that uses little of a common limit may exceed it (`reserves.ts`). The command `makeRoom`.
 *   - Snapshots can have spill files as packs.
 *   - Long purges are paced.
 *   - An open gate with starts has a timer.
 *   - Long-lived steps: the commands `extendJournal`, `sendMessage` and `restartJob`, two settings, and the clean-up after a cancellation.
 *   - Children of steps: no bulk retry after their parent has continued, and no bulk deletion while it is unfinished. Their ended groups do
 *     not count for `groupsMax`. The successors of a failed or cancelled parent wait for them.
 * - 8, open until the next release:
 *   - The command `sendOrStart`, with the entry `start` and the field `passesOn` in journals, and tombstones for the ids of its messages.
 *   - A restart keeps each signal that has ended no wait. The end of a job logs its unread messages and signals.
 *   - Signals, and messages that arrive before their steps, take no room from steps.
 *   - A failed group of children becomes an ordinary group if its parent succeeds or is deleted without a further step.
 *   - The command `endRace`.
 *   - A job that is released with `IN_PLACE_REASON` returns to its place.
 */
export const FIRST_LEVEL = 1;

/** First feature level with the corrections that are listed for level 5. */
export const CORRECTED_LEVEL = 5;

/** First feature level that records backups and restores. */
export const BACKUP_LEVEL = 5;

/** First feature level that records how far the log is backed up. */
export const FOLLOW_LEVEL = 6;

/** First feature level that checks the namespace of a deleted predecessor, and the function of a schedule that is changed. */
export const SCOPE_LEVEL = 6;

/** First feature level at which the common limits have a reserve for namespaces that use little. */
export const RESERVE_LEVEL = 7;

/** First feature level at which snapshots use spill files as packs. */
export const SHARING_LEVEL = 7;

/** Highest feature level that this version supports. */
export const SUPPORTED_LEVEL = 8;
