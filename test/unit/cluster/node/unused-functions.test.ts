import { expect, it } from 'vitest';
import { SimFixture } from './sim-fixture.js';

const FUNCTIONS_MAX = 20;

it('functions that are no longer used are removed, so that new ones can always be added', async () => {
  const fixture = await SimFixture.started(7, { settings: { functionsMax: FUNCTIONS_MAX } });
  await fixture.submit(fixture.leader, { function: 'kept', delayMs: 3_600_000 });
  for (let i = 0; i < 3 * FUNCTIONS_MAX; i++) {
    const job = await fixture.submit(fixture.follower, { function: `once-${i}`, retentionMs: 0 });
    await fixture.settled(
      fixture.follower.node!.change(
        'cancelJob',
        { namespace: 'default', id: job, reason: '', graceMs: 0 },
        {},
      ),
    );
    await fixture.pass(500);
  }
  const names = fixture
    .core(fixture.leader)
    .queues(null)
    .map((queue) => queue.function);
  expect(names).toContain('kept');
  // No more functions than necessary are removed.
  expect(names.length).toBeGreaterThan(FUNCTIONS_MAX / 2);
  expect(names.length).toBeLessThanOrEqual(FUNCTIONS_MAX);
  await fixture.until(() => fixture.agree());
});
