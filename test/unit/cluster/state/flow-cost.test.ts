import { expect, it } from 'vitest';
import { COST_RATIO_MAX, costRatio } from './cost.js';
import { settle, submitMany, take, withFlow } from './flow-fixture.js';

/** Returns an operation that runs one job of a new key, next to a backlog whose keys are all at their limit. */
function besideBacklog(jobs: number, keys: number): () => void {
  const f = withFlow({ perKey: { runningMax: 1 } });
  submitMany(f, jobs, (i) => ({ key: `k${i % keys}` }));
  take(f, 10_000);
  return () => {
    const seq = f.submit({ key: 'new' });
    expect(f.state(seq)).toBe('running');
    settle(f, seq);
    f.core.queue('default', 'f');
  };
}

it.each([1, 5_000])('a job costs the same behind the held jobs of %i keys', async (keys) => {
  expect(await costRatio(besideBacklog(2, 1), besideBacklog(10_000, keys))).toBeLessThan(1.2);
});

it('a start does not examine all keys that wait for their turn', async () => {
  const among = (keys: number): (() => void) => {
    const f = withFlow();
    submitMany(f, 10_000, (i) => ({ key: `k${i % keys}` }));
    return () => settle(f, take(f, 1)[0]!);
  };
  expect(await costRatio(among(2), among(5_000))).toBeLessThan(COST_RATIO_MAX);
});
