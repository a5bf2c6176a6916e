import { describe, expect, it } from 'vitest';
import { examine, type HistoryEvent } from '../../checker/index.js';
import {
  accepts,
  change,
  complete,
  fail,
  GUARANTEES,
  lease,
  local,
  read,
  rejects,
  release,
  seen,
  submit,
  succeeded,
  watched,
} from './events.js';

const made = submit('a', [0, 10]);
const failed = seen('a', 'failed', 1, { errorCode: 'E' });
const cancelled = seen('a', 'cancelled', 0, { errorCode: 'CANCELLED' });

/** Expects that the history is not linearizable. Returns the text of the violation. */
function rejected(...events: HistoryEvent[]): string {
  return rejects('not-linearizable', events)[0]!;
}

describe('not-linearizable', () => {
  it('rejects that a job is absent after its acknowledgement, and accepts it during the submission', () => {
    expect(rejected(made, read('a', [20, 30], 'absent'))).toContain('(absent)');
    accepts([made, read('a', [5, 30], 'absent')]);
    accepts([submit('a', [0, null]), read('a', [20, 30], 'absent'), lease('a', 40, 1)]);
    accepts([made, local('a', [20, 30], 'absent')]);
  });

  it('rejects that a job is absent after it was read', () => {
    rejected(submit('a', [0, null]), read('a', [12, 15], seen('a', 'queued')), read('a', [20, 30], 'absent'));
  });

  it('rejects that a job is live after it has ended', () => {
    const earlier = [made, lease('a', 20, 1), complete('a', [30, 40], 1)];
    rejected(...earlier, read('a', [50, 60], seen('a', 'running', 1)));
    accepts([...earlier, read('a', [35, 60], seen('a', 'running', 1))]);
    accepts([...earlier, local('a', [50, 60], seen('a', 'running', 1))]);
    rejected(made, change('cancel', 'a', [15, null]), watched('x', 'a', 20, 'accepted', cancelled), {
      ...read('a', [50, 60], seen('a', 'queued')),
    });
  });

  it('accepts that a failed job is live again after a retry that may have been applied', () => {
    const earlier = [made, lease('a', 20, 1), fail('a', [30, 40], 1, { retryable: false })];
    rejected(...earlier, read('a', [50, 60], seen('a', 'queued')));
    accepts([...earlier, change('retry', 'a', [45, null]), read('a', [50, 60], seen('a', 'queued'))]);
    rejected(...earlier, change('retry', 'a', [65, null]), read('a', [50, 60], seen('a', 'queued')));
  });

  it('rejects the retry of a job that had not ended or had succeeded', () => {
    const running = [made, lease('a', 20, 1), read('a', [21, 22], seen('a', 'running', 1))];
    rejected(...running, complete('a', [30, 40], 1), change('retry', 'a', [50, 60]));
    accepts([
      ...running,
      fail('a', [30, 40], 1, { retryable: false }),
      change('retry', 'a', [45, 46]),
      lease('a', 60, 2),
      fail('a', [61, 62], 2, { retryable: false }),
      change('retry', 'a', [63, 64]),
    ]);
  });

  it('rejects an attempt number that decreases by more than a released lease explains', () => {
    const running = read('a', [20, 30], seen('a', 'running', 2));
    accepts([made, running, read('a', [40, 50], seen('a', 'queued', 1))]);
    rejected(made, running, read('a', [40, 50], seen('a', 'queued', 0)));
    rejected(made, running, read('a', [40, 50], seen('a', 'scheduled', 1)));
    rejected(made, read('a', [20, 30], seen('a', 'queued', 1)), read('a', [40, 50], seen('a', 'running', 1)));
  });

  it('accepts only the states that follow a failed, lost or released attempt', () => {
    const running = [made, lease('a', 20, 1), read('a', [21, 22], seen('a', 'running', 1))];
    accepts([...running, fail('a', [30, 40], 1), read('a', [41, 42], seen('a', 'scheduled', 1))]);
    accepts([...running, release('a', [30, 40], 1), read('a', [41, 42], seen('a', 'queued', 0))]);
    accepts([...running, read('a', [41, 42], seen('a', 'queued', 0))]);
    rejected(...running, fail('a', [30, 40], 1), read('a', [41, 42], seen('a', 'running', 1)));
    rejected(...running, fail('a', [30, 40], 1), read('a', [41, 42], seen('a', 'queued', 0)));
  });

  it('rejects impossible states after a cancel, and accepts the outcome that the worker reports', () => {
    const cancel = change('cancel', 'a', [25, 30]);
    rejected(made, cancel, read('a', [40, 50], seen('a', 'queued')));
    rejected(made, lease('a', 20, 1), cancel, read('a', [40, 50], seen('a', 'scheduled', 1)));
    const running = [made, lease('a', 20, 1), cancel, read('a', [32, 33], seen('a', 'running', 1))];
    accepts([...running, complete('a', [40, 50], 1), read('a', [60, 70], succeeded('a'))]);
    accepts([...running, fail('a', [40, 50], 1), read('a', [60, 70], { ...cancelled, attempt: 1 })]);
    rejected(...running, fail('a', [40, 50], 1, { retryable: false }), read('a', [60, 70], failed));
  });

  it('rejects that a cancel was accepted after the job had ended in another state', () => {
    rejected(made, lease('a', 20, 1), complete('a', [30, 40], 1), change('cancel', 'a', [50, 60]));
  });

  it('rejects that a deleted job exists, or that a live job was deleted', () => {
    const earlier = [made, lease('a', 20, 1), complete('a', [30, 40], 1), change('delete', 'a', [50, 60])];
    rejected(...earlier, read('a', [70, 80], succeeded('a')));
    accepts([...earlier, read('a', [55, 80], succeeded('a')), read('a', [90, 95], 'absent')]);
    rejected(made, change('delete', 'a', [15, 18]), read('a', [20, 25], seen('a', 'queued')));
  });

  it('accepts the repetition of the last outcome', () => {
    const earlier = [made, lease('a', 20, 1), complete('a', [30, null], 1)];
    accepts([...earlier, complete('a', [50, 60], 1), complete('a', [70, 80], 1)]);
    accepts([
      ...earlier,
      complete('a', [50, 60], 1),
      change('delete', 'a', [61, 62]),
      complete('a', [70, 80], 1),
    ]);
  });

  it('accepts that a result without a reply takes effect at any later time, but not that the job runs again afterwards', () => {
    const earlier = [made, lease('a', 20, 1), complete('a', [30, null], 1), complete('a', [31, null], 1)];
    accepts([
      ...earlier,
      read('a', [40, 50], seen('a', 'running', 1)),
      read('a', [60, 70], succeeded('a')),
      read('a', [80, 90], succeeded('a')),
    ]);
    rejected(...earlier, read('a', [40, 50], succeeded('a')), read('a', [60, 70], seen('a', 'running', 1)));
  });

  it('accepts that a submission was coalesced only if the job was live', () => {
    const keyed = submit('a', [0, 10], { uniqueKey: 'k' });
    const join = submit('b', [50, 60], { uniqueKey: 'k', answer: { job: 'a', disposition: 'coalesced' } });
    accepts([keyed, join]);
    accepts([keyed, lease('a', 20, 1), complete('a', [30, 55], 1), join]);
    rejected(keyed, lease('a', 20, 1), complete('a', [30, 40], 1), join);
  });

  it('concludes that a lease was already granted when a larger token was observed', () => {
    // Token 1 was granted before token 9, which was observed at 15 ms. So the job was already running at the read.
    rejected(
      made,
      submit('b', [11, 12], { priority: 0 }),
      lease('b', 15, 9),
      read('a', [20, 25], seen('a', 'queued', 0)),
      lease('a', 30, 1),
      fail('a', [31, 32], 1),
    );
    accepts([
      made,
      submit('b', [11, 12], { priority: 0 }),
      lease('b', 28, 9),
      read('a', [20, 25], seen('a', 'queued', 0)),
      lease('a', 30, 1),
      fail('a', [31, 32], 1),
    ]);
  });

  it('names the states that were possible before the contradicting call', () => {
    expect(
      rejected(made, lease('a', 20, 1), complete('a', [30, 40], 1), read('a', [50, 60], seen('a', 'queued'))),
    ).toContain('succeeded result of a');
  });

  it('checks Gearman jobs, which show neither token nor attempt', () => {
    const earlier = [made, lease('a', 20, 0, { attempt: 0 }), complete('a', [30, null], 0)];
    accepts([...earlier, read('a', [25, 26], seen('a', 'queued')), read('a', [40, 50], succeeded('a'))]);
    rejected(...earlier, read('a', [40, 50], succeeded('a')), read('a', [60, 70], seen('a', 'queued')));
  });
});

describe('the search limit', () => {
  it('is not reached by a job with many changes without a reply', () => {
    const unknown = Array.from({ length: 40 }, (_, i) => [
      change('cancel', 'a', [15 + i, null]),
      change('retry', 'a', [15 + i, null]),
      change('delete', 'a', [15 + i, null]),
    ]).flat();
    const reads = Array.from({ length: 20 }, (_, i) =>
      read('a', [100 + 10 * i, 105 + 10 * i], i % 2 === 0 ? cancelled : seen('a', 'queued')),
    );
    expect(examine({ events: [made, ...unknown, ...reads], guarantees: GUARANTEES })).toEqual({
      violations: [],
      undecided: [],
    });
    const late = read('a', [900, 905], 'absent');
    rejected(made, ...unknown, ...reads, late, read('a', [910, 915], seen('a', 'queued')));
  });

  it('is a violation if too many jobs reach it', () => {
    const rulesWith = (jobs: number): string[] => {
      const events = Array.from({ length: jobs }, (_, i) => `j${i}`).flatMap((job) => [
        submit(job, [0, 10]),
        ...Array.from({ length: 12 }, (_, i) => read(job, [20 + i, 60 + i], seen(job, 'queued'))),
      ]);
      return examine({ events, guarantees: GUARANTEES }, 50).violations.map(({ rule }) => rule);
    };
    expect([rulesWith(5), rulesWith(6)]).toEqual([[], ['undecided']]);
  });

  it('leaves a job undecided when it is reached, and causes no violation', () => {
    const many = Array.from({ length: 12 }, (_, i) => read('a', [20 + i, 60 + i], seen('a', 'queued')));
    const found = examine({ events: [made, ...many], guarantees: GUARANTEES }, 50);
    expect(found).toEqual({ violations: [], undecided: ['a'] });
    expect(examine({ events: [made, ...many], guarantees: GUARANTEES })).toEqual({
      violations: [],
      undecided: [],
    });
  });
});
