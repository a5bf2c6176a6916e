import { describe, expect, it } from 'vitest';
import type { JobSpec, Relations, Settings } from '../../../../src/cluster/state/index.js';
import { failure, restored, textOf } from './failure-fixture.js';
import { blob, type CoreFixture, complete, withOldLevels } from './fixture.js';
import { idOf, settle, take } from './flow-fixture.js';
import {
  atStepLevel,
  cancelJob,
  createGroup,
  failJob,
  fate,
  groupState,
  member,
  on,
  onGroup,
  related,
  retryJob,
  unique,
} from './group-fixture.js';

/** A core with a worker and the open workflow `w`. */
function withWorkflow(settings: Partial<Settings> = {}): CoreFixture {
  const f = atStepLevel(settings);
  take(f, 99);
  createGroup(f, 'w', { keep: true, fingerprint: 'steps' });
  return f;
}

const objectionTo = (f: CoreFixture, ...specs: Partial<JobSpec>[]) =>
  f
    .do((b) =>
      b.submitAll(
        'default',
        specs.map((spec) => f.spec(spec)),
      ),
    )
    .submissions.get(specs.length - 1)!.limit;
const failOnce = (f: CoreFixture, seq: number) => settle(f, seq, failure('down', undefined, true));

describe('a fan-out', () => {
  function fanOut(result: string, settings: Partial<Settings> = {}) {
    const f = withWorkflow(settings);
    const split = member(f, 'w');
    const template = member(f, 'w', on(f, split, 'each'));
    const jobs = settle(f, split, (seq, token) => complete(seq, token, result));
    return { f: restored(f), template, payloads: jobs.map((seq) => textOf(f.core.job(seq)!.payload)) };
  }

  it('passes each element unchanged, and a string as text', () => {
    const { f, payloads, template } = fanOut(
      String.raw` [9007199254740993 , {"a":["],\"\\"]},"ä\n",[], ""] `,
    );
    expect(payloads).toEqual(['9007199254740993', String.raw`{"a":["],\"\\"]}`, 'ä\n', '[]', '']);
    expect(f.core.group('default', 'w')!.counts).toMatchObject({ jobs: 6, succeeded: 1 });
    expect(objectionTo(f, related({ after: [on(f, template)] }))).toBe('template');
  });

  it.each([
    ['not a JSON array', '{"pages":[1]}'],
    ['not a JSON array', ''],
    ['the limit is 10000', JSON.stringify(Array(10_001).fill(0))],
  ])('fails with "%s"', (message, result) => {
    const { f, template, payloads } = fanOut(result);
    expect([fate(f, template), payloads]).toEqual(['failed', []]);
    expect(f.core.job(template)!.error!.message).toContain(message);
  });

  it('fails if its list is a large result, or was deleted before a retry', () => {
    const f = withWorkflow();
    const split = member(f, 'w');
    const template = member(f, 'w', on(f, split, 'each'));
    settle(f, split, (seq, token) => ({ ...complete(seq, token, ''), resultBlob: blob(1) }));
    expect(f.core.job(template)!.error!.message).toContain('is a large result');
    f.do((b) => b.delete('default', idOf(f, split)));
    retryJob(f, template);
    expect(f.core.job(template)!.error!.message).toContain('is no longer stored');
  });

  it('creates no job above a limit, and all of them after a retry', () => {
    const { f, template, payloads } = fanOut('[1,2,3]', { jobsMax: 2 });
    expect([fate(f, template), payloads]).toEqual(['failed', []]);
    f.do((b) => b.settings({ jobsMax: 3 }));
    retryJob(f, template);
    expect(f.core.group('default', 'w')!.counts).toMatchObject({ live: 3, failed: 0 });
  });
});

it('the results of a map have the order of its payloads', () => {
  const f = withWorkflow();
  createGroup(f, 'map', { parentId: 'w' });
  const jobs = ['10', '9', '0'].map((index) =>
    f.submit(related({ groupId: 'map' }, { metadata: [['index', index]] })),
  );
  for (const seq of jobs) settle(f, seq);
  onGroup(f, 'close', 'map');
  const token = f.token(member(f, 'w', on(f, 'map')));
  expect(f.core.listInputs({ token, condition: 0, after: 0 }).jobs.map(({ seq }) => seq)).toEqual(
    jobs.reverse(),
  );
});

it.each([
  ['undo', 'WRONG_STATE'],
  ['failed', null],
] as const)('only a started undo prevents a repair: %s', (end, refusal) => {
  const f = withWorkflow();
  const charge = member(f, 'w');
  const reaction = member(f, 'w', on(f, charge, end));
  failJob(f, charge);
  expect(retryJob(restored(f), charge)).toBe(refusal);
  settle(f, reaction);
  expect(retryJob(f, charge)).toBe(refusal);
});

it('a cancellation with clean-up fails the next step, and survives the retry of the clean-up', () => {
  const f = withWorkflow();
  const charge = member(f, 'w');
  const ship = member(f, 'w', on(f, charge));
  const thank = member(f, 'w', on(f, ship));
  const refund = member(f, 'w', on(f, ship, 'undo'));
  const close = member(f, 'w', on(f, refund));
  onGroup(f, 'windDown', 'w');
  settle(f, charge);
  failJob(f, refund);
  retryJob(f, refund);
  expect([ship, thank, refund, close].map((seq) => fate(f, seq))).toEqual([
    'CANCELLED',
    'SKIPPED',
    'running',
    'scheduled',
  ]);
  const stopped = restored(f);
  onGroup(stopped, 'cancel', 'w');
  expect(fate(stopped, close)).toBe('CANCELLED');
  for (const seq of [refund, close]) settle(f, seq);
  expect(groupState(f, 'w')).toBe('cancelled');
});

it('fail-fast runs the undo of a step that it stops before its start', () => {
  const f = withWorkflow();
  createGroup(f, 'fast', { failFast: true });
  const ship = f.submit(related({ groupId: 'fast' }, { delayMs: 1_000 }));
  const refund = member(f, 'fast', on(f, ship, 'undo'));
  failJob(f, member(f, 'fast'));
  expect(fate(f, refund)).toBe('running');
});

describe('unique keys', () => {
  const rules = unique({ waiting: true, replace: true }).relations;
  const edit = (relations: Partial<Relations> = {}, spec: Partial<JobSpec> = {}) =>
    related({ ...rules, ...relations }, { uniqueKey: 'u', ...spec });
  const keyed = (groupId: string, uniqueKey: string) => related({ groupId }, { uniqueKey });

  it('a member joins only a job of its group', () => {
    withOldLevels();
    const f = withWorkflow();
    f.submit(keyed('', 'outside'));
    f.submit(keyed('w', 'inside'));
    expect(objectionTo(f, keyed('w', 'outside'))).toBe('outsider');
    expect(objectionTo(f, keyed('', 'new'), keyed('w', 'new'))).toBe('outsider');
    expect(objectionTo(f, keyed('w', 'inside'))).toBe('');
  });

  it.each([
    ['w', 'SUPERSEDED'],
    ['', 'succeeded'],
  ])('a group takes the outcome of the job that does its work: next edit in "%s"', (groupId, end) => {
    const f = withWorkflow();
    const first = f.submit(edit({ groupId: 'w' }));
    const second = f.submit(edit({ groupId }));
    onGroup(f, 'close', 'w');
    failOnce(f, first);
    f.advance(5_000);
    expect(groupState(f, 'w')).toBe('closed');
    for (const seq of [first, second]) if (f.state(seq) === 'running') settle(f, seq);
    expect([fate(f, first), fate(f, second), groupState(f, 'w')]).toEqual([end, 'succeeded', 'succeeded']);
  });

  it.each<[string, (f: CoreFixture, other: number) => Partial<JobSpec>]>([
    ['a start deadline', (f) => ({ startDeadlineWall: f.core.wall + 500 })],
    ['a condition', (f, other) => related({ after: [on(f, other)] })],
    ['a group', () => related({ groupId: 'w' })],
  ])('the last edit is processed after one with %s', (_, options) => {
    const f = withWorkflow();
    const other = f.submit();
    f.submit({ ...options(f, other), uniqueKey: 'u', delayMs: 400 });
    const last = f.submit(edit({}, { delayMs: 1_000, payload: Buffer.from('last') }));
    cancelJob(f, other);
    onGroup(f, 'cancel', 'w');
    f.advance(1_100);
    expect([fate(f, last), textOf(f.core.job(last)!.payload)]).toEqual(['running', 'last']);
  });
});

it('a restored replica shows the jobs that are retrying', () => {
  const f = withWorkflow();
  createGroup(f, 'map', { parentId: 'w' });
  const job = member(f, 'map');
  const shown = ({ core }: CoreFixture) => {
    const { retrying, steps } = core.group('default', 'w', true)!;
    return [retrying, steps[0]!.errorMessage, core.queue('default', 'f')!.inBackoff];
  };
  failOnce(f, job);
  for (const one of [f, restored(f)]) expect(shown(one)).toEqual([1, 'down', 1]);
  f.advance(5_000);
  settle(f, job, (seq, token) => ({ kind: 'snooze', seq, token, delayMs: 1_000 }));
  expect(shown(f)).toEqual([1, 'down', 0]);
  cancelJob(f, job);
  expect(shown(f)).toEqual([0, '', 0]);
});

it.each(['cancel', 'windDown'] as const)(
  'a repeated %s succeeds, also after the end of the group',
  (action) => {
    const f = withWorkflow();
    const job = member(f, 'w');
    const refusals = [0, 1].map(() => onGroup(f, action, 'w').refusal);
    failJob(f, job);
    expect([...refusals, groupState(f, 'w'), onGroup(f, action, 'w').refusal]).toEqual([
      null,
      null,
      'cancelled',
      null,
    ]);
  },
);

it('a step of a workflow cannot be deleted alone', () => {
  const f = withWorkflow();
  createGroup(f, 'map', { parentId: 'w' });
  onGroup(f, 'close', 'map');
  expect(onGroup(f, 'delete', 'map')).toMatchObject({ refusal: 'WRONG_STATE', limit: 'nested' });
});

it.each([
  ['w', 'succeeded', 'outsider'],
  ['plain', 'failed', 'outsider'],
  ['plain', 'succeeded', ''],
])(
  'a member of the group %s joins the window of a deleted job that %s: objection "%s"',
  (groupId, end, limit) => {
    withOldLevels();
    const f = withWorkflow();
    const window = unique({ windowMs: 60_000 }, { retentionMs: 0 });
    (end === 'failed' ? failJob : settle)(f, f.submit(window));
    createGroup(f, 'plain');
    expect(f.trySubmit(related({ ...window.relations, groupId }, window)).limit).toBe(limit);
  },
);
