import { beforeAll, expect, it, vi } from 'vitest';
import type { NodeApi } from '../../../../src/cluster/node/contract/interface.js';
import { timingOf } from '../../../support/timings.js';
import { AccessFixture, LATEST, specOf } from './fixture.js';

let f: AccessFixture;
let api: NodeApi;
beforeAll(async () => {
  f = await AccessFixture.create();
  ({ api } = await f.caller('mailer', ['operator', 'mail*'], ['submitter', 'mail*']));
});

it.each([
  'pauseSchedule',
  'resumeSchedule',
  'triggerSchedule',
  'backfillSchedule',
  'updateSchedule',
  'deleteSchedule',
] as const)('%s needs the permission for a function that the schedule gets after the check', async (name) => {
  const node = f.follower.node!;
  const namespace = 'default';
  const declare = (fn: string) => {
    const schedules = [{ name, timing: timingOf('@yearly'), paused: false, job: specOf(node, fn) }];
    const request = { namespace, set: name, schedules, requestId: node.newJobId(), dryRun: false };
    return node.change('applySchedules', request, {});
  };
  const codeAfterChangeTo = async (fn: string): Promise<string> => {
    const [, id] = (await f.settled(declare('mail'))).ids[0]!;
    const checked = await f.settled(node.getSchedule(namespace, id, LATEST));
    vi.spyOn(node, 'getSchedule').mockImplementationOnce(() => declare(fn).then(() => checked));
    const fields = { timing: timingOf('@daily'), job: null, expectedVersion: 0, startWall: 1, endWall: 2 };
    return f.code(api.change(name, { namespace, id, requestId: node.newJobId(), ...fields }, {}));
  };
  expect(await codeAfterChangeTo('pay')).toBe('NOT_FOUND');
  expect(await codeAfterChangeTo('mail-2')).toBe('OK');
});
