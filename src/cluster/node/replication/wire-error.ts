import { ERRORS, type ErrorCode, type FieldViolation, GearmeshError } from '../../state/errors.js';

/** An error as nodes send it, so that a client gets the same error from every node. */
interface WireError {
  readonly reason: string;
  readonly body: unknown;
}

/** Encodes an error. For errors other than `GearmeshError`, only the message is sent. */
export function errorToWire(error: unknown): WireError {
  if (!(error instanceof GearmeshError)) {
    return { reason: error instanceof Error ? error.message : String(error), body: null };
  }
  const { code, outcome, metadata, violations, retryAfterMs } = error;
  return {
    reason: error.message,
    body: { code, outcome, metadata, violations, retryAfterMs },
  };
}

/** Decodes an error. An error without a code, or with a code that this version does not know, becomes INTERNAL. */
export function errorFromWire(reason: string, body: unknown): GearmeshError {
  const fields = typeof body === 'object' && body !== null ? (body as Record<string, unknown>) : {};
  const { code, outcome, retryAfterMs } = fields;
  if (typeof code !== 'string' || !Object.hasOwn(ERRORS, code)) {
    return new GearmeshError('INTERNAL', { message: reason, outcome: 'UNKNOWN' });
  }
  return new GearmeshError(code as ErrorCode, {
    message: reason,
    outcome: outcome === 'NOT_APPLIED' ? 'NOT_APPLIED' : 'UNKNOWN',
    metadata: stringsOf(fields.metadata),
    violations: violationsOf(fields.violations),
    ...(isDelay(retryAfterMs) ? { retryAfterMs } : {}),
  });
}

function isDelay(value: unknown): value is number | null {
  return value === null || (typeof value === 'number' && value >= 0);
}

function stringsOf(value: unknown): Readonly<Record<string, string>> {
  if (typeof value !== 'object' || value === null) return {};
  return Object.fromEntries(
    Object.entries(value).filter((pair): pair is [string, string] => typeof pair[1] === 'string'),
  );
}

function violationsOf(value: unknown): FieldViolation[] {
  if (!Array.isArray(value)) return [];
  return value.flatMap((one: unknown) => {
    const { field, description } = (one ?? {}) as Partial<Record<string, unknown>>;
    return typeof field === 'string' && typeof description === 'string' ? [{ field, description }] : [];
  });
}
