import type { Guarantees } from '../checker/index.js';

const HOUR = 3_600_000;
const SKEW_MAX_MS = 2_000;
/**
 * Longest delay between an event in the cluster and its observation. A due job waits for a timer of the node and a message, and
 * the event loop of the observer may be late.
 */
const OBSERVATION_DELAY_MS = 250;
const RETENTION_MS = 48 * HOUR;
const ATTEMPTS = 5;
const DEDUPE_MS = 300_000;
const ACK_MS = 5_000;

/** Settings of the nodes. Files are small, so that rotation, snapshots and compaction happen often. */
export const SETTINGS: { readonly flags: readonly string[]; readonly guarantees: Guarantees } = {
  flags: [
    ['--segment-bytes', 4 * 2 ** 20],
    ['--snapshot-log-bytes', 4 * 2 ** 20],
    ['--keep-log-bytes', 2 ** 20],
    ['--log-memory-bytes', 2 ** 20],
    ['--disk-reserve-bytes', 64 * 2 ** 20],
    ['--drain-timeout-ms', 3_000],
    ['--clock-skew-max-ms', SKEW_MAX_MS],
    ['--jobs-retention-ms', RETENTION_MS],
    ['--jobs-failed-retention-ms', RETENTION_MS],
    ['--jobs-dedupe-window-ms', DEDUPE_MS],
    ['--workers-ack-timeout-ms', ACK_MS],
    ['--retry-max-attempts', ATTEMPTS],
    ['--retry-initial-backoff-ms', 100],
    ['--retry-max-backoff-ms', 2_000],
    ['--limits-retained-jobs-max', 5_000_000],
    ['--limits-dedupe-entries-max', 5_000_000],
  ].flatMap((pair) => pair.map(String)),
  guarantees: {
    skewMs: SKEW_MAX_MS + OBSERVATION_DELAY_MS,
    maxAttempts: ATTEMPTS,
    retentionMs: RETENTION_MS,
    failedRetentionMs: RETENTION_MS,
    dedupeWindowMs: DEDUPE_MS,
    unseenLeaseMs: ACK_MS,
    hasUnseenReturns: true,
  },
};
