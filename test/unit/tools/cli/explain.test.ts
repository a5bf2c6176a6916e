/** Reasons that are shown for a job in each state. */
import { expect, test } from 'vitest';
import type { JobInfo, QueueInfo } from '../../../../src/sdk/client/index.js';
import { explainJob } from '../../../../src/tools/cli/output/explain.js';

const AT = new Date('2030-01-31T12:00:00Z');
const formats = {
  time: (moment?: Date) => moment?.toISOString() ?? 'never',
  command: ({ name }: { name: string }) => name,
};
const error = { code: 'E', message: 'why\nand where', details: Buffer.alloc(0), stack: '' };
const last = { number: 2, worker: 'w', node: 'n1', startedAt: AT, endedAt: AT, log: '', error };

const JOB = {
  namespace: 'default',
  function: 'f',
  key: '',
  state: 'queued',
  priority: 'normal',
  uniqueKey: '',
  attempt: 0,
  attempts: [],
  retry: { maxAttempts: 5 },
  cancelReason: '',
  log: '',
} as unknown as JobInfo;

const QUEUE = {
  function: 'f',
  waiting: { high: 0, normal: 3, low: 0 },
  scheduled: 0,
  running: 2,
  unacknowledged: 0,
  workers: 2,
  credits: 1,
  paused: false,
  jobsMax: { high: 0, normal: 0, low: 0 },
} as unknown as QueueInfo;

test.each<[string, Partial<JobInfo>, Partial<QueueInfo>, string[]]>([
  ['other waiting jobs', {}, {}, ['IN_TURN']],
  ['no worker', {}, { workers: 0, credits: 0, running: 0 }, ['NO_WORKER']],
  ['a busy HTTP worker', {}, { workers: 0, credits: 0 }, ['WORKERS_BUSY']],
  ['busy workers', {}, { credits: 0 }, ['WORKERS_BUSY']],
  [
    'a paused queue without workers',
    {},
    { paused: true, workers: 0, running: 0 },
    ['QUEUE_PAUSED', 'NO_WORKER'],
  ],
  ['a full queue', {}, { jobsMax: { high: 0, normal: 5, low: 0 } }, ['IN_TURN', 'QUEUE_FULL']],
  [
    'a queue that failures fill',
    {},
    { unacknowledged: 1, jobsMax: { high: 0, normal: 6, low: 0 } },
    ['IN_TURN', 'QUEUE_FULL'],
  ],
  ['a start deadline', { startDeadline: AT }, {}, ['IN_TURN', 'START_DEADLINE']],
  ['a unique key', { uniqueKey: 'k' }, {}, ['IN_TURN', 'UNIQUE_KEY']],
  ['a delay', { state: 'scheduled', dueAt: AT }, {}, ['NOT_DUE']],
  [
    'a backoff',
    { state: 'scheduled', dueAt: AT, attempt: 2, attempts: [last] },
    {},
    ['BACKOFF', 'FAILED_ON'],
  ],
  ['a snooze', { state: 'scheduled', dueAt: AT, snoozes: 1 }, {}, ['SNOOZED']],
  ['a running attempt', { state: 'running', attempt: 1, startedAt: AT }, { workers: 0 }, ['RUNNING']],
  [
    'a worker that was asked to stop',
    { state: 'running', attempt: 1, cancelRequested: true },
    {},
    ['RUNNING', 'CANCEL_REQUESTED'],
  ],
  ['its failure', { state: 'failed', attempt: 5, error, finishedAt: AT, uniqueKey: 'k' }, {}, ['ENDED']],
])('the explanation of a job covers %s', (_, job, queue, codes) => {
  const reasons = explainJob({ ...JOB, ...job }, { ...QUEUE, ...queue }, formats);
  expect(reasons.map(({ code }) => code)).toEqual(codes);
});

test('the explanation of a snooze contains the last line of the log', () => {
  const job = { ...JOB, state: 'scheduled' as const, dueAt: AT, snoozes: 1, log: 'first\nthe reason\n' };
  expect(explainJob(job, null, formats)[0]!.text).toContain('and last logged: the reason; it is due');
});

test('the explanation of a backoff names the last attempt', () => {
  const job = { ...JOB, state: 'scheduled' as const, dueAt: AT, attempt: 7, attempts: [last], error };
  expect(explainJob(job, null, formats)[0]!.text).toMatch(
    /^attempt 7 failed: E why; the last attempt is due at /,
  );
});

test('the explanation of a backoff contains the last error and the time of the next attempt', () => {
  const job = { ...JOB, state: 'scheduled' as const, dueAt: AT, attempt: 2, attempts: [last], error };
  expect(explainJob(job, null, formats)).toEqual([
    {
      code: 'BACKOFF',
      text: 'attempt 2 of 5 failed: E why; the next attempt is due at 2030-01-31T12:00:00.000Z; to run it now: jobs update',
    },
    { code: 'FAILED_ON', text: expect.stringMatching(/^attempt 2 failed on worker w .*: jobs get$/) },
  ]);
});

test.each<[string, Partial<JobInfo>]>([
  ['was cancelled at noon: obsolete', { state: 'cancelled', cancelReason: 'obsolete', error }],
  ['was cancelled at noon', { state: 'cancelled', error }],
  ['expired at noon', { state: 'expired', error }],
  [
    'expired at noon: EXPIRED late',
    { state: 'expired', error: { ...error, code: 'EXPIRED', message: 'late' } },
  ],
  ['failed at noon: E why', { state: 'failed', error }],
  ['succeeded at noon', { state: 'succeeded' }],
])('a job with a failed attempt is explained by the cause of its end: %s', (expected, ended) => {
  const [reason] = explainJob({ ...JOB, attempt: 2, attempts: [last], ...ended }, null, {
    ...formats,
    time: () => 'noon',
  });
  expect(reason!.text.split(';')[0]).toBe(`the job ${expected}`);
});

test('a queue that a restore has paused is named as the cause, with the command for all such queues', () => {
  const command = (line: object): string => JSON.stringify(line);
  const [reason] = explainJob(
    JOB,
    { ...QUEUE, paused: true, pausedByRestore: true },
    { ...formats, command },
  );
  expect(reason!.text).toMatch(
    /^a restore from a backup has paused the queue;.*"queues resume".*"restored":true/,
  );
});

test('advises to retry the children that have failed a job before the job', () => {
  const journal = ['a', 'b'].map((name) => ({ kind: 'call', name, state: 'ended', groupId: `J/${name}` }));
  const error = { code: 'NO', message: 'step "b": job C (index 0) has no result' };
  const [reason] = explainJob({ ...JOB, state: 'failed', journal, error } as never, null, formats);
  expect(reason!.text).toMatch(/no result; first retry its children: jobs retry; to queue it again/);
});

test('advises to look at the parent before the retry of a child', () => {
  const command = ({ name, args = [] }: { name: string; args?: readonly string[] }) =>
    [name, ...args].join(' ');
  const parent = '01J00000000000000000000000';
  const textOf = (groupId: string) =>
    explainJob({ ...JOB, state: 'failed', groupId }, null, { ...formats, command })[0]!.text;
  expect(textOf(`${parent}.2/ship`)).toContain(
    `has not continued without it: jobs get ${parent}; to queue it again`,
  );
  expect(textOf('orders/ship')).not.toContain('parent');
});
