/** Goal: the demand is the number of leases that a worker with unlimited room would bring about. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import type { CoreFixture } from './fixture.js';
import { setFlow, setKey, settle, submitKeys, submitMany, take, withFlow } from './flow-fixture.js';

const demand = (f: CoreFixture): number => f.core.queue('default', 'f')!.demand;
const limitOf = (runningMax: number, startsMax = 0) => ({ runningMax, startsMax, perMs: startsMax && 1_000 });

it('predicts the assignments under each combination of limits', () => {
  const limit = (most: number) => fc.tuple(fc.nat(most), fc.nat(most)).map((both) => limitOf(...both));
  const flow = fc.record({ all: limit(20), perKey: limit(4), ordered: fc.boolean() });
  const job = fc.record({ key: fc.constantFrom('', 'a', 'b', 'c'), priority: fc.constantFrom(0, 1, 2) });
  const cases = fc.record({
    first: flow,
    later: fc.option(flow, { freq: 2 }),
    own: limit(6),
    jobs: fc.array(job, { minLength: 10, maxLength: 30 }),
    taken: fc.nat(6),
    ended: fc.nat(6),
    reserves: fc.boolean(),
    pauseMs: fc.constantFrom(0, 5_000),
    waitMs: fc.constantFrom(0, 2_000),
  });
  const property = fc.property(cases, (c) => {
    const f = withFlow(c.first);
    setKey(f, 'a', { limit: c.own });
    submitMany(f, c.jobs.length, (i) => c.jobs[i]!);
    for (const seq of take(f, c.taken, c.reserves).slice(0, c.ended)) settle(f, seq);
    setKey(f, 'b', { pauseMs: c.pauseMs });
    if (c.later !== null) setFlow(f, c.later);
    f.advance(c.waitMs);
    const predicted = demand(f);
    take(f, 100);
    const leases = c.jobs.filter((_, i) => f.core.job(i + 1)?.token).length;
    expect([predicted, demand(f)]).toEqual([leases, leases]);
  });
  fc.assert(property, { seed: 1, numRuns: 300 });
});

it.each(['all', 'perKey'])('grows without a write when starts leave the window of the limit %s', (limit) => {
  const f = withFlow({ [limit]: limitOf(0, 5) });
  f.do((b) => b.level(SINCE.openGateTimer));
  submitKeys(f, 'aaa');
  for (const seq of take(f, 3)) settle(f, seq);
  submitKeys(f, 'aaaaaa');
  expect(demand(f)).toBe(2);
  const dueMs = (f.core.nextDue().elapsedUs - f.core.elapsedUs) / 1000;
  expect(dueMs).toBeLessThan(1_100);
  f.advance(dueMs);
  expect(demand(f)).toBe(5);
});

it('counts only the running jobs of a paused queue', () => {
  const f = withFlow();
  submitKeys(f, '-----');
  take(f, 2);
  expect(demand(f)).toBe(5);
  f.do((b) => b.pause('default', 'f', true));
  expect(demand(f)).toBe(2);
});

it('examines 1,000 keys, and counts one job for each further key', () => {
  const f = withFlow({ perKey: limitOf(2) });
  submitMany(f, 3_300, (i) => ({ key: `${i % 1_100}` }));
  submitKeys(f, '---');
  expect(demand(f)).toBe(2_103);
  setFlow(f, { all: limitOf(5) });
  expect(demand(f)).toBe(5);
});
