import type { Duration } from '../../../../../proto/gen/google/protobuf/duration.js';
import type { Timestamp } from '../../../../../proto/gen/google/protobuf/timestamp.js';

/**
 * Converts milliseconds to a protobuf duration. For a negative duration, `seconds` and `nanos` are both negative or 0, as
 * protobuf requires.
 */
export function toDuration(ms: number): Duration {
  const seconds = Math.trunc(ms / 1000);
  return { seconds, nanos: Math.round((ms - seconds * 1000) * 1e6) };
}

/** Returns undefined for 0, which means "not set" in the node and the core. */
export function toDurationIfSet(ms: number): Duration | undefined {
  return ms === 0 ? undefined : toDuration(ms);
}

/** Converts whole milliseconds since 1970-01-01 UTC. */
export function toTimestamp(wallMs: number): Timestamp {
  const seconds = Math.floor(wallMs / 1000);
  return { seconds, nanos: (wallMs - seconds * 1000) * 1e6 };
}

/** Returns undefined for 0, which means "not set" in the node and the core. */
export function toTimestampIfSet(wallMs: number): Timestamp | undefined {
  return wallMs === 0 ? undefined : toTimestamp(wallMs);
}
