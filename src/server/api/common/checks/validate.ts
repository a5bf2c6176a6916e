import type { Duration } from '../../../../../proto/gen/google/protobuf/duration.js';
import type { Timestamp } from '../../../../../proto/gen/google/protobuf/timestamp.js';
import { type FieldViolation, GearmeshError } from '../../../../cluster/state/errors.js';
import { toPermille } from '../../../../shared/base/time/retry-values.js';
import { isUlid } from '../../../../shared/common/ulid.js';
import { NAME_BYTES_MAX } from '../limits.js';

/** Range of protobuf timestamps, seconds since 1970-01-01 UTC: the years 1 to 9999. */
const SECONDS_MIN = -62_135_596_800;
const SECONDS_MAX = 253_402_300_799;
export const TRACEPARENT = /^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$/;

/** Returns the message for a value outside its range. */
function rangeMessage(min: number, max: number, unit: string): string {
  return `must be from ${min} to ${max}${unit}`;
}

export function utf8Length(text: string): number {
  return Buffer.byteLength(text, 'utf8');
}

/**
 * Returns true if the text has at most `max` bytes of UTF-8. A UTF-16 code unit takes 1 to 3 bytes, so the length of the text
 * usually gives the answer without counting the bytes.
 */
function fits(text: string, max: number): boolean {
  return text.length * 3 <= max || (text.length <= max && utf8Length(text) <= max);
}

function hasControl(text: string): boolean {
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code < 0x20 || (code >= 0x7f && code <= 0x9f)) return true;
  }
  return false;
}

/** Returns the error for a single invalid field. */
export function invalid(field: string, description: string): GearmeshError {
  return new GearmeshError('INVALID_FIELD', {
    message: `${field}: ${description}`,
    violations: [{ field, description }],
  });
}

/**
 * Checks the fields of a request, and collects all violations with the path of the field in the proto. The methods return the
 * value in the form that the node uses. After a violation, the returned value is meaningless.
 */
export class Checker {
  #violations: FieldViolation[] = [];
  #prefix = '';
  #index = -1;

  /**
   * Sets the path of the message whose fields are checked next: `prefix`, or `prefix[index]` unless `index` is -1. The full path
   * of a field is built only for a violation.
   */
  within(prefix: string, index = -1): void {
    this.#prefix = prefix;
    this.#index = index;
  }

  get isValid(): boolean {
    return this.#violations.length === 0;
  }

  add(field: string, description: string): void {
    let path = this.#prefix;
    if (this.#index >= 0) path += `[${this.#index}]`;
    if (path !== '' && field !== '') path += '.';
    this.#violations.push({ field: path + field, description });
  }

  /** Returns the violations as one error and clears them. Returns null if there are none. */
  takeError(): GearmeshError | null {
    if (this.isValid) return null;
    const violations = this.#violations;
    this.#violations = [];
    const first = violations[0]!;
    const more = violations.length > 1 ? ` (and ${violations.length - 1} more)` : '';
    return new GearmeshError('INVALID_FIELD', {
      message: `${first.field}: ${first.description}${more}`,
      violations,
    });
  }

  /** Throws the violations as one error if there are any. */
  throwIfInvalid(): void {
    const error = this.takeError();
    if (error !== null) throw error;
  }

  /** Required text of up to 255 bytes without control characters. */
  name(field: string, value: string): string {
    if (value === '') this.add(field, 'is required');
    else this.optionalName(field, value);
    return value;
  }

  optionalName(field: string, value: string): string {
    if (!fits(value, NAME_BYTES_MAX)) this.add(field, `is longer than ${NAME_BYTES_MAX} bytes`);
    else if (hasControl(value)) this.add(field, 'contains control characters');
    return value;
  }

  namespace(field: string, value: string): string {
    return value === '' ? 'default' : this.optionalName(field, value);
  }

  /** Text of up to `max` bytes. */
  text(field: string, value: string, max: number): string {
    if (!fits(value, max)) this.add(field, `is longer than ${max} bytes`);
    return value;
  }

  jobId(field: string, value: string): string {
    if (value === '') this.add(field, 'is required');
    else if (!isUlid(value)) this.add(field, 'is not a ULID of 26 characters');
    return value;
  }

  token(field: string, value: number): number {
    if (value === 0) this.add(field, 'is required');
    return value;
  }

  traceparent(field: string, value: string): string {
    if (value !== '' && !TRACEPARENT.test(value)) this.add(field, 'is not a valid W3C traceparent');
    return value;
  }

  /** Whole number from `min` to `max`. */
  count(field: string, value: number, min: number, max: number): number {
    if (value < min || value > max) this.add(field, rangeMessage(min, max, ''));
    return value;
  }

  /** Number from `min` to `max`, rounded to three decimals. Returned in per mille. */
  permille(field: string, value: number, min: number, max: number): number {
    if (!(value >= min && value <= max)) this.add(field, rangeMessage(min, max, ''));
    return toPermille(value);
  }

  /** Duration from `min` to `max`, milliseconds, rounded up. Returns `absent` if it is not set. */
  duration(field: string, value: Duration | undefined, min: number, max: number, absent: number): number {
    if (value === undefined) return absent;
    const { seconds, nanos } = value;
    if (Math.abs(nanos) > 999_999_999 || (seconds > 0 && nanos < 0) || (seconds < 0 && nanos > 0)) {
      this.add(field, 'is not a valid duration');
      return absent;
    }
    const ms = seconds * 1000 + Math.ceil(nanos / 1e6);
    if (seconds < 0 || nanos < 0 || ms < min || ms > max)
      this.add(field, rangeMessage(min, max, ' milliseconds'));
    return ms;
  }

  /** Time in milliseconds since 1970, at least 1. Returns 0 if it is not set. */
  timestamp(field: string, value: Timestamp | undefined): number {
    if (value === undefined) return 0;
    const { seconds, nanos } = value;
    if (nanos < 0 || nanos > 999_999_999 || seconds > SECONDS_MAX || seconds < SECONDS_MIN) {
      this.add(field, 'is not a valid time');
      return 0;
    }
    return Math.max(1, seconds * 1000 + Math.floor(nanos / 1e6));
  }
}
