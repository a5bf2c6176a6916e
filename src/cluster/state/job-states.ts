/** A `scheduled` job waits for its start time (run_at or delay), for its conditions, or for the end of a retry's backoff. */
export const JOB_STATES = [
  'scheduled',
  'queued',
  'running',
  'succeeded',
  'failed',
  'cancelled',
  'expired',
] as const;
export type JobState = (typeof JOB_STATES)[number];

export type Disposition = 'created' | 'same-id' | 'coalesced' | 'replaced';
