import { describe, it } from 'vitest';
import type { HistoryEvent } from '../../checker/index.js';
import {
  accepts,
  change,
  complete,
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

const LEASED = [submit('a', [0, 10]), lease('a', 20, 1)];
const LOST = 'LEASE_LOST';

describe('repeated-outcome', () => {
  it('rejects that the outcome that ended the job is refused when it is repeated', () => {
    rejects('repeated-outcome', [
      ...LEASED,
      complete('a', [30, 40], 1),
      refused(complete('a', [50, 60], 1, { node: 'n2' }), LOST),
    ]);
    rejects('repeated-outcome', [
      ...LEASED,
      fail('a', [30, 40], 1, { retryable: false }),
      refused(fail('a', [50, 60], 1, { retryable: false }), LOST),
    ]);
  });

  it('rejects the refusal of one of two equal reports that were sent at the same time', () => {
    rejects('repeated-outcome', [
      ...LEASED,
      refused(complete('a', [30, 36], 1), LOST),
      complete('a', [30, 40], 1, { node: 'n2' }),
    ]);
  });

  it('rejects the refusal of a repeated result if the first report got no reply but was applied', () => {
    const withoutReply = [
      ...LEASED,
      complete('a', [30, null], 1),
      refused(complete('a', [50, 60], 1, { node: 'n2' }), LOST),
    ];
    rejects('repeated-outcome', [...withoutReply, last('a', 99, succeeded('a'))]);
    rejects('repeated-outcome', [...withoutReply, read('a', [70, 80], succeeded('a'))]);
    accepts(withoutReply);
  });

  it('rejects the refusal for a deleted job', () => {
    rejects('repeated-outcome', [
      ...LEASED,
      complete('a', [30, 40], 1),
      change('delete', 'a', [41, 42]),
      refused(complete('a', [50, 60], 1), LOST),
    ]);
  });

  it('accepts the refusal once the cluster may have forgotten the job id', () => {
    const late = refused(complete('a', [50, 60], 1), LOST);
    accepts([...LEASED, complete('a', [30, 40], 1), late], { dedupeWindowMs: 100 });
  });

  it('accepts the refusal of a different outcome, of the same lease or another', () => {
    accepts([...LEASED, complete('a', [30, 40], 1), refused(fail('a', [50, 60], 1), LOST)]);
    accepts([
      ...LEASED,
      complete('a', [30, 40], 1, { result: 'x' }),
      refused(complete('a', [50, 60], 1, { result: 'y' }), LOST),
    ]);
    accepts([
      ...LEASED,
      lease('a', 30, 2, { worker: 'w2', attempt: 2 }),
      complete('a', [40, 50], 2),
      refused(complete('a', [45, 60], 1), LOST),
      refused(complete('a', [70, 80], 1), LOST),
      last('a', 99, succeeded('a', 2)),
    ]);
  });

  it('ignores outcomes that do not end the job', () => {
    accepts([...LEASED, release('a', [30, 40], 1), refused(release('a', [50, 60], 1), LOST)]);
    accepts([...LEASED, fail('a', [30, 40], 1), refused(fail('a', [50, 60], 1), LOST)]);
    accepts([
      ...LEASED,
      fail('a', [30, 40], 1, { retryable: false }),
      change('retry', 'a', [42, 44]),
      refused(fail('a', [50, 60], 1, { retryable: false }), LOST),
    ]);
  });

  it('accepts a refusal for another reason', () => {
    accepts([...LEASED, complete('a', [30, 40], 1), refused(complete('a', [50, 60], 1), 'LIMIT_REACHED')]);
  });
});

describe('lease-short', () => {
  const untilOneSecond: HistoryEvent[] = [submit('a', [0, 10]), lease('a', 20, 1, { until: 1_000 })];

  it('rejects that a lease ends before its duration has passed', () => {
    rejects('lease-short', [...untilOneSecond, leaseLost('w1', 40, 1)]);
    rejects('lease-short', [...untilOneSecond, lease('a', 40, 2, { worker: 'w2', attempt: 2 })]);
  });

  it('accepts that a lease ends after its duration has passed', () => {
    accepts([...untilOneSecond, leaseLost('w1', 1_001, 1)]);
    accepts([...untilOneSecond, lease('a', 1_002, 2, { worker: 'w2', attempt: 2 })]);
  });

  it('accepts an earlier end if the worker may have ended the lease', () => {
    accepts([...untilOneSecond, release('a', [25, null], 1), lease('a', 40, 2, { worker: 'w2' })]);
    accepts([...untilOneSecond, fail('a', [25, 30], 1), lease('a', 40, 2, { worker: 'w2', attempt: 2 })]);
    accepts([
      ...untilOneSecond,
      fail('a', [25, 30], 1, { retryable: false }),
      refused(complete('a', [32, 40], 1), LOST),
    ]);
    // The worker's node sent the report twice: the first was applied, and the second came too late.
    const twice = refused(fail('a', [25, 60], 1), LOST);
    accepts([...untilOneSecond, lease('a', 40, 2, { worker: 'w2', attempt: 2 }), twice]);
    for (const late of [fail('a', [50, null], 1), refused(fail('a', [50, 60], 1), LOST)]) {
      rejects('lease-short', [...untilOneSecond, lease('a', 40, 2, { worker: 'w2', attempt: 2 }), late]);
    }
  });

  it('accepts an earlier end if the job was cancelled or its clients may have left', () => {
    const ended = [refused(complete('a', [30, 40], 1), LOST), last('a', 99, seen('a', 'cancelled', 1))];
    accepts([...untilOneSecond, change('cancel', 'a', [22, null]), ...ended]);
    accepts([submit('a', [0, 10], { waits: true }), untilOneSecond[1]!, ...ended]);
  });

  it('ignores leases that last as long as a connection', () => {
    accepts([...LEASED, refused(complete('a', [30, 40], 1), LOST)]);
  });
});
