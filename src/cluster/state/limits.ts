import { GearmeshError } from './errors.js';
import { parseQuotaLimit, type QuotaKind, type QuotaLimit } from './quotas/types.js';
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
  | 'setUpsMax'
  | 'sharedCostMax'
  | 'journalInlineBytesMax'
  | 'journalEntriesMax'
  | 'pausedNamespacesMax'
  | 'quotasMax'
  | 'drainsMax'
  | 'queueJobsMax';

/** Follows the name of a limit that is reached only because unacknowledged failures count for it. Schedules store such names. */
export const BY_FAILURES = '+failures';
export type FailureLimit = `${keyof Settings | 'queueJobsMax'}${typeof BY_FAILURES}`;
export type Limit = keyof Settings | OtherLimit | FailureLimit | QuotaLimit;

/** Name of a limit in errors, metrics and settings, for example limits.jobs-max. */
export function limitName(limit: Limit): string {
  if (limit.endsWith(BY_FAILURES)) return limitName(limit.slice(0, -BY_FAILURES.length) as Limit);
  const quota = parseQuotaLimit(limit);
  if (quota !== null) return `quota.${quota.kind}`;
  if (limit === 'journalInlineBytesMax') return 'journal-bytes-max';
  const name = limit.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  return Object.hasOwn(DEFAULT_SETTINGS, limit) ? `limits.${name}` : name;
}

/** The `skippedBy` of a schedule is the internal name of a limit, or an error code. Returns the public name of the limit, or the code. */
export function skipReason(skippedBy: string): string {
  return /^[a-z]/.test(skippedBy) ? limitName(skippedBy as Limit) : skippedBy;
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
  'pausedNamespacesMax',
  'quotasMax',
  'drainsMax',
  'tokensMax',
  'grantsMax',
  'setUpsMax',
]);

const FAILURES_COUNT =
  ', because the unacknowledged failed jobs of this function count for it: retry, acknowledge or delete them ("gearmesh jobs failures")';

/** What a team can do about each reached quota. */
const QUOTA_REMEDIES: Readonly<Record<QuotaKind, string>> = {
  jobs: 'let jobs finish, and retry, acknowledge or delete the failed ones',
  bytes: 'let jobs finish, and delete failed jobs and ended jobs with large payloads or results',
  functions: 'remove unused functions with "gearmesh queues drop"',
  running: 'wait until running jobs end',
};

/** Creates the error for a reached limit. `retryAfterMs`: suggested delay before a retry; ignored if a retry cannot succeed. */
export function limitReached(limit: Limit, value: number, message = '', retryAfterMs = 1_000): GearmeshError {
  const name = limitName(limit);
  const quota = parseQuotaLimit(limit);
  if (quota !== null) {
    const { kind, namespace } = quota;
    const usual = `the quota of the namespace ${namespace} on ${kind} (${value}) is reached: ${QUOTA_REMEDIES[kind]}, or ask an administrator for more`;
    return new GearmeshError('LIMIT_REACHED', {
      message: message || usual,
      metadata: { limit: name, value: String(value), namespace },
      retryAfterMs,
    });
  }
  const usual =
    limit === 'sharedCostMax'
      ? `cost: expected at most ${value}, the whole budget of the shared limit`
      : `the limit ${name} = ${value} is reached${limit.endsWith(BY_FAILURES) ? FAILURES_COUNT : ''}`;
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
