import type { JobInput } from '../../sdk/client/client.js';
import { parseBounded } from '../../shared/common/bounds.js';
import { ulidFromBytes, ulidToBytes } from '../../shared/common/ulid.js';
import { toSpec } from '../../shared/model/jobs/convert.js';
import { LONG_RETRY } from '../../shared/model/jobs/fallback-retry.js';
import { flag, withRules } from '../../shared/model/jobs/job-rules.js';
import { JOB_OPTIONS, rejectUnknown } from '../../shared/model/known-options.js';
import { JSON_TYPE } from '../../shared/model/payload.js';
import type { JobOptions, RetryPolicy } from '../../shared/model/types.js';

/** A row of the table that waits for its submission. */
export interface Row {
  readonly id: string;
  /** Random UUID. Unlike `id`, it differs between databases, and after the table was created again. */
  readonly nonce: string;
  /** Time in the id of the job: `renewed_at` or `created_at`, seconds since 1970-01-01 UTC. */
  seconds: number;
  readonly function: string;
  /** '' if the row has no key. */
  readonly key: string;
  /** JSON as text, or bytes. */
  readonly payload: string | Uint8Array | null;
  /** JSON as text. */
  readonly options: string | null;
  /** True if the cluster has deferred the row before. */
  readonly isRetry: boolean;
}

const idBytes = Buffer.alloc(16);

/** Returns the id of a row's job: its time, and 80 random bits of its nonce. Every relay, of every release, must compute the same. */
export function jobIdOf({ seconds, nonce }: Pick<Row, 'seconds' | 'nonce'>): string {
  idBytes.writeUIntBE(Math.min(Math.max(Math.floor(seconds * 1_000), 0), 2 ** 48 - 1), 0, 6);
  idBytes.write(nonce.slice(0, 8) + nonce.slice(24), 6, 'hex');
  return ulidFromBytes(idBytes);
}

/** Returns the digits of the nonce that `jobIdOf` has put into an id. */
export function nonceDigitsOf(jobId: string): string {
  ulidToBytes(jobId, idBytes);
  return idBytes.toString('hex', 6);
}

type Kind = 'string' | 'number' | 'object' | 'time' | 'any';
type RowOptions = Omit<JobOptions, 'id' | 'key'>;

/** JSON types of the options. The SDK relies on the compiler for most of them. */
const KINDS: Readonly<Record<keyof RowOptions, Kind>> = {
  contentType: 'string',
  metadata: 'object',
  priority: 'string',
  runAt: 'time',
  delayMs: 'number',
  uniqueKey: 'string',
  retry: 'object',
  runTimeoutMs: 'number',
  startDeadline: 'time',
  resultRetentionMs: 'number',
  traceparent: 'string',
  cost: 'number',
  debounce: 'object',
  throttle: 'object',
  idempotencyKey: 'string',
  unique: 'object',
  groupId: 'string',
  after: 'any',
};
/** Without an offset, the time would depend on the time zone of the relay. */
const TIME = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)$/;

/** Converts the column `options`. Throws TypeError or RangeError with the name of an invalid option. */
export function parseOptions(text: string): RowOptions {
  const { longRetry, ...options } = parseBounded(text) as Record<string, unknown>;
  rejectUnknown('options', options as JobOptions, JOB_OPTIONS);
  for (const [name, value] of Object.entries(options)) {
    if (name === 'id') throw new TypeError('options.id: the relay sets the id; use idempotencyKey');
    if (name === 'key') throw new TypeError('options.key: use the column "key"');
    // NULL in SQL stands for undefined.
    options[name] =
      value === null ? undefined : checked(`options.${name}`, value, KINDS[name as keyof RowOptions]);
  }
  for (const [name, value] of Object.entries((options.retry ?? {}) as RetryPolicy))
    checked(`options.retry.${name}`, value, name === 'atMostOnce' ? 'any' : 'number');
  for (const [name, value] of Object.entries(options.metadata ?? {}))
    checked(`options.metadata.${name}`, value, 'string');
  // `submitMany` would reject all its jobs for one that it cannot convert.
  withRules(toSpec('', '', undefined, options as JobOptions), options);
  return flag('options.longRetry', longRetry ?? false) ? { ...options, ...LONG_RETRY } : options;
}

function checked(field: string, value: unknown, kind: Kind): unknown {
  if (kind === 'time') {
    if (typeof value === 'string' && TIME.test(value)) return new Date(value);
    throw new TypeError(`${field}: expected a time with an offset, such as "2030-01-31T12:00:00Z"`);
  }
  if (kind === 'any' || (typeof value === kind && value !== null && !Array.isArray(value))) return value;
  throw new TypeError(`${field}: expected ${kind === 'object' ? 'an' : 'a'} ${kind}`);
}

export function toJob(row: Row, options: RowOptions | undefined): JobInput {
  const { payload } = row;
  return {
    id: jobIdOf(row),
    function: row.function,
    key: row.key,
    payload: payload ?? undefined,
    ...options,
    contentType: options?.contentType ?? (typeof payload === 'string' ? JSON_TYPE : undefined),
  };
}
