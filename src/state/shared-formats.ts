/** Formats that several commands and records share. */
import type { Calendar } from '../base/calendar.js';
import { isUlid, ULID_BYTES, ulidToBytes } from '../base/ulid.js';
import { count, type Format, f64, list, optional, text, u32 } from './format.js';
import { record } from './record-format.js';
import type { JobId } from './tables/hash.js';
import type { FunctionSpec, RetryPolicy } from './types.js';

const idBytes = new Uint8Array(ULID_BYTES);

export const ID_WORDS = record({ a: u32, b: u32, c: u32, d: u32 });

/** The id of a job, schedule or request in a command. A text that is not a ULID is written as id 0, which is never used. */
export const ID: Format<JobId, string> = {
  write(out, id) {
    if (isUlid(id)) ulidToBytes(id, idBytes);
    else idBytes.fill(0);
    out.raw(idBytes);
  },
  read: ID_WORDS.read,
};

export const FUNCTION_SPECS: Format<FunctionSpec[], readonly FunctionSpec[]> = list(
  record({ name: text, concurrency: u32, runTimeoutMs: count }),
);

export const CALENDAR: Format<Calendar> = record({
  minutesLow: u32,
  minutesHigh: u32,
  hours: u32,
  daysOfMonth: u32,
  months: u32,
  daysOfWeek: u32,
});

function retryPolicy(small: Format<number>, duration: Format<number>): Format<RetryPolicy> {
  return record({
    maxAttempts: small,
    initialBackoffMs: duration,
    maxBackoffMs: duration,
    multiplierPermille: small,
    jitterPermille: small,
  });
}

/** The released formats store the numbers of a retry policy with different widths in submissions and in records. */
export const SUBMITTED_RETRY = retryPolicy(u32, count);
export const STORED_RETRY = optional(retryPolicy(f64, f64), null);
