/** The children, messages and clean-up of jobs with durable steps. */
import { expect, it } from 'vitest';
import { changeJobs } from '../../../../src/cluster/state/commands/change-jobs.js';
import { deleteJob } from '../../../../src/cluster/state/commands/jobs.js';
import { extendJournal, restartJob } from '../../../../src/cluster/state/commands/steps.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import type { NewEntry, Settings } from '../../../../src/cluster/state/types.js';
import { restored, run } from './failure-fixture.js';
import { asFunction, type CoreFixture, SECRET } from './fixture.js';
import { idOf, settle } from './flow-fixture.js';
import {
  atStepLevel,
  cancelJob,
  dependent,
  failJob,
  fate,
  groupState,
  member,
  on,
  onGroup,
  retryJob,
} from './group-fixture.js';

function withParent(settings: Partial<Settings> = {}, level = SINCE.longSteps) {
  const f = atStepLevel(settings);
  const functions = [{ ...asFunction('f'), steps: true as const }];
  f.do((b) => b.level(level));
  f.do((b) =>
    b.sessionOpen({
      namespace: 'default',
      name: 'w',
      secretDigest: SECRET,
      resumable: true,
      functions,
      credit: 99,
      reserves: false,
    }),
  );
  return { f, parent: f.submit() };
}

function record(f: CoreFixture, seq: number, fields: Partial<NewEntry>, cleansUp = false) {
  const step = {
    kind: 'call',
    name: 'c',
    value: Buffer.from('1'),
    durationMs: 0,
    signals: null,
    error: null,
    ...fields,
  } as const;
  return run(f, extendJournal({ token: f.token(seq), round: 0, step, cleansUp })).refusal;
}

function childOf(f: CoreFixture, parent: number, name = 'c', cleansUp = false): number {
  expect(record(f, parent, { name }, cleansUp)).toBeNull();
  const child = member(f, `${idOf(f, parent)}/${name}`);
  onGroup(f, 'close', `${idOf(f, parent)}/${name}`);
  return child;
}

const suspend = (f: CoreFixture, job: number) =>
  settle(f, job, (seq, token) => ({ kind: 'suspend', seq, token, steps: ['c'] }));
const inBulk = (f: CoreFixture, action: 'retry' | 'delete', seq: number) =>
  run(
    f,
    changeJobs({
      action,
      seqs: [seq],
      states: ['succeeded', 'failed', 'cancelled'],
      revisionMax: 1e9,
      errorCode: '',
      errorSignature: '',
      reason: '',
      graceMs: 0,
      sparesHolders: false,
    }),
  ).value;
const error = { code: 'BROKEN', message: '' };

it('only a retry by id runs a child after the reaction of its parent, also after the deletion of the group', () => {
  const { f, parent } = withParent();
  const [child, group] = [childOf(f, parent), `${idOf(f, parent)}/c`];
  failJob(f, child);
  expect([inBulk(f, 'retry', child), record(f, parent, { error })]).toEqual([1, 'WRONG_STATE']);
  failJob(f, child);
  expect([record(f, parent, { error }), inBulk(f, 'retry', child)]).toEqual([null, 0]);
  expect([retryJob(f, child), fate(restored(f), child)]).toEqual([null, 'running']);
  failJob(f, child);
  settle(f, parent);
  onGroup(f, 'delete', group);
  expect([groupState(f, group), inBulk(restored(f), 'retry', child), retryJob(f, child)]).toEqual([
    'gone',
    0,
    null,
  ]);
});

it.each([
  ['catch succeed', 1],
  ['fail delete', 1],
  ['catch', 0],
  ['catch refund succeed', 0],
  ['catch fail', 0],
  ['catch fail delete', 0],
  ['catch restart succeed', 0],
])('a bulk retry runs a failed child only if its parent has taken no step since: %s', (story, retried) => {
  const { f, parent } = withParent({}, SINCE.freedChildren);
  const [child, sibling] = [childOf(f, parent), childOf(f, parent, 'sibling')];
  f.advance(1);
  failJob(f, child);
  settle(f, sibling);
  const again = { round: 0, value: Buffer.alloc(0), contentType: '', awaited: [] };
  const events: Record<string, () => unknown> = {
    catch: () => record(f, parent, { error }),
    refund: () => record(f, parent, { kind: 'run', name: 'refund' }),
    restart: () => run(f, restartJob({ ...again, token: f.token(parent) })),
    succeed: () => settle(f, parent),
    fail: () => failJob(f, parent),
    delete: () => run(f, deleteJob({ namespace: 'default', id: idOf(f, parent) })),
  };
  for (const event of story.split(' ')) events[event]!();
  expect([inBulk(restored(f), 'retry', child), inBulk(f, 'retry', child)]).toEqual([retried, retried]);
});

it('a bulk retry leaves the children that their parent has given up', () => {
  const { f, parent } = withParent({}, SINCE.freedChildren);
  const child = childOf(f, parent);
  f.advance(1);
  onGroup(f, 'cancel', `${idOf(f, parent)}/c`);
  failJob(f, child);
  settle(f, parent);
  expect([fate(f, child), inBulk(f, 'retry', child)]).toEqual(['CANCELLED', 0]);
});

it.each([false, true])('a clean-up waits for the grandchildren (in the handler: %s)', (cleansUp) => {
  const { f: before, parent } = withParent();
  const cleanUp = cleansUp ? parent : dependent(before, on(before, parent, 'failed'));
  const child = childOf(before, parent, 'c', cleansUp);
  const grandchild = childOf(before, child);
  for (const seq of [child, parent]) suspend(before, seq);
  cancelJob(before, parent);
  const f = restored(before);
  f.advance(1);
  expect([child, grandchild, cleanUp].map((seq) => fate(f, seq))).toEqual([
    'CANCELLED',
    'running',
    'scheduled',
  ]);
  settle(f, grandchild);
  f.advance(1);
  expect(fate(f, cleanUp)).toBe('running');
});

it('the ended children of an unfinished job use no room for groups, and outlast a purge', () => {
  const { f, parent } = withParent({ groupsMax: 2 });
  const [child] = [...'abcde'].map((name) => {
    const seq = childOf(f, parent, name);
    settle(f, seq);
    return seq;
  });
  const purged = () => f.do((b) => b.purge('default', 'f', ['succeeded'])).results.get(0)!.value;
  expect([purged(), inBulk(f, 'delete', child!)]).toEqual([0, 0]);
  expect(run(f, deleteJob({ namespace: 'default', id: idOf(f, child!) })).refusal).toBeNull();
  expect(record(restored(f), parent, { name: 'f' })).toBeNull();
  settle(f, parent);
  expect(purged()).toBe(5);
});

it('only one step at a time waits for a message', () => {
  const { f, parent } = withParent();
  const receive = (name: string) =>
    record(f, parent, { kind: 'receive', name, signals: ['chat'], durationMs: 10 });
  expect([receive('a'), receive('b')]).toEqual([null, 'INVALID_FIELD']);
  f.advance(10);
  expect(receive('b')).toBeNull();
});
