/** Formats that several commands and records share. */
import type { Calendar } from '../../../shared/base/time/calendar.js';
import { isUlid, ULID_BYTES, ulidToBytes } from '../../../shared/common/ulid.js';
import type { JobId } from '../tables/hash.js';
import {
  AT_MOST_ONCE,
  type FunctionSpec,
  NUMERIC_DEFAULTS,
  type NumericDefault,
  type QueueDefaults,
  type RetryPolicy,
} from '../types.js';
import { converted, count, type Format, f64, list, text, u32 } from './format.js';
import { flags, record, unless } from './record-format.js';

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
const RETRY_VALUES = retryPolicy(f64, f64);

/** Begins with a u8: 0 for no policy, else 1 + 2 × `fallbacks`. */
export const STORED_RETRY: Format<RetryPolicy | null> = {
  write(out, policy) {
    out.u8(policy === null ? 0 : 1 + 2 * (policy.fallbacks ?? 0));
    if (policy !== null) RETRY_VALUES.write(out, policy);
  },
  read(reader) {
    const head = reader.u8();
    return head === 0 ? null : withFallbacks(RETRY_VALUES.read(reader), head >> 1);
  },
};

export function withFallbacks(policy: RetryPolicy, fallbacks: number): RetryPolicy {
  if ((policy.fallbacks ?? 0) === fallbacks) return policy;
  const { maxAttempts, initialBackoffMs, maxBackoffMs, multiplierPermille, jitterPermille } = policy;
  return { maxAttempts, initialBackoffMs, maxBackoffMs, multiplierPermille, jitterPermille, fallbacks };
}

/** The stored `maxAttempts` of defaults is `AT_MOST_ONCE`, or this number plus `retryForMs`, if they have one of these. */
const RETRY_FOR = 2 ** 32;

/** Added to the stored `maxAttempts` if the text of `onFailure` follows, because the flags have no free bit. */
const HAS_HANDLER = 2 ** 48;

const NUMBERS = flags(Object.fromEntries(NUMERIC_DEFAULTS.map((name) => [name, unless(undefined, count)])));
const STORED_DEFAULTS: Format<QueueDefaults> = {
  write(out, { onFailure, ...values }) {
    const numbers = values as Record<NumericDefault, number>;
    NUMBERS.write(
      out,
      onFailure === undefined
        ? numbers
        : { ...numbers, maxAttempts: HAS_HANDLER + (values.maxAttempts ?? 0) },
    );
    if (onFailure !== undefined) text.write(out, onFailure);
  },
  read(reader) {
    const values: QueueDefaults = NUMBERS.read(reader);
    const { maxAttempts = 0 } = values;
    if (maxAttempts < HAS_HANDLER) return values;
    return { ...values, maxAttempts: maxAttempts - HAS_HANDLER || undefined, onFailure: text.read(reader) };
  },
};

export const QUEUE_DEFAULTS: Format<QueueDefaults> = converted(
  STORED_DEFAULTS,
  ({ atMostOnce, retryForMs, isDeclared: _, ...values }: QueueDefaults) => {
    if (atMostOnce) return { ...values, maxAttempts: AT_MOST_ONCE };
    return retryForMs === undefined ? values : { ...values, maxAttempts: RETRY_FOR + retryForMs };
  },
  (stored): QueueDefaults => {
    const { maxAttempts = 0 } = stored;
    if (maxAttempts === AT_MOST_ONCE) return { ...stored, maxAttempts: 1, atMostOnce: true };
    return maxAttempts < RETRY_FOR
      ? stored
      : { ...stored, maxAttempts: undefined, retryForMs: maxAttempts - RETRY_FOR };
  },
);

export const TURN = record({ importId: text, position: count, rememberMs: count });

/** Bits of the stored concurrency, which no release allows above a million. */
const HAS_STEPS = 2 ** 31;
const IS_AT_MOST_ONCE = 2 ** 30;
const HAS_POLICY = 2 ** 29;

const FUNCTION_HEAD = record({ name: text, concurrency: u32, runTimeoutMs: count });

export const FUNCTION_SPECS: Format<FunctionSpec[], readonly FunctionSpec[]> = list<
  FunctionSpec,
  FunctionSpec
>({
  write(out, { name, concurrency, runTimeoutMs, steps, atMostOnce, policy }) {
    const bits = (steps ? HAS_STEPS : 0) + (atMostOnce ? IS_AT_MOST_ONCE : 0) + (policy ? HAS_POLICY : 0);
    FUNCTION_HEAD.write(out, { name, concurrency: concurrency + bits, runTimeoutMs });
    if (policy) QUEUE_DEFAULTS.write(out, policy);
  },
  read(reader) {
    const head = FUNCTION_HEAD.read(reader);
    const bits = head.concurrency;
    if (bits < HAS_POLICY) return head;
    return {
      ...head,
      concurrency: bits % HAS_POLICY,
      ...((bits & HAS_STEPS) !== 0 && { steps: true }),
      ...((bits & IS_AT_MOST_ONCE) !== 0 && { atMostOnce: true }),
      ...((bits & HAS_POLICY) !== 0 && { policy: QUEUE_DEFAULTS.read(reader) }),
    };
  },
});
