/** Goal: a refusal of the state machine becomes an error that names the field to change, or the state to wait for. */
import { expect, it } from 'vitest';
import { relationsError } from '../../../../src/cluster/node/operations/group-errors.js';
import { scheduleError } from '../../../../src/cluster/node/operations/schedule-errors.js';
import { GearmeshError } from '../../../../src/cluster/state/errors.js';
import { PROBLEM } from '../../../../src/cluster/state/schedules/types.js';
import type { CommandResult, Relations } from '../../../../src/cluster/state/types.js';
import { SimFixture } from './sim-fixture.js';

it.each([
  ['depth', 'INVALID_FIELD', /^group_id: .* at most \d+ levels/],
  ['functions', 'INVALID_FIELD', /^group_id: .* at most \d+ functions/],
  ['outsider', 'WRONG_STATE', /^group_id: the unique key belongs to a job outside group G,/],
  ['template', 'INVALID_FIELD', /^after\[1\]: job B only creates the jobs of a fan-out/],
  ['cycle', 'INVALID_FIELD', /^after\[1\]: a member of group G cannot wait for job B,/],
])('the objection %s to the relations of a job becomes %s', (objection, code, message) => {
  const after = [
    { isGroup: true, id: 'A' },
    { isGroup: false, id: 'B' },
  ];
  const error = relationsError(
    { groupId: 'G', after } as unknown as Relations,
    'INVALID_FIELD',
    objection,
    1,
  );
  expect(error).toMatchObject({ code, message: expect.stringMatching(message) });
});

it.each([
  ['unknownZone', 'INVALID_FIELD', /^timing.time_zone: /],
  ['otherUniqueKey', 'INVALID_FIELD', /^job.unique_key: /],
  ['tooManyTimes', 'INVALID_FIELD', /^start_at: .* more than \d+ times/],
  ['tooManyToReplace', 'WRONG_STATE', /^schedule S has more than \d+ unfinished jobs/],
  ['tooManyBackfills', 'WRONG_STATE', /^schedule S has \d+ unfinished backfills/],
] as const)('the problem %s of a schedule becomes %s', (problem, code, message) => {
  const error = scheduleError('S')(new GearmeshError(code), {
    refusal: code,
    value: PROBLEM[problem],
  } as CommandResult);
  expect(error).toMatchObject({ code, message: expect.stringMatching(message) });
});

it('a second shared limit for a function names the first one', async () => {
  const fixture = await SimFixture.started(1, { nodes: 1 });
  const limit = (name: string, functions: string[]) => {
    const request = {
      namespace: 'default',
      name,
      reach: null,
      functions,
      change: { runningMax: 1 },
      pauseMs: undefined,
    };
    return fixture.settled(fixture.leader.node!.change('setSharedLimit', request, {}));
  };
  await limit('mail', ['b']);
  await expect(limit('api', ['a', 'b'])).rejects.toMatchObject({
    code: 'WRONG_STATE',
    message: 'the function b already has the shared limit mail, and can have only one',
  });
});
