/** Goal: nodes supply the time zones of a set, respect the feature level, and audit only the applications that change it. */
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

it('below level 5, the call names the level', async () => {
  const fixture = new SimFixture(2);
  for (const node of fixture.cluster.nodes) {
    node.featureLevelMax = 4;
    void node.start();
  }
  await fixture.until(() => fixture.cluster.allReady(), 30_000);
  const api = fixture.leader.node!;
  await fixture.settled(
    expect(api.change('applySchedules', requestOf(api, ['UTC'], true), {})).rejects.toThrow(
      'a set of schedules needs feature level 5, the cluster uses level 4',
    ),
  );
});
