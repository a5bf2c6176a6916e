/** Goal: a job that returns without an attempt is not counted as started twice, and one that no worker received keeps its place. */

import { describe, expect, it } from 'vitest';
import type { JobSpec } from '../../../../src/cluster/state/index.js';
import { atRepairLevel, restored } from './failure-fixture.js';
import { asFunction, type CoreFixture, release, SECRET, withOldLevels } from './fixture.js';
import { take } from './flow-fixture.js';

const started = (f: CoreFixture): number => f.core.queue('default', 'f')!.totals.started;

function withTwoJobs(level: number, spec: Partial<JobSpec> = {}): CoreFixture {
  const f = atRepairLevel();
  f.do((b) => b.level(level));
  f.submit(spec);
  f.submit(spec);
  return f;
}

it.each([
  [5, 3],
  [6, 2],
])('at level %i, two jobs count as %i starts if a worker resumes without one of them', (level, starts) => {
  withOldLevels();
  const f = withTwoJobs(level);
  const session = f.open(1);
  f.do((b) => b.sessionAttach(session, SECRET, []));
  expect(f.core.job(1)).toMatchObject({ state: 'queued', attempt: 0 });
  for (const replica of [restored(f), f]) {
    expect(started(replica)).toBe(1);
    expect(take(replica, 2)).toEqual([2, 1]);
    expect(started(replica)).toBe(starts);
  }
});

describe.each(['', 'k'])('a job with the key "%s" that started for a waiting Gearman worker', (key) => {
  it.each([
    { level: 6, end: 'release', isDelivered: false, attempt: 0, order: [1, 2], starts: 2 },
    { level: 6, end: 'detach', isDelivered: false, attempt: 0, order: [1, 2], starts: 2 },
    { level: 6, end: 'release', isDelivered: true, attempt: 0, order: [2, 1], starts: 2 },
    { level: 6, end: 'detach', isDelivered: true, attempt: 1, order: [2, 1], starts: 3 },
    { level: 5, end: 'release', isDelivered: false, attempt: 0, order: [2, 1], starts: 3 },
    { level: 5, end: 'detach', isDelivered: false, attempt: 1, order: [2, 1], starts: 3 },
  ])(
    'returns after a $end at level $level, delivered: $isDelivered',
    ({ level, end, isDelivered, ...wanted }) => {
      withOldLevels();
      const f = withTwoJobs(level, { key });
      const worker = { namespace: 'default', name: 'w', secretDigest: SECRET, functions: [asFunction('f')] };
      f.do((b) => b.sessionOpen({ ...worker, resumable: false, reserves: true, credit: 0 }));
      f.do((b) => b.outcomes(1, 1, 1, [], true));
      if (isDelivered) f.do((b) => b.acks(1, 1, [f.token(1)]));
      if (end === 'release') f.outcome(1, release(1, f.token(1)));
      else f.do((b) => b.sessionDetach(1, 1));
      for (const replica of [restored(f), f]) {
        const { attempt } = replica.core.job(1)!;
        expect({ attempt, order: take(replica, 2), starts: started(replica) }).toEqual(wanted);
      }
    },
  );
});
