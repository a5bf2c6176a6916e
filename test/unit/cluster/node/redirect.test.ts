import { beforeEach, describe, expect, it } from 'vitest';
import type { SimNode } from '../../../simulator/cluster.js';
import { SimFixture } from './sim-fixture.js';

const WORKERS = 300;
const REDIRECT_MS = 3_000;

/** Goal: an election must not move thousands of workers. */
describe('workers of a node without a leader that does not count as sick', () => {
  let fixture: SimFixture;
  let isolated: SimNode;
  /** Virtual ms at which workers were redirected. */
  let redirectedMs: number[];
  let cutMs: number;

  beforeEach(async () => {
    fixture = await SimFixture.started(21, { timings: { sickMs: 0 } });
    isolated = fixture.follower;
    redirectedMs = [];
    const opened = Array.from({ length: WORKERS }, () =>
      isolated.node!.openSession(
        { namespace: 'default', name: 'w', functions: [], resumable: true, credit: 0 },
        {
          assigned: () => {},
          leasesLost: () => {},
          cancelRequested: () => {},
          redirect: () => redirectedMs.push(fixture.world.now),
          drain: () => {},
          closed: () => {},
        },
      ),
    );
    await fixture.settled(Promise.all(opened));
    cutMs = fixture.world.now;
  });

  function cutFrom(...others: readonly SimNode[]): void {
    for (const { name } of others) {
      fixture.cluster.network.cut(isolated.name, name);
      fixture.cluster.network.cut(name, isolated.name);
    }
  }

  it('rule: node down - workers are redirected only after 3 s without a leader, and only a few at a time', async () => {
    cutFrom(fixture.leader);
    await fixture.until(() => redirectedMs.length > 0);
    expect(redirectedMs[0]! - cutMs).toBeGreaterThan(REDIRECT_MS);
    await fixture.until(() => redirectedMs.length === WORKERS);
    expect(redirectedMs.at(-1)! - redirectedMs[0]!).toBeGreaterThan(2_000);
    // Only a few are redirected at the same time.
    const moments = new Map<number, number>();
    for (const at of redirectedMs) moments.set(at, (moments.get(at) ?? 0) + 1);
    expect(Math.max(...moments.values())).toBeLessThanOrEqual(3);
  });

  it('rule: node down - workers are redirected only when another node reports a leader', async () => {
    cutFrom(...fixture.others(isolated));
    await fixture.pass(30_000);
    expect(redirectedMs).toEqual([]);
  });

  it('rule: node down - no more workers are redirected once there is a leader again', async () => {
    cutFrom(fixture.leader);
    await fixture.until(() => redirectedMs.length >= 50);
    fixture.cluster.network.heal();
    await fixture.until(() => isolated.node!.engine!.leaderlessMs === 0);
    const before = redirectedMs.length;
    expect(before).toBeLessThan(WORKERS);
    await fixture.pass(10_000);
    expect(redirectedMs.length).toBe(before);
  });

  it('rule: node down - a successful election redirects no workers', async () => {
    fixture.leader.kill();
    await fixture.until(() => fixture.cluster.leader !== null);
    await fixture.pass(10_000);
    expect(redirectedMs).toEqual([]);
  });
});
