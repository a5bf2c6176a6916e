import { describe, expect, it } from 'vitest';
import { SimFixture } from './sim-fixture.js';

/**
 * Goal: the time in the log advances after a failed transfer of leadership, even in an idle cluster. Delays, grace periods and
 * timeouts depend on that time.
 */
describe('a leader whose transfer of the leadership fails', () => {
  it('queues a delayed job that became due meanwhile, without any other activity', async () => {
    const fixture = await SimFixture.started(8);
    const { leader, follower } = fixture;
    const id = await fixture.submit(leader, { delayMs: 300 });
    const state = () => fixture.core(leader).findJob('default', id)!.state;
    expect(state()).toBe('scheduled');
    await fixture.pass(200);
    fixture.cluster.network.cut(leader.name, follower.name);
    fixture.cluster.network.cut(follower.name, leader.name);
    expect(leader.node!.engine!.transferTo(follower.name)).toBe(true);
    await fixture.pass(150);
    expect(state()).toBe('scheduled');
    await fixture.pass(850);
    expect(fixture.leader).toBe(leader);
    expect(state()).toBe('queued');
  });
});
