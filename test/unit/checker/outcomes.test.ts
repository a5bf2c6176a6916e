import { describe, expect, it } from 'vitest';
import {
  accepts,
  change,
  complete,
  fail,
  last,
  lease,
  local,
  read,
  rejects,
  seen,
  submit,
  succeeded,
  watched,
} from './events.js';

const cancelled = seen('a', 'cancelled', 0, { errorCode: 'CANCELLED' });
const failed = seen('a', 'failed', 1, { errorCode: 'E' });

describe('outcome-changed', () => {
  it('rejects two different ends, observed by any kind of read', () => {
    const earlier = [submit('a', [0, 10]), lease('a', 20, 1), complete('a', [30, null], 1)];
    const [text] = rejects('outcome-changed', [
      ...earlier,
      change('cancel', 'a', [30, null]),
      local('a', [50, 60], succeeded('a')),
      local('a', [70, 80], seen('a', 'cancelled', 1, { errorCode: 'CANCELLED' }), 'n2'),
    ]);
    expect(text).toContain('it was not retried');
  });

  it('rejects an end that differs from the accepted outcome', () => {
    rejects('outcome-changed', [
      submit('a', [0, 10]),
      change('cancel', 'a', [15, null]),
      lease('a', 20, 1),
      complete('a', [30, 40], 1),
      read('a', [50, 60], seen('a', 'cancelled', 1, { errorCode: 'CANCELLED' })),
    ]);
    rejects('outcome-changed', [
      submit('a', [0, 10]),
      lease('a', 20, 1),
      complete('a', [25, null], 1, { result: 'another' }),
      complete('a', [30, 40], 1),
      last('a', 99, succeeded('a', 1, { result: 'another' })),
    ]);
  });

  it('accepts another end after each retry, with or without a reply', () => {
    const earlier = [
      submit('a', [0, 10]),
      lease('a', 20, 1),
      fail('a', [30, 40], 1, { retryable: false }),
      read('a', [41, 42], failed),
    ];
    const after = [
      lease('a', 60, 2, { worker: 'w2' }),
      complete('a', [70, 80], 2),
      read('a', [90, 95], succeeded('a')),
    ];
    accepts([...earlier, change('retry', 'a', [50, 55]), ...after]);
    accepts([...earlier, change('retry', 'a', [50, null]), ...after]);
  });

  it('rejects two successful results even after a retry', () => {
    rejects('outcome-changed', [
      submit('a', [0, 10]),
      lease('a', 20, 1),
      complete('a', [30, null], 1, { result: 'one' }),
      local('a', [31, 32], succeeded('a', 1, { result: 'one' })),
      change('retry', 'a', [50, null]),
      lease('a', 60, 2),
      complete('a', [70, null], 2, { result: 'two' }),
      local('a', [90, 95], succeeded('a', 1, { result: 'two' })),
    ]);
  });

  it('accepts a node that lags, and the same end observed in several ways', () => {
    accepts([
      submit('a', [0, 10]),
      watched('x', 'a', 12, 'accepted', seen('a', 'queued')),
      lease('a', 20, 1),
      complete('a', [30, 40], 1),
      watched('x', 'a', 45, 'started', seen('a', 'running', 1)),
      local('a', [50, 60], seen('a', 'running', 1), 'n2'),
      watched('x', 'a', 61, 'ended', succeeded('a')),
      read('a', [62, 63], succeeded('a')),
      last('a', 99, succeeded('a')),
    ]);
  });
});

describe('outcome-invented', () => {
  it('rejects a result that no worker had reported by then', () => {
    rejects('outcome-invented', [
      submit('a', [0, 10]),
      lease('a', 20, 1),
      complete('a', [30, null], 1),
      read('a', [40, 50], succeeded('a', 1, { result: 'made up' })),
    ]);
    rejects('outcome-invented', [
      submit('a', [0, 10]),
      lease('a', 20, 1),
      read('a', [30, 40], succeeded('a')),
      complete('a', [45, null], 1),
    ]);
  });

  it('accepts a result whose report got no reply', () => {
    accepts([
      submit('a', [0, 10]),
      lease('a', 20, 1),
      complete('a', [30, null], 1),
      read('a', [40, 50], succeeded('a')),
    ]);
  });

  it('rejects a failed job if no worker reported a failure, or if the reported failure allows another attempt', () => {
    const earlier = [submit('a', [0, 10]), lease('a', 20, 1)];
    rejects('outcome-invented', [...earlier, read('a', [30, 40], failed)]);
    const [text] = rejects('outcome-invented', [
      ...earlier,
      fail('a', [25, null], 1),
      read('a', [30, 40], failed),
    ]);
    expect(text).toContain('allow another attempt');
  });

  it('rejects that a job failed because of lost workers before it reached its limit of attempts', () => {
    const lost = (attempt: number) => seen('a', 'failed', attempt, { errorCode: 'WORKER_LOST' });
    rejects('outcome-invented', [submit('a', [0, 10]), read('a', [30, 40], lost(2))]);
    accepts([submit('a', [0, 10]), read('a', [30, 40], lost(3))]);
    accepts([submit('a', [0, 10], { maxAttempts: 2 }), read('a', [30, 40], lost(2))]);
  });

  it('accepts the failure of the last attempt, and a failure that is not retryable', () => {
    const earlier = [submit('a', [0, 10], { maxAttempts: 1 }), lease('a', 20, 1)];
    accepts([...earlier, fail('a', [25, null], 1), read('a', [30, 40], failed)]);
    accepts([
      submit('a', [0, 10]),
      lease('a', 20, 1),
      fail('a', [25, null], 1, { retryable: false }),
      read('a', [30, 40], failed),
    ]);
  });

  it('rejects a cancelled job without a request to cancel it, unless its clients may have left', () => {
    rejects('outcome-invented', [submit('a', [0, 10]), read('a', [30, 40], cancelled)]);
    rejects('outcome-invented', [
      submit('a', [0, 10]),
      read('a', [30, 40], cancelled),
      change('cancel', 'a', [50, null]),
    ]);
    accepts([submit('a', [0, 10], { waits: true }), read('a', [30, 40], cancelled)]);
    accepts([submit('a', [0, 10]), change('cancel', 'a', [20, null]), read('a', [30, 40], cancelled)]);
  });

  it('rejects that a job expired without a start deadline or long before it', () => {
    const expired = seen('a', 'expired', 0, { errorCode: 'EXPIRED' });
    rejects('outcome-invented', [submit('a', [0, 10]), read('a', [30, 40], expired)]);
    rejects('outcome-invented', [submit('a', [0, 10], { startDeadline: 300 }), read('a', [30, 40], expired)]);
    accepts([submit('a', [0, 10], { startDeadline: 120 }), read('a', [30, 40], expired)]);
  });
});
