import { expect, it } from 'vitest';
import { JobModel, type JobState } from '../../checker/linear/job-model.js';
import { accepts, complete, lease, read, rejects, seen, submit } from './events.js';

const model = new JobModel({
  maxAttempts: 3,
  fewestAttempts: 3,
  mayExpire: false,
  mayBeAbandoned: false,
  scheduled: true,
});

it.each([
  [true, ['queued'], true],
  [true, ['queued', 'queued', 'running'], true],
  [true, ['running', 'queued'], false],
  [true, ['scheduled'], false],
  [false, ['running'], true],
  [false, ['queued'], false],
] as const)('a lease (reserved ahead: %s) with the reads %j can complete: %s', (isAhead, reads, expected) => {
  const calls = [
    { kind: 'granted', token: 7, attempt: 1, isAhead } as const,
    ...reads.map((state) => {
      const seen = { state, attempt: state === 'queued' ? 0 : 1, payload: '', result: '', errorCode: '' };
      return { kind: 'seen', seen, mayBeGone: false } as const;
    }),
    { kind: 'settle', token: 7, outcome: 'complete', result: '', retryable: false } as const,
  ];
  let states: readonly JobState[] = model.initial;
  for (const call of calls) states = states.flatMap((state) => model.step(state, { begin: 0, end: 1, call }));
  expect(states.length > 0).toBe(expected);
});

it('a history may show a job as queued after its worker has begun it, only if it was reserved ahead', () => {
  const history = (isAhead: boolean) => [
    submit('a', [0, 10]),
    lease('a', 20, 1, { isAhead }),
    read('a', [1_200, 1_210], seen('a', 'queued')),
    complete('a', [1_300, 1_310], 1),
  ];
  accepts(history(true));
  rejects('not-linearizable', history(false));
});
