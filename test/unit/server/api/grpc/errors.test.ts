import { status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { Status } from '../../../../../proto/gen/google/rpc/status.js';
import { ERRORS, type ErrorCode, GearmeshError } from '../../../../../src/cluster/state/errors.js';
import { limitReached } from '../../../../../src/cluster/state/limits.js';
import { GRPC_STATUS, toCallStatus, toStatus } from '../../../../../src/server/api/common/errors.js';
import { detailsOfStatus } from './harness.js';

const CODES = Object.keys(ERRORS) as ErrorCode[];

describe('an error as google.rpc.Status', () => {
  test.each(CODES)('has a gRPC status and an ErrorInfo: %s', (code) => {
    const sent = detailsOfStatus(toStatus(new GearmeshError(code)));
    expect(sent.code).toBe(GRPC_STATUS[code]);
    expect(sent.code).not.toBe(status.OK);
    expect(sent.domain).toBe('gearmesh');
    expect(sent.reason).toBe(code);
    expect(sent.metadata.outcome).toBe(
      ['OUTCOME_UNKNOWN', 'ID_TOO_OLD'].includes(code) ? 'UNKNOWN' : 'NOT_APPLIED',
    );
  });

  test.each(CODES)('is never UNAVAILABLE with an unknown outcome: %s', (code) => {
    const sent = detailsOfStatus(toStatus(new GearmeshError(code, { outcome: 'UNKNOWN' })));
    expect(sent.code).not.toBe(status.UNAVAILABLE);
    expect(sent.metadata.outcome).toBe('UNKNOWN');
  });

  test('is ABORTED if NO_LEADER has an unknown outcome, and names NO_LEADER as the cause', () => {
    const sent = detailsOfStatus(toStatus(new GearmeshError('NO_LEADER', { outcome: 'UNKNOWN' })));
    expect(sent).toMatchObject({ code: status.ABORTED, reason: 'OUTCOME_UNKNOWN' });
    expect(sent.metadata).toEqual({ outcome: 'UNKNOWN', cause: 'NO_LEADER' });
  });

  test('names the limit and the retry delay for LIMIT_REACHED', () => {
    const sent = detailsOfStatus(toStatus(limitReached('jobsMax', 7, '', 2_500)));
    expect(sent.metadata).toMatchObject({ limit: 'limits.jobs-max', value: '7' });
    expect(sent.retryMs).toBe(2_500);
  });

  test.each(['functionsPerSessionMax', 'allOrNothingBytesMax'] as const)(
    'has no retry delay if the call alone is above the limit: %s',
    (limit) => {
      const error = limitReached(limit, 7);
      expect(error.retryable).toBe(false);
      const sent = detailsOfStatus(toStatus(error));
      expect(sent).toMatchObject({ code: status.RESOURCE_EXHAUSTED, reason: 'LIMIT_REACHED' });
      expect(sent.retryMs).toBeNull();
    },
  );

  test('is INTERNAL with an unknown outcome for an unexpected exception', () => {
    const sent = detailsOfStatus(toStatus(new TypeError('x is not a function')));
    expect(sent).toMatchObject({ code: status.INTERNAL, reason: 'INTERNAL' });
    expect(sent.metadata.outcome).toBe('UNKNOWN');
  });

  test('fits into 8 KiB of trailers, whatever its size', () => {
    const long = 'ü'.repeat(100_000);
    const violations = Array.from({ length: 10_000 }, (_, i) => ({
      field: `jobs[${i}].${long}`,
      description: long,
    }));
    const metadata = Object.fromEntries(Array.from({ length: 5 }, (_, i) => [`key${i}`, 'x'.repeat(1_000)]));
    const { details, metadata: trailers } = toCallStatus(
      new GearmeshError('INVALID_FIELD', { message: `${long}\ud800`, violations, metadata }),
    );
    const bytes = trailers.get('grpc-status-details-bin')[0] as Buffer;
    expect(encodeURI(details).length + (bytes.length * 4) / 3).toBeLessThan(8_000);
    const { fields } = detailsOfStatus(Status.decode(bytes));
    expect(fields.length).toBeGreaterThan(5);
    expect(fields[0]).toMatch(/^jobs\[0\]\.ü+…$/);
  });
});
