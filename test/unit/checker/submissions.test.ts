import { describe, expect, it } from 'vitest';
import type { HistoryEvent, Submit } from '../../checker/index.js';
import {
  accepts,
  change,
  complete,
  fail,
  last,
  lease,
  read,
  refused,
  rejects,
  seen,
  submit,
} from './events.js';

const again = { answer: { job: 'a', disposition: 'same-id' } } as const;
const joins = (job: string) => ({
  uniqueKey: 'k',
  answer: { job, disposition: 'coalesced' as const },
});

describe('same-id', () => {
  it('rejects that two submissions created a job with the same id, one after the other or concurrently', () => {
    const [text] = rejects('same-id', [submit('a', [0, 10]), submit('a', [20, 30])]);
    expect(text).toContain('a was created twice');
    rejects('same-id', [submit('a', [0, 10]), submit('a', [5, 15])]);
  });

  it('rejects ID_REUSED for a repetition', () => {
    const refused = submit('a', [20, 30], { fate: 'not-applied', error: 'ID_REUSED', answer: null });
    expect(rejects('same-id', [submit('a', [0, 10]), refused])[0]).toContain('a repetition was rejected');
  });

  it('rejects that a job is created although it exists', () => {
    rejects('same-id', [submit('a', [0, 10], again), submit('a', [20, 30])]);
    rejects('same-id', [submit('a', [0, null]), lease('a', 10, 1), submit('a', [20, 30])]);
  });

  it('rejects that a job exists although its submission was coalesced with another job', () => {
    const first = submit('a', [0, 10], { uniqueKey: 'k' });
    rejects('same-id', [first, submit('b', [20, 30], joins('a')), submit('b', [40, 50], { uniqueKey: 'k' })]);
    rejects('same-id', [first, submit('b', [20, 30], joins('a')), read('b', [40, 50], seen('b', 'queued'))]);
  });

  it('rejects that a submission was coalesced with two jobs, or with a job that has another unique key', () => {
    rejects('same-id', [
      submit('a', [0, 10], { uniqueKey: 'k' }),
      lease('a', 11, 1),
      fail('a', [12, 13], 1, { retryable: false }),
      submit('c', [14, 15], { uniqueKey: 'k' }),
      submit('b', [20, 30], joins('a')),
      submit('b', [40, 50], joins('c')),
    ]);
    rejects('same-id', [submit('a', [0, 10], { uniqueKey: 'j' }), submit('b', [20, 30], joins('a'))]);
    rejects('same-id', [submit('a', [0, 10]), submit('b', [20, 30], { ...joins('a'), uniqueKey: '' })]);
  });

  it('rejects a reply whose job contradicts its disposition', () => {
    rejects('same-id', [
      submit('a', [0, 10]),
      submit('b', [20, 30], { answer: { job: 'a', disposition: 'created' } }),
    ]);
    rejects('same-id', [submit('a', [0, 10], { uniqueKey: 'k' }), submit('a', [20, 30], joins('a'))]);
  });

  it('accepts a repeated submission, concurrent or after a lost reply', () => {
    accepts([submit('a', [0, 10]), submit('a', [20, 30], again)]);
    accepts([submit('a', [0, 20], again), submit('a', [5, 10])]);
    accepts([submit('a', [0, null]), submit('a', [20, 30], again)]);
    // The client library repeated the call itself.
    accepts([submit('a', [0, 30], again)]);
    accepts([submit('a', [0, null]), submit('a', [20, 30])]);
  });

  it('accepts that a repeated submission is coalesced with the same job, even after that job ended', () => {
    accepts([
      submit('a', [0, 10], { uniqueKey: 'k' }),
      submit('b', [12, 13], joins('a')),
      lease('a', 15, 1),
      complete('a', [20, 25], 1),
      submit('b', [40, 50], joins('a')),
    ]);
  });
});

describe('all-or-nothing', () => {
  const whole = (job: string, end: number | null, more: Partial<Submit> = {}): Submit =>
    submit(job, [0, end], { call: 'c', allOrNothing: true, ...more });

  it('rejects that some jobs were accepted and some refused', () => {
    rejects('all-or-nothing', [whole('a', 10), refused(whole('b', 10), 'LIMIT_REACHED')]);
  });

  it('rejects that one job exists and the other does not after a submission without a reply', () => {
    const [text] = rejects('all-or-nothing', [
      whole('a', null),
      whole('b', null),
      lease('a', 20, 1),
      read('b', [30, 40], 'absent'),
    ]);
    expect(text).toContain('but b does not exist');
    rejects('all-or-nothing', [
      whole('a', null),
      whole('b', null),
      lease('a', 20, 1),
      complete('a', [25, 30], 1),
      last('b', 99, 'absent'),
    ]);
  });

  it('accepts that all jobs exist, or none', () => {
    accepts([whole('a', 10), whole('b', 10), lease('a', 20, 1), lease('b', 21, 2)]);
    accepts([whole('a', null), whole('b', null), last('a', 99, 'absent'), last('b', 99, 'absent')]);
    accepts([refused(whole('a', 10)), refused(whole('b', 10)), last('a', 99, 'absent')]);
  });

  it('accepts a missing job that may have been coalesced, deleted, or not submitted yet', () => {
    const there: HistoryEvent[] = [whole('a', null), lease('a', 20, 1)];
    accepts([...there, whole('b', null, { uniqueKey: 'k' }), read('b', [30, 40], 'absent')]);
    accepts([...there, whole('b', null), change('delete', 'b', [22, null]), read('b', [30, 40], 'absent')]);
    accepts([...there, whole('b', null), read('b', [10, 40], 'absent')]);
  });

  it('accepts that only one of the jobs exists if another submission may have created it', () => {
    accepts([
      whole('a', null),
      whole('b', null),
      submit('a', [5, null]),
      lease('a', 20, 1),
      read('b', [30, 40], 'absent'),
    ]);
  });

  it('ignores submissions that are not all-or-nothing', () => {
    accepts([submit('a', [0, 10], { call: 'c' }), refused(submit('b', [0, 10], { call: 'c' }))]);
  });
});
