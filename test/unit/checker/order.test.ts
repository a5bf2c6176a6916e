import { describe, expect, it } from 'vitest';
import type { HistoryEvent, Submit } from '../../checker/index.js';
import { accepts, change, fail, interrupted, lease, rejects, release, submit } from './events.js';

/** Returns a history in which `b` is submitted after `a` was accepted, but assigned before `a`. */
function overtaking(first: Partial<Submit> = {}, second: Partial<Submit> = {}): HistoryEvent[] {
  return [
    submit('a', [0, 10], first),
    submit('b', [11, 20], second),
    lease('b', 30, 1),
    lease('a', 35, 2, { worker: 'w2' }),
  ];
}

describe('order', () => {
  it('rejects that a job was assigned before one that was accepted earlier, as the tokens show', () => {
    const [text] = rejects('order', overtaking());
    expect(text).toContain('a was accepted before b');
  });

  it('rejects a wrong order within a stream even if the calls overlapped', () => {
    const stream = { stream: 's' };
    rejects('order', [
      submit('a', [0, 10], stream),
      submit('b', [0, 10], stream),
      lease('b', 30, 1),
      lease('a', 35, 2, { worker: 'w2' }),
    ]);
  });

  it('accepts any order if it is not known which job was accepted first', () => {
    accepts([
      submit('a', [0, 10]),
      submit('b', [0, 10]),
      lease('b', 30, 1),
      lease('a', 35, 2, { worker: 'w2' }),
    ]);
    accepts([
      submit('a', [0, null]),
      submit('b', [11, 20]),
      lease('b', 30, 1),
      lease('a', 35, 2, { worker: 'w2' }),
    ]);
  });

  it('accepts leases that are observed out of the order in which they were granted', () => {
    accepts([submit('a', [0, 10]), submit('b', [11, 20]), lease('b', 30, 2), lease('a', 35, 1)]);
  });

  it('ignores jobs of different namespaces and priorities, and delayed jobs', () => {
    accepts(overtaking({ priority: 2 }, { priority: 1 }));
    accepts(overtaking({ namespace: 'other' }));
    accepts(overtaking({ due: 5 }));
  });

  it('accepts that a released job moves to the tail', () => {
    accepts([
      submit('a', [0, 10]),
      lease('a', 12, 1),
      submit('b', [11, 20]),
      release('a', [13, 21], 1),
      lease('b', 30, 2),
      lease('a', 35, 3),
    ]);
    accepts([...overtaking(), change('retry', 'a', [40, null])]);
  });

  it('rejects that a returned job was assigned before one that had been waiting', () => {
    for (const back of [release('a', [20, 21], 1), fail('a', [20, 21], 1)]) {
      const again = lease('a', 30, 2, { attempt: back.outcome === 'fail' ? 2 : 1 });
      const waits = [submit('b', [13, 19]), lease('b', 35, 3, { worker: 'w2' })];
      const [text] = rejects('order', [submit('a', [0, 10]), lease('a', 12, 1), back, ...waits, again]);
      expect(text).toContain('b was accepted before a returned to the queue');
    }
  });

  it('rejects that a job overtakes another after losing its lease, if tokens prove that the other was already waiting', () => {
    const earlier = [
      submit('a', [0, 10]),
      submit('b', [11, 20]),
      lease('a', 40, 2),
      lease('a', 60, 3, { worker: 'w2', attempt: 2 }),
      lease('b', 70, 4),
    ];
    // `a` may have returned before `b` was accepted.
    accepts(earlier);
    // `c` was submitted at 30 ms, so its token 1 and the later token 2 were not granted before then. `a` therefore lost its lease
    // and returned to the queue after `b` was accepted.
    const later = [submit('c', [30, 31], { priority: 2 }), lease('c', 35, 1, { worker: 'w3' })];
    rejects('order', [...earlier, ...later]);
  });

  it('rejects that a released job is overtaken by one that was accepted later', () => {
    const earlier = [
      submit('a', [0, 10]),
      lease('a', 12, 1),
      release('a', [13, 14], 1),
      submit('b', [15, 20]),
    ];
    rejects('order', [...earlier, lease('b', 30, 2), lease('a', 35, 3, { worker: 'w2' })]);
    accepts([...earlier, lease('a', 30, 2), lease('b', 35, 3, { worker: 'w2' })]);
    // `a` was assigned in between, and that lease was lost.
    accepts([...earlier, lease('b', 30, 3), lease('a', 35, 4, { worker: 'w2', attempt: 2 })]);
    accepts([...earlier, lease('b', 30, 2), lease('a', 35, 3, { worker: 'w2' }), interrupted('w3', 25)]);
  });

  it('rejects that a delayed job was assigned before one that was waiting when the delayed job became due', () => {
    const waits = [submit('b', [400, 500]), lease('b', 1_010, 2, { worker: 'w2' })];
    rejects('order', [submit('a', [0, 10], { due: 1_000 }), ...waits, lease('a', 1_005, 1)]);
    // Within the tolerance for clock errors, `a` may have been due before `b` was accepted.
    accepts([submit('a', [0, 10], { due: 550 }), ...waits, lease('a', 1_005, 1)]);
  });

  it('accepts any order if an earlier lease may not have reached its worker', () => {
    accepts([...overtaking(), interrupted('w3', 25)]);
    rejects('order', [...overtaking(), interrupted('w3', 40)]);
    accepts([...overtaking(), interrupted('w3', 1, 25)]);
    accepts([...overtaking(), interrupted('w3', 1, 100)]);
    accepts([...overtaking(), interrupted('w3', 1, 100), interrupted('w4', 2)]);
    rejects('order', [...overtaking(), interrupted('w3', 40, 100)]);
    accepts(overtaking(), { unseenLeaseMs: 30 });
  });

  it('allows for a job that was reserved ahead only if a token is missing', () => {
    rejects('order', overtaking(), { hasUnseenReturns: true });
    const later = overtaking().map((one) =>
      'token' in one && one.token > 0 ? { ...one, token: one.token + 1 } : one,
    );
    rejects('order', later);
    accepts(later, { hasUnseenReturns: true });
  });

  it('is not checked if workers do not record interruptions or do not show tokens', () => {
    accepts(overtaking(), { unseenLeaseMs: 0 });
    accepts([...overtaking(), submit('c', [0, 5]), lease('c', 36, 0, { attempt: 0, worker: 'g' })]);
  });
});
