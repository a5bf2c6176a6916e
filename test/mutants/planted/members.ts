import type { Mutant } from '../mutant.js';
import { shownBy } from './shown-by.js';

/** Bugs in changes of the membership. */
export const MEMBERS: readonly Mutant[] = [
  {
    name: 'a member ignores the answers to its announcements',
    rule: 'a member that missed changes learns the current addresses from any member that it knows',
    faults: ['resize', 'transfer'],
    edits: [{ text: 'if (clusterId === answer.clusterId) changed(answer);', replacement: '' }],
  },
  ...shownBy('test/sim-runs/rules/members.test.ts', [
    ['the scale adds any node', 'expected nodes - ', 'isNew && numberOf(name) < replicas', 'isNew'],
    ['a single learner is promoted', 'odd voters - ', '(most % 2 === 0 ? 1 : 0)', '0'],
    [
      'a learner votes without its blobs',
      'ready learners - a learner gets no vote while it lacks a blob',
      'this.hasLog(member) && (await this.missingBlobs(member)) === 0',
      'this.hasLog(member)',
    ],
    [
      'a learner votes without the log',
      'ready learners - a learner gets no vote while it lacks much',
      "one?.state === 'replicate' && one.match + CAUGHT_UP_ENTRIES >= commit",
      'one !== undefined',
    ],
    ['an eighth voter', 'member limits - ', 'if (voters.length > VOTERS_MAX)', 'if (false)'],
    [
      'learners are promoted beyond seven voters',
      'member limits - ',
      'Math.min(VOTERS_MAX, voters + ready.length)',
      'voters + ready.length',
    ],
    ['a seventeenth member', 'member limits - ', 'this.members.length + nodes.length > MEMBERS_MAX', 'false'],
    [
      'a removal leaves no majority',
      'voters that can commit - ',
      'this.#checkMajority([...kept, ...promoted]);',
      '',
    ],
    [
      'a member is dropped with its vote',
      'removal in two entries - ',
      'this.propose(changes, members, `leaving:',
      'this.propose(changes, members.filter(stays), `leaving:',
    ],
    [
      'a member leaves with needed blobs',
      'blobs before leaving - a member stays',
      '(mayHaveBlobs && !(await this.#votersHaveBlobs()))',
      'false',
    ],
    [
      'a member that restarts is dropped with its blobs',
      'blobs before leaving - members with',
      'leavingMs < RETURN_MS',
      'false',
    ],
    [
      'a removed node rejoins at once',
      'rejoin at the next start - ',
      'if (rejoins && !this.#hasServed) {',
      "if (rejoins) { this.#phase = 'ready';",
    ],
    ['the scale removes down to one node', 'three replicas - ', 'replicas >= REPLICAS_MIN', 'replicas >= 1'],
    [
      'a learner believes a lagging member',
      'newer list - a new learner',
      'if (configuration <= this.configuration) return false;',
      'if (configuration === this.configuration) return false;',
    ],
    [
      'the list of another cluster counts',
      'newer list - the list of another',
      'if (clusterId === answer.clusterId) changed(answer);',
      'if (clusterId !== null) changed(answer);',
    ],
  ]),
];
