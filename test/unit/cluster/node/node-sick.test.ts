import { expect, it } from 'vitest';
import { sicken } from '../../../simulator/faults/sick.js';
import { SimFixture } from './sim-fixture.js';

it('a sick node that knows no address of a healthy one disconnects its workers instead of redirecting them', async () => {
  const fixture = await SimFixture.started(3);
  const { cluster, follower } = fixture;
  const { messages } = await fixture.worker(follower, 0);
  const engine = follower.node!.engine!;
  engine.cluster.grpcAddresses = () => [];
  sicken(cluster, follower, 'hung syncs');
  await fixture.submit(fixture.leader);
  await fixture.until(() => engine.sickness.rejectsCalls, 30_000);
  expect([messages, engine.sessions.size]).toEqual([['NO_LEADER'], 0]);
});
