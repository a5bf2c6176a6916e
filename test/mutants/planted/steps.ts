import type { Mutant } from '../mutant.js';

const SIMULATED = {
  faults: [],
  plan: { loads: ['steps'] },
} as const;

export const DURABLE_STEPS: readonly Mutant[] = [
  {
    ...SIMULATED,
    name: 'late signal replaces a timeout',
    rule: 'each replay finds the same end of a wait',
    edits: [{ text: '(first < at || signal.wall < view.dueWall)', replacement: 'true' }],
  },
  {
    ...SIMULATED,
    name: 'signal before the suspension is lost',
    rule: 'a job whose awaited step has ended is queued',
    whyNotInHistory: 'the jobs with steps have a namespace of their own',
    edits: [
      {
        text: 'const dueWall = wakeWall(state, job, awaited);',
        replacement: `let dueWall = wakeWall(state, job, awaited);
  if (awaited[0] === 'sure') dueWall = 0;`,
      },
    ],
  },
  {
    ...SIMULATED,
    name: 'worker without steps continues a job',
    rule: 'a recorded step never runs again',
    edits: [{ text: 'if (this.lacksSteps(local)) return true;', replacement: '' }],
  },
  {
    ...SIMULATED,
    name: 'restart forgets the ids of messages',
    rule: 'a job gets each message once',
    edits: [{ text: '[...ids.slice(-IDS_KEPT), ...unread]', replacement: 'unread' }],
  },
  {
    ...SIMULATED,
    name: 'message stays unread after its step',
    rule: 'a job gets its messages in order',
    edits: [{ text: 'message.takenBy === null || awaited.has(message.takenBy)', replacement: 'true' }],
  },
];
