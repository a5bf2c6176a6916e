import { expect, it } from 'vitest';
import { changeJobs } from '../../../../src/cluster/state/commands/change-jobs.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import {
  BULK_STATES,
  type BulkAction,
  type CommandResult,
  type FlowChange,
} from '../../../../src/cluster/state/types.js';
import { type CoreFixture, fail, type RecordedEffects } from './fixture.js';
import { assigned, settle, submitKeys, submitMany, take, withFlow } from './flow-fixture.js';
import { createGroup, dependent, member, on } from './group-fixture.js';

function atBulkLevel(flow: FlowChange = {}): CoreFixture {
  const f = withFlow(flow);
  f.do((b) => b.level(SINCE.jobRepairs));
  return f;
}

type Fields = Partial<Parameters<typeof changeJobs>[0]>;

function change(f: CoreFixture, action: BulkAction, seqs: number[], fields: Fields = {}): RecordedEffects {
  const conditions = {
    states: action === 'retry' ? (['failed', 'cancelled'] as const) : BULK_STATES[action],
    revisionMax: f.core.appliedIndex,
    errorCode: '',
    errorSignature: '',
  };
  const command = changeJobs({
    action,
    seqs,
    ...conditions,
    reason: '',
    graceMs: 0,
    sparesHolders: false,
    ...fields,
  });
  return f.do((b) => command.encode(b));
}

const answerOf = (effects: RecordedEffects): CommandResult => effects.results.get(0)!;
const statesOf = (f: CoreFixture, seqs: number[]) => seqs.map((seq) => f.core.stateOf(seq));

it('changes a job only if it still matches', () => {
  const f = atBulkLevel();
  submitKeys(f, '---');
  take(f, 1);
  expect(answerOf(change(f, 'cancel', [1, 2, 99], { states: ['queued'] })).value).toBe(1);
  const revisionMax = f.core.appliedIndex;
  change(f, 'cancel', [3]);
  expect(answerOf(change(f, 'delete', [1, 2, 3], { revisionMax })).value).toBe(1);
  expect(statesOf(f, [1, 2, 3])).toEqual(['running', null, 'cancelled']);

  settle(f, 1, fail);
  const { code, message } = f.core.job(1)!.error!;
  for (const other of [{ errorCode: 'OTHER' }, { errorSignature: `${code}: other` }])
    expect(answerOf(change(f, 'cancel', [1], other)).value).toBe(0);
  expect(answerOf(change(f, 'cancel', [1], { errorSignature: `${code}: ${message}` })).value).toBe(1);
  expect(f.replica().core.stateHash()).toEqual(f.core.stateHash());
});

it.each<[string, FlowChange, boolean]>([
  ['a running job of an ordered key', { ordered: true }, false],
  ['a reserved job of an ordered key', { ordered: true }, true],
  ['a running job under a limit', { all: { runningMax: 1 } }, false],
])('spares %s, and later cancels it without starting a selected job', (_, flow, reserves) => {
  const f = atBulkLevel(flow);
  submitKeys(f, 'aaaaa');
  expect(take(f, 5, reserves)).toEqual([1]);
  const first = change(f, 'cancel', [1, 2], { sparesHolders: true });
  expect([answerOf(first).value, assigned(first)]).toEqual([1, []]);
  expect(assigned(change(f, 'cancel', [1, 3, 4]))).toEqual([5]);
});

it('spares the job that locks its key during its backoff', () => {
  const f = atBulkLevel({ ordered: true });
  submitKeys(f, 'aaa');
  take(f, 5);
  settle(f, 1, fail);
  expect(assigned(change(f, 'cancel', [1, 2], { sparesHolders: true }))).toEqual([]);
  expect(statesOf(f, [1, 2, 3])).toEqual(['scheduled', 'cancelled', 'queued']);
});

it('a retry skips a unique key in use, and stops at a limit', () => {
  const f = atBulkLevel();
  submitMany(f, 4, (i) => ({ uniqueKey: i === 0 ? 'u' : '' }));
  change(f, 'cancel', [1, 2, 3, 4]);
  f.submit({ uniqueKey: 'u' });
  f.do((b) => b.settings({ jobsMax: 2 }));
  expect(answerOf(change(f, 'retry', [1, 2, 3, 4]))).toMatchObject({ refusal: null, value: 1, seq: 3 });
  expect(answerOf(change(f, 'retry', [3, 4]))).toMatchObject({ refusal: 'LIMIT_REACHED', limit: 'jobsMax' });
  expect(statesOf(f, [1, 2, 3, 4])).toEqual(['cancelled', 'queued', 'cancelled', 'cancelled']);
});

it('spares a member whose group another job awaits', () => {
  const f = atBulkLevel();
  for (const id of ['awaited', 'free']) createGroup(f, id);
  const seqs = [member(f, 'awaited'), member(f, 'free')];
  dependent(f, on(f, 'awaited', 'ended'));
  change(f, 'cancel', seqs, { sparesHolders: true });
  expect(statesOf(f, seqs)).toEqual(['queued', 'cancelled']);
});
