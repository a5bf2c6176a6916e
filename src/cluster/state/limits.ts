import { GearmeshError } from './errors.js';
import { DEFAULT_SETTINGS, type Settings } from './types.js';

/** Limits that are not replicated settings: settings of a node, fixed sizes, and the limit of a single queue. */
type OtherLimit =
  | 'diskReserveBytes'
  | 'memoryLimitBytes'
  | 'pendingBytesMax'
  | 'transitBytes'
  | 'allOrNothingBytesMax'
  | 'slowReaderMs'
  | 'messageBytesMax'
  | 'tokensMax'
  | 'grantsMax'
  | 'sharedCostMax'
  | 'journalInlineBytesMax'
  | 'journalEntriesMax'
  | 'queueJobsMax';
export type Limit = keyof Settings | OtherLimit;

/** Name of a limit in errors, metrics and settings, for example limits.jobs-max. */
export function limitName(limit: Limit): string {
  if (limit === 'journalInlineBytesMax') return 'journal-bytes-max';
  const name = limit.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  return Object.hasOwn(DEFAULT_SETTINGS, limit) ? `limits.${name}` : name;
}

/** Limits on the size of a single call, and on tables that only an administrator can shrink. A retry would be refused again. */
const NOT_RETRYABLE: ReadonlySet<Limit> = new Set([
  'functionsPerSessionMax',
  'allOrNothingBytesMax',
  'sharedCostMax',
  'journalBytesMax',
  'journalStepsMax',
  'journalInlineBytesMax',
  'journalEntriesMax',
  'tokensMax',
  'grantsMax',
]);

/** Creates the error for a reached limit. `retryAfterMs`: suggested delay before a retry; ignored if a retry cannot succeed. */
export function limitReached(limit: Limit, value: number, message = '', retryAfterMs = 1_000): GearmeshError {
  const name = limitName(limit);
  const usual =
    limit === 'sharedCostMax'
      ? `cost: expected at most ${value}, the whole budget of the shared limit`
      : `the limit ${name} = ${value} is reached`;
  return new GearmeshError('LIMIT_REACHED', {
    message: message || usual,
    metadata: { limit: name, value: String(value) },
    retryAfterMs: NOT_RETRYABLE.has(limit) ? null : retryAfterMs,
  });
}

/** Creates the error for a field that is too large. `field`: its path; '' if the error concerns no particular field. */
export function tooLarge(limit: Limit, value: number, message: string, field = ''): GearmeshError {
  return new GearmeshError('PAYLOAD_TOO_LARGE', {
    message,
    violations: field === '' ? [] : [{ field, description: `is larger than ${value} bytes` }],
    metadata: { limit: limitName(limit), value: String(value) },
  });
}
