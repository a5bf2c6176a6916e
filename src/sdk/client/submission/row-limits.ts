/**
 * The checks of a node that depend on neither its state nor its settings. A node sees a row of the outbox only after the commit, when
 * its caller is gone. `test/unit/tools/outbox/row-limits.test.ts` compares them with those of the node.
 */

import { Attempts } from '../../../../proto/gen/gearmesh/v1/common.js';
import { type JobSpec, UniqueScope } from '../../../../proto/gen/gearmesh/v1/job.js';
import type { Duration } from '../../../../proto/gen/google/protobuf/duration.js';
import type { Exhaustive } from '../../../shared/common/fields.js';

const YEAR_MS = 365 * 86_400_000;
/** Limit of the payload and options of a row together, bytes. */
export const ROW_BYTES_MAX = 16 << 20;

function need(isMet: boolean, field: string, expected: string): void {
  if (!isMet) throw new RangeError(`${field}: expected ${expected}`);
}

/** `jsonb` can store neither NUL nor half of a surrogate pair. */
function checkText(field: string, text: string, bytesMax: number): void {
  need(Buffer.byteLength(text) <= bytesMax, field, `at most ${bytesMax} bytes`);
  need(!/[\0\p{Cs}]/u.test(text), field, 'valid Unicode without NUL');
}

export function checkName(field: string, name: string, isRequired = false): void {
  need(name !== '' || !isRequired, field, 'a name that is not empty');
  need(!/\p{Cc}/u.test(name), field, 'no control characters');
  checkText(field, name, 255);
}

function checkRange(field: string, value: number, min: number, max: number): void {
  need(value >= min && value <= max, field, `${min} to ${max}`);
}

/** Returns milliseconds; 0 if the duration is not set. */
function checkDuration(field: string, duration: Duration | undefined, max = YEAR_MS): number {
  const ms = duration === undefined ? 0 : duration.seconds * 1_000 + duration.nanos / 1e6;
  checkRange(field, ms, 0, max);
  return Math.ceil(ms);
}

type Texts = 'function' | 'key' | 'contentType' | 'groupId' | 'uniqueKey' | 'metadata' | 'traceparent';
type Times = 'runAt' | 'startDeadline' | 'delay' | 'runTimeout' | 'resultRetention';
type CheckedSpec = Exhaustive<
  JobSpec,
  Texts | Times | 'after' | 'retry' | 'unique',
  'id' | 'priority' | 'payload' | 'payloadBlob'
>;

/** Throws RangeError with the name of an option for which every cluster rejects the job. */
export function checkLimits(spec: CheckedSpec): void {
  const { traceparent, after, retry, unique } = spec;
  // These two are columns of text, for which the driver replaces half of a character.
  checkName('function', Buffer.from(spec.function).toString(), true);
  checkName('key', Buffer.from(spec.key ?? '').toString());
  for (const field of ['contentType', 'groupId'] as const) checkName(field, spec[field] ?? '');
  checkText('uniqueKey', spec.uniqueKey, 1_024);
  for (const name of Object.keys(spec.metadata)) checkName('metadata', name, true);
  checkText('metadata', Object.entries(spec.metadata).flat().join(''), 8_192);
  need(
    /^([0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2})?$/.test(traceparent),
    'traceparent',
    'the form of W3C',
  );
  for (const field of ['runAt', 'startDeadline'] as const)
    checkRange(`year of ${field}`, new Date((spec[field]?.seconds ?? 0) * 1_000).getUTCFullYear(), 1, 9_999);
  need(spec.runAt === undefined || spec.delay === undefined, 'delayMs', 'either this option or runAt');
  const delayMs = checkDuration('delayMs', spec.delay, 10 * YEAR_MS);
  checkDuration('runTimeoutMs', spec.runTimeout);
  checkDuration('resultRetentionMs', spec.resultRetention);
  need(after.length <= 100, 'after', 'at most 100 conditions');
  for (const [i, { groupId }] of after.entries()) checkName(`after[${i}].groupId`, groupId);
  if (retry !== undefined) {
    const initialMs = checkDuration('retry.initialBackoffMs', retry.initialBackoff);
    const maxMs = checkDuration('retry.maxBackoffMs', retry.maxBackoff);
    need(maxMs === 0 || maxMs >= initialMs, 'retry.maxBackoffMs', 'at least initialBackoffMs');
    if (retry.maxAttempts !== Attempts.AT_MOST_ONCE)
      checkRange('retry.maxAttempts', retry.maxAttempts, 0, 10_000);
    if (retry.multiplier !== 0) checkRange('retry.multiplier', retry.multiplier, 1, 1_000);
    checkRange('retry.jitter', retry.jitter ?? 0, 0, 1);
  }
  if (unique === undefined) return;
  const maxDelayMs = checkDuration('unique.maxDelayMs', unique.maxDelay, 10 * YEAR_MS);
  const hasWindow = checkDuration('unique.windowMs', unique.window) > 0;
  const isPlain = !unique.replace && unique.scope !== UniqueScope.WAITING;
  need(
    maxDelayMs === 0 || (unique.replace && maxDelayMs >= delayMs),
    'unique.maxDelayMs',
    'replace, and at least delayMs',
  );
  need(!hasWindow || isPlain, 'unique.windowMs', "neither replace nor the scope 'waiting'");
  need(hasWindow || !unique.fromEnd, 'unique.fromEnd', 'windowMs');
}
