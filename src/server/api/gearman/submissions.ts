import { createHash } from 'node:crypto';
import {
  type BlobRef,
  ENDLESS_RETRY,
  type JobSpec,
  type PriorityRank,
  type ScheduleSpec,
} from '../../../cluster/state/types.js';
import { NO_BYTES } from '../../../shared/base/bytes.js';
import { type CalendarFields, parseCalendar } from '../../../shared/base/time/calendar.js';
import type { Complete } from '../../../shared/common/fields.js';
import type { Deps } from './deps.js';
import type { WireError } from './errors.js';
import {
  BINARY_FUNCTION_BYTES_MAX,
  FOREGROUND_RETENTION_MS_MIN,
  FUNCTION_BYTES_MAX,
  UNIQUE_BYTES_MAX,
} from './limits.js';
import { argumentsOf, PACKET_TYPE, type PacketType } from './packets.js';
import { hexBytes, nameFromBytes } from './text.js';

/**
 * Total number of arguments of a submission, including the payload. Some packet types have extra arguments between the unique id
 * and the payload. The keys name the kind of these extra arguments.
 */
const ARGUMENTS = { none: 3, epoch: 4, reducer: 5, calendar: 8 } as const;

/** Properties of a submission that follow from its packet type. */
export interface SubmitKind {
  readonly priority: PriorityRank;
  readonly foreground: boolean;
  readonly extra: keyof typeof ARGUMENTS;
}

const kind = (
  priority: PriorityRank,
  foreground: boolean,
  extra: SubmitKind['extra'] = 'none',
): SubmitKind => ({
  priority,
  foreground,
  extra,
});

export const SUBMIT_KINDS: ReadonlyMap<number, SubmitKind> = new Map<PacketType, SubmitKind>([
  [PACKET_TYPE.SUBMIT_JOB_HIGH, kind(0, true)],
  [PACKET_TYPE.SUBMIT_JOB, kind(1, true)],
  [PACKET_TYPE.SUBMIT_JOB_LOW, kind(2, true)],
  [PACKET_TYPE.SUBMIT_JOB_HIGH_BG, kind(0, false)],
  [PACKET_TYPE.SUBMIT_JOB_BG, kind(1, false)],
  [PACKET_TYPE.SUBMIT_JOB_LOW_BG, kind(2, false)],
  [PACKET_TYPE.SUBMIT_JOB_EPOCH, kind(1, false, 'epoch')],
  [PACKET_TYPE.SUBMIT_REDUCE_JOB, kind(1, true, 'reducer')],
  [PACKET_TYPE.SUBMIT_REDUCE_JOB_BACKGROUND, kind(1, false, 'reducer')],
]);

const SCHEDULED = kind(1, false, 'calendar');

const NO_METADATA: readonly (readonly [string, string])[] = [];
/** Key of a job's metadata that holds the reducer. */
export const REDUCER_KEY = 'gearman-reducer';
/** End of the year 9999, seconds since 1970. A client that sends milliseconds by mistake exceeds this limit and gets an error. */
const EPOCH_MAX = 253_402_300_799;

const refuse = (code: WireError['code'], text: string): WireError => ({ code, text });

/** Number of arguments of a submission, including the payload. */
export function argumentCount({ extra }: SubmitKind): number {
  return ARGUMENTS[extra];
}

/**
 * Converts a submission into a job specification, or returns an error. `args` must have `argumentCount` elements. The
 * last one is the payload and is not copied. It is ignored if `blob` is given.
 */
export function jobSpec(
  deps: Deps,
  { priority, foreground, extra }: SubmitKind,
  args: readonly Buffer[],
  blob: BlobRef | null,
): Complete<JobSpec, 'key' | 'turn'> | WireError {
  const [name, unique, third, fourth] = args as [Buffer, Buffer, Buffer, Buffer];
  const payload = blob === null ? args.at(-1)! : NO_BYTES;
  const settings = deps.api.settings();
  if (unique.length > UNIQUE_BYTES_MAX) {
    return refuse(
      'ARGUMENT_TOO_LARGE',
      `the unique id has ${unique.length} bytes, the limit is ${UNIQUE_BYTES_MAX}`,
    );
  }
  const fn = functionName(name);
  if (typeof fn !== 'string') return fn;
  const uniqueKey = uniqueKeyOf(unique, payload, blob);
  let runAtWall = 0;
  let metadata = NO_METADATA;
  if (extra === 'epoch') {
    const seconds = Number(third.toString('latin1').trim());
    if (!Number.isFinite(seconds) || seconds < 0) {
      return refuse('INVALID_ARGUMENT', 'the time is not a number of seconds since 1970');
    }
    if (seconds > EPOCH_MAX) {
      const text = `the time ${seconds} is after the year 9999: it must be in seconds since 1970, not in milliseconds`;
      return refuse('INVALID_ARGUMENT', text);
    }
    runAtWall = Math.floor(seconds) * 1_000;
  } else if (extra === 'reducer') {
    if (fourth.length > 0) return refuse('INVALID_ARGUMENT', 'the argument after the reducer must be empty');
    const reducer = functionName(third);
    if (typeof reducer !== 'string') return reducer;
    metadata = [[REDUCER_KEY, reducer]];
  }
  return {
    id: deps.api.newJobId(),
    function: fn,
    payload,
    payloadBlob: blob,
    contentType: '',
    metadata,
    priority,
    runAtWall,
    delayMs: 0,
    uniqueKey,
    retry: deps.jobRetries === 0 ? ENDLESS_RETRY : { ...ENDLESS_RETRY, maxAttempts: deps.jobRetries },
    runTimeoutMs: 0,
    startDeadlineWall: 0,
    retentionMs:
      foreground && settings.retentionMs < FOREGROUND_RETENTION_MS_MIN ? FOREGROUND_RETENTION_MS_MIN : -1,
    traceparent: '',
    foreground,
    waits: foreground,
    relations: undefined,
    seed: deps.api.u32(),
  };
}

/**
 * Converts a SUBMIT_JOB_SCHED packet into a schedule specification, or returns an error that names every invalid
 * field.
 */
export function scheduleSpec(deps: Deps, body: Buffer): ScheduleSpec | WireError {
  const args = argumentsOf(body, argumentCount(SCHEDULED));
  if (args === null) return refuse('INVALID_PACKET', 'arguments are missing');
  const job = jobSpec(deps, SCHEDULED, args, null);
  if ('code' in job) return job;
  const text = args.map((arg) => arg.toString('latin1'));
  const [minute, hour, dayOfMonth, month, dayOfWeek] = text.slice(2) as [
    string,
    string,
    string,
    string,
    string,
  ];
  const wrong: string[] = [];
  const calendar = parseCalendar({ minute, hour, dayOfMonth, month, dayOfWeek }, (field, reason) => {
    wrong.push(`${FIELD_NAMES[field]} ${reason}`);
  });
  return calendar === null ? refuse('INVALID_ARGUMENT', wrong.join('; ')) : { job, calendar };
}

/** Returns the name under which the cluster keeps a function, or an error for an invalid name. */
export function functionName(bytes: Buffer): string | WireError {
  const name = bytes.length > FUNCTION_BYTES_MAX ? '' : nameFromBytes(bytes);
  const isHex = hexBytes(name) !== null;
  // The `hex:` form must fit as well, because gRPC clients use it to name the function.
  if (bytes.length > FUNCTION_BYTES_MAX || (isHex && name.length > FUNCTION_BYTES_MAX)) {
    const limit = isHex ? `${BINARY_FUNCTION_BYTES_MAX} for a name that is not text` : FUNCTION_BYTES_MAX;
    return refuse(
      'ARGUMENT_TOO_LARGE',
      `the function's name has ${bytes.length} bytes, the limit is ${limit}`,
    );
  }
  return name === '' ? refuse('INVALID_ARGUMENT', "the function's name is empty") : name;
}

/** Field names as in the protocol document. */
const FIELD_NAMES: { readonly [field in keyof CalendarFields]: string } = {
  minute: 'the minute',
  hour: 'the hour',
  dayOfMonth: 'the day of month',
  month: 'the month',
  dayOfWeek: 'the day of week',
};

const UNIQUE_BY_PAYLOAD = '-';

/**
 * Returns the key by which the cluster coalesces jobs. The unique id `-` stands for the payload's SHA-256 digest.
 * That key is longer than any unique id that a client may send, so the two cannot collide.
 */
function uniqueKeyOf(unique: Buffer, payload: Buffer, blob: BlobRef | null): string {
  if (unique.length === 1 && unique[0] === UNIQUE_BY_PAYLOAD.charCodeAt(0)) {
    const digest = blob?.digest ?? createHash('sha256').update(payload).digest();
    return UNIQUE_BY_PAYLOAD + Buffer.from(digest).toString('hex');
  }
  return nameFromBytes(unique);
}

/** Returns the unique id that the client sent, in the cluster's text form. */
export function uniqueIdOf(uniqueKey: string): string {
  return uniqueKey.length > UNIQUE_BYTES_MAX && uniqueKey.startsWith(UNIQUE_BY_PAYLOAD)
    ? UNIQUE_BY_PAYLOAD
    : uniqueKey;
}

export { uniqueKeyOf };
