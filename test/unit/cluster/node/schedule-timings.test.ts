/** Goal: nodes supply time zone data and audit the changes of schedules. */
import { expect, it } from 'vitest';
import type { ScheduleSpec } from '../../../../src/cluster/state/types.js';
import { NO_CALENDAR } from '../../../../src/shared/base/time/calendar.js';
import type { Zone } from '../../../../src/shared/base/time/zone.js';
import type { SimNode } from '../../../simulator/cluster.js';
import { timingOf } from '../../../support/timings.js';
import { jobSpec } from './parts.js';
import { SimFixture } from './sim-fixture.js';

const HOUR = 3_600_000;

function noon(node: SimNode): ScheduleSpec {
  const timing = timingOf('0 12 * * *', { timeZone: 'Test/Land' });
  return { job: jobSpec({ id: node.node!.newJobId() }), calendar: NO_CALENDAR, timing };
}

function setZoneData(node: SimNode, version: string, offsetMs: number): void {
  Object.assign(node.zoneData, { version, offsetsOf: () => () => offsetMs });
}

it('a leader proposes its time zone data only if that is newer', async () => {
  const fixture = await SimFixture.started(1);
  const { leader, follower } = fixture;
  setZoneData(leader, '2030a', HOUR);
  setZoneData(follower, '2030b', 2 * HOUR);
  const { seq, revision } = await fixture.settled(
    follower.node!.change('createSchedule', { namespace: 'default', spec: noon(follower) }, {}),
  );
  const hour = (): number => new Date(fixture.core(follower).schedule(seq)!.nextWall).getUTCHours();
  await fixture.pass(3_000);
  expect([hour(), fixture.core(leader).appliedIndex]).toEqual([10, revision]);
  setZoneData(leader, '2030c', 3 * HOUR);
  await fixture.until(() => hour() === 9 && fixture.agree());
});

it('a leader extends the time zones in a new year', async () => {
  const fixture = await SimFixture.started(4);
  const { leader, follower } = fixture;
  const year = new Date(fixture.core(leader).wall).getUTCFullYear();
  const change = Date.UTC(year + 13, 5);
  const data = { version: '2030a', offsetsOf: () => (wall: number) => (wall < change ? 0 : HOUR) };
  for (const node of fixture.cluster.nodes) Object.assign(node.zoneData, data);
  await fixture.settled(
    follower.node!.change('createSchedule', { namespace: 'default', spec: noon(follower) }, {}),
  );
  const zone = (): Zone => fixture.core(follower).scheduleSummary.zone('Test/Land')!;
  expect(zone()).toMatchObject({ untilWall: Date.UTC(year + 13, 0), changes: [] });
  const forwardMs = Date.UTC(year + 1, 0, 2) - fixture.core(leader).wall;
  for (const node of fixture.cluster.nodes) node.setClock(forwardMs);
  await fixture.until(() => zone().changes.length > 0 && fixture.agree(), 120_000);
  expect(zone()).toMatchObject({ untilWall: Date.UTC(year + 14, 0), changes: [change], offsets: [0, HOUR] });
});

it('each change is audited once, and answered correctly within one batch', async () => {
  const fixture = await SimFixture.started(3);
  const { follower } = fixture;
  const api = follower.node!;
  const call = { actor: { principal: 'user:ada', groups: [], credential: 'test', address: '' } };
  setZoneData(follower, '2030a', HOUR);
  const { id, seq } = await fixture.settled(
    api.change('createSchedule', { namespace: 'default', spec: noon(follower) }, call),
  );
  const [one, two, three, four, five] = Array.from({ length: 5 }, () => ({
    namespace: 'default',
    id,
    requestId: api.newJobId(),
  }));
  const answers = await fixture.settled(
    Promise.all([
      api.change('triggerSchedule', one!, call),
      api.change('triggerSchedule', one!, call),
      api.change('pauseSchedule', two!, call),
      api.change('resumeSchedule', three!, call),
      api.change(
        'updateSchedule',
        { ...four!, timing: timingOf('@hourly'), job: null, expectedVersion: 0 },
        call,
      ),
      api.change('backfillSchedule', { ...five!, startWall: HOUR, endWall: 3 * HOUR }, call),
    ]),
  );
  expect(answers).toMatchObject([
    { disposition: 'created' },
    { disposition: 'same-id', jobId: answers[0].jobId },
    {},
    {},
    {},
    { value: 3 },
  ]);
  const core = fixture.core(follower);
  await fixture.until(() => core.schedule(seq)!.fired === 4);
  expect(core.access.audit.list(0, 99).map(({ action }) => action)).toEqual(
    ['create', 'trigger', 'pause', 'resume', 'update', 'backfill'].map((verb) => `schedule.${verb}`),
  );
});
