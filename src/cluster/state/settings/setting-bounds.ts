import type { Settings } from '../types.js';

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const KiB = 1_024;
const MiB = 1_024 * KiB;
const GiB = 1_024 * MiB;

export interface Bounds {
  readonly min: number;
  readonly max: number;
}

/** Smallest and largest value of each setting of the cluster. The name of a setting gives its unit. */
export const SETTING_BOUNDS: { readonly [K in keyof Settings]: Bounds } = {
  sessionGraceMs: { min: 0, max: HOUR },
  ackTimeoutMs: { min: 100, max: 10 * MINUTE },
  cancelGraceMs: { min: 0, max: 365 * DAY },
  retentionMs: { min: 0, max: 365 * DAY },
  failedRetentionMs: { min: 0, max: 365 * DAY },
  dedupeWindowMs: { min: SECOND, max: DAY },
  dedupeWindowMinMs: { min: SECOND, max: DAY },
  dedupeEntriesMax: { min: 1_000, max: 1_000_000_000 },
  maxAttempts: { min: 1, max: 10_000 },
  initialBackoffMs: { min: 1, max: 365 * DAY },
  maxBackoffMs: { min: 1, max: 365 * DAY },
  multiplierPermille: { min: 1_000, max: 1_000_000 },
  jitterPermille: { min: 0, max: 1_000 },
  jobsMax: { min: 1, max: 1_000_000_000 },
  jobsPerFunctionMax: { min: 1, max: 1_000_000_000 },
  retainedJobsMax: { min: 0, max: 1_000_000_000 },
  payloadBytesMax: { min: 1, max: 512 * KiB },
  functionsMax: { min: 1, max: 10_000_000 },
  sessionsMax: { min: 1, max: 10_000_000 },
  functionsPerSessionMax: { min: 1, max: 1_000_000 },
  creditsPerSessionMax: { min: 1, max: 1_000_000 },
  sweepSteps: { min: 100, max: 100_000 },
  schedulesMax: { min: 1, max: 1_000_000 },
  // The length field of a Gearman packet has 32 bits, and the packet also contains names and handles.
  blobBytesMax: { min: 1, max: 4 * GiB - MiB },
  blobsTotalBytesMax: { min: 0, max: 1_024 * GiB },
  keysMax: { min: 1, max: 10_000_000 },
  groupsMax: { min: 1, max: 10_000_000 },
  keptJobsMax: { min: 1, max: 1_000_000_000 },
  cohortsMax: { min: 1, max: 10_000_000 },
  windowsMax: { min: 1, max: 100_000_000 },
  // An assignment with its journal must fit into one message.
  journalStepsMax: { min: 1, max: 4_000 },
  journalBytesMax: { min: KiB, max: GiB },
  erasureDeadlineMs: { min: 0, max: 365 * DAY },
  attemptsKept: { min: 0, max: 100 },
  retainedBytesMax: { min: 0, max: 1_024 * GiB },
};
