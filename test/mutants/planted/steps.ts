import type { Mutant } from '../mutant.js';
import { shownBy } from './shown-by.js';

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
    name: 'loser of a race keeps its message',
    rule: 'a job gets its messages in order',
    edits: [{ text: 'message?.takenBy && lost.has(message.takenBy)', replacement: 'false' }],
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
  {
    ...SIMULATED,
    name: 'restart drops a signal after a timeout',
    rule: 'a restart keeps the unread signals',
    edits: [{ text: 'state.level < SINCE.unreadMessages ? signals : signal', replacement: 'signals' }],
  },
  {
    ...SIMULATED,
    name: 'message ends with its job',
    rule: 'a message that can start a job is read',
    edits: [
      { text: "passesOn === 'always' || (passesOn && !isCancelled)", replacement: "passesOn === 'always'" },
    ],
  },
  {
    ...SIMULATED,
    name: 'message ends with a clean-up',
    rule: 'a message that can start a job is read',
    edits: [{ text: "isCancelled ? 'always' : 'ifUnread'", replacement: "'ifUnread'" }],
  },
  {
    ...SIMULATED,
    name: 'repeated message starts another job',
    rule: 'a job gets each message once',
    edits: [
      {
        text: 'const tomb = state.dedupe.findId(...id);',
        replacement: 'const tomb = state.dedupe.findSeq(0);',
      },
    ],
  },
  {
    ...SIMULATED,
    name: 'bulk retry runs a child after the reaction',
    rule: 'a retry never continues past an undo',
    edits: [{ text: '|| entries.some(isReaction)', replacement: '|| entries.every(isReaction)' }],
  },
  ...shownBy('test/unit/cluster/state/messages.test.ts', [
    [
      'unread messages fill the journal',
      'refuses the sender, and lets the handler read all accepted messages',
      'state.level < SINCE.unreadMessages ? NO_TALLY : tally.early',
      'state.level < Infinity ? NO_TALLY : tally.early',
    ],
    [
      'unread message vanishes in a success',
      'reports what is unread',
      'if (job.state === SUCCEEDED || job.state === CANCELLED) report(',
      'if (job.state === CANCELLED && SUCCEEDED) report(',
    ],
  ]),
];
