import type { Mutant } from '../mutant.js';
import { shownBy } from './shown-by.js';

/** Bugs that let a job start twice although it must not. */
export const AT_MOST_ONCE: readonly Mutant[] = [
  {
    name: 'an interrupted job starts again',
    rule: 'a job that must never start twice fails when it is interrupted',
    foundBy: 'started-twice',
    edits: [
      { text: 'isAtMostOnce(job) && !keepsPlace && !isUnstarted', replacement: 'false' },
      { text: 'job.extras?.wasInterrupted === true', replacement: 'false' },
    ],
  },
  {
    name: 'the policy of a worker is not stored',
    rule: 'a job takes the policy of its worker',
    plan: { loads: ['repair'] },
    foundBy: 'worker-policy',
    edits: [{ text: 'job.ensureExtras().workerPolicy = policy;', replacement: 'void policy;' }],
  },
  ...shownBy('test/unit/cluster/state/function-policy.test.ts', [
    [
      'a worker cannot declare at-most-once',
      'a worker never',
      'extras?.hasOnceWorker === true &&',
      'false &&',
    ],
    [
      'attempts of a submission override at-most-once',
      'that is at most once overrides',
      'extras.workerPolicy?.atMostOnce === true || ',
      '',
    ],
    [
      'a later worker undoes at-most-once',
      'that is at most once overrides',
      ' && before?.atMostOnce !== true',
      '',
    ],
    [
      'workers with different policies share one',
      'is that of the worker',
      'JSON.stringify(spec.policy)',
      '0',
    ],
    ['a policy overrides the operator', 'yields to the submission', ' && !isSet(defaultsByHand, name)', ''],
    [
      'jobs of such a worker are reserved ahead',
      'a worker gets no job ahead',
      ' || session.cls.isAtMostOnce(fn)',
      '',
    ],
    [
      'attempts by hand override at-most-once',
      'declared defaults yield',
      "!(name === 'maxAttempts' && declared.atMostOnce)",
      'true',
    ],
    [
      'a lost job never pauses',
      'a job that keeps losing its workers pauses',
      'attempt > QUICK_ATTEMPTS',
      'false',
    ],
  ]),
  ...shownBy('test/unit/cluster/node/unsent-leases.test.ts', [
    ['a repeated poll loses its jobs', 'unsent - a repetition', ' && session.epoch === 1', ''],
    [
      'a cancelled poll keeps its jobs',
      'unsent - the request id',
      'signal?.aborted && this.#returnUnsent(',
      'false && this.#returnUnsent(',
    ],
    [
      'an abandoned poll keeps its jobs',
      'unsent - the request id',
      'isStopped && this.#returnUnsent(opened, o)',
      'isStopped',
    ],
  ]),
  ...shownBy('test/unit/cluster/node/at-most-once.test.ts', [
    [
      'at-most-once jobs are reserved',
      'at most once - fails',
      'startsAtOnce && !isAtMostOnce(job)',
      'startsAtOnce',
    ],
    ['an attach hides a delivery', 'at most once - fails', '?.acknowledge(0)', ''],
  ]),
];
