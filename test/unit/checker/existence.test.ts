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
  refused,
  rejects,
  seen,
  submit,
  succeeded,
} from './events.js';

describe('lost', () => {
  it('rejects an acknowledged job that is missing on a node at the end', () => {
    const [text] = rejects('lost', [submit('a', [0, 10]), last('a', 500, 'absent', { node: 'n2' })]);
    expect(text).toContain('n2 does not have it at the end');
  });

  it('rejects the loss of a job whose acceptance is shown only by a lease', () => {
    rejects('lost', [submit('a', [0, null]), lease('a', 20, 1), last('a', 500, 'absent')]);
  });

  it('rejects the loss of a job with which another submission was coalesced', () => {
    const joined = submit('b', [20, 30], {
      uniqueKey: 'k',
      answer: { job: 'a', disposition: 'coalesced' },
    });
    rejects('lost', [submit('a', [0, null], { uniqueKey: 'k' }), joined, last('a', 500, 'absent')]);
  });

  it('accepts that a job without acknowledgement does not exist', () => {
    accepts([submit('a', [0, null]), last('a', 500, 'absent')]);
  });

  it('accepts that a job is gone after a delete without a reply', () => {
    accepts([
      submit('a', [0, 10]),
      lease('a', 20, 1),
      complete('a', [30, 40], 1),
      change('delete', 'a', [50, null]),
      last('a', 500, 'absent'),
    ]);
  });

  it('accepts that a job is gone if its retention may have ended, given the tolerance for clock errors', () => {
    const earlier = [submit('a', [0, 10]), lease('a', 20, 1), complete('a', [30, 40], 1)];
    accepts([...earlier, last('a', 30 + 10_000 - 200, 'absent')]);
    rejects('lost', [...earlier, last('a', 30 + 10_000 - 201, 'absent')]);
  });

  it('prefers the retention of the job over that of the cluster', () => {
    const earlier = [
      submit('a', [0, 10], { retentionMs: 0 }),
      lease('a', 20, 1),
      complete('a', [30, null], 1),
    ];
    accepts([...earlier, last('a', 500, 'absent')]);
  });

  it('applies the longer retention of failed jobs', () => {
    const earlier = [submit('a', [0, 10]), lease('a', 20, 1), fail('a', [30, 40], 1, { retryable: false })];
    rejects('lost', [...earlier, last('a', 15_000, 'absent')]);
    accepts([...earlier, last('a', 20_000, 'absent')]);
  });
});

describe('invented', () => {
  it('rejects a job without a submission', () => {
    rejects('invented', [lease('a', 20, 1)]);
    rejects('invented', [read('a', [5, 10], seen('a', 'queued'))]);
  });

  it('rejects a job that is observed before its first submission', () => {
    const [text] = rejects('invented', [lease('a', 20, 1), submit('a', [25, 30])]);
    expect(text).toContain('began at 25 ms');
  });

  it('accepts a job whose submission got no reply', () => {
    accepts([submit('a', [0, null]), lease('a', 20, 1), complete('a', [30, 40], 1)]);
  });

  it('accepts a job that a schedule created', () => {
    accepts([
      lease('a', 20, 1),
      complete('a', [30, 40], 1),
      last('a', 500, succeeded('a'), { madeBy: 's/1' }),
    ]);
  });

  it('rejects that a submission was coalesced with a job that was never submitted', () => {
    const joined = submit('b', [20, 30], {
      uniqueKey: 'k',
      answer: { job: 'a', disposition: 'coalesced' },
    });
    rejects('invented', [joined]);
  });
});

describe('not-applied', () => {
  it('rejects that a refused submission created a job', () => {
    rejects('not-applied', [refused(submit('a', [0, 10]), 'LIMIT_REACHED'), lease('a', 20, 1)]);
  });

  it('accepts a job with one refused submission and one without a reply', () => {
    accepts([
      submit('a', [0, null]),
      refused(submit('a', [5, 10]), 'LIMIT_REACHED'),
      lease('a', 20, 1),
      complete('a', [30, 40], 1),
    ]);
  });

  it('rejects that a refused result became the outcome', () => {
    rejects('not-applied', [
      submit('a', [0, 10]),
      lease('a', 20, 1),
      refused(complete('a', [30, 40], 1), 'LEASE_LOST'),
      read('a', [50, 60], succeeded('a')),
    ]);
  });

  it('rejects that a refused cancel took effect', () => {
    rejects('not-applied', [
      submit('a', [0, 10]),
      refused(change('cancel', 'a', [20, 30])),
      read('a', [50, 60], seen('a', 'cancelled', 0, { errorCode: 'CANCELLED' })),
    ]);
  });

  it('rejects that a refused failure became the outcome', () => {
    rejects('not-applied', [
      submit('a', [0, 10]),
      lease('a', 20, 1),
      refused(fail('a', [30, 40], 1, { retryable: false }), 'LEASE_LOST'),
      read('a', [50, 60], seen('a', 'failed', 1, { errorCode: 'E' })),
    ]);
  });

  it('accepts a job with a refused result if an earlier report of that result may have been applied', () => {
    accepts([
      submit('a', [0, 10]),
      lease('a', 20, 1),
      complete('a', [30, null], 1),
      refused(complete('a', [45, 50], 1), 'LIMIT_REACHED'),
      read('a', [50, 60], succeeded('a')),
    ]);
  });
});

describe('retention', () => {
  const earlier = [submit('a', [0, 10]), lease('a', 20, 1), complete('a', [30, 40], 1)];

  it('rejects that an ended job is absent during its retention', () => {
    const [text] = rejects('retention', [...earlier, read('a', [5_000, 5_010], 'absent')]);
    expect(text).toContain('had ended by 40 ms');
  });

  it('accepts that an ended job is absent after the possible end of its retention, after a delete, and on a node that lags', () => {
    accepts([...earlier, read('a', [9_830, 9_840], 'absent')]);
    accepts([...earlier, change('delete', 'a', [50, null]), read('a', [60, 70], 'absent')]);
    accepts([...earlier, local('a', [60, 70], 'absent')]);
  });

  it('rejects that an ended job is absent if the delete began later or was refused', () => {
    rejects('retention', [...earlier, read('a', [60, 70], 'absent'), change('delete', 'a', [80, null])]);
    rejects('retention', [
      ...earlier,
      refused(change('delete', 'a', [45, 50])),
      read('a', [60, 70], 'absent'),
    ]);
  });
});

describe('unfinished', () => {
  it('rejects an accepted job that has not ended at the end of the run', () => {
    rejects('unfinished', [submit('a', [0, 10]), last('a', 100_000, seen('a', 'queued'))]);
    rejects('unfinished', [submit('a', [0, null]), last('a', 100_000, seen('a', 'running', 1))]);
  });

  it('accepts a job that is not due yet, and one that was never created', () => {
    accepts([submit('a', [0, 10], { due: 150_000 }), last('a', 100_000, seen('a', 'scheduled'))]);
    accepts([submit('a', [0, null]), last('a', 100_000, 'absent')]);
  });
});
