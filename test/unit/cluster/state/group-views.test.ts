/** What clients, workers and the dashboard read about groups. */
import { describe, expect, it } from 'vitest';
import type { GroupQuery } from '../../../../src/cluster/state/types.js';
import { failure } from './failure-fixture.js';
import { idOf, settle, submitMany, take } from './flow-fixture.js';
import {
  atStepLevel,
  createGroup,
  dependent,
  failJob,
  member,
  on,
  onGroup,
  related,
} from './group-fixture.js';

it('groups are listed from the newest on, by pages and filters', () => {
  const f = atStepLevel();
  for (const id of 'abc') createGroup(f, id);
  for (const id of 'xy') createGroup(f, id, { parentId: 'a' });
  member(f, 'b');
  onGroup(f, 'close', 'c');
  const list = (query: Partial<GroupQuery>) =>
    f.core.listGroups({
      namespace: null,
      states: [],
      name: '',
      parentId: '',
      pageSize: 9,
      after: 0,
      ...query,
    });
  const ids = (query: Partial<GroupQuery>) =>
    list(query)
      .groups.map(({ id }) => id)
      .join('');
  expect([
    ids({ pageSize: 2 }),
    ids({ after: list({ pageSize: 2 }).next }),
    list({ pageSize: 3 }).next,
  ]).toEqual(['cb', 'a', 0]);
  expect([ids({ namespace: 'other' }), ids({ states: ['open'] }), ids({ parentId: 'a' })]).toEqual([
    '',
    'ba',
    'yx',
  ]);
  expect(ids({ among: (_, functions) => !functions.includes('f') })).toBe('ca');

  const inspected = (id?: string) =>
    f.core.inspector
      .groups(id === undefined ? id : { namespace: 'default', id })
      .map(({ text }) => text)
      .join('');
  expect([inspected(), inspected('a'), inspected('unknown')]).toEqual(['yxcba', 'yx', '']);
});

it('a step that is a group shows its conditions, and the error of a failed member before that of a retrying one', () => {
  const f = atStepLevel();
  take(f, 9);
  createGroup(f, 'w', { keep: true, fingerprint: 'steps' });
  const before = [member(f, 'w'), member(f, 'w')];
  createGroup(f, 'map', { parentId: 'w' });
  const after = before.map((seq) => on(f, seq));
  const jobs = [0, 1, 2].map(() => member(f, 'map', ...after.toReversed()));
  for (const seq of before) settle(f, seq);
  const step = () => f.core.group('default', 'w', true)!.steps.at(-1)!;
  for (const at of [1, 0]) settle(f, jobs[at]!, failure(`retry ${at}`, undefined, true));
  expect(step()).toMatchObject({ after: after.map(({ id }) => ({ id })), errorMessage: 'retry 0' });
  failJob(f, jobs[2]!);
  expect(step().errorMessage).toBe('broken');
});

describe('the inputs of a job', () => {
  const FIRST = { condition: 0, after: 0 };

  it('are empty without conditions, and need a lease', () => {
    const f = atStepLevel();
    take(f, 9);
    const query = { ...FIRST, token: f.token(f.submit()) };
    expect(f.core.listInputs(query)).toEqual({ jobs: [], next: null });
    settle(f, 1);
    expect(() => f.core.listInputs(query)).toThrow(expect.objectContaining({ code: 'LEASE_LOST' }));
  });

  it('are refused if they were deleted or never stored', () => {
    const f = atStepLevel();
    take(f, 9);
    createGroup(f, 'g');
    const [inside, outside] = [member(f, 'g'), f.submit()];
    const reader = dependent(f, on(f, 'g'), on(f, outside));
    onGroup(f, 'close', 'g');
    for (const seq of [inside, outside]) settle(f, seq);
    f.do((b) => b.delete('default', idOf(f, outside)));
    const read = (condition: number) => () =>
      f.core.listInputs({ token: f.token(reader), condition, after: 0 });
    expect(read(0)).toThrow('group g does not store the results of its members');
    expect(read(1)).toThrow(/job \w+ is no longer stored/);
  });

  it('do not begin again after a position that the group does not have', () => {
    const f = atStepLevel();
    take(f, 9);
    createGroup(f, 'w', { keep: true, fingerprint: 'steps' });
    createGroup(f, 'map', { parentId: 'w' });
    submitMany(f, 1, () => related({ groupId: 'map' }));
    settle(f, f.core.lastJob);
    onGroup(f, 'close', 'map');
    const token = f.token(member(f, 'w', on(f, 'map')));
    expect(() => f.core.listInputs({ token, condition: 0, after: 99 })).toThrow(
      'a member of group map was deleted',
    );
  });
});
