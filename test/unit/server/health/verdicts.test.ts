import { expect, it } from 'vitest';
import type { ClusterView, NodeApi } from '../../../../src/cluster/node/contract/interface.js';
import { HealthWatch } from '../../../../src/server/health/node-health.js';
import {
  isMajorityLost,
  readinessOf,
  SERVES,
  serviceLevelOf,
} from '../../../../src/server/health/verdicts.js';

type Facts = Partial<Pick<NodeApi, 'phase' | 'diskSpace' | 'sickness'>>;

/** Returns a function that reads a view with this leader at this time, and returns all verdicts. */
function watched(facts: Facts = {}) {
  let nowMs = 0;
  const node = { name: 'a', phase: 'ready', diskSpace: 'here', sickness: '', ...facts } as const;
  const watch = new HealthWatch(node, { monotonicMs: () => nowMs });
  return (atMs: number, leader: string) => {
    nowMs = atMs;
    watch.observe({ leader, members: [] } as unknown as ClusterView);
    const { health } = watch;
    return [readinessOf(health)[0], serviceLevelOf(health, 3_000), isMajorityLost(health.leaderless)];
  };
}

it('each verdict tolerates its own time without a leader, and all recover with the next leader', () => {
  const read = watched();
  expect(read(1_000, 'b')).toEqual([true, SERVES.newJobs, false]);
  expect(read(2_000, '')).toEqual([true, SERVES.newJobs, false]);
  expect(read(3_999, '')).toEqual([true, SERVES.newJobs, false]);
  expect(read(4_000, '')).toEqual([true, SERVES.diagnosis, false]);
  expect(read(10_999, '')).toEqual([true, SERVES.diagnosis, false]);
  expect(read(11_000, '')).toEqual([true, SERVES.diagnosis, true]);
  expect(read(11_999, '')).toEqual([true, SERVES.diagnosis, true]);
  expect(read(12_000, '')).toEqual([false, SERVES.diagnosis, true]);
  expect(read(12_001, 'c')).toEqual([true, SERVES.newJobs, false]);
  expect(read(13_000, '')).toEqual([true, SERVES.newJobs, false]);
});

it.each<[Facts, boolean, number]>([
  [{ diskSpace: 'elsewhere' }, false, SERVES.workers],
  [{ diskSpace: 'nowhere' }, true, SERVES.newJobs],
  [{ diskSpace: 'elsewhere', sickness: 'its disk hangs' }, false, SERVES.diagnosis],
  [{ phase: 'catching-up' }, false, SERVES.diagnosis],
  [{ phase: 'draining' }, false, SERVES.nothing],
])('judges a node with a leader and %o', (facts, isReady, level) => {
  expect(watched(facts)(0, 'b')).toEqual([isReady, level, false]);
});
