import { describe, expect, it } from 'vitest';
import { accepts, complete, last, lease, local, read, rejects, seen, submit, succeeded } from './events.js';

describe('altered', () => {
  it('rejects a payload that differs from the submitted one, at a worker or a reader', () => {
    const [text] = rejects('altered', [submit('a', [0, 10]), lease('a', 20, 1, { payload: 'x' })]);
    expect(text).toContain('"payload of a"');
    rejects('altered', [submit('a', [0, 10]), local('a', [20, 30], seen('a', 'queued', 0, { payload: '' }))]);
  });

  it('rejects a function that differs from the submitted one', () => {
    rejects('altered', [submit('a', [0, 10]), lease('a', 20, 1, { function: 'resize' })]);
  });

  it('rejects the payload of a submission whose job id already existed', () => {
    rejects('altered', [
      submit('a', [0, 10]),
      submit('a', [0, 12], { payload: 'x', answer: { job: 'a', disposition: 'same-id' } }),
      lease('a', 20, 1, { payload: 'x' }),
    ]);
  });

  it('rejects the payload of a submission that was coalesced with the job', () => {
    rejects('altered', [
      submit('a', [0, 10], { uniqueKey: 'k' }),
      submit('b', [11, 12], {
        uniqueKey: 'k',
        payload: 'x',
        answer: { job: 'a', disposition: 'coalesced' },
      }),
      lease('a', 20, 1, { payload: 'x' }),
    ]);
  });

  it('accepts the payload of either of two submissions if it is not known which one created the job', () => {
    const two = [submit('a', [0, null]), submit('a', [0, null], { payload: 'x' })];
    accepts([...two, lease('a', 20, 1)]);
    accepts([...two, lease('a', 20, 1, { payload: 'x' })]);
  });
});

describe('replicas-differ', () => {
  const earlier = [submit('a', [0, 10]), lease('a', 20, 1), complete('a', [30, 40], 1)];

  it('rejects nodes with different final states of a job', () => {
    const [text] = rejects('replicas-differ', [
      ...earlier,
      last('a', 99, succeeded('a')),
      last('a', 99, succeeded('a', 2), { node: 'n2' }),
    ]);
    expect(text).toContain('on n2');
  });

  it('accepts nodes with the same final state, and a node that has deleted the job after its retention', () => {
    accepts([...earlier, last('a', 99, succeeded('a')), last('a', 99, succeeded('a'), { node: 'n2' })]);
    accepts([
      ...earlier,
      last('a', 20_000, succeeded('a')),
      last('a', 20_000, 'absent', { node: 'n2' }),
      read('a', [20_001, 20_002], 'absent'),
    ]);
  });
});
