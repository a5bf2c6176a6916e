/** Replicated settings: operators change them with a command, and every apply reads them. */
export interface Settings {
  readonly sessionGraceMs: number;
  readonly ackTimeoutMs: number;
  readonly cancelGraceMs: number;
  readonly retentionMs: number;
  readonly failedRetentionMs: number;
  readonly dedupeWindowMs: number;
  readonly dedupeWindowMinMs: number;
  readonly dedupeEntriesMax: number;
  readonly maxAttempts: number;
  readonly initialBackoffMs: number;
  readonly maxBackoffMs: number;
  readonly multiplierPermille: number;
  readonly jitterPermille: number;
  readonly jobsMax: number;
  readonly jobsPerFunctionMax: number;
  readonly retainedJobsMax: number;
  readonly payloadBytesMax: number;
  readonly functionsMax: number;
  readonly sessionsMax: number;
  readonly functionsPerSessionMax: number;
  readonly creditsPerSessionMax: number;
  /** Maximum number of sweep steps in a single apply (NodeDown, purge, due timers). */
  readonly sweepSteps: number;
  readonly schedulesMax: number;
  /** Maximum size in bytes of a single payload or result outside the log, and of all such blobs together. */
  readonly blobBytesMax: number;
  readonly blobsTotalBytesMax: number;
  /** Number of unsuccessful attempts that are kept for each job; older ones are deleted. */
  readonly attemptsKept: number;
  /** Maximum size in bytes of the payloads, results, stacks, logs and checkpoints of all ended jobs together; 0: no limit. */
  readonly retainedBytesMax: number;
  /** Maximum number of keys in use, over all functions. */
  readonly keysMax: number;
  /** Maximum numbers of groups, of members of groups with `keep`, and of open windows. */
  readonly groupsMax: number;
  readonly keptJobsMax: number;
  readonly windowsMax: number;
  /** Maximum number of cohorts with ties and live jobs. Each counts once for each of its conditions, and at least once. */
  readonly cohortsMax: number;
  /** Number of steps, and size in bytes with all values, from which a journal is full. */
  readonly journalStepsMax: number;
  readonly journalBytesMax: number;
  /** Time within which the bytes of a deleted job must be gone from all nodes; 0: none. */
  readonly erasureDeadlineMs: number;
}

export const DEFAULT_SETTINGS: Settings = {
  sessionGraceMs: 10_000,
  ackTimeoutMs: 5_000,
  cancelGraceMs: 30_000,
  retentionMs: 60_000,
  failedRetentionMs: 7 * 86_400_000,
  dedupeWindowMs: 300_000,
  dedupeWindowMinMs: 60_000,
  dedupeEntriesMax: 8_000_000,
  maxAttempts: 5,
  initialBackoffMs: 1_000,
  maxBackoffMs: 300_000,
  multiplierPermille: 2_000,
  jitterPermille: 200,
  jobsMax: 20_000_000,
  jobsPerFunctionMax: 20_000_000,
  retainedJobsMax: 200_000,
  payloadBytesMax: 256 * 1024,
  functionsMax: 100_000,
  sessionsMax: 100_000,
  functionsPerSessionMax: 10_000,
  creditsPerSessionMax: 10_000,
  sweepSteps: 2_000,
  schedulesMax: 10_000,
  blobBytesMax: 64 * 1024 * 1024,
  blobsTotalBytesMax: 10 * 1024 * 1024 * 1024,
  attemptsKept: 10,
  retainedBytesMax: 0,
  // About 66 MB of heap, which the smallest node has.
  keysMax: 200_000,
  groupsMax: 100_000,
  keptJobsMax: 200_000,
  windowsMax: 1_000_000,
  journalStepsMax: 1_000,
  journalBytesMax: 32 * 1024 * 1024,
  cohortsMax: 100_000,
  erasureDeadlineMs: 0,
};

/** The limits that have a reserve for namespaces that use little. */
export const COMMON_LIMITS = [
  'functionsMax',
  'sessionsMax',
  'schedulesMax',
  'groupsMax',
  'keptJobsMax',
  'cohortsMax',
  'keysMax',
  'jobsMax',
  'windowsMax',
] as const;
export type CommonLimit = (typeof COMMON_LIMITS)[number];
