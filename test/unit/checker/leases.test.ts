import { describe, expect, it } from 'vitest';
import {
  accepts,
  change,
  complete,
  defaults,
  fail,
  last,
  lease,
  leaseLost,
  read,
  refused,
  rejects,
  release,
  seen,
  submit,
  succeeded,
} from './events.js';

describe('fence', () => {
  it('rejects an outcome with an older token after a newer lease was observed', () => {
    const [text] = rejects('fence', [
      submit('a', [0, 10]),
      lease('a', 20, 1),
      lease('a', 30, 2, { worker: 'w2', attempt: 2 }),
      complete('a', [40, 50], 1),
    ]);
    expect(text).toContain('with token 1');
    expect(text).toContain('token 2');
  });

  it('rejects a late failure and a late release too', () => {
    const earlier = [
      submit('a', [0, 10]),
      lease('a', 20, 1),
      lease('a', 30, 2, { worker: 'w2', attempt: 2 }),
    ];
    rejects('fence', [...earlier, fail('a', [40, 50], 1)]);
    rejects('fence', [...earlier, release('a', [40, 50], 1)]);
  });

  it('accepts a repeated outcome that was first reported before the newer lease', () => {
    accepts([
      submit('a', [0, 10]),
      lease('a', 20, 1),
      fail('a', [22, null], 1),
      lease('a', 30, 2, { worker: 'w2', attempt: 2 }),
      fail('a', [40, 50], 1),
    ]);
  });

  it('accepts an outcome that is pending when the newer lease is observed', () => {
    accepts([
      submit('a', [0, 10]),
      lease('a', 20, 1),
      lease('a', 30, 2, { worker: 'w2', attempt: 2 }),
      fail('a', [25, 50], 1),
    ]);
  });

  it('accepts that a late outcome is refused or gets no reply', () => {
    const earlier = [
      submit('a', [0, 10]),
      lease('a', 20, 1),
      lease('a', 30, 2, { worker: 'w2', attempt: 2 }),
    ];
    accepts([...earlier, refused(complete('a', [40, 50], 1), 'LEASE_LOST')]);
    accepts([...earlier, complete('a', [40, null], 1)]);
  });

  it('rejects an outcome with a token that no worker received', () => {
    rejects('fence', [submit('a', [0, 10]), lease('a', 20, 1), complete('a', [40, 50], 7)]);
    rejects('fence', [submit('a', [0, 10]), complete('a', [20, 30], 1), lease('a', 35, 1)]);
  });

  it('accepts outcomes without a token, because Gearman workers see no tokens', () => {
    accepts([
      submit('a', [0, 10]),
      lease('a', 20, 0, { attempt: 0 }),
      complete('a', [40, 50], 0),
      last('a', 99, succeeded('a')),
    ]);
  });

  it('rejects an outcome that a worker reported after the notification that its lease has ended', () => {
    rejects('fence', [
      submit('a', [0, 10]),
      lease('a', 20, 1),
      leaseLost('w1', 30, 1),
      complete('a', [40, 50], 1),
    ]);
  });

  it('accepts an outcome that was first reported before the notification, or whose lease is not the one in the notification', () => {
    accepts([
      submit('a', [0, 10]),
      lease('a', 20, 1),
      complete('a', [25, null], 1),
      leaseLost('w1', 30, 1),
      complete('a', [40, 50], 1),
    ]);
    accepts([
      submit('a', [0, 10]),
      lease('a', 20, 2),
      leaseLost('w2', 30, 2),
      leaseLost('w1', 31, 1),
      complete('a', [40, 50], 2),
    ]);
  });
});

describe('lease-overlap', () => {
  it('rejects an outcome if the token of another job proves that a newer lease had already been granted', () => {
    const [text] = rejects('lease-overlap', [
      submit('a', [0, 10]),
      submit('b', [0, 10], { priority: 2 }),
      lease('a', 20, 1),
      // Token 3 is observed at 30 ms, so token 2 was granted by then, although its lease is observed later.
      lease('b', 30, 3),
      fail('a', [40, 50], 1),
      lease('a', 60, 2, { worker: 'w2', attempt: 2 }),
    ]);
    expect(text).toContain('a larger token had already been observed');
  });

  it('accepts an outcome that may have been reported before the newer lease was granted', () => {
    accepts([
      submit('a', [0, 10]),
      submit('b', [0, 10], { priority: 2 }),
      lease('a', 20, 1),
      fail('a', [25, 50], 1),
      lease('b', 30, 3),
      lease('a', 60, 2, { worker: 'w2', attempt: 2 }),
    ]);
  });

  it('rejects that a job is assigned again after an outcome has ended it', () => {
    rejects('lease-overlap', [
      submit('a', [0, 10]),
      lease('a', 20, 1),
      complete('a', [30, 40], 1),
      lease('a', 60, 2, { worker: 'w2', attempt: 2 }),
    ]);
    rejects('lease-overlap', [
      submit('a', [0, 10]),
      lease('a', 20, 1),
      fail('a', [30, 40], 1, { retryable: false }),
      lease('a', 60, 2, { worker: 'w2', attempt: 2 }),
    ]);
  });

  it('accepts a new lease after a retry of a failed job, and after a result that got no reply', () => {
    accepts([
      submit('a', [0, 10]),
      lease('a', 20, 1),
      fail('a', [30, 40], 1, { retryable: false }),
      change('retry', 'a', [50, null]),
      lease('a', 60, 2, { worker: 'w2' }),
    ]);
    accepts([
      submit('a', [0, 10]),
      lease('a', 20, 1),
      complete('a', [30, null], 1),
      lease('a', 60, 2, { worker: 'w2', attempt: 2 }),
      complete('a', [70, 80], 2),
    ]);
  });
});

describe('lease-order', () => {
  it('rejects the same token for two jobs', () => {
    rejects('lease-order', [
      submit('a', [0, 10]),
      submit('b', [0, 10]),
      lease('a', 20, 1),
      lease('b', 30, 1),
    ]);
  });

  it('rejects one lease at two workers', () => {
    rejects('lease-order', [submit('a', [0, 10]), lease('a', 20, 1), lease('a', 30, 1, { worker: 'w2' })]);
  });

  it('accepts that a worker gets a lease again when it resumes', () => {
    accepts([
      submit('a', [0, 10]),
      lease('a', 20, 1),
      lease('a', 30, 1, { node: 'n2' }),
      complete('a', [40, 50], 1),
    ]);
  });

  it('rejects a token smaller than one that was observed before the submission of the job', () => {
    const [text] = rejects('lease-order', [
      submit('a', [0, 10]),
      lease('a', 20, 5),
      submit('b', [30, 40], { priority: 0 }),
      lease('b', 50, 4),
    ]);
    expect(text).toContain('before the first submission of b at 30 ms');
  });

  it('accepts leases that are observed out of the order in which they were granted', () => {
    accepts([
      submit('a', [0, 10]),
      submit('b', [15, 18], { priority: 0 }),
      lease('a', 20, 5),
      lease('b', 50, 4, { worker: 'w2' }),
      complete('b', [60, 65], 4),
      complete('a', [66, 70], 5),
    ]);
    accepts([
      submit('a', [0, 10]),
      lease('a', 30, 2, { worker: 'w2', attempt: 2 }),
      lease('a', 50, 1),
      complete('a', [60, 65], 2),
    ]);
  });
});

describe('attempts', () => {
  it('rejects a second lease of a job that must start at most once', () => {
    const once = submit('a', [0, 10], { maxAttempts: 1, atMostOnce: true });
    rejects('started-twice', [once, lease('a', 20, 1), lease('a', 40, 2)]);
  });

  it('accepts a failure without a further attempt only if the job has become at most once', () => {
    const before = [submit('a', [0, 10]), lease('a', 20, 1), release('a', [30, 40], 1)];
    const end = read('a', [70, 80], seen('a', 'failed', 0, { errorCode: 'INTERRUPTED' }));
    accepts([...before, defaults('mail', [50, 60], { maxAttempts: 1, atMostOnce: true }), end]);
    rejects('outcome-invented', [...before, end]);
  });

  const firstAttempt = [submit('a', [0, 10]), lease('a', 20, 1)];

  it('rejects more attempts than the limit of the job', () => {
    rejects('attempts', [submit('a', [0, 10], { maxAttempts: 1 }), lease('a', 20, 4, { attempt: 2 })]);
    rejects('attempts', [submit('a', [0, 10]), read('a', [20, 30], seen('a', 'running', 4))]);
  });

  it('rejects an attempt number that increases by more than the possible number of leases', () => {
    rejects('attempts', [...firstAttempt, lease('a', 40, 2, { attempt: 3 })]);
    accepts([...firstAttempt, lease('a', 40, 3, { attempt: 3 })]);
  });

  it('rejects an attempt number that decreases, except after a retry', () => {
    const earlier = [submit('a', [0, 10]), lease('a', 20, 4, { attempt: 2 })];
    rejects('attempts', [...earlier, lease('a', 40, 5, { attempt: 1 })]);
    accepts([...earlier, change('retry', 'a', [30, null]), lease('a', 40, 5, { attempt: 1 })]);
  });

  it('rejects an unchanged attempt number after a failure, but not after a release or a loss', () => {
    rejects('attempts', [...firstAttempt, fail('a', [25, 30], 1), lease('a', 40, 3)]);
    accepts([...firstAttempt, fail('a', [25, null], 1), lease('a', 40, 3)]);
    accepts([...firstAttempt, release('a', [25, 30], 1), lease('a', 40, 3)]);
    accepts([...firstAttempt, lease('a', 40, 3)]);
  });

  it('rejects two attempt numbers with one token', () => {
    rejects('attempts', [...firstAttempt, lease('a', 40, 1, { attempt: 2, node: 'n2' })]);
  });
});
