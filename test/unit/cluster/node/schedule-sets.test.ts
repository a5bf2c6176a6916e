/** Goal: nodes supply the time zones of a set, and audit only the applications that change it. */
import { expect, it } from 'vitest';
import type { NodeApi } from '../../../../src/cluster/node/contract/interface.js';
import type { SetRequest } from '../../../../src/cluster/node/operations/schedule-sets.js';
import { schedulesCreatedBy } from '../../../../src/cluster/node/operations/schedules.js';
import { timingOf } from '../../../support/timings.js';
import { jobSpec } from './parts.js';
import { SimFixture } from './sim-fixture.js';

/** One schedule for each time zone, with the name of that zone. */
function requestOf(api: NodeApi, zones: readonly string[], dryRun = false): SetRequest {
  const schedules = zones.map((timeZone) => ({
    name: timeZone,
    timing: timingOf('@daily', { timeZone }),
    paused: false,
    job: jobSpec({ id: api.newJobId() }),
  }));
  return { namespace: 'default', set: 'my "shop"', schedules, requestId: api.newJobId(), dryRun };
}

it('proposes all time zones with the set, and audits each change once', async () => {
  const fixture = await SimFixture.started(1);
  const { follower } = fixture;
  const api = follower.node!;
  const call = { actor: { principal: 'user:ada', groups: [], credential: 'test', address: '' } };
  Object.assign(follower.zoneData, { version: '2030a', offsetsOf: () => () => 3_600_000 });
  const apply = (zones: readonly string[], dryRun = false) =>
    fixture.settled(api.change('applySchedules', requestOf(api, zones, dryRun), call));
  await apply(['A/a', 'B/b']);
  await apply(['A/a', 'B/b']);
  await apply(['C/c'], true);
  const { ids } = await apply(['A/a']);
  const core = fixture.core(follower);
  expect(core.access.audit.list(0, 99).map(({ action, target }) => `${action} ${target}`)).toEqual([
    'schedule.apply namespace=default set="my \\"shop\\"" created="A/a, B/b"',
    'schedule.apply namespace=default set="my \\"shop\\"" removed="B/b"',
  ]);
  expect(schedulesCreatedBy(core, 'user:ada').map(({ id }) => id)).toEqual([ids[0]![1]]);
});

it('an error names the schedule and its position in the set', async () => {
  const fixture = await SimFixture.started(3);
  const { leader } = fixture;
  const api = leader.node!;
  Object.assign(leader.zoneData, { offsetsOf: (name: string) => (name === 'x/x' ? null : () => 0) });
  await expect(
    fixture.settled(api.change('applySchedules', requestOf(api, ['A/a', 'X/x']), {})),
  ).rejects.toMatchObject({
    code: 'INVALID_FIELD',
    message: expect.stringMatching(/^schedule "X\/x": timing.time_zone: "X\/x" is not a known time zone/),
    violations: [{ field: 'schedules[1].timing.time_zone' }],
  });
});

it('a set above 512 KiB is rejected before it reaches the log', async () => {
  const fixture = await SimFixture.started(4);
  const api = fixture.leader.node!;
  const request = requestOf(api, ['A/a', 'B/b', 'C/c']);
  const schedules = request.schedules.map((one) => ({
    ...one,
    job: { ...one.job, payload: Buffer.alloc(200_000) },
  }));
  await expect(
    fixture.settled(api.change('applySchedules', { ...request, schedules }, {})),
  ).rejects.toMatchObject({
    code: 'PAYLOAD_TOO_LARGE',
    message: expect.stringContaining('divide the set'),
  });
});

it('a set is rejected if it takes the unique key of a schedule outside it, or has no future time', async () => {
  const fixture = await SimFixture.started(5);
  const api = fixture.leader.node!;
  const apply = (set: string, uniqueKey: string, timing = timingOf('@daily')) => {
    const schedules = [{ name: 'a', timing, paused: false, job: jobSpec({ id: api.newJobId(), uniqueKey }) }];
    return fixture.settled(api.change('applySchedules', { ...requestOf(api, []), set, schedules }, {}));
  };
  const { ids } = await apply('shop', 'k');
  await expect(apply('other', 'k')).rejects.toMatchObject({
    code: 'ID_REUSED',
    metadata: { scheduleId: ids[0]![1] },
  });
  Object.assign(fixture.leader.zoneData, { offsetsOf: () => () => 3_600_000 });
  const late = timingOf('@daily', { timeZone: 'A/a', startWall: Date.UTC(2100, 0) });
  await expect(apply('other', 'l', late)).rejects.toMatchObject({
    code: 'INVALID_FIELD',
    violations: [{ field: 'schedules[0].timing' }],
  });
});

it('a preview ends with the last time of its timing, and reads each time zone once', async () => {
  const fixture = await SimFixture.started(6);
  const { leader } = fixture;
  const now = leader.node!.wallMs();
  const timing = timingOf('@daily', { timeZone: 'A/a', endWall: now + 3 * 86_400_000 });
  const preview = () =>
    fixture.settled(leader.node!.previewSchedule({ timing, anchorWall: now, afterWall: now, count: 9 }));
  Object.assign(leader.zoneData, { offsetsOf: () => () => 3_600_000 });
  const first = await preview();
  expect(first.times).toHaveLength(3);
  Object.assign(leader.zoneData, { offsetsOf: () => null });
  expect(await preview()).toEqual(first);
});

it('a set is rejected if one of its payloads exceeds the limit', async () => {
  const fixture = await SimFixture.started(7, { nodes: 1, settings: { payloadBytesMax: 1_024 } });
  const api = fixture.leader.node!;
  const request = requestOf(api, ['UTC']);
  const schedules = request.schedules.map((one) => ({
    ...one,
    job: { ...one.job, payload: Buffer.alloc(1_025) },
  }));
  await expect(
    fixture.settled(api.change('applySchedules', { ...request, schedules }, {})),
  ).rejects.toMatchObject({
    metadata: { limit: 'limits.payload-bytes-max' },
  });
});
