import type { Mutant } from '../mutant.js';
import { shownBy } from './shown-by.js';

/** Bugs that count a delay of the cluster or of the line against a worker. */
export const DELAYED: readonly Mutant[] = [
  ...shownBy('test/sim-runs/delays.test.ts', [
    ['time passes while the log stalls', 'delays - each job starts once', 'this.#elapsed.proposed();', ''],
    [
      'time passes while the leader is frozen',
      'delays - each job starts once',
      '* 1000, this.#stallUs)',
      '* 1000)',
    ],
    ['signs of life are ignored', 'delays - each job starts once', 'this.port.activity ?? 0', '0'],
    ['a delivery leaves no trace', 'delays - the job of a', 'recordDelivery(state, job);', ';'],
  ]),
  ...shownBy('test/unit/cluster/node/waiting-for-room.test.ts', [
    [
      'a lease passes without room',
      'room - a poll',
      'for (const token of tokens) undelivered.add(token);',
      '',
    ],
    [
      'a run timeout passes without room',
      'room - the run timeout begins',
      'if (job.dueUs !== 0) job.dueUs = Math.max(',
      'if (false) job.dueUs = Math.max(',
    ],
    ['a run timeout passes while a result waits', 'room - a result', 'this.port.isHeld ?', 'false ?'],
  ]),
];
